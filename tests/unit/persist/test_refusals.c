/* Invalid arguments, handles, directories and entries, with errno and message.
 */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/persist/wal_fixture.h"

#include <unistd.h>

#include "persist/directory.h"
#include "persist/entry.h"
#include "persist/error.h"
#include "util/file.h"

/* The call failed with this errno and a message that contains this text. */
static void refused(int rv, int error, const char *words)
{
    assert_int_equal(rv, -1);
    assert_int_equal(errno, error);
    if (strstr(persist_errmsg(), words) == NULL) {
        fail_msg("\"%s\" does not say \"%s\"", persist_errmsg(), words);
    }
}

static void test_refusals_each_code_has_an_errno(void **state)
{
    static const struct {
        int code;
        int error;
    } table[] = {
        {ERR_NOMEM, ENOMEM},    {ERR_NOSPACE, ENOSPC}, {ERR_CORRUPT, EBADMSG},
        {ERR_VERSION, ENOTSUP}, {ERR_EXISTS, EEXIST},  {ERR_NOTFOUND, ENOENT},
        {ERR_CLUSTER, EINVAL},  {ERR_INVALID, EINVAL}, {ERR_BUSY, EBUSY},
        {ERR_LOCKED, EBUSY},    {ERR_RANGE, ERANGE},   {ERR_GAP, ERANGE},
        {ERR_TOOBIG, EMSGSIZE}, {ERR_AGAIN, EAGAIN},   {ERR_STOPPED, ECANCELED},
        {ERR_ACCESS, EACCES},   {ERR_READONLY, EROFS}, {ERR_IO, EIO},
        {-9999, EIO},
    };
    (void)state;
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        assert_int_equal(error_number(table[i].code), table[i].error);
    }
    assert_int_equal(error_return(0, NULL), 0);
    refused(error_return(ERR_NOSPACE, NULL), ENOSPC, err_text(ERR_NOSPACE));
    assert_string_not_equal(persist_version(), "");
}

static void test_refusals_invalid_options_are_rejected(void **state)
{
    struct fixture *x = *state;
    uint64_t value = 7;
    wal_t closed;
    memset(&closed, 0, sizeof closed);
    refused(wal_set_option(NULL, (enum wal_option)99, 1), EINVAL, "99");
    refused(wal_set_option(NULL, WAL_OPTION_COMPACT_RATIO, 101), EINVAL, "101");
    refused(wal_set_option(&closed, WAL_OPTION_BATCH_SIZE, 5), EINVAL,
            "not open");
    refused(wal_get_option(NULL, (enum wal_option)99, &value), EINVAL, "99");
    refused(wal_get_option(NULL, WAL_OPTION_BATCH_SIZE, NULL), EINVAL,
            "option");
    refused(wal_get_option(&closed, WAL_OPTION_BATCH_SIZE, &value), EINVAL,
            "not open");
    assert_int_equal(value, 7);
    fixture_open(x, 1);
    refused(wal_set_option(&x->wal, WAL_OPTION_FILE_SIZE, 1 << 20), EINVAL,
            "wal_init");
    assert_int_equal(wal_get_option(&x->wal, WAL_OPTION_BATCH_SIZE, &value), 0);
    assert_int_equal(value, INCREMENTAL_BATCH_SIZE);
}

static void test_refusals_closed_handles_are_rejected(void **state)
{
    wal_t closed;
    wal_file_info_t file;
    persist_stats_t stats;
    size_t count;
    (void)state;
    memset(&closed, 0, sizeof closed);
    refused(wal_get_stats(NULL, &stats), EINVAL, "log");
    refused(wal_get_stats(&closed, &stats), EINVAL, "log");
    refused(wal_list_files(NULL, &file, 1, &count), EINVAL, "log");
    refused(wal_list_files(&closed, &file, 1, &count), EINVAL, "log");
    refused(persist_init(NULL, "x", 1), EINVAL, "NULL");
    refused(persist_get_stats(NULL, &stats), EINVAL, "log");
    wal_reset_stats(NULL);
    wal_reset_stats(&closed);
    persist_reset_stats(NULL);
    persist_destroy(NULL);
    wal_destroy(NULL);
    wal_destroy(&closed);
}

static void test_refusals_missing_out_parameters_are_rejected(void **state)
{
    struct fixture *x = *state;
    wal_file_info_t file;
    size_t count = 0;
    fixture_open(x, 1);
    refused(wal_get_stats(&x->wal, NULL), EINVAL, "out is NULL");
    refused(wal_list_files(&x->wal, NULL, 1, &count), EINVAL, "files or");
    refused(wal_list_files(&x->wal, &file, 1, NULL), EINVAL, "files or");
    assert_int_equal(wal_list_files(&x->wal, NULL, 0, &count), 0);
    assert_true(count > 0);
}

