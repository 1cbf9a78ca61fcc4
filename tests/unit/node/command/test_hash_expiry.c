/* Fields that expire: their commands, and their way through the store. */
#include "node/command/level.h"
#include "node/command/transaction.h"
#include "node/store/collection.h"
#include "node/store/internal.h"
#include "tests/lib/store_check.h"
#include "tests/unit/node/command/command_fixture.h"

static int setup_level(void **state)
{
    int rc = setup(state);
    struct fixture *f = *state;

    use_level(f, LEVEL_5);
    return rc != 0 ? rc : level_raise(f->env.store, LEVEL_5);
}
#define FIELDS(name)                                                           \
    cmocka_unit_test_setup_teardown(name, setup_level, teardown)

/* As check, with a space for each line end of the reply. */
static void expect(struct fixture *f, const char *line, const char *words)
{
    struct buffer want = {0};

    for (; *words != '\0'; words++) {
        buffer_append(&want, *words == ' ' ? "\r\n" : words,
                      1U + (*words == ' '));
    }
    buffer_append(&want, "\r\n", 3);
    check(f, line, (const char *)buffer_data(&want));
    buffer_close(&want);
    store_check(f->env.store);
}

/* Field i of h, from 1 to n, expires after i ms. */
static void fill(struct fixture *f, unsigned n)
{
    for (unsigned i = 1; i <= n; i++) {
        char line[64];

        (void)snprintf(line, sizeof line, "HSETEX h PX %u FIELDS 1 %u v", i, i);
        check(f, line, ":1\r\n");
    }
}

static size_t sweep(struct fixture *f, size_t n_max)
{
    size_t n;

    assert_int_equal(store_expire(f->env.store, f->env.now_ms, n_max, &n), 0);
    store_check(f->env.store);
    return n;
}

static void test_fields_conditions_and_units_match_redis(void **state)
{
    struct fixture *f = *state;

    expect(f, "HSET h a 1 b 2 c 3", ":3");
    expect(f, "hpexpire h 1001 NX FIELDS 3 a a no", "*3 :1 :0 :-2");
    expect(f, "HTTL h FIELDS 3 a b no", "*3 :2 :-1 :-2");
    expect(f, "HEXPIRETIME h FIELDS 1 a", "*1 :1700000002");
    expect(f, "HEXPIRE h 1 XX LT FIELDS 2 a b", "*2 :1 :0");
    expect(f, "HEXPIRE h 5 GT FIELDS 2 a b", "*2 :1 :0");
    expect(f, "HEXPIREAT h 1700000009 LT FIELDS 2 a b", "*2 :0 :1");
    expect(f, "HINCRBY h a 1", ":2");
    expect(f, "HSETEX h FXX KEEPTTL FIELDS 1 b 4", ":1");
    expect(f, "HPTTL h FIELDS 2 a b", "*2 :5000 :9000");
    expect(f, "HSET h a 1", ":0");
    expect(f, "HPERSIST h FIELDS 3 a b no", "*3 :-1 :1 :-2");
    assert_int_equal(store_next_expiry(f->env.store), 0);
    expect(f, "HGETEX h PX 7 FIELDS 2 a no", "*2 $1 1 $-1");
    expect(f, "HPEXPIRETIME h FIELDS 1 a", "*1 :1700000000007");
    expect(f, "HPEXPIREAT h 0 XX FIELDS 2 a b", "*2 :2 :0");
    check_refused(f, "HSETEX h FNX FIELDS 2 a 1 b 1", ":0");
    check_refused(f, "HSETEX h NX FIELDS 1 a 1", ":0");
    expect(f, "HGETDEL h FIELDS 3 b b c", "*3 $1 4 $-1 $1 3");
    check_refused(f, "HSETEX h XX FIELDS 1 a 1", ":0");
}

static void test_fields_refused_call_changes_nothing(void **state)
{
    static const char *const lines[] = {
        "HEXPIRE h -1 FIELDS 1 1",
        "HEXPIRE h 1 NX FIELDS 1",
        "HEXPIRE h 1 GT LT FIELDS 1 1",
        "HEXPIRE h 1 XX XX XX",
        "HPEXPIREAT h 70368744177664 FIELDS 1 1",
        "HEXPIRE h 9223372036854775807 FIELDS 1 1",
        "HGETEX h EX 1 FIELDS",
        "HGETDEL h FIELDS 2 1",
        "HSETEX h NX FNX EX 1",
        "HSETEX h FNX EX 1 FIELDS",
        "HSETEX h FIELDS 1 a b c",
        "HSETEX h EX 1 KEEPTTL FIELDS 1 a b",
        NULL};
    struct fixture *f = *state;

    fill(f, 2);
    for (const char *const *line = lines; *line != NULL; line++) {
        check_refused(f, *line, "-ERR");
    }
    f->env.reply_max = 12;
    check_refused(f, "HGETDEL h FIELDS 2 1 2", TOO_LONG);
    check_refused(f, "HGETEX h EX 9 FIELDS 2 1 2", TOO_LONG);
}

