/* The compressed form of messages: its layout, when it is made, and which bytes
 * are refused. */
#include "tests/lib/golden.h"

#include "node/wire/compressed.h"
#include "util/block.h"

enum { RAW_SIZE_AT = 1, HEAD_SIZE_AT = 5, GOLDEN_RAW_SIZE = 103 };

static const char golden[] = "compressed-v1-entries";
static struct err_info info;

static void test_compressed_entries_are_version_1(void **state)
{
    struct wire_message m = {.type = WIRE_APPEND_ENTRIES};
    struct raft_append_entries *ae = &m.as.raft.append_entries;
    struct compressed_body body = {.raw_size = GOLDEN_RAW_SIZE};
    struct bytes message;
    struct wire_frame f;
    void *plain;
    (void)state;
    message.data = golden_read(__FILE__, golden, &message.size);
    assert_true(compressed_is(message));
    assert_true((int)WIRE_TYPE_MAX < (int)COMPRESSED_MAGIC);
    assert_int_equal(compressed_expand(message, &plain, &info), 0);
    assert_int_equal(wire_decode(2, plain, block_size(plain), &m, &info), 0);
    assert_int_equal(ae->prev_log_index, 10);
    assert_int_equal(ae->entries[0].buf.len, 100);
    assert_int_equal(((const char *)ae->entries[0].buf.base)[50], 'a');

    /* Releases of LZ4 may make different blocks, so only the head is fixed. */
    wire_encode(&m, &f);
    compressed_attach(&f, &body);
    assert_memory_equal(f.head, message.data, f.head_size);
    assert_int_equal(compressed_plain_size(&f), block_size(plain));
    wire_message_clear(&m);
    block_unref(plain);
}

static void expect_refusal(const uint8_t *data, size_t size, const char *text)
{
    void *plain = NULL;
    assert_int_equal(
        compressed_expand((struct bytes){data, size}, &plain, &info),
        ERR_PROTOCOL);
    assert_non_null(strstr(info.message, text));
    assert_null(plain);
    assert_int_equal(block_bytes_in_use(), 0);
}

static void set_raw_size(uint8_t *message, uint32_t size)
{
    struct byte_writer w = byte_writer(message + RAW_SIZE_AT, 4);
    byte_put_u32(&w, size);
}

static void test_compressed_damaged_message_is_rejected(void **state)
{
    static const uint32_t sizes[] = {0, GOLDEN_RAW_SIZE - 1,
                                     GOLDEN_RAW_SIZE + 1, COMPRESSED_RAW_MAX};
    uint8_t copy[128] = {0};
    size_t size;
    const uint8_t *data = golden_read(__FILE__, golden, &size);
    (void)state;
    memcpy(copy, data, size);
    for (size_t n = 0; n < size; n++) {
        expect_refusal(copy, n, "compressed message");
    }
    expect_refusal(copy, size + 1, "is damaged");
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        set_raw_size(copy, sizes[i]);
        expect_refusal(copy, size, "is damaged");
    }
    copy[HEAD_SIZE_AT] = UINT8_MAX;
    expect_refusal(copy, size, "malformed head");
}

/* Its block is valid, so only the limit refuses it. */
static void test_compressed_oversized_message_is_rejected(void **state)
{
    static uint8_t raw[COMPRESSED_RAW_MAX + 1], message[COMPRESSED_RAW_MAX];
    size_t size = lz4_block_compress(raw, sizeof raw, sizeof raw / 2,
                                     message + COMPRESSED_PREFIX_SIZE);
    (void)state;
    assert_true(size > 0);
    message[0] = COMPRESSED_MAGIC;
    set_raw_size(message, sizeof raw);
    expect_refusal(message, COMPRESSED_PREFIX_SIZE + size,
                   "claims 1048577 bytes; the limit is 1048576");
}

static void test_compressed_small_or_large_body_is_not_due(void **state)
{
    struct lz4_policy policy = {0};
    (void)state;
    assert_false(compressed_is_due(&policy, COMPRESSED_RAW_MIN - 1));
    assert_true(compressed_is_due(&policy, COMPRESSED_RAW_MIN));
    assert_true(compressed_is_due(&policy, COMPRESSED_RAW_MAX));
    assert_false(compressed_is_due(&policy, COMPRESSED_RAW_MAX + 1));
}

static void test_compressed_random_bytes_are_rarely_tried(void **state)
{
    struct lz4_policy policy = {0};
    struct compressed_body body;
    uint8_t raw[4096] = {0}; /* the zeros at its end save too little */
    uint64_t random = 1;
    unsigned n_tries = 0;
    (void)state;
    for (size_t i = 0; i < sizeof raw - sizeof raw / 16; i++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        raw[i] = (uint8_t)(random >> 56);
    }
    for (unsigned i = 0; i < 1000; i++) {
        if (compressed_is_due(&policy, sizeof raw)) {
            assert_false(compressed_make(
                &policy, (struct bytes){raw, sizeof raw}, &body));
            n_tries++;
        }
    }
    assert_in_range(n_tries, 10, 30);
    assert_int_equal(block_bytes_in_use(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_compressed_entries_are_version_1),
        cmocka_unit_test(test_compressed_damaged_message_is_rejected),
        cmocka_unit_test(test_compressed_oversized_message_is_rejected),
        cmocka_unit_test(test_compressed_small_or_large_body_is_not_due),
        cmocka_unit_test(test_compressed_random_bytes_are_rarely_tried),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
