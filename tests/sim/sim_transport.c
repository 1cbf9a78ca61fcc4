/* node/net/transport.h on the simulated network: the handshakes of peer_in.c
 * and peer_out.c, without moved nodes, rivals and older releases.
 *
 * A node greets each of its peers until both have accepted each other. A link
 * of sim_net.h connects only when that has happened in both directions. Hello
 * and welcome take time and wait for cuts and pauses, so they can be outdated,
 * and their sender can be gone. */
#include "tests/sim/sim_daemon.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum {
    BACKOFF_MIN_US = 10 * 1000,
    BACKOFF_MAX_US = 500 * 1000,
    ATTEMPT_US = 2000 * 1000,
    BLOCKED_US = 20 * 1000 /* until the next try to deliver */
};

struct sim_peer {
    uint64_t id;
    unsigned machine;
    uint64_t configuration, n_connects;
    struct handshake_levels levels;
    uint64_t attempt; /* timers and welcomes of earlier ones are ignored */
    uint64_t backoff_us;
    bool is_greeting, connected;
    char refusal[HANDSHAKE_TEXT_MAX + 1];
};

struct transport {
    struct sim_node *node;
    struct admission_self self;
    struct sim_peer peers[TRANSPORT_PEERS_MAX];
    unsigned n_peers;
    uint64_t n_attempts;
    uint64_t accepted[SIM_NODES_MAX + 1]; /* id, by machine */
};

/* A hello, and then its welcome. */
struct sim_greeting {
    struct sim_greeting *next;
    struct sim_node *caller, *callee;
    uint64_t caller_lifetime, callee_lifetime;
    uint64_t attempt, end_us;
    struct hello hello;
    bool is_answered; /* false: no process listens */
    struct welcome welcome;
};

static unsigned place_of(const struct transport *t, uint64_t id)
{
    unsigned i = 0;

    while (i < t->n_peers && t->peers[i].id != id) {
        i++;
    }
    return i;
}

static struct sim_peer *find(struct transport *t, uint64_t id)
{
    unsigned i = place_of(t, id);

    return i < t->n_peers ? &t->peers[i] : NULL;
}

/* NULL: the process or the attempt has ended. */
static struct sim_peer *find_attempt(struct sim_node *n, uint64_t lifetime,
                                     uint64_t attempt)
{
    struct transport *t = n->transport;

    for (unsigned i = 0; n->lifetime == lifetime && i < t->n_peers; i++) {
        if (t->peers[i].attempt == attempt) {
            return &t->peers[i];
        }
    }
    return NULL;
}

static enum handshake_reason check(struct transport *t,
                                   const struct handshake_node *other,
                                   uint64_t to, char *text)
{
    struct admission_known known = {.member = find(t, other->id) != NULL};

    for (unsigned i = 0; i < t->n_peers; i++) {
        if (member_has_number(t->peers[i].id, member_number(other->id))) {
            known.with_number = t->peers[i].id;
        }
    }
    return admission_check(&t->self, other, to, &known, text);
}

/* ---- attempts ---- */

static void dial_due(void *ctx, uint64_t lifetime, uint64_t attempt);
static void hello_due(void *ctx, uint64_t unused_a, uint64_t unused_b);

/* End the current attempt. */
static void dial_after(struct transport *t, struct sim_peer *p, uint64_t us)
{
    p->attempt = ++t->n_attempts;
    p->is_greeting = false;
    sim_clock_after(&t->node->sim->clock, us, dial_due, t->node,
                    t->node->lifetime, p->attempt);
}

static void back_off(struct transport *t, struct sim_peer *p)
{
    dial_after(
        t, p,
        sim_random_range(&t->node->random, p->backoff_us / 2, p->backoff_us));
    p->backoff_us =
        2 * p->backoff_us < BACKOFF_MAX_US ? 2 * p->backoff_us : BACKOFF_MAX_US;
}

static void expedite(struct transport *t, struct sim_peer *p)
{
    p->backoff_us = BACKOFF_MIN_US;
    if (!p->is_greeting) {
        dial_after(t, p, 0);
    }
}

static void send_greeting(struct sim_greeting *g, sim_event_cb arrive)
{
    struct sim_net *net = &g->caller->sim->net;

    sim_clock_after(net->clock,
                    sim_random_delay(&net->random, net->options.latency_us_min,
                                     net->options.latency_us_max),
                    arrive, g, 0, 0);
}

