/* The gateway's side of a link, with nodes whose frames the test writes. The
 * simulator tests it with real nodes. */
#ifndef TESTS_UNIT_GATEWAY_LOGIC_LINK_FIXTURE_H
#define TESTS_UNIT_GATEWAY_LOGIC_LINK_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/gateway/logic/gateway_fixture.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#define FOLDED "folded" /* for take_requests: counts LINK_TRANSACTION */

enum { FOLLOWS = LINK_READY | LINK_TRUSTED, LEADS = FOLLOWS | LINK_LEADS };

static struct buffer received;         /* by the gateway, from all nodes */
static uint64_t cluster, cluster_name; /* in each status */

static inline int set_up(void **state)
{
    (void)state;
    cluster = 42;
    cluster_name = 7;
    open_gateway();
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    buffer_close(&received);
    return close_gateway() ? 0 : -1;
}

static inline void put(unsigned node, struct link_head head, struct bytes body)
{
    size_t from = buffer_size(&received);
    uint8_t encoded[LINK_DOWN_BYTES];

    head.small = (uint32_t)body.size;
    link_encode_down(&head, encoded);
    buffer_append(&received, encoded, sizeof encoded);
    buffer_append(&received, body.data, body.size);
    gateway_node_input(gateway, node,
                       bytes_after(buffer_bytes(&received), from));
    gateway_check_flush(gateway);
}

/* members: addresses, each followed by a space. */
static inline void put_status_with(unsigned node, uint8_t flags, uint64_t term,
                                   const char *members)
{
    uint8_t body[64];
    struct byte_writer w = byte_writer(body, sizeof body);

    if (!gateway->nodes[node].has_options) {
        put(node, (struct link_head){.kind = LINK_OPTIONS}, bytes_of(""));
    }
    byte_put_u64(&w, cluster);
    byte_put_u64(&w, cluster_name);
    for (; *members != '\0'; members++) {
        byte_put_u8(&w, *members != ' ' ? (uint8_t)*members : 0);
    }
    put(node,
        (struct link_head){.kind = LINK_STATUS,
                           .flags = flags | LINK_MARK,
                           .client = term,
                           .number = 1 << 20},
        (struct bytes){body, (size_t)(w.at - body)});
}

static inline void put_status(unsigned node, uint8_t flags, uint64_t term)
{
    put_status_with(node, flags, term, "");
}

static inline unsigned active(void)
{
    assert_non_null(gateway->choice.active);
    return (unsigned)(gateway->choice.active - gateway->nodes);
}

static inline void put_to(const struct caller *c, enum link_down_kind kind,
                          const char *text)
{
    put(active(),
        (struct link_head){.kind = (uint8_t)kind,
                           .client = c->attachment.by_id.hash,
                           .number = 1},
        bytes_of(text));
}

static inline void put_changed(const char *reply)
{
    put(active(), (struct link_head){.kind = LINK_CHANGED}, bytes_of(reply));
}

static inline void put_stored(uint16_t slot, uint64_t sequence,
                              const char *reply)
{
    put(active(),
        (struct link_head){
            .kind = LINK_STORED, .client = slot, .number = sequence},
        bytes_of(reply));
}

/* Consume these frames. Returns the number of requests with this command.
 * Pieces are confirmed, and their bytes appended to `joined`. */
static inline unsigned take_frames(struct buffer *frames, const char *command,
                                   struct buffer *joined)
{
    const struct bytes *argv;
    struct resp_parser parser;
    unsigned n = 0;
    uint32_t argc;
    size_t used;

    resp_parser_init(&parser, &resp_client_limits);
    while (buffer_size(frames) > 0) {
        struct link_head taken = {.kind = LINK_PIECE_TAKEN};
        uint8_t kind;

        assert_int_equal(resp_parse(&parser, buffer_data(frames),
                                    buffer_size(frames), &used, &argc, &argv),
                         RESP_REQUEST);
        kind = link_decode_up(argv[0].data).kind;
        n += kind == LINK_REQUEST && bytes_is(argv[1], command);
        n += kind == LINK_TRANSACTION && strcmp(command, FOLDED) == 0;
        if (kind == LINK_PIECE_UP) {
            buffer_append(joined, argv[1].data, argv[1].size);
            taken.number = argv[1].size;
        }
        buffer_consume(frames, used);
        if (taken.number > 0) {
            put(active(), taken, bytes_of(""));
        }
    }
    resp_parser_close(&parser);
    return n;
}

/* Consume the frames for the active node. Returns the number of requests with
 * this command. At most one client may send pieces. */
static inline unsigned take_requests(const char *command)
{
    struct buffer joined = {0};
    unsigned n =
        take_frames(gateway_node_output(gateway, active()), command, &joined);

    n += take_frames(&joined, command, NULL);
    buffer_close(&joined);
    return n;
}

/* The whole output of a client is `want`. Consumes it. */
static inline void expect(struct caller *c, const char *want)
{
    struct buffer *output = caller_output(c);

    buffer_append(output, "", 1);
    assert_string_equal((const char *)buffer_data(output), want);
    buffer_clear(output);
}

/* The client has sent a transaction. Node 1 takes over, and has its reply. */
static inline void recover(const char *reply)
{
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_status(1, LEADS, 2);
    put_stored(0, 1, reply);
    put_changed("+OK\r\n");
}

#endif
