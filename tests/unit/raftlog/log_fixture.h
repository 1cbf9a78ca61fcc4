/* A log in a new directory, entries derived from index and term, and checks. */
#ifndef TESTS_UNIT_RAFTLOG_LOG_FIXTURE_H
#define TESTS_UNIT_RAFTLOG_LOG_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/block.h"
#include "util/file.h"
#include "raftlog/internal.h"
#include "raftlog/raftlog.h"
#include "raftlog/recover.h"
#include "tests/lib/fault_file.h"
#include "tests/lib/log_owner.h"

enum { FIXTURE_SEGMENT = 16 * 4096 };

static inline void fixture_run_jobs(struct log_owner *x)
{
    job_list_run_all(&x->jobs);
}

/* A test with hundreds of directories that needs no real disk defines
 * FIXTURE_IN_MEMORY before it includes this file. */
static inline void fixture_make_dir(struct log_owner *x)
{
    const char *parent = NULL;
#ifdef FIXTURE_IN_MEMORY
    parent = temp_dir_memory(8);
#endif
    temp_dir_make_in(&x->dir, parent);
}

static inline void fixture_fresh_dir(struct log_owner *x)
{
    temp_dir_remove(&x->dir);
    fixture_make_dir(x);
}

static inline void fixture_init(struct log_owner *x)
{
    log_owner_init(x, NULL);
    fixture_make_dir(x);
    x->options.segment_bytes = FIXTURE_SEGMENT;
}

static inline void fixture_open(struct log_owner *x)
{
    int rv = log_owner_open(x);
    if (rv != 0) {
        print_error("open: %s: %s\n", err_name(rv), x->info.message);
    }
    assert_int_equal(rv, 0);
}

/* Run jobs, then process completions of up to a second. */
static inline void fixture_turn(struct log_owner *x)
{
    struct pollfd p = {.fd = raftlog_fd(x->log), .events = POLLIN};
    if (!x->hold_jobs) {
        fixture_run_jobs(x);
    }
    if (!x->log->stopped &&
        (x->log->commit.frame.active || x->log->sync.running.active ||
         x->log->hard.in_flight)) {
        assert_int_equal(poll(&p, 1, 10000), 1);
    }
    raftlog_poll(x->log);
}

/* Run until the log is idle. */
static inline void fixture_settle(struct log_owner *x)
{
    do {
        fixture_turn(x);
    } while (!x->log->stopped &&
             (x->log->commit.frame.active || x->log->sync.running.active ||
              x->log->hard.in_flight || (x->jobs.n > 0 && !x->hold_jobs)));
}

static inline void fixture_tick(struct log_owner *x)
{
    x->now_ms += 100;
    raftlog_tick(x->log);
    fixture_settle(x);
}

/* Open a log whose first frame does not wait for the watermark. */
static inline void fixture_open_with_term(struct log_owner *x)
{
    fixture_open(x);
    assert_int_equal(raftlog_set_hard_state(x->log, 1, 0), 0);
    fixture_settle(x);
}

/* Crash and reopen. */
static inline void fixture_restart(struct log_owner *x)
{
    log_owner_kill(x);
    fixture_open(x);
}

static inline void fixture_close(struct log_owner *x)
{
    if (x->log != NULL) {
        log_owner_close(x);
    }
    temp_dir_remove(&x->dir);
    assert_int_equal(block_bytes_in_use(), 0);
}

/* An entry whose `size` bytes are derived from index and term. */
static inline struct raftlog_entry fixture_entry(uint64_t index, uint64_t term,
                                                 uint32_t size)
{
    struct raftlog_entry e = {0};
    uint8_t *data = block_new(size == 0 ? 1 : size);
    assert_non_null(data);
    for (uint32_t i = 0; i < size; i++) {
        data[i] = (uint8_t)(index * 131 + term * 31 + i * 7);
    }
    e.term = term;
    e.kind = (uint8_t)(1 + index % 3);
    e.size = size;
    e.data = data;
    e.block = data;
    return e;
}

