/* Links: the connections of gateways (node/session/link_frame.h).
 *
 * The session of such a connection is its carrier. Each client on it has an
 * ordinary session (guest.h). The link has no rights: it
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

#include "node/command/user.h"
#include "node/session/core.h"
#include "node/session/link_frame.h"

#define LINK_ERROR_MEMORY                                                      \
    "OOM the replies that are kept for gateways fill their memory; "           \
    "retry" LIMIT_MARK_CLIENTS

/* The limit of all kept replies is a share of --memory-max. Above it, no
 * session opens and writes get STAMP_BRIEF. Far above it, only low slots are
 * allowed. So queues can always drain. */
enum {
    LINK_KEPT_SHARE = 8,
    LINK_KEPT_BYTES_MIN = 16 << 20,
    LINK_KEPT_BYTES_UNLIMITED = 256 << 20,
    LINK_KEPT_EXCESS = 4, /* times the limit */
    LINK_KEPT_SLOTS = 256,
    LINK_KEPT_COUNT_MS = 250 /* between two counts */
};

struct link {
    struct list_link link;
    struct session *carrier;
    bool is_trusted, has_ended;
    char user[USER_NAME_MAX + 1]; /* of the first login */
    struct stamp stamp;           /* the session and the epoch */
    struct request *change;       /* of the session, in progress; or NULL */
    uint8_t wanted[STAMP_SLOTS / 8];
    uint64_t term; /* of the last status */
    uint8_t flags;
};

/* A zeroed one is empty. */
struct links {
    struct list all;
    uint64_t cluster;              /* 0: unknown */
    uint64_t kept_bytes, count_ms; /* the last count; the time of the next */
};

/* Make a session the carrier of a zeroed link. False: it cannot be one. */
bool link_init(struct link *l, struct session *carrier);
/* Its clients must be closed. */
void link_close(struct link *l);
/* Let the owner close it, and run no more requests of its clients. */
void link_end(struct link *l);
/* Send a frame; body is borrowed. */
void link_put(struct link *l, struct link_head head, struct bytes body);
void link_put_status(struct link *l);
/* Trust the link if this client of it has logged in. */
void link_trust(struct link *l, const struct session *session);
bool link_is_trusted(const struct session *carrier);
/* Handle LINK_SESSION. False: the link must end. */
bool link_change_session(struct link *l, const struct link_head *h,
                         struct bytes slots);
/* Make the stamp of a LINK_REQUEST. False: refuse it with LINK_ERROR_MEMORY. */
bool link_stamp(const struct link *l, const struct link_head *h,
                struct stamp *out);

/* End all links, because this node cannot serve their clients without a gap. */
void links_end(struct core *s);
/* An entry is applied; p NULL: it has no client. */
void links_applied(struct core *s, const struct proposal *p);
/* The store is that of a start or a snapshot. */
void links_store_replaced(struct core *s);
/* Tell the gateways if the leader or the readiness of this node has changed. */
void links_announce(struct core *s);
/* cluster_id: borrowed, at least 8 bytes. */
void links_set_cluster(struct core *s, const uint8_t *cluster_id);
#endif
