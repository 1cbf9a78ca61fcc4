/* The state of a move from Redis, its batches, and the rules for other writes.
 */
#include "tests/unit/node/command/command_fixture.h"

#include "node/command/source.h"
#include "tests/lib/line.h"

#define STATE "*18\r\n"
#define REPLACED "-ERR another program"
#define READONLY "-READONLY "

static void change(struct fixture *f, const char *line, enum store_source phase)
{
    run(f, line);
    assert_reply_prefix(f, STATE);
    assert_int_equal(store_source(f->env.store), phase);
}

/* Run commands that semicolons separate as a transaction. */
static void batch(struct fixture *f, const char *lines, const char *want)
{
    struct transaction t = {.flags = 0};
    struct buffer commands = {0};
    struct bytes argv[16];
    char *copy = strdup(lines), *rest = copy;

    while (rest != NULL) {
        struct line l;

        line_parse(&l, strsep(&rest, ";"));
        transaction_put_command(&commands, command_find(l.argv[0]), l.argc,
                                l.argv);
        t.flags |= command_find(l.argv[0])->flags;
        t.n_commands++;
        line_clear(&l);
    }
    t.commands = buffer_bytes(&commands);
    buffer_clear(&f->reply);
    transaction_run(&t, &f->env, argv, &f->reply);
    assert_reply_prefix(f, want);
    buffer_close(&commands);
    free(copy);
}

static void follow(struct fixture *f)
{
    change(f, "IMPORT BEGIN 0 7", STORE_SOURCE_COPYING);
    batch(f, "IMPORT AT 7 1 here;INCR n", OK);
    assert_int_equal(store_source(f->env.store), STORE_SOURCE_FOLLOWING);
}

static void test_source_cluster_with_keys_is_rejected(void **state)
{
    check(*state, "SET k v", OK);
    check_refused(*state, "IMPORT BEGIN 0 7", "-ERR the cluster has keys");
    check_refused(*state, "IMPORT CANCEL 0", REPLACED);
    check_refused(*state, "IMPORT RELEASE", "-ERR the cluster has no complete");
    change(*state, "IMPORT DROP 0", STORE_SOURCE_NONE);
    check(*state, "DBSIZE", ":1\r\n");
}

static void test_source_repeated_batch_is_ignored(void **state)
{
    follow(*state);
    batch(*state, "IMPORT AT 7 1 here;INCR n", OK);
    batch(*state, "IMPORT AT 7 3 there;INCR n", REPLACED);
    batch(*state, "IMPORT AT 7 2 there;INCR n", OK);
    batch(*state, "IMPORT AT 7 1 here;INCR n", REPLACED);
    change(*state, "IMPORT BEGIN 0 7", STORE_SOURCE_FOLLOWING);
    change(*state, "IMPORT CLAIM 7 8", STORE_SOURCE_FOLLOWING);
    batch(*state, "IMPORT AT 7 3 there;INCR n", REPLACED);
    check_refused(*state, "IMPORT CLAIM 7 9", REPLACED);
    check_refused(*state, "IMPORT BEGIN 7 9", REPLACED);
    check(*state, "GET n", "$1\r\n2\r\n");
}

static void test_source_late_batch_is_rejected(void **state)
{
    follow(*state);
    change(*state, "IMPORT CANCEL 7", STORE_SOURCE_ABORTING);
    batch(*state, "IMPORT AT 7 2 there;INCR n", REPLACED);
    change(*state, "IMPORT DROP 7", STORE_SOURCE_NONE);
    batch(*state, "IMPORT AT 7 2 there;INCR n", REPLACED);
    batch(*state, "IMPORT AT 0 1 there;INCR n", REPLACED);
    batch(*state, "INCR n;IMPORT AT 7 2 there", "-ERR a transaction can");
    assert_true(
        checksum128_equal(store_hash(((struct fixture *)*state)->env.store),
                          (struct checksum128){0, 0}));
}

static void test_source_other_writes_are_rejected(void **state)
{
    follow(*state);
    check_refused(*state, "SET k v", READONLY);
    check_refused(*state, "FLUSHALL", READONLY);
    check_refused(*state, "SORT l STORE n", READONLY);
    check(*state, "SORT l", "*0\r\n");
    batch(*state, "GET n;DEL n", "*2\r\n$1\r\n1\r\n" READONLY);
}

