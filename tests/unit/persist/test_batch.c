/* wal_append_batch and wal_recover_bytes. tests/crash has batches under faults.
 */
#include "tests/unit/persist/wal_fixture.h"

#include "persist/compact.h"
#include "raftlog/identity.h"

#define SET(k, v) {WAL_OP_SET, k, sizeof(k) - 1, v, sizeof(v) - 1}
#define APPEND(x, ops)                                                         \
    wal_append_batch(&(x)->wal, ops, sizeof(ops) / sizeof *(ops))

enum { MIB = 1024 * 1024 };

struct expected {
    const wal_op_t *ops;
    size_t n;
};

static int compare(void *expected, const wal_op_t *op)
{
    struct expected *e = expected;
    assert_true(e->n-- > 0);
    const wal_op_t *wanted = e->ops++;
    assert_int_equal(op->op, wanted->op);
    assert_int_equal(op->key_size, wanted->key_size);
    assert_memory_equal(op->key, wanted->key, op->key_size + 1);
    assert_int_equal(op->value_size, wanted->value_size);
    if (op->op == WAL_OP_DEL) {
        assert_null(op->value);
    } else {
        assert_int_equal((uintptr_t)op->value % sizeof(uint64_t), 0);
        assert_memory_equal(op->value, wanted->value, op->value_size + 1);
    }
    return 0;
}

static void check_replay(struct fixture *x, const wal_op_t *ops, size_t n)
{
    struct expected e = {ops, n};
    assert_int_equal(wal_recover_bytes(&x->wal, &e, compare), 0);
    assert_int_equal(e.n, 0);
}

static void check_error(int rv, int number, const char *words)
{
    assert_int_equal(rv, -1);
    assert_int_equal(errno, number);
    if (strstr(persist_errmsg(), words) == NULL) {
        fail_msg("%s", persist_errmsg());
    }
}

static void compact(struct fixture *x)
{
    struct err_info info;
    assert_int_equal(compact_now(x->wal.wal_private, false, &info), 0);
    assert_int_equal(compact_chain_to(x->wal.wal_private),
                     wal_last_seq(&x->wal));
}

static bool has_new_identity(const char *dir)
{
    static struct identity id; /* large */
    assert_int_equal(identity_read(dir, &id, NULL), 0);
    return id.has_batches;
}

static void test_batch_of_any_bytes_survives_restart(void **state)
{
    const wal_op_t ops[] = {SET("a\0b", "first"),
                            SET("a", "\0\xff\0"),
                            {WAL_OP_MOD, "a\0b", 3, "\0last", 5},
                            SET("gone", "1"),
                            {WAL_OP_DEL, "gone", 4, NULL, 0},
                            SET("", "")};
    const wal_op_t compacted[] = {ops[5], ops[1], SET("a\0b", "\0last")};
    struct fixture *x = *state;
    persist_stats_t stats;
    fixture_open(x, 1);
    assert_int_equal(APPEND(x, ops), 0);
    assert_int_equal(wal_get_stats(&x->wal, &stats), 0);
    assert_int_equal(stats.durable_seq, 1);
    assert_int_equal(stats.write_ops, 1);
    assert_int_equal(stats.write_bytes, 29);
    fixture_reopen(x, 1);
    check_replay(x, ops, 6);
    compact(x);
    fixture_reopen(x, 1);
    check_replay(x, compacted, 3);
}

static void test_batch_of_strings_is_replayed_as_strings(void **state)
{
    const wal_op_t ops[] = {{WAL_OP_SET, "keyX", 3, "valueX", 5},
                            {WAL_OP_SET, NULL, 0, NULL, 0},
                            {WAL_OP_DEL, "old", 3, NULL, SIZE_MAX}};
    struct fixture *x = *state;
    fixture_open(x, 0);
    fixture_set(x, "old", "1");
    assert_int_equal(APPEND(x, ops), 0);
    fixture_recover(x);
    assert_int_equal(x->n_ops, 4);
    fixture_check_op(x, 1, WAL_OP_SET, "key", "value");
    fixture_check_op(x, 2, WAL_OP_SET, "", "");
    fixture_check_op(x, 3, WAL_OP_DEL, "old", NULL);
}

