/* Streams: the stored form, the clock, limits, and long removals. Their replies
 * are in tests/conformance/stream.txt. */
#include "node/command/elements.h"
#include "node/command/proposal.h"
#include "node/command/stream.h"
#include "tests/lib/line.h"
#include "tests/lib/store_check.h"
#include "tests/unit/node/command/command_fixture.h"
#include "util/block.h"

static void open_stream(struct fixture *f, struct stream *s)
{
    collection_open(&s->c, f->env.store, 0, bytes_of("s"), STORE_STREAM,
                    store_get(f->env.store, 0, bytes_of("s")));
    stream_load(s);
}

/* Entries 1 to n in s, which has the group g. */
static void fill(struct fixture *f, uint64_t n)
{
    const struct bytes pair[] = {bytes_of("f"), bytes_of("v")};
    struct stream s;

    check(f, "XGROUP CREATE s g 0 MKSTREAM", OK);
    open_stream(f, &s);
    for (uint64_t i = 1; i <= n; i++) {
        stream_add(&s, (struct stream_id){i, 0}, 1, pair);
    }
    assert_int_equal(stream_save(&s), 0);
}

/* The reply begins with `want`, and the state stays as it was. */
static void check_unchanged(struct fixture *f, const char *line,
                            const char *want)
{
    struct checksum128 before = store_hash(f->env.store), after;

    run(f, line);
    assert_reply_prefix(f, want);
    after = store_hash(f->env.store);
    assert_memory_equal(&before, &after, sizeof before);
    store_check(f->env.store);
}

static void test_stream_activity_is_shown_except_in_old_entries(void **state)
{
#define CONSUMER "$4\r\nname\r\n$1\r\nc\r\n$7\r\npending\r\n"
    struct fixture *f = *state;

    fill(f, 1);
    check(f, "XGROUP CREATECONSUMER s g c", ":1\r\n");
    check(f, "XINFO CONSUMERS s g",
          "*1\r\n*6\r\n" CONSUMER ":0\r\n$4\r\nidle\r\n:0\r\n");
    use_level(f, LEVEL_4);
    check(f, "XINFO CONSUMERS s g",
          "*1\r\n*8\r\n" CONSUMER
          ":0\r\n$4\r\nidle\r\n:0\r\n$8\r\ninactive\r\n:-1\r\n");
    run(f, "XREADGROUP GROUP g c STREAMS s >");
    f->env.now_ms += 7;
    check(f, "XINFO CONSUMERS s g",
          "*1\r\n*8\r\n" CONSUMER
          ":1\r\n$4\r\nidle\r\n:7\r\n$8\r\ninactive\r\n:7\r\n");
}

static void test_stream_stored_form_never_changes(void **state)
{
#define B(text) {(const uint8_t *)(text), sizeof(text) - 1}
    static const struct element want[] = {
        {B("e\2\1\2\0"), B("\0\1v")},
        {B("e\2\1\2\1\7"), B("\1\1x\2yz")},
        {B("f"), B("\1\1f")},
        {B("gg"), B("\1\x82\2\0\2")},
        {B("m\1\1c"), B("\2\xac\2\xac\2")},
        {B("n\1\1\1\2"), B("c")},
        {B("p\1\1\2\1\2\0"), B("\0\0\0\0\0\0\0\2\xac\2\1")}};
#undef B
    static const uint8_t head[HEAD_STATE_SIZE] = {
        3, 1, [8] = 4, [16] = 3, 1, [24] = 4, [32] = 3, [40] = 2, [48] = 2};
    struct fixture *f = *state;
    struct stream s;

    f->env.now_ms = 300;
    run(f, "XADD s 258 f v");
    run(f, "XADD s 258-7 x yz");
    run(f, "XADD s 259-4 f v");
    run(f, "XGROUP CREATE s g 0");
    run(f, "XREADGROUP GROUP g c COUNT 1 STREAMS s >");
    run(f, "XDEL s 259-4");
    open_stream(f, &s);
    assert_int_equal(s.c.count, sizeof want / sizeof *want);
    for (uint64_t i = 0; i < s.c.count; i++) {
        struct collection_iter it;
        struct element e;

        collection_seek(&it, &s.c, i, false);
        assert_true(collection_next(&it, &e));
        assert_int_equal(bytes_compare(e.name, want[i].name), 0);
        assert_int_equal(bytes_compare(e.value, want[i].value), 0);
    }
    assert_memory_equal(collection_state(&s.c), head, sizeof head);
}

