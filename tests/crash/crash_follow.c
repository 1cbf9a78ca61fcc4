/* Workload: rounds of concordctl backup --follow. The log must have every round
 * that was reported, and nothing that resembles damage or a gap. */
#include "cli/backup/log_pack.h"
#include "tests/crash/enumerate.h"

enum { START = 10, ROUNDS = 3, PER_ROUND = 2, HALF_HOUR_MS = 1800 * 1000 };

struct model {
    uint64_t stored; /* the index that was reported; 0: none */
};

static void store_round(const char *dir, struct log_position *at)
{
    struct err_info info = {0};
    struct log_writer w;
    log_dir_begin(dir, at, &w);
    for (int i = 0; i < PER_ROUND; i++) {
        struct raftlog_entry e = {.term = 1, .size = sizeof at->index};
        at->index++;
        log_writer_begin_entry(&w, &e);
        log_writer_add(&w, (struct bytes){(uint8_t *)&at->index, e.size});
    }
    crash_check(
        log_dir_commit(dir, &w, at, at->index / 2 * HALF_HOUR_MS, &info) == 0,
        info.message);
    log_writer_close(&w);
    crash_check(log_dir_write_end(dir, at, &info) == 0, info.message);
}

static void play(void *model, struct sim_clock *clock)
{
    static const char dir[] = "/n1/backup";
    struct log_position at = {.index = START, .term = 1};
    struct err_info info = {0};
    struct file *lock = NULL;
    (void)clock;
    crash_check(log_dir_lock(dir, &lock, &info) == 0 &&
                    log_dir_write_end(dir, &at, &info) == 0,
                info.message);
    for (int i = 0; i < ROUNDS; i++) {
        ((struct model *)model)->stored = at.index;
        store_round(dir, &at);
    }
    ((struct model *)model)->stored = at.index;
    crash_check(log_pack_all(dir) == 0, "cannot pack");
    file_close(lock);
}

static void read_file(const struct log_dir *log, size_t i)
{
    char path[FILE_PATH_MAX];
    struct err_info info = {0};
    struct raftlog_entry e;
    struct log_reader r;
    int rv = log_dir_open_file(log, i, path, &r, &info);
    while (rv >= 0 && (rv = log_reader_next(&r, &e, &info)) == 1) {
        crash_check(memcmp(e.data, &r.index, sizeof r.index) == 0,
                    "another entry");
    }
    crash_check(rv == 0, info.message);
    log_reader_close(&r);
}

static void recover(const void *model, const char *disk,
                    struct sim_clock *clock, void *after, bool go_on)
{
    const struct model *m = model;
    struct err_info info = {0};
    char dir[FILE_PATH_MAX];
    struct log_dir log;
    (void)clock;
    (void)file_path(dir, disk, "backup");
    crash_check(log_dir_open(&log, dir, &info) == 0, info.message);
    crash_check(log.end_damage.code == 0, log.end_damage.message);
    crash_check(log.end.index >= m->stored, "a reported round is lost");
    crash_check(log.end.index == 0 || log_dir_last_gap(&log) == START, "a gap");
    for (size_t i = 0; i < log.n_files; i++) {
        read_file(&log, i);
    }
    *(struct model *)after = *m;
    crash_guarantee(after);
    if (go_on && log.end.index != 0) {
        struct file *lock = NULL;
        crash_check(log_dir_lock(dir, &lock, &info) == 0, info.message);
        store_round(dir, &log.end);
        file_close(lock);
    }
    log_dir_close(&log);
}

const struct crash_workload crash_follow = {"follow", sizeof(struct model),
                                            play, recover};
