/* The sessions of gateways, through entries as every node applies them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/command/notify.h"
#include "node/command/proposal.h"
#include "node/resp/resp.h"
#include "tests/lib/golden.h"
#include "tests/lib/store_check.h"
#include "util/block.h"

static struct store *store;
static uint64_t now_ms;
static uint8_t level; /* of the entries */
static const struct command_events *events;

static int set_up(void **state)
{
    (void)state;
    now_ms = 1000;
    level = LEVEL_4;
    events = NULL;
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
    struct command_env env = {
        .store = store, .now_ms = now_ms, .events = events};
    struct buffer reply = {0};
    struct proposal decoded;
    uint32_t size;
    void *block;

    p.level = level;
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

static void keep_reply(uint64_t sequence, uint16_t slot, uint8_t flags)
{
    struct buffer effects = {0};

    effect_put(&effects,
               &(struct effect){.kind = EFFECT_KEEP_REPLY,
                                .stamp = {7, sequence, 1, slot, flags}});
    apply((struct proposal){.kind = PROPOSAL_EFFECTS,
                            .effects = {.reply = bytes_of(":5\r\n"),
                                        .list = buffer_bytes(&effects)}},
          ":5");
    buffer_close(&effects);
}

static void test_stamp_undeclared_lasts_as_long_as_its_reply(void **state)
{
    struct stamp_session session = {0};

    (void)state;
    level = LEVEL_7;
    open_as(7, "app", "+OK");
    keep_reply(1, 1, STAMP_UNDECLARED);
    keep_reply(2, STAMP_SLOTS - 1, STAMP_UNDECLARED);
    assert_true(stamp_has_undeclared(store, 7, STAMP_SLOTS - 1, 2));
    assert_true(stamp_next_session(store, &session));
    assert_int_equal(session.n_replies, 2);
    change(7, 1, (struct stamp_change){STAMP_RENEW, bytes_of("\2")}, "+OK");
    assert_true(stamp_has_undeclared(store, 7, 1, 1));
    assert_false(stamp_has_undeclared(store, 7, STAMP_SLOTS - 1, 2));
    keep_reply(101, 1, 0);
    assert_false(stamp_has_undeclared(store, 7, 1, 101));
    change(7, 1, (struct stamp_change){.kind = STAMP_CLOSE}, "+OK");
    assert_int_equal(stamp_memory(store), 0);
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
    for (uint64_t session = 1; session <= STAMP_OLD_SESSIONS_MAX; session++) {
        open_as(session, "app", "+OK");
    }
    open_as(UINT64_MAX, "app", "-BUSY");
    open_as(UINT64_MAX, "other", "+OK");
}

/* The older sessions are copies, because each opening counts all others. */
static void test_stamp_sessions_of_level_6_have_a_higher_limit(void **state)
{
    const struct bytes value = {(const uint8_t *)"\1\0\0\0\0\0\0\0app", 11};

    (void)state;
    level = LEVEL_6;
    open_as(1, "app", "+OK");
    for (unsigned id = 2; id < STAMP_USER_SESSIONS_MAX; id++) {
        const uint8_t key[9] = {0xff, (uint8_t)id, (uint8_t)(id >> 8)};

        assert_int_equal(store_set(store, STORE_TOKENS,
                                   (struct bytes){key, sizeof key}, value,
                                   STORE_STRING, now_ms + STAMP_KEEP_MS),
                         0);
    }
    open_as(UINT64_MAX - 1, "app", "+OK");
    open_as(UINT64_MAX, "app", "-BUSY");
    now_ms += STAMP_KEEP_MS;
    open_as(UINT64_MAX, "app", "+OK");
}

/* ---- the state hash ---- */

/* The hash of a node that stores this reply at one level, and renews its
 * session at another. A new leader can log a lower level after a higher one. */
static struct checksum128 hash_with(struct stamp stamp, struct bytes reply,
                                    uint8_t kept_at, uint8_t renewed_at)
{
    struct command_env env;
    struct bytes found;
    uint64_t sequence;

    store_free(store);
    assert_int_equal(set_up(NULL), 0);
    open_as(7, "app", "+OK");
    increment(1, 0, ":1");
    env = command_env_for(store, kept_at, now_ms++);
    stamp_keep(&stamp, &env, reply);
    level = renewed_at;
    change(7, 2, (struct stamp_change){.kind = STAMP_RENEW}, "+OK");
    assert_true(stamp_find(store, 7, stamp.slot, &sequence, &found));
    assert_true(stamp.flags == STAMP_BRIEF || bytes_compare(found, reply) == 0);
    store_check(store);
    return store_hash(store);
}

static void test_stamp_reply_is_hashed_only_below_level_5(void **state)
{
    static const uint8_t text[100000];
    static const size_t sizes[] = {4, STAMP_BRIEF_BYTES + 1, sizeof text};

    (void)state;
    for (unsigned i = 0; i < 8 * sizeof sizes / sizeof *sizes; i++) {
        struct stamp stamp = {7, 100, 1, 0, (i & 1) != 0 ? STAMP_BRIEF : 0};
        uint8_t kept_at = (i & 2) != 0 ? LEVEL_5 : LEVEL_4;
        uint8_t renewed_at = (i & 4) != 0 ? LEVEL_5 : LEVEL_4;
        struct checksum128 one =
            hash_with(stamp, bytes_of(":2\r\n"), kept_at, renewed_at);
        struct checksum128 other = hash_with(
            stamp, (struct bytes){text, sizes[i / 8]}, kept_at, renewed_at);

        assert_int_equal(checksum128_equal(one, other), kept_at == LEVEL_5);
    }
}

static void test_stamp_slot_and_sequence_are_hashed_at_level_5(void **state)
{
    const struct stamp stamps[] = {
        {7, 100, 1, 0, 0}, {7, 101, 1, 0, 0}, {7, 100, 1, 1, 0}};
    const struct bytes reply = bytes_of(":2\r\n");
    struct checksum128 first = hash_with(stamps[0], reply, LEVEL_5, LEVEL_5);

    (void)state;
    for (unsigned i = 1; i < sizeof stamps / sizeof *stamps; i++) {
        assert_false(checksum128_equal(
            first, hash_with(stamps[i], reply, LEVEL_5, LEVEL_5)));
    }
}

/* command_events.publish */
static uint64_t count_receivers(void *ctx, struct bytes channel,
                                struct bytes message, bool is_sharded)
{
    (void)ctx;
    (void)channel;
    (void)message;
    (void)is_sharded;
    return 12;
}

static void assert_kept(uint16_t slot, const char *expected)
{
    struct bytes reply;
    uint64_t sequence;

    assert_true(stamp_find(store, 7, slot, &sequence, &reply));
    assert_true(bytes_is(reply, expected));
}

/* Other nodes have other receivers, but must store the same reply. */
static void test_stamp_receivers_of_publish_are_not_stored(void **state)
{
    static const struct command_events node = {.publish = count_receivers};
    struct bytes publish[] = {bytes_of("PUBLISH"), bytes_of("c"),
                              bytes_of("m")};
    const struct bytes incr[] = {bytes_of("INCR"), bytes_of("k")};
    struct buffer list = {0};

    (void)state;
    events = &node;
    open_as(7, "app", "+OK");
    apply((struct proposal){.kind = PROPOSAL_COMMAND,
                            .stamp = {7, 1, 1, 0, 0},
                            .code = COMMAND_CODE_PUBLISH,
                            .argc = 3,
                            .argv = publish},
          ":12\r\n");
    assert_kept(0, ":0\r\n");

    transaction_put_command(&list, command_find(publish[0]), 3, publish);
    transaction_put_command(&list, command_find(incr[0]), 2, incr);
    apply((struct proposal){.kind = PROPOSAL_TRANSACTION,
                            .stamp = {7, 2, 1, 1, 0},
                            .transaction = {.n_commands = 2,
                                            .commands = buffer_bytes(&list)}},
          "*2\r\n:12\r\n:1\r\n");
    assert_kept(1, "*2\r\n:0\r\n:1\r\n");
    buffer_close(&list);
}

/* ---- golden files ---- */

/* Compare the entry with its file, and apply it. */
static void apply_golden(const char *name, struct proposal p,
                         const char *expected)
{
    uint32_t size;
    void *block;

    p.level = level;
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
        TEST(test_stamp_reply_is_hashed_only_below_level_5),
        TEST(test_stamp_slot_and_sequence_are_hashed_at_level_5),
        TEST(test_stamp_receivers_of_publish_are_not_stored),
        TEST(test_stamp_of_an_old_epoch_is_rejected),
        TEST(test_stamp_undeclared_lasts_as_long_as_its_reply),
        TEST(test_stamp_session_of_a_dead_gateway_expires),
        TEST(test_stamp_sessions_above_the_limit_are_rejected),
        TEST(test_stamp_sessions_of_level_6_have_a_higher_limit),
        TEST(test_stamp_golden_entries_give_golden_items),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
