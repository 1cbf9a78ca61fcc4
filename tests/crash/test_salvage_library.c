/* `concordctl salvage` on directories of the embedded library. */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/persist/wal_fixture.h"

#include <glob.h>

#include "cli/backup/restore/salvage.h"
#include "cli/verb/verb.h"
#include "node/store/store.h"
#include "persist/compact.h"

/* Each operation is a frame of the log. The base ends at BASE, the delta at
 * DELTA, and the log has no entry of the base. */
enum { KEYS = 70, SNAPSHOT = 60, BASE = 100, DELTA = 140, LAST = 200 };

static int value_of(int seq)
{
    return seq % 3 == 0 ? 0 : seq; /* 0: it deletes the key */
}

static int apply(void *values, uint8_t op, const char *key, const char *value)
{
    ((int *)values)[strtol(key, NULL, 10)] =
        op == WAL_OP_DEL ? 0 : (int)strtol(value, NULL, 10);
    return 0;
}

static int save(void *values, FILE *f)
{
    return fwrite(values, sizeof(int), KEYS, f) != KEYS;
}

static int load(void *values, FILE *f)
{
    return fread(values, sizeof(int), KEYS, f) != KEYS;
}

static void append(wal_t *wal, int *values, int seq)
{
    uint8_t op = value_of(seq) == 0 ? WAL_OP_DEL : WAL_OP_SET;
    char key[16], value[32];
    snprintf(key, sizeof key, "%d", seq % KEYS);
    snprintf(value, sizeof value, "%d is the value", seq);
    assert_int_equal(wal_append(wal, op, key, value), 0);
    apply(values, op, key, value);
}

static void create(struct fixture *x)
{
    int values[KEYS] = {0};
    struct throttle throttle;
    struct err_info info;
    persist_state_t p;
    temp_dir_remove_path(x->path);
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 65536), 0);
    assert_int_equal(persist_init(&p, x->path, 1), 0);
    struct wal_private *w = p.wal.wal_private;
    for (int seq = 1; seq <= LAST; seq++) {
        append(&p.wal, values, seq);
        assert_false(seq == SNAPSHOT && snapshot_create(&p.snap, values, save));
        assert_false((seq == BASE || seq == DELTA) &&
                     compact_now(w, false, &info));
        if (seq == BASE) {
            compact_enter(w);
            throttle_start(&throttle, w, false);
            assert_int_equal(compact_merge(w, 0, &throttle, &info), 0);
            compact_leave(w);
        }
    }
    persist_destroy(&p);
}

/* Start, check the state, and append once. Returns the last sequence before
 * that, or -1 if the library refuses. */
static int start(struct fixture *x)
{
    int found[KEYS] = {0}, saved[KEYS], expected[KEYS] = {0}, last = -1;
    persist_state_t p;
    if (persist_init(&p, x->path, 1) == 0 &&
        wal_recover(&p.wal, found, apply) == 0 &&
        (snapshot_load(&p.snap, saved, load) == 0 || errno == ENOENT)) {
        last = (int)wal_last_seq(&p.wal);
        for (int seq = 1; seq <= last; seq++) {
            expected[seq % KEYS] = value_of(seq);
        }
        assert_memory_equal(found, expected, sizeof found);
        append(&p.wal, found, last + 1);
    } else if (errno != EBADMSG ||
               strstr(persist_errmsg(), "concordctl salvage") == NULL) {
        fail_msg("%s", persist_errmsg());
    }
    persist_destroy(&p);
    return last;
}

static int salvage(struct fixture *x, bool is_dry)
{
    char *args[] = {x->path};
    struct invocation in = {.args = args, .n_args = 1};
    in.options.dry_run = is_dry;
    return verb_salvage(&in);
}

static char output[8192];

