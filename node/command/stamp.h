/* The sessions of gateways in the store (Raft thesis, 6.3).
 *
 * A gateway adds a "stamp" to each write: its session, an epoch, a sequence
 * number and a slot, which is a numbered place for the reply. The write runs
 * only if the session exists and has that epoch. Its reply then replaces the
 * one in the slot, so a gateway acknowledges a reply by using the slot again.
 * After a failover, the gateway raises the epoch. From then on no earlier try
 * can run, and the slots show which have run.
 *
 * The items share the internal database STORE_TOKENS with the keys of ONCE,
 * which never begin with 0xfe or 0xff. A session and its slots expire together.
 *   0xff | u64 session              u64 epoch | name of the user who opened it
 *   0xfe | u64 session | u16 slot   u64 sequence number | reply
 * A write with STAMP_UNDECLARED also stores its sequence number, without a
 * reply, in the slot whose number is higher by STAMP_SLOTS.
 *
 * Each node stores the reply that it has computed. From feature level 5 on, a
 * slot has the type STORE_REPLY, whose reply may differ between nodes. So
 * whether a slot exists, and its sequence number, must not depend on the reply.
 * A slot keeps its type until a write replaces it.
 *
 * A stamp in an entry: u64 session | varint epoch | varint sequence number |
 * varint slot | u8 flags. Thread: that of the store. */
#ifndef NODE_COMMAND_STAMP_H
#define NODE_COMMAND_STAMP_H

#include "node/command/command.h"

/* The reply to a write that was not run. It names the session, which no client
 * knows, so that a script cannot imitate it. */
#define STAMP_ERROR_PREFIX "CLUSTERDOWN gateway session "
#define STAMP_ERROR_ENDED STAMP_ERROR_PREFIX "%016llx has ended"

enum {
    STAMP_SLOTS = 16384,
    STAMP_KEEP_MS = 10 * 60 * 1000, /* after the last renewal */
    /* Enough for 1,000 gateways that are each killed once a minute. */
    STAMP_USER_SESSIONS_MAX = 16384,
    STAMP_OLD_SESSIONS_MAX = 4096, /* below feature level 6 */
    STAMP_BRIEF_BYTES = 64,
    STAMP_BYTES_MAX = 40 /* encoded */
};

enum stamp_flag {
    /* The client sends no further write before the reply. So the write can be
     * repeated if it changes nothing, and then needs no slot and no entry. */
    STAMP_LAST = 1,
    /* Memory is short: store -UNKNOWN instead of a reply above
     * STAMP_BRIEF_BYTES. */
    STAMP_BRIEF = 2,
    /* The client may cache the reply, which may depend on keys that a script
     * has not declared. The leader sets it when it logs the changes of the
     * script, from feature level 7 on. */
    STAMP_UNDECLARED = 4
};

struct stamp {
    uint64_t session; /* 0: there is no stamp */
    uint64_t sequence;
    uint32_t epoch;
    uint16_t slot;
    uint8_t flags;
};

/* What a log entry of the kind PROPOSAL_SESSION does with the session of its
 * stamp. */
struct stamp_change {
    enum {
        STAMP_OPEN = 1, /* argument: the user */
        /* Set the epoch and extend the expiry; a lower epoch is refused. Delete
         * the replies with a lower sequence number than the stamp, except in
         * the slots whose bit is set in the argument. */
        STAMP_RENEW = 2,
        STAMP_CLOSE = 3
    } kind;
    struct bytes argument; /* borrowed */
};

size_t stamp_size(const struct stamp *stamp);
void stamp_encode(const struct stamp *stamp, struct byte_writer *w);
/* False: it is malformed. */
bool stamp_decode(struct byte_reader *r, struct stamp *out);
bool stamp_change_is_valid(const struct stamp_change *change);

static inline bool stamp_bit_is_set(struct bytes bits, unsigned slot)
{
    return slot / 8 < bits.size && (bits.data[slot / 8] >> slot % 8 & 1) != 0;
}

/* Whether a write may run. False after writing STAMP_ERROR_ENDED. */
bool stamp_admits(const struct stamp *stamp, const struct command_env *env,
                  struct buffer *reply);
/* Store the reply of a write that was admitted. Sets env->error if out of
 * memory. */
void stamp_keep(const struct stamp *stamp, struct command_env *env,
                struct bytes reply);
/* Apply a change. The reply is +OK or an error. Sets env->error if out of
 * memory. */
void stamp_change(const struct stamp *stamp, const struct stamp_change *change,
                  struct command_env *env, struct buffer *reply);

/* Get the reply in a slot, borrowed until the store changes. False: none. */
bool stamp_find(struct store *store, uint64_t session, unsigned slot,
                uint64_t *sequence, struct bytes *reply);
/* Whether the write that stamp_find has found had STAMP_UNDECLARED. */
bool stamp_has_undeclared(struct store *store, uint64_t session, unsigned slot,
                          uint64_t sequence);
/* Estimate the bytes of all sessions and their replies. Visits each slot. */
uint64_t stamp_memory(struct store *store);
/* The same for the replies of one session. */
uint64_t stamp_session_memory(struct store *store, uint64_t session);
uint64_t stamp_n_sessions(struct store *store);
/* Whether the store has a session. */
bool stamp_any(struct store *store);
/* The epoch of a session; 0 if the store lacks that session. */
uint32_t stamp_epoch(struct store *store, uint64_t session);

struct stamp_session {
    uint64_t id, expire_ms;
    uint64_t n_replies, bytes; /* as in stamp_memory */
    uint32_t epoch;
    struct bytes user; /* borrowed until the store changes */
};
/* Replace *at by the next session, or by the first if its id is 0. Visits each
 * slot of that session. False: there is none. */
bool stamp_next_session(struct store *store, struct stamp_session *at);

#endif
