/* Describes the commands that can wait for elements, such as BLPOP and XREAD,
 * for node/client/blocking/blocked.c, which does the waiting.
 *
 * Running such a command never waits: it replies null if there is nothing to
 * take, as it does in a transaction. So each attempt to take elements for a
 * waiting client is logged as the command itself. No function here changes the
 * store. */
#ifndef NODE_COMMAND_BLOCKING_H
#define NODE_COMMAND_BLOCKING_H

#include "node/command/command.h"
#include "node/command/stream.h"
#include "node/resp/number.h"

enum blocking_kind {
    BLOCKING_LIST,
    BLOCKING_ZSET,
    BLOCKING_GROUP, /* XREADGROUP, which reads for a consumer group */
    BLOCKING_READ   /* XREAD, which takes nothing away */
};

/* Finds the keys and the reply size of a BLMPOP or BZMPOP call; for the command
 * table (list.h). */
command_effects_cb command_effects_bmpop;

/* One call of a blocking command, parsed. The pointers point into the arguments
 * of the call. */
struct blocking_call {
    enum blocking_kind kind;
    const struct bytes *keys; /* the keys that the call waits for */
    uint32_t n_keys;
    /* The most elements that the call takes after it has waited. */
    uint64_t count;
    uint64_t timeout_ms; /* 0: wait without a time limit */
    /* The code of the command that puts popped elements back, such as LPUSH for
     * BLPOP. It is 0 if the elements stay in the store, as with BLMOVE and
     * streams. */
    uint16_t undo_code;
    struct bytes group, consumer;
    bool no_ack;
};

/* Fill *out for a call that has passed command_check. Returns false if the call
 * never waits, such as XREAD without BLOCK. */
bool blocking_describe(const struct command *c, uint32_t argc,
                       const struct bytes *argv, struct blocking_call *out);

/* What one key can currently supply to waiting calls of one blocking_kind and,
 * for XREADGROUP, of one consumer group. */
struct blocking_supply {
    enum {
        BLOCKING_PRESENT,
        BLOCKING_NO_KEY,
        BLOCKING_OTHER_TYPE,
        BLOCKING_NO_GROUP
    } state;
    /* The elements available; 0 unless `state` is BLOCKING_PRESENT. */
    uint64_t n;
    /* For streams only, else 0. `last_id` is the id of the last entry, or the
     * last id delivered to the group if that is higher. `stream` is the id of
     * the collection that stores the stream. */
    struct stream_id last_id;
    uint64_t stream;
};

struct blocking_supply blocking_supply(struct command_env *env,
                                       enum blocking_kind kind,
                                       struct bytes key, struct bytes group);
/* For an XREAD call that has run without an error: return the entry id after
 * which it reads its key number i. "$" becomes the stream's current last id. */
struct stream_id blocking_position(struct command_env *env,
                                   const struct blocking_call *call,
                                   uint32_t i);

/* A blocking call that is rewritten to name only one of its keys, such as
 * "BLPOP b 0" for "BLPOP a b 0". Like Redis, the node serves a client that has
 * waited only from the key that got elements. */
struct blocking_narrowed {
    uint32_t argc;
    /* Points into the original call, the key, and the two fields below. */
    struct bytes argv[10];
    char count[NUMBER_TEXT_MAX], id[2 * NUMBER_TEXT_MAX];
};

/* Rewrite a call so that it names only `key`. For XREAD, `after` is the entry
 * id after which to read; other commands ignore it. */
void blocking_narrow(const struct blocking_call *call, uint32_t argc,
                     const struct bytes *argv, struct bytes key,
                     struct stream_id after, struct blocking_narrowed *out);

#endif
