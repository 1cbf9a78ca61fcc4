/* Sorted sets in the tree form, and their limits. */
#include "node/command/score.h"
#include "node/store/collection.h"
#include "tests/lib/line.h"
#include "tests/lib/store_check.h"
#include "tests/unit/node/command/command_fixture.h"

/* Member i is "m" and 7 digits, with the score i * step. */
static void fill(struct fixture *f, const char *key, uint8_t type,
                 unsigned first, unsigned n, double step)
{
    struct collection c;

    collection_create(&c, f->env.store, 0, bytes_of(key), type);
    for (unsigned i = first; i < first + n; i++) {
        uint8_t number[SCORE_SIZE];
        char name[16];
        (void)snprintf(name, sizeof name, "m%07u", i);
        (void)collection_put(&c, bytes_of(name),
                             type == STORE_ZSET ? score_encode(i * step, number)
                                                : bytes_of(""));
    }
    assert_int_equal(collection_save(&c), 0);
}

static void test_zsets_ranges_in_tree_form_succeed(void **state)
{
    struct fixture *f = *state;

    fill(f, "equal", STORE_ZSET, 0, 1000, 0);
    fill(f, "z", STORE_ZSET, 0, 1000, 0.5);
    check(f, "ZCOUNT z (10 20", ":20\r\n");
    check(f, "ZCOUNT equal 0 0", ":1000\r\n");
    check(f, "ZLEXCOUNT equal (m0000010 [m0000500", ":490\r\n");
    check(f, "ZLEXCOUNT z (m0000010 [m0000500", ":490\r\n");
    check(f, "ZRANGE z (400 0 BYSCORE REV LIMIT 99 1",
          "*1\r\n$8\r\nm0000700\r\n");
    check(f, "ZINCRBY z 1000 m0000000", "$4\r\n1000\r\n");
    check(f, "ZREVRANK z m0000000", ":0\r\n");
    check(f, "ZPOPMAX z", "*2\r\n$8\r\nm0000000\r\n$4\r\n1000\r\n");
    check(f, "ZREMRANGEBYSCORE z 100 (200", ":200\r\n");
    check(f, "ZRANK z m0000400", ":199\r\n");
    check(f, "ZRANK z m0000401 withscore", "*2\r\n:200\r\n$5\r\n200.5\r\n");
    check(f, "ZREVRANK z none WITHSCORE", "*-1\r\n");
    check(f, "ZRANK z m0000401 WITHSCORES", SYNTAX);
    check(f, "ZREVRANK z m0000401 WITHSCORE x", ARITY("zrevrank"));
    check(f, "ZRANGESTORE z z 100 -101", ":599\r\n");
    check(f, "ZRANGE z -1 -1", "*1\r\n$8\r\nm0000899\r\n");
    store_check(f->env.store);
    check(f, "ZREMRANGEBYRANK z 0 -1", ":599\r\n");
    check(f, "EXISTS z", ":0\r\n");
    store_check(f->env.store);
}

static void test_zsets_combinations_with_sets_succeed(void **state)
{
    struct fixture *f = *state;

    fill(f, "z", STORE_ZSET, 0, 1000, 1);
    fill(f, "s", STORE_SET, 700, 500, 0);
    fill(f, "few", STORE_ZSET, 699, 2, 1);
    check(f, "ZINTERCARD 2 z s", ":300\r\n");
    check(f, "ZDIFFSTORE d 2 z s", ":700\r\n");            /* with a table */
    check(f, "ZDIFF 2 few s", "*1\r\n$8\r\nm0000699\r\n"); /* by searches */
    check(f, "ZUNIONSTORE z 2 z s WEIGHTS 2 0.5", ":1200\r\n");
    check(f, "ZMSCORE z m0000001 m0000700 m0001000",
          "*3\r\n$1\r\n2\r\n$6\r\n1400.5\r\n$3\r\n0.5\r\n");
    check(f, "ZINTERSTORE s 2 s z", ":500\r\n");
    check(f, "ZSCORE s m0000700", "$6\r\n1401.5\r\n");
    store_check(f->env.store);
}

/* With a fused multiply-add the score would be 2^-54. */
static void test_zsets_product_is_rounded_before_the_sum(void **state)
{
    struct fixture *f = *state;

    check(f, "ZADD a -1 m", ":1\r\n");
    check(f, "ZADD b 10 m", ":1\r\n");
    check(f, "ZINTER 2 a b WEIGHTS 1 0.1 WITHSCORES",
          "*2\r\n$1\r\nm\r\n$1\r\n0\r\n");
}

