/* Workloads: log and stream snapshots of the persistence library without
 * threads, checked by persist_model.h. */
#include <stdio.h>

#include "tests/crash/enumerate.h"
#include "tests/crash/persist_model.h"

static void play_log(void *model, struct sim_clock *clock)
{
    struct err_info info = {0};
    (void)clock;
    crash_check(persist_model_play(model, "/n1/wal", &info) == 0, info.message);
}

static void recover_log(const void *model, const char *root,
                        struct sim_clock *clock, void *after, bool go_on)
{
    struct persist_model *back = after;
    struct err_info info = {0};
    char dir[32];
    wal_t wal;
    (void)clock;
    snprintf(dir, sizeof dir, "%s/wal", root);
    crash_check(persist_model_open(&wal, dir, true, &info) == 0, info.message);
    *back = *(const struct persist_model *)model;
    crash_check(persist_model_check(back, 1, &wal, true, &info) == 0,
                info.message);
    crash_guarantee(back);
    if (go_on) {
        back->appended = back->durable;
        crash_check(persist_model_append(back, &wal, &info) == 0, info.message);
        back->durable = back->appended;
        crash_check(persist_model_compact(back, &wal, &info) == 0,
                    info.message);
    }
    wal_destroy(&wal);
}

static void play_streams(void *model, struct sim_clock *clock)
{
    struct err_info info = {0};
    uint64_t at = 0;
    (void)clock;
    for (unsigned round = 0; round < 2; round++) {
        snapshot_t snap;
        crash_check(snapshot_init(&snap, "/n1/streams") == 0, persist_errmsg());
        crash_check(stream_model_base(model, &snap, at += 10, &info) == 0,
                    info.message);
        for (unsigned i = round; i < 2; i++) {
            crash_check(stream_model_increment(model, &snap, at += 10, &info) ==
                            0,
                        info.message);
        }
        snapshot_destroy(&snap);
    }
}

static void recover_streams(const void *model, const char *root,
                            struct sim_clock *clock, void *after, bool go_on)
{
    const struct stream_model *m = model;
    struct stream_model *back = after;
    struct err_info info = {0};
    snapshot_t snap;
    uint64_t at;
    char dir[32];
    (void)clock;
    snprintf(dir, sizeof dir, "%s/streams", root);
    crash_check(snapshot_init(&snap, dir) == 0, persist_errmsg());
    crash_check(stream_model_load(&snap, &at, &info) == 0, info.message);
    crash_check(at == m->durable || at == m->created,
                "the chain ends at another sequence");
    back->durable = at;
    back->created = at;
    crash_guarantee(back);
    if (go_on) {
        crash_check(at == 0 ||
                        stream_model_increment(back, &snap, at + 5, &info) == 0,
                    info.message);
        crash_check(stream_model_base(back, &snap, at + 8, &info) == 0,
                    info.message);
    }
    snapshot_destroy(&snap);
}

static void play_together(void *model, struct sim_clock *clock)
{
    struct err_info info = {0};
    (void)clock;
    crash_check(together_play(model, "/n1", &info) == 0, info.message);
}

static void recover_together(const void *model, const char *root,
                             struct sim_clock *clock, void *after, bool go_on)
{
    struct together_model *back = after;
    struct err_info info = {0};
    persist_state_t p;
    char dir[32];
    (void)clock;
    snprintf(dir, sizeof dir, "%s/wal", root);
    *back = *(const struct together_model *)model;
    crash_check(together_check_copy(back, root, &info) == 0 &&
                    together_open(&p, dir, &info) == 0 &&
                    together_check(&back->log, &p, true, &info) == 0,
                info.message);
    crash_guarantee(back);
    if (go_on) {
        crash_check(persist_model_compact(&back->log, &p.wal, &info) == 0 &&
                        together_check(&back->log, &p, true, &info) == 0,
                    info.message);
    }
    persist_destroy(&p);
}

const struct crash_workload crash_together = {
    "together", sizeof(struct together_model), play_together, recover_together};
const struct crash_workload crash_persist = {
    "persist", sizeof(struct persist_model), play_log, recover_log};
const struct crash_workload crash_streams = {
    "streams", sizeof(struct stream_model), play_streams, recover_streams};
