/* A cache of DNS lookups, which run in the background; see conn_names.h. */
#include "cli/cluster/conn_names.h"

#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/race.h"
#include "cli/output/clock.h"

enum {
    /* The size of the cache. When it is full, the oldest name is evicted. */
    NAMES_MAX = 2 * ENDPOINT_LIST_MAX,
    FRESH_MS = 200, /* no further lookup for this long after one has ended */
    /* If addresses are known, wait only this long for newer ones. */
    REFRESH_MS = 50,
    /* Once one endpoint has an address, wait only this long for the lookups of
     * the others. */
    STRAGGLER_MS = 250,
    /* The longest wait for an fd, which another caller may close meanwhile. */
    RECHECK_MS = 10,
};

struct name {
    char host[ENDPOINT_HOST_MAX + 1];
    struct lookup_result known;
    bool is_pending;
    int fd; /* becomes readable when the pending lookup ends */
    /* When the pending lookup started, or the last one ended. */
    int64_t since_ms;
};

static struct name names[NAMES_MAX];
static size_t n_added;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static struct name *find(const char *host)
{
    for (size_t i = 0; i < n_added && i < NAMES_MAX; i++) {
        if (strcmp(names[i].host, host) == 0) {
            return &names[i];
        }
    }
    struct name *name = &names[n_added++ % NAMES_MAX];
    if (name->is_pending) {
        close(name->fd);
    }
    *name = (struct name){.since_ms = clock_now_ms() - FRESH_MS};
    (void)snprintf(name->host, sizeof(name->host), "%s", host);
    return name;
}

static void collect(struct name *name)
{
    bool changed;
    if (name->is_pending && lookup_take(name->fd, &name->known, &changed)) {
        close(name->fd);
        name->is_pending = false;
        name->since_ms = clock_now_ms();
    }
}

static void refresh(struct name *name)
{
    bool is_due = clock_now_ms() - name->since_ms >= FRESH_MS;
    collect(name);
    /* Look the name up again even if a result has just been collected: that
     * result may have been ready for a long time. */
    if (!name->is_pending && is_due) {
        name->is_pending = lookup_start(name->host, &name->fd) == 0;
        name->since_ms = clock_now_ms();
        if (!name->is_pending && name->known.n_addresses == 0) {
            name->known.error = EAI_MEMORY;
        }
    }
}

static int too_slow(const struct name *name, struct err_info *info)
{
    return err_set(info, ERR_AGAIN,
                   "the lookup of %.100s has not ended after %lld ms; check "
                   "the name servers, or use an IP address",
                   name->host, (long long)(clock_now_ms() - name->since_ms));
}

int conn_names_prepare(const struct endpoint_list *endpoints,
                       int64_t deadline_ms, struct err_info *info)
{
    struct name *wanted[ENDPOINT_LIST_MAX];
    struct lookup_result numeric;
    size_t n_wanted = 0;
    for (size_t i = 0; i < endpoints->n_items; i++) {
        if (!endpoint_is_socket(&endpoints->items[i]) &&
            !lookup_numeric(endpoints->items[i].host, &numeric)) {
            wanted[n_wanted] = find(endpoints->items[i].host);
            refresh(wanted[n_wanted++]);
        }
    }
    bool has_address = n_wanted < endpoints->n_items;
    for (;;) {
        struct pollfd pending[ENDPOINT_LIST_MAX];
        size_t n_pending = 0;
        for (size_t i = 0; i < n_wanted; i++) {
            collect(wanted[i]);
            has_address |= wanted[i]->known.n_addresses > 0;
            if (wanted[i]->is_pending) {
                pending[n_pending++] =
                    (struct pollfd){wanted[i]->fd, POLLIN, 0};
            }
        }
        int64_t now = clock_now_ms();
        if (has_address && deadline_ms > now + STRAGGLER_MS) {
            deadline_ms = now + STRAGGLER_MS;
        }
        if (n_pending == 0 || now >= deadline_ms) {
            return n_pending > 0 && n_pending == endpoints->n_items
                       ? too_slow(wanted[0], info)
                       : 0;
        }
        (void)poll(pending, n_pending, clock_left_ms(deadline_ms));
    }
}

static int resolve(const char *host, int64_t deadline_ms,
                   struct lookup_result *out, struct err_info *info)
{
    struct name *name = find(host);
    refresh(name);
    if (name->known.n_addresses > 0 &&
        deadline_ms > name->since_ms + REFRESH_MS) {
        deadline_ms = name->since_ms + REFRESH_MS;
    }
    while (name->is_pending && clock_now_ms() < deadline_ms &&
           !race_is_over()) {
        int fd = name->fd;
        pthread_mutex_unlock(&lock);
        (void)race_poll(fd, POLLIN, clock_now_ms() + RECHECK_MS);
        pthread_mutex_lock(&lock);
        name = find(host);
        collect(name);
    }
    if (name->known.n_addresses > 0) {
        *out = name->known;
        return 0;
    }
    return name->known.error == 0
               ? too_slow(name, info)
               : err_set(info, ERR_IO, "%s", gai_strerror(name->known.error));
}

int conn_names_get(const char *host, int64_t deadline_ms,
                   struct lookup_result *out, struct err_info *info)
{
    if (lookup_numeric(host, out)) {
        return 0;
    }
    pthread_mutex_lock(&lock);
    int rc = resolve(host, deadline_ms, out, info);
    pthread_mutex_unlock(&lock);
    return rc;
}
