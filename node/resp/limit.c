/* Recognizes the error replies that report a limit by their suffix, such as
 * "(limit time: --script-timeout-ms)". */
#include "node/resp/limit.h"

#include <string.h>

enum { END_OF_LINE_BYTES = 2 };

static const struct {
    const char *label, *suffix;
} limits[] = {
#define LIMIT_ROW(name, label) {label, LIMIT_SUFFIX_##name},
    LIMITS(LIMIT_ROW)
#undef LIMIT_ROW
};

const char *limit_label(enum limit limit)
{
    return limits[limit].label;
}

const char *limit_suffix(enum limit limit)
{
    return limits[limit].suffix;
}

enum limit limit_of_reply(struct bytes reply)
{
    if (reply.size == 0 || reply.data[0] != '-') {
        return LIMIT_NONE;
    }
    for (unsigned i = 0; i < N_LIMITS; i++) {
        size_t n = strlen(limits[i].suffix);
        if (reply.size > n + END_OF_LINE_BYTES &&
            memcmp(reply.data + reply.size - END_OF_LINE_BYTES - n,
                   limits[i].suffix, n) == 0) {
            return (enum limit)i;
        }
    }
    return LIMIT_NONE;
}

struct bytes limit_text(struct bytes reply, enum limit limit)
{
    return (struct bytes){reply.data + 1, reply.size - 1 - END_OF_LINE_BYTES -
                                              strlen(limits[limit].suffix)};
}
