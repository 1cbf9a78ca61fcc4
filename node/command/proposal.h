/* The payload of a command entry in the log.
 *
 * Layout (little-endian integers, LEB128 varints):
 *   u8 version | u8 kind + 16 * database | from version 2: u8 flags |
 *   varint origin node id | u64 request id | u64 clock, ms |
 *   with flag 128: u64 latest time, ms |
 *   with flag 8: a stamp (stamp.h) |
 *   with flag 2: varint size, name of the user | varint size, token |
 *   with a token: varint milliseconds | u64 fingerprint |
 *   with flag 2, from version 5: u8 1 if reads are tracked, else 0 |
 *   then by kind:
 *   COMMAND      encoding.h
 *   SWEEP        varint maximum number of keys
 *   TRANSACTION  transaction.h
 *   EFFECTS      effects.h
 *   LEVEL        u8 feature level (level.h); from version 3
 *   SESSION      u8 kind of change (stamp.h) | argument; needs flag 8
 *
 * The version (version.h) is part of the meaning of an entry. A write has that
 * of the cluster's level, which is at least LEVEL_SERVED. A sweep has the
 * oldest version that can express it.
 *
 * Flag 1 selects RESP3 for the reply.
 * Flag 2 marks a request with a script or a token. It is forwarded, but never
 * logged: the leader replaces it by its effects. Flag 4 marks a write that puts
 * removed elements back, also above the memory limit. Flag 8, from version 3,
 * marks a write of a gateway. Flag 16, from version 3, marks the write of a
 * client that holds a job (node/session/holder.h). Flag 32, from version 4,
 * marks a transaction as a batch (transaction.h).
 *
 * Origin and request id identify the request of a client: the node that
 * received it sends the reply when the entry is applied, whichever node is the
 * leader.
 *
 * A sweep has no client, so both are 0. The leader proposes it to advance the
 * replicated clock and to delete expired keys. The maximum bounds the time to
 * apply it. An entry that raises the level has no client either.
 *
 * Flag 64, from version 4, makes a sweep a rewind. Its maximum is UINT64_MAX:
 * it deletes all keys that have expired, so that none returns. Then it sets the
 * replicated clock to its own, even if that is earlier.
 *
 * Flag 128, from version 5, marks an entry that was written while the clocks of
 * the voters disagreed. Its clock is the earliest time that may be right. The
 * times to live that it sets count from the latest. */
#ifndef NODE_COMMAND_PROPOSAL_H
#define NODE_COMMAND_PROPOSAL_H

#include <stdint.h>

#include "node/command/command.h"
#include "node/command/effects.h"
#include "node/command/level.h"
#include "node/command/stamp.h"
#include "node/command/transaction.h"
#include "util/byte.h"

enum {
    PROPOSAL_COMMAND = 1,
    PROPOSAL_SWEEP = 2,
    PROPOSAL_TRANSACTION = 3,
    PROPOSAL_EFFECTS = 4,
    PROPOSAL_LEVEL = 5,
    PROPOSAL_SESSION = 6
};

struct proposal_trial {
    struct bytes user;    /* empty: the default user */
    struct bytes token;   /* of ONCE; empty: none */
    uint64_t keep_ms;     /* of the token */
    uint64_t fingerprint; /* of the request as its client sent it */
    bool is_tracked; /* the client may cache the reply; lost below version 5 */
};

struct proposal {
    uint8_t version; /* set by decode */
    bool resp3;      /* of the client; lost in version 1 */
    bool restores;   /* flag 4: it does not count as COMMAND_DENYOOM */
    bool holds_job;  /* flag 16 */
    bool rewinds;    /* flag 64 */
    /* The feature level that it needs, or with PROPOSAL_LEVEL sets. 0 stands
     * for LEVEL_SERVED; it selects the version. */
    uint8_t level;
    uint8_t kind;
    uint8_t db;                  /* in which it runs */
    bool needs_trial;            /* flag 2 */
    struct proposal_trial trial; /* with needs_trial */
    struct stamp stamp;          /* flag 8 */
    struct stamp_change change;  /* SESSION */
    uint64_t origin;
    uint64_t request_id;
    uint64_t clock_ms;
    uint64_t latest_ms; /* flag 128; otherwise 0 */
    uint64_t sweep_max; /* SWEEP */
    uint16_t code;      /* COMMAND */
    uint32_t argc;      /* COMMAND: with the name; else 0 */
    struct bytes *argv; /* borrows from the payload. In a decoded
                         * transaction or effects: space for the
                         * longest command */
    struct transaction transaction;
    struct effects effects;
    struct outline outline;      /* of its commands or effects; set by decode */
    struct bytes inline_argv[8]; /* argv of short commands; last, not cleared */
};

