/* Caches the addresses of host names. A watch is a callback that runs when a
 * name has new addresses. */
#include "node/net/resolver.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/net/server_log.h"

/* A lookup in progress; freed in the close callback. */
struct pending {
    uv_poll_t poll; /* poll.data is the struct resolver_name */
    int fd;
    uint64_t since_ms;
};

struct resolver_name {
    struct resolver *resolver;
    struct resolver_name *next;
    char host[ADDRESS_TEXT_MAX + 1];
    struct lookup_result known;
    struct pending *pending; /* the lookup in progress; NULL: none */
    /* name_lookup_slow is not logged again before this time. */
    uint64_t quiet_until_ms;
};

static void pending_closed(uv_handle_t *handle)
{
    free(handle);
}

static void end_lookup(struct resolver_name *name)
{
    if (name->pending != NULL) {
        uv_close((uv_handle_t *)&name->pending->poll, pending_closed);
        close(name->pending->fd);
        name->pending = NULL;
    }
}

static void report_if_slow(struct resolver_name *name)
{
    uint64_t now = uv_now(name->pending->poll.loop);
    uint64_t waited_ms = now - name->pending->since_ms;

    if (waited_ms >= RESOLVER_SLOW_MS && now >= name->quiet_until_ms) {
        name->quiet_until_ms = now + RESOLVER_SLOW_LOG_MS;
        server_log_event(
            EVENT_WARN,
            "name_lookup_slow host=%s waited_ms=%llu known_addresses=%u",
            name->host, (unsigned long long)waited_ms, name->known.n_addresses);
    }
}

static void answered(uv_poll_t *poll, int status, int events)
{
    struct resolver_name *name = poll->data;
    struct resolver *r = name->resolver;
    /* A copy, because a watch's callback may evict the name. */
    char host[sizeof name->host];
    bool changed;

    (void)events;
    if (!lookup_take(name->pending->fd, &name->known, &changed) &&
        status == 0) {
        return;
    }
    report_if_slow(name);
    end_lookup(name);
    memcpy(host, name->host, sizeof host);
    r->is_notifying = true;
    if (changed) {
        LIST_FOR_EACH (struct resolver_watch, w, &r->watches, link) {
            w->changed(w->ctx, host);
        }
    }
    r->is_notifying = false;
}

static int start_lookup(struct resolver_name *name, uv_loop_t *loop)
{
    struct pending *p = malloc(sizeof *p);
    int rc = p != NULL ? lookup_start(name->host, &p->fd) : ERR_NOMEM;

    if (rc != 0) {
        free(p);
        return rc == ERR_FILES ? UV_EMFILE : UV_ENOMEM;
    }
    rc = uv_poll_init(loop, &p->poll, p->fd);
    if (rc != 0) {
        close(p->fd);
        free(p);
        return rc;
    }
    p->poll.data = name;
    p->since_ms = uv_now(loop);
    name->pending = p;
    rc = uv_poll_start(&p->poll, UV_READABLE, answered);
    if (rc != 0) {
        end_lookup(name);
    }
    return rc;
}

static void drop_name(struct resolver_name **link)
{
    struct resolver_name *name = *link;

    *link = name->next;
    end_lookup(name);
    free(name);
}

/* Find or add a name, and move it to the front of the list. Returns NULL if
 * there is no memory. */
static struct resolver_name *use_name(struct resolver *r, const char *host)
{
    struct resolver_name **link = &r->names;
    struct resolver_name *name;

    for (unsigned n = 1; *link != NULL && strcmp((*link)->host, host) != 0;
         n++) {
        if (n == RESOLVER_NAMES_MAX) {
            drop_name(link);
        } else {
            link = &(*link)->next;
        }
    }
    name = *link;
    if (name != NULL) {
        *link = name->next;
    } else {
        name = calloc(1, sizeof *name);
        if (name == NULL) {
            return NULL;
        }
        name->resolver = r;
        memcpy(name->host, host, strlen(host));
    }
    name->next = r->names;
    r->names = name;
    return name;
}

static int code_of(int lookup_error)
{
    switch (lookup_error) {
    case 0:
        return UV_EAGAIN;
    case EAI_AGAIN:
        return UV_EAI_AGAIN;
    case EAI_NONAME:
        return UV_EAI_NONAME;
    case EAI_NODATA:
        return UV_EAI_NODATA;
    default:
        return UV_EAI_FAIL;
    }
}

int resolver_get(struct resolver *r, uv_loop_t *loop,
                 const struct address *address, unsigned turn,
                 union lookup_address *out)
{
    struct lookup_result numeric;
    const struct lookup_result *known = &numeric;

    if (!lookup_numeric(address->host, &numeric)) {
        struct resolver_name *name = use_name(r, address->host);
        int rc = 0;

        if (name == NULL) {
            return UV_ENOMEM;
        }
        known = &name->known;
        if (name->pending != NULL) {
            report_if_slow(name);
        } else if (!r->is_notifying) {
            /* No lookup starts from the callback of a watch. Otherwise a name
             * whose addresses differ in each answer would be looked up in an
             * endless loop. */
            rc = start_lookup(name, loop);
        }
        if (known->n_addresses == 0) {
            return rc != 0 ? rc : code_of(known->error);
        }
    }
    /* The caller raises `turn` to try the next address. */
    *out = known->addresses[turn % known->n_addresses];
    lookup_set_port(out, (unsigned)strtoul(address->port, NULL, 10));
    return 0;
}

void resolver_watch(struct resolver *r, struct resolver_watch *w)
{
    list_prepend(&r->watches, &w->link);
}

void resolver_unwatch(struct resolver *r, struct resolver_watch *w)
{
    list_remove(&r->watches, &w->link);
}

void resolver_close(struct resolver *r)
{
    while (r->names != NULL) {
        drop_name(&r->names);
    }
}