/* Salvage with --partial, and keep stdout and stderr in `output`. */
static int salvage_partial(struct fixture *x, bool allows_full_disk)
{
    char *args[] = {x->path};
    struct invocation in = {.args = args, .n_args = 1, .options.partial = true};
    FILE *f = tmpfile();
    int out = dup(STDOUT_FILENO), err = dup(STDERR_FILENO);
    assert_true(f != NULL && out >= 0 && err >= 0);
    in.options.allow_full_disk = allows_full_disk;
    fflush(NULL);
    dup2(fileno(f), STDOUT_FILENO);
    dup2(fileno(f), STDERR_FILENO);
    int code = verb_salvage(&in);
    fflush(NULL);
    dup2(out, STDOUT_FILENO);
    dup2(err, STDERR_FILENO);
    close(out);
    close(err);
    rewind(f);
    output[fread(output, 1, sizeof output - 1, f)] = '\0';
    fclose(f);
    print_message("%s", output);
    return code;
}

static bool printed(const char *text)
{
    return strstr(output, text) != NULL;
}

enum damage { DELETE, CUT, CHANGE, N_DAMAGES };

/* Damage the files that match; if there is a text, only where it is. */
static void spoil(struct fixture *x, const char *pattern, const char *text,
                  enum damage damage)
{
    char path[FILE_PATH_MAX];
    unsigned n = 0;
    glob_t found;
    assert_int_equal(file_path(path, x->path, pattern), 0);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    for (char **name = found.gl_pathv; *name != NULL; name++) {
        void *data;
        size_t size;
        assert_int_equal(file_read_all(*name, 1 << 20, &data, &size), 0);
        char *begin = data;
        char *at = text != NULL
                       ? memmem(data, size, text, strlen(text))
                       : begin + (strstr(*name, ".lz4") ? size / 2 : 30);
        if (at != NULL) {
            *at ^= 1;
            size = damage == CUT ? (size_t)(at - begin) : size;
            assert_false(damage == DELETE ? unlink(*name)
                                          : file_replace(*name, data, size));
            n++;
        }
        free(data);
    }
    globfree(&found);
    assert_true(n > 0);
}

