/* DUMP and RESTORE of collections: limits, damage and old log entries.
 * tests/cluster/test_types.py exchanges them with Redis. */
#include "tests/unit/node/command/command_fixture.h"

#include "node/command/level.h"
#include "node/rdb/rdb.h"

#define BYTES(literal)                                                         \
    ((struct bytes){(const uint8_t *)(literal), sizeof(literal) - 1})
#define HASH BYTES("\4\1\1f\1v")
#define BAD "-ERR Bad data format"

static struct bytes argv[5];

/* RESTORE k with the type and value of a payload. */
static void restore_version(struct fixture *f, const char *ttl,
                            struct bytes value, uint16_t version)
{
    static uint8_t payload[4 << 20];
    struct byte_writer w = byte_writer(payload, sizeof payload);

    byte_put(&w, value.data, value.size);
    byte_put_u16(&w, version);
    byte_put_u64(&w, rdb_checksum(0, payload, value.size + 2));
    assert_false(w.failed);
    argv[0] = bytes_of("RESTORE");
    argv[1] = bytes_of("k");
    argv[2] = bytes_of(ttl);
    argv[3] = (struct bytes){payload, value.size + RDB_DUMP_TAIL};
    argv[4] = bytes_of("REPLACE");
    run_args(f, 5, argv);
}

static void restore(struct fixture *f, const char *ttl, struct bytes value)
{
    restore_version(f, ttl, value, 10);
}

#define LATE "\0\0\0\0\0\4\0\0" /* 2^42 ms */

static void test_dump_expiring_fields_need_level_5(void **state)
{
    /* The field f expires, g does not, and h has expired. */
    const struct bytes redis = BYTES("\x18" LATE "\2\1\1f\1v\0\1g\1w");
    const struct bytes valkey =
        BYTES("\x16\3\1f\1v" LATE "\1g\1w\xff\xff\xff\xff\xff\xff\xff\xff"
              "\1h\1x\5\0\0\0\0\0\0\0");
    struct fixture *f = *state;

    for (int i = 0; i < 2; i++) {
        use_level(f, LEVEL_4);
        restore_version(f, "0", i ? valkey : redis, i ? 80 : 12);
        assert_reply_prefix(f, BAD);
        assert_int_equal(level_raise(f->env.store, LEVEL_5), 0);
        use_level(f, LEVEL_5);
        restore_version(f, "0", i ? valkey : redis, i ? 80 : 12);
        check(f, "HPEXPIRETIME k FIELDS 3 f g h",
              "*3\r\n:4398046511104\r\n:-1\r\n:-2\r\n");
        run(f, "HDEL k g");
        run(f, "DUMP k");
        assert_memory_equal(buffer_data(&f->reply),
                            "$25\r\n\x18" LATE "\1\1\1f\1v\x0c", 21);
        restore(f, "0", BYTES("\x16\1\5\1f\1v"));
        check(f, "EXISTS k", ":0\r\n");
    }
}

static void test_dump_collection_is_new_long_and_reserved(void **state)
{
    struct fixture *f = *state;
    struct command_effects e;

    restore(f, "5000", HASH);
    check(f, "HGET k f", "$1\r\nv\r\n");
    assert_int_equal(expire_ms_of(f, "k"), NOW_MS + 5000);
    e = command_effects(command_find(argv[0]), 5, argv);
    assert_true(e.is_long);
    assert_int_equal(e.growth.bytes, COMMAND_PROCESSED_MAX);
    restore(f, "0", BYTES("\0\1v"));
    e = command_effects(command_find(argv[0]), 5, argv);
    assert_false(e.is_long);
}

static void test_dump_collection_in_an_old_entry_is_rejected(void **state)
{
    struct fixture *f = *state;
    struct checksum128 before, after;

    check(f, "SET k v", OK);
    before = store_hash(f->env.store);
    use_level(f, LEVEL_2);
    restore(f, "0", HASH);
    assert_reply_prefix(f, BAD);
    /* With a time that has passed, a string would delete the key. */
    argv[2] = bytes_of("1");
    run_args(f, 6,
             (struct bytes[]){argv[0], argv[1], argv[2], argv[3], argv[4],
                              bytes_of("ABSTTL")});
    assert_reply_prefix(f, BAD);
    after = store_hash(f->env.store);
    assert_memory_equal(&before, &after, sizeof before);
    assert_false(store_has_collections(f->env.store));
}

