/* Finds the server of the drop-in container image; see beacon.h. */
#include "cli/local/beacon.h"

#include <fcntl.h>
#include <mntent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/cluster/credentials.h"
#include "cli/local/local.h"
#include "cli/output/clock.h"
#include "util/beacon.h"
#include "util/file.h"
#include "util/value.h"

enum { START_MS = 5000, POLL_MS = 50 };

struct beacon {
    char text[BEACON_BYTES_MAX];
    const char *fields[N_BEACON_FIELDS];
};

/* Static, because the options point into it. */
static struct {
    struct beacon beacon;
    unsigned n_found;
    bool is_own; /* it is of this container */
} search;

static bool is_set(const char *text)
{
    return text != NULL && text[0] != '\0';
}

bool beacon_is_expected(void)
{
    return is_set(getenv(BEACON_VOLUME));
}

static bool is_namespace(const char *link, const char *name)
{
    char own[64] = "";

    return readlink(link, own, sizeof own - 1) > 0 && strcmp(own, name) == 0;
}

/* Copy a beacon, and leave its content there. False: it is incomplete, or its
 * server has exited. */
static bool peek(const char *path, bool is_pipe, struct beacon *out)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC), copy[2];
    ssize_t size = 0;
    size_t n = 0;

    if (fd >= 0 && !is_pipe && flock(fd, LOCK_SH | LOCK_NB) != 0) {
        size = read(fd, out->text, sizeof out->text);
    }
    if (fd >= 0 && is_pipe && pipe2(copy, O_NONBLOCK | O_CLOEXEC) == 0) {
        (void)tee(fd, copy[1], sizeof out->text, SPLICE_F_NONBLOCK);
        size = read(copy[0], out->text, sizeof out->text);
        close(copy[0]);
        close(copy[1]);
    }
    if (fd >= 0) {
        close(fd);
    }
    for (ssize_t i = 0, begin = 0; i < size && n < N_BEACON_FIELDS; i++) {
        if (out->text[i] == '\0') {
            out->fields[n++] = out->text + begin;
            begin = i + 1;
        }
    }
    return n == N_BEACON_FIELDS;
}

/* Containers can share their /dev/shm, so only the own pipe counts. */
static void search_folder(const char *folder, bool is_pipe)
{
    static struct beacon next;

    for (int slot = 1; slot <= BEACON_SLOTS && !search.is_own; slot++) {
        char path[FILE_PATH_MAX];

        (void)snprintf(path, sizeof path, BEACON_PATH, folder, slot);
        if (!peek(path, is_pipe, &next)) {
            continue;
        }
        search.is_own =
            is_namespace("/proc/self/ns/mnt", next.fields[BEACON_CONTAINER]);
        if (is_pipe && !search.is_own) {
            continue;
        }
        search.n_found++;
        search.beacon = next;
        for (int i = 0; i < N_BEACON_FIELDS; i++) {
            search.beacon.fields[i] =
                search.beacon.text + (next.fields[i] - next.text);
        }
    }
}

/* Search this container, the usual volume, and if they have no beacon, every
 * mount. */
static void search_all(void)
{
    search_folder(BEACON_MEMORY, true);
    search_folder(getenv(BEACON_VOLUME), false);

    FILE *mounts = search.n_found == 0 ? setmntent("/proc/mounts", "re") : NULL;
    if (mounts != NULL) {
        for (struct mntent *at; (at = getmntent(mounts)) != NULL;) {
            search_folder(at->mnt_dir, false);
        }
        endmntent(mounts);
    }
}

static bool is_given(const char *option, const char *variable)
{
    return option != NULL || is_set(getenv(variable));
}

static void fill(const char **option, const char *variable,
                 enum beacon_field field)
{
    if (!is_given(*option, variable) && is_set(search.beacon.fields[field])) {
        *option = search.beacon.fields[field];
    }
}

static void take_login(struct invocation *in, struct endpoint_login *login)
{
    const char *const *fields = search.beacon.fields;
    struct options *o = &in->options;

    /* The server's password is not that of another user. */
    if (!is_given(o->user, "CONCORDKV_USER") && !is_set(login->user) &&
        !is_given(o->password_file, "CONCORDKV_PASSWORD_FILE") &&
        !is_given(in->password, "CONCORDKV_PASSWORD") &&
        !is_set(login->password)) {
        fill(&o->user, "CONCORDKV_USER", BEACON_USER);
        fill(&o->password_file, "CONCORDKV_PASSWORD_FILE",
             BEACON_PASSWORD_FILE);
        (void)snprintf(login->password, sizeof login->password, "%s",
                       fields[BEACON_PASSWORD]);
    }
    login->tls |=
        value_choose(bytes_of(fields[BEACON_TLS]), "yes|no", NULL, NULL) == 0;
    if (!o->tls) { /* that option asks for the CAs of the machine */
        fill(&o->cacert, "CONCORDKV_CACERT", BEACON_CACERT);
    }
    if (!is_given(o->cert, "CONCORDKV_CERT")) {
        fill(&o->cert, "CONCORDKV_CERT", BEACON_CERT);
        fill(&o->key, "CONCORDKV_KEY", BEACON_KEY);
    }
    fill(&o->tls_name, "CONCORDKV_TLS_NAME", BEACON_TLS_NAME);
    if (!is_set(fields[BEACON_ENDPOINTS])) {
        credentials_accept_any_name(&in->endpoints.items[0]);
    }
}

static const char *find_address(void)
{
    const char *const *fields = search.beacon.fields;

    return is_set(fields[BEACON_ENDPOINTS]) ? fields[BEACON_ENDPOINTS]
           : is_namespace("/proc/self/ns/net", fields[BEACON_NETWORK])
               ? fields[BEACON_LOCAL_ADDRESS]
               : fields[BEACON_REMOTE_ADDRESS];
}

int beacon_use_server(struct invocation *in, struct endpoint_login *login,
                      struct err_info *info)
{
    int64_t wait_ms = verb_timeout_ms(in);
    int64_t end = clock_now_ms() + (wait_ms < START_MS ? wait_ms : START_MS);

    for (search_all(); search.n_found == 0; search_all()) {
        /* As a node of a cluster that runs in this image. */
        if (!local_port_is_free(6379)) {
            return endpoint_list_parse(&in->endpoints, "127.0.0.1:6379", info);
        }
        if (clock_now_ms() >= end) {
            return err_set(info, ERR_NOTFOUND,
                           "no server runs on this container's volume; start "
                           "its service, or set --endpoints");
        }
        clock_pause(POLL_MS, end);
    }
    const char *address = find_address();
    if ((search.n_found > 1 && !search.is_own) || !is_set(address)) {
        return err_set(info, ERR_INVALID,
                       "%s; run this in the server's container, with 'docker "
                       "exec'",
                       is_set(address) ? "several servers use this volume"
                                       : "the server listens only on loopback");
    }
    if (address[0] == '/') {
        in->endpoints = (struct endpoint_list){.n_items = 1};
        (void)snprintf(in->endpoints.items[0].host, ENDPOINT_HOST_MAX, "%s",
                       address);
    } else if (endpoint_list_parse_urls(&in->endpoints, login, address, info) !=
               0) {
        return ERR_INVALID;
    }
    take_login(in, login);
    return 0;
}

void beacon_use_login(struct invocation *in, const char *endpoints,
                      struct endpoint_login *login)
{
    search_all();
    if (search.n_found > 0 && strcmp(endpoints, find_address()) == 0) {
        take_login(in, login);
    }
}