static void test_salvage_damaged_file_keeps_what_precedes_it(void **state)
{
    static const struct {
        const char *pattern, *text;
        int kept[N_DAMAGES]; /* 0: not tried */
    } cases[] = {
        {"identity", NULL, {LAST, LAST, LAST}},
        {"hardstate.?", NULL, {LAST, LAST, LAST}},
        {"log/*.seg", NULL, {DELTA, DELTA, LAST}},
        {"log/*.seg", "170 is the", {0, 169, 169}},
        {"snapshots/MANIFEST", NULL, {LAST, LAST, LAST}},
        {"snapshots/delta-*", NULL, {BASE, BASE, BASE}},
        {"streams/MANIFEST", NULL, {LAST, LAST, LAST}},
        {"streams/base-*", NULL, {LAST, LAST, LAST}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (enum damage d = DELETE; d < N_DAMAGES; d++) {
            if (cases[i].kept[d] == 0) {
                continue;
            }
            print_message("%s, damage %d\n", cases[i].pattern, d);
            create(*state);
            spoil(*state, cases[i].pattern, cases[i].text, d);
            assert_int_equal(salvage(*state, true), 0);
            assert_int_equal(start(*state), -1);
            assert_int_equal(salvage(*state, false), 0);
            assert_int_equal(start(*state), cases[i].kept[d]);
            assert_int_equal(start(*state), cases[i].kept[d] + 1);
        }
    }
}

static void test_salvage_intact_open_or_hopeless_changes_nothing(void **state)
{
    struct fixture *x = *state;
    create(x);
    assert_int_equal(salvage(x, false), 0);
    fixture_open(x, 1);
    assert_int_equal(salvage(x, false), EXIT_CODE_REFUSED);
    wal_destroy(&x->wal);
    spoil(x, "snapshots/base-*", NULL, CHANGE);
    assert_int_equal(salvage(x, false), EXIT_CODE_REFUSED);
    assert_true(file_is_missing(x->path, "damaged-1"));
    spoil(x, "snapshots/base-*", NULL, CHANGE); /* undoes the change */
    assert_int_equal(start(x), LAST);
}

static void test_salvage_of_only_base_and_deltas_succeeds(void **state)
{
    struct fixture *x = *state;
    struct salvage_request request = {.dirs = {x->path}, .n_dirs = 1};
    struct salvage found;
    struct err_info info;
    create(x);
    spoil(x, "identity", NULL, DELETE);
    spoil(x, "log/*.seg", NULL, DELETE);
    assert_int_equal(salvage_load(&request, &found, &info), 0);
    assert_true(found.is_library && found.may_be_partial);
    state_close(&found.state);
    assert_int_equal(salvage(*state, false), 0);
    assert_int_equal(start(*state), DELTA);
}

/* ---- --partial ---- */

/* The base has four keys in each block. The delta sets the even keys again in
 * two blocks, and deletes DELETED. The log sets IN_LOG. */
enum { LARGE = 40000, LARGE_KEYS = 16, DELETED = 9, IN_LOG = 11 };

static void set_large(wal_t *wal, int key, char round)
{
    static char value[LARGE + 1];
    char name[] = {(char)('a' + key), '\0'};
    unsigned random = (unsigned)key * 256 + (unsigned)round;
    for (size_t i = 0; i < LARGE; i++) {
        random = random * 1103515245 + 12345;
        value[i] = (char)('!' + (random >> 16) % 90);
    }
    value[0] = round;
    assert_int_equal(wal_append(wal, WAL_OP_SET, name, value), 0);
}

static void create_with_blocks(struct fixture *x)
{
    struct err_info info;
    temp_dir_remove_path(x->path);
    fixture_open(x, 1);
    struct wal_private *w = x->wal.wal_private;
    for (int key = 0; key < LARGE_KEYS; key++) {
        set_large(&x->wal, key, '1');
    }
    assert_int_equal(compact_now(w, false, &info), 0);
    assert_int_equal(
        wal_append(&x->wal, WAL_OP_DEL, (char[]){'a' + DELETED, 0}, NULL), 0);
    for (int key = 0; key < LARGE_KEYS; key += 2) {
        set_large(&x->wal, key, '2');
    }
    assert_int_equal(compact_now(w, false, &info), 0);
    assert_int_equal(w->compaction.chain.n_files, 2);
    compact_enter(w);
    compact_shrink(w, UINT64_MAX); /* the log must not replace a file */
    compact_leave(w);
    set_large(&x->wal, IN_LOG, '3');
    wal_destroy(&x->wal);
}

static int note_round(void *rounds, uint8_t op, const char *key,
                      const char *value)
{
    ((char *)rounds)[key[0] - 'a'] = (char)(op == WAL_OP_DEL ? '.' : value[0]);
    return 0;
}

static void expect_keys(struct fixture *x, const char *expected_rounds,
                        const char *expected_doubtful)
{
    char rounds[] = "................", path[FILE_PATH_MAX];
    void *doubtful = NULL;
    size_t size;
    fixture_open(x, 1);
    assert_int_equal(wal_recover(&x->wal, rounds, note_round), 0);
    wal_destroy(&x->wal);
    assert_string_equal(rounds, expected_rounds);
    (void)file_path(path, x->path, "damaged-1/" SALVAGE_LOSS_FILE);
    (void)file_read_all(path, LARGE, &doubtful, &size);
    assert_string_equal(doubtful != NULL ? doubtful : "", expected_doubtful);
    free(doubtful);
}

static void test_salvage_partial_costs_only_the_damaged_keys(void **state)
{
    static const char base[] = "snapshots/base-*",
                      delta[] = "snapshots/delta-*";
    static const char all[] = "a\nb\nc\nd\ne\nf\ng\nh\ni\nj\nk\nm\nn\no\np\n";
    static const struct {
        struct {
            const char *pattern, *text;
            enum damage damage;
        } files[2];
        const char *rounds, *doubtful;
    } cases[] = {
        {{{base, "\ne\n1", CHANGE}}, "21212.2.2.232121", ""},
        {{{base, "CKVsnapH", CHANGE}}, "212121212.232121", ""},
        {{{base, "\ne\n1", CUT}}, "21212.2.2.232.2.", ""},
        {{{base, NULL, DELETE}}, "2.2.2.2.2.232.2.", ""},
        {{{delta, "\na\n2", CHANGE}},
         "111111112.232121",
         "a\nb\nc\nd\ne\nf\ng\nh\n"},
        {{{delta, "\ni\n2", CHANGE}},
         "2121212111131111",
         "h\ni\nj\nk\nm\nn\no\np\n"},
        {{{delta, "\ni\n2", CUT}},
         "2121212111131111",
         "h\ni\nj\nk\nm\nn\no\np\n"},
        {{{delta, NULL, DELETE}}, "1111111111131111", all},
        {{{base, "\ne\n1", CHANGE}, {delta, "\ni\n2", CUT}},
         "21212.2.11131111",
         "i\nj\nk\nm\nn\no\np\n"},
        {{{delta, "CKVsnapH", CUT}, {"snapshots/MANIFEST", NULL, DELETE}},
         "1111111111131111",
         all},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        create_with_blocks(*state);
        for (size_t k = 0; k < 2 && cases[i].files[k].pattern != NULL; k++) {
            spoil(*state, cases[i].files[k].pattern, cases[i].files[k].text,
                  cases[i].files[k].damage);
        }
        assert_int_equal(salvage_partial(*state, false), 0);
        expect_keys(*state, cases[i].rounds, cases[i].doubtful);
    }
}

static void test_salvage_repeated_names_the_earlier_doubts(void **state)
{
    create_with_blocks(*state);
    spoil(*state, "snapshots/delta-*", "\na\n2", CHANGE);
    assert_int_equal(salvage_partial(*state, false), 0);
    assert_true(printed("damaged-1/" SALVAGE_LOSS_FILE));
    assert_int_equal(salvage_partial(*state, false), 0);
    assert_true(printed("is not damaged"));
    assert_true(printed("damaged-1/" SALVAGE_LOSS_FILE));
    spoil(*state, "snapshots/base-*", "\ne\n1", CHANGE);
    assert_int_equal(salvage_partial(*state, false), 0);
    assert_true(printed("  after: d\n  before: i\n"));
    assert_true(printed("damaged-1/" SALVAGE_LOSS_FILE));
    expect_keys(*state, "1111....2.232121", "a\nb\nc\nd\ne\nf\ng\nh\n");
}

static void test_salvage_limits_of_a_gap_are_printed_as_keys(void **state)
{
    static char value[128 * 1024 + 1], long_key[300]; /* a value is a block */
    struct fixture *x = *state;
    struct err_info info;
    memset(value, 'v', sizeof value - 1);
    memset(long_key, 'z', sizeof long_key - 1);
    fixture_open(x, 1);
    fixture_set(x, "a' and before '\xc3\xa4\n\\", value);
    fixture_set(x, "lost", value);
    fixture_set(x, long_key, value);
    assert_int_equal(compact_now(x->wal.wal_private, false, &info), 0);
    wal_destroy(&x->wal);
    spoil(x, "log/*.seg", NULL, DELETE);
    spoil(x, "snapshots/base-*", "\nlost\n", CHANGE);
    assert_int_equal(salvage_partial(x, false), 0);
    assert_true(printed(".lz4\n  after: a' and before '\xc3\xa4\\n\\\\\n"
                        "  before a key that begins with: zzz"));
}

static void test_salvage_delta_known_only_by_name_is_reported(void **state)
{
    struct fixture *x = *state;
    struct salvage_request request = {.dirs = {x->path}, .n_dirs = 1};
    struct salvage found;
    struct err_info info;
    create(x);
    spoil(x, "snapshots/delta-*", NULL, CUT);
    spoil(x, "snapshots/MANIFEST", NULL, CUT);
    spoil(x, "log/*.seg", NULL, DELETE);
    assert_int_equal(salvage_load(&request, &found, &info), 0);
    assert_int_equal(found.state.index, BASE);
    assert_int_equal(found.last_index, DELTA);
    state_close(&found.state);
}

/* ---- space ---- */

static void test_salvage_old_files_that_stop_appends_are_reported(void **state)
{
    struct fixture *x = *state;
    char path[FILE_PATH_MAX];
    create_with_blocks(x);
    (void)file_path(path, x->path, "reserve");
    assert_int_equal(file_replace(path, "", 1), 0);
    spoil(x, "identity", NULL, DELETE);
    fault_file_limit_free(512 * 1024);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(salvage_partial(x, false), EXIT_CODE_REFUSED);
        assert_true(printed("the program lacks disk space"));
        assert_true(printed("/damaged-1 to another one") && !printed("node"));
    }
    assert_true(file_is_missing(x->path, "reserve"));

    spoil(x, "identity", NULL, DELETE);
    assert_int_equal(salvage_partial(x, true), 0);
    assert_true(printed("warning: ") && printed("/damaged-* to another one"));
    (void)file_path(path, x->path, "damaged-1");
    temp_dir_remove_path(path);
    assert_int_equal(salvage_partial(x, false), EXIT_CODE_REFUSED);
    assert_true(printed("/damaged-2 to another one"));

    fault_file_limit_free(4 * 1024 * 1024); /* a node would get a warning */
    assert_int_equal(salvage_partial(x, false), 0);
    assert_false(printed("disk space"));
    fixture_open(x, 1);
    set_large(&x->wal, 0, '4');
    fault_file_limit_free(UINT64_MAX);
}

