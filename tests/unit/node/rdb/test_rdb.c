/* Strings of RDB files: lengths, compression, and damage to a DUMP value. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include <string.h>

#include "util/err.h"
#include "node/rdb/rdb.h"

static void test_rdb_checksum_is_that_of_redis(void **state)
{
    uint64_t crc = rdb_checksum(0, "1234", 4);

    (void)state;
    assert_true(rdb_checksum(crc, "56789", 5) == UINT64_C(0xe9c6d914c4b8d9ca));
    assert_true(rdb_checksum(0, "123456789", 9) ==
                UINT64_C(0xe9c6d914c4b8d9ca));
}

static void test_rdb_checksum_is_the_same_byte_by_byte(void **state)
{
    uint8_t data[100];
    uint64_t crc = 0;

    (void)state;
    for (size_t i = 0; i < sizeof data; i++) {
        data[i] = (uint8_t)(i * 151 + 7);
        crc = rdb_checksum(crc, data + i, 1);
        assert_true(rdb_checksum(0, data, i + 1) == crc);
    }
}

static void expect_length(const void *data, size_t size, uint64_t want)
{
    struct byte_reader r = byte_reader(data, size);
    int encoding;

    assert_true(rdb_get_length(&r, &encoding) == want);
    assert_int_equal(encoding, RDB_PLAIN);
    assert_false(r.failed);
    assert_int_equal(byte_left(&r), 0);
}

static void test_rdb_lengths_have_four_forms(void **state)
{
    struct byte_reader r = byte_reader("\x82", 1);
    int encoding;

    (void)state;
    expect_length("\x3f", 1, 63);
    expect_length("\x41\x02", 2, 258);
    expect_length("\x80\x01\x02\x03\x04", 5, 0x01020304);
    expect_length("\x81\0\0\0\x01\0\0\0\x02", 9, UINT64_C(0x100000002));
    (void)rdb_get_length(&r, &encoding);
    assert_true(r.failed);
}

static void test_rdb_lzf_decodes_to_the_exact_size(void **state)
{
    /* "ab", then 6 bytes from 2 bytes before */
    static const uint8_t data[] = {1, 'a', 'b', 0x80, 1};
    static const uint8_t before_start[] = {0, 'a', 0x20, 1};
    uint8_t out[9];

    (void)state;
    assert_true(rdb_decode_lzf(data, sizeof data, out, 8));
    assert_memory_equal(out, "abababab", 8);
    assert_false(rdb_decode_lzf(data, sizeof data, out, 7));
    assert_false(rdb_decode_lzf(data, sizeof data, out, 9));
    assert_false(rdb_decode_lzf(data, sizeof data - 1, out, 8));
    assert_false(rdb_decode_lzf(before_start, sizeof before_start, out, 4));
}

static void test_rdb_dump_survives_a_round_trip(void **state)
{
    static uint8_t dump[RDB_DUMP_HEAD_MAX + 100 + RDB_DUMP_TAIL];
    uint8_t tail[RDB_DUMP_TAIL];
    struct rdb_dump out;

    (void)state;
    for (size_t size = 0; size <= 100; size += 50) {
        uint8_t value[100];
        struct bytes whole = {dump, 0};
        size_t head;
        memset(value, 'x', sizeof value);
        head = rdb_frame_dump((struct bytes){value, size}, dump, tail);
        memcpy(dump + head, value, size);
        memcpy(dump + head + size, tail, sizeof tail);
        whole.size = head + size + sizeof tail;
        assert_int_equal(rdb_read_dump(whole, &out), 0);
        assert_int_equal(out.data.size, size);
        assert_int_equal(out.size, size);
        for (size_t i = 0; i < whole.size; i++) {
            dump[i] ^= 1;
            assert_int_equal(rdb_read_dump(whole, &out), ERR_CORRUPT);
            dump[i] ^= 1;
        }
        for (size_t cut = 0; cut < whole.size; cut++) {
            struct bytes part = {dump, cut};
            assert_int_equal(rdb_read_dump(part, &out), ERR_CORRUPT);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rdb_checksum_is_that_of_redis),
        cmocka_unit_test(test_rdb_checksum_is_the_same_byte_by_byte),
        cmocka_unit_test(test_rdb_lengths_have_four_forms),
        cmocka_unit_test(test_rdb_lzf_decodes_to_the_exact_size),
        cmocka_unit_test(test_rdb_dump_survives_a_round_trip),
    };
    return cmocka_run_group_tests_name("rdb", tests, NULL, NULL);
}
