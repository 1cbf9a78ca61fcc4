/* Fault injection into the persistence library without threads: its log, in a
 * new and in an existing directory, and its stream snapshots. persist_model.h
 * checks the results. */
#include <ftw.h>
#include <stdio.h>
#include <string.h>

#include "tests/crash/inject.h"
#include "tests/crash/persist_model.h"

static struct persist_model log_model;
static struct stream_model streams;
static struct together_model together;

static const char *in(const char *dir, const char *name)
{
    static char path[400];
    snprintf(path, sizeof path, "%.300s/%s", dir, name);
    return path;
}

static int check_file(const char *path, const struct stat *st, int type,
                      struct FTW *ftw)
{
    (void)st;
    (void)ftw;
    inject_check(type != FTW_F || persist_model_explains(path), path);
    return 0;
}

static void prepare_new(const char *dir)
{
    (void)dir;
    memset(&log_model, 0, sizeof log_model);
    memset(&streams, 0, sizeof streams);
    memset(&together, 0, sizeof together);
}

static void prepare_old(const char *dir)
{
    struct err_info info = {0};
    prepare_new(dir);
    inject_check(persist_model_play(&log_model, in(dir, "wal"), &info) == 0,
                 info.message);
}

static int work_log(const char *dir, struct inject_result *result)
{
    int rv = persist_model_play(&log_model, in(dir, "wal"), &result->info);
    inject_check(rv != ERR_CORRUPT, result->info.message);
    result->completed = rv == 0;
    return rv;
}

static void check_log(const char *dir, const struct inject_result *result)
{
    struct err_info info = {0};
    wal_t wal;
    (void)result;
    inject_check(persist_model_open(&wal, in(dir, "wal"), true, &info) == 0,
                 info.message);
    inject_check(persist_model_check(&log_model, 1, &wal, false, &info) == 0,
                 info.message);
    inject_check(persist_model_append(&log_model, &wal, &info) == 0 &&
                     persist_model_compact(&log_model, &wal, &info) == 0 &&
                     persist_model_check(&log_model, 1, &wal, false, &info) ==
                         0,
                 info.message);
    wal_destroy(&wal);
    (void)nftw(dir, check_file, 8, FTW_PHYS);
}

static int play_streams(snapshot_t *snap, struct err_info *info)
{
    uint64_t at = 0;
    int rv = stream_model_base(&streams, snap, 10, info);
    rv = rv == 0 ? stream_model_increment(&streams, snap, 20, info) : rv;
    rv = rv == 0 ? stream_model_increment(&streams, snap, 30, info) : rv;
    rv = rv == 0 ? stream_model_load(snap, &at, info) : rv;
    inject_check(rv != 0 || at == 30, "other streams are read");
    return rv;
}

static int work_streams(const char *dir, struct inject_result *result)
{
    snapshot_t snap;
    int rv;
    if (snapshot_init(&snap, in(dir, "streams")) != 0) {
        return err_set(&result->info, ERR_IO, "%s", persist_errmsg());
    }
    rv = play_streams(&snap, &result->info);
    result->completed = rv == 0;
    snapshot_destroy(&snap);
    return rv;
}

static void check_streams(const char *dir, const struct inject_result *result)
{
    struct err_info info = {0};
    snapshot_t snap;
    uint64_t at;
    (void)result;
    inject_check(snapshot_init(&snap, in(dir, "streams")) == 0,
                 persist_errmsg());
    inject_check(stream_model_load(&snap, &at, &info) == 0, info.message);
    inject_check(at == streams.durable || at == streams.created,
                 "the chain ends at another sequence");
    inject_check(stream_model_base(&streams, &snap, 40, &info) == 0,
                 info.message);
    snapshot_destroy(&snap);
    (void)nftw(dir, check_file, 8, FTW_PHYS);
}

static int work_together(const char *dir, struct inject_result *result)
{
    int rv = together_play(&together, dir, &result->info);
    inject_check(rv != ERR_CORRUPT, result->info.message);
    result->completed = rv == 0;
    return rv;
}

static void check_together(const char *dir, const struct inject_result *result)
{
    struct err_info info = {0};
    persist_state_t p;
    (void)result;
    inject_check(together_check_copy(&together, dir, &info) == 0 &&
                     together_open(&p, in(dir, "wal"), &info) == 0 &&
                     together_check(&together.log, &p, false, &info) == 0,
                 info.message);
    persist_destroy(&p);
}

const struct inject_case inject_persist_together = {
    "together", prepare_new, work_together, check_together};
const struct inject_case inject_persist_new = {"persist", prepare_new, work_log,
                                               check_log};
const struct inject_case inject_persist_old = {"persist-again", prepare_old,
                                               work_log, check_log};
const struct inject_case inject_persist_streams = {"streams", prepare_new,
                                                   work_streams, check_streams};
