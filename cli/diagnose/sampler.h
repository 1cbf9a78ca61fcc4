/* Watches one node with MONITOR, at a bounded cost to that node.
 *
 * The sampler earns credit for a twentieth of the time, and pays for what the
 * node sends. A quiet node is therefore watched all the time. Without credit,
 * the sampler ends MONITOR for a random pause. The node's count of commands
 * then shows how many were missed, and the last lines stand for those too.
 *
 * It blocks only in race_poll, so race_run can watch several nodes at once. */
#ifndef CLI_DIAGNOSE_SAMPLER_H
#define CLI_DIAGNOSE_SAMPLER_H

#include "cli/cluster/conn.h"
#include "cli/diagnose/traffic.h"

struct sampler {
    /* The caller sets these, and zeroes the rest. */
    struct endpoint endpoint;
    struct traffic *traffic; /* retained */
    int64_t interval_ms, timeout_ms;

    /* Results */
    bool has_watched;
    uint64_t n_seen, n_missed;     /* commands */
    redisReply *slowlog, *clients; /* SLOWLOG GET, CLIENT LIST; or NULL */
    struct err_info error;         /* code 0: the results are complete */

    struct conn conn;
    int64_t credit_us;
    int64_t unpaid_us;  /* recent time of this window, for which no line paid */
    struct buffer held; /* lines whose weight is not known yet */
    uint64_t n_held;
    uint64_t n_expected; /* the node's count if nothing was missed; 0: none */
};

/* Watch for interval_ms or until Ctrl-C, also across a restart of the node. */
void sampler_run(struct sampler *s);
void sampler_close(struct sampler *s);

/* Earn for the time that has passed, and pay for the lines that have arrived.
 * They cost at most the unpaid time, since the node cannot have lost more. That
 * includes earlier calls: a node writes many lines before it sends the first,
 * and a long line arrives in pieces. */
void sampler_pay(struct sampler *s, int64_t price_us, int64_t passed_us);

#endif