static int make(const char *dir, struct err_info *info)
{
    char path[DIRECTORY_PATH_MAX];
    int rv = directory_make(dir, path, info);
    assert_true(rv != 0 || path[0] == '/');
    return rv;
}

static void test_refusals_invalid_directories_are_rejected(void **state)
{
    struct fixture *x = *state;
    static char longest[DIRECTORY_PATH_MAX + 2];
    struct err_info info;
    char path[400];
    struct file *f = NULL;
    memset(longest, 'x', sizeof longest - 1);
    assert_int_equal(make("", &info), ERR_INVALID);
    assert_non_null(strstr(info.message, "empty"));
    assert_int_equal(make(longest, &info), ERR_INVALID);
    assert_non_null(strstr(info.message, "too long"));
    assert_int_equal(make("/nowhere/at/all", &info), ERR_NOTFOUND);
    assert_int_equal(make("/", &info), 0);
    assert_int_equal(make(".", &info), 0);
    snprintf(path, sizeof path, "%s/one///", x->dir.path);
    assert_int_equal(make(path, &info), 0);
    assert_int_equal(make(path, &info), 0);
    snprintf(path, sizeof path, "%s/file", x->dir.path);
    assert_int_equal(file_open(path, FILE_WRITE | FILE_CREATE, &f), 0);
    file_close(f);
    assert_int_equal(wal_init(&x->wal, path, 1), -1);
    /* The directory's name must be durable. */
    snprintf(path, sizeof path, "%s/two", x->dir.path);
    fault_file_arm(FAULT_SYNC_DIR, 1, ERR_IO, FAULT_ONCE);
    assert_int_equal(make(path, &info), ERR_IO);
    assert_true(fault_file_disarm());
    fault_file_arm(FAULT_SYNC_DIR, 1, ERR_ACCESS, FAULT_ONCE);
    assert_int_equal(make(path, &info), 0); /* it exists already */
    assert_true(fault_file_disarm());
}

static void test_refusals_failed_persist_init_closes_the_log(void **state)
{
    struct fixture *x = *state;
    persist_state_t both;
    struct file *f = NULL;
    char path[400];
    assert_int_equal(persist_init(&both, x->path, 1), 0);
    persist_destroy(&both);
    snprintf(path, sizeof path, "%s/streams", x->path);
    temp_dir_remove_path(path);
    assert_int_equal(file_open(path, FILE_WRITE | FILE_CREATE, &f), 0);
    file_close(f);
    assert_int_equal(persist_init(&both, x->path, 1), -1);
    /* Nothing stays locked. */
    assert_int_equal(file_unlink(path), 0);
    assert_int_equal(persist_init(&both, x->path, 1), 0);
    persist_destroy(&both);
}

static int one_key(void *engine, char ***keys, int *count)
{
    (void)engine;
    *keys = malloc(sizeof **keys);
    (*keys)[0] = strdup("key");
    *count = 1;
    return 0;
}

static int one_value(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)key;
    *value = strdup("of the base");
    return 0;
}

/* A manifest that was removed by mistake can be restored. */
static void test_refusals_missing_manifest_changes_nothing(void **state)
{
    struct fixture *x = *state;
    char manifest[TEMP_DIR_MAX + 64];
    char aside[TEMP_DIR_MAX + 64];
    char value[3001];
    size_t n = 2;
    memset(value, 'v', 3000);
    value[3000] = '\0';
    fixture_open(x, 0);
    for (unsigned i = 0; i < 300; i++) { /* four files */
        fixture_set(x, "key", value);
    }
    fixture_set(x, "key", "of the base");
    assert_int_equal(wal_compact_logs(&x->wal, x, one_key, one_value), 0);
    for (unsigned i = 0; i < 30000 && n > 1; i++) {
        assert_int_equal(wal_list_files(&x->wal, NULL, 0, &n), 0);
        usleep(1000);
    }
    assert_int_equal(n, 1);
    wal_destroy(&x->wal);
    snprintf(manifest, sizeof manifest, "%s/snapshots/MANIFEST", x->path);
    snprintf(aside, sizeof aside, "%s/MANIFEST", x->dir.path);
    assert_int_equal(rename(manifest, aside), 0);
    assert_int_equal(wal_init(&x->wal, x->path, 0), -1);
    assert_int_equal(errno, EBADMSG);
    assert_non_null(strstr(persist_errmsg(), "snapshots/MANIFEST is missing"));
    assert_int_equal(rename(aside, manifest), 0);
    fixture_open(x, 0);
    fixture_recover(x);
    assert_int_equal(x->n_ops, 1);
    fixture_check_op(x, 0, WAL_OP_SET, "key", "of the base");
}

