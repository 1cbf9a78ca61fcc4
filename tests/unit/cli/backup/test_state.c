/* The state that a restore makes, loaded again as from a stopped node, also
 * with a log after it and with damage. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "cli/backup/restore/new_node.h"
#include "cli/backup/load/replay.h"
#include "node/command/command.h"
#include "node/command/proposal.h"
#include "raftlog/identity.h"
#include "tests/lib/log_owner.h"
#include "util/block.h"

enum { INDEX = 100, TERM = 7 };

static struct temp_dir dir;
static struct new_node node = {.cluster_id = "a new cluster",
                               .name = "new",
                               .member = {3, "host:7100", 1}};

static int write_node(void **state)
{
    struct state s = {.index = INDEX, .term = TERM, .clock_ms = 1000};
    struct err_info info;
    (void)state;
    temp_dir_make_in(&dir, NULL);
    assert_int_equal(store_new(&s.store), 0);
    assert_int_equal(store_set(s.store, 0, bytes_of("a"), bytes_of("1"), 0, 0),
                     0);
    assert_int_equal(
        store_set(s.store, 0, bytes_of("b"), bytes_of("2"), 0, 5000), 0);
    assert_int_equal(store_set(s.store, 9, bytes_of("a"), bytes_of("3"), 0, 0),
                     0);
    if (new_node_write(dir.path, &node, &s, &info) != 0) {
        fail_msg("%s", info.message);
    }
    assert_int_equal(new_node_write(dir.path, &node, &s, &info), ERR_EXISTS);
    state_close(&s);
    return 0;
}

static int remove_node(void **state)
{
    (void)state;
    temp_dir_remove(&dir);
    return 0;
}

static void load(uint64_t at, struct state *s)
{
    struct err_info info;
    if (state_load(dir.path, at, s, &info) != 0) {
        fail_msg("%s", info.message);
    }
}

static void assert_value(const struct state *s, const char *key,
                         const char *value)
{
    const struct store_item *item = store_get(s->store, 0, bytes_of(key));
    assert_int_equal(item != NULL, value != NULL);
    if (value != NULL) {
        struct bytes found = store_item_value(item);
        assert_int_equal(found.size, strlen(value));
        assert_memory_equal(found.data, value, found.size);
    }
}

static void test_state_of_a_new_node_is_complete(void **state)
{
    struct state s;
    (void)state;
    load(UINT64_MAX, &s);
    assert_int_equal(s.index, INDEX);
    assert_int_equal(s.term, TERM);
    assert_int_equal(s.clock_ms, 1000);
    assert_int_equal(store_count(s.store), 3);
    assert_true(s.is_node);
    assert_memory_equal(s.cluster_id, node.cluster_id, sizeof s.cluster_id);
    assert_value(&s, "a", "1");
    state_close(&s);
}

/* ---- with a log ---- */

static struct raftlog_entry entry_of(const char *command, const char *key,
                                     const char *value, uint64_t clock_ms)
{
    struct raftlog_entry e = {.term = TERM, .kind = 1};
    struct proposal p = {.kind = PROPOSAL_COMMAND, .clock_ms = clock_ms};
    p.argv = p.inline_argv;
    p.argv[0] = bytes_of(command);
    p.argv[1] = bytes_of(key);
    p.argv[2] = bytes_of(value != NULL ? value : "");
    p.argc = value != NULL ? 3 : 2;
    p.code = command_find(p.argv[0])->code;
    e.block = proposal_encode(&p, &e.size);
    assert_non_null(e.block);
    e.data = e.block;
    return e;
}

static void append(struct log_owner *o, uint64_t index, struct raftlog_entry e)
{
    assert_int_equal(raftlog_append(o->log, index, &e, 1), 0);
    block_unref(e.block);
}

static void open_log(struct log_owner *o)
{
    log_owner_init(o, dir.path);
    o->options.node_id = node.member.id;
    memcpy(o->options.cluster_id, node.cluster_id, sizeof node.cluster_id);
    assert_int_equal(log_owner_open(o), 0);
}

static void write_log(void)
{
    struct log_owner o;
    struct raftlog_entry sweep = {.term = TERM, .kind = 1};
    open_log(&o);
    assert_int_equal(raftlog_last_index(o.log), INDEX);
    append(&o, INDEX + 1, entry_of("SET", "a", "x", 2000));
    append(&o, INDEX + 2, entry_of("SET", "a", "lost", 2000));
    append(&o, INDEX + 3, entry_of("SET", "c", "lost", 2000));
    log_owner_close(&o); /* they are on disk */
    assert_int_equal(log_owner_open(&o), 0);
    append(&o, INDEX + 2, entry_of("APPEND", "a", "y", 6000)); /* truncates */
    sweep.block = proposal_encode(&(struct proposal){.kind = PROPOSAL_SWEEP,
                                                     .clock_ms = 6000,
                                                     .sweep_max = 10},
                                  &sweep.size);
    sweep.data = sweep.block;
    append(&o, INDEX + 3, sweep);
    append(&o, INDEX + 4, entry_of("DEL", "a", NULL, 6000));
    log_owner_close(&o);
}

