/* Workload: batches of the persistence library, checked by batch_model.h. */
#include "tests/crash/batch_model.h"
#include "tests/crash/enumerate.h"

/* Recoveries that have lost or kept a batch that was not durable. */
static unsigned long n_lost, n_kept;

static void play(void *model, struct sim_clock *clock)
{
    const struct batch_model *m = model;
    struct err_info info = {0};
    (void)clock;
    crash_check(batch_model_play(model, "/n1", &info) == 0, info.message);
    crash_check(m->has_retained && m->has_released, NULL);
    crash_check(n_lost > 0 && n_kept > 0, "no crash has hit a batch");
}

static void recover(const void *model, const char *root,
                    struct sim_clock *clock, void *after, bool go_on)
{
    const struct batch_model *before = model;
    struct batch_model *back = after;
    struct err_info info = {0};
    char dir[FILE_PATH_MAX];
    wal_t wal;
    (void)clock;
    *back = *before;
    crash_check(batch_model_check_played(back, root, &info) == 0, info.message);
    crash_guarantee(back);
    n_lost += back->appended < before->appended;
    n_kept += back->durable > before->durable;
    if (go_on) {
        (void)file_path(dir, root, "wal");
        crash_check(persist_model_open(&wal, dir, true, &info) == 0 &&
                        batch_model_append(back, &wal, &info) == 0 &&
                        batch_model_check(back, &wal, &info) == 0,
                    info.message);
        (void)wal_destroy(&wal);
    }
}

const struct crash_workload crash_batches = {
    "batches", sizeof(struct batch_model), play, recover};