static void test_fields_before_their_sweep_are_absent(void **state)
{
    struct fixture *f = *state;

    fill(f, 9);
    f->env.now_ms += 8;
    expect(f, "HGET h 8", "$-1");
    assert_true(f->env.shows_clock);
    expect(f, "HLEN h", ":1");
    expect(f, "HGETALL h", "*2 $1 9 $1 v");
    expect(f, "HSCAN h 0", "*2 $1 0 *2 $1 9 $1 v");
    expect(f, "HRANDFIELD h", "$1 9");
    expect(f, "RPUSH l h", ":1");
    expect(f, "SORT l BY no GET *->8 GET *->9", "*2 $-1 $1 v");
    expect(f, "HPERSIST h FIELDS 1 1", "*1 :-2");
    expect(f, "HINCRBY h 1 5", ":5");
    expect(f, "HSET h 2 v 2 v", ":1");
    expect(f, "HPTTL h FIELDS 4 1 2 3 9", "*4 :-1 :-1 :-2 :1");
    expect(f, "HDEL h 1 2 3", ":2");
    f->env.now_ms++;
    expect(f, "EXISTS h", ":0");
    expect(f, "SADD h m", ":1");
    assert_int_equal(store_next_expiry(f->env.store), 0);
}

static void test_fields_sample_has_distinct_living_fields(void **state)
{
    struct fixture *f = *state;
    unsigned n = 0;

    fill(f, 500);
    f->env.now_ms += 400;
    run(f, "HRANDFIELD h 99");
    for (unsigned i = 401; i <= 500; i++) {
        char name[16];

        (void)snprintf(name, sizeof name, "\n%u\r", i);
        n += memmem(buffer_data(&f->reply), buffer_size(&f->reply), name, 5) !=
             NULL;
    }
    assert_int_equal(n, 99);
    f->env.now_ms += 99;
    f->env.n_work = 0;
    run(f, "HRANDFIELD h -1000");
    assert_reply_prefix(f, "*1000\r\n$3\r\n500");
    assert_in_range(f->env.n_work, 1000, 20000);
}

static void test_fields_each_rank_has_another_living_field(void **state)
{
    struct fixture *f = *state;
    struct store *s = f->env.store;
    bool is_seen[501] = {false};
    struct collection c;

    fill(f, 500);
    collection_open(&c, s, 0, bytes_of("h"), STORE_HASH,
                    store_get(s, 0, bytes_of("h")));
    collection_hide_expired(&c, NOW_MS + 400);
    for (unsigned rank = 0; rank < 100; rank++) {
        uint64_t i =
            collection_field_expiry(&c, collection_at(&c, rank).name) - NOW_MS;

        assert_in_range(i, 401, 500);
        assert_false(is_seen[i]);
        is_seen[i] = true;
    }
}

static bool is_due(struct fixture *f, const char *line)
{
    f->env.due = false;
    run(f, line);
    return f->env.due;
}

static void test_fields_read_waits_only_for_those_it_shows(void **state)
{
    struct fixture *f = *state;

    fill(f, 3);
    f->env.leader_ms = ++f->env.now_ms;
    assert_false(is_due(f, "HLEN h"));
    f->env.leader_ms++;
    assert_true(is_due(f, "HLEN h"));
    assert_true(is_due(f, "HGET h 2"));
    assert_true(is_due(f, "HTTL h FIELDS 1 2"));
    assert_false(is_due(f, "HMGET h 1 3"));
    assert_false(is_due(f, "EXISTS h"));
    f->env.leader_ms++;
    assert_true(is_due(f, "EXISTS h"));
}

static void count_touch(void *ctx, unsigned db, const struct bytes *key,
                        bool present)
{
    *(unsigned *)ctx += db == 0 && present && bytes_is(*key, "h");
}

static void test_fields_sweep_is_bounded_and_changes_the_key(void **state)
{
    struct fixture *f = *state;
    struct store *s = f->env.store;
    struct transaction_watch before, after;
    unsigned n_touches = 0;

    fill(f, 100);
    assert_int_equal(store_begin_revisions(s, 1), 0);
    transaction_look(&f->env, bytes_of("h"), &before);
    f->env.now_ms += 50;
    transaction_look(&f->env, bytes_of("h"), &after);
    assert_false(checksum128_equal(before.hash, after.hash));
    store_on_touch(s, count_touch, &n_touches);
    assert_int_equal(sweep(f, 30), 30);
    assert_int_equal(sweep(f, 30), 20);
    assert_int_equal(n_touches, 2);
    expect(f, "REVISION h", ":1002");
    assert_int_equal(store_next_expiry(s), NOW_MS + 51);
    f->env.now_ms = NOW_MS; /* as after a rewind */
    expect(f, "HLEN h", ":50");
    f->env.now_ms += 100;
    assert_int_equal(sweep(f, 30), 1);
    assert_int_equal(store_count(s), 0);
}

