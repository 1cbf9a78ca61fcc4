/* Links: the connections of gateways (node/session/link_frame.h).
 *
 * The session of such a connection is its carrier. Each client on it has an
 * ordinary session, with its own login and limits. The link has no rights: it
 * learns the members and changes the gateway's session only after one of its
 * clients has logged in.
 *
 * No client gets an error that another node could avoid, such as -CLUSTERDOWN.
 * The link ends instead, and the gateway repeats the requests. Writes of an
 * ended link are not sent to a later leader, and their pops are not undone.
 *
 * Thread: the loop. */
#ifndef NODE_SERVICE_LINK_H
#define NODE_SERVICE_LINK_H

#include "node/client/table.h"
#include "node/command/user.h"
#include "node/session/core.h"
#include "node/session/link_frame.h"

enum {
    LINK_CLIENTS_MAX = 64 * 1024,    /* on all links */
    LINK_LOGIN_REQUESTS_MAX = 100,   /* of a client, before its login */
    LINK_KEPT_BYTES_MIN = 256 << 20, /* see is_short_of_memory */
    LINK_KEPT_SHARE = 4              /* of --memory-max, if that is more */
};

/* The functions of service.h for a session, which also call this file. */
struct link_host {
    int (*open)(struct core *s, session_output_cb output, void *ctx,
                struct session **out);
    void (*set_address)(struct session *session, const char *address,
                        const char *local);
    bool (*ready)(const struct session *session);
    bool (*admit)(struct session *session, size_t size, uint32_t argc,
                  const struct bytes *argv);
    bool (*submit)(struct session *session, uint32_t argc,
                   const struct bytes *argv);
    void (*refuse)(struct session *session, const char *error);
    void (*fail)(struct session *session, const char *error);
    void (*end)(struct session *session);
    bool (*finished)(const struct session *session);
    void (*close)(struct session *session);
};

/* A zeroed one is empty. */
struct links {
    const struct link_host *host;
    struct list all;
    struct list waiting;  /* clients with requests that were not admitted */
    struct list messaged; /* clients with messages of the present entry */
    uint64_t n_clients;
    uint64_t waiting_bytes, unread_bytes; /* of all clients */
    uint64_t cluster;                     /* 0: unknown */
};

/* Handle a frame. The first one makes the session a carrier. host is retained.
 */
void link_submit(const struct link_host *host, struct session *carrier,
                 uint32_t argc, const struct bytes *argv);
bool link_is_trusted(const struct session *carrier);
/* Close its clients, because the carrier is being closed. */
void link_close(struct session *carrier);

/* End all links, because this node cannot serve their clients without a gap. */
void links_end(struct core *s);
/* An entry is applied; p NULL: it has no client. Call it before any reply. */
void links_applied(struct core *s, const struct proposal *p);
/* The store is that of a start or a snapshot. */
void links_store_replaced(struct core *s);
/* Tell the gateways if the leader or the readiness of this node has changed. */
void links_announce(struct core *s);
/* cluster_id: borrowed, at least 8 bytes. */
void links_set_cluster(struct core *s, const uint8_t *cluster_id);
/* Whether a waiting request can be admitted; and do so. */
bool links_have_work(const struct core *s);
void links_work(struct core *s);

#endif
