/* Refuses to start a node if its last start had a password, TLS or a cluster
 * secret that is now missing; see protection.h. */
#include "node/daemon/protection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/net/server_log.h"
#include "util/file.h"

enum { N_KINDS = 4, TEXT_BYTES_MAX = 1024 };

/* The kinds of protection. A set of kinds is a mask with bit i for row i. */
static const struct {
    const char *word, *option;
} kinds[N_KINDS] = {{"password", "--password-file"},
                    {"tls", "--tls-cert-file"},
                    {"client-certificates", "--tls-client-ca-file"},
                    {"cluster-secret", "--cluster-secret-file"}};

/* The content of the file. */
static char recorded[TEXT_BYTES_MAX];
static size_t recorded_size;

void protection_list(struct node_files *files)
{
    if (recorded_size > 0) {
        node_files_add(files, "protection", recorded, recorded_size);
    }
}

static unsigned kinds_in_force(const struct config *c, bool has_password)
{
    return (has_password ? 1u : 0) | (c->tls_cert_file[0] != '\0' ? 2u : 0) |
           (c->tls_client_ca_file[0] != '\0' ? 4u : 0) |
           (c->cluster_secret_file[0] != '\0' ? 8u : 0);
}

static int read_kinds(const char *path, unsigned *out)
{
    void *text = NULL;
    char *rest = NULL;
    size_t size;
    int rc = file_read_all(path, TEXT_BYTES_MAX, &text, &size);

    *out = 0;
    if (rc != 0) {
        return rc == ERR_NOTFOUND ? 0 : rc;
    }
    memcpy(recorded, text, size);
    recorded_size = size;
    for (const char *word = strtok_r(text, "\r\n", &rest); word != NULL;
         word = strtok_r(NULL, "\r\n", &rest)) {
        for (unsigned i = 0; i < N_KINDS; i++) {
            *out |= strcmp(word, kinds[i].word) == 0 ? 1u << i : 0;
        }
    }
    free(text);
    return 0;
}

/* Write the names of the kinds in `set` to out, or with as_options their
 * options, with the separator between them. Returns out. */
static char *join(unsigned set, bool as_options, const char *separator,
                  char out[TEXT_BYTES_MAX])
{
    out[0] = '\0';
    for (unsigned i = 0; i < N_KINDS; i++) {
        size_t at = strlen(out);
        if ((set & 1u << i) != 0) {
            (void)snprintf(out + at, TEXT_BYTES_MAX - at, "%s%s",
                           at > 0 ? separator : "",
                           as_options ? kinds[i].option : kinds[i].word);
        }
    }
    return out;
}

/* Write the file with the kinds of protection. A failure is only logged,
 * because a node must also start on a full disk. */
static void record(const char *path, unsigned set)
{
    char text[TEXT_BYTES_MAX];
    size_t size = strlen(join(set, false, "\n", text));

    text[size] = '\n';
    int rc = file_replace(path, text, size + 1);
    if (rc != 0) {
        server_log_event(EVENT_WARN, "protection_not_recorded error=\"%s\"",
                         err_text(rc));
        return;
    }
    recorded_size = size + 1;
    memcpy(recorded, text, recorded_size);
}

int protection_check(const struct config *config, bool has_password,
                     bool may_drop, struct err_info *info)
{
    char path[FILE_PATH_MAX], text[TEXT_BYTES_MAX];
    unsigned before = 0, now = kinds_in_force(config, has_password);
    int rc = file_path(path, config->data_dir, "protection");

    rc = rc == 0 ? read_kinds(path, &before) : rc;
    if (rc != 0) {
        return err_set(info, rc,
                       "cannot read %.300s/protection: %s; check the security "
                       "options of the node, and delete that file",
                       config->data_dir, err_text(rc));
    }
    unsigned dropped = before & ~now;
    if (dropped != 0 && !may_drop) {
        return err_set(info, ERR_INVALID,
                       "the data was last served with %.100s; start with these "
                       "options, or once with --allow-unprotected yes",
                       join(dropped, true, ", ", text));
    }
    if (dropped != 0) {
        server_log_event(EVENT_WARN, "protection_dropped kinds=%s",
                         join(dropped, false, ",", text));
    }
    if (now != before) {
        record(path, now);
    }
    return 0;
}
