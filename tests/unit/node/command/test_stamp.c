/* The sessions of gateways, through entries as every node applies them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/command/proposal.h"
#include "node/resp/resp.h"
#include "tests/lib/golden.h"
#include "util/block.h"

static struct store *store;
static uint64_t now_ms;

static int set_up(void **state)
{
    (void)state;
    now_ms = 1000;
    return store_new(&store);
}

static int tear_down(void **state)
{
    (void)state;
    store_free(store);
    return 0;
}

/* Encode, decode and apply a proposal, whose reply must begin like this. */
static void apply(struct proposal p, const char *expected)
{
    struct command_env env = {.store = store, .now_ms = now_ms};
    struct buffer reply = {0};
    struct proposal decoded;
    uint32_t size;
    void *block;

    p.level = LEVEL_4;
    block = proposal_encode(&p, &size);
    assert_int_equal(proposal_decode_entry(block, size, &decoded), 0);
    proposal_run(&decoded, &env, &reply);
    assert_true(bytes_starts(buffer_bytes(&reply), bytes_of(expected)));
    proposal_clear(&decoded);
    block_unref(block);
    buffer_close(&reply);
}

static void change(uint64_t session, uint32_t epoch, struct stamp_change what,
                   const char *expected)
{
    apply((struct proposal){.kind = PROPOSAL_SESSION,
                            .stamp = {session, 100, epoch, 0, 0},
                            .change = what},
          expected);
}

static void open_as(uint64_t session, const char *user, const char *expected)
{
    change(session, 1, (struct stamp_change){STAMP_OPEN, bytes_of(user)},
           expected);
}

static void increment(uint32_t epoch, uint16_t slot, const char *expected)
{
    apply((struct proposal){.kind = PROPOSAL_COMMAND,
                            .stamp = {7, 1, epoch, slot, 0},
                            .code = COMMAND_CODE_INCR,
                            .argc = 2,
                            .argv = (struct bytes[]){bytes_of("INCR"),
                                                     bytes_of("k")}},
          expected);
}

static void test_stamp_of_an_old_epoch_is_rejected(void **state)
{
    const struct stamp_change keep_slot_1 = {STAMP_RENEW, bytes_of("\2")};
    struct bytes reply;
    uint64_t sequence;

    (void)state;
    open_as(7, "app", "+OK");
    increment(1, 0, ":1");
    increment(1, 1, ":2");
    change(7, 2, keep_slot_1, "+OK");
    increment(1, 2, "-CLUSTERDOWN");
    change(7, 1, keep_slot_1, "-CLUSTERDOWN");
    assert_false(stamp_find(store, 7, 0, &sequence, &reply));
    assert_true(stamp_find(store, 7, 1, &sequence, &reply));
    assert_true(sequence == 1 && bytes_is(reply, ":2\r\n"));
    increment(2, 2, ":3");
}

static void test_stamp_session_of_a_dead_gateway_expires(void **state)
{
    size_t n;

    (void)state;
    open_as(7, "app", "+OK");
    now_ms += STAMP_KEEP_MS - 1;
    increment(1, 0, ":1");
    now_ms++;
    increment(1, 1, "-CLUSTERDOWN");
    change(7, 2, (struct stamp_change){.kind = STAMP_RENEW}, "-CLUSTERDOWN");
    assert_int_equal(store_expire(store, now_ms, 100, &n), 0);
    assert_false(stamp_any(store));
    assert_int_equal(stamp_memory(store), 0);
}

static void test_stamp_sessions_above_the_limit_are_rejected(void **state)
{
    (void)state;
    for (uint64_t session = 1; session <= STAMP_USER_SESSIONS_MAX; session++) {
        open_as(session, "app", "+OK");
    }
    open_as(UINT64_MAX, "app", "-BUSY");
    open_as(UINT64_MAX, "other", "+OK");
}

/* ---- golden files ---- */

/* Compare the entry with its file, and apply it. */
static void apply_golden(const char *name, struct proposal p,
                         const char *expected)
{
    uint32_t size;
    void *block;

    p.level = LEVEL_4;
    p.origin = 3;
    p.request_id = 7;
    p.clock_ms = now_ms;
    block = proposal_encode(&p, &size);
    golden_check(__FILE__, name, block, size);
    block_unref(block);
    apply(p, expected);
}

/* store_visit_cb */
static bool print_item(void *out, struct store_item *item)
{
    resp_bulk(out, store_item_key(item).data, store_item_key(item).size);
    resp_bulk(out, store_item_value(item).data, store_item_value(item).size);
    resp_integer(out, (int64_t)store_item_expire_ms(item));
    return true;
}

/* Snapshots and state hashes have the items, so they are a format too. */
static void test_stamp_golden_entries_give_golden_items(void **state)
{
    const uint64_t id = 0x0102030405060708;
    struct bytes argv[] = {bytes_of("INCR"), bytes_of("k")};
    struct buffer effects = {0}, items = {0};

    (void)state;
    apply_golden("proposal-v3-session-open",
                 (struct proposal){.kind = PROPOSAL_SESSION,
                                   .stamp = {id, 1, 200, 0, 0},
                                   .change = {STAMP_OPEN, bytes_of("app")}},
                 "+OK");
    apply_golden(
        "proposal-v3-stamped-incr",
        (struct proposal){.kind = PROPOSAL_COMMAND,
                          .stamp = {id, 300, 200, 1, STAMP_LAST | STAMP_BRIEF},
                          .code = COMMAND_CODE_INCR,
                          .argc = 2,
                          .argv = argv},
        ":1");
    effect_put(&effects, &(struct effect){.kind = EFFECT_KEEP_REPLY,
                                          .stamp = {id, 301, 200, 260, 0}});
    apply_golden("proposal-v3-stamped-effects",
                 (struct proposal){.kind = PROPOSAL_EFFECTS,
                                   .effects = {.reply = bytes_of(":5\r\n"),
                                               .list = buffer_bytes(&effects)}},
                 ":5");
    now_ms += 1000;
    apply_golden("proposal-v3-session-renew",
                 (struct proposal){.kind = PROPOSAL_SESSION,
                                   .stamp = {id, 301, 201, 0, 0},
                                   .change = {STAMP_RENEW, bytes_of("\2")}},
                 "+OK");
    store_visit(store, STORE_TOKENS, bytes_of(""), print_item, &items);
    golden_check(__FILE__, "stamp-v1-items", buffer_data(&items),
                 buffer_size(&items));
    apply_golden("proposal-v3-session-close",
                 (struct proposal){.kind = PROPOSAL_SESSION,
                                   .stamp = {id, 302, 201, 0, 0},
                                   .change = {.kind = STAMP_CLOSE}},
                 "+OK");
    assert_false(stamp_any(store));
    buffer_close(&effects);
    buffer_close(&items);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_stamp_of_an_old_epoch_is_rejected),
        TEST(test_stamp_session_of_a_dead_gateway_expires),
        TEST(test_stamp_sessions_above_the_limit_are_rejected),
        TEST(test_stamp_golden_entries_give_golden_items),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
