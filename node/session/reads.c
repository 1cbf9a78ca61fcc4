/* Answers reads that a write follows on the same connection, and bounds the
 * memory for the replies of both.
 *
 * Client libraries send the reads and writes of many threads over one
 * connection. A read that is followed by a write needs no read barrier: this
 * node answers the read right before it applies the write.
 *
 * This is linearizable. The write is proposed after the read has arrived. Any
 * write that was acknowledged before the read arrived was already committed, so
 * it is earlier in the log and the read sees it. The commit of the new write
 * also proves that the leader still led. Answering the read right after the
 * connection's previous write would be too early: another node may have
 * acknowledged a later write.
 *
 * A long read, or a long series of reads, pauses so that heartbeats continue.
 * The replica then postpones the write's entry, and calls this file again when
 * the pause is over.
 *
 * Reads without a later write, or whose later write was refused, request the
 * read barrier once all writes before them are answered.
 *
 * Applying an entry cannot wait for a slow client to make space for replies. So
 * a write that follows reads, or returns a value itself, does not begin while
 * the unanswered replies may exceed the free output space. Their size is
 * estimated from the current values of their keys, or from the largest earlier
 * write. Such a write always waits for reads of unknown size, such as KEYS. The
 * estimate misses values that other clients enlarge later: once the output
 * exceeds session_bytes_max plus reply_space_extra_bytes, errors are sent
 * instead of values. */
#include "node/session/reads.h"

#include <assert.h>

#include "node/command/category.h"
#include "node/session/reply.h"

static bool is_unanswered_read(const struct request *r)
{
    return r->kind == REQUEST_READ && r->state != REQUEST_DONE;
}

bool session_returns_value(const struct command *command, uint32_t argc,
                           const struct bytes *argv)
{
    return (command->flags & COMMAND_WRITE) == 0 ||
           (command->flags & COMMAND_TRIAL) != 0 ||
           command_effects(command, argc, argv).reply != COMMAND_REPLY_SMALL;
}

/* Estimate the bytes of a reply with at most n elements of a collection.
 * may_repeat: an element can appear several times, as in SRANDMEMBER. */
static uint64_t elements_cost(const struct machine_estimate *key, uint64_t n,
                              bool may_repeat)
{
    enum { FRAME_BYTES = 48 }; /* RESP framing and score of an element */
    uint64_t each = key->element_bytes_max + FRAME_BYTES;
    uint64_t all = key->bytes + key->n_elements * FRAME_BYTES;

    n = n < SESSION_COST_MAX / each ? n * each : SESSION_COST_MAX;
    return may_repeat || n < all ? n : all;
}

/* Whether a read is likely to visit enough elements to become a long
 * read (long_read.h). A later write must then wait for the read. Otherwise all
 * such reads would run in a row before the write's entry, and no other client
 * would be served in between. */
static bool may_be_long(struct core *s, const struct command *command,
                        uint32_t argc, const struct bytes *argv, unsigned db,
                        const struct command_keys *keys, bool follows_write)
{
    enum { SEARCHES_MAX = COMMAND_READ_WORK_MAX / STORE_WORK_SEARCH / 2 };
    struct store_size size;
    uint64_t n = argc;
    if ((command->flags & COMMAND_READ) == 0 ||
        (command->flags & COMMAND_COLLECTIONS) == 0) {
        return false;
    }
    if (follows_write && (command->categories & CATEGORY_FAST) == 0) {
        /* The earlier write may rename any collection to this key, or add many
         * small elements. So count all elements of the store, and one for every
         * 64 bytes of pending requests. */
        machine_get_size(s->machine, &size);
        n += size.counts.n_elements + s->stats.pending_bytes / 64;
    }
    for (uint32_t i = 0;
         i < keys->n && (command->categories & CATEGORY_FAST) == 0; i++) {
        n += machine_estimate(s->machine, db, argv[command_key_at(keys, i)])
                 .n_elements;
    }
    return n > SEARCHES_MAX;
}