static void test_stream_ids_and_idle_times_follow_the_clock(void **state)
{
    struct fixture *f = *state;

    f->env.now_ms = 500;
    check(f, "XADD s * f v", "$5\r\n500-0\r\n");
    check(f, "XADD s * f v", "$5\r\n500-1\r\n");
    run(f, "XGROUP CREATE s g 0");
    run(f, "XREADGROUP GROUP g a COUNT 1 STREAMS s >");
    f->env.now_ms = 510;
    check(f, "XADD s * f v", "$5\r\n510-0\r\n");
    check_unchanged(f, "XCLAIM s g b 11 500 JUSTID", "*0\r\n");
    check(f, "XCLAIM s g b 10 500 JUSTID", "*1\r\n$5\r\n500-0\r\n");
    f->env.leader_ms = 517;
    check(f, "XPENDING s g IDLE 7 - + 9",
          "*1\r\n*4\r\n$5\r\n500-0\r\n$1\r\nb\r\n:7\r\n:1\r\n");
    check(f, "XPENDING s g IDLE 8 - + 9", "*0\r\n");
}

static void test_stream_read_of_nothing_changes_nothing(void **state)
{
    struct fixture *f = *state;

    fill(f, 1);
    run(f, "XREADGROUP GROUP g a STREAMS s >");
    f->env.now_ms++;
    check_unchanged(f, "XREADGROUP GROUP g a STREAMS s >", "*-1\r\n");
    check_unchanged(f, "XREADGROUP GROUP g b BLOCK 1 STREAMS s >", "*-1\r\n");
}

static void test_stream_delivery_above_a_limit_is_rejected(void **state)
{
    struct fixture *f = *state;

    fill(f, 20);
    run(f, "COPY s t");
    run(f, "XREADGROUP GROUP g a COUNT 10 STREAMS s >");
    f->env.reply_max = 200;
    check_unchanged(f, "XREADGROUP GROUP g b STREAMS s >", TOO_LONG);
    check_unchanged(f, "XREADGROUP GROUP g a STREAMS s 0", TOO_LONG);
    check_unchanged(f, "XREADGROUP GROUP g b COUNT 4 STREAMS s t > >",
                    TOO_LONG);
    check_unchanged(f, "XCLAIM s g b 0 1 2 3 4 5 6 7 8 LASTID 99", TOO_LONG);
    check_unchanged(f, "XAUTOCLAIM s g b 0 -", TOO_LONG);
    check_unchanged(f, "XINFO STREAM s FULL COUNT 1", TOO_LONG);
    check_unchanged(f, "XPENDING s g - + 10", TOO_LONG);
    f->env.reply_max = 0;
    f->env.n_processed = COMMAND_PROCESSED_MAX - 250;
    check_unchanged(f, "XREADGROUP GROUP g a COUNT 2 STREAMS s t > >",
                    TOO_MANY);
    check_unchanged(f, "XCLAIM s g a 0 15 FORCE", TOO_MANY);
    check_unchanged(f, "XADD s MAXLEN 1 * f v", TOO_MANY);
    check_unchanged(f, "XGROUP CREATE new g 0 MKSTREAM", TOO_MANY);
    f->env.n_work = COMMAND_WORK_MAX - 100;
    check_unchanged(f, "XAUTOCLAIM s g a 0 -", TOO_MUCH_WORK);
    check(f, "XTRIM s MAXLEN 0", ":20\r\n");
}

/* The second use of the key would repeat the entries of the first. */
static void test_stream_repeated_key_above_limit_is_omitted(void **state)
{
    struct fixture *f = *state;

    fill(f, 5);
    f->env.reply_max = 200;
    run(f, "XREADGROUP GROUP g a STREAMS s s > 0");
    assert_reply_prefix(f, "*1\r\n*2\r\n$1\r\ns\r\n*5\r\n");
    check(f, "XPENDING s g - + 1",
          "*1\r\n*4\r\n$3\r\n1-0\r\n$1\r\na\r\n:0\r\n:1\r\n");
}

static void test_stream_large_name_or_entry_is_rejected(void **state)
{
    struct fixture *f = *state;
    uint8_t *zeros = calloc(1, COMMAND_OLD_VALUE_MAX);
    struct bytes name = {zeros, STREAM_NAME_MAX};
    struct bytes group[] = {bytes_of("XGROUP"), bytes_of("CREATE"),
                            bytes_of("s"), name, bytes_of("0")};
    struct bytes add[] = {bytes_of("XADD"),
                          bytes_of("s"),
                          bytes_of("5"),
                          bytes_of("f"),
                          {zeros, COMMAND_OLD_VALUE_MAX - 6}};

    assert_non_null(zeros);
    run_args(f, 5, add);
    assert_reply(f, "XADD", "-ERR Elements are too large to be stored\r\n");
    add[4].size--;
    run_args(f, 5, add);
    assert_reply(f, "XADD", "$3\r\n5-0\r\n");
    run_args(f, 5, group);
    assert_reply(f, "CREATE", OK);
    group[1] = bytes_of("CREATECONSUMER");
    group[4] = name;
    run_args(f, 5, group);
    assert_reply(f, "CREATECONSUMER", ":1\r\n");
    group[4].size++;
    run_args(f, 5, group);
    assert_reply_prefix(f, "-ERR name of a group or consumer is larger");
    store_check(f->env.store);
    free(zeros);
}