/* Encode a proposal of any kind (of a command: code, argc, argv[1..])
 * into a new block (util/block.h), which the caller releases. NULL: out of
 * memory, or more than 4 GiB. */
void *proposal_encode(const struct proposal *p, uint32_t *size);
/* *out borrows from data and must not be moved. Release it with proposal_clear,
 * except after an error. Errors: ERR_CORRUPT, also if it has
 * the wrong number of arguments; ERR_VERSION unknown version, kind, command or
 * level; ERR_NOMEM. */
int proposal_decode(const void *data, size_t size, struct proposal *out);
/* The same for an entry of the log, which cannot need a trial. */
int proposal_decode_entry(const void *data, size_t size, struct proposal *out);
void proposal_clear(struct proposal *p);
/* Call cb for each command of a decoded proposal. Changes argv unless it is a
 * command. */
typedef void proposal_visit_cb(void *ctx, const struct command *c,
                               uint32_t argc, const struct bytes *argv);
void proposal_visit(const struct proposal *p, proposal_visit_cb *cb, void *ctx);
/* How many writes it stands for in the limits of unapplied work. */
static inline uint32_t proposal_n_writes(const struct proposal *p)
{
    uint32_t n = p->transaction.is_batch ? p->transaction.n_commands
                                         : p->effects.n_requests;

    return n > 0 ? n : 1;
}
/* The version of a decoded proposal. */
const struct version *proposal_version(const struct proposal *p);
/* Whether a decoded proposal has a command with this flag. */
bool proposal_calls(const struct proposal *p, uint64_t flag);
/* needs_trial of an encoded proposal. */
bool proposal_needs_trial(const void *payload, size_t size);
/* Whether an encoded proposal is a batch without a stamp. */
bool proposal_is_direct_batch(const void *payload, size_t size);
/* Whether the head of a payload is that of a request with this origin and id.
 * The rest is not checked. */
bool proposal_is_request(struct bytes payload, uint64_t origin,
                         uint64_t request_id);
/* The feature level that an encoded write needs. */
unsigned proposal_level(const void *payload, size_t size);
/* Whether it is ACL SETUSER or DELUSER, or changes a setting. */
bool proposal_changes_users(const struct proposal *p);
/* What a decoded proposal can add to the data beyond its own size, at most.
 * Nothing if a trial has checked or will check it. */
struct command_growth proposal_growth(const struct proposal *p);
/* For command_env.random: random, but the same on every node. */
uint64_t proposal_seed(const struct proposal *p);
/* Run a decoded proposal that is no sweep, as every node does when it applies
 * the entry. Sets env->version and, unless a trial has set env->runner,
 * env->limits. The reply is for the client. See env->error. */
void proposal_run(const struct proposal *p, struct command_env *env,
                  struct buffer *reply);
/* Whether a decoded proposal may run for long, and calls store_pace to allow
 * pauses. */
bool proposal_is_long(const struct proposal *p);
/* Set the clock in an encoded proposal. */
void proposal_set_clock(void *payload, uint32_t size, uint64_t clock_ms);
/* The replicated clock after an encoded entry, given the clock before it. An
 * entry that is too short leaves the clock unchanged. */
uint64_t proposal_clock(const void *payload, size_t size, uint64_t before_ms);
/* The database and the first key of an entry with a single command, without
 * decoding or checking the rest. False: it has none. */
bool proposal_first_key(const void *payload, size_t size, unsigned *db,
                        struct bytes *key);

#endif
