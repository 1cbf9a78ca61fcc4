/* Links, streams and their events; the model is in sim_net.h.
 *
 * Normal case: send appends a message to the stream with its arrival time. An
 * event at that time delivers all messages at the head of the stream that are
 * due. A cut or a paused receiver stops delivery; heal and resume restart it.
 *
 * A break appends an end marker after the messages that survive, so that the
 * receiver learns of it after the last message. */
#include "tests/sim/sim_net.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "util/block.h"
#include "util/number.h"

/* The kernel takes this much from a sender whose packets do not arrive. */
enum { SOCKET_BYTES = 64 * 1024 };

struct sim_net_message {
    struct sim_net_message *next;
    void *block; /* NULL: the connection ends here */
    size_t size;
    uint64_t at_us;
};

static struct sim_net_link *link_of(struct sim_net *net, unsigned a, unsigned b)
{
    return a < b ? &net->link[a][b] : &net->link[b][a];
}

static unsigned side_of(const struct sim_net_link *link, unsigned node)
{
    return link->node[1] == node;
}

static void message_free(struct sim_net_message *m)
{
    block_unref(m->block);
    free(m);
}

/* Drop the messages up to the end marker, if there is one. */
static void stream_drop(struct sim_net_stream *s)
{
    while (s->first != NULL && s->first->block != NULL) {
        struct sim_net_message *m = s->first;
        s->first = m->next;
        message_free(m);
    }
    if (s->first == NULL) {
        s->last = NULL;
    }
    s->flow = (struct sim_path_flow){0};
}

static void stream_clear(struct sim_net_stream *s)
{
    while (s->first != NULL) {
        struct sim_net_message *m = s->first;
        s->first = m->next;
        message_free(m);
    }
    s->last = NULL;
    s->flow = (struct sim_path_flow){0};
}

static void stream_append(struct sim_net_stream *s, struct sim_net_message *m)
{
    m->next = NULL;
    if (s->last != NULL) {
        s->last->next = m;
    } else {
        s->first = m;
    }
    s->last = m;
}

/* ---- delivering ---- */

static uint64_t stream_name(unsigned from, unsigned to, unsigned lane)
{
    return from | to << 8 | lane << 16;
}

static void notify(struct sim_net *net, struct sim_net_link *link,
                   unsigned side, bool connected)
{
    if (link->notified[side] == connected || !net->up[link->node[side]]) {
        return;
    }
    link->notified[side] = connected;
    net->hooks.peer(net->hooks.ctx, link->node[side], link->node[1 - side],
                    connected);
}

static void pump_due(void *ctx, uint64_t name, uint64_t epoch);

static void schedule_pump(struct sim_net *net, unsigned from, unsigned to,
                          unsigned lane, struct sim_net_stream *s)
{
    uint64_t at = s->first->at_us;
    uint64_t delay = at > net->clock->now_us ? at - net->clock->now_us : 0;

    sim_clock_after(net->clock, delay, pump_due, net,
                    stream_name(from, to, lane), s->epoch);
}

static void abandon(struct sim_net *net, unsigned from, unsigned to);

/* The bytes that could arrive now, as far as they matter to the path. */
static uint64_t due_bytes(const struct sim_net_stream *s, uint64_t now_us)
{
    uint64_t size = 0;

    for (const struct sim_net_message *m = s->first;
         m != NULL && m->at_us <= now_us &&
         size < s->first->size + SIM_PATH_TURN_BYTES;
         m = m->next) {
        size += m->size;
    }
    return size;
}

/* Whether the first message gets through now. If not, a later event pumps the
 * stream again. */
