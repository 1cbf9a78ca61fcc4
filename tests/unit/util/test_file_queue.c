/* The writer thread: order, failures, and flushes of the device. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "util/err.h"
#include "util/file.h"
#include "tests/lib/fault_file.h"
#include "tests/lib/temp_dir.h"

enum { SIZE = 4096, N_BLOCKS = 64 };

struct fixture {
    struct temp_dir dir;
    struct file *file;
    struct file_queue *queue;
    uint8_t *buf[FILE_QUEUE_DEPTH_MAX];
};

static void open_fixture(struct fixture *fx)
{
    temp_dir_make(&fx->dir);
    assert_int_equal(file_open(temp_dir_path(&fx->dir, "x"),
                               FILE_WRITE | FILE_CREATE | FILE_DIRECT,
                               &fx->file),
                     0);
    assert_int_equal(file_fill(fx->file, 0, N_BLOCKS * SIZE, 0), 0);
    assert_int_equal(file_queue_new(&fx->queue), 0);
    for (unsigned i = 0; i < FILE_QUEUE_DEPTH_MAX; i++) {
        fx->buf[i] = file_buffer_new(SIZE);
        assert_non_null(fx->buf[i]);
        memset(fx->buf[i], (int)('a' + i), SIZE);
    }
}

static void close_fixture(struct fixture *fx)
{
    file_queue_free(fx->queue);
    file_close(fx->file);
    for (unsigned i = 0; i < FILE_QUEUE_DEPTH_MAX; i++) {
        file_buffer_free(fx->buf[i], SIZE);
    }
    temp_dir_remove(&fx->dir);
}

/* Write buffer i to block `block`; the tag is the buffer. */
static void write_block(struct fixture *fx, unsigned i, unsigned block,
                        bool durable)
{
    file_queue_write(fx->queue, fx->file, fx->buf[i], SIZE,
                     (uint64_t)block * SIZE, durable, fx->buf[i]);
}

/* Wait for the next completion. */
static struct file_completion reap(struct file_queue *q)
{
    struct file_completion c;

    while (!file_queue_reap(q, &c)) {
        assert_int_equal(file_queue_wait(q, 10000), 0);
    }
    return c;
}

/* The first byte of a block, read through another descriptor. */
static uint8_t byte_of(struct fixture *fx, unsigned block)
{
    uint8_t byte = 0;
    size_t n = 0;
    struct file *f;

    assert_int_equal(file_open(temp_dir_path(&fx->dir, "x"), FILE_READ, &f), 0);
    assert_int_equal(file_read_at(f, &byte, 1, (uint64_t)block * SIZE, &n), 0);
    assert_int_equal(n, 1);
    file_close(f);
    return byte;
}

static void test_file_queue_when_full_completes_in_order(void **state)
{
    struct fixture fx;
    struct file_completion c;

    (void)state;
    open_fixture(&fx);
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < FILE_QUEUE_DEPTH_MAX; i++) {
            write_block(&fx, i, round * FILE_QUEUE_DEPTH_MAX + i, true);
        }
        for (unsigned i = 0; i < FILE_QUEUE_DEPTH_MAX; i++) {
            c = reap(fx.queue);
            assert_int_equal(c.status, 0);
            assert_ptr_equal(c.tag, fx.buf[i]);
        }
    }
    assert_false(file_queue_reap(fx.queue, &c));
    for (unsigned i = 0; i < 3 * FILE_QUEUE_DEPTH_MAX; i++) {
        assert_int_equal(byte_of(&fx, i), 'a' + i % FILE_QUEUE_DEPTH_MAX);
    }
    close_fixture(&fx);
}