static void dial_due(void *ctx, uint64_t lifetime, uint64_t attempt)
{
    struct sim_node *n = ctx;
    struct transport *t = n->transport;
    struct sim_peer *p = find_attempt(n, lifetime, attempt);
    struct sim_greeting *g;

    if (p == NULL) {
        return;
    }
    if (n->paused || (t->accepted[p->machine] == p->id &&
                      n->sim->net.admitted[n->id][p->machine])) {
        dial_after(t, p, BACKOFF_MAX_US);
        return;
    }
    dial_after(t, p, ATTEMPT_US);
    p->is_greeting = true;
    g = malloc(sizeof *g);
    assert(g != NULL);
    *g = (struct sim_greeting){.next = n->sim->greetings,
                               .caller = n,
                               .callee = &n->sim->nodes[p->machine],
                               .caller_lifetime = lifetime,
                               .attempt = p->attempt,
                               .end_us = n->sim->clock.now_us + ATTEMPT_US,
                               .hello = {.from = t->self.node, .to = p->id}};
    n->sim->greetings = g;
    send_greeting(g, hello_due);
}

/* ---- hello and welcome ---- */

static void free_greeting(struct sim_greeting *g)
{
    struct sim_greeting **at = &g->caller->sim->greetings;

    while (*at != g) {
        at = &(*at)->next;
    }
    *at = g->next;
    free(g);
}

void sim_greetings_close(struct sim *sim)
{
    while (sim->greetings != NULL) {
        free_greeting(sim->greetings);
    }
}

/* Whether it cannot arrive now. It is then tried again or freed. */
static bool is_delayed(struct sim_greeting *g, const struct sim_node *from,
                       const struct sim_node *to, sim_event_cb arrive)
{
    struct sim *sim = to->sim;

    if (sim->clock.now_us > g->end_us) {
        free_greeting(g);
        return true;
    }
    if (to->paused || sim->net.cut[from->id][to->id]) {
        sim_clock_after(&sim->clock, BLOCKED_US, arrive, g, 0, 0);
        return true;
    }
    return false;
}

static void refused_by_peer(struct transport *t, struct sim_peer *p,
                            const struct welcome *w)
{
    char address[16];
    const struct transport_refused event = {
        (enum handshake_reason)w->reason, w->text,
        w->reason == HANDSHAKE_EMPTY ? &w->from : NULL, p->id, address};

    snprintf(address, sizeof address, "n%u:1", p->machine);
    if (w->reason == HANDSHAKE_UNKNOWN || w->reason == HANDSHAKE_INSTANCE) {
        memcpy(p->refusal, w->text, sizeof p->refusal);
    } else if (w->reason == HANDSHAKE_AGAIN) {
        p->refusal[0] = '\0';
    }
    sim_daemon_refused(t->node, &event);
}

static void welcomed(struct transport *t, struct sim_peer *p,
                     const struct sim_greeting *g)
{
    const struct welcome *w = &g->welcome;
    char text[HANDSHAKE_TEXT_MAX + 1];
    struct transport_refused event = {
        .text = text, .other = &w->from, .to = p->id};

    if (g->is_answered && w->reason != HANDSHAKE_ACCEPTED &&
        w->reason != HANDSHAKE_EMPTY && w->reason != HANDSHAKE_AGAIN) {
        p->backoff_us = BACKOFF_MAX_US;
    }
    back_off(t, p);
    if (!g->is_answered) {
        return;
    }
    if (w->reason != HANDSHAKE_ACCEPTED) {
        refused_by_peer(t, p, w);
        return;
    }
    event.reason = check(t, &w->from, t->self.node.id, text);
    if (event.reason != HANDSHAKE_ACCEPTED) {
        sim_daemon_refused(t->node, &event);
        return;
    }
    p->refusal[0] = '\0';
    p->configuration = w->from.configuration;
    p->levels = w->from.levels;
    if (g->callee->lifetime == g->callee_lifetime) {
        t->accepted[p->machine] = p->id;
        sim_net_admit(&t->node->sim->net, t->node->id, p->machine);
    }
}

static void welcome_due(void *ctx, uint64_t unused_a, uint64_t unused_b)
{
    struct sim_greeting *g = ctx;
    struct sim_node *n = g->caller;
    struct sim_peer *p = find_attempt(n, g->caller_lifetime, g->attempt);

    (void)unused_a;
    (void)unused_b;
    if (is_delayed(g, g->callee, n, welcome_due)) {
        return;
    }
    if (p != NULL && sim_node_enter(n)) {
        welcomed(n->transport, p, g);
        sim_node_leave(n);
    }
    free_greeting(g);
}

static void greeted(struct transport *t, struct sim_greeting *g)
{
    const struct handshake_node *other = &g->hello.from;
    struct welcome *w = &g->welcome;
    enum handshake_reason reason = check(t, other, g->hello.to, w->text);
    const struct transport_refused event = {reason, w->text, other, g->hello.to,
                                            NULL};
    struct sim_peer *p = find(t, other->id);

    sim_trace(t->node->sim,
              "n%u hello from=%llx to=%llx configuration=%llu: %s", t->node->id,
              (unsigned long long)other->id, (unsigned long long)g->hello.to,
              (unsigned long long)other->configuration,
              handshake_reason_name(reason));
    if (reason != HANDSHAKE_ACCEPTED) {
        sim_daemon_refused(t->node, &event);
    } else {
        if (p == NULL) {
            COVER(life_unknown_peer_accepted);
            (void)transport_set_peer(t, other->id, other->peer_address);
            p = find(t, other->id);
        }
        p->configuration = other->configuration;
        p->levels = other->levels;
        expedite(t, p);
    }
    w->reason = reason;
    w->from = t->self.node;
}

