/* The network code does not report when it has sent output. So the unsent
 * replies of all sessions are summed up again whenever a decision depends on
 * them, at most once per millisecond. */
#include "node/session/reply_space.h"

#include "node/session/core.h"

/* Replies of up to total_output_bytes / UNCOUNTED_SHARE may be added before the
 * unsent replies are summed up again. */
enum { UNCOUNTED_SHARE = 16 };

bool reply_space_may_wake(const struct core *s)
{
    uint64_t owed = s->reply_space.owed_budget;

    return !core_budget_spent(s) && (owed == 0 || owed != s->n_budgets ||
                                     list_is_empty(&s->sessions.active));
}

uint64_t reply_space_estimate(struct core *s, struct machine_estimate all,
                              uint64_t n)
{
    enum { FRAME_BYTES = 64 }; /* around an element */
    uint64_t bytes = n * all.element_bytes_max;

    bytes = (bytes < all.bytes ? bytes : all.bytes) + n * FRAME_BYTES;
    return bytes < s->options.reply_bytes_max ? bytes
                                              : s->options.reply_bytes_max;
}

/* The memory that a buffer holds. A large buffer counts with its full capacity,
 * because it is freed only when all of it has been sent. */
static uint64_t memory_of(const struct buffer *b)
{
    return b->capacity > SERVICE_SMALL_BYTES ? b->capacity : b->end;
}

/* A gateway keeps the reply to a write as this node does, so that counts too.
 */
static uint64_t bytes_in_gateway(const struct session *session)
{
    return session->relay != NULL && session->reply_progress.has_write &&
                   session->relay->unread_bytes >= LINK_WINDOW_BYTES
               ? session->relay->unread_bytes
               : 0;
}

static bool has_stalled(struct session *session, uint64_t now_ms)
{
    struct reply_progress *p = &session->reply_progress;
    uint64_t bytes = buffer_size(&session->output) + bytes_in_gateway(session);
    uint64_t stall_ms = p->has_write ? session->core->options.stall_timeout_ms
                                     : REPLY_SPACE_STALL_MS;

    if (bytes != p->bytes) {
        p->bytes = bytes;
        p->since_ms = now_ms;
    }
    return bytes > 0 && now_ms - p->since_ms >= stall_ms;
}

static void count(struct core *s)
{
    struct reply_space *space = &s->reply_space;

    if (space->counted_ms == core_now_ms(s)) {
        return;
    }
    space->counted_ms = core_now_ms(s);
    space->counted = space->added = 0;
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        const struct request *first = session_first(at);
        /* A reply that still asks for space must not wait for itself. */
        bool is_done = first != NULL && first->state == REQUEST_DONE;
        uint64_t bytes =
            memory_of(&at->output) + (is_done ? memory_of(&first->reply) : 0);

        if (!has_stalled(at, space->counted_ms)) {
            space->counted += bytes + bytes_in_gateway(at);
        } else if (s->is_short_of_memory) {
            space->counted += bytes;
        }
    }
}

/* Whether a reply of this size keeps unsent replies within core_throttle_bytes.
 * If little memory is in use, a reply of any size fits, so that a very large
 * reply is not refused forever. */
static bool fits(const struct core *s, uint64_t bytes)
{
    const struct reply_space *space = &s->reply_space;
    uint64_t used = space->counted + space->added + space->reserved;
    uint64_t total = s->options.total_output_bytes;

    return total == 0 || used < total / UNCOUNTED_SHARE ||
           used + bytes <= core_throttle_bytes(s, total);
}

bool reply_space_fits(struct core *s, uint64_t bytes)
{
    if (s->reply_space.added + bytes >
            s->options.total_output_bytes / UNCOUNTED_SHARE ||
        !fits(s, bytes)) {
        count(s);
    }
    return fits(s, bytes);
}

/* A small reply is always admitted, because a socket accepts it at once. Among
 * the others, clients that were refused earlier come first. */
bool reply_space_admits(struct core *s, uint64_t bytes)
{
    if (bytes <= SERVICE_SMALL_BYTES) {
        return true;
    }
    if (reply_space_is_open(s) && !reply_space_fits(s, bytes)) {
        s->reply_space.retry_ms = core_now_ms(s) + REPLY_SPACE_RETRY_MS;
    }
    return reply_space_is_open(s);
}

void reply_space_reserve(struct core *s, uint64_t bytes)
{
    s->reply_space.reserved += bytes;
}

/* After a large reservation ends, let refused clients try again at once: the
 * actual reply may be much smaller than its estimate. */
void reply_space_release(struct core *s, uint64_t bytes)
{
    s->reply_space.reserved -= bytes;
    if (bytes > SERVICE_SMALL_BYTES) {
        s->reply_space.retry_ms = 0;
    }
}

void reply_space_count(struct core *s, uint64_t bytes)
{
    s->reply_space.added += bytes;
}

void reply_space_delivered(struct session *session, size_t from, bool is_write)
{
    struct reply_progress *p = &session->reply_progress;

    reply_space_count(session->core, buffer_size(&session->output) - from);
    p->has_write = is_write || (from > 0 && p->has_write);
    p->bytes = 0; /* a new reply can have the size of the last one */
}

void reply_space_add(struct core *s, uint64_t bytes)
{
    reply_space_count(s, bytes);
    if (core_budget_spent(s)) {
        s->reply_space.owed_budget = s->n_budgets + 1;
    }
}

bool reply_space_is_open(const struct core *s)
{
    return s->reply_space.retry_ms == 0;
}

uint64_t reply_space_deadline_ms(const struct core *s)
{
    return reply_space_is_open(s) ? UINT64_MAX : s->reply_space.retry_ms;
}

void reply_space_timer(struct core *s)
{
    if (core_now_ms(s) >= s->reply_space.retry_ms) {
        s->reply_space.retry_ms = 0;
    }
}

uint64_t reply_space_extra_bytes(const struct core *s)
{
    return s->is_short_of_memory ? 0 : s->options.writes.memory_max;
}
