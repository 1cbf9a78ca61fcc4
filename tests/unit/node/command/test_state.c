/* Random commands on two stores: one of them has frozen views that are read,
 * closed early, and saved as snapshots of all keys or of changes. All must have
 * the same state, and give the same replies. */
#include "tests/unit/node/command/command_fixture.h"

#include "tests/lib/store_check.h"
#include "util/err.h"

enum {
    N_COMMANDS = 20000,
    N_KEYS = 40,
    SLICE_MAX = 16,
    ARGS_MAX = 6,
    SHOWN_MAX = 16 * N_KEYS
};

static uint64_t random_state;

static unsigned draw(unsigned n)
{
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)((random_state >> 33) % n);
}

/* The arguments are words, or one of these letters: k a key, n a small number,
 * o an offset, v a value, d a database, t a time. */
static const char *const forms[] = {"SET k v",
                                    "SET k v",
                                    "SET k v PX t",
                                    "SET k v KEEPTTL",
                                    "MSET k v k v",
                                    "APPEND k v",
                                    "APPEND k v",
                                    "SETRANGE k o v",
                                    "SETRANGE k o v",
                                    "SETBIT k o 1",
                                    "SETBIT k o 0",
                                    "GETRANGE k 0 50",
                                    "DEL k k",
                                    "DELEX k IFEQ v",
                                    "DELIFEQ k v",
                                    "GETDEL k",
                                    "COPY k k DB d",
                                    "COPY k k REPLACE",
                                    "RENAME k k",
                                    "RENAMENX k k",
                                    "MOVE k d",
                                    "SELECT d",
                                    "PEXPIRE k t",
                                    "PERSIST k",
                                    "GETEX k PX t",
                                    "INCR k",
                                    "BITCOUNT k",
                                    "BITPOS k 0",
                                    "BITOP XOR k k k",
                                    "BITFIELD k SET i9 o 7",
                                    "LCS k k LEN",
                                    "STRLEN k",
                                    "GETSET k v",
                                    "SWAPDB d d",
                                    "FLUSHDB",
                                    "DBSIZE",
                                    "COPY k k DB d REPLACE"};

struct arguments {
    struct bytes argv[ARGS_MAX];
    char words[ARGS_MAX][24];
    uint32_t argc;
};

static struct bytes random_value(void)
{
    static uint8_t bytes[100000];
    static const unsigned sizes[] = {1, 40, 16383, 16385, 20000, 100000};
    struct bytes value = {bytes, draw(sizes[draw(6)])};

    memset(bytes, 'a' + (int)draw(3), 100);
    return value;
}

static void make(struct arguments *a)
{
    const char *at = forms[draw(sizeof forms / sizeof forms[0])];

    if ((strcmp(at, "FLUSHDB") == 0 || strncmp(at, "SWAPDB", 6) == 0) &&
        draw(100) != 0) {
        at = "DBSIZE";
    }
    for (a->argc = 0; *at != '\0'; a->argc++) {
        size_t n = strcspn(at, " ");
        char *word = a->words[a->argc];
        unsigned number = *at == 'k'   ? draw(N_KEYS)
                          : *at == 'o' ? draw(draw(2) ? 100 : 60000)
                          : *at == 'd' ? draw(4)
                                       : 1 + draw(3000);
        if (*at == 'v') {
            a->argv[a->argc] = random_value();
        } else {
            if (strchr("kodt", *at) != NULL) {
                (void)snprintf(word, sizeof a->words[0], "%u", number);
            } else {
                (void)snprintf(word, sizeof a->words[0], "%.*s", (int)n, at);
            }
            a->argv[a->argc] = bytes_of(word);
        }
        at += n + (at[n] == ' ');
    }
}

static bool same_hash(struct checksum128 a, struct checksum128 b)
{
    return a.low == b.low && a.high == b.high;
}

/* A snapshot: what a view has shown is added to what is saved when the view is
 * complete. */
