/* Hashes, lists and sets in the tree form, and their limits. */
#include "node/store/collection.h"
#include "tests/lib/store_check.h"
#include "tests/unit/node/command/command_fixture.h"

/* Element i is 5 digits, of first + i % period. */
static void fill(struct fixture *f, const char *key, uint8_t type,
                 unsigned first, unsigned n, unsigned period)
{
    struct collection c;

    collection_create(&c, f->env.store, 0, bytes_of(key), type);
    for (unsigned i = 0; i < n; i++) {
        char text[16];
        (void)snprintf(text, sizeof text, "%05u", first + i % period);
        if (type == STORE_LIST) {
            collection_insert(&c, c.count, bytes_of(text));
        } else {
            (void)collection_put(&c, bytes_of(text),
                                 bytes_of(type == STORE_HASH ? text : ""));
        }
    }
    assert_int_equal(collection_save(&c), 0);
}

static int setup_large(void **state)
{
    int rc = setup(state);

    fill(*state, "h", STORE_HASH, 0, 1000, 1000);
    fill(*state, "l", STORE_LIST, 0, 1000, 10);
    fill(*state, "s", STORE_SET, 0, 1000, 1000);
    fill(*state, "t", STORE_SET, 700, 500, 500);
    return rc;
}
#define LARGE(name) cmocka_unit_test_setup_teardown(name, setup_large, teardown)

/* Each command starts with the same limits. NULL ends the list. */
static void check_all_refused(struct fixture *f, const char *const *lines,
                              const char *want)
{
    struct command_env env = f->env;

    for (; *lines != NULL; lines++) {
        check_refused(f, *lines, want);
        f->env = env;
    }
}

/* ---- limits ---- */

static void test_collections_growth_above_limit_changes_nothing(void **state)
{
    static const char *const small[] = {"HSET h a 1",
                                        "HSETNX h a 1",
                                        "HINCRBY h a 1",
                                        "HMSET new a 1",
                                        "HINCRBYFLOAT h a 1",
                                        "LPUSH l a",
                                        "RPUSHX l a",
                                        "LSET l 5 a",
                                        "LINSERT l AFTER 00003 a",
                                        "RPOPLPUSH l l",
                                        "LMOVE l new LEFT LEFT",
                                        "SADD s a",
                                        "SMOVE s t 00001",
                                        NULL};
    static const char *const stores[] = {
        "SUNIONSTORE t s t", "SINTERSTORE s s t", "SDIFFSTORE l s t", NULL};
    struct fixture *f = *state;

    f->env.n_processed = COMMAND_PROCESSED_MAX - 96;
    check_all_refused(f, small, TOO_MANY);
    f->env.n_processed = COMMAND_PROCESSED_MAX - 10000;
    check_all_refused(f, stores, TOO_MANY);
    /* A result that is discarded in the tree form has used up an id. */
    f->env.n_processed = COMMAND_PROCESSED_MAX - 20000;
    run(f, "SUNIONSTORE t s");
    assert_reply_prefix(f, TOO_MANY);
    check(f, "SINTERCARD 2 s t", ":300\r\n");
    check(f, "SCARD t", ":500\r\n");
    store_check(f->env.store);
    f->env.n_processed = COMMAND_PROCESSED_MAX - 2 * 98;
    check_refused(f, "HSET h a 1 b 2 c 3", TOO_MANY);
    check(f, "HSET h a 1 b 2", ":2\r\n");
}

