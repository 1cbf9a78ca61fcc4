/* MOVE, COPY and LTRIM of large collections at feature level 4. */
#include "node/command/bound.h"
#include "tests/unit/node/command/command_fixture.h"

static void raise_level(struct fixture *f)
{
    assert_int_equal(level_raise(f->env.store, LEVEL_4), 0);
    use_level(f, LEVEL_4);
}

/* Run a command n times. The number of the run follows `start` once or twice.
 */
static void fill(struct fixture *f, const char *start, unsigned n_numbers,
                 unsigned n)
{
    for (unsigned i = 1; i <= n; i++) {
        char line[64];

        (void)snprintf(line, sizeof line, n_numbers == 1 ? "%s %u" : "%s %u %u",
                       start, i, i);
        run(f, line);
    }
}

/* Returns the number of items that a command has changed. */
static uint64_t changes_of(struct fixture *f, const char *line,
                           const char *want)
{
    uint64_t before = store_n_changes(f->env.store);

    check(f, line, want);
    return store_n_changes(f->env.store) - before;
}

static void test_movable_move_of_any_type_changes_two_keys(void **state)
{
    static const struct {
        const char *fill, *count;
        unsigned n_numbers;
    } types[] = {{"HSET k", "HLEN k", 2},
                 {"RPUSH k", "LLEN k", 1},
                 {"SADD k", "SCARD k", 1},
                 {"ZADD k", "ZCOUNT k 1 300", 2},
                 {"XADD k *", "XLEN k", 2}};
    struct fixture *f = *state;

    raise_level(f);
    for (unsigned i = 0; i < sizeof types / sizeof types[0]; i++) {
        f->env.db = 0;
        fill(f, types[i].fill, types[i].n_numbers, 300);
        check(f, "PEXPIRE k 5000", ":1\r\n");
        assert_int_equal(changes_of(f, "MOVE k 7", ":1\r\n"), 2);
        check(f, types[i].count, ":0\r\n");
        check(f, "FLUSHDB", OK);
        check(f, "SWAPDB 7 8", OK);
        (void)store_reclaim(f->env.store, SIZE_MAX);
        f->env.db = 8;
        check(f, types[i].count, ":300\r\n");
        check(f, "PTTL k", ":5000\r\n");
        check(f, "FLUSHDB", OK);
    }
    assert_int_equal(store_check_hash(f->env.store, store_hash(f->env.store)),
                     0);
}

static void test_movable_collection_of_level_3_is_copied_once(void **state)
{
    struct fixture *f = *state;

    fill(f, "SADD k", 1, 300);
    assert_true(changes_of(f, "MOVE k 1", ":1\r\n") > 300);
    raise_level(f);
    f->env.db = 1;
    assert_true(changes_of(f, "MOVE k 2", ":1\r\n") > 300);
    f->env.db = 2;
    assert_int_equal(changes_of(f, "MOVE k 3", ":1\r\n"), 2);
    f->env.db = 3;
    check(f, "SCARD k", ":300\r\n");
}

static void test_movable_move_replaces_only_an_expired_key(void **state)
{
    struct fixture *f = *state;
    struct store_counts counts;

    raise_level(f);
    fill(f, "RPUSH k", 1, 200);
    check(f, "PEXPIRE k 10", ":1\r\n");
    f->env.db = 1;
    fill(f, "RPUSH k", 1, 300);
    assert_int_equal(changes_of(f, "MOVE k 0", ":0\r\n"), 0);
    f->env.now_ms += 20;
    check(f, "MOVE k 0", ":1\r\n");
    (void)store_reclaim(f->env.store, SIZE_MAX);
    store_get_counts(f->env.store, &counts);
    assert_int_equal(counts.n_elements, 300);
}

static void test_movable_move_in_an_old_entry_keeps_its_limit(void **state)
{
    struct fixture *f = *state;
    const struct bytes argv[] = {bytes_of("MOVE"), bytes_of("k"),
                                 bytes_of("1")};

    raise_level(f);
    fill(f, "RPUSH k", 1, 300);
    use_level(f, LEVEL_3);
    f->env.n_processed = COMMAND_PROCESSED_MAX - 1000;
    buffer_clear(&f->reply);
    command_run(command_find(argv[0]), &f->env, 3, argv, &f->reply);
    assert_reply_prefix(f, TOO_MANY);
    check(f, "LLEN k", ":300\r\n");
}

static void test_movable_copy_and_its_source_change_separately(void **state)
{
    struct fixture *f = *state;

    raise_level(f);
    fill(f, "RPUSH k", 1, 9000);
    check(f, "COPY k c", ":1\r\n");
    check(f, "LTRIM c 4000 4499", OK); /* copies what stays */
    check(f, "LTRIM k 2000 -2001", OK);
    check(f, "LPUSH c first", ":501\r\n");
    check(f, "LRANGE c 0 1", "*2\r\n$5\r\nfirst\r\n$4\r\n4001\r\n");
    check(f, "LINDEX c -1", "$4\r\n4500\r\n");
    check(f, "LINDEX k 0", "$4\r\n2001\r\n");
    check(f, "LINDEX k -1", "$4\r\n7000\r\n");
    assert_int_equal(store_check_hash(f->env.store, store_hash(f->env.store)),
                     0);
}

static void test_movable_large_copy_is_tried_only_if_in_doubt(void **state)
{
    const uint64_t large = 4 * (uint64_t)COMMAND_PROCESSED_MAX;
    struct bytes argv[] = {bytes_of("COPY"), bytes_of("a"), bytes_of("b")};
    const struct proposal p = {.kind = PROPOSAL_COMMAND,
                               .code = COMMAND_CODE_COPY,
                               .argc = 3,
                               .argv = argv};
    const struct bound_state idle = {
        .largest = {large, 100}, .all_bytes = large, .free_bytes = 2 * large};
    struct command_limits limits =
        command_limits_for(COMMAND_OLD_REPLY_MAX, 0, idle.free_bytes);
    struct bound_state full = idle, unknown = idle, copying = idle;

    (void)state;
    full.free_bytes = large - 1;
    unknown.is_unknown = copying.has_copies = true;
    assert_false(bound_may_exceed(&p, &idle, &limits));
    assert_true(bound_may_exceed(&p, &idle, &command_limits_old));
    assert_true(bound_may_exceed(&p, &full, &limits));
    assert_true(bound_may_exceed(&p, &unknown, &limits));
    assert_true(bound_may_exceed(&p, &copying, &limits));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_movable_move_of_any_type_changes_two_keys),
        TEST(test_movable_collection_of_level_3_is_copied_once),
        TEST(test_movable_move_replaces_only_an_expired_key),
        TEST(test_movable_move_in_an_old_entry_keeps_its_limit),
        TEST(test_movable_copy_and_its_source_change_separately),
        TEST(test_movable_large_copy_is_tried_only_if_in_doubt),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
