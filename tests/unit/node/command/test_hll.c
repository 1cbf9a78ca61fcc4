/* HyperLogLog: the changes without decoding, and the counts that reads keep,
 * against decoding and encoding all registers. */
#include "tests/unit/node/command/command_fixture.h"

#include "node/command/hll.h"

enum { LINE_MAX_BYTES = 64 };

static struct bytes stored(struct fixture *f, const char *key)
{
    return store_item_value(store_get(f->env.store, 0, bytes_of(key)));
}

static void set(struct fixture *f, const char *key, struct bytes value)
{
    const struct bytes argv[] = {bytes_of("SET"), bytes_of(key), value};

    run_args(f, 3, argv);
}

static void check_add(struct fixture *f, unsigned number)
{
    uint8_t out[HLL_DENSE_SIZE];
    char line[LINE_MAX_BYTES];
    struct bytes want = stored(f, "h");
    struct hll h = {{0}, false};
    bool changes;

    (void)snprintf(line, sizeof line, "PFADD h %u", number);
    assert_true(hll_merge(&h, want));
    changes = hll_add(&h, bytes_of(line + strlen("PFADD h ")));
    want = changes
               ? hll_encode(&h, out)
               : (struct bytes){memcpy(out, want.data, want.size), want.size};
    f->env.n_work = 0;
    check(f, line, changes ? ":1\r\n" : ":0\r\n");
    assert_int_equal(bytes_compare(stored(f, "h"), want), 0);
    assert_int_equal(f->env.n_work, changes || !h.is_dense ? 256 : 0);
}

static void test_hll_add_from_sparse_to_dense_equals_encoding(void **state)
{
    struct fixture *f = *state;

    use_level(f, LEVEL_4);
    check(f, "PFADD h", ":1\r\n");
    for (unsigned i = 0; i < 3000; i++) {
        check_add(f, i % 7 == 6 ? i / 2 : i);
    }
    assert_true(hll_is_dense(stored(f, "h")));
}

/* Redis can leave runs that hll_encode would join, and a cached count. */
static void test_hll_add_to_foreign_runs_equals_encoding(void **state)
{
    static const char *const runs[] = {
        "\\x00\\x7f\\xfe", "\\x80\\x80\\x7f\\xfd", "\\x40\\x01\\x80\\x7f\\xfc",
        "\\x83\\x80\\x7f\\xfa"};
    struct fixture *f = *state;
    char line[2 * LINE_MAX_BYTES];

    use_level(f, LEVEL_4);
    for (size_t i = 0; i < sizeof runs / sizeof *runs; i++) {
        check(f, "SET h \"HYLL\\x01abc\\x07\"", OK);
        (void)snprintf(line, sizeof line, "SETRANGE h 16 \"%s\"", runs[i]);
        run(f, line);
        check_add(f, 1);
    }
    run(f, "APPEND h @");
    check_refused(f, "PFADD h 1", "-INVALIDOBJ");
}

static void test_hll_dense_registers_survive_encoding(void **state)
{
    uint8_t out[HLL_DENSE_SIZE];
    struct hll h = {{0}, true}, copy = {{0}, false};

    (void)state;
    for (size_t i = 0; i < HLL_REGISTERS; i++) {
        h.registers[i] = (uint8_t)(i % 67 % 64);
        copy.registers[i] = (uint8_t)(i % 5);
    }
    assert_true(hll_merge(&copy, hll_encode(&h, out)));
    for (size_t i = 0; i < HLL_REGISTERS; i++) {
        assert_int_equal(copy.registers[i],
                         h.registers[i] > i % 5 ? h.registers[i] : i % 5);
    }
}

/* The first read may keep the count, and the second one then uses it. */
static void check_count(struct fixture *f, const char *want)
{
    for (int i = 0; i < 3; i++) {
        f->env.is_unlogged = i < 2;
        f->env.n_work = 0;
        check(f, "PFCOUNT h", want);
        assert_int_equal(f->env.n_work, 512);
    }
}

static void test_hll_count_after_any_change_is_new(void **state)
{
    struct fixture *f = *state;

    use_level(f, LEVEL_4);
    run(f, "PFADD h a b");
    check_count(f, ":2\r\n");
    run(f, "PFDEBUG TODENSE h");
    check_count(f, ":2\r\n");
    store_trial_begin(f->env.store);
    run(f, "PFADD h c");
    check_count(f, ":3\r\n");
    assert_int_equal(store_trial_undo(f->env.store), 0);
    check_count(f, ":2\r\n");
    run(f, "SETRANGE h 12303 \"\\x04\"");
    check_count(f, ":3\r\n");
    run(f, "PFADD other a");
    set(f, "h", stored(f, "other"));
    check_count(f, ":1\r\n");
    run(f, "APPEND h x");
    f->env.is_unlogged = true;
    check_refused(f, "PFCOUNT h", "-INVALIDOBJ");
    check_refused(f, "PFCOUNT h", "-INVALIDOBJ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_hll_add_from_sparse_to_dense_equals_encoding),
        TEST(test_hll_add_to_foreign_runs_equals_encoding),
        cmocka_unit_test(test_hll_dense_registers_survive_encoding),
        TEST(test_hll_count_after_any_change_is_new),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
