/* Lets requests with large replies take turns: they wait while unsent replies
 * fill the memory. A "kind" is the writes of one command or script, whose
 * earlier replies predict the size of the next. */
#include "node/session/reply_turn.h"

#include "node/session/core.h"
#include "util/checksum.h"

enum {
    /* Writes of a kind that may be in progress before any reply. Two of the
     * largest replies fit into the default of total_output_bytes. */
    FIRST_WRITES = 2,
    /* Large replies in progress may take total_output_bytes / KIND_SHARE. */
    KIND_SHARE = 8,
    /* A client whose input ends after this much waiting has timed out. The
     * input of a pipe ends earlier. */
    PATIENCE_MS = 100
};

static void await_retry(struct request *r)
{
    uint64_t now_ms = core_now_ms(r->core);

    if (!r->turn.has_waited || session_first(r->session) != r ||
        (r->turn.kind != NULL && !r->turn.kind->is_large)) {
        r->turn.since_ms = now_ms;
    }
    r->turn.is_late |= session_input(r->session) == LINK_INPUT_OPEN &&
                       now_ms - r->turn.since_ms >= PATIENCE_MS;
    r->turn.has_waited = r->core->reply_turns.has_waiters = true;
    session_set_stalled(r->session, true);
    core_arm_retry(r->core);
}

void reply_turn_retry(struct core *s)
{
    s->reply_turns.has_waiters = s->reply_turns.has_waiting_reads = false;
    session_activate_stalled(s);
}

/* Close the session if its client has waited long and then closed its input, so
 * has probably timed out. A last read may still run, because it loses no
 * data. */
static bool cut_if_gone(struct request *r)
{
    enum link_input input = session_input(r->session);

    if (!r->turn.is_late || input == LINK_INPUT_OPEN ||
        (r->kind == REQUEST_READ && request_after(r) == NULL &&
         input == LINK_INPUT_COMPLETE)) {
        return false;
    }
    if (!r->session->runs_no_more) {
        core_count_eviction(r->core);
        session_stop_requests(r->session);
    }
    return true;
}

/* ---- reads ---- */

/* A read must run now if a later write of its session is about to be applied
 * (r->passed). Other reads that already wait come first. */
bool reply_turn_admits_reads(struct core *s)
{
    return !s->reply_turns.has_waiting_reads && reply_space_fits(s, 0);
}

bool reply_turn_delays_read(struct request *r)
{
    struct core *s = r->core;

    if (r->kind != REQUEST_READ || r->passed) {
        return false;
    }
    if (cut_if_gone(r)) {
        return true;
    }
    if (reply_turn_admits_reads(s)) {
        return false;
    }
    s->reply_turns.has_waiting_reads = true;
    await_retry(r);
    return true;
}

/* ---- writes ---- */

static uint64_t first_key_hash(const struct request *r)
{
    return r->argc > 3 ? checksum(r->argv[3].data, r->argv[3].size, r->db) : 0;
}

static bool declares_large_key(const struct request *r)
{
    struct command_keys keys =
        command_effects(r->command, r->argc, r->argv).keys;

    for (uint32_t i = 0; i < keys.n; i++) {
        if (machine_estimate(r->core->machine, r->db,
                             r->argv[command_key_at(&keys, i)])
                .bytes > REPLY_TURN_LARGE_BYTES) {
            return true;
        }
    }
    return false;
}

/* One script often serves all job queues of an application. After a large
 * reply, its calls on other, small keys form a second kind. */
static uint64_t script_kind(const struct request *r)
{
    uint64_t i = checksum(r->argv[1].data, r->argv[1].size, 0);
    const struct reply_kind *kind =
        &r->core->reply_turns.kinds[i % REPLY_TURN_KINDS];

    return i + (kind->is_large && kind->key_hash != first_key_hash(r) &&
                !declares_large_key(r));
}

/* A script can return any key, also one that it does not declare. */
static struct reply_kind *kind_of(const struct request *r, uint64_t cost)
{
    struct core *s = r->core;
    bool is_script = (r->command->flags & COMMAND_TRIAL) != 0 && r->argc > 1;

    if (is_script) {
        struct store_largest largest = machine_estimate_largest(s->machine);

        cost = largest.key_bytes > largest.value_bytes ? largest.key_bytes
                                                       : largest.value_bytes;
    }
    if (cost <= REPLY_TURN_LARGE_BYTES || s->options.total_output_bytes == 0) {
        return NULL;
    }
    return &s->reply_turns
                .kinds[(is_script ? script_kind(r) : r->command->code) %
                       REPLY_TURN_KINDS];
}

static uint32_t n_max(const struct reply_kind *kind)
{
    return kind->n_max > 0 ? kind->n_max : FIRST_WRITES;
}

bool reply_turn_may_delay(struct core *s, const struct command *command)
{
    const struct reply_kind *kind =
        &s->reply_turns.kinds[command->code % REPLY_TURN_KINDS];

    return kind->is_large || kind->n >= n_max(kind);
}

bool reply_turn_delays_write(struct request *r, uint64_t cost)
{
    struct reply_kind *kind = r->turn.kind = kind_of(r, cost);

    if (cut_if_gone(r)) {
        return true;
    }
    if (kind == NULL || (kind->n < n_max(kind) &&
                         (!kind->is_large || reply_space_fits(r->core, 0)))) {
        return false;
    }
    await_retry(r);
    return true;
}

void reply_turn_begin(struct request *r)
{
    if (r->turn.kind != NULL) {
        r->turn.kind->n++;
        r->turn.is_counted = true;
    }
}

void reply_turn_end(struct request *r)
{
    struct reply_kind *kind = r->turn.kind;
    uint64_t bytes = buffer_size(&r->reply);
    struct core *s = r->core;

    if (!r->turn.is_counted) {
        return;
    }
    kind->is_large = bytes > REPLY_TURN_LARGE_BYTES;
    if (kind->is_large) {
        kind->n_max =
            (uint32_t)(s->options.total_output_bytes / KIND_SHARE / bytes) + 1;
        kind->key_hash = first_key_hash(r);
        reply_space_count(s, bytes);
    } else if (2 * kind->n > n_max(kind)) {
        kind->n_max = n_max(kind) + 2;
    }
    kind->n--;
    r->turn.is_counted = false;
    if (s->reply_turns.has_waiters) {
        reply_turn_retry(s);
    }
}
