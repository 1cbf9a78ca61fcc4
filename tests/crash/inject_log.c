/* Fault injection into a log: a new one, and one that has entries. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "util/block.h"
#include "util/file.h"
#include "tests/crash/inject.h"
#include "tests/lib/log_owner.h"

enum {
    N_ENTRIES = 26,
    ENTRY_SIZE = 5000, /* one block after compression */
    SEGMENT = 16 * 4096,
    ROUNDS_MAX = 2000,
    TERM_OLD = 3,
    TERM = 4
};

struct owner {
    struct log_owner log_owner;
    unsigned n_read; /* entries that a read has returned */
    bool reading;
};

static uint8_t byte_at(uint64_t index, uint32_t at)
{
    return (uint8_t)(index * 131 + at * 7);
}

/* Allocated once, without faults. */
static void *blocks[N_ENTRIES + 1];

static void make_blocks(const char *dir)
{
    (void)dir;
    for (uint64_t index = 1; index <= N_ENTRIES; index++) {
        uint8_t *data = blocks[index];
        if (data != NULL) {
            continue;
        }
        data = block_new(ENTRY_SIZE);
        inject_check(data != NULL, NULL);
        for (uint32_t i = 0; i < ENTRY_SIZE; i++) {
            data[i] = byte_at(index, i);
        }
        blocks[index] = data;
    }
}

static struct raftlog_entry entry_of(uint64_t index, uint64_t term)
{
    struct raftlog_entry e = {.term = term, .kind = 1, .size = ENTRY_SIZE};
    inject_check(index <= N_ENTRIES, NULL);
    e.data = blocks[index];
    e.block = blocks[index];
    return e;
}

static int open_log(struct owner *o, const char *dir)
{
    struct log_owner *owner = &o->log_owner;
    memset(o, 0, sizeof *o);
    log_owner_init(owner, dir);
    owner->options.segment_bytes = SEGMENT;
    owner->options.cache_bytes = 1;
    owner->options.compresses = true;
    return log_owner_open(owner);
}

/* One loop iteration: jobs, completions, a tick. */
static void iterate(struct owner *o)
{
    struct raftlog_stats stats;
    raftlog_get_stats(o->log_owner.log, &stats);
    job_list_run_all(&o->log_owner.jobs);
    if (stats.oldest_write_ms > 0 ||
        !raftlog_hard_state_durable(o->log_owner.log)) {
        struct pollfd p = {.fd = raftlog_fd(o->log_owner.log),
                           .events = POLLIN};
        (void)poll(&p, 1, 20);
    }
    raftlog_poll(o->log_owner.log);
    o->log_owner.now_ms += 100;
    raftlog_tick(o->log_owner.log);
}

static void on_read(void *ctx, int status, uint64_t first,
                    const struct raftlog_entry *entries, size_t n)
{
    struct owner *o = ctx;
    o->reading = false;
    if (status != 0) {
        inject_check(status == ERR_NOMEM || status == ERR_STOPPED ||
                         status == ERR_NOTFOUND,
                     err_text(status));
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const uint8_t *data = entries[i].data;
        for (uint32_t k = 0; k < entries[i].size; k++) {
            inject_check(data[k] == byte_at(first + i, k),
                         "an entry was read with wrong bytes");
        }
    }
    o->n_read += (unsigned)n;
}

/* Append up to N_ENTRIES; retry when memory is short. */
static void append_all(struct owner *o, struct inject_result *result)
{
    for (unsigned i = 0; i < ROUNDS_MAX && o->log_owner.n_fatal == 0; i++) {
        uint64_t next = raftlog_last_index(o->log_owner.log) + 1;
        if (next <= N_ENTRIES &&
            raftlog_has_space(o->log_owner.log, ENTRY_SIZE)) {
            struct raftlog_entry e = entry_of(next, TERM);
            int rv = raftlog_append(o->log_owner.log, next, &e, 1);
            inject_check(rv == 0 || rv == ERR_NOMEM || rv == ERR_STOPPED,
                         err_text(rv));
        }
        iterate(o);
        result->durable = raftlog_durable_index(o->log_owner.log);
        if (raftlog_hard_state_durable(o->log_owner.log)) {
            result->term = TERM;
        }
        if (result->durable == N_ENTRIES && result->term == TERM) {
            return;
        }
    }
}