static bool passes(struct sim_net *net, unsigned from, unsigned to,
                   unsigned lane)
{
    struct sim_net_link *link = link_of(net, from, to);
    struct sim_net_stream *s = &link->stream[side_of(link, from)][lane];
    uint64_t now_us = net->clock->now_us;
    const struct sim_path_try attempt = {.out = &net->out[from],
                                         .in = &net->in[to],
                                         .random = &net->random,
                                         .now_us = now_us,
                                         .silence_us = net->options.silence_us,
                                         .size = s->first->size,
                                         .due_bytes = due_bytes(s, now_us)};
    enum sim_path_result result = sim_path_try(&s->flow, &attempt);

    if (result == SIM_PATH_PASSES) {
        return true;
    }
    if (!link->connected) {
        stream_drop(s);
        schedule_pump(net, from, to, lane, s);
    } else if (result == SIM_PATH_TIMED_OUT && lane == WIRE_LANE_MAIN) {
        abandon(net, from, to);
    } else if (result == SIM_PATH_TIMED_OUT) {
        stream_drop(s);
    } else if (result == SIM_PATH_DELAYED) {
        sim_clock_after(net->clock, s->flow.wait_until_us - now_us, pump_due,
                        net, stream_name(from, to, lane), s->epoch);
    }
    return false;
}

/* Deliver what is due; each message has an event of its own at its time, so
 * this need not schedule the next. */
static void pump(struct sim_net *net, unsigned from, unsigned to, unsigned lane)
{
    struct sim_net_link *link = link_of(net, from, to);
    struct sim_net_stream *s = &link->stream[side_of(link, from)][lane];

    while (s->first != NULL && s->first->at_us <= net->clock->now_us &&
           net->up[to] && !net->paused[to] &&
           (s->first->block == NULL ||
            (!net->cut[from][to] && passes(net, from, to, lane)))) {
        struct sim_net_message *m = s->first;
        s->first = m->next;
        if (s->first == NULL) {
            s->last = NULL;
        }
        if (m->block == NULL) {
            if (lane == WIRE_LANE_MAIN) {
                notify(net, link, side_of(link, to), false);
            }
        } else {
            net->hooks.receive(net->hooks.ctx, to, from, m->block, m->size);
        }
        message_free(m);
    }
}

static void pump_due(void *ctx, uint64_t name, uint64_t epoch)
{
    struct sim_net *net = ctx;
    unsigned from = name & 0xff;
    unsigned to = name >> 8 & 0xff;
    unsigned lane = (unsigned)(name >> 16);
    struct sim_net_link *link = link_of(net, from, to);

    if (link->stream[side_of(link, from)][lane].epoch == epoch) {
        pump(net, from, to, lane);
    }
}

static void pump_from(struct sim_net *net, unsigned from, unsigned to)
{
    struct sim_net_link *link = link_of(net, from, to);

    for (unsigned lane = 0; lane < WIRE_N_LANES; lane++) {
        struct sim_net_stream *s = &link->stream[side_of(link, from)][lane];
        if (s->first != NULL) {
            schedule_pump(net, from, to, lane, s);
        }
    }
}

/* ---- connecting ---- */

static void dial_due(void *ctx, uint64_t name, uint64_t epoch);

static void dial_later(struct sim_net *net, struct sim_net_link *link)
{
    sim_clock_after(
        net->clock,
        sim_random_range(&net->random, 1000, net->options.dial_us_max),
        dial_due, net, stream_name(link->node[0], link->node[1], 0),
        link->epoch);
}

/* One side learns that the link is up. */
static void notified_due(void *ctx, uint64_t name, uint64_t epoch)
{
    struct sim_net *net = ctx;
    unsigned node = name & 0xff;
    unsigned peer = name >> 8 & 0xff;
    struct sim_net_link *link = link_of(net, node, peer);

    if (link->epoch != epoch || !link->connected) {
        return;
    }
    if (net->paused[node]) {
        sim_clock_after(net->clock, 1000, notified_due, net, name, epoch);
        return;
    }
    notify(net, link, side_of(link, node), true);
}

static bool reachable(const struct sim_net *net, unsigned a, unsigned b)
{
    return net->up[a] && net->up[b] && !net->cut[a][b] && !net->cut[b][a];
}

/* The old connection must have been seen to end, or be replaced right now. */
static bool can_connect(const struct sim_net *net,
                        const struct sim_net_link *link, unsigned side)
{
    unsigned node = link->node[side];

    if (link->notified[side]) {
        return link->is_abandoned && !net->paused[node];
    }
    return !net->paused[node] || net->is_starved[node];
}

