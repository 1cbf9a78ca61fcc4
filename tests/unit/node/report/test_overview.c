/* The data of the status page: rates, limits, and summaries of peers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/report/overview.h"
#include "tests/lib/golden.h"

static struct overview o;
static struct overview_self self;
static struct service_stats service;
static struct replica_status status;
static struct info_process process;
static struct histogram write_us, read_us;
static const struct raftlog_stats log_stats;
static const struct compaction_stats compaction;
static const struct info_facts facts = {.process = &process,
                                        .service = &service,
                                        .status = &status,
                                        .log = &log_stats,
                                        .compaction = &compaction,
                                        .write_us = &write_us,
                                        .read_us = &read_us};

/* Node 1 follows node 2, and is not connected to node 3. */
static int setup(void **state)
{
    (void)state;
    memset(&o, 0, sizeof o);
    memset(&service, 0, sizeof service);
    histogram_reset(&write_us);
    status = (struct replica_status){.id = 1,
                                     .leader_id = 2,
                                     .commit_index = 100,
                                     .applied_index = 100,
                                     .election_timeout_ms = 300,
                                     .n_servers = 3};
    process = (struct info_process){.version = "1", .connected = {false, true}};
    self = (struct overview_self){
        .cluster_name = "c", .page = "", .share = "", .now_ms = 5000};
    for (unsigned i = 0; i < status.n_servers; i++) {
        status.servers[i].id = i + 1;
        status.servers[i].role = RAFT_VOTER;
        self.addresses[i] = "a";
    }
    overview_update(&o, &self, &facts);
    return 0;
}

static void pass(uint64_t ms)
{
    self.now_ms += ms;
    overview_update(&o, &self, &facts);
}

static void receive(uint64_t id, const struct summary *s)
{
    uint8_t body[SUMMARY_BYTES_MAX];
    struct bytes bytes = {body, summary_encode(s, body)};
    assert_int_equal(overview_receive(&o, id, bytes, self.now_ms), 0);
}