/* Read all entries from the disk. */
static void read_all(struct owner *o)
{
    uint64_t first = raftlog_first_index(o->log_owner.log);
    for (unsigned i = 0; i < ROUNDS_MAX && o->log_owner.n_fatal == 0; i++) {
        if (first + o->n_read > N_ENTRIES) {
            return;
        }
        if (!o->reading) {
            o->reading = true;
            if (raftlog_read(o->log_owner.log, first + o->n_read, N_ENTRIES,
                             SEGMENT, on_read, o) != 0) {
                o->reading = false;
            }
        }
        iterate(o);
    }
}

static int work(const char *dir, struct inject_result *result)
{
    struct owner o;
    struct log_owner *owner = &o.log_owner;
    int rv = open_log(&o, dir);
    if (rv != 0) {
        result->info = owner->info;
        job_list_run_all(&owner->jobs);
        return rv;
    }
    result->durable = owner->report.last_index;
    result->term = owner->report.current_term;
    while (raftlog_set_hard_state(owner->log, TERM, 1) == ERR_NOMEM) {
        iterate(&o);
    }
    append_all(&o, result);
    read_all(&o);
    raftlog_release(owner->log, 15);
    for (unsigned i = 0; i < 30 && owner->n_fatal == 0; i++) {
        iterate(&o);
    }
    result->completed = result->durable == N_ENTRIES &&
                        o.n_read == N_ENTRIES - owner->report.first_index + 1 &&
                        owner->n_fatal == 0;
    result->info = owner->fatal;
    rv = owner->n_fatal > 0 ? owner->fatal.code : 0;
    if (rv == 0) {
        log_owner_close(owner);
    } else {
        log_owner_kill(owner);
    }
    if (rv == 0 && owner->n_fatal > 0) {
        result->info = owner->fatal; /* it occurred in close */
        rv = owner->fatal.code;
    }
    return rv;
}

static int on_scan(void *ctx, uint64_t index, const struct raftlog_entry *e)
{
    const uint8_t *data = e->data;
    (void)ctx;
    inject_check(e->size == ENTRY_SIZE &&
                     (e->term == TERM || e->term == TERM_OLD),
                 "a recovered entry has a wrong size or term");
    for (uint32_t i = 0; i < e->size; i++) {
        inject_check(data[i] == byte_at(index, i),
                     "a recovered entry has wrong bytes");
    }
    return 0;
}

static void check(const char *dir, const struct inject_result *result)
{
    struct inject_result again = {0};
    struct owner o;
    const struct raftlog_report *report = &o.log_owner.report;
    inject_check(open_log(&o, dir) == 0, o.log_owner.info.message);
    inject_check(report->last_index >= result->durable,
                 "durable entries are lost");
    inject_check(report->current_term >= result->term,
                 "a durable term is lost");
    inject_check(log_owner_scan(&o.log_owner, report->first_index,
                                report->last_index, on_scan, NULL) == 0,
                 "the log cannot be read");
    inject_check(raftlog_set_hard_state(o.log_owner.log, TERM, 1) == 0, NULL);
    append_all(&o, &again);
    inject_check(o.log_owner.n_fatal == 0 && again.durable == N_ENTRIES,
                 "a recovered log accepts no entries");
    log_owner_kill(&o.log_owner);
}

/* The log of an earlier process: two segments and a hard state. */
static void prepare_old(const char *dir)
{
    struct owner o;
    make_blocks(dir);
    inject_check(open_log(&o, dir) == 0, o.log_owner.info.message);
    inject_check(raftlog_set_hard_state(o.log_owner.log, TERM_OLD, 1) == 0,
                 NULL);
    for (uint64_t i = 1; i <= 20; i++) {
        struct raftlog_entry e = entry_of(i, TERM_OLD);
        inject_check(raftlog_append(o.log_owner.log, i, &e, 1) == 0, NULL);
        for (unsigned k = 0;
             k < ROUNDS_MAX && raftlog_durable_index(o.log_owner.log) < i;
             k++) {
            iterate(&o);
        }
        inject_check(raftlog_durable_index(o.log_owner.log) == i, NULL);
    }
    log_owner_kill(&o.log_owner);
}

const struct inject_case inject_log_new = {"log", make_blocks, work, check};
const struct inject_case inject_log_old = {"log-again", prepare_old, work,
                                           check};