static void dial_due(void *ctx, uint64_t name, uint64_t epoch)
{
    struct sim_net *net = ctx;
    unsigned a = name & 0xff;
    unsigned b = name >> 8 & 0xff;
    struct sim_net_link *link = link_of(net, a, b);

    if (link->epoch != epoch || link->connected || !net->up[a] || !net->up[b]) {
        return;
    }
    if (net->needs_admission && !(net->admitted[a][b] && net->admitted[b][a])) {
        return;
    }
    if (!reachable(net, a, b) || !can_connect(net, link, 0) ||
        !can_connect(net, link, 1)) {
        dial_later(net, link);
        return;
    }
    link->connected = true;
    for (unsigned side = 0; side < 2; side++) {
        for (unsigned lane = 0; lane < WIRE_N_LANES; lane++) {
            struct sim_net_stream *s = &link->stream[side][lane];
            stream_clear(s);
            s->epoch++;
            s->busy_until_us = 0;
            s->delivers_at_us = 0;
        }
        sim_clock_after(
            net->clock,
            sim_random_range(&net->random, 0, 2 * net->options.latency_us_max),
            notified_due, net,
            stream_name(link->node[side], link->node[1 - side], 0),
            link->epoch);
    }
    link->is_abandoned = false;
    for (unsigned side = 0; side < 2; side++) {
        if (link->notified[side]) {
            notify(net, link, side, false);
            notify(net, link, side, link->connected);
        }
    }
}

void sim_net_admit(struct sim_net *net, unsigned from, unsigned to)
{
    net->admitted[from][to] = true;
    dial_later(net, link_of(net, from, to));
}

static void end_admission(struct sim_net *net, const struct sim_net_link *link)
{
    net->admitted[link->node[0]][link->node[1]] = false;
    net->admitted[link->node[1]][link->node[0]] = false;
}

/* ---- sending ---- */

static uint64_t bandwidth_of(const struct sim_net *net,
                             const struct sim_net_link *link)
{
    uint64_t most = net->options.bytes_per_second;
    return link->bytes_per_second != 0 && link->bytes_per_second < most
               ? link->bytes_per_second
               : most;
}

void sim_net_draw_bandwidth(struct sim_net *net)
{
    for (unsigned a = 1; a <= net->n_nodes; a++) {
        for (unsigned b = a + 1; b <= net->n_nodes; b++) {
            net->link[a][b].bytes_per_second = sim_random_range(
                &net->random, 5 * 1000 * 1000, 100 * 1000 * 1000);
        }
    }
}

static void *copy_frame(const struct wire_frame *frame)
{
    size_t size = (size_t)frame->head_size + frame->body_size;
    uint8_t *block = block_new(size);

    assert(block != NULL);
    memcpy(block, frame->head, frame->head_size);
    if (frame->body_size > 0) {
        memcpy(block + frame->head_size, frame->body_at, frame->body_size);
    }
    return block;
}

static void enqueue(struct sim_net *net, unsigned from, unsigned to,
                    unsigned lane, void *block, size_t size)
{
    struct sim_net_link *link = link_of(net, from, to);
    struct sim_net_stream *s = &link->stream[side_of(link, from)][lane];
    struct sim_net_message *m = calloc(1, sizeof *m);
    uint64_t now = net->clock->now_us;

    assert(m != NULL);
    if (s->busy_until_us < now) {
        s->busy_until_us = now;
    }
    s->busy_until_us += size * 1000000 / bandwidth_of(net, link);
    m->block = block;
    m->size = size;
    m->at_us = s->busy_until_us + sim_random_delay(&net->random,
                                                   net->options.latency_us_min,
                                                   net->options.latency_us_max);
    m->at_us += net->options.delay_us +
                number_max(net->out[from].delay_us, net->in[to].delay_us);
    if (m->at_us < s->delivers_at_us) {
        m->at_us = s->delivers_at_us;
    }
    s->delivers_at_us = m->at_us;
    stream_append(s, m);
    sim_clock_after(net->clock, m->at_us - now, pump_due, net,
                    stream_name(from, to, lane), s->epoch);
}

