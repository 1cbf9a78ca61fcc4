/* Tokens for ONCE, which makes a write safe to repeat, and what its refusals
 * mean. No state. */
#ifndef CLI_CLUSTER_ONCE_H
#define CLI_CLUSTER_ONCE_H

#include "cli/cluster/conn.h"
#include "cli/output/text.h"

enum {
    ONCE_WORDS = 4, /* ONCE token PX milliseconds */
    /* A token outlives the last try by this time, for a copy that is late. */
    ONCE_MARGIN_MS = 60 * 1000,
    /* Repeat no longer than this: a node keeps a token for at most 24 h. */
    ONCE_RETRY_MS_MAX = 23 * 3600 * 1000
};

struct once {
    const char *words[ONCE_WORDS]; /* borrow from this struct */
    char token[33];
    char keep_ms[TEXT_NUMBER_MAX];
};

/* Choose a token for a write that is repeated for at most retry_ms. False: the
 * system has no random numbers. */
bool once_init(struct once *o, int64_t retry_ms);

/* The command after the words of ONCE. It borrows from both arguments; the
 * caller frees it. NULL: out of memory. */
struct request *once_wrap(const struct once *o, const struct request *command);

enum once_reply {
    ONCE_RESULT,  /* of the write, in this try or an earlier one */
    ONCE_REFUSED, /* this try had no effect; an earlier one may have had */
    ONCE_UNFIT    /* likewise, but the write may succeed without a token */
};

/* is_script: the write can return any error after it has had an effect. */
enum once_reply once_classify(const redisReply *reply, bool is_script);

#endif
