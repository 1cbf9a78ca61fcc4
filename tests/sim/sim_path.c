#include "tests/sim/sim_path.h"

#include "tests/sim/sim_cover.h"
#include "util/number.h"

enum { HEADER_BYTES = 52, PACKET_BYTES = 1500, TIMEOUT_US_MIN = 200 * 1000 };

/* Returns when the bytes have passed. */
static uint64_t occupy(struct sim_path_end *end, uint64_t now_us, uint64_t size)
{
    if (end->bytes_per_second == 0) {
        return now_us;
    }
    end->busy_until_us =
        number_max(end->busy_until_us, now_us) +
        (size + HEADER_BYTES) * 1000000 / end->bytes_per_second;
    return end->busy_until_us;
}

/* Whether the first message needs another turn on a thin link. */
static bool takes_turn(struct sim_path_flow *flow, const struct sim_path_try *t)
{
    uint64_t size;

    if ((t->out->bytes_per_second == 0 && t->in->bytes_per_second == 0) ||
        flow->paid_bytes >= t->size) {
        return false;
    }
    COVER(link_thin);
    size = number_min(t->due_bytes - flow->paid_bytes, SIM_PATH_TURN_BYTES);
    flow->paid_bytes += size;
    flow->wait_until_us = number_max(occupy(t->out, t->now_us, size),
                                     occupy(t->in, t->now_us, size));
    return true;
}

static bool drops(const struct sim_path_end *end, const struct sim_path_try *t)
{
    uint64_t packet_bytes = number_min(t->size + HEADER_BYTES, PACKET_BYTES);

    if (end->packet_bytes_max != 0 && packet_bytes > end->packet_bytes_max) {
        COVER(packet_too_large);
        return true;
    }
    if (end->loss_permille != 0 &&
        sim_random_chance(t->random, (unsigned)end->loss_permille)) {
        COVER(packet_lost);
        return true;
    }
    return false;
}

static bool is_lost(const struct sim_path_try *t)
{
    return drops(t->out, t) || drops(t->in, t);
}

static bool fast_retransmit_passes(struct sim_path_flow *flow,
                                   const struct sim_path_try *t)
{
    if (!flow->may_hurry || t->due_bytes == t->size) {
        return false;
    }
    flow->may_hurry = false;
    return !is_lost(t);
}

static enum sim_path_result pass(struct sim_path_flow *flow,
                                 const struct sim_path_try *t)
{
    *flow = (struct sim_path_flow){
        .paid_bytes = flow->paid_bytes - number_min(flow->paid_bytes, t->size)};
    return SIM_PATH_PASSES;
}

enum sim_path_result sim_path_try(struct sim_path_flow *flow,
                                  const struct sim_path_try *t)
{
    if (t->now_us < flow->wait_until_us) {
        return fast_retransmit_passes(flow, t) ? pass(flow, t) : SIM_PATH_WAITS;
    }
    if (flow->timeout_us != 0 && t->now_us >= flow->lost_us + t->silence_us) {
        COVER(connection_timed_out);
        return SIM_PATH_TIMED_OUT;
    }
    if (takes_turn(flow, t)) {
        return SIM_PATH_DELAYED;
    }
    if (!is_lost(t)) {
        return pass(flow, t);
    }
    if (flow->timeout_us == 0) {
        flow->lost_us = t->now_us;
        flow->may_hurry = true;
    }
    if (fast_retransmit_passes(flow, t)) {
        return pass(flow, t);
    }
    flow->timeout_us = number_max(2 * flow->timeout_us, TIMEOUT_US_MIN);
    flow->wait_until_us =
        number_min(t->now_us + flow->timeout_us, flow->lost_us + t->silence_us);
    return SIM_PATH_DELAYED;
}