static void hello_due(void *ctx, uint64_t unused_a, uint64_t unused_b)
{
    struct sim_greeting *g = ctx;
    struct sim_node *n = g->callee;

    (void)unused_a;
    (void)unused_b;
    if (is_delayed(g, g->caller, n, hello_due)) {
        return;
    }
    g->callee_lifetime = n->lifetime;
    if (sim_node_enter(n)) {
        greeted(n->transport, g);
        g->is_answered = !n->dying;
        sim_node_leave(n);
        sim_lives_greeted(n, &g->hello.from);
    }
    send_greeting(g, welcome_due);
}

/* ---- for sim_node.c ---- */

struct transport *sim_transport_new(struct sim_node *n)
{
    struct transport *t = calloc(1, sizeof *t);

    assert(t != NULL);
    t->node = n;
    return t;
}

uint64_t sim_transport_peer(const struct transport *t, unsigned machine)
{
    return t->accepted[machine];
}

bool sim_transport_is_connected(const struct transport *t, uint64_t id)
{
    unsigned i = place_of(t, id);

    return i < t->n_peers && t->peers[i].connected;
}

void sim_transport_link(struct transport *t, unsigned machine, bool connected)
{
    for (unsigned i = 0; i < t->n_peers; i++) {
        struct sim_peer *p = &t->peers[i];

        if (p->machine == machine && p->connected != connected &&
            (!connected || p->id == t->accepted[machine])) {
            p->connected = connected;
            p->n_connects += connected;
            replica_peer(t->node->replica, p->id, connected);
            expedite(t, p);
        }
    }
}

/* ---- for node/daemon ---- */

void transport_set_self(struct transport *t, const struct admission_self *self)
{
    const struct founders *now = &self->node.founders;
    const struct founders *before = &t->self.node.founders;
    bool has_news =
        now->n != before->n ||
        memcmp(now->ids, before->ids, now->n * sizeof *now->ids) != 0;

    t->self = *self;
    for (unsigned i = 0; has_news && i < t->n_peers; i++) {
        expedite(t, &t->peers[i]);
    }
}

int transport_set_peer(struct transport *t, uint64_t id, const char *address)
{
    if (id != t->self.node.id && find(t, id) == NULL) {
        struct sim_peer *p = &t->peers[t->n_peers++];

        assert(t->n_peers <= TRANSPORT_PEERS_MAX);
        *p = (struct sim_peer){
            .id = id, .machine = (unsigned)strtoul(address + 1, NULL, 10)};
        expedite(t, p);
    }
    return 0;
}

void transport_remove_peer(struct transport *t, uint64_t id)
{
    struct sim_peer *p = find(t, id);
    struct sim_peer removed = *p;

    t->n_peers--;
    memmove(p, p + 1, (size_t)(t->peers + t->n_peers - p) * sizeof *p);
    if (t->accepted[removed.machine] == id) {
        t->accepted[removed.machine] = 0;
        sim_net_break(&t->node->sim->net, t->node->id, removed.machine);
    }
    if (removed.connected) {
        replica_peer(t->node->replica, id, false);
    }
}

/* sim_net sends each frame at once. */
void transport_flush(struct transport *t)
{
    (void)t;
}

bool transport_get_peer(const struct transport *t, unsigned i,
                        struct transport_peer *out)
{
    if (i >= t->n_peers) {
        return false;
    }
    *out = (struct transport_peer){.id = t->peers[i].id,
                                   .configuration = t->peers[i].configuration,
                                   .connected = t->peers[i].connected,
                                   .levels = t->peers[i].levels,
                                   .n_connects = t->peers[i].n_connects};
    snprintf(out->address, sizeof out->address, "n%u:1", t->peers[i].machine);
    return true;
}

const char *transport_refusal(const struct transport *t)
{
    for (unsigned i = 0; i < t->n_peers; i++) {
        if (t->peers[i].refusal[0] != '\0') {
            return t->peers[i].refusal;
        }
    }
    return "";
}

void transport_set_hint(struct transport *t, uint64_t id, const char *address)
{
    sim_fail(t->node->sim, "node %u takes node %llu for moved to %s",
             t->node->id, member_number(id), address);
}

void transport_set_instance(struct transport *t, uint64_t id,
                            const uint8_t *instance)
{
    (void)instance;
    sim_fail(t->node->sim, "node %u takes node %llu for one with a plain id",
             t->node->id, member_number(id));
}