static void replay_due(void *ctx, uint64_t number, uint64_t unused)
{
    struct sim_net *net = ctx;
    struct sim_net_replay **at = &net->replays;
    struct sim_net_replay *r;
    struct sim_net_link *link;

    (void)unused;
    while (*at != NULL && (*at)->number != number) {
        at = &(*at)->next;
    }
    r = *at;
    *at = r->next;
    link = link_of(net, r->from, r->to);
    if (link->connected && link->epoch == r->epoch) {
        enqueue(net, r->from, r->to, WIRE_LANE_MAIN, r->block, r->size);
    } else {
        block_unref(r->block);
    }
    free(r);
}

/* Deliver the message again, after later ones. */
static void replay_later(struct sim_net *net, unsigned from, unsigned to,
                         void *block, size_t size)
{
    struct sim_net_replay *r = calloc(1, sizeof *r);

    assert(r != NULL);
    r->number = net->n_replays++;
    r->from = from;
    r->to = to;
    r->epoch = link_of(net, from, to)->epoch;
    r->block = block_ref(block);
    r->size = size;
    r->next = net->replays;
    net->replays = r;
    sim_clock_after(
        net->clock,
        sim_random_delay(&net->random, 0, net->options.replay_us_max),
        replay_due, net, r->number, 0);
}

static bool is_forward(const uint8_t *message)
{
    return *message == WIRE_FORWARD || *message == WIRE_FORWARD_WATCHED;
}

static bool keeps_order(const struct sim_net *net, const void *message)
{
    return net->keeps_forward_order && is_forward(message);
}

/* Swap the last message with the one before it. */
static void reorder(struct sim_net *net, struct sim_net_stream *s)
{
    struct sim_net_message *last = s->last;
    struct sim_net_message *m = s->first;
    void *block = last->block;
    size_t size = last->size;

    while (m != last && m->next != last) {
        m = m->next;
    }
    if (m == last || m->block == NULL ||
        (keeps_order(net, m->block) && keeps_order(net, block))) {
        return;
    }
    last->block = m->block;
    last->size = m->size;
    m->block = block;
    m->size = size;
    net->stats.n_reordered++;
}

uint64_t sim_net_queued(const struct sim_net *net, unsigned from, unsigned to,
                        enum wire_lane lane)
{
    const struct sim_net_link *link =
        from < to ? &net->link[from][to] : &net->link[to][from];
    const struct sim_net_stream *s = &link->stream[side_of(link, from)][lane];
    uint64_t now = net->clock->now_us;
    uint64_t bytes = 0;

    if (s->busy_until_us > now) {
        bytes = (s->busy_until_us - now) * bandwidth_of(net, link) / 1000000;
    }
    /* Messages that wait for the end of a cut or a pause count as queued. */
    for (const struct sim_net_message *m = s->first;
         m != NULL && m->at_us <= now; m = m->next) {
        bytes += m->size;
    }
    if (s->flow.wait_until_us != 0) {
        bytes -= number_min(bytes, SOCKET_BYTES);
    }
    return bytes;
}

bool sim_net_send(struct sim_net *net, unsigned from, unsigned to,
                  const struct wire_frame *frame)
{
    const struct sim_net_options *o = &net->options;
    size_t size = (size_t)frame->head_size + frame->body_size;
    struct sim_net_link *link;
    bool hostile = frame->lane == WIRE_LANE_MAIN;
    /* Forwarding counts its sendings: "once" rests on the connection. */
    bool twice = hostile && !is_forward(frame->head) &&
                 frame->head[0] != WIRE_FORWARD_RESULT;
    void *block;

    if (to == 0 || to > net->n_nodes || to == from) {
        return false;
    }
    link = link_of(net, from, to);
    if (!link->connected || !link->notified[side_of(link, from)] ||
        sim_net_queued(net, from, to, frame->lane) > o->queue_bytes_max) {
        return false;
    }
    if (hostile && sim_random_chance(&net->random, o->drop_permille) &&
        !keeps_order(net, frame->head)) {
        net->stats.n_dropped++;
        return true;
    }
    block = copy_frame(frame);
    enqueue(net, from, to, frame->lane, block, size);
    if (twice && sim_random_chance(&net->random, o->double_permille)) {
        net->stats.n_doubled++;
        replay_later(net, from, to, block, size);
    }
    if (hostile && sim_random_chance(&net->random, o->reorder_permille)) {
        reorder(net, &link->stream[side_of(link, from)][frame->lane]);
    }
    return true;
}

