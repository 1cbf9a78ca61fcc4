/* The commands WAIT and WAITAOF, the similar wait after a change of users, and
 * the messages that they need.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_WAIT_H
#define NODE_CLIENT_COMMANDS_WAIT_H

#include "node/client/peers.h"
#include "node/replica/replica.h"
#include "node/session/request.h"

enum {
    WAIT_POLL_MS = 10, /* interval at which a WAIT is polled */
    WAIT_ASK_MS = 2    /* minimum interval of requests to the leader */
};

/* A node's progress: the highest log index that it has both applied and
 * persisted, and the highest that it has both applied and made durable. */
struct wait_progress {
    uint64_t persisted, durable, applied;
};

/* The state of a session whose change of users waits for the other nodes. */
struct wait_change {
    uint64_t index; /* 0: there is none */
    uint64_t asked_ms, until_ms;
};

struct wait_list {
    /* The id and time of the last request to the leader. */
    uint64_t last_id, asked_ms;
    struct wait_progress progress[PEERS_MAX];
    /* No change of users waits for a peer that has not applied this entry. */
    uint64_t missed_index[PEERS_MAX];
    uint64_t peers_asked_ms;
    /* Peers to send this node's progress to, once the read barrier in progress
     * is confirmed. */
    uint32_t askers;
    bool is_reading;
};

extern const struct handler wait_handler;

void wait_init(struct core *s);
/* forward_settle_cb: delay the reply to a change of users until all connected
 * nodes have applied it. A node that misses peers_timeout_ms delays no further
 * change until it has caught up. */
bool wait_settle(struct request *r, bool may_wait);
void wait_message(struct core *s, const struct wire_message *m);
/* Handle a note with the topic PEERS_PROGRESS or PEERS_PROGRESS_WANTED. */
void wait_note(struct core *s, unsigned slot, const struct wire_message *m);
/* Reset the recorded progress of the peer in this slot, because its connection
 * was opened or has closed. */
void wait_peer(struct core *s, unsigned slot);
/* Execute CLIENT UNBLOCK on a session. Returns false if it is not in WAIT or
 * WAITAOF. */
bool wait_unblock(struct session *session, bool with_error);

#endif
