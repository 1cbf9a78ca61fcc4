/* Workload: a data directory is created empty, and enters a cluster. */
#include <string.h>

#include "node/daemon/data_dir.h"
#include "tests/crash/enumerate.h"

struct model {
    uint64_t id;      /* 0: none is durable */
    uint32_t entered; /* 1: the cluster is durable */
    uint32_t has_log; /* 1: so is its log */
};

static struct config config;
static struct data_dir dir;

static const char *no_environment(const char *name)
{
    (void)name;
    return NULL;
}

static void open_dir(const char *disk)
{
    char path[FILE_PATH_MAX];
    char *argv[] = {"concordkv", "--data-dir", path, "--id", "2"};
    struct err_info info = {0};
    crash_check(file_path(path, disk, "data") == 0, NULL);
    crash_check(config_load(&config, 5, argv, no_environment, &info) == 0 &&
                    data_dir_open(&dir, &config, &info) == 0,
                info.message);
}

/* The file stands for the log. */
static void enter(struct model *m, const char *log)
{
    const struct founding_cluster cluster = {.id = {7}};
    struct err_info info = {0};
    if (dir.identity.cluster_id[0] == 0) {
        crash_check(data_dir_enter(&dir, &config, &cluster, &info) == 0,
                    info.message);
    }
    m->entered = 1;
    if ((dir.identity.history.flags & IDENTITY_NEW_LOG) != 0) {
        crash_check(file_replace(log, "log", 3) == 0, NULL);
        crash_check(data_dir_change_flags(&dir, &config, 0, IDENTITY_NEW_LOG,
                                          &info) == 0,
                    info.message);
    }
    m->has_log = 1;
}

static void play(void *model, struct sim_clock *clock)
{
    struct model *m = model;
    (void)clock;
    open_dir("/n1");
    m->id = dir.identity.node_id;
    enter(m, "/n1/data/hardstate.0");
    data_dir_close(&dir);
}

static void recover(const void *model, const char *path,
                    struct sim_clock *clock, void *after, bool go_on)
{
    const struct model *m = model;
    struct model *back = after;
    char log[FILE_PATH_MAX];
    bool exists = false, is_complete;
    (void)clock;
    open_dir(path);
    crash_check(file_path(log, path, "data/hardstate.0") == 0 &&
                    file_exists(log, &exists) == 0,
                NULL);
    is_complete = dir.identity.cluster_id[0] == 7 &&
                  (dir.identity.history.flags & IDENTITY_NEW_LOG) == 0;
    crash_check(m->id == 0 || m->id == dir.identity.node_id, "the id is lost");
    crash_check(!m->entered || dir.identity.cluster_id[0] == 7,
                "the cluster is lost");
    crash_check(!m->has_log || is_complete, "the log will be deleted");
    crash_check(exists == is_complete, "the log does not fit the identity");
    *back = *m;
    back->id = dir.identity.node_id;
    crash_guarantee(back);
    if (go_on) {
        enter(back, log);
    }
    data_dir_close(&dir);
}

const struct crash_workload crash_data_dir = {"data_dir", sizeof(struct model),
                                              play, recover};
