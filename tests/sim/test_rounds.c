/* Counts the rounds between the nodes that the pipelines of libraries take.
 * Each message between two nodes takes DELAY_US, and all else almost no time.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include "tests/sim/sim_gateway.h"
#include "tests/sim/sim_guest.h"

#include <cmocka.h>

enum {
    ROUNDS_MAX = 3,
    N_REPEATS = 10,
    N_WORKERS = 20,
    LARGE_BYTES = 100 * 1000,
    DELAY_US = 50 * 1000,
    ROUND_US = 2 * DELAY_US,
    STEP_US = 1000,
    WAIT_US_MAX = 60 * 1000 * 1000
};

enum route { AT_LEADER, NEAREST, DIRECT };

struct row {
    /* Sent `n` times, or N_REPEATS times if that is 0. A # stands for the
     * number of the repetition, and & for a large value. */
    const char *requests;
    unsigned n;
    const char *first; /* the client's first requests */
    const char *wait;  /* the command of N_WORKERS other clients */
    bool waits_at_follower, has_subscriber, is_nearly_full;
};

#define MIXED "SET k# x;GET a#"
#define PUBLISHING MIXED ";PUBLISH room #"
#define PUSH "LPUSH jobs #"
#define POP "BRPOP jobs 0"
#define ADD_JOB                                                                \
    "EVAL redis.call('LPUSH',KEYS[1],ARGV[1])"                                 \
    "return(redis.call('ZADD',KEYS[2],0,ARGV[1])) 2 wait marker #"
#define GROUP "XGROUP CREATE events g 0 MKSTREAM"
#define READ_GROUP "XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS events >"

static const struct row rows[] = {
    {.requests = MIXED},
    {MIXED, .first = "AUTH shop secret"},
    {MIXED, .first = "HELLO 3;CLIENT TRACKING ON"},
    /* The cached read of rueidis. */
    {"SET k# x;CLIENT CACHING YES;MULTI;PTTL a#;GET a#;EXEC",
     .first = "HELLO 3;CLIENT TRACKING ON OPTIN"},
    {MIXED, .is_nearly_full = true},
    {.requests = "SET k# &;GET a#"},
    {.requests = PUBLISHING},
    {PUBLISHING, .has_subscriber = true},
    {PUSH, .wait = POP},
    {PUSH, .wait = POP, .waits_at_follower = true},
    {PUSH, .wait = "BLMOVE jobs taken RIGHT LEFT 0"},
    {PUSH ";GET a#", .wait = POP},
    {"MULTI;SADD queues jobs;" PUSH ";EXEC", .wait = POP},
    {ADD_JOB, .wait = "BZPOPMIN marker 0"},
    {ADD_JOB, .wait = "BZPOPMIN marker 0", .waits_at_follower = true},
    {"XADD events * job #", .first = GROUP, .wait = READ_GROUP},
    {"XACK events g 1-1;" READ_GROUP, 1, .first = GROUP ";XADD events * a 1"},
    {.requests = "AUTH shop secret;SELECT 1;GET a", .n = 1}};

static bool has_ready_leader(struct sim *sim)
{
    return sim_leader(sim) != NULL && replica_accepts(sim_leader(sim)->replica);
}

/* Returns the rounds until the last reply. */
static uint64_t exchange(struct sim_guest *g, const char *pipeline)
{
    struct sim *sim = g->sim;
    uint64_t us = 0;

    g->sends_at_once = true;
    assert_true(sim_guest_send(g, pipeline));
    for (; !sim_guest_poll(g) && us < WAIT_US_MAX; us += STEP_US) {
        sim_advance(sim, STEP_US);
    }
    assert_string_equal(sim->failure, "");
    assert_string_equal(g->error, "");
    assert_int_equal(g->n_pending, 0);
    return (us + ROUND_US / 2) / ROUND_US;
}

static unsigned follower_of(struct sim *sim)
{
    return sim_leader(sim)->id % sim->options.n_nodes + 1;
}