static void test_source_failed_command_is_recorded(void **state)
{
    follow(*state);
    batch(*state, "IMPORT AT 7 2 there;SELECT 0;LPUSH n x;INCR n",
          "-ERR LPUSH failed on key 'n' of database 0: WRONGTYPE ");
    check(*state, "GET n", "$1\r\n1\r\n");
    batch(*state, "IMPORT AT 7 2 there;LPUSH n x", REPLACED);
    check_refused(*state, "IMPORT CLAIM 7 8", REPLACED);
    check_refused(*state, "IMPORT OPEN 7 0", REPLACED);
    change(*state, "IMPORT BEGIN 7 8", STORE_SOURCE_COPYING);
    check(*state, "DBSIZE", ":0\r\n");
}

static void test_source_keys_expire_only_after_the_move(void **state)
{
    struct fixture *f = *state;
    size_t n;

    follow(f);
    batch(f, "IMPORT AT 7 2 there;SET a 1 PXAT 5;INCR a;PEXPIREAT n 6", OK);
    assert_int_equal(store_set(f->env.store, STORE_TOKENS, bytes_of("t"),
                               bytes_of(""), STORE_STRING, 9),
                     0);
    assert_int_equal(store_next_expiry(f->env.store), 9);
    assert_int_equal(store_expire(f->env.store, NOW_MS, 10, &n), 0);
    assert_int_equal(n, 1);
    check(f, "MGET a n", "*2\r\n$1\r\n2\r\n$1\r\n1\r\n");
    change(f, "IMPORT OPEN 7 0", STORE_SOURCE_OPEN);
    check(f, "GET a", NONE);
    assert_int_equal(store_next_expiry(f->env.store), 5);
}

static void test_source_late_open_is_rejected(void **state)
{
    follow(*state);
    change(*state, "IMPORT STOP 0 3 settings", STORE_SOURCE_FOLLOWING);
    change(*state, "IMPORT STOP 3 4 settings", STORE_SOURCE_FOLLOWING);
    check_refused(*state, "IMPORT OPEN 7 3", REPLACED);
    change(*state, "IMPORT CANCEL 7", STORE_SOURCE_ABORTING);
    check_refused(*state, "IMPORT OPEN 7 4", "-ERR the cluster has no");
}

static void test_source_release_after_cancel_succeeds(void **state)
{
    use_level(*state, LEVEL_5);
    change(*state, "IMPORT BEGIN 0 6", STORE_SOURCE_COPYING);
    change(*state, "IMPORT CANCEL 6", STORE_SOURCE_ABORTING);
    check_refused(*state, "IMPORT RELEASE", "-ERR the cluster has no");
    change(*state, "IMPORT DROP 6", STORE_SOURCE_NONE);
    follow(*state);
    change(*state, "IMPORT CANCEL 7", STORE_SOURCE_ABORTING);
    check_refused(*state, "IMPORT OPEN 7 0", "-ERR the cluster has no");
    use_level(*state, LEVEL_4);
    check_refused(*state, "IMPORT RELEASE", "-ERR the cluster has no");
    use_level(*state, LEVEL_5);
    change(*state, "IMPORT RELEASE", STORE_SOURCE_OPEN);
    check_refused(*state, "IMPORT DROP 7", REPLACED);
    check(*state, "INCR n", ":2\r\n");
}

static void test_source_cancel_after_a_write_is_rejected(void **state)
{
    struct fixture *f = *state;

    follow(f);
    change(f, "IMPORT OPEN 7 0", STORE_SOURCE_OPEN);
    store_trial_begin(f->env.store);
    check(f, "INCR n", ":2\r\n");
    assert_int_equal(store_trial_undo(f->env.store), 0);
    assert_int_equal(store_source(f->env.store), STORE_SOURCE_OPEN);
    check(f, "INCR n", ":2\r\n");
    check_refused(f, "IMPORT CANCEL 7", "-ERR clients have written");
    check_refused(f, "IMPORT DROP 7", REPLACED);
    check_refused(f, "IMPORT BEGIN 7 8", "-ERR the cluster has keys");
    change(f, "IMPORT OPEN 7 0", STORE_SOURCE_DONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_source_cluster_with_keys_is_rejected),
        TEST(test_source_repeated_batch_is_ignored),
        TEST(test_source_late_batch_is_rejected),
        TEST(test_source_other_writes_are_rejected),
        TEST(test_source_failed_command_is_recorded),
        TEST(test_source_keys_expire_only_after_the_move),
        TEST(test_source_late_open_is_rejected),
        TEST(test_source_release_after_cancel_succeeds),
        TEST(test_source_cancel_after_a_write_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
