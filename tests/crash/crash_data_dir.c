/* Workload: a data directory is created empty, and enters a cluster. */
#include <stdlib.h>

#include "node/daemon/data_dir.h"
#include "tests/crash/enumerate.h"

struct model {
    uint64_t id;      /* 0: none is durable */
    uint32_t entered; /* 1: the cluster is durable */
    uint32_t has_log; /* 1: so is its log */
};

struct node {
    struct config config;
    struct data_dir dir;
};

static const char *no_environment(const char *name)
{
    (void)name;
    return NULL;
}

static struct node *open_node(const char *disk)
{
    struct node *n = malloc(sizeof *n);
    char path[FILE_PATH_MAX];
    char *argv[] = {"concordkv", "--data-dir", path, "--id", "2"};
    struct err_info info = {0};
    crash_check(n != NULL && file_path(path, disk, "data") == 0, NULL);
    crash_check(config_load(&n->config, 5, argv, no_environment, &info) == 0 &&
                    data_dir_open(&n->dir, &n->config, &info) == 0,
                info.message);
    return n;
}

static void close_node(struct node *n)
{
    data_dir_close(&n->dir);
    free(n);
}

/* The file stands for the log. */
static void enter(struct node *n, struct model *m, const char *log)
{
    const struct founding_cluster cluster = {.id = {7}};
    struct err_info info = {0};
    if (n->dir.identity.cluster_id[0] == 0) {
        crash_check(data_dir_enter(&n->dir, &n->config, &cluster, &info) == 0,
                    info.message);
    }
    m->entered = 1;
    if ((n->dir.identity.history.flags & IDENTITY_NEW_LOG) != 0) {
        crash_check(file_replace(log, "log", 3) == 0, NULL);
        crash_check(data_dir_change_flags(&n->dir, &n->config, 0,
                                          IDENTITY_NEW_LOG, &info) == 0,
                    info.message);
    }
    m->has_log = 1;
}

static void play(void *model, struct sim_clock *clock)
{
    struct model *m = model;
    struct node *n = open_node("/n1");
    (void)clock;
    m->id = n->dir.identity.node_id;
    enter(n, m, "/n1/data/hardstate.0");
    close_node(n);
}

static void recover(const void *model, const char *path,
                    struct sim_clock *clock, void *after, bool go_on)
{
    const struct model *m = model;
    struct model *back = after;
    char log[FILE_PATH_MAX];
    bool exists = false, is_complete;
    struct node *n = open_node(path);
    (void)clock;
    crash_check(file_path(log, path, "data/hardstate.0") == 0 &&
                    file_exists(log, &exists) == 0,
                NULL);
    is_complete = n->dir.identity.cluster_id[0] == 7 &&
                  (n->dir.identity.history.flags & IDENTITY_NEW_LOG) == 0;
    crash_check(m->id == 0 || m->id == n->dir.identity.node_id,
                "the id is lost");
    crash_check(!m->entered || n->dir.identity.cluster_id[0] == 7,
                "the cluster is lost");
    crash_check(!m->has_log || is_complete, "the log will be deleted");
    crash_check(exists == is_complete, "the log does not fit the identity");
    *back = *m;
    back->id = n->dir.identity.node_id;
    crash_guarantee(back);
    if (go_on) {
        enter(n, back, log);
    }
    close_node(n);
}

const struct crash_workload crash_data_dir = {"data_dir", sizeof(struct model),
                                              play, recover};
