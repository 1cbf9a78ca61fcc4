/* Counts commands for INFO and the metrics, and shows them to MONITOR.
 *
 * Every path of a request reports to calls_count, and nothing else changes
 * these counters. A path reports each fact of a command once, when it knows
 * that fact: the arguments on arrival, and the latency and the error with the
 * reply.
 *
 * Thread: the loop. All pointers are borrowed. */
#ifndef NODE_SESSION_CALLS_H
#define NODE_SESSION_CALLS_H

#include "node/session/core.h"
#include "node/session/errors.h"

enum call_tally {
    CALL_UNCOUNTED, /* an earlier or later event counts the command */
    CALL_ACCEPTED,
    CALL_REJECTED, /* for its syntax, or for the rights of its user */
    CALL_WRAPS     /* ONCE: only the command in it counts as processed */
};

struct call_event {
    const struct command *command; /* NULL: unknown, or none */
    enum call_tally tally;
    /* Unless argv is NULL, MONITOR shows the command in this database. */
    const struct session *session; /* NULL: a script has called it */
    unsigned db;
    uint32_t argc;
    const struct bytes *argv;
    struct bytes reply; /* as a client gets it; empty: not known now */
    bool has_failed;    /* in a script, which decides what its client gets */
    uint64_t run_us;    /* in a script */
    struct histogram *latency; /* takes waited_us; or NULL */
    uint64_t waited_us;
};

/* Inline, because each caller sets only a few members. */
static inline __attribute__((always_inline)) void
calls_count(struct core *s, const struct call_event *e)
{
    bool is_error = e->reply.size > 0 && e->reply.data[0] == '-';

    s->stats.n_commands +=
        e->tally == CALL_ACCEPTED || e->tally == CALL_REJECTED;
    if (is_error) {
        errors_count(&s->stats, e->reply);
        core_count_limit(s, e->reply);
    }
    if (e->latency != NULL) {
        histogram_record(e->latency, e->waited_us);
    }
    if (e->command != NULL) {
        struct service_calls *calls = core_calls(s, e->command);

        calls->n += e->tally == CALL_ACCEPTED || e->tally == CALL_WRAPS;
        calls->n_rejected += e->tally == CALL_REJECTED;
        calls->n_failed += e->has_failed;
        calls->us += e->run_us;
        if (is_error) {
            errors_count_call(calls, e->reply);
        }
        if (e->argv != NULL && s->monitor != NULL) {
            s->monitor(s, e->session, e->db, e->command, e->argc, e->argv);
        }
    }
}

#endif