static void test_file_queue_awaited_write_keeps_the_order(void **state)
{
    struct fixture fx;

    (void)state;
    open_fixture(&fx);
    file_queue_set_awaited(fx.queue, true);
    write_block(&fx, 0, 0, true);
    file_queue_set_awaited(fx.queue, false);
    write_block(&fx, 1, 0, true);
    assert_ptr_equal(reap(fx.queue).tag, fx.buf[0]);
    assert_ptr_equal(reap(fx.queue).tag, fx.buf[1]);
    assert_int_equal(byte_of(&fx, 0), 'b');
    close_fixture(&fx);
}

static void test_file_queue_awaited_write_needs_no_thread(void **state)
{
    struct fixture fx;
    struct file_completion c;

    (void)state;
    open_fixture(&fx);
    file_queue_set_awaited(fx.queue, true);
    write_block(&fx, 0, 0, true);
    assert_int_equal(file_queue_wait(fx.queue, 0), 0);
    assert_true(file_queue_reap(fx.queue, &c));
    assert_int_equal(c.status, 0);
    write_block(&fx, 1, 1, true);
    file_queue_free(fx.queue);
    fx.queue = NULL;
    assert_int_equal(byte_of(&fx, 1), 'b');
    close_fixture(&fx);
}

static void test_file_queue_wait_while_idle_times_out(void **state)
{
    struct fixture fx;

    (void)state;
    open_fixture(&fx);
    assert_int_equal(file_queue_wait(fx.queue, 0), ERR_AGAIN);
    close_fixture(&fx);
    file_queue_free(NULL);
}

static void test_file_queue_fd_after_reap_is_not_readable(void **state)
{
    struct fixture fx;
    struct file_completion c;
    struct pollfd p;

    (void)state;
    open_fixture(&fx);
    write_block(&fx, 0, 0, true);
    assert_int_equal(file_queue_wait(fx.queue, 10000), 0);
    (void)reap(fx.queue);
    assert_false(file_queue_reap(fx.queue, &c));
    p.fd = file_queue_fd(fx.queue);
    p.events = POLLIN;
    assert_int_equal(poll(&p, 1, 0), 0);
    close_fixture(&fx);
}

static void test_file_queue_free_completes_operations(void **state)
{
    struct fixture fx;

    (void)state;
    open_fixture(&fx);
    for (unsigned i = 0; i < FILE_QUEUE_DEPTH_MAX; i++) {
        write_block(&fx, i, i, true);
    }
    file_queue_free(fx.queue);
    fx.queue = NULL;
    for (unsigned i = 0; i < FILE_QUEUE_DEPTH_MAX; i++) {
        assert_int_equal(byte_of(&fx, i), 'a' + i);
    }
    close_fixture(&fx);
}

static void test_file_queue_relaxed_writes_and_sync_complete(void **state)
{
    struct fixture fx;

    (void)state;
    open_fixture(&fx);
    write_block(&fx, 1, 1, false);
    write_block(&fx, 2, 2, true);
    file_queue_sync(fx.queue, fx.file, &fx);
    assert_ptr_equal(reap(fx.queue).tag, fx.buf[1]);
    assert_ptr_equal(reap(fx.queue).tag, fx.buf[2]);
    assert_ptr_equal(reap(fx.queue).tag, &fx);
    assert_int_equal(byte_of(&fx, 1), 'b');
    assert_int_equal(byte_of(&fx, 2), 'c');
    close_fixture(&fx);
}

static void test_file_queue_after_failure_writes_nothing(void **state)
{
    struct fixture fx;
    struct file_completion c;
    struct file *read_only;

    (void)state;
    open_fixture(&fx);
    assert_int_equal(
        file_open(temp_dir_path(&fx.dir, "x"), FILE_READ, &read_only), 0);
    file_queue_write(fx.queue, read_only, fx.buf[0], SIZE, 0, true, &fx);
    write_block(&fx, 1, 1, true);
    file_queue_sync(fx.queue, fx.file, &fx);
    for (unsigned i = 0; i < 3; i++) {
        c = reap(fx.queue);
        assert_int_equal(c.status, ERR_IO);
        assert_int_equal(c.os_error, EBADF);
    }
    assert_int_equal(byte_of(&fx, 1), 0);
    file_close(read_only);
    close_fixture(&fx);
}

