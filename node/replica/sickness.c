/* Decides whether a voter is sick; see sickness.h. */
#include "node/replica/sickness.h"

#include <assert.h>

#include "util/number.h"

/* A message waits for the rest of one iteration of a busy loop, and its answer
 * for all of the next: three times as long as a timer. One more covers the
 * noise of the measurement. */
enum { WORK_FACTOR = 4 };

const char *sickness_cause_name(enum sickness_cause cause)
{
    static const char *const names[SICKNESS_N_CAUSES] = {
        "none", "large_packets", "link", "processor", "disk"};

    assert(cause < SICKNESS_N_CAUSES);
    return names[cause];
}

/* The value that a majority of the voters reaches. */
static uint32_t of_majority(const struct sickness_cluster *c,
                            const uint32_t *values)
{
    return number_ranked(values, c->n_voters, c->n_voters / 2);
}

/* The time until an entry of `leader` is on the disk of `to`, and confirmed. */
static uint32_t store_us(const struct sickness_cluster *c, unsigned leader,
                         unsigned to)
{
    const struct sickness_link *link = &c->voters[leader].links[to];
    uint64_t us = c->voters[to].is_known ? c->voters[to].disk_us : 0;

    if (to != leader && link->trip_us == SICKNESS_UNKNOWN &&
        link->wait_ms == 0) {
        return SICKNESS_UNKNOWN;
    }
    if (to != leader) {
        us += number_max(link->trip_us != SICKNESS_UNKNOWN ? link->trip_us : 0,
                         link->wait_ms * UINT64_C(1000));
    }
    return (uint32_t)number_min(us, SICKNESS_UNKNOWN - 1);
}

static uint32_t commit_us(const struct sickness_cluster *c, unsigned leader)
{
    uint32_t us[CLUSTER_MEMBERS_MAX] = {0}, majority_us;

    for (unsigned i = 0; i < c->n_voters; i++) {
        us[i] = store_us(c, leader, i);
    }
    majority_us = of_majority(c, us);
    return majority_us == SICKNESS_UNKNOWN
               ? SICKNESS_UNKNOWN
               : (uint32_t)number_excess(
                     majority_us,
                     WORK_FACTOR * (uint64_t)c->voters[leader].work_us);
}

/* Whether a voter other than `excluded` can help. That is assumed without a
 * report, because only the link to this node may be cut. */
static bool can_help(const struct sickness_cluster *c, unsigned index,
                     unsigned excluded)
{
    return index != excluded &&
           (!c->voters[index].is_known || c->voters[index].can_help);
}

/* The best commit time of any other leader, in a majority without
 * `excluded`. */
static uint32_t others_us(const struct sickness_cluster *c, unsigned excluded)
{
    uint32_t us[CLUSTER_MEMBERS_MAX] = {0}, best_us = SICKNESS_UNKNOWN;

    for (unsigned leader = 0; leader < c->n_voters; leader++) {
        if (!c->voters[leader].is_known || !can_help(c, leader, excluded)) {
            continue;
        }
        for (unsigned i = 0; i < c->n_voters; i++) {
            bool works = can_help(c, i, excluded) &&
                         c->voters[leader].links[i].wait_ms == 0;

            us[i] = works ? store_us(c, leader, i) : SICKNESS_UNKNOWN;
        }
        best_us = (uint32_t)number_min(best_us, of_majority(c, us));
    }
    return best_us;
}

/* For how long the probes of a voter have reached no majority. only_large:
 * count only the links that wait for a full packet. */
static uint32_t stuck_ms(const struct sickness_cluster *c, unsigned index,
                         bool only_large)
{
    uint32_t ms[CLUSTER_MEMBERS_MAX] = {0};

    for (unsigned i = 0; i < c->n_voters; i++) {
        const struct sickness_link *link = &c->voters[index].links[i];
        bool counts = !only_large || link->is_large || !c->voters[i].is_known;

        ms[i] = i != index && counts ? link->wait_ms : 0;
    }
    return of_majority(c, ms);
}

/* The report of a known voter proves that its small packets arrive. */
static bool loses_large_packets(const struct sickness_cluster *c,
                                unsigned index)
{
    bool has_proof = false;

    for (unsigned i = 0; i < c->n_voters; i++) {
        has_proof |= i != index && c->voters[i].is_known &&
                     c->voters[index].links[i].is_large;
    }
    return has_proof && stuck_ms(c, index, true) > 0;
}

static bool is_clearly_above(const struct sickness_cluster *c, uint32_t us,
                             uint32_t other_us)
{
    return us != SICKNESS_UNKNOWN && us > 2 * (uint64_t)other_us + c->margin_us;
}

struct sickness sickness_judge(const struct sickness_cluster *c, unsigned index)
{
    const struct sickness_voter *v = &c->voters[index];
    struct sickness s = {0};

    assert(index < c->n_voters && v->is_known);
    s.commit_us = commit_us(c, index);
    s.others_us = others_us(c, index);
    s.stuck_ms = stuck_ms(c, index, false);
    for (unsigned i = 0; i < c->n_voters; i++) {
        s.reached |= (unsigned)(v->links[i].wait_ms == 0) << i;
    }
    s.is_slow = is_clearly_above(c, s.commit_us, s.others_us);
    if (loses_large_packets(c, index)) {
        s.cause = SICKNESS_LARGE_PACKETS;
    } else if (!s.is_slow) {
        s.cause = is_clearly_above(c, v->disk_us, s.others_us) ? SICKNESS_DISK
                                                               : SICKNESS_NONE;
    } else {
        s.cause = v->stall_us >= (s.commit_us - s.others_us) / 3
                      ? SICKNESS_PROCESSOR
                      : SICKNESS_LINK;
    }
    return s;
}