struct reader {
    struct store_view *view;
    bool changes; /* it shows only changes */
    struct checksum128 want;
    struct shown {
        struct store_item *item;
        unsigned db;
    } shown[SHOWN_MAX];
    size_t n_shown;
    struct store *saved;
};

static void reader_open(struct reader *r, struct store *s)
{
    int rc;

    r->changes = r->saved != NULL && store_knows_changes(s) && draw(4) != 0;
    r->want = store_hash(s);
    rc = store_view_open(s, r->changes, &r->view);
    if (rc != 0) {
        assert_int_equal(rc, ERR_BUSY);
        (void)store_reclaim(s, 10);
    }
}

static void reader_close(struct reader *r, bool save)
{
    store_view_close(r->view, save);
    r->view = NULL;
    if (save && !r->changes) {
        store_free(r->saved);
        assert_int_equal(store_new(&r->saved), 0);
    }
    for (size_t i = 0; i < r->n_shown; i++) {
        struct store_item *item = r->shown[i].item;
        unsigned db = r->shown[i].db;
        struct bytes key = store_item_key(item);
        if (save && store_item_type(item) == STORE_DELETED) {
            (void)store_delete(r->saved, db, key);
        } else if (save) {
            assert_int_equal(
                store_set(r->saved, db, key, store_item_value(item),
                          store_item_type(item), store_item_expire_ms(item)),
                0);
        }
        store_item_unref(item);
    }
    r->n_shown = 0;
    if (save) {
        assert_true(same_hash(store_hash(r->saved), r->want));
    }
}

static void reader_read(struct reader *r)
{
    struct store_item *items[SLICE_MAX];
    unsigned db;
    size_t n;
    bool more =
        store_view_next(r->view, &db, items, 1 + draw(SLICE_MAX), 100000, &n);

    for (size_t i = 0; i < n; i++) {
        assert_true(r->n_shown < SHOWN_MAX);
        r->shown[r->n_shown].db = db;
        r->shown[r->n_shown++].item = items[i];
    }
    if (!more || draw(100) == 0) {
        reader_close(r, !more && draw(10) != 0);
    }
}

static void test_state_is_the_same_with_and_without_views(void **state)
{
    struct fixture *f = *state;
    struct fixture plain = {.env = command_env_for(NULL, LEVEL_3, NOW_MS)};
    static struct reader r;
    size_t n;

    random_state = 1;
    assert_int_equal(store_new(&plain.env.store), 0);
    buffer_init(&plain.reply);
    for (unsigned i = 0; i < N_COMMANDS; i++) {
        struct arguments a;
        make(&a);
        f->env.n_processed = plain.env.n_processed = 0;
        run_args(f, a.argc, a.argv);
        run_args(&plain, a.argc, a.argv);
        assert_true(reply_is(f, (const char *)buffer_data(&plain.reply),
                             buffer_size(&plain.reply)));
        assert_true(
            same_hash(store_hash(f->env.store), store_hash(plain.env.store)));
        if (draw(20) == 0) {
            f->env.now_ms = plain.env.now_ms += draw(500);
            assert_int_equal(store_expire(f->env.store, f->env.now_ms, 3, &n),
                             0);
            assert_int_equal(
                store_expire(plain.env.store, f->env.now_ms, 3, &n), 0);
        }
        if (r.view == NULL && draw(20) == 0) {
            reader_open(&r, f->env.store);
        } else if (r.view != NULL && draw(4) == 0) {
            reader_read(&r);
        }
        if (i % 1000 == 0) {
            store_check(f->env.store);
            (void)store_reclaim(f->env.store, 1000);
        }
    }
    if (r.view != NULL) {
        reader_close(&r, false);
    }
    store_free(r.saved);
    store_free(plain.env.store);
    buffer_close(&plain.reply);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_state_is_the_same_with_and_without_views),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
