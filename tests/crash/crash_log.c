/* Workloads: all operations that change the files of a log, and their sizes. */
#include <string.h>

#include "tests/crash/enumerate.h"
#include "tests/crash/log_model.h"

static void play_appends(struct modeled_log *o)
{
    modeled_log_hard_state(o);
    modeled_log_append(o, 1, 2, 1);
    modeled_log_settle(o);
    /* Group commit, and a hard state during a frame write. */
    modeled_log_append(o, 3, 1, 1);
    modeled_log_append(o, 4, 2, 1);
    modeled_log_hard_state(o);
    modeled_log_append(o, 6, 1, 2);
    modeled_log_settle(o);
    modeled_log_tick(o); /* watermark, */
    modeled_log_tick(o); /* and the mirror of the hard state */
    /* Entries that fill a segment and start the next. */
    for (uint64_t i = 7; i <= 15; i += 3) {
        modeled_log_append(o, i, 3, 2);
        modeled_log_settle(o);
    }
}

static void play_truncations(struct modeled_log *o)
{
    modeled_log_append(o, 14, 2, 3);
    modeled_log_settle(o);
    /* Truncated twice while being written. */
    modeled_log_append(o, 16, 3, 3);
    modeled_log_append(o, 17, 1, 4);
    modeled_log_append(o, 12, 1, 5);
    modeled_log_hard_state(o);
    modeled_log_settle(o);
    modeled_log_append(o, 13, 9, 5);
    modeled_log_settle(o);
}

/* Released, recycled, and used again. */
static void play_release(struct modeled_log *o)
{
    modeled_log_release(o, 10);
    modeled_log_tick(o);
    modeled_log_tick(o);
    modeled_log_append(o, 22, 3, 5); /* one fills a segment */
    modeled_log_settle(o);
    modeled_log_release(o, 20);
    modeled_log_tick(o);
    modeled_log_append(o, 25, 12, 6);
    modeled_log_settle(o);
    modeled_log_release(o, 30);
    modeled_log_tick(o);
    modeled_log_tick(o);
    modeled_log_append(o, 37, 12, 6);
    modeled_log_settle(o);
}

/* Snapshots were installed after the end of the log, and inside it. */
static void play_resets(struct modeled_log *o)
{
    modeled_log_reset(o, 60, 7);
    modeled_log_append(o, 61, 2, 7);
    modeled_log_settle(o);
    modeled_log_append(o, 63, 2, 7);
    modeled_log_reset(o, 62, 8);
    modeled_log_settle(o);
    modeled_log_append(o, 63, 3, 9);
    modeled_log_settle(o);
}

static void play(void *model, struct sim_clock *clock)
{
    struct log_model *m = model;
    struct raftlog_report report;
    struct modeled_log o;
    modeled_log_open(&o, m, clock, "/n1", &report);
    play_appends(&o);
    play_truncations(&o);
    play_release(&o);
    modeled_log_check_compressed(&o);
    modeled_log_close(&o);
    modeled_log_open(&o, m, clock, "/n1", &report);
    play_resets(&o);
    modeled_log_hard_state(&o);
    modeled_log_append(&o, 66, 1, 10);
    modeled_log_kill(&o);
    /* Pending writes may be durable or not. */
    modeled_log_open(&o, m, clock, "/n1", &report);
    m->now.last = report.last_index;
    m->now.durable = report.last_index;
    m->hard_given = m->hard_durable = report.current_term;
    modeled_log_append(&o, report.last_index + 1, 2, 11);
    modeled_log_settle(&o);
    modeled_log_close(&o);
}

static uint64_t active_bytes(const struct modeled_log *o)
{
    struct raftlog_file files[16];
    size_t n = raftlog_files(o->owner.log, files, 16);
    crash_check(n <= 16, NULL);
    return files[n - 1].file_bytes;
}

/* Append entries until the active segment has this size. */
static void grow_to(struct modeled_log *o, uint64_t bytes)
{
    while (active_bytes(o) != bytes) {
        modeled_log_append(o, o->model->now.last + 1, 8, 1);
        modeled_log_settle(o);
    }
}

/* The log grows. Its snapshots then need the disk: a free file is shortened,
 * the active segment ends early, and released files are deleted. It grows
 * again. */
static void play_sizes(void *model, struct sim_clock *clock)
{
    enum { LARGE = 2 * LOG_MODEL_SEGMENT };
    struct log_model *m = model;
    struct raftlog_report report;
    struct raftlog_stats stats;
    struct modeled_log o;
    unsigned n_ticks = 0;
    m->segment_bytes_max = LARGE;
    modeled_log_open(&o, m, clock, "/n1", &report);
    grow_to(&o, LARGE);
    raftlog_set_limit(o.owner.log, &(struct budget_limit){0});
    while (active_bytes(&o) == LARGE) {
        crash_check(++n_ticks < 10, "the active segment does not end");
        modeled_log_tick(&o);
    }
    modeled_log_release(&o, m->now.last);
    modeled_log_tick(&o);
    modeled_log_tick(&o);
    raftlog_get_stats(o.owner.log, &stats);
    crash_check(stats.bytes_on_disk == 2 * LOG_MODEL_SEGMENT,
                "the log has not shrunk");
    raftlog_set_limit(o.owner.log,
                      &(struct budget_limit){BUDGET_UNKNOWN_BYTES,
                                             BUDGET_UNKNOWN_BYTES, false});
    grow_to(&o, LARGE);
    modeled_log_close(&o);
}

static void recover(const void *model, const char *dir, struct sim_clock *clock,
                    void *after, bool go_on)
{
    struct log_model *back = after;
    struct modeled_log o;
    log_model_recover(model, dir, clock, back, &o);
    crash_guarantee(back);
    if (go_on) {
        /* Into both slots, whichever of their names was durable before. */
        for (unsigned i = 0; i < 2; i++) {
            modeled_log_hard_state(&o);
            modeled_log_settle(&o);
        }
        modeled_log_append(&o, back->now.last + 1, 1, LOG_MODEL_TERMS_MAX - 1);
        modeled_log_settle(&o);
        crash_check(back->now.durable == back->now.last,
                    "a recovered log accepts no entries");
    }
    modeled_log_kill(&o);
}

const struct crash_workload crash_log = {"log", sizeof(struct log_model), play,
                                         recover};
const struct crash_workload crash_log_sizes = {
    "sizes", sizeof(struct log_model), play_sizes, recover};
