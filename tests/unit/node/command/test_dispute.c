/* Commands while the time is disputed: it is between 1,000 and 9,000 ms. */
#include "tests/unit/node/command/command_fixture.h"

#define NO_CLAIM "*3\r\n$3\r\n0-0\r\n*0\r\n*0\r\n"

static struct fixture *dispute(void **state, unsigned level)
{
    struct fixture *f = *state;

    use_level(f, level);
    f->env.now_ms = 1000;
    f->env.latest_ms = 9000;
    return f;
}

static void agree(struct fixture *f, uint64_t ms)
{
    f->env.now_ms = ms;
    f->env.latest_ms = 0;
}

static void deliver(struct fixture *f)
{
    run(f, "XADD s 1 f v");
    run(f, "XGROUP CREATE s g 0");
    run(f, "XREADGROUP GROUP g a STREAMS s >");
}

static void test_dispute_time_is_refused_above_the_tolerance(void **state)
{
    struct fixture *f = dispute(state, LEVEL_7);

    f->env.leader_ms = 8499;
    check(f, "TIME", "-" COMMAND_ERROR_DISPUTED "\r\n");
    f->env.leader_ms = 8500;
    check(f, "TIME", "*2\r\n$1\r\n8\r\n$6\r\n500000\r\n");
}

static void test_dispute_time_to_live_holds_for_both_clocks(void **state)
{
    struct fixture *f = dispute(state, LEVEL_7);

    check(f, "SET new v PX 300", OK);
    check(f, "PTTL new", ":300\r\n");
    check(f, "SET old v PXAT 2000", OK);
    check(f, "PTTL old", ":1\r\n");
    run(f, "HSETEX h PX 300 FIELDS 1 f v");
    check(f, "HPTTL h FIELDS 1 f", "*1\r\n:300\r\n");
    check(f, "HPEXPIRETIME h FIELDS 1 f", "*1\r\n:9300\r\n");
}

static void test_dispute_delivery_is_not_idle_early(void **state)
{
    static const char *const deliveries[] = {
        "PING", "XREADGROUP GROUP g a STREAMS s 0", "XCLAIM s g a 0 1",
        "XCLAIM s g a 0 1 IDLE 0", "XAUTOCLAIM s g a 0 0"};

    for (size_t i = 0; i < sizeof deliveries / sizeof *deliveries; i++) {
        struct fixture *f = dispute(state, LEVEL_7);

        deliver(f);
        run(f, deliveries[i]);
        agree(f, 9299);
        check(f, "XAUTOCLAIM s g b 300 0", NO_CLAIM);
        run(f, "XINFO CONSUMERS s g");
        assert_reply_prefix(f, "*1\r\n*8\r\n$4\r\nname\r\n$1\r\na\r\n"
                               "$7\r\npending\r\n:1\r\n$4\r\nidle\r\n:299\r\n"
                               "$8\r\ninactive\r\n:299\r\n");
        agree(f, 9300);
        check(f, "XCLAIM s g b 300 1 JUSTID", "*1\r\n$3\r\n1-0\r\n");
        run(f, "DEL s");
    }
}

static void test_dispute_earlier_delivery_ages_by_the_earliest(void **state)
{
    struct fixture *f = dispute(state, LEVEL_7);

    agree(f, 701);
    deliver(f);
    check(dispute(state, LEVEL_7), "XAUTOCLAIM s g b 300 0", NO_CLAIM);
}

static void test_dispute_stream_id_has_the_latest_time(void **state)
{
    check(dispute(state, LEVEL_7), "XADD s * f v", "$6\r\n9000-0\r\n");
}

static void test_dispute_entry_of_version_5_keeps_its_meaning(void **state)
{
    struct fixture *f = dispute(state, LEVEL_6);

    check(f, "TIME", "*2\r\n$1\r\n1\r\n$1\r\n0\r\n");
    check(f, "SET k v PX 300", OK);
    check(f, "PTTL k", ":8300\r\n");
    deliver(f);
    check(f, "XADD s * f v", "$6\r\n1000-0\r\n");
    agree(f, 1300);
    check(f, "XCLAIM s g b 300 1 JUSTID", "*1\r\n$3\r\n1-0\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_dispute_time_is_refused_above_the_tolerance),
        TEST(test_dispute_time_to_live_holds_for_both_clocks),
        TEST(test_dispute_delivery_is_not_idle_early),
        TEST(test_dispute_earlier_delivery_ages_by_the_earliest),
        TEST(test_dispute_stream_id_has_the_latest_time),
        TEST(test_dispute_entry_of_version_5_keeps_its_meaning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
