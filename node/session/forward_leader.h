/* The leader's part of forwarding, and what both parts share.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_FORWARD_LEADER_H
#define NODE_SESSION_FORWARD_LEADER_H

#include "node/replica/replica.h"

struct core;

enum {
    /* Largest reply that the leader sends to the origin of a write. For a
     * larger one, the origin replies when it applies the entry. */
    FORWARD_REPLY_MAX = 1024 * 1024,
    FORWARD_ORIGINS_MAX = 2 * CLUSTER_MEMBERS_MAX,
    FORWARD_PAYLOAD_MAX = RAFTLOG_ENTRY_BYTES_MAX,
    FORWARD_HEAD_MAX = 64 * 1024 /* of a payload, with a user and a token */
};

/* The leader's record of the writes that one node forwarded in one term. */
struct origin {
    uint64_t id; /* 0: free */
    uint64_t term;
    uint64_t last; /* highest id proposed; lower ones are duplicates */
    bool seen;     /* last is valid */
    bool gated;    /* refuse higher ids: none may overtake a refused one */
    uint64_t gate; /* highest id refused since then */
    uint64_t epoch;
    int gate_status;
};

struct forward_leader {
    struct origin origins[FORWARD_ORIGINS_MAX];
};

/* The high half of an id. It changes when the origin restarts. */
static inline uint64_t forward_epoch(uint64_t id)
{
    return id >> 32;
}

/* The part of --request-bytes-max that fits into an entry. */
static inline uint64_t forward_request_max(uint64_t request_bytes_max)
{
    const uint64_t max = FORWARD_PAYLOAD_MAX - FORWARD_HEAD_MAX;

    return request_bytes_max < max ? request_bytes_max : max;
}

/* Whether a refusal is final: the same write would be refused again, but a
 * later one may be accepted. */
bool forward_is_final(int status);
/* As replica_propose. Errors: also those of upgrade_admit. */
int forward_propose(struct core *s, uint64_t term, void *payload,
                    uint32_t size);
/* Send a message about the write `id`. body is a borrowed block, or NULL. */
bool forward_send(struct core *s, uint64_t to, enum wire_type type, uint64_t id,
                  uint64_t term, int status, void *body, uint32_t body_size);
/* Send the result of an applied entry to the node that forwarded it. */
void forward_send_result(struct core *s, uint64_t index, uint64_t term,
                         const struct proposal *p, const struct buffer *reply);
/* The same for a result without an entry (node/replica/receipts.h). */
void forward_send_unlogged(struct core *s, const struct proposal *p);
/* Handle a write that another node has forwarded. */
void forward_receive(struct core *s, const struct wire_message *m);

#endif