static inline void fixture_check_entry(const struct raftlog_entry *e,
                                       uint64_t index, uint64_t term,
                                       uint32_t size)
{
    const uint8_t *data = e->data;
    assert_int_equal(e->term, term);
    assert_int_equal(e->kind, 1 + index % 3);
    assert_int_equal(e->size, size);
    for (uint32_t i = 0; i < size; i++) {
        if (data[i] != (uint8_t)(index * 131 + term * 31 + i * 7)) {
            fail_msg("entry %llu differs at byte %u", (unsigned long long)index,
                     i);
        }
    }
}

/* Append n entries of one term and size; returns as raftlog_append. */
static inline int fixture_append(struct log_owner *x, uint64_t first, size_t n,
                                 uint64_t term, uint32_t size)
{
    struct raftlog_entry *entries = calloc(n, sizeof *entries);
    int rv;
    assert_non_null(entries);
    for (size_t i = 0; i < n; i++) {
        entries[i] = fixture_entry(first + i, term, size);
    }
    rv = raftlog_append(x->log, first, entries, n);
    for (size_t i = 0; i < n; i++) {
        block_unref(entries[i].block);
    }
    free(entries);
    return rv;
}

static inline void fixture_append_durable(struct log_owner *x, uint64_t first,
                                          size_t n, uint64_t term,
                                          uint32_t size)
{
    assert_int_equal(fixture_append(x, first, n, term, size), 0);
    fixture_settle(x);
    assert_int_equal(raftlog_durable_index(x->log), first + n - 1);
}

/* Append first..last, each in its own frame. */
static inline void fixture_append_each(struct log_owner *x, uint64_t first,
                                       uint64_t last, uint64_t term,
                                       uint32_t size)
{
    for (uint64_t i = first; i <= last; i++) {
        fixture_append_durable(x, i, 1, term, size);
    }
}

/* Append entries of 3,000 bytes until the job of a rotation is pending. Returns
 * the last entry, which will be the first of the new segment. */
static inline uint64_t fixture_append_until_rotating(struct log_owner *x)
{
    uint64_t last = 0;
    while (!x->log->rotating) {
        fixture_run_jobs(x);
        last++;
        assert_int_equal(fixture_append(x, last, 1, 1, 3000), 0);
        while (x->log->commit.frame.active) {
            (void)file_queue_wait(x->log->queue, 10000);
            raftlog_poll(x->log);
        }
    }
    return last;
}

struct fixture_range {
    uint64_t next;
    uint64_t term;
    uint32_t size;
};

static inline int fixture_on_scan(void *ctx, uint64_t index,
                                  const struct raftlog_entry *e)
{
    struct fixture_range *range = ctx;
    assert_int_equal(index, range->next);
    fixture_check_entry(e, index, range->term, range->size);
    range->next++;
    return 0;
}

/* Check that the log has first..last with this term and size. */
static inline void fixture_check_range(struct log_owner *x, uint64_t first,
                                       uint64_t last, uint64_t term,
                                       uint32_t size)
{
    struct fixture_range range = {first, term, size};
    assert_int_equal(log_owner_scan(x, first, last, fixture_on_scan, &range),
                     0);
    assert_int_equal(range.next, last + 1);
    for (uint64_t i = first; i <= last; i++) {
        assert_int_equal(raftlog_term(x->log, i), term);
    }
}

static inline void fixture_check_bounds(const struct log_owner *x,
                                        uint64_t first, uint64_t last)
{
    assert_int_equal(raftlog_first_index(x->log), first);
    assert_int_equal(raftlog_last_index(x->log), last);
}

static inline bool fixture_recovered_as(const struct log_owner *x,
                                        enum recover_case c)
{
    return (x->log->recovery_cases >> c & 1) != 0;
}

/* cmocka creates and removes the fixture of each test. */
static inline int fixture_setup(void **state)
{
    struct log_owner *x = malloc(sizeof *x);
    fixture_init(x);
    *state = x;
    return 0;
}

static inline int fixture_teardown(void **state)
{
    fault_file_disarm();
    fixture_close(*state);
    free(*state);
    return 0;
}

#define fixture_test(f)                                                        \
    cmocka_unit_test_setup_teardown(f, fixture_setup, fixture_teardown)

#endif