static void test_zsets_write_above_limit_changes_nothing(void **state)
{
    static const char *const stores[] = {
        "ZUNIONSTORE d 2 z d", "ZINTERSTORE d 2 z z", "ZDIFFSTORE d 2 z d",
        "ZRANGESTORE d z 0 -1"};
    struct fixture *f = *state;

    fill(f, "z", STORE_ZSET, 0, 300, 1);
    check(f, "ZADD d 1 old", ":1\r\n");
    for (size_t i = 0; i < sizeof stores / sizeof *stores; i++) {
        f->env.n_work = COMMAND_WORK_MAX - 4000;
        f->env.n_processed = 0;
        check_refused(f, stores[i], TOO_MUCH_WORK);
        f->env.n_work = 0;
        f->env.n_processed = COMMAND_PROCESSED_MAX - 30000;
        check_refused(f, stores[i], TOO_MANY);
    }
    f->env.n_processed = COMMAND_PROCESSED_MAX - 150;
    check_refused(f, "ZADD z 1 a 2 b", TOO_MANY);
    f->env.reply_max = 1000;
    check_refused(f, "ZPOPMIN z 200", TOO_LONG);
    check_refused(f, "ZMPOP 1 z MAX COUNT 200", TOO_LONG);
    check_refused(f, "ZUNION 1 z", TOO_LONG);
    /* It can still be shrunk. */
    f->env.n_work = COMMAND_WORK_MAX;
    check(f, "ZREMRANGEBYRANK z 1 -1", ":299\r\n");
}

static void test_zsets_invalid_last_score_changes_nothing(void **state)
{
    enum { N = 1002 };
    static struct bytes argv[N];
    struct fixture *f = *state;

    for (unsigned i = 0; i < N; i++) {
        argv[i] = bytes_of(i == 0 ? "ZADD" : i == N - 2 ? "x" : "1");
    }
    run_args(f, N, argv);
    assert_reply(f, "ZADD", "-ERR value is not a valid float\r\n");
    check(f, "DBSIZE", ":0\r\n");
    run_args(f, N - 2, argv);
    assert_reply(f, "ZADD", ":1\r\n");
}

/* Digits take longer than a visit. */
static void test_zsets_read_counts_the_work_of_scores(void **state)
{
    static const char *const lines[] = {"ZRANGE z 0 -1 WITHSCORES",
                                        "ZRANDMEMBER z 1000 WITHSCORES",
                                        "ZSCAN z 0 COUNT 1000"};
    struct fixture *f = *state;

    f->env.is_unlogged = true;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        fill(f, "z", STORE_ZSET, 0, 1000, 1);
        f->env.n_work = COMMAND_READ_WORK_MAX - 5000;
        run(f, lines[i]);
        assert_reply_prefix(f, "*");
        fill(f, "z", STORE_ZSET, 0, 1000, 1e-3);
        f->env.n_work = COMMAND_READ_WORK_MAX - 5000;
        check_refused(f, lines[i], TOO_MUCH_WORK);
    }
}

static void test_zsets_result_above_limit_is_rejected(void **state)
{
    struct fixture *f = *state;

    fill(f, "s", STORE_SET, 0, (1 << 20) + 1, 0);
    run(f, "ZUNION 1 s");
    assert_reply_prefix(f, "-ERR result has more than 1048576 members");
    check(f, "ZINTERCARD 1 s", ":1048577\r\n");
}

static void test_zsets_effects_follow_the_arguments(void **state)
{
    static const struct {
        const char *line;
        uint32_t n_keys;
        uint64_t n_elements; /* 0: no bound */
    } cases[] = {
        {"ZRANGE z 10 19", 1, 10},
        {"ZRANGE z -5 -1 WITHSCORES", 1, 5},
        {"ZRANGE z -5 7", 1, 8},
        {"ZRANGE z 0 -1", 1, 0},
        {"ZRANGEBYSCORE z 0 1 LIMIT 9 3", 1, 3},
        {"ZRANGEBYSCORE z 0 1 LIMIT 9 -2", 1, 0},
        {"ZMPOP 2 a b MIN COUNT 7", 2, 7},
        {"ZMPOP 2 a b MIN", 2, 1},
        {"ZUNION 2 a b WEIGHTS 1 2", 2, 0},
        {"ZDIFFSTORE d 2 a b", 3, 0},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct command_effects e;
        struct line l;
        line_parse(&l, cases[i].line);
        e = command_effects(command_find(l.argv[0]), l.argc, l.argv);
        assert_int_equal(e.keys.n, cases[i].n_keys);
        assert_int_equal(e.reply == COMMAND_REPLY_ELEMENTS ? e.n_elements : 0,
                         cases[i].n_elements);
        line_clear(&l);
    }
}

/* Clients of Redis Cluster route a command by this flag. */
static void test_zsets_counted_keys_are_reported_as_movable(void **state)
{
    run(*state, "COMMAND INFO zunion");
    assert_reply_prefix(*state, "*1\r\n*10\r\n$6\r\nzunion\r\n:-3\r\n"
                                "*2\r\n+readonly\r\n+movablekeys\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_zsets_ranges_in_tree_form_succeed),
        TEST(test_zsets_combinations_with_sets_succeed),
        TEST(test_zsets_product_is_rounded_before_the_sum),
        TEST(test_zsets_write_above_limit_changes_nothing),
        TEST(test_zsets_invalid_last_score_changes_nothing),
        TEST(test_zsets_read_counts_the_work_of_scores),
        TEST(test_zsets_result_above_limit_is_rejected),
        TEST(test_zsets_counted_keys_are_reported_as_movable),
        cmocka_unit_test(test_zsets_effects_follow_the_arguments),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