static void test_batch_zero_byte_in_a_replay_of_strings_fails(void **state)
{
    const wal_op_t ops[] = {SET("k\0", "v"), SET("k", "v\0")};
    struct fixture *x = *state;
    for (size_t i = 0; i < 2; i++) {
        temp_dir_remove_path(x->path);
        fixture_open(x, 0);
        assert_int_equal(wal_append_batch(&x->wal, &ops[i], 1), 0);
        for (int n = 0; n < 2; n++) { /* from the log, then from the base */
            check_error(wal_recover(&x->wal, x, fixture_apply), EINVAL,
                        "call wal_recover_bytes");
            assert_int_equal(x->n_ops, 0);
            check_replay(x, &ops[i], 1);
            compact(x);
        }
        (void)wal_destroy(&x->wal);
    }
}

static void test_batch_invalid_or_too_large_is_rejected(void **state)
{
    enum { OPS_MAX = 1000000 };
    /* The library must not read keys and values that it refuses. */
    static const struct {
        wal_op_t op;
        int number;
        const char *words;
    } cases[] = {
        {{9, "k", 1, "v", 1}, EINVAL, "unknown operation 9 (ops[2]"},
        {{WAL_OP_DEL, NULL, 1, NULL, 0}, EINVAL, "key is NULL"},
        {{WAL_OP_SET, "k", 1, NULL, 1}, EINVAL, "value is NULL"},
        {{WAL_OP_SET, "k", 65537, "v", 1}, EMSGSIZE, "key has 65537"},
        {{WAL_OP_SET, "k", 1, "v", SIZE_MAX}, EMSGSIZE, "limits are"},
        {{WAL_OP_SET, "k", 1, "", 0}, EMSGSIZE, "have 268435457 bytes"}};
    const wal_op_t half = {WAL_OP_SET, "", 0, "", 128 * MIB};
    struct fixture *x = *state;
    fixture_open(x, 1);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const wal_op_t ops[] = {half, half, cases[i].op};
        check_error(APPEND(x, ops), cases[i].number, cases[i].words);
    }
    check_error(wal_append_batch(&x->wal, &half, OPS_MAX + 1), EMSGSIZE,
                "the limit is 1000000");
    check_error(wal_append_batch(&x->wal, NULL, 1), EINVAL, "NULL");
    check_error(wal_append_batch(NULL, &half, 1), EINVAL, "NULL");
    check_error(wal_recover_bytes(&x->wal, x, NULL), EINVAL, "NULL");
    assert_int_equal(wal_append_batch(&x->wal, NULL, 0), 0);
    assert_int_equal(wal_last_seq(&x->wal), 0);
    assert_false(has_new_identity(x->path));
}

/* It exceeds a segment, and the memory of a compaction. */
static void test_batch_with_most_operations_is_compacted_at_once(void **state)
{
    enum { OPS_MAX = 1000000 };
    wal_op_t *ops = calloc(OPS_MAX, sizeof *ops);
    struct fixture *x = *state;
    assert_non_null(ops);
    for (size_t i = 0; i < OPS_MAX; i++) {
        ops[i] = (wal_op_t)SET("k", "early");
    }
    ops[OPS_MAX - 1] = (wal_op_t)SET("k", "last");
    fixture_open(x, 1);
    assert_int_equal(wal_append_batch(&x->wal, ops, OPS_MAX), 0);
    fixture_reopen(x, 1);
    assert_true(compact_is_due(x->wal.wal_private)); /* with one sequence */
    compact(x);
    assert_false(compact_is_due(x->wal.wal_private));
    check_replay(x, &ops[OPS_MAX - 1], 1);
    free(ops);
}

static void test_batch_first_one_changes_the_identity(void **state)
{
    const wal_op_t ops[] = {SET("k", "v")};
    struct fixture *x = *state;
    fixture_open(x, 1);
    fixture_set(x, "k", "v");
    compact(x);
    check_replay(x, ops, 1);
    assert_false(has_new_identity(x->path));
    assert_int_equal(APPEND(x, ops), 0);
    assert_true(has_new_identity(x->path));
    fixture_reopen(x, 1);
    assert_true(x->wal.wal_private->has_batches);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_batch_of_any_bytes_survives_restart),
        fixture_test(test_batch_of_strings_is_replayed_as_strings),
        fixture_test(test_batch_zero_byte_in_a_replay_of_strings_fails),
        fixture_test(test_batch_invalid_or_too_large_is_rejected),
        fixture_test(test_batch_with_most_operations_is_compacted_at_once),
        fixture_test(test_batch_first_one_changes_the_identity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
