/* Creates tokens for ONCE, which makes a write safe to repeat, and classifies
 * the errors that such a write can get. No state. */
#ifndef CLI_CLUSTER_ONCE_H
#define CLI_CLUSTER_ONCE_H

#include "cli/cluster/conn.h"
#include "cli/output/text.h"

enum {
    ONCE_WORDS = 4, /* ONCE token PX milliseconds */
    /* The cluster keeps a token this much longer than the client retries, in
     * case a delayed try still arrives. */
    ONCE_MARGIN_MS = 60 * 1000,
    /* The longest time for which a write is retried. A node keeps a token for
     * at most 24 h. */
    ONCE_RETRY_MS_MAX = 23 * 3600 * 1000
};

struct once {
    const char *words[ONCE_WORDS]; /* they point into this struct */
    char token[33];
    char keep_ms[TEXT_NUMBER_MAX];
};

/* Choose a token for a write that is repeated for at most retry_ms. False: the
 * system has no random numbers. */
bool once_init(struct once *o, int64_t retry_ms);

/* Return the command with "ONCE token PX milliseconds" in front. The result
 * borrows from both arguments, and the caller frees it. NULL: out of memory. */
struct request *once_wrap(const struct once *o, const struct request *command);

enum once_reply {
    ONCE_RESULT, /* the result of the write, from this try or an earlier one */
    /* This try had no effect, but an earlier try may have been executed. */
    ONCE_REFUSED,
    /* Like ONCE_REFUSED, but the write may succeed without a token. */
    ONCE_REFUSED_TOKEN
};

/* Classify the reply to a write with a token. is_script: the write is a script,
 * so it is subject to the limits of scripts even without a token. */
enum once_reply once_classify(const redisReply *reply, bool is_script);

#endif
