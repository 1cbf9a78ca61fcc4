/* Hello and welcome: round trip, damage and versions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "node/wire/handshake.h"
#include "tests/lib/golden.h"

static struct handshake_node node(uint64_t id)
{
    struct handshake_node n;

    memset(&n, 0, sizeof n);
    memset(n.cluster_id, 0xc1, sizeof n.cluster_id);
    memset(n.instance, (int)id, sizeof n.instance);
    n.id = id;
    n.configuration = 7;
    n.run = 8;
    n.name = 9;
    n.restored_ms = 10;
    n.term = 11;
    n.started_ms = 16;
    n.leads = true;
    n.settled = 12;
    n.founders = (struct founders){13, 2, {14, 15}};
    n.levels = (struct handshake_levels){5, 4};
    strcpy(n.client_address, "host:1");
    strcpy(n.peer_address, "host:2");
    return n;
}

static struct hello sample_hello(void)
{
    struct hello h;

    memset(&h, 0, sizeof h);
    h.from = node(2);
    h.to = 1;
    h.lane = WIRE_LANE_BULK;
    return h;
}

static void test_handshake_hello_round_trips(void **state)
{
    struct hello h = sample_hello(), out;
    uint8_t data[HANDSHAKE_MAX];
    size_t used;
    size_t size = hello_encode(&h, data);

    (void)state;
    assert_int_equal(hello_decode(data, size, &out, &used, NULL), 0);
    assert_int_equal(used, size);
    assert_int_equal(out.from.id, 2);
    assert_int_equal(out.to, 1);
    assert_int_equal(out.lane, WIRE_LANE_BULK);
    assert_memory_equal(out.from.cluster_id, h.from.cluster_id, 16);
    assert_memory_equal(out.from.instance, h.from.instance, 16);
    assert_int_equal(out.from.configuration, 7);
    assert_string_equal(out.from.client_address, "host:1");
    assert_string_equal(out.from.peer_address, "host:2");
    assert_int_equal(out.from.settled, 12);
    assert_int_equal(out.from.founders.ids[1], 15);
    assert_true(out.from.leads);
    assert_int_equal(out.from.levels.supported, 5);
    assert_int_equal(out.from.levels.allowed, 4);
}

static void test_handshake_longest_texts_fit(void **state)
{
    struct welcome w, out;
    uint8_t data[HANDSHAKE_MAX];
    size_t used;

    (void)state;
    memset(&w, 0, sizeof w);
    w.from = node(1);
    memset(w.from.client_address, 'a', ADDRESS_TEXT_MAX);
    memset(w.from.peer_address, 'b', ADDRESS_TEXT_MAX);
    memset(w.text, 'c', HANDSHAKE_TEXT_MAX);
    w.from.founders.n = CLUSTER_MEMBERS_MAX;
    w.reason = HANDSHAKE_INSTANCE;
    assert_int_equal(
        welcome_decode(data, welcome_encode(&w, data), &out, &used, NULL), 0);
    assert_string_equal(out.text, w.text);
    assert_string_equal(out.from.peer_address, w.from.peer_address);
    assert_int_equal(out.reason, HANDSHAKE_INSTANCE);
}

static void test_handshake_partial_message_waits_for_more(void **state)
{
    struct hello h = sample_hello(), out;
    uint8_t data[HANDSHAKE_MAX];
    size_t size = hello_encode(&h, data);
    size_t used;

    (void)state;
    for (size_t n = 0; n < size; n++) {
        assert_int_equal(hello_decode(data, n, &out, &used, NULL), ERR_AGAIN);
    }
}

static void test_handshake_with_a_flipped_bit_is_rejected(void **state)
{
    struct hello h = sample_hello(), out;
    uint8_t data[HANDSHAKE_MAX];
    size_t size = hello_encode(&h, data);
    size_t used;

    (void)state;
    for (size_t bit = 0; bit < 8 * size; bit++) {
        int rc;

        if (bit / 8 >= 12 && bit / 8 < 16) {
            continue; /* reserved: a later version may use it */
        }
        data[bit / 8] = (uint8_t)(data[bit / 8] ^ (1U << (bit % 8)));
        rc = hello_decode(data, size, &out, &used, NULL);
        assert_true(rc == ERR_PROTOCOL || rc == ERR_VERSION || rc == ERR_AGAIN);
        data[bit / 8] = (uint8_t)(data[bit / 8] ^ (1U << (bit % 8)));
    }
}

static void test_handshake_other_version_is_reported(void **state)
{
    struct welcome w, out;
    uint8_t data[HANDSHAKE_MAX];
    struct err_info info;
    size_t used;
    size_t size;

    (void)state;
    memset(&w, 0, sizeof w);
    w.from = node(1);
    size = welcome_encode(&w, data);
    data[8] = 9;
    assert_int_equal(welcome_decode(data, size, &out, &used, &info),
                     ERR_VERSION);
    assert_non_null(strstr(info.message, "version 9"));
}

static void test_handshake_redis_client_is_rejected(void **state)
{
    struct hello out;
    size_t used;

    (void)state;
    assert_int_equal(
        hello_decode((const uint8_t *)"*1\r\n", 4, &out, &used, NULL),
        ERR_PROTOCOL);
}

static void test_handshake_golden_messages_are_version_4(void **state)
{
    struct hello h = sample_hello();
    struct welcome w;
    uint8_t data[HANDSHAKE_MAX];

    (void)state;
    golden_check(__FILE__, "frame-v4-hello", data, hello_encode(&h, data));
    memset(&w, 0, sizeof w);
    w.from = node(1);
    w.reason = HANDSHAKE_UNKNOWN;
    strcpy(w.text, "no member");
    golden_check(__FILE__, "frame-v4-welcome", data, welcome_encode(&w, data));
}

static void test_handshake_version_3_is_rejected(void **state)
{
    struct welcome w;
    struct hello h;
    size_t size, used;
    const uint8_t *old = golden_read(__FILE__, "frame-v3-hello", &size);

    (void)state;
    assert_int_equal(hello_decode(old, size, &h, &used, NULL), ERR_VERSION);
    old = golden_read(__FILE__, "frame-v3-welcome", &size);
    assert_int_equal(welcome_decode(old, size, &w, &used, NULL), ERR_VERSION);
}

static void test_handshake_version_2_is_rejected(void **state)
{
    struct hello h;
    size_t size, used;
    const uint8_t *old = golden_read(__FILE__, "frame-v2-hello", &size);

    (void)state;
    assert_int_equal(hello_decode(old, size, &h, &used, NULL), ERR_VERSION);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_handshake_hello_round_trips),
        cmocka_unit_test(test_handshake_longest_texts_fit),
        cmocka_unit_test(test_handshake_partial_message_waits_for_more),
        cmocka_unit_test(test_handshake_with_a_flipped_bit_is_rejected),
        cmocka_unit_test(test_handshake_other_version_is_reported),
        cmocka_unit_test(test_handshake_redis_client_is_rejected),
        cmocka_unit_test(test_handshake_golden_messages_are_version_4),
        cmocka_unit_test(test_handshake_version_3_is_rejected),
        cmocka_unit_test(test_handshake_version_2_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