static void test_state_includes_the_log(void **state)
{
    struct state s;
    (void)state;
    write_log();
    load(UINT64_MAX, &s);
    assert_int_equal(s.index, INDEX + 4);
    assert_int_equal(store_count(s.store), 1);
    state_close(&s);
    load(INDEX + 3, &s);
    assert_value(&s, "a", "xy");
    assert_value(&s, "b", NULL); /* expired */
    assert_value(&s, "c", NULL);
    assert_int_equal(s.clock_ms, 6000);
    state_close(&s);
    load(INDEX + 1, &s);
    assert_int_equal(s.index, INDEX + 1);
    assert_value(&s, "a", "x");
    assert_value(&s, "b", "2");
    state_close(&s);
}

/* The snapshot became durable, but not the truncation of the log. */
static void test_state_excludes_a_log_that_conflicts(void **state)
{
    struct raftlog_entry e = entry_of("SET", "a", "lost", 2000);
    (void)state;
    e.term = TERM - 1;
    for (uint64_t base = INDEX - 1; base <= INDEX; base++) {
        struct raftlog_entry entries[] = {e, e};
        struct log_owner o;
        struct state s;
        open_log(&o);
        assert_int_equal(raftlog_reset(o.log, base, e.term), 0);
        assert_int_equal(raftlog_append(o.log, base + 1, entries, 2), 0);
        log_owner_close(&o);
        load(UINT64_MAX, &s);
        assert_value(&s, "a", "1");
        assert_int_equal(s.index, INDEX);
        state_close(&s);
    }
    block_unref(e.block);
}

static void test_state_of_a_running_node_is_refused(void **state)
{
    struct file *lock, *second;
    struct err_info info;
    struct state s;
    (void)state;
    assert_int_equal(state_lock(dir.path, &lock, &info), 0);
    assert_null(lock); /* no node has used it */
    assert_int_equal(identity_lock(dir.path, &lock, &info), 0);
    assert_int_equal(state_lock(dir.path, &second, &info), ERR_LOCKED);
    file_close(lock);
    assert_int_equal(state_load(dir.path, INDEX - 1, &s, &info), ERR_NOTFOUND);
}

/* ---- damage ---- */

static void flip_each_byte(const char *name)
{
    char path[TEMP_DIR_MAX + 100];
    FILE *f;
    long size;
    snprintf(path, sizeof path, "%s/snapshots/%s", dir.path, name);
    f = fopen(path, "r+");
    assert_non_null(f);
    setvbuf(f, NULL, _IONBF, 0);
    assert_int_equal(fseek(f, 0, SEEK_END), 0);
    size = ftell(f);
    assert_true(size > 100);
    for (long at = 0; at < size; at++) {
        struct err_info info;
        struct state s;
        int byte;
        fseek(f, at, SEEK_SET);
        byte = fgetc(f);
        fseek(f, at, SEEK_SET);
        fputc(byte ^ (1 << (at % 8)), f);
        if (state_load(dir.path, UINT64_MAX, &s, &info) == 0) {
            fail_msg("%s: byte %ld has no effect", name, at);
        }
        fseek(f, at, SEEK_SET);
        fputc(byte, f);
    }
    fclose(f);
}

static int flip_file(void *ctx, const char *name)
{
    (void)ctx;
    if (strcmp(name, "incoming") != 0) {
        flip_each_byte(name);
    }
    return 0;
}

static void test_state_with_a_flipped_bit_is_refused(void **state)
{
    char path[TEMP_DIR_MAX + 100];
    (void)state;
    snprintf(path, sizeof path, "%s/snapshots", dir.path);
    assert_int_equal(file_list(path, flip_file, NULL), 0);
}

/* The damaged frame has replaced the entry that precedes the next frame. */
static void test_state_after_damage_mixes_no_histories(void **state)
{
    static const char *const values[] = {"old", "new", "+"};
    static const uint8_t zeroes[4096];
    struct err_info info;
    struct log_owner o;
    struct file *file;
    struct state s;
    struct raftlog_file segment;
    char path[TEMP_DIR_MAX + 100];
    (void)state;
    load(UINT64_MAX, &s);
    for (unsigned i = 0; i < 3; i++) {
        struct raftlog_entry e = entry_of("APPEND", "a", values[i], 2000);
        open_log(&o);
        if (i == 1) {
            assert_int_equal(raftlog_files(o.log, &segment, 1), 1);
        }
        e.term += i > 0;
        append(&o, INDEX + 1 + (i == 2), e);
        log_owner_close(&o);
    }
    snprintf(path, sizeof path, "%s/log/%s", dir.path, segment.name);
    assert_int_equal(file_open(path, FILE_WRITE, &file), 0);
    assert_int_equal(
        file_write_at(file, zeroes, sizeof zeroes, segment.used_bytes), 0);
    file_close(file);
    assert_int_equal(replay_log(dir.path, STATE_NO_LIMIT, &s, &info),
                     ERR_CORRUPT);
    assert_non_null(strstr(info.message, "--at 101 uses the state before"));
    state_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_state_of_a_new_node_is_complete,
                                        write_node, remove_node),
        cmocka_unit_test_setup_teardown(test_state_includes_the_log, write_node,
                                        remove_node),
        cmocka_unit_test_setup_teardown(
            test_state_excludes_a_log_that_conflicts, write_node, remove_node),
        cmocka_unit_test_setup_teardown(test_state_of_a_running_node_is_refused,
                                        write_node, remove_node),
        cmocka_unit_test_setup_teardown(
            test_state_with_a_flipped_bit_is_refused, write_node, remove_node),
        cmocka_unit_test_setup_teardown(
            test_state_after_damage_mixes_no_histories, write_node,
            remove_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
