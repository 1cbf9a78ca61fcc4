/* The limits of a request, and the errors that report them.
 *
 * command_limits_old applies to the log entries of version 1 and 2. */
#include "node/command/internal.h"

enum { WORK_PER_MS = 1 << 14 };

const struct command_limits command_limits_old = {
    COMMAND_WORK_MAX, COMMAND_PROCESSED_MAX, COMMAND_OLD_VALUE_MAX,
    COMMAND_OLD_REPLY_MAX};

/* Limits so high that no request reaches them, yet low enough that adding to
 * them cannot overflow. */
const struct command_limits command_limits_none = {
    UINT64_C(1) << 56, UINT64_C(1) << 56, STORE_VALUE_MAX, 0};

static uint64_t within(uint64_t n, uint64_t min, uint64_t max)
{
    return n < min ? min : n > max ? max : n;
}

struct command_limits command_limits_for(uint64_t request_bytes,
                                         uint64_t timeout_ms,
                                         uint64_t free_bytes)
{
    const struct command_limits *none = &command_limits_none;

    /* The memory limit is at least STORE_VALUE_MAX, so that one command can
     * always read or create a value of the largest size. */
    return (struct command_limits){
        within(timeout_ms * WORK_PER_MS, COMMAND_WORK_MAX, none->work_max),
        within(free_bytes, STORE_VALUE_MAX, none->processed_max),
        STORE_VALUE_MAX, request_bytes};
}

/* If the reply at `start` is an error that ends with the name of a limit, such
 * as "(limit key)", remove that suffix. */
void command_unmark(struct buffer *reply, size_t start)
{
    struct bytes error = bytes_after(buffer_bytes(reply), start);
    enum limit limit = limit_of_reply(error);

    if (limit != LIMIT_NONE) {
        buffer_truncate(reply, start + 1 + limit_text(error, limit).size);
        buffer_append(reply, "\r\n", 2);
    }
}