static void test_file_queue_injected_failure_is_reported(void **state)
{
    struct fixture fx;

    (void)state;
    open_fixture(&fx);
    fault_file_arm(FAULT_COMPLETE, 1, ERR_IO, FAULT_ONCE);
    write_block(&fx, 0, 0, true);
    assert_int_equal(reap(fx.queue).status, ERR_IO);
    assert_true(fault_file_disarm());
    close_fixture(&fx);
}

/* Flush requests that the device of path has completed; -1: unknown, because
 * the file system has no device. */
static long long flush_count(const char *path)
{
    struct stat st;
    char name[128];
    unsigned long long field = 0;
    FILE *f;
    int n = 0;

    if (stat(path, &st) != 0) {
        return -1;
    }
    snprintf(name, sizeof name, "/sys/dev/block/%u:%u/partition",
             major(st.st_dev), minor(st.st_dev));
    /* Flushes are counted on the whole disk, not on its partitions. */
    snprintf(name, sizeof name, "/sys/dev/block/%u:%u/%sstat", major(st.st_dev),
             minor(st.st_dev), access(name, F_OK) == 0 ? "../" : "");
    f = fopen(name, "r");
    if (f == NULL) {
        return -1;
    }
    while (n < 16 && fscanf(f, "%llu", &field) == 1) {
        n++;
    }
    fclose(f);
    return n == 16 ? (long long)field : -1;
}

/* Other programs flush too and could hide a missing flush: use the lowest count
 * of several rounds. */
static void count_flushes(bool separate)
{
    enum { N_WRITES = 50, N_ROUNDS = 5 };
    struct fixture fx;
    long long least = -1;

    open_fixture(&fx);
    for (unsigned round = 0; round < N_ROUNDS; round++) {
        long long before = flush_count(fx.dir.path);
        long long after;

        for (unsigned i = 0; i < N_WRITES; i++) {
            write_block(&fx, 0, i, !separate);
            assert_int_equal(reap(fx.queue).status, 0);
            if (separate) {
                file_queue_sync(fx.queue, fx.file, NULL);
                assert_int_equal(reap(fx.queue).status, 0);
            }
        }
        after = flush_count(fx.dir.path);
        if (before < 0 || after == 0) {
            print_message("NOT RUN: no flush counter for the device of %s "
                          "(%s); durable writes were not checked here\n",
                          fx.dir.path,
                          before < 0 ? "no block device in sysfs"
                                     : "the device takes no flush requests");
            close_fixture(&fx);
            skip();
        }
        if (least < 0 || after - before < least) {
            least = after - before;
        }
    }
    print_message("%d durable writes, %lld device flushes\n", N_WRITES, least);
    close_fixture(&fx);
    assert_true(least >= N_WRITES);
}

static void test_file_queue_each_durable_write_flushes_the_device(void **state)
{
    (void)state;
    count_flushes(false);
}

static void test_file_queue_each_sync_flushes_the_device(void **state)
{
    (void)state;
    count_flushes(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_file_queue_when_full_completes_in_order),
        cmocka_unit_test(test_file_queue_awaited_write_keeps_the_order),
        cmocka_unit_test(test_file_queue_awaited_write_needs_no_thread),
        cmocka_unit_test(test_file_queue_wait_while_idle_times_out),
        cmocka_unit_test(test_file_queue_fd_after_reap_is_not_readable),
        cmocka_unit_test(test_file_queue_free_completes_operations),
        cmocka_unit_test(test_file_queue_relaxed_writes_and_sync_complete),
        cmocka_unit_test(test_file_queue_after_failure_writes_nothing),
        cmocka_unit_test(test_file_queue_injected_failure_is_reported),
        cmocka_unit_test(test_file_queue_each_durable_write_flushes_the_device),
        cmocka_unit_test(test_file_queue_each_sync_flushes_the_device),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