/* Estimate the reply of a script, assuming that it returns one string or one
 * element from each of its keys, like a script that pops a job. If complete
 * collections were counted, the scripts on a long queue could not be pipelined.
 * Values up to SMALL_BYTES cannot fill a session, and count as 0. */
static uint64_t script_cost(struct core *s, const struct command *command,
                            uint32_t argc, const struct bytes *argv,
                            unsigned db)
{
    enum { SMALL_BYTES = 16 * 1024, OUTPUTS_IN_PROGRESS = 16 };
    struct command_keys keys;
    uint64_t bytes = 0;

    if (machine_estimate_largest(s->machine).value_bytes <= SMALL_BYTES) {
        return 0;
    }
    keys = command_effects(command, argc, argv).keys;
    for (uint32_t i = 0; i < keys.n; i++) {
        struct machine_estimate key =
            machine_estimate(s->machine, db, argv[command_key_at(&keys, i)]);
        uint64_t size = key.is_collection ? key.element_bytes_max : key.bytes;

        bytes += size > SMALL_BYTES ? size : 0;
    }
    return bytes / OUTPUTS_IN_PROGRESS;
}

uint64_t session_command_cost(struct core *s, const struct command *command,
                              uint32_t argc, const struct bytes *argv,
                              unsigned db, uint64_t written)
{
    struct command_effects e = command_effects(command, argc, argv);
    uint64_t cost = (uint64_t)SESSION_COST_MIN * (e.keys.n > 0 ? e.keys.n : 1);
    if (may_be_long(s, command, argc, argv, db, &e.keys, written > 0)) {
        cost += SESSION_OUTPUT_BYTES;
    }
    switch (e.reply) {
    case COMMAND_REPLY_SMALL:
        return (command->flags & COMMAND_TRIAL) != 0
                   ? cost + script_cost(s, command, argc, argv, db)
                   : cost;
    case COMMAND_REPLY_KEY:
        return cost + STORE_KEY_MAX;
    case COMMAND_REPLY_UNBOUNDED:
        return SESSION_COST_MAX;
    case COMMAND_REPLY_VALUES:
        e.n_elements = UINT64_MAX;
        break;
    case COMMAND_REPLY_ELEMENTS:
        break;
    }
    for (uint32_t i = 0; i < e.keys.n; i++) {
        struct machine_estimate key =
            machine_estimate(s->machine, db, argv[command_key_at(&e.keys, i)]);
        if (key.is_collection) {
            cost +=
                written + elements_cost(&key, e.n_elements,
                                        (command->flags & COMMAND_WRITE) == 0 &&
                                            e.reply == COMMAND_REPLY_ELEMENTS);
        } else {
            cost += key.bytes > written ? key.bytes : written;
        }
    }
    return cost;
}

uint64_t session_logged_cost(struct core *s, const struct command *command,
                             uint32_t argc, const struct bytes *argv,
                             unsigned db)
{
    uint64_t cost = session_command_cost(s, command, argc, argv, db, 0);

    if ((command->flags & COMMAND_READ) != 0 &&
        (command->categories & CATEGORY_FAST) == 0 && command->first_key == 1) {
        struct machine_estimate key = machine_estimate(s->machine, db, argv[1]);

        cost += key.is_collection ? 0 : key.bytes;
    }
    return cost;
}

/* An unanswered write may give the read its value. */
bool session_stores_read(const struct session *session, uint64_t cost)
{
    return session->relay != NULL && session->relay->stores_read &&
           cost + session->requests.written_max <= SESSION_OUTPUT_BYTES;
}

uint64_t session_reply_cost(const struct request *r, uint32_t argc,
                            const struct bytes *argv)
{
    uint64_t written = r->session->requests.written_max;
    if (r->handler != NULL && r->handler->reply_cost != NULL) {
        return r->handler->reply_cost(r, written);
    }
    if ((r->command->flags & COMMAND_TRIAL) != 0) {
        return script_cost(r->core, r->command, argc, argv, r->db);
    }
    return session_returns_value(r->command, argc, argv)
               ? session_command_cost(r->core, r->command, argc, argv, r->db,
                                      written)
               : 0;
}

