/* XXH3 against its published values, at once and in pieces; checksum_open. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "util/checksum.h"
#include "util/err.h"

/* The xxHash specification's value for an empty input with seed 0; any other
 * algorithm or a wrong seed order fails here. */
static void test_checksum_of_empty_input_equals_published_value(void **state)
{
    struct checksum128 c = checksum128("", 0, 0);

    (void)state;
    assert_true(checksum("", 0, 0) == UINT64_C(0x2d06800538d394c2));
    assert_true(c.high == UINT64_C(0x99aa06d3014798d8));
    assert_true(c.low == UINT64_C(0x6001c324468d497f));
}

static void fill(uint8_t *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)(i * 31 + 7);
    }
}

static void test_checksum_with_any_bit_flipped_differs(void **state)
{
    uint8_t data[300];
    uint64_t expected;

    (void)state;
    fill(data, sizeof data);
    expected = checksum(data, sizeof data, 5);
    for (size_t bit = 0; bit < sizeof data * 8; bit++) {
        data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        assert_true(checksum(data, sizeof data, 5) != expected);
        data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    assert_true(checksum(data, sizeof data, 6) != expected);
}

static void test_checksum_stream_in_any_pieces_equals_whole(void **state)
{
    uint8_t data[2000];

    (void)state;
    fill(data, sizeof data);
    for (size_t step = 1; step < sizeof data; step += 97) {
        struct checksum_stream *s = checksum_stream_new(11);
        struct checksum128 whole = checksum128(data, sizeof data, 11);
        struct checksum128 got;

        assert_non_null(s);
        checksum_stream_add(s, NULL, 0);
        for (size_t at = 0; at < sizeof data; at += step) {
            size_t left = sizeof data - at;
            checksum_stream_add(s, data + at, left < step ? left : step);
        }
        got = checksum_stream_128(s);
        assert_true(got.low == whole.low && got.high == whole.high);
        checksum_stream_free(s);
    }
    checksum_stream_free(NULL);
}

/* A stream never uses the variants for wide vectors. */
static void test_checksum_of_any_size_equals_stream(void **state)
{
    uint8_t data[4200];

    (void)state;
    fill(data, sizeof data);
    for (size_t size = 0; size < sizeof data; size++) {
        uint64_t seed = size % 3 * UINT64_C(0x7e3779b97f4a7c15);
        struct checksum_stream *s = checksum_stream_new(seed);

        assert_non_null(s);
        checksum_stream_add(s, data + 1, size);
        assert_true(checksum_stream_64(s) == checksum(data + 1, size, seed));
        assert_true(checksum128_equal(checksum_stream_128(s),
                                      checksum128(data + 1, size, seed)));
        checksum_stream_free(s);
    }
}

static void test_checksum_open_checks_each_byte(void **state)
{
    uint8_t data[8 + 4 + 3 + 8] = "CKVtest\n";
    struct byte_writer w = byte_writer(data + 8, sizeof data - 8);
    struct byte_reader r;

    (void)state;
    byte_put_u32(&w, 2);
    byte_put(&w, "abc", 3);
    byte_put_u64(&w, checksum(data, sizeof data - 8, 5));
    assert_int_equal(checksum_open(data, sizeof data, data, 2, 5, &r), 0);
    assert_int_equal(byte_left(&r), 3);
    assert_memory_equal(r.at, "abc", 3);
    assert_int_equal(checksum_open(data, sizeof data, data, 1, 5, &r),
                     ERR_VERSION);
    assert_int_equal(checksum_open(data, sizeof data, data, 3, 5, &r),
                     ERR_CORRUPT);
    assert_int_equal(checksum_open(data, sizeof data, data, 2, 6, &r),
                     ERR_CORRUPT);
    for (size_t size = 0; size < sizeof data; size++) {
        assert_int_equal(checksum_open(data, size, data, 2, 5, &r),
                         ERR_CORRUPT);
    }
    for (size_t i = 0; i < sizeof data; i++) {
        data[i] ^= 1;
        assert_int_equal(
            checksum_open(data, sizeof data, "CKVtest\n", 2, 5, &r),
            ERR_CORRUPT);
        data[i] ^= 1;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_checksum_of_empty_input_equals_published_value),
        cmocka_unit_test(test_checksum_with_any_bit_flipped_differs),
        cmocka_unit_test(test_checksum_stream_in_any_pieces_equals_whole),
        cmocka_unit_test(test_checksum_of_any_size_equals_stream),
        cmocka_unit_test(test_checksum_open_checks_each_byte),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
