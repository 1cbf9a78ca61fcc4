/* Client-side caching: sends an invalidation when this node applies a change of
 * a key that a client has read, or that has one of the client's prefixes. As in
 * Redis, the database of a key is ignored.
 *
 * Invariant: each change after the state that a reply shows is followed by an
 * invalidation after that reply. An earlier one is not enough, because clients
 * such as rueidis ignore it. So tracking of a key begins when the reply is
 * delivered. If the key may have changed since that reply was computed, an
 * invalidation follows at once.
 *
 * A key changes when the replicated clock passes its expiry, however much later
 * the periodic deletion of expired keys removes it. Until then it is "overdue".
 *
 * Where this node cannot know which keys have changed, it invalidates the whole
 * cache: after FLUSHDB, SWAPDB or a snapshot, and without a leader. It does the
 * same after a script's reply that was stored for a ONCE token.
 *
 * Thread: the loop. All pointers are borrowed. */
#ifndef NODE_CLIENT_CHANGES_TRACKING_H
#define NODE_CLIENT_CHANGES_TRACKING_H

#include "node/command/tracked.h"
#include "node/command/tracking_mode.h"
#include "node/session/core.h"

enum {
    TRACKING_BUCKETS = 16 * 1024,
    TRACKING_SHARE =
        4, /* all keys may take total_input_bytes divided by this */
    /* The limit of the invalidations that one entry causes for one client. */
    TRACKING_UNSENT_BYTES_MAX = 1024 * 1024
};

/* The state of one client. */
struct tracker {
    struct tracking_mode mode;
    struct list_link link, due_link;
    struct tracked_set *keys; /* or NULL */
    struct list reads;        /* unanswered requests whose keys are tracked */
    /* The keys to invalidate, as bulk strings, unless `drops_all` is set. */
    struct buffer unsent;
    uint64_t n_unsent;
    bool drops_all, is_due;
};

/* The state of all clients; zeroed at first. */
struct tracking {
    uint64_t n_clients, seed;
    struct list clients[2]; /* without and with BCAST */
    struct list due;        /* clients with unsent invalidations */
    struct tracked_index index;
    struct store_overdue overdue;
    bool has_overdue; /* the timer has more overdue keys to visit */
    /* These describe the entry that is being applied: the id of its write on
     * this node, the hash of its last key, and its work on prefixes. 0: none.
     */
    uint64_t write_id, last_hash, n_steps;
    /* The log index of the last change: of all keys, and by hash of the key. */
    uint64_t all_changed, changed[TRACKING_BUCKETS];
};

/* Run CLIENT TRACKING, CACHING, GETREDIR or TRACKINGINFO. False: the subcommand
 * is another one. */
bool tracking_command(struct session *session, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply);
/* Turn tracking off, if it is on. */
void tracking_end(struct session *session);
/* Call it after each command of a client that tracks, before the sessions
 * advance. command is NULL if it was refused. */
void tracking_submitted(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv);
/* If the client has BCAST, name the keys that have changed after this log
 * index, as far as they are kept (watch.h). The store must hold only completely
 * applied entries. */
void tracking_replay(struct session *session, uint64_t index);
/* A script of this node's write has read a key that it has not declared. */
void tracking_script_read(struct core *s, uint64_t write_id, struct bytes key);
/* The client may have lost the right to read some keys. */
void tracking_rights_changed(struct session *session);

/* The events of node/service. tracking_applied must follow
 * gateway_clients_applied: a message to a gateway reports that the client has
 * all messages of the entry. */
void tracking_applying(struct core *s, const struct proposal *p);
void tracking_touched(struct core *s, unsigned db, const struct bytes *key,
                      bool present);
void tracking_applied(struct core *s);
void tracking_installed(struct core *s);
void tracking_invalidate_all(struct core *s);
bool tracking_has_work(const struct core *s);
void tracking_timer(struct core *s);
void tracking_close(struct core *s);

#endif
