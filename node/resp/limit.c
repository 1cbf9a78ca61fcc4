#include "node/resp/limit.h"

#include <string.h>

enum { END_OF_LINE_BYTES = 2 };

static const struct {
    const char *label, *mark;
} limits[] = {
#define LIMIT_ROW(name, label) {label, LIMIT_MARK_##name},
    LIMITS(LIMIT_ROW)
#undef LIMIT_ROW
};

const char *limit_label(enum limit limit)
{
    return limits[limit].label;
}

const char *limit_mark(enum limit limit)
{
    return limits[limit].mark;
}

enum limit limit_of_reply(struct bytes reply)
{
    if (reply.size == 0 || reply.data[0] != '-') {
        return LIMIT_NONE;
    }
    for (unsigned i = 0; i < N_LIMITS; i++) {
        size_t n = strlen(limits[i].mark);
        if (reply.size > n + END_OF_LINE_BYTES &&
            memcmp(reply.data + reply.size - END_OF_LINE_BYTES - n,
                   limits[i].mark, n) == 0) {
            return (enum limit)i;
        }
    }
    return LIMIT_NONE;
}

struct bytes limit_text(struct bytes reply, enum limit limit)
{
    return (struct bytes){reply.data + 1, reply.size - 1 - END_OF_LINE_BYTES -
                                              strlen(limits[limit].mark)};
}
