/* The keyspace notifications of each write: their classes, names, keys and
 * order are those of redis-server 7.0.15.
 *
 * A case is a command, and after " -> " its events, each as "class name key";
 * "@1" follows a key of database 1. LATER lets a second pass without a sweep.
 * Each table runs once for each class, which must send exactly its events. */
#include "tests/unit/node/command/command_fixture.h"

#include "node/command/notify.h"

/* DUMP of the string "v", and of a set with that member. */
#define STRING_DUMP                                                            \
    "\"\\x00\\x01\\x76\\x0a\\x00\\x91\\x08\\xce\\xb2\\x19\\x38\\x8a\\xce\""
#define SET_DUMP                                                               \
    "\"\\x02\\x01\\x01\\x76\\x0a\\x00\\x4c\\x60\\xc8\\x57\\xd2\\xdc\\xed\\x17" \
    "\""

/* clang-format off */
static const char *const cases_of_strings[] = {
    "SET k v -> n new k, $ set k", "SET k v -> $ set k", "SET k v NX", "SET no v XX",
    "SET k v EX 100 -> $ set k, g expire k", "SET k v KEEPTTL -> $ set k",
    "SETEX k 100 v -> $ set k, g expire k", "PSETEX k 100000 v -> $ set k, g expire k",
    "GETSET k v -> $ set k", "SETNX k v", "SETNX a 1 -> n new a, $ set a",
    "MSET a 1 b 2 b 3 -> $ set a, n new b, $ set b, $ set b", "MSETNX c 1 a 1",
    "MSETNX c 1 -> n new c, $ set c",
    "GETEX k", "GETEX k PERSIST", "GETEX k EX 100 -> g expire k",
    "GETEX k PERSIST -> g persist k", "GETEX k PXAT 1 -> g del k", "GETEX k EX 1",
    "GETDEL c -> g del c", "GETDEL c",
    "INCR k -> n new k, $ incrby k", "DECR k -> $ incrby k", "INCRBY k 0 -> $ incrby k",
    "DECRBY k 2 -> $ incrby k", "INCRBYFLOAT f 1.5 -> n new f, $ incrbyfloat f", "INCR f",
    "APPEND s \"\" -> n new s, $ append s", "APPEND s x -> $ append s",
    "SETRANGE r 0 \"\"", "SETRANGE r 100000 x -> n new r, $ setrange r",
    "SETRANGE r 1 x -> $ setrange r", "SETRANGE r 1 \"\"",
    "SETBIT x 0 0 -> n new x, $ setbit x", "SETBIT x 0 0", "SETBIT x 0 1 -> $ setbit x",
    "SETBIT x 8 0 -> $ setbit x",
    "BITFIELD y GET u8 0", "BITFIELD y OVERFLOW FAIL SET u2 0 9 -> n new y",
    "BITFIELD y SET u8 0 0 INCRBY u8 0 0", "BITFIELD y SET u8 8 0 -> $ setbit y",
    "BITFIELD y INCRBY u8 0 1 INCRBY u8 0 -1 -> $ setbit y",
    "BITOP OR z x y -> n new z, $ set z", "BITOP NOT z x -> $ set z",
    "BITOP OR z no -> g del z", "BITOP OR z no", NULL};

static const char *const cases_of_keys[] = {
    "MSET a 1 b 2 -> n new a, $ set a, n new b, $ set b",
    "PERSIST a", "EXPIRE a 100 XX", "EXPIRE a 100 -> g expire a", "EXPIRE no 1",
    "PEXPIREAT a 4102444800000 -> g expire a", "PERSIST a -> g persist a",
    "RENAME a a", "RENAMENX a b",
    "RENAME a b -> n new b, g rename_from a, g rename_to b",
    "RENAMENX b a -> n new a, g rename_from b, g rename_to a",
    "COPY a b -> n new b, g copy_to b", "COPY a b", "COPY a b REPLACE -> n new b, g copy_to b",
    "COPY a c DB 1 -> n new c@1, g copy_to c@1",
    "MOVE a 1 -> n new a@1, g move_from a, g move_to a@1", "MOVE a 1",
    "XADD x 1 f v -> n new x, t xadd x", "COPY x b REPLACE -> n new b, g copy_to b",
    "MOVE x 1 -> n new x@1, g move_from x, g move_to x@1",
    "RESTORE a 100000 " STRING_DUMP " -> n new a, g restore a", "RESTORE a 0 " SET_DUMP,
    "RESTORE a 0 " SET_DUMP " REPLACE -> n new a, g restore a",
    "RESTORE a 1 " SET_DUMP " REPLACE ABSTTL -> g del a", "RESTORE a 1 " STRING_DUMP " ABSTTL",
    "RESTORE b 1 " STRING_DUMP " REPLACE ABSTTL -> g del b",
    "SELECT 1", "EXPIRE a 0 -> g del a@1", "DEL no c c -> g del c@1", "UNLINK x -> g del x@1",
    "SET k v -> n new k@1, $ set k@1", "SWAPDB 0 1", "FLUSHALL", NULL};

