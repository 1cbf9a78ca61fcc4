/* BITOP on values that end before, at and after the end of a vector. */
#include "tests/unit/node/command/command_fixture.h"

enum { SIZE_MAX_BYTES = 150 };

/* Bit 2a + b of `truth` is the result for the bits a and b. */
static const struct {
    const char *line;
    unsigned truth;
} operations[] = {{"BITOP AND to a b", 8},   {"BITOP OR to a b", 14},
                  {"BITOP XOR to a b", 6},   {"BITOP ONE to a b", 6},
                  {"BITOP DIFF to a b", 4},  {"BITOP DIFF1 to a b", 2},
                  {"BITOP ANDOR to a b", 8}, {"BITOP NOT to a", 3}};

static void fill(struct fixture *f, const char *key, uint8_t *data, size_t size)
{
    const struct bytes argv[] = {bytes_of("SET"), bytes_of(key), {data, size}};

    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)((i + size) * (uint8_t)key[0] * 37 >> 2);
    }
    run_args(f, 3, argv);
}

static void check_sizes(struct fixture *f, size_t a_size, size_t b_size)
{
    uint8_t a[SIZE_MAX_BYTES] = {0}, b[SIZE_MAX_BYTES] = {0};

    fill(f, "a", a, a_size);
    fill(f, "b", b, b_size);
    for (size_t k = 0; k < sizeof operations / sizeof *operations; k++) {
        unsigned truth = operations[k].truth;
        struct bytes to;

        run(f, operations[k].line);
        to = store_item_value(store_get(f->env.store, 0, bytes_of("to")));
        assert_int_equal(to.size,
                         truth == 3 || a_size > b_size ? a_size : b_size);
        for (size_t i = 0; i < to.size * 8; i++) {
            unsigned row = 2 * ((unsigned)a[i / 8] >> i % 8 & 1) +
                           ((unsigned)b[i / 8] >> i % 8 & 1);

            assert_int_equal(to.data[i / 8] >> i % 8 & 1, truth >> row & 1);
        }
    }
}

static void test_bits_operation_on_any_sizes_succeeds(void **state)
{
    use_level(*state, LEVEL_6);
    for (size_t size = 1; size <= SIZE_MAX_BYTES; size++) {
        check_sizes(*state, size, size);
        check_sizes(*state, size, SIZE_MAX_BYTES - size);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_bits_operation_on_any_sizes_succeeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
