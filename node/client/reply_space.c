/* The owners of sessions consume output without a report. So the replies of all
 * sessions are counted again whenever a decision depends on them, at most once
 * in a millisecond. */
#include "node/client/reply_space.h"

#include "node/client/client.h"

/* Of total_output_bytes: so much may be added without counting. */
enum { UNCOUNTED_SHARE = 16 };

static struct reply_space *space_of(const struct core *s)
{
    return &s->clients->reply_space;
}

bool reply_space_may_wake(const struct core *s)
{
    uint64_t owed = space_of(s)->owed_budget;

    return !core_budget_spent(s) && (owed == 0 || owed != s->n_budgets ||
                                     list_is_empty(&s->sessions.active));
}

uint64_t reply_space_estimate(struct core *s, unsigned db, struct bytes key,
                              uint64_t n)
{
    enum { FRAME_BYTES = 64 }; /* around an element */
    struct machine_estimate all = machine_estimate(s->machine, db, key);
    uint64_t bytes = n * all.element_bytes_max;

    bytes = (bytes < all.bytes ? bytes : all.bytes) + n * FRAME_BYTES;
    return bytes < s->options.reply_bytes_max ? bytes
                                              : s->options.reply_bytes_max;
}

/* A large buffer is freed only when the socket has taken all of it. */
static uint64_t memory_of(const struct buffer *b)
{
    return b->capacity > SERVICE_SMALL_BYTES ? b->capacity : b->end;
}

static void count(struct core *s)
{
    struct reply_space *space = space_of(s);

    if (space->counted_ms == core_now_ms(s)) {
        return;
    }
    space->counted_ms = core_now_ms(s);
    space->counted = space->added = 0;
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        const struct request *first = session_first(at);

        space->counted += memory_of(&at->output);
        space->counted += first != NULL ? memory_of(&first->reply) : 0;
    }
}

/* A reply of any size fits when there are hardly any others. */
static bool fits(const struct core *s, uint64_t bytes)
{
    const struct reply_space *space = space_of(s);
    uint64_t used = space->counted + space->added + space->reserved;
    uint64_t total = s->options.total_output_bytes;

    return used < total / UNCOUNTED_SHARE || used + bytes <= total / 2;
}

/* Clients that do not read must not delay small replies, which a socket takes
 * at once. */
bool reply_space_admits(struct core *s, uint64_t bytes)
{
    struct reply_space *space = space_of(s);
    uint64_t total = s->options.total_output_bytes;

    if (total == 0 || bytes <= SERVICE_SMALL_BYTES) {
        return true;
    }
    if (space->retry_ms != 0) {
        return false; /* those that were refused earlier come first */
    }
    if (space->added + bytes > total / UNCOUNTED_SHARE || !fits(s, bytes)) {
        count(s);
    }
    if (!fits(s, bytes)) {
        space->retry_ms = core_now_ms(s) + REPLY_SPACE_RETRY_MS;
    }
    return space->retry_ms == 0;
}

void reply_space_reserve(struct core *s, uint64_t bytes)
{
    space_of(s)->reserved += bytes;
}

/* The estimate may have been far too high, so the others need not wait. */
void reply_space_release(struct core *s, uint64_t bytes)
{
    space_of(s)->reserved -= bytes;
    if (bytes > SERVICE_SMALL_BYTES) {
        space_of(s)->retry_ms = 0;
    }
}

void reply_space_add(struct core *s, uint64_t bytes)
{
    space_of(s)->added += bytes;
    if (core_budget_spent(s)) {
        space_of(s)->owed_budget = s->n_budgets + 1;
    }
}

bool reply_space_is_open(const struct core *s)
{
    return space_of(s)->retry_ms == 0;
}

uint64_t reply_space_deadline_ms(const struct core *s)
{
    return reply_space_is_open(s) ? UINT64_MAX : space_of(s)->retry_ms;
}

void reply_space_timer(struct core *s)
{
    if (core_now_ms(s) >= space_of(s)->retry_ms) {
        space_of(s)->retry_ms = 0;
    }
}