static void count_pause(void *ctx)
{
    ++*(unsigned *)ctx;
}

static void test_stream_long_removals_pause_and_leave_nothing(void **state)
{
    static const char *const removals[][2] = {
        {"XGROUP DELCONSUMER s g a", ":10001\r\n"},
        {"XGROUP DESTROY s g", ":1\r\n"},
        {"XTRIM s MAXLEN ~ 0", ":10000\r\n"},
        {"XTRIM s MINID 30000", ":10000\r\n"}};
    struct fixture *f = *state;
    unsigned n_pauses;
    struct stream s;

    fill(f, 20000);
    run(f, "XREADGROUP GROUP g a COUNT 10000 STREAMS s >");
    run(f, "XREADGROUP GROUP g b STREAMS s >");
    run(f, "XCLAIM s g a 0 15000");
    store_on_pace(f->env.store, count_pause, &n_pauses);
    for (size_t i = 0; i < sizeof removals / sizeof *removals; i++) {
        n_pauses = 0;
        f->env.n_work = COMMAND_WORK_MAX;
        check(f, removals[i][0], removals[i][1]);
        assert_true(n_pauses > 0);
        store_check(f->env.store);
    }
    open_stream(f, &s);
    assert_int_equal(s.c.count, 1); /* the shared fields */
}

static void test_stream_only_growth_is_refused_above_memory_limit(void **state)
{
    static const struct {
        const char *line;
        bool is_refused, is_long;
    } cases[] = {{"XADD s MAXLEN ~ 5 * f v", true, false},
                 {"XADD s MAXLEN 5 * f v", true, true},
                 {"XGROUP CREATE s g 0", true, true},
                 {"XGROUP DESTROY s g", false, true},
                 {"XGROUP DELCONSUMER s g c", false, true},
                 {"XREADGROUP GROUP g c COUNT 1 STREAMS s >", false, false},
                 {"XREADGROUP GROUP g c STREAMS s >", false, true}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct proposal p = {.kind = PROPOSAL_COMMAND};
        struct line l;
        uint32_t size;
        void *payload;

        line_parse(&l, cases[i].line);
        p.code = command_find(l.argv[0])->code;
        p.argc = l.argc;
        p.argv = (struct bytes *)l.argv;
        payload = proposal_encode(&p, &size);
        assert_int_equal(proposal_decode(payload, size, &p), 0);
        assert_int_equal(proposal_calls(&p, COMMAND_DENYOOM),
                         cases[i].is_refused);
        assert_int_equal(proposal_is_long(&p), cases[i].is_long);
        proposal_clear(&p);
        block_unref(payload);
        line_clear(&l);
    }
}

/* Make each of the entries first..last pending whose distance from the first is
 * a multiple of `step`. The group has read all entries. */
static void hold(struct fixture *f, const char *group, uint64_t first,
                 uint64_t last, uint64_t step)
{
    struct stream_consumer consumer;
    struct stream_group g;
    struct stream s;

    open_stream(f, &s);
    (void)stream_get_group(&s, bytes_of(group), &g);
    g.last_id = s.last_id;
    stream_put_group(&s, &g);
    (void)stream_get_consumer(&s, &g, bytes_of("c"), &consumer);
    stream_put_consumer(&s, &g, &consumer);
    for (uint64_t i = first; i <= last; i += step) {
        (void)stream_put_pending(
            &s, &g,
            &(struct stream_pending){{i, 0}, consumer.number, NOW_MS, 1});
    }
    assert_int_equal(stream_save(&s), 0);
}

/* Returns the number of searches that the command has counted. */
static uint64_t check_searches(struct fixture *f, const char *line,
                               const char *want)
{
    f->env.n_work = 0;
    check(f, line, want);
    return f->env.n_work / COMMAND_WORK_SEARCH;
}