/* ---- breaking ---- */

/* Lose a tail of a stream and mark its end. all: lose everything. */
static void end_stream(struct sim_net *net, unsigned from, unsigned to,
                       unsigned lane, bool all, uint64_t delay_us)
{
    struct sim_net_link *link = link_of(net, from, to);
    struct sim_net_stream *s = &link->stream[side_of(link, from)][lane];
    struct sim_net_message **at = &s->first;
    size_t n = 0;
    uint64_t keep = 0;

    for (struct sim_net_message *m = s->first; m != NULL; m = m->next) {
        n++;
    }
    if (!all) {
        keep = sim_random_chance(&net->random, 500)
                   ? n
                   : sim_random_below(&net->random, n + 1);
    }
    s->last = NULL;
    for (uint64_t i = 0; i < keep; i++) {
        s->last = *at;
        at = &(*at)->next;
    }
    while (*at != NULL) {
        struct sim_net_message *m = *at;
        *at = m->next;
        message_free(m);
    }
    /* Not through enqueue: the end of a cut connection is local knowledge. */
    {
        struct sim_net_message *end = calloc(1, sizeof *end);
        uint64_t at_us = net->clock->now_us + delay_us;
        assert(end != NULL);
        if (s->last != NULL && s->last->at_us > at_us) {
            at_us = s->last->at_us;
        }
        end->at_us = at_us;
        stream_append(s, end);
        sim_clock_after(net->clock, at_us - net->clock->now_us, pump_due, net,
                        stream_name(from, to, lane), s->epoch);
    }
}

/* End both directions. silent_side: a node that sends nothing any more (dead),
 * or 2. */
static void end_link(struct sim_net *net, struct sim_net_link *link, bool all,
                     uint64_t delay_us)
{
    end_admission(net, link);
    if (!link->connected) {
        return;
    }
    link->connected = false;
    link->epoch++;
    for (unsigned side = 0; side < 2; side++) {
        for (unsigned lane = 0; lane < WIRE_N_LANES; lane++) {
            end_stream(net, link->node[side], link->node[1 - side], lane, all,
                       delay_us);
        }
    }
    dial_later(net, link);
}

static void abandon(struct sim_net *net, unsigned from, unsigned to)
{
    struct sim_net_link *link = link_of(net, from, to);

    end_link(net, link, true, net->options.silence_us);
    end_stream(net, to, from, WIRE_LANE_MAIN, true, 0);
    /* An admission needs both sides to know of the break. */
    if (net->needs_admission) {
        end_stream(net, from, to, WIRE_LANE_MAIN, true, 0);
    }
    link->is_abandoned = !net->needs_admission;
}

void sim_net_break(struct sim_net *net, unsigned a, unsigned b)
{
    end_link(net, link_of(net, a, b), false,
             sim_random_range(&net->random, net->options.latency_us_min,
                              net->options.latency_us_max));
}

/* A cut has lasted for the silence limit. */
static void silence_due(void *ctx, uint64_t name, uint64_t epoch)
{
    struct sim_net *net = ctx;
    unsigned a = name & 0xff;
    unsigned b = name >> 8 & 0xff;
    struct sim_net_link *link = link_of(net, a, b);

    if (link->epoch == epoch && link->connected && (!reachable(net, a, b))) {
        end_link(net, link, true, 0);
    }
}

void sim_net_cut(struct sim_net *net, unsigned from, unsigned to, bool cut)
{
    struct sim_net_link *link = link_of(net, from, to);

    if (net->cut[from][to] == cut) {
        return;
    }
    net->cut[from][to] = cut;
    if (!cut) {
        pump_from(net, from, to);
        return;
    }
    sim_clock_after(net->clock,
                    sim_random_range(&net->random, net->options.silence_us / 2,
                                     net->options.silence_us),
                    silence_due, net, stream_name(from, to, 0), link->epoch);
}

void sim_net_heal(struct sim_net *net)
{
    for (unsigned a = 1; a <= net->n_nodes; a++) {
        for (unsigned b = 1; b <= net->n_nodes; b++) {
            sim_net_cut(net, a, b, false);
        }
    }
}

