/*
 * Suffixes for the error replies that report a limit which Redis does not have.
 *
 * Such an error ends with a suffix that names the limit and its option, as in
 * "(limit time: --script-timeout-ms)". The node's own code also recognizes the
 * error by its suffix: the leader undoes the whole request, and the client's
 * node counts and logs the refusal. The functions have no state.
 */
#ifndef NODE_RESP_LIMIT_H
#define NODE_RESP_LIMIT_H

#include "util/byte.h"

#define LIMIT_SUFFIX_REQUEST " (limit request: --request-bytes-max)"
#define LIMIT_SUFFIX_REPLY " (limit reply: --request-bytes-max)"
#define LIMIT_SUFFIX_MEMORY " (limit memory: --memory-max)"
#define LIMIT_SUFFIX_TIME " (limit time: --script-timeout-ms)"
#define LIMIT_SUFFIX_LUA " (limit lua: --script-memory-max)"
#define LIMIT_SUFFIX_TOKENS " (limit tokens: --token-memory-max)"
#define LIMIT_SUFFIX_CLIENTS " (limit clients: --client-memory-bytes)"
/* For a write that needs a higher feature level than the cluster has. */
#define LIMIT_SUFFIX_LEVEL " (limit level: --feature-level-max)"
/* No option changes these limits. */
#define LIMIT_SUFFIX_DISK " (limit disk)"
#define LIMIT_SUFFIX_KEY " (limit key)"
#define LIMIT_SUFFIX_VALUE " (limit value)"
#define LIMIT_SUFFIX_COUNT " (limit count)"
#define LIMIT_SUFFIX_PATTERN " (limit pattern)"

/* X(name, label in metrics and the server log) */
#define LIMITS(X)                                                              \
    X(REQUEST, "request")                                                      \
    X(REPLY, "reply")                                                          \
    X(MEMORY, "memory")                                                        \
    X(TIME, "time")                                                            \
    X(LUA, "lua")                                                              \
    X(TOKENS, "tokens")                                                        \
    X(CLIENTS, "clients")                                                      \
    X(LEVEL, "level")                                                          \
    X(KEY, "key")                                                              \
    X(VALUE, "value")                                                          \
    X(COUNT, "count")                                                          \
    X(PATTERN, "pattern")                                                      \
    X(DISK, "disk")

enum limit {
#define LIMIT_ENUM(name, label) LIMIT_##name,
    LIMITS(LIMIT_ENUM)
#undef LIMIT_ENUM
        N_LIMITS,
    LIMIT_NONE = N_LIMITS
};

const char *limit_label(enum limit limit);
const char *limit_suffix(enum limit limit);
/* The limit whose suffix ends this complete reply; LIMIT_NONE if the reply is
 * not such an error. */
enum limit limit_of_reply(struct bytes reply);
/* The text of an error reply that has the suffix of `limit`, without the
 * leading '-', the suffix and the end of the line. */
struct bytes limit_text(struct bytes reply, enum limit limit);

#endif