#define EXPIRED(key) "PSETEX " key " 100 1 -> n new " key ", $ set " key ", g expire " key, "LATER"
static const char *const cases_of_expired_keys[] = {
    EXPIRED("a"), "SET a v -> x expired a, n new a, $ set a",
    EXPIRED("b"), "DEL b -> x expired b",
    EXPIRED("b"), "INCR b -> x expired b, n new b, $ incrby b",
    EXPIRED("c"), "APPEND c x -> x expired c, n new c, $ append c",
    EXPIRED("d"), "RENAME c d -> x expired d, n new d, g rename_from c, g rename_to d",
    EXPIRED("e"), "COPY d e -> x expired e, n new e, g copy_to e",
    EXPIRED("f"), "RPUSH f 1 -> x expired f, n new f, l rpush f",
    EXPIRED("g"), "XADD g 1 f v -> x expired g, n new g, t xadd g",
    EXPIRED("h"), "SUNIONSTORE h no -> x expired h", /* Redis misses the expiry, and sends del */
    EXPIRED("h"), "RESTORE h 0 " SET_DUMP " -> x expired h, n new h, g restore h",
    "SET a v PXAT 1 -> $ set a, g expire a, x expired a", NULL};

static const char *const cases_of_hashes[] = {
    "HSET h a 1 -> n new h, h hset h", "HMSET h a 1 -> h hset h", "HSETNX h a 2",
    "HSETNX h b x -> h hset h", "HINCRBY h a 1 -> h hincrby h", "HINCRBY h b 1",
    "HINCRBYFLOAT f a 1 -> n new f, h hincrbyfloat f", "HDEL h no", "HDEL no a",
    "HDEL h a -> h hdel h", "HDEL h b -> h hdel h, g del h", "LPUSH f 1", NULL};

/* As in Redis 8.0. */
static const char *const cases_of_fields[] = {
    "HSETEX h FIELDS 3 a 1 b 2 c 3 -> n new h, h hset h", "HSETEX h FNX FIELDS 1 a 1",
    "HEXPIRE h 99 FIELDS 2 a b -> h hexpire h", "HEXPIRE h 99 NX FIELDS 2 a no",
    "HPERSIST h FIELDS 1 a -> h hpersist h", "HPERSIST h FIELDS 1 a", "HGETEX h FIELDS 1 b",
    "HGETEX h PERSIST FIELDS 1 b -> h hpersist h", "HEXPIRE h 0 FIELDS 1 c -> h hdel h",
    "HGETEX h PX 1 FIELDS 1 b -> h hexpire h", "LATER",
    "HSETEX h PX 1 FIELDS 1 b 1 -> h hexpired h, h hset h, h hexpire h", "LATER",
    "HGETDEL h FIELDS 1 a -> h hexpired h, h hdel h, g del h",
    "HSETEX h PXAT 1 FIELDS 1 a 1 -> n new h, h hset h, h hdel h, g del h",
    "HSETEX h PX 1 FIELDS 1 a 1 -> n new h, h hset h, h hexpire h", "LATER",
    "SET h v -> h hexpired h, g del h, n new h, $ set h", NULL};

static const char *const cases_of_lists[] = {
    "LPUSHX l a", "LPUSH l a b c d -> n new l, l lpush l", "RPUSH l e f g -> l rpush l",
    "LPUSHX l h -> l lpush l", "RPUSHX l i -> l rpush l",
    "LINSERT l AFTER no x", "LINSERT l AFTER a x -> l linsert l", "LSET l 0 x -> l lset l",
    "LSET l 99 x", "LREM l 0 no", "LREM l 0 x -> l lrem l",
    "LTRIM no 0 1", "LTRIM l 0 -1 -> l ltrim l", "LTRIM l 1 -1 -> l ltrim l",
    "LPOP l 0", "LPOP no", "LPOP l -> l lpop l", "RPOP l 2 -> l rpop l",
    "LMPOP 2 no l RIGHT -> l rpop l",
    "RPOPLPUSH l m -> n new m, l lpush m, l rpop l", "LMOVE m m LEFT RIGHT -> l rpush m, l lpop m",
    "LMOVE m l LEFT LEFT -> l lpush l, l lpop m, g del m", "LMOVE m l LEFT LEFT",
    "LMPOP 1 l LEFT COUNT 99 -> l lpop l, g del l",
    "RPUSH l a -> n new l, l rpush l", "LTRIM l 1 0 -> l ltrim l, g del l",
    "RPUSH l a -> n new l, l rpush l", "LREM l 1 a -> l lrem l, g del l", NULL};

