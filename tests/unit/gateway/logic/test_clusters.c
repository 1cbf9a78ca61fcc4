/* Which cluster is the gateway's own. */
#include "tests/unit/gateway/logic/link_fixture.h"

enum { ORIGIN = 42, OTHER = 43 };
static const uint64_t own = (uint64_t)ORIGIN << 32;

/* Node 0 has served, and is gone. */
static void lose_own_cluster(void)
{
    cluster = own;
    put_status(0, LEADS, 1);
    gateway_node_failed(gateway, 0, "closed");
    wait_until(now_ms + 2 * SILENCE_MAX_MS);
}

/* Node 1 leads another cluster. Returns whether the gateway uses it. */
static bool follows(uint32_t origin, uint32_t age_s)
{
    uint8_t body[8];
    struct byte_writer w = byte_writer(body, sizeof body);

    byte_put_u32(&w, origin);
    byte_put_u32(&w, age_s);
    put(1, (struct link_head){.kind = LINK_OPTIONS},
        (struct bytes){body, origin != 0 ? sizeof body : 0});
    cluster = OTHER;
    put_status(1, LEADS, 1);
    cluster = own;
    return gateway->choice.active == &gateway->nodes[1];
}

static void test_clusters_other_origin_or_name_is_ignored(void **state)
{
    (void)state;
    lose_own_cluster();
    assert_false(follows(0, 0));
    assert_memory_equal(gateway_unready(gateway), "other_cluster", 13);
    assert_false(follows(ORIGIN + 100, 0));
    cluster_name++;
    assert_false(follows(ORIGIN, 0));
    cluster_name--;
    assert_true(follows(ORIGIN, 0));
}

static void test_clusters_copy_from_before_the_outage_is_ignored(void **state)
{
    (void)state;
    lose_own_cluster();
    wait_until(now_ms + 60 * 1000);
    assert_false(follows(ORIGIN, RESTORE_EARLY_MS / 1000 + 80));
    assert_true(follows(ORIGIN, RESTORE_EARLY_MS / 1000 + 60));
}

static void test_clusters_successor_waits_while_the_own_answers(void **state)
{
    unsigned n_redials = 0;

    (void)state;
    lose_own_cluster();
    for (uint64_t end_ms = now_ms + WAIT_MS; now_ms < end_ms; tick()) {
        n_redials += gateway->nodes[1].state == NODE_CONNECTING;
        put_status(0, LINK_TRUSTED, 1);
        assert_false(follows(ORIGIN, 0));
    }
    assert_true(n_redials > 10);
}

static void test_clusters_replaced_one_returns_when_it_serves(void **state)
{
    (void)state;
    lose_own_cluster();
    assert_true(follows(ORIGIN, 0));
    put_status(0, LINK_TRUSTED, 1);
    assert_int_equal(active(), 1);
    put_status(0, FOLLOWS, 1);
    assert_int_equal(active(), 0);
    assert_false(follows(ORIGIN, 0));
}

static void
test_clusters_start_waits_briefly_for_a_silent_endpoint(void **state)
{
    (void)state;
    clusters_init(gateway);
    put_status(0, LEADS, 1);
    assert_null(gateway->choice.active);
    wait_until(now_ms + START_MS);
    put_status(0, LEADS, 1);
    assert_int_equal(active(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_clusters_other_origin_or_name_is_ignored),
        TEST(test_clusters_copy_from_before_the_outage_is_ignored),
        TEST(test_clusters_successor_waits_while_the_own_answers),
        TEST(test_clusters_replaced_one_returns_when_it_serves),
        TEST(test_clusters_start_waits_briefly_for_a_silent_endpoint),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