/* Load a view of `from` into `to`, and return the number of its elements. */
static size_t transfer(struct store *from, struct store *to)
{
    struct store_view *view;
    struct store_item *item;
    size_t n, n_elements = 0;
    unsigned map;

    (void)store_reclaim(from, SIZE_MAX);
    assert_int_equal(store_view_open(from, store_knows_changes(from), &view),
                     0);
    for (bool more = true; more;) {
        more = store_view_next(view, &map, &item, 1, SIZE_MAX, &n);
        if (n > 0) {
            assert_int_equal(store_load(to, map, store_item_key(item),
                                        store_item_value(item),
                                        store_item_type(item),
                                        store_item_expire_ms(item), false),
                             0);
            n_elements += map >= STORE_ELEMENTS;
            store_item_unref(item);
        }
    }
    store_view_close(view, true);
    assert_int_equal(store_check_hash(to, store_hash(from)), 0);
    store_check(to);
    return n_elements;
}

static void test_fields_delta_has_only_committed_changes(void **state)
{
    struct fixture *f = *state;
    struct store *s = f->env.store, *copy;

    assert_int_equal(store_new(&copy), 0);
    fill(f, 1000);
    assert_int_equal(transfer(s, copy), 1000);
    f->env.now_ms += 3;
    for (unsigned is_committed = 0; is_committed < 2; is_committed++) {
        if (!is_committed) {
            store_trial_begin(s);
        }
        expect(f, "HPERSIST h FIELDS 1 500", "*1 :1");
        expect(f, "HEXPIRE h 9 FIELDS 1 4", "*1 :1");
        expect(f, "RENAME h g", "+OK");
        expect(f, "MOVE g 1", ":1");
        assert_int_equal(sweep(f, 9), 3);
        if (!is_committed) {
            expect(f, "FLUSHALL", "+OK");
            assert_int_equal(store_trial_undo(s), 0);
        }
        assert_int_equal(transfer(s, copy), is_committed ? 5 : 0);
    }
    store_free(copy);
}

static void test_fields_large_name_and_value_survive_copy(void **state)
{
    static const uint8_t large[2 * STORE_KEY_MAX];
    const struct bytes text = {large, sizeof large};
    const struct bytes set[] = {bytes_of("HSET"), bytes_of("h"), text, text};
    const struct bytes expire[] = {bytes_of("HPEXPIRE"), set[1],
                                   bytes_of("1"),        bytes_of("FIELDS"),
                                   bytes_of("1"),        text};
    struct fixture *f = *state;

    fill(f, 2);
    run_args(f, 4, set);
    run_args(f, 6, expire);
    expect(f, "COPY h g DB 1", ":1");
    expect(f, "SWAPDB 0 1", "+OK");
    f->env.now_ms++;
    assert_int_equal(sweep(f, 9), 4);
    expect(f, "HKEYS g", "*1 $1 2");
    expect(f, "FLUSHALL", "+OK");
    assert_int_equal(store_next_expiry(f->env.store), 0);
}

static void test_fields_during_a_move_do_not_expire(void **state)
{
    static const uint8_t phase = STORE_SOURCE_FOLLOWING;
    struct fixture *f = *state;

    fill(f, 2);
    assert_int_equal(store_set(f->env.store, STORE_SETTINGS,
                               bytes_of(STORE_SOURCE_KEY),
                               (struct bytes){&phase, 1}, STORE_STRING, 0),
                     0);
    f->env.is_of_source = true;
    f->env.now_ms += 9;
    expect(f, "HPEXPIREAT h 5 FIELDS 1 1", "*1 :1");
    assert_int_equal(sweep(f, 9), 0);
    expect(f, "HPEXPIREAT h 9223372036854775807 FIELDS 1 2", "*1 :1");
    expect(f, "HPEXPIRETIME h FIELDS 2 1 2", "*2 :5 :70368744177663");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FIELDS(test_fields_conditions_and_units_match_redis),
        FIELDS(test_fields_refused_call_changes_nothing),
        FIELDS(test_fields_before_their_sweep_are_absent),
        FIELDS(test_fields_sample_has_distinct_living_fields),
        FIELDS(test_fields_each_rank_has_another_living_field),
        FIELDS(test_fields_read_waits_only_for_those_it_shows),
        FIELDS(test_fields_sweep_is_bounded_and_changes_the_key),
        FIELDS(test_fields_delta_has_only_committed_changes),
        FIELDS(test_fields_large_name_and_value_survive_copy),
        FIELDS(test_fields_during_a_move_do_not_expire),
    };
    return cmocka_run_group_tests_name("hash expiry", tests, NULL, NULL);
}