/* The remedies are those of a program, not of a cluster node. */
static void test_refusals_damaged_log_names_the_remedy(void **state)
{
    struct fixture *x = *state;
    char path[TEMP_DIR_MAX + 64];
    fixture_open(x, 1);
    fixture_set(x, "key", "value");
    wal_destroy(&x->wal);
    for (int i = 0; i < 2; i++) {
        snprintf(path, sizeof path, "%s/hardstate.%d", x->path, i);
        assert_int_equal(unlink(path), 0);
    }
    refused(wal_init(&x->wal, x->path, 0), EBADMSG,
            "; restore the directory from a backup");
    assert_null(strstr(persist_errmsg(), "Lost node"));
}

static void test_refusals_failed_write_names_the_remedy(void **state)
{
    struct fixture *x = *state;
    fixture_open(x, 1);
    fault_file_arm(FAULT_COMPLETE, 1, ERR_IO, FAULT_ONCE);
    refused(wal_append(&x->wal, WAL_OP_SET, "key", "value"), EIO,
            "; check the disk, then close the log and open it again");
    assert_null(strstr(persist_errmsg(), "process"));
}

static void test_refusals_invalid_entries_are_rejected(void **state)
{
    static const uint8_t set[] = {3, 'k', 'e', 'y', 'v'};
    static const uint8_t beyond[] = {9, 'k'};
    static const uint8_t endless[] = {0x80};
    struct entry e;
    uint8_t out[8];
    (void)state;
    assert_int_equal(entry_decode(ENTRY_SET, set, sizeof set, &e), 0);
    assert_int_equal(e.key.size, 3);
    assert_int_equal(e.value.size, 1);
    assert_int_equal(entry_decode(ENTRY_DEL, set, sizeof set, &e), ERR_CORRUPT);
    assert_int_equal(entry_decode(ENTRY_DEL, set, 4, &e), 0);
    assert_int_equal(entry_decode(ENTRY_MOD, beyond, 2, &e), ERR_CORRUPT);
    assert_int_equal(entry_decode(ENTRY_MOD, endless, 1, &e), ERR_CORRUPT);
    assert_int_equal(entry_decode(1, set, sizeof set, &e), ERR_CORRUPT);
    assert_int_equal(entry_decode(ENTRY_NOOP, set, 1, &e), ERR_CORRUPT);
    assert_int_equal(entry_decode(ENTRY_NOOP, set, 0, &e), 0);
    assert_int_equal(entry_size(&e), 0);
    entry_encode(&e, out);
}

#define test(f)                                                                \
    cmocka_unit_test_setup_teardown(f, fixture_setup, fixture_teardown)

static void test_refusals_log_behind_the_base_deletes_no_snapshot(void **state)
{
    struct fixture *x = *state;
    char unnamed[TEMP_DIR_MAX + 64];
    struct err_info info;
    fixture_open(x, 0);
    fixture_set(x, "key", "of the base");
    assert_int_equal(wal_compact_logs(&x->wal, x, one_key, one_value), 0);
    wal_destroy(&x->wal);
    snprintf(unnamed, sizeof unnamed, "%s/snapshots/delta-1-2-00000000.lz4",
             x->path);
    assert_int_equal(file_replace(unnamed, "", 0), 0);
    assert_int_equal(raftlog_erase(x->path, &info), 0);
    for (int i = 0; i < 2; i++) {
        refused(wal_init(&x->wal, x->path, 0), EBADMSG,
                "missing but there are snapshots");
    }
    assert_int_equal(access(unnamed, F_OK), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        test(test_refusals_each_code_has_an_errno),
        test(test_refusals_invalid_options_are_rejected),
        test(test_refusals_closed_handles_are_rejected),
        test(test_refusals_missing_out_parameters_are_rejected),
        test(test_refusals_invalid_directories_are_rejected),
        test(test_refusals_failed_persist_init_closes_the_log),
        test(test_refusals_missing_manifest_changes_nothing),
        test(test_refusals_damaged_log_names_the_remedy),
        test(test_refusals_failed_write_names_the_remedy),
        test(test_refusals_invalid_entries_are_rejected),
        test(test_refusals_log_behind_the_base_deletes_no_snapshot),
    };
    return cmocka_run_group_tests_name("refusals", tests, NULL, NULL);
}