bool sim_net_notified(const struct sim_net *net, unsigned node, unsigned peer)
{
    const struct sim_net_link *link =
        node < peer ? &net->link[node][peer] : &net->link[peer][node];

    return link->notified[side_of(link, node)];
}

/* ---- nodes ---- */

void sim_net_start(struct sim_net *net, unsigned node)
{
    net->up[node] = true;
    net->paused[node] = false;
    for (unsigned peer = 1; peer <= net->n_nodes; peer++) {
        struct sim_net_link *link;
        if (peer == node) {
            continue;
        }
        link = link_of(net, node, peer);
        end_admission(net, link);
        /* A peer that still uses the old connection gets a reset. */
        if (link->connected) {
            end_link(net, link, true, net->options.latency_us_min);
        } else {
            dial_later(net, link);
        }
    }
}

void sim_net_stop(struct sim_net *net, unsigned node, bool silent)
{
    net->up[node] = false;
    for (unsigned peer = 1; peer <= net->n_nodes; peer++) {
        struct sim_net_link *link;
        if (peer == node) {
            continue;
        }
        link = link_of(net, node, peer);
        link->notified[side_of(link, node)] = false;
        if (!link->connected) {
            continue;
        }
        if (silent) {
            sim_clock_after(
                net->clock,
                sim_random_range(&net->random, net->options.silence_us / 2,
                                 net->options.silence_us),
                silence_due, net, stream_name(node, peer, 0), link->epoch);
        } else {
            end_link(net, link, false,
                     sim_random_range(&net->random, net->options.latency_us_min,
                                      net->options.latency_us_max));
        }
    }
}

/* A starved node runs only for moments, which the retries of notified_due can
 * miss for seconds. It must learn of a new link before it reads from it. */
static void notify_starved(struct sim_net *net, unsigned node, unsigned peer)
{
    const struct sim_net_link *link = link_of(net, node, peer);

    if (net->is_starved[node] && link->connected &&
        !link->notified[side_of(link, node)]) {
        sim_clock_after(net->clock, 0, notified_due, net,
                        stream_name(node, peer, 0), link->epoch);
    }
}

void sim_net_pause(struct sim_net *net, unsigned node, bool paused)
{
    net->paused[node] = paused;
    for (unsigned peer = 1; peer <= net->n_nodes && !paused; peer++) {
        if (peer != node) {
            notify_starved(net, node, peer);
            pump_from(net, peer, node);
        }
    }
}

void sim_net_init(struct sim_net *net, unsigned n_nodes,
                  const struct sim_random *random, struct sim_clock *clock,
                  const struct sim_net_hooks *hooks)
{
    memset(net, 0, sizeof *net);
    assert(n_nodes <= SIM_NODES_MAX);
    net->n_nodes = n_nodes;
    sim_random_fork(random, "net", 0, &net->random);
    net->clock = clock;
    net->hooks = *hooks;
    net->options = (struct sim_net_options){
        .latency_us_min = 100,
        .latency_us_max = 2000,
        .bytes_per_second = 100 * 1000 * 1000,
        .queue_bytes_max = 8 * 1024 * 1024,
        .replay_us_max = 3 * 1000 * 1000,
        .silence_us = 2 * 1000 * 1000,
        .dial_us_max = 50 * 1000,
    };
    for (unsigned a = 1; a <= n_nodes; a++) {
        for (unsigned b = a + 1; b <= n_nodes; b++) {
            net->link[a][b].node[0] = a;
            net->link[a][b].node[1] = b;
        }
    }
}

void sim_net_close(struct sim_net *net)
{
    while (net->replays != NULL) {
        struct sim_net_replay *r = net->replays;
        net->replays = r->next;
        block_unref(r->block);
        free(r);
    }
    for (unsigned a = 1; a <= net->n_nodes; a++) {
        for (unsigned b = a + 1; b <= net->n_nodes; b++) {
            for (unsigned i = 0; i < 2 * WIRE_N_LANES; i++) {
                stream_clear(&net->link[a][b]
                                  .stream[i / WIRE_N_LANES][i % WIRE_N_LANES]);
            }
        }
    }
}