static void test_collections_work_above_limit_changes_nothing(void **state)
{
    static const char *const lines[] = {"HGETALL h",
                                        "HKEYS h",
                                        "HRANDFIELD h -500",
                                        "HRANDFIELD h 500",
                                        "LRANGE l 0 -1",
                                        "LPOS l x",
                                        "LINSERT l BEFORE x y",
                                        "SMEMBERS s",
                                        "SINTER s t",
                                        "SUNION s t",
                                        "SDIFF s t",
                                        "SINTERCARD 2 s t",
                                        "SUNIONSTORE t s",
                                        "SDIFFSTORE t s t",
                                        "SPOP s 500",
                                        NULL};
    struct fixture *f = *state;

    f->env.n_work = COMMAND_WORK_MAX - 900;
    check_all_refused(f, lines, TOO_MUCH_WORK);
    check(f, "SINTERCARD 2 s s LIMIT 5", ":5\r\n");
    check(f, "LPOS l x MAXLEN 100", NONE);
    f->env.is_unlogged = true;
    f->env.n_work = COMMAND_READ_WORK_MAX - 900;
    check_refused(f, "HVALS h", TOO_MUCH_WORK);
    check_refused(f, "SUNION s t", TOO_MUCH_WORK);
}

static void test_collections_reply_above_limit_changes_nothing(void **state)
{
    static const char *const lines[] = {
        "HGETALL h",        "HMGET h 00001 00002",
        "HGET h 00001",     "HRANDFIELD h 2",
        "LPOP l",           "RPOP l 2",
        "LMPOP 1 l LEFT",   "RPOPLPUSH l new",
        "LRANGE l 0 1",     "LPOS l 00001 COUNT 0",
        "SPOP s",           "SPOP s 2",
        "SPOP s 1000",      "SUNION s t",
        "SMISMEMBER s a b", NULL};
    struct fixture *f = *state;

    f->env.reply_max = 4;
    check_all_refused(f, lines, TOO_LONG);
}

/* The next command of the transaction is refused instead. */
static void test_collections_removal_above_limit_succeeds(void **state)
{
    struct fixture *f = *state;

    f->env.n_processed = COMMAND_PROCESSED_MAX;
    f->env.n_work = COMMAND_WORK_MAX;
    check(f, "HDEL h 00001", ":1\r\n");
    check(f, "SREM s 00001", ":1\r\n");
    check(f, "LREM l 0 00003", ":100\r\n");
    check_refused(f, "LTRIM l 0 9", TOO_MUCH_WORK);
    f->env.n_work = COMMAND_WORK_MAX;
    check(f, "LTRIM l 0 9", OK);
    f->env.n_work = 0;
    check(f, "LLEN l", ":10\r\n");
}

/* ---- the tree form ---- */

static void test_lists_changes_in_tree_form_succeed(void **state)
{
    struct fixture *f = *state;

    check(f, "OBJECT ENCODING l", "$9\r\nquicklist\r\n");
    check(f, "LREM l -2 00009", ":2\r\n");
    check(f, "LPOS l 00009 RANK -1", ":979\r\n");
    check(f, "LINSERT l AFTER 00004 00005", ":999\r\n");
    check(f, "LREM l 3 00005", ":3\r\n");
    check(f, "LPOS l 00005", ":23\r\n");
    check(f, "RPOPLPUSH l l", "$5\r\n00008\r\n");
    check(f, "LPOP l 2", "*2\r\n$5\r\n00008\r\n$5\r\n00000\r\n");
    check(f, "RPOP l 2", "*2\r\n$5\r\n00007\r\n$5\r\n00006\r\n");
    store_check(f->env.store);
}

static void test_lists_trim_to_few_elements_does_not_visit_all(void **state)
{
    struct fixture *f = *state;

    fill(f, "l", STORE_LIST, 0, 10000, 10000);
    check(f, "PEXPIRE l 5", ":1\r\n");
    check(f, "LTRIM l 5000 5199", OK);
    assert_in_range(f->env.n_work, 200, 10000);
    assert_int_equal(expire_ms_of(f, "l"), NOW_MS + 5);
    check(f, "LINDEX l 0", "$5\r\n05000\r\n");
    check(f, "LRANGE l 199 999", "*1\r\n$5\r\n05199\r\n");
    store_check(f->env.store);
}