static const char *const cases_of_sets[] = {
    "SADD s a b c d e -> n new s, s sadd s", "SADD s a", "SREM s no", "SREM s e -> s srem s",
    "SMOVE s s a", "SMOVE s t no", "SMOVE s t a -> s srem s, n new t, s sadd t",
    "SUNIONSTORE u s t -> n new u, s sunionstore u", "SINTERSTORE u u t -> s sinterstore u",
    "SDIFFSTORE u u s -> s sdiffstore u", "SMOVE t u a -> s srem t, g del t",
    "SINTERSTORE u u s -> g del u", "SDIFFSTORE u no",
    "SPOP s 0", "SPOP s 2 -> s spop s", "SPOP s -> s spop s, g del s", "SPOP s 2",
    "SADD s a -> n new s, s sadd s", "SPOP s 2 -> s spop s, g del s", NULL};

static const char *const cases_of_derived_types[] = {
    "PFADD h -> n new h, $ pfadd h", "PFADD h a -> $ pfadd h", "PFADD h a", "PFCOUNT h",
    "PFMERGE u h -> n new u, $ pfadd u", "PFMERGE u -> $ pfadd u",
    "GEOADD g XX 1 1 a", "GEOADD g 1 1 a -> n new g, z zadd g", "GEOADD g 1 1 a",
    "GEORADIUS g 1 1 1 km", "GEORADIUS g 1 1 1 km STORE d -> n new d, z georadiusstore d",
    "GEOSEARCHSTORE d g FROMMEMBER a BYRADIUS 1 m -> z geosearchstore d",
    "GEORADIUS g 9 9 1 km STORE d -> g del d", "SORT g ALPHA", "SORT g STORE d",
    "SORT g ALPHA STORE d -> n new d, l sortstore d", "SORT no STORE d -> g del d", NULL};

static const char *const cases_of_sorted_sets[] = {
    "ZADD z XX 1 a", "ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h -> n new z, z zadd z",
    "ZADD z 1 a", "ZADD z 0 a -> z zadd z", "ZADD z INCR 1 a -> z zincr z", "ZINCRBY z 0 a",
    "ZINCRBY y 0 a -> n new y, z zincr y", "ZUNIONSTORE u 2 z y -> n new u, z zunionstore u",
    "ZINTERSTORE u 2 z y -> z zinterstore u", "ZDIFFSTORE u 2 z y -> z zdiffstore u",
    "ZDIFFSTORE u 2 y z -> g del u", "ZRANGESTORE u z 1 0",
    "ZRANGESTORE u z 0 0 -> n new u, z zrangestore u", "ZRANGESTORE u no 0 0 -> g del u",
    "ZREM z no", "ZREM z a -> z zrem z", "ZPOPMIN z 0", "ZPOPMIN z -> z zpopmin z",
    "ZPOPMAX z 2 -> z zpopmax z", "ZREMRANGEBYRANK z 9 9",
    "ZREMRANGEBYRANK z 0 0 -> z zremrangebyrank z", "ZREMRANGEBYSCORE z 4 4 -> z zremrangebyscore z",
    "ZREMRANGEBYLEX y - + -> z zremrangebylex y, g del y",
    "ZMPOP 2 y z MAX COUNT 9 -> z zpopmax z, g del z", NULL};

static const char *const cases_of_streams[] = {
    "XADD x NOMKSTREAM 1 f v", "XADD x 1 f v -> n new x, t xadd x", "XADD x 1 f v",
    "XADD x MAXLEN 9 2 f v -> t xadd x", "XADD x MAXLEN 2 3 f v -> t xadd x, t xtrim x",
    "XGROUP CREATE y g $ MKSTREAM -> n new y, t xgroup-create y",
    "XGROUP CREATE x g $ -> t xgroup-create x", "XGROUP CREATE x g $",
    "XGROUP SETID x g 0 -> t xgroup-setid x",
    "XGROUP CREATECONSUMER x g a -> t xgroup-createconsumer x", "XGROUP CREATECONSUMER x g a",
    "XREADGROUP GROUP g a COUNT 1 STREAMS x >",
    "XREADGROUP GROUP g b STREAMS y x > > -> t xgroup-createconsumer x",
    "XREADGROUP GROUP g c STREAMS x >",
    "XREADGROUP GROUP g c STREAMS x 0 -> t xgroup-createconsumer x",
    "XCLAIM x g d 0 9", "XCLAIM x g d 0 2 3 -> t xgroup-createconsumer x",
    "XAUTOCLAIM x g e 0 0 -> t xgroup-createconsumer x", "XACK x g 2",
    "XGROUP DELCONSUMER x g no", "XGROUP DELCONSUMER x g a -> t xgroup-delconsumer x",
    "XGROUP DESTROY x no", "XGROUP DESTROY x g -> t xgroup-destroy x",
    "XSETID x 3 -> t xsetid x", "XSETID x 1", "XDEL x 9", "XDEL x 2 -> t xdel x",
    "XTRIM x MAXLEN 1", "XTRIM x MAXLEN 0 -> t xtrim x", NULL};

