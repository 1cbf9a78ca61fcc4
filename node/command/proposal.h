/* The payload of a command entry in the log.
 *
 * Layout, version 1 (little-endian integers, LEB128 varints):
 *   u8 version = 1 | u8 kind + 16 * database | varint origin node id |
 *   u64 request id | u64 clock, ms | then by kind:
 *   COMMAND      encoding.h
 *   SWEEP        varint maximum number of keys
 *   TRANSACTION  transaction.h
 *
 * Origin and request id identify the request of a client: the node that
 * received it sends the reply when the entry is applied, whichever node is the
 * leader.
 *
 * A sweep has no client, so both are 0. The leader proposes it to advance the
 * replicated clock and to delete expired keys. The maximum bounds the time to
 * apply it. */
#ifndef NODE_COMMAND_PROPOSAL_H
#define NODE_COMMAND_PROPOSAL_H

#include <stdint.h>

#include "node/command/transaction.h"
#include "util/byte.h"

enum {
    PROPOSAL_VERSION = 1,
    PROPOSAL_COMMAND = 1,
    PROPOSAL_SWEEP = 2,
    PROPOSAL_TRANSACTION = 3
};

struct proposal {
    uint8_t kind;
    uint8_t db; /* in which it runs */
    uint64_t origin;
    uint64_t request_id;
    uint64_t clock_ms;
    uint64_t sweep_max;          /* SWEEP */
    uint16_t code;               /* COMMAND */
    uint32_t argc;               /* COMMAND: with the name; else 0 */
    struct bytes *argv;          /* borrows from the payload. In a decoded
                                  * transaction: space for its longest command */
    struct bytes inline_argv[8]; /* argv of short commands */
    struct transaction transaction;
};

/* Encode a command (code, argc, argv[1..]) or a transaction into a new block
 * (util/block.h), which the caller releases. NULL: out of memory, or more than
 * 4 GiB. */
void *proposal_encode(const struct proposal *p, uint32_t *size);
/* The same for a sweep. */
void *proposal_encode_sweep(uint64_t clock_ms, uint64_t sweep_max,
                            uint32_t *size);
/* *out borrows from data and must not be moved. Release it with proposal_clear,
 * except after an error. Errors: ERR_CORRUPT, also if it has
 * the wrong number of arguments; ERR_VERSION unknown version, kind or command;
 * ERR_NOMEM. */
int proposal_decode(const void *data, size_t size, struct proposal *out);
void proposal_clear(struct proposal *p);
/* Whether an encoded proposal has a command with this flag, or cannot be
 * decoded. */
bool proposal_has_flag(const void *payload, size_t size, unsigned flag);
/* Whether it is ACL SETUSER or DELUSER. */
bool proposal_changes_users(const struct proposal *p);
/* What a proposal can add to the data beyond its own size, at most. */
struct proposal_growth {
    uint64_t bytes;
    uint64_t n_copies; /* values with the size of an existing one */
};
/* Of a decoded proposal. Changes argv of a transaction. */
struct proposal_growth proposal_growth(const struct proposal *p);
/* Run a decoded command or transaction, as every node does when it applies the
 * entry. The reply is for the client. See env->error. */
void proposal_run(const struct proposal *p, struct command_env *env,
                  struct buffer *reply);
/* The same in steps: start, and continue as long as they return true. In
 * between, the store has only a part of the changes. */
bool proposal_start(const struct proposal *p, struct command_env *env,
                    struct transaction_progress *at, struct buffer *reply);
bool proposal_continue(const struct proposal *p, struct command_env *env,
                       struct transaction_progress *at, struct buffer *reply);
/* Set the clock in an encoded proposal. The leader does this for proposals that
 * other nodes forward to it. */
void proposal_set_clock(void *payload, uint32_t size, uint64_t clock_ms);
/* The clock in an encoded proposal of any kind, 0 if it is too short. */
uint64_t proposal_clock(const void *payload, size_t size);

#endif