static void test_dump_invalid_collection_is_rejected(void **state)
{
    const struct bytes values[] = {
        BYTES("\4\0"),        /* empty */
        BYTES("\4\2\1f\1v"),  /* cut off */
        BYTES("\4\1\1f\1vx"), /* too long */
        BYTES("\2\2\1a\1a"),  /* a member twice */
        BYTES("\3\1\1a\xfd"), /* not a number */
        BYTES(
            "\x0b\x0a\2\0\0\0\2\0\0\0\1\0"), /* an intset with a wrong count */
        BYTES("\x16\1\5\1f\1v"),             /* a field with an expiry */
        BYTES("\7\1\0"),                     /* of a module */
        /* a pending entry without a consumer */
        BYTES("\x0f\0\0\0\0\1\1g\0\0\1ididididididididtimetime\1\0")};
    struct fixture *f = *state;

    check(f, "SET k v", OK);
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        restore(f, "0", values[i]);
        assert_reply_prefix(f, BAD);
        check(f, "GET k", "$1\r\nv\r\n");
    }
}

/* A list of 16,378 bytes and "a". Nodes of 1.2 read the second element as 97.
 */
static void test_dump_short_trailer_keeps_its_meaning_in_an_entry(void **state)
{
    enum { SIZE = 16378, LISTPACK = 6 + 5 + SIZE + 2 + 3 + 1 };
    static uint8_t value[8 + LISTPACK];
    struct byte_writer w = byte_writer(value, sizeof value);
    struct fixture *f = *state;

    byte_put(&w, "\x12\1\2\x80\0\0\x40\x0b", 8);
    byte_put_u32(&w, LISTPACK);
    byte_put(&w, "\2\0\xf0", 3);
    byte_put_u32(&w, SIZE);
    (void)byte_put_space(&w, SIZE);
    byte_put(&w, "\x7f\xff\x81\x61\2\xff", 6);
    f->env.runner = command_run;
    restore_version(f, "0", (struct bytes){value, sizeof value}, 14);
    assert_reply_prefix(f, BAD ": an element has the form of Redis 8.8");
    f->env.runner = NULL;
    restore_version(f, "0", (struct bytes){value, sizeof value}, 14);
    check(f, "LINDEX k 1", "$2\r\n97\r\n");
}

static void test_dump_too_many_elements_are_rejected(void **state)
{
    /* A list of 2^20 empty strings. */
    static const uint8_t head[] = {1, 0x80, 0, 0x10, 0, 0};
    static uint8_t list[sizeof head + (1 << 20)];
    struct fixture *f = *state;

    memcpy(list, head, sizeof head);
    check(f, "SET k v", OK);
    f->env.n_processed = 0;
    restore(f, "0", (struct bytes){list, sizeof list});
    assert_reply_prefix(f, TOO_MANY);
    check(f, "GET k", "$1\r\nv\r\n");
    assert_int_equal(store_check_hash(f->env.store, store_hash(f->env.store)),
                     0);
}

static void test_dump_above_the_limit_of_a_reply_fails(void **state)
{
    struct fixture *f = *state;

    check(f, "RPUSH l aaaaaaaaaaaaaaaaaaaa bbbbbbbbbbbbbbbbbbbb", ":2\r\n");
    check(f, "XADD s 1-1 aaaaaaaaaaaaaaaaaaaa b", "$3\r\n1-1\r\n");
    f->env.reply_max = 30;
    check_refused(f, "DUMP l", TOO_LONG);
    check_refused(f, "DUMP s", TOO_LONG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_dump_collection_is_new_long_and_reserved),
        TEST(test_dump_collection_in_an_old_entry_is_rejected),
        TEST(test_dump_invalid_collection_is_rejected),
        TEST(test_dump_expiring_fields_need_level_5),
        TEST(test_dump_short_trailer_keeps_its_meaning_in_an_entry),
        TEST(test_dump_too_many_elements_are_rejected),
        TEST(test_dump_above_the_limit_of_a_reply_fails),
    };
    return cmocka_run_group_tests_name("dump", tests, NULL, NULL);
}
