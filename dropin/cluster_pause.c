/* Pauses the writes of a cluster through concordctl; see cluster_pause.h. */
#include "dropin/cluster_pause.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "dropin/child.h"
#include "util/growth_record.h"
#include "util/value.h"

#define EXEC_DIRECT "concordctl", "exec", "--direct"
#define TEN_YEARS_MS "315360000000"

enum { REPLY_BYTES_MAX = 4096 };

/* A command for one endpoint. */
struct call {
    const struct endpoint *endpoint;
    const struct endpoint_login *login;
    int output;
};

static char *put_escaped(char *at, const char *text)
{
    for (; *text != '\0'; text++) {
        at += snprintf(at, sizeof "%FF", "%%%02X", (uint8_t)*text);
    }
    return at;
}

/* The login of one URL applies to the whole list, so each endpoint becomes a
 * URL. It can have a password, so it goes into the environment. */
static int prepare(void *ctx)
{
    const struct call *c = ctx;
    char url[sizeof "rediss://:@" + 3 * sizeof *c->login + ENDPOINT_TEXT_MAX];
    char *at = stpcpy(url, c->login->tls ? "rediss://" : "redis://");

    at = stpcpy(put_escaped(at, c->login->user), ":");
    at = stpcpy(put_escaped(at, c->login->password), "@");
    endpoint_format(at, c->endpoint);
    return setenv(GROWTH_ENDPOINTS, url, 1) == 0 &&
                   dup2(c->output, STDOUT_FILENO) >= 0
               ? 0
               : -1;
}

/* Whether the command succeeds at endpoint i, with `wanted` in its reply. */
static bool confirms(const struct cluster_pause *p, size_t i,
                     const char *const *words, const char *wanted)
{
    struct call call = {&p->endpoints.items[i], &p->login,
                        memfd_create("reply", MFD_CLOEXEC)};
    char reply[REPLY_BYTES_MAX] = "";
    bool has_reply = call.output >= 0 &&
                     child_run(words, prepare, &call) == 0 &&
                     pread(call.output, reply, sizeof reply - 1, 0) >= 0;

    close(call.output);
    return has_reply && strstr(reply, wanted) != NULL;
}

/* The advice names the endpoints, because no server runs on this volume. */
static void advise(const char *text, const struct endpoint *endpoints, size_t n)
{
    char address[ENDPOINT_TEXT_MAX];

    fprintf(stderr, "concordkv-dropin: %s, run 'concordctl -e ", text);
    for (size_t i = 0; i < n; i++) {
        fprintf(stderr, "%s%s", i > 0 ? "," : "",
                endpoint_format(address, &endpoints[i]));
    }
    fprintf(stderr, " exec --direct CLIENT UNPAUSE' with any options "
                    "for login and TLS\n");
}

/* Return the first endpoint that does not report a pause, or NULL. */
static const struct endpoint *find_unpaused(const struct cluster_pause *p)
{
    static const char *const words[] = {EXEC_DIRECT, "INFO", "clients", NULL};

    for (size_t i = 0; i < p->endpoints.n_items; i++) {
        if (!confirms(p, i, words, "paused_actions:write")) {
            return &p->endpoints.items[i];
        }
    }
    return NULL;
}

int cluster_pause_init(struct cluster_pause *p, struct err_info *info)
{
    const char *text = getenv(GROWTH_ENDPOINTS), *tls = getenv(GROWTH_TLS);
    struct err_info why;
    int rc = endpoint_list_parse_urls(&p->endpoints, &p->login,
                                      text != NULL ? text : "", &why);

    /* With the CAs of the machine, no variable of concordctl asks for TLS. */
    p->login.tls |=
        tls != NULL && value_choose(bytes_of(tls), "yes|no", NULL, NULL) == 0;
    return rc == 0
               ? 0
               : err_set(info, rc, GROWTH_ENDPOINTS ": %.300s", why.message);
}

int cluster_pause_begin(const struct cluster_pause *p, struct err_info *info)
{
    static const char *const hold[] = {EXEC_DIRECT,  "CLIENT", "PAUSE",
                                       TEN_YEARS_MS, "WRITE",  NULL};
    /* A write from before the pause can still commit after the export. Without
     * its connection, it is not acknowledged. */
    static const char *const disconnect[] = {EXEC_DIRECT, "CLIENT", "KILL",
                                             "TYPE",      "normal", NULL};
    char address[ENDPOINT_TEXT_MAX];

    advise("pausing the writes of the cluster; to use it again",
           p->endpoints.items, p->endpoints.n_items);
    /* A node passes the pause on, but replies OK even if a peer misses it. */
    for (size_t i = 0; i < p->endpoints.n_items; i++) {
        if (!confirms(p, i, hold, "OK") || !confirms(p, i, disconnect, "")) {
            return err_set(info, ERR_IO,
                           "cannot pause the writes of a node: correct the "
                           "cause above; if the node is lost, name only the "
                           "others in " GROWTH_ENDPOINTS);
        }
    }
    const struct endpoint *e = find_unpaused(p);
    return e == NULL ? 0
                     : err_set(info, ERR_IO,
                               "%s reports no pause: upgrade that node if it "
                               "is older than 1.2, and repeat the command",
                               endpoint_format(address, e));
}

int cluster_pause_check(const struct cluster_pause *p, struct err_info *info)
{
    const struct endpoint *e = find_unpaused(p);
    char address[ENDPOINT_TEXT_MAX];

    return e == NULL ? 0
                     : err_set(info, ERR_IO,
                               "%s may have accepted writes during the export, "
                               "such as after a restart: repeat the command",
                               endpoint_format(address, e));
}

void cluster_pause_end(const struct cluster_pause *p)
{
    static const char *const words[] = {EXEC_DIRECT, "CLIENT", "UNPAUSE", NULL};
    bool is_ended = true;

    for (size_t i = 0; i < p->endpoints.n_items; i++) {
        if (!confirms(p, i, words, "OK")) {
            advise("a node may still be paused; when it answers",
                   &p->endpoints.items[i], 1);
            is_ended = false;
        }
    }
    if (is_ended) {
        fprintf(stderr, "concordkv-dropin: the cluster accepts writes again\n");
    }
}