static void test_stream_limited_trim_skips_a_backlog_at_once(void **state)
{
    static const char trim[] = "XTRIM s MAXLEN ~ 0 LIMIT 2 ACKED";
    struct fixture *f = *state;

    fill(f, 20000);
    hold(f, "g", 1, 20000, 1);
    use_level(f, LEVEL_6);
    assert_true(check_searches(f, trim, ":0\r\n") >= 20000);
    use_level(f, LEVEL_7);
    assert_in_range(check_searches(f, trim, ":0\r\n"), 1, 200);
    check(f, "XACK s g 5000 17001 17002 20000", ":4\r\n");
    assert_in_range(check_searches(f, trim, ":2\r\n"), 1, 300);
    check(f, "XTRIM s MINID ~ 20000 ACKED", ":1\r\n");
    check(f, "XADD s ACKED MAXLEN ~ 0 20001 f v", "$7\r\n20001-0\r\n");
    check(f, "XRANGE s 20000 20000", "*0\r\n");
    check(f, "XLEN s", ":19997\r\n");
}

/* No two neighbors are pending in the same group. */
static void test_stream_limited_trim_stops_after_its_skips(void **state)
{
    struct fixture *f = *state;

    fill(f, 1005);
    hold(f, "g", 1, 1000, 2);
    hold(f, "h", 2, 1000, 2);
    use_level(f, LEVEL_6);
    check(f, "XTRIM s MAXLEN ~ 0 LIMIT 1 ACKED", ":1\r\n");
    use_level(f, LEVEL_7);
    check(f, "XTRIM s MAXLEN ~ 0 LIMIT 1000 ACKED", ":0\r\n");
    check(f, "XTRIM s MINID ~ 1003 LIMIT 1001 ACKED", ":1\r\n");
    check(f, "XTRIM s MINID ~ 1004 LIMIT 0 ACKED", ":1\r\n");
    check(f, "XTRIM s MINID 1005 ACKED", ":1\r\n");
    check(f, "XACK s g 1", ":1\r\n");
    check(f, "XTRIM s MAXLEN ~ 0 LIMIT 2 ACKED", ":2\r\n");
}

/* The pending id of a deleted entry shifts the ranks that a run compares. */
static void test_stream_limited_trim_keeps_all_pending_entries(void **state)
{
    struct fixture *f = *state;

    fill(f, 1000);
    hold(f, "g", 1, 1000, 1);
    use_level(f, LEVEL_7);
    check(f, "XDEL s 3 300 700", ":3\r\n");
    check(f, "XACK s g 2 301 500 999", ":4\r\n");
    check(f, "XTRIM s MAXLEN ~ 0 ACKED", ":2\r\n"); /* 2 and 999 */
    check(f, "XTRIM s MAXLEN 0 ACKED", ":2\r\n");
    check(f, "XLEN s", ":993\r\n");
}

static void test_stream_long_reads_deliver_each_entry_once(void **state)
{
    struct fixture *f = *state;
    struct stream_pending p;
    struct stream_group g;
    struct stream_iter it;
    struct stream s;
    uint64_t n = 0;

    for (unsigned i = 0; i < 100; i++) {
        run(f, "XADD s 1-* f v");
    }
    check(f, "XGROUP CREATE s g 0", OK);
    run(f, "XREADGROUP GROUP g c COUNT 99 STREAMS s >");
    check(f, "XDEL s 1-5", ":1\r\n");
    run(f, "XREADGROUP GROUP g c COUNT 70 STREAMS s 0");
    open_stream(f, &s);
    assert_true(stream_get_group(&s, bytes_of("g"), &g));
    assert_int_equal(g.last_id.seq, 98);
    stream_seek(&it, &s, stream_all_pendings(&s, &g, 0), false);
    for (; stream_next_pending(&it, &p); n++) {
        assert_int_equal(p.id.seq, n);
        assert_int_equal(p.n_deliveries, n < 70 && n != 5 ? 2 : 1);
    }
    assert_int_equal(n, 99);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_stream_long_reads_deliver_each_entry_once),
        TEST(test_stream_activity_is_shown_except_in_old_entries),
        TEST(test_stream_stored_form_never_changes),
        TEST(test_stream_ids_and_idle_times_follow_the_clock),
        TEST(test_stream_read_of_nothing_changes_nothing),
        TEST(test_stream_delivery_above_a_limit_is_rejected),
        TEST(test_stream_repeated_key_above_limit_is_omitted),
        TEST(test_stream_large_name_or_entry_is_rejected),
        TEST(test_stream_long_removals_pause_and_leave_nothing),
        TEST(test_stream_limited_trim_skips_a_backlog_at_once),
        TEST(test_stream_limited_trim_stops_after_its_skips),
        TEST(test_stream_limited_trim_keeps_all_pending_entries),
        TEST(test_stream_only_growth_is_refused_above_memory_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