/* Returns the node of a client on this route, as sim_guest_new takes it. */
static unsigned open_cluster(struct sim *sim, enum route route)
{
    struct sim_options options;
    struct sim_gateway *gateway;
    unsigned node;

    sim_options_init(&options, 1);
    sim_space_options(&options);
    options.segment_bytes = 4 * 1024 * 1024;
    options.election_timeout_ms = options.election_timeout_min_ms = 3000;
    options.keeps_sick_leader = true;
    sim_open(sim, &options);
    sim->net.options.latency_us_min = DELAY_US;
    sim->net.options.latency_us_max = DELAY_US;
    for (unsigned id = 1; id <= options.n_nodes; id++) {
        sim->nodes[id].disk.write_us_min = 100;
        sim->nodes[id].disk.write_us_max = 100;
        assert_true(sim_node_start(&sim->nodes[id]));
    }
    for (int us = 0; !has_ready_leader(sim); us += ROUND_US) {
        assert_true(us < WAIT_US_MAX);
        sim_advance(sim, ROUND_US);
    }
    sim_advance(sim, 20 * ROUND_US); /* the feature level rises */
    exchange(sim_guest_new(sim, sim_leader(sim)->id),
             "ACL SETUSER shop on >secret allkeys allchannels +@all");
    if (route == DIRECT) {
        return sim_leader(sim)->id;
    }
    node = route == NEAREST ? follower_of(sim) : sim_leader(sim)->id;
    sim_gateway_open_for_guests(sim, route == NEAREST ? node : 0);
    gateway = sim->gateway->neighbor;
    gateway->far_us = route == NEAREST ? DELAY_US : 0;
    exchange(sim_guest_new(sim, 0), "SET session open");
    for (int us = 0; gateway->used_node != node; us += ROUND_US) {
        assert_true(us < WAIT_US_MAX);
        sim_advance(sim, ROUND_US);
    }
    return 0;
}

/* The data take 95% of the limit, so that the leader declines batches. */
static void fill_memory(struct sim *sim)
{
    exchange(sim_guest_new(sim, sim_leader(sim)->id),
             "SETRANGE ballast 1000000 x");
    sim_advance(sim, ROUND_US);
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct leader *l = sim->nodes[id].leader;

        l->options.memory_max = UINT32_MAX; /* without a limit, none is used */
        l->options.memory_max = leader_memory(l).used / 95 * 100;
    }
    assert_false(leader_has_ample_memory(sim_leader(sim)->leader, 0));
}

static void expand(const struct row *row, struct buffer *out)
{
    for (unsigned i = 0; i < (row->n > 0 ? row->n : N_REPEATS); i++) {
        buffer_append(out, ";", i > 0);
        for (const char *at = row->requests; *at != '\0'; at++) {
            if (*at == '#' || *at == '&') {
                buffer_printf(out, "%0*u", *at == '&' ? LARGE_BYTES : 1, i);
            } else {
                buffer_append(out, at, 1);
            }
        }
    }
    buffer_append(out, "", 1);
}

static uint64_t count_rounds(const struct row *row, enum route route)
{
    struct sim *sim = malloc(sizeof *sim);
    unsigned node = open_cluster(sim, route), n_served = 0;
    unsigned n_workers = row->wait != NULL ? N_WORKERS : 0;
    struct sim_guest *client = sim_guest_new(sim, node), *workers[N_WORKERS];
    struct buffer pipeline = {0};
    uint64_t n_rounds;

    exchange(client, row->first != NULL ? row->first : "PING");
    if (row->is_nearly_full) {
        fill_memory(sim);
    }
    if (row->has_subscriber) { /* not on the node of the client */
        exchange(sim_guest_new(sim, follower_of(sim) % 3 + 1),
                 "SUBSCRIBE other");
    }
    for (unsigned i = 0; i < n_workers; i++) {
        workers[i] = sim_guest_new(
            sim, row->waits_at_follower ? follower_of(sim) % 3 + 1 : node);
        assert_true(sim_guest_send(workers[i], row->wait));
    }
    sim_advance(sim, 10 * ROUND_US);
    assert_int_equal(exchange(client, "SET unit 1"), 1);
    sim_advance(sim, 3 * ROUND_US);
    expand(row, &pipeline);
    n_rounds = exchange(client, (const char *)buffer_data(&pipeline));
    sim_advance(sim, 10 * ROUND_US);
    for (unsigned i = 0; i < n_workers; i++) {
        n_served += sim_guest_poll(workers[i]) && workers[i]->error[0] == '\0';
    }
    assert_int_equal(n_served, n_workers > 0 ? N_REPEATS : 0);
    if (route == NEAREST) {
        assert_int_equal(sim->gateway->neighbor->used_node, follower_of(sim));
    }
    buffer_close(&pipeline);
    sim_close(sim);
    free(sim);
    return n_rounds;
}

static void test_rounds_of_each_pipeline_are_few(void **state)
{
    unsigned n_slow = 0;

    (void)state;
    print_message("gateway nearest direct\n");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        for (enum route route = AT_LEADER; route <= DIRECT; route++) {
            uint64_t n = count_rounds(&rows[i], route);

            print_message("%7u ", (unsigned)n);
            n_slow += n > ROUNDS_MAX;
        }
        print_message("row %zu: %.40s\n", i + 1, rows[i].requests);
    }
    assert_int_equal(n_slow, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rounds_of_each_pipeline_are_few),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