/* The text has ' for ". */
static bool shows(const char *text)
{
    char wanted[200];
    struct buffer json;
    snprintf(wanted, sizeof wanted, "%s", text);
    for (char *at = wanted; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    buffer_init(&json);
    overview_json(&o, &self, &facts, &json);
    bool found = memmem(buffer_data(&json), buffer_size(&json), wanted,
                        strlen(wanted)) != NULL;
    buffer_close(&json);
    return found;
}

static void test_overview_sample_covers_only_its_interval(void **state)
{
    (void)state;
    service.n_writes = 100;
    histogram_record_n(&write_us, 30, 100);
    pass(OVERVIEW_SAMPLE_MS - 1);
    pass(OVERVIEW_SAMPLE_MS + 1);
    service.n_writes += 7;
    histogram_record(&write_us, 20);
    pass(1000);
    pass(1000);
    service.n_writes = 3; /* CONFIG RESETSTAT */
    histogram_reset(&write_us);
    histogram_record(&write_us, 10);
    pass(1000);
    assert_true(shows("'writes_per_s':[50,7,0,3]"));
    assert_true(shows("'write_us_p99':[30,20,0,10]"));
}

static void test_overview_sample_has_only_present_members(void **state)
{
    const struct summary s = {
        .numbers = {[SUMMARY_writes_per_s] = 9, [SUMMARY_write_us_p99] = 25},
        .state = "ready"};
    (void)state;
    receive(2, &s);
    receive(3, &s);
    service.n_writes = 1;
    histogram_record(&write_us, 20);
    pass(1000);
    pass(OVERVIEW_SILENT_MS);
    assert_true(shows("'writes_per_s':[10,0]"));
    assert_true(shows("'write_us_p99':[25,0]"));
    assert_true(shows("'role':'leader','state':'silent'"));
}

static void test_overview_lag_is_the_leaders_if_it_knows(void **state)
{
    struct summary leader = {.state = "ready"};
    (void)state;
    assert_true(shows("'role':'leader','state':'connected'}"));
    receive(3, &(struct summary){.numbers = {[SUMMARY_applied_index] = 60}});
    assert_true(shows("'state':'unreachable','lag':40"));
    leader.n_lags = 1;
    leader.lags[0].id = 3;
    leader.lags[0].entries = 35;
    receive(2, &leader);
    assert_true(shows("'state':'unreachable','lag':35"));
}

/* The heartbeats of a node. */
static void hear(uint64_t id, uint64_t first_ms, uint64_t last_ms)
{
    for (uint64_t ms = first_ms; ms <= last_ms; ms += 100) {
        overview_hear(&o, id, ms);
    }
}

static void test_overview_change_includes_the_leaders_silence(void **state)
{
    (void)state;
    overview_set_leader(&o, 2, 1, 1000);
    hear(2, 1000, 1500);
    hear(3, 1000, 1800);
    overview_set_leader(&o, 0, 1, 1800);
    overview_set_leader(&o, 3, 2, 1805);
    assert_true(shows("'before':'2','gap_ms':305}"));
    /* The successor may be known before the loss. */
    overview_set_leader(&o, 1, 3, 2205);
    assert_true(shows("'before':'3','gap_ms':400}"));
    /* This node was frozen as leader, and runs once more. */
    overview_hear(&o, 1, 3205);
    overview_set_leader(&o, 2, 4, 3206);
    assert_true(shows("'before':'1','gap_ms':1001}"));
    /* A silence that is over is no part of a later change. */
    hear(2, 4000, 4500);
    overview_set_leader(&o, 3, 5, 4550);
    assert_true(shows("'before':'2','gap_ms':0}"));
}

static void test_overview_change_of_stuck_leader_is_explained(void **state)
{
    struct leader_changes h = {.term = 1, .last.reason = HANDOVER_REQUEST};
    (void)state;
    overview_set_leader(&o, 2, 1, 1000);
    hear(2, 1000, 3000);
    overview_record_stuck(&o, 300, 2300);
    overview_record_stuck(&o, 900, 2950);
    overview_set_leader(&o, 3, 2, 3010);
    overview_explain_change(&o, &h);
    assert_true(shows("'before':'2','gap_ms':1010}"));
    h.term = 2;
    h.last = (struct leader_change){1, 2, HANDOVER_STUCK, SICKNESS_LINK};
    overview_explain_change(&o, &h);
    assert_true(shows("'gap_ms':1010,'reason':'stuck','sickness':'link'}"));
}

static void test_overview_change_has_the_time_without_leader(void **state)
{
    (void)state;
    overview_set_leader(&o, 2, 1, 1000);
    hear(2, 1000, 2000);
    overview_set_leader(&o, 0, 1, 2000);
    overview_set_leader(&o, 2, 1, 2500); /* no change */
    hear(2, 2500, 2900);
    overview_set_leader(&o, 0, 1, 3000);
    overview_set_leader(&o, 0, 2, 3005);
    assert_true(shows("'leaderless_ms':2000"));
    overview_set_leader(&o, 3, 2, 3012);
    assert_true(shows("[{'age_ms':4000,'term':1,'leader':'2','gap_ms':0},"
                      "{'age_ms':1988,'term':2,'leader':'3','before':'2',"
                      "'gap_ms':12}]"));
}

static void test_overview_when_full_drops_the_oldest(void **state)
{
    (void)state;
    for (uint64_t i = 1; i <= OVERVIEW_SAMPLES + 5; i++) {
        service.n_writes += i;
        pass(1000);
        receive(2, &(struct summary){.state = "ready"});
        receive(100 + i, &(struct summary){.state = "former"});
        overview_set_leader(&o, 2, i, self.now_ms);
    }
    assert_true(shows("'writes_per_s':[6,7,"));
    assert_true(shows("'changes':[{'age_ms':11000,"));
    assert_true(shows("'role':'leader','state':'ready'"));
}

static void test_overview_texts_of_a_peer_are_escaped(void **state)
{
    (void)state;
    receive(2, &(struct summary){.state = "\"<\\\n", .page = "a;b *:1"});
    assert_true(shows("'state':'\\u0022\\u003c\\u005c\\u000a'"));
    assert_false(shows("'page'"));
    assert_true(overview_is_page("[::1]:80") && overview_is_page("a-1.b:80"));
}

static void test_overview_refusals_name_the_last_limit(void **state)
{
    (void)state;
    service.n_limited[LIMIT_VALUE] = 5;
    pass(1000);
    service.n_limited[LIMIT_MEMORY] = 2;
    pass(1000);
    pass(3000);
    assert_true(shows("'limit':'memory'"));
    assert_true(shows("'limit_refusals':7,'limit_refusal_age_s':3"));
    memset(&service, 0, sizeof service); /* CONFIG RESETSTAT */
    pass(1000);
    assert_false(shows("'limit':'memory'"));
    assert_true(shows("'limit_refusals':0,"));
}

static void test_overview_backup_time_is_the_latest_in_the_past(void **state)
{
    uint64_t *own = o.own.summary.numbers;
    (void)state;
    process.started_ms = 900000;
    process.log_backup_ms = 800000;
    service.backup_ms = 500000;
    receive(2, &(struct summary){.numbers = {[SUMMARY_backup_time] = 600}});
    receive(3, &(struct summary){.numbers = {[SUMMARY_backup_time] = 950}});
    pass(1000);
    assert_int_equal(own[SUMMARY_backup_time], 600);
    assert_int_equal(own[SUMMARY_log_backup_time], 800);
}

static void test_summary_of_other_release_is_read(void **state)
{
    struct summary s = {.numbers = {1, 300, [SUMMARY_uptime_s] = UINT64_MAX},
                        .n_lags = 1,
                        .lags = {{3, 4}},
                        .state = "ready",
                        .version = "0.3.0",
                        .page = "a:1",
                        .limit = "key"};
    uint8_t body[SUMMARY_BYTES_MAX] = {SUMMARY_N + 1, 7};
    uint8_t golden[SUMMARY_BYTES_MAX];
    size_t size = summary_encode(&s, golden);
    (void)state;
    golden_check(__FILE__, "summary-v4", golden, size);
    struct bytes old;
    old.data = golden_read(__FILE__, "summary-v3", &old.size);
    assert_int_equal(summary_decode(old, &s), 0);
    assert_string_equal(s.limit, "key");
    old.data = golden_read(__FILE__, "summary-v2", &old.size);
    assert_int_equal(summary_decode(old, &s), 0);
    assert_string_equal(s.limit, "key");
    while (size-- > 0) {
        assert_int_equal(summary_decode((struct bytes){golden, size}, &s),
                         ERR_PROTOCOL);
    }
    assert_int_equal(summary_decode((struct bytes){body, sizeof body}, &s), 0);
    assert_int_equal(s.numbers[0], 7);
    body[SUMMARY_N + 2] = CLUSTER_MEMBERS_MAX + 1;
    assert_int_equal(summary_decode((struct bytes){body, sizeof body}, &s),
                     ERR_PROTOCOL);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, setup)
    const struct CMUnitTest tests[] = {
        TEST(test_overview_sample_covers_only_its_interval),
        TEST(test_overview_refusals_name_the_last_limit),
        TEST(test_overview_backup_time_is_the_latest_in_the_past),
        TEST(test_overview_sample_has_only_present_members),
        TEST(test_overview_lag_is_the_leaders_if_it_knows),
        TEST(test_overview_change_has_the_time_without_leader),
        TEST(test_overview_change_includes_the_leaders_silence),
        TEST(test_overview_change_of_stuck_leader_is_explained),
        TEST(test_overview_when_full_drops_the_oldest),
        TEST(test_overview_texts_of_a_peer_are_escaped),
        TEST(test_summary_of_other_release_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
