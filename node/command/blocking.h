/* The commands that can wait for elements, as node/client/blocked.c needs them.
 *
 * Running such a command never waits: it replies null if there is nothing to
 * take, as in a transaction. So the command is also the log entry of an attempt
 * to take elements. Pure, except that some functions read the store. */
#ifndef NODE_COMMAND_BLOCKING_H
#define NODE_COMMAND_BLOCKING_H

#include "node/command/command.h"
#include "node/command/stream.h"
#include "node/resp/number.h"

enum blocking_kind {
    BLOCKING_LIST,
    BLOCKING_ZSET,
    BLOCKING_GROUP, /* XREADGROUP */
    BLOCKING_READ   /* XREAD, which takes nothing away */
};

/* For the rows of list.h. */
command_effects_cb command_effects_blpop, command_effects_bmpop;

/* One call. The pointers borrow from its arguments. */
struct blocking_call {
    enum blocking_kind kind;
    const struct bytes *keys; /* that it waits for */
    uint32_t n_keys;
    uint64_t count;      /* elements that it takes after waiting, at most */
    uint64_t timeout_ms; /* 0: none */
    /* The command that puts its elements back. 0: they stay in the store. */
    uint16_t undo_code;
    struct bytes group, consumer;
    bool no_ack;
};

/* Describe a call that has passed command_check. False: it never waits. */
bool blocking_describe(const struct command *c, uint32_t argc,
                       const struct bytes *argv, struct blocking_call *out);

/* What a key holds for the calls of one kind and group. */
struct blocking_supply {
    enum {
        BLOCKING_PRESENT,
        BLOCKING_NO_KEY,
        BLOCKING_OTHER_TYPE,
        BLOCKING_NO_GROUP
    } state;
    uint64_t n; /* elements to take; 0 unless it is present */
    /* Of a stream: the id of its last entry, or that which the group has read
     * if it is higher; and the id of its collection, else 0. */
    struct stream_id last_id;
    uint64_t stream;
};

struct blocking_supply blocking_supply(struct command_env *env,
                                       enum blocking_kind kind,
                                       struct bytes key, struct bytes group);
/* BLOCKING_READ, which has run without an error: the id after which it reads
 * key i. "$" is resolved now. */
struct stream_id blocking_position(struct command_env *env,
                                   const struct blocking_call *call,
                                   uint32_t i);

/* A call for only one of its keys, as Redis serves a client that has waited. */
struct blocking_narrowed {
    uint32_t argc;
    struct bytes argv[10]; /* borrows from the call, the key and this struct */
    char count[NUMBER_TEXT_MAX], id[2 * NUMBER_TEXT_MAX];
};

/* after: for BLOCKING_READ. */
void blocking_narrow(const struct blocking_call *call, uint32_t argc,
                     const struct bytes *argv, struct bytes key,
                     struct stream_id after, struct blocking_narrowed *out);

#endif