static void test_sets_combinations_in_tree_form_succeed(void **state)
{
    struct fixture *f = *state;

    check(f, "SINTERSTORE both s t", ":300\r\n");
    check(f, "SDIFFSTORE d s t", ":700\r\n");           /* by searches */
    check(f, "SDIFFSTORE d s both both t", ":700\r\n"); /* with a table */
    check(f, "SINTERCARD 2 d t", ":0\r\n");
    run(f, "SUNION s t both");
    assert_reply_prefix(f, "*1200\r\n$5\r\n");
    assert_int_equal(buffer_size(&f->reply), 7 + 1200 * 11);
    check(f, "SUNIONSTORE s t s", ":1200\r\n");
    store_check(f->env.store);
}

static void test_sets_pop_removes_the_members_of_its_reply(void **state)
{
    enum { HEAD = 6, MEMBER = 11 }; /* bytes in the reply */
    struct fixture *f = *state;
    struct collection c;

    run(f, "SPOP s 400");
    assert_reply_prefix(f, "*400\r\n");
    collection_open(&c, f->env.store, 0, bytes_of("s"), STORE_SET,
                    store_get(f->env.store, 0, bytes_of("s")));
    assert_int_equal(c.count, 600);
    for (size_t i = 0; i < 400; i++) {
        struct bytes name = {buffer_data(&f->reply) + HEAD + i * MEMBER + 4, 5};
        assert_false(collection_get(&c, name, NULL));
    }
    store_check(f->env.store);
}

static void test_sets_combinations_with_a_packed_set_succeed(void **state)
{
    struct fixture *f = *state;

    fill(f, "a", STORE_SET, 0, 40, 40);
    fill(f, "b", STORE_SET, 37, PACKED_COUNT_MAX, PACKED_COUNT_MAX);
    check(f, "SINTER b a s",
          "*3\r\n$5\r\n00037\r\n$5\r\n00038\r\n$5\r\n00039\r\n");
    check(f, "SINTERCARD 3 a b t", ":0\r\n");
    check(f, "SDIFFSTORE to a b", ":37\r\n");
    check(f, "SDIFFSTORE to s b", ":872\r\n");
}

static void test_lists_restore_keeps_values_of_all_sizes(void **state)
{
    static uint8_t data[9000];
    struct bytes argv[] = {bytes_of("RPUSH"), bytes_of("l"), bytes_of("0"),
                           bytes_of("")};
    struct fixture *f = *state;
    struct buffer dump = {0};
    const uint8_t *payload;

    for (unsigned i = 0; i < 1000; i++) {
        data[0] = (uint8_t)i;
        argv[2] = (struct bytes){data, i % 333 == 0 ? sizeof data : i % 300};
        run_args(f, 3, argv);
    }
    run(f, "DUMP l");
    buffer_append(&dump, buffer_data(&f->reply), buffer_size(&f->reply));
    payload = (const uint8_t *)memchr(buffer_data(&dump), '\n', 16) + 1;
    argv[0] = bytes_of("RESTORE");
    argv[1] = bytes_of("copy");
    argv[2] = bytes_of("0");
    argv[3] =
        (struct bytes){payload, buffer_size(&dump) -
                                    (size_t)(payload - buffer_data(&dump)) - 2};
    run_args(f, 4, argv);
    assert_reply_prefix(f, OK);
    run(f, "DUMP copy");
    assert_true(
        reply_is(f, (const char *)buffer_data(&dump), buffer_size(&dump)));
    store_check(f->env.store);
    buffer_close(&dump);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LARGE(test_collections_growth_above_limit_changes_nothing),
        LARGE(test_collections_work_above_limit_changes_nothing),
        LARGE(test_collections_reply_above_limit_changes_nothing),
        LARGE(test_collections_removal_above_limit_succeeds),
        LARGE(test_lists_changes_in_tree_form_succeed),
        TEST(test_lists_trim_to_few_elements_does_not_visit_all),
        LARGE(test_sets_combinations_in_tree_form_succeed),
        LARGE(test_sets_pop_removes_the_members_of_its_reply),
        LARGE(test_sets_combinations_with_a_packed_set_succeed),
        LARGE(test_lists_restore_keeps_values_of_all_sizes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