/* The library's advice after an interruption lacks the option. */
static void test_salvage_partial_is_continued_without_its_option(void **state)
{
    struct fixture *x = *state;
    create_with_blocks(x);
    spoil(x, "snapshots/delta-*", "\na\n2", CHANGE);
    fault_file_arm(FAULT_RENAME, 4, ERR_NOSPACE, FAULT_CRASH);
    assert_int_equal(salvage_partial(x, false), EXIT_CODE_REFUSED);
    assert_true(fault_file_disarm());
    assert_true(printed("move the directory to a larger volume"));
    assert_int_equal(salvage(x, false), 0);
    expect_keys(x, "111111112.232121", "a\nb\nc\nd\ne\nf\ng\nh\n");
}

static void test_salvage_interrupted_continues(void **state)
{
    unsigned long n = 0;
    for (bool has_failed = true; has_failed;) {
        create(*state);
        spoil(*state, "log/*.seg", "170 is the", CHANGE);
        fault_file_arm(FAULT_RENAME | FAULT_MAKE_DIR | FAULT_WRITE, ++n,
                       ERR_NOSPACE, FAULT_CRASH);
        int code = salvage(*state, false);
        has_failed = fault_file_disarm();
        assert_int_equal(code, has_failed ? EXIT_CODE_REFUSED : 0);
        assert_true(!has_failed || start(*state) == -1);
        assert_int_equal(salvage(*state, false), 0);
        assert_int_equal(start(*state), 169);
    }
    assert_true(n > 20);
}