/* The events of commands that Redis 7.0 lacks; they are those of SET and DEL. */
static const char *const cases_of_conditions[] = {
    "SET k v -> n new k, $ set k", "SET k w IFEQ x", "SET k w IFEQ v -> $ set k", "DELIFEQ k v",
    "MSETEX 1 k w EX 9 -> $ set k, g expire k", "MSETEX 1 k v NX",
    "DELIFEQ k w -> g del k", "SET k v -> n new k, $ set k", "DELEX k IFNE w -> g del k", NULL};
/* clang-format on */

static void record(void *ctx, unsigned db, const char *event, struct bytes key)
{
    buffer_printf(ctx, "%s %.*s%s, ", event, (int)key.size,
                  (const char *)key.data, db == 1 ? "@1" : "");
}

/* Write the events of a class, as `record` does. */
static void select_events(const char *text, char letter, struct buffer *out)
{
    while (*text != '\0') {
        size_t size = strcspn(text, ",");
        if (*text == letter || letter == 'A') {
            buffer_printf(out, "%.*s, ", (int)size - 2, text + 2);
        }
        text += size + strspn(text + size, ", ");
    }
}

/* A letter of notify-keyspace-events; 'A' here stands for all classes. */
static void check_class(struct fixture *f, const char *const *cases,
                        char letter)
{
    struct buffer found, wanted;
    struct command_events events = {.ctx = &found, .notify = record};

    assert_true(notify_parse((struct bytes){(const uint8_t *)&letter, 1},
                             &events.flags));
    events.flags |= letter == 'A' ? NOTIFY_NEW : 0;
    store_clear_all(f->env.store);
    f->env.db = 0;
    f->env.events = &events;
    for (; *cases != NULL; cases++) {
        const char *arrow = strstr(*cases, " -> ");
        char line[128];

        buffer_init(&found);
        buffer_init(&wanted);
        snprintf(line, sizeof line, "%.*s",
                 arrow != NULL ? (int)(arrow - *cases) : 127, *cases);
        if (strcmp(line, "LATER") == 0) {
            f->env.now_ms += 1000;
        } else {
            run(f, line);
        }
        select_events(arrow != NULL ? arrow + 4 : "", letter, &wanted);
        buffer_append(&found, "", 1);
        buffer_append(&wanted, "", 1);
        if (strcmp((const char *)buffer_data(&found),
                   (const char *)buffer_data(&wanted)) != 0) {
            fail_msg("%s\n  class %c sent: %s", *cases, letter,
                     buffer_data(&found));
        }
        buffer_close(&found);
        buffer_close(&wanted);
    }
    f->env.events = NULL;
}

static void test_key_events_of_each_write_match_redis(void **state)
{
    static const char *const *const tables[] = {
        cases_of_strings,       cases_of_keys,    cases_of_expired_keys,
        cases_of_hashes,        cases_of_lists,   cases_of_sets,
        cases_of_sorted_sets,   cases_of_streams, cases_of_conditions,
        cases_of_derived_types, cases_of_fields};

    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        for (const char *letter = "Ag$lshzxtnem"; *letter != '\0'; letter++) {
            check_class(*state, tables[i], *letter);
        }
    }
}

static void record_expired(void *ctx, unsigned db, struct bytes key,
                           enum store_expired what)
{
    assert_int_equal(what, STORE_EXPIRED_KEY);
    record(ctx, db, "expired", key);
}

static void test_key_events_of_a_sweep_are_reported(void **state)
{
    struct fixture *f = *state;
    size_t n;

    check(f, "SET a v PX 2", OK);
    check(f, "SET c v PX 3", OK);
    f->env.db = 1;
    check(f, "SET b v PX 1", OK);
    buffer_clear(&f->reply);
    assert_int_equal(store_expire_each(f->env.store, NOW_MS + 2, 9, &n,
                                       record_expired, &f->reply),
                     0);
    assert_reply(f, "the sweep", "expired b@1, expired a, ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_key_events_of_each_write_match_redis),
        TEST(test_key_events_of_a_sweep_are_reported),
    };
    return cmocka_run_group_tests_name("key events", tests, NULL, NULL);
}
