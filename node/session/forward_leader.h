/* The leader's side of forwarding: it receives the writes that other nodes
 * forward, and sends back their results. The "origin" of a write is the node
 * that its client is connected to. Also has the definitions that both sides
 * use.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_FORWARD_LEADER_H
#define NODE_SESSION_FORWARD_LEADER_H

#include "node/replica/replica.h"

struct core;

/* The text of a refusal for which forward_is_declined is true. */
#define FORWARD_DECLINED "declined"

enum {
    /* Largest reply that the leader sends back to the node that forwarded a
     * write. That node produces a larger reply itself, when it applies the
     * entry. */
    FORWARD_REPLY_MAX = 1024 * 1024,
    FORWARD_ORIGINS_MAX = 2 * CLUSTER_MEMBERS_MAX,
    FORWARD_PAYLOAD_MAX = RAFTLOG_ENTRY_BYTES_MAX,
    /* Space in a payload for all but the command: the header, a user name and a
     * ONCE token. */
    FORWARD_HEAD_MAX = 64 * 1024
};

/* The leader's record of the writes that one node forwarded in one term. */
struct origin {
    uint64_t id; /* the node that forwards writes; 0: this slot is free */
    uint64_t term;
    /* The highest write id of that node that was proposed; writes with lower
     * ids are duplicates. */
    uint64_t last;
    bool seen; /* `last` is valid */
    /* A write was refused for now. Ids above `gate` are refused too, so that no
     * later write runs before the refused write is sent again. */
    bool gated;
    uint64_t gate;  /* highest id refused while gated */
    uint64_t epoch; /* see forward_epoch */
    int gate_status;
};

struct forward_leader {
    struct origin origins[FORWARD_ORIGINS_MAX];
};

/* The "epoch" of a write id: its high 32 bits. A node picks a new epoch when it
 * restarts or has used up the low 32 bits. */
static inline uint64_t forward_epoch(uint64_t id)
{
    return id >> 32;
}

/* The value of --request-bytes-max, lowered if necessary so that a request fits
 * into one log entry. */
static inline uint64_t forward_request_max(uint64_t request_bytes_max)
{
    const uint64_t max = FORWARD_PAYLOAD_MAX - FORWARD_HEAD_MAX;

    return request_bytes_max < max ? request_bytes_max : max;
}

/* Whether a refusal is final: the same write would be refused again, but a
 * later one may be accepted. */
bool forward_is_final(int status);
/* Whether leader_propose, with this result, has declined a batch that its
 * origin may split. The later writes of that origin must not overtake its
 * parts. */
bool forward_is_declined(int status, struct bytes payload);
/* As leader, propose a write like leader_propose, after checking that the
 * cluster's feature level (node/command/level.h) allows it. Errors: those of
 * leader_propose and upgrade_admit. */
int forward_propose(struct core *s, uint64_t term, void *payload,
                    uint32_t size);
/* The same for an empty transaction of this origin and id, which takes the
 * place of a write whose watches the leader cannot confirm. */
int forward_propose_empty(struct core *s, uint64_t term, uint64_t origin,
                          uint64_t id);
/* Send the result of an applied entry to the node that forwarded it. */
void forward_send_result(struct core *s, uint64_t index, uint64_t term,
                         const struct proposal *p, const struct buffer *reply);
/* Likewise, send the result of a forwarded write that changed nothing and so
 * got no log entry (node/leader/receipts.h). */
void forward_send_unlogged(struct core *s, const struct proposal *p);
/* Handle a write that another node has forwarded. */
void forward_receive(struct core *s, const struct wire_message *m);

#endif