static void test_salvage_value_above_a_nodes_limit_is_kept(void **state)
{
    struct fixture *x = *state;
    char *value = calloc(1, STORE_VALUE_MAX + 3);
    assert_non_null(value);
    memset(value, 'v', STORE_VALUE_MAX);
    memset(value + STORE_VALUE_MAX, 'w', 2);
    temp_dir_remove(&x->dir);
    temp_dir_make(&x->dir); /* not in memory */
    snprintf(x->path, sizeof x->path, "%s/data", x->dir.path);
    fixture_open(x, 1);
    fixture_set(x, "large", value);
    fixture_set(x, "", "");
    wal_destroy(&x->wal);
    spoil(x, "identity", NULL, DELETE);
    assert_int_equal(salvage(x, false), 0);
    fixture_open(x, 1);
    fixture_recover(x);
    assert_int_equal(x->n_ops, 2);
    assert_string_equal(fixture_get(x, ""), "");
    assert_true(strcmp(fixture_get(x, "large"), value) == 0);
    free(value);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_salvage_damaged_file_keeps_what_precedes_it),
        fixture_test(test_salvage_intact_open_or_hopeless_changes_nothing),
        fixture_test(test_salvage_of_only_base_and_deltas_succeeds),
        fixture_test(test_salvage_partial_costs_only_the_damaged_keys),
        fixture_test(test_salvage_repeated_names_the_earlier_doubts),
        fixture_test(test_salvage_limits_of_a_gap_are_printed_as_keys),
        fixture_test(test_salvage_delta_known_only_by_name_is_reported),
        fixture_test(test_salvage_old_files_that_stop_appends_are_reported),
        fixture_test(test_salvage_partial_is_continued_without_its_option),
        fixture_test(test_salvage_interrupted_continues),
        fixture_test(test_salvage_value_above_a_nodes_limit_is_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