bool session_write_may_pass(struct session *session, bool returns_value)
{
    struct request *r = session->requests.last_costed != NULL
                            ? request_after(session->requests.last_costed)
                            : session_first(session);
    if (session->requests.n_reads == 0 && !returns_value) {
        return true;
    }
    for (; session->requests.n_reads > 0 && r != session->requests.unstarted;
         r = request_after(r)) {
        request_detach(r, r->state == REQUEST_READY);
        request_costed(r, is_unanswered_read(r)
                              ? session_reply_cost(r, r->argc, r->argv)
                              : 0);
    }
    if (session->requests.replies_cost == 0) {
        return session_has_space(session);
    }
    return buffer_size(&session->output) + session->requests.replies_cost <=
           SESSION_OUTPUT_BYTES;
}

bool session_write_awaits_turn(struct request *r, uint64_t cost)
{
    if (!reply_turn_delays_write(r, cost)) {
        return false;
    }
    if (r->turn.kind != NULL && r->turn.kind->is_large &&
        core_can_serve(r->core)) {
        request_untime(r);
    } else {
        request_time_if_first(r);
    }
    return true;
}

bool session_is_full(const struct session *session)
{
    return session->requests.bytes + buffer_size(&session->output) >
           2 * session->core->options.session_bytes_max +
               reply_space_extra_bytes(session->core);
}

void session_confirm_deferred(struct session *session)
{
    for (struct request *r = session_first(session);
         session->requests.n_deferred > 0; r = request_after(r)) {
        if (r->state == REQUEST_DEFERRED) {
            session_start_read(r);
        }
    }
}

/* Return the first unanswered read before `end`, or NULL. `end` must be
 * unanswered. */
static struct request *first_read(struct session *session,
                                  const struct request *end)
{
    struct request *r = request_first_open(session);
    while (r != end && !is_unanswered_read(r)) {
        r = request_after(r);
    }
    return r != end ? r : NULL;
}

/* Deliver the replies before r. They are available, because a later write is
 * about to be applied. */
static void emit_before(struct session *session, const struct request *r)
{
    while (session_first(session) != r) {
        bool emitted = session_emit_first(session);
        assert(emitted);
        (void)emitted;
    }
}

/* Run the read r, and deliver its reply after the earlier replies. Returns
 * false if r has become a long read, which may be paused. */
static bool answer_read(struct request *r)
{
    struct session *session = r->session;
    struct core *s = session->core;
    if (buffer_size(&session->output) >
        s->options.session_bytes_max + reply_space_extra_bytes(s)) {
        request_error(r, "BUSY too many bytes of replies wait on this "
                         "connection; retry" LIMIT_SUFFIX_CLIENTS);
    } else {
        request_confirm(r, machine_clock(s->machine));
    }
    emit_before(session, r);
    return session_emit_first(session);
}

static void pause_once(void *ctx)
{
    (void)machine_pause(((struct core *)ctx)->machine);
}

static void pause_ended(void *ctx, int error)
{
    (void)error; /* only a trial can fail, not a read */
    session_activate_stalled(ctx);
}

void session_answer_reads_before(struct request *write)
{
    struct session *session = write->session;
    struct core *s = session->core;
    uint64_t steps_max = s->steps_used + SERVICE_STEP_BUDGET;
    bool is_pause_due = false;
    struct request *r;
    while (session->requests.n_reads > 0 && machine_is_committed(s->machine) &&
           (r = first_read(session, write)) != NULL) {
        if (is_pause_due) {
            machine_read(s->machine,
                         &(struct machine_task){s, pause_once, pause_ended});
            return;
        }
        is_pause_due = !answer_read(r) || s->steps_used >= steps_max;
    }
}

void session_refuse_reads_before(struct request *write)
{
    struct session *session = write->session;
    struct request *r;
    while (session->requests.n_reads > 0 &&
           (r = first_read(session, write)) != NULL) {
        request_set_expired(r);
        request_error(r, "CLUSTERDOWN what a later write of this connection "
                         "did is not known; retry");
    }
}
