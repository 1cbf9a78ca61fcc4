/* Workload: concordctl restore writes the directory of a new node. A node must
 * find all data there, or refuse to start. */
#include "cli/backup/restore/new_node.h"
#include "node/snapshots/restore.h"
#include "raftlog/hardstate.h"
#include "raftlog/identity.h"
#include "tests/crash/enumerate.h"

enum { INDEX = 7, TERM = 3 };

struct model {
    uint32_t complete;
};

static const struct new_node node = {
    .member = {.id = 1, .address = "a:1"}, .name = "new", .cluster_id = {7}};

static void play(void *model, struct sim_clock *clock)
{
    const struct bytes key = {(const uint8_t *)"key", 3};
    struct state s = {.index = INDEX, .term = TERM};
    struct err_info info = {0};
    (void)clock;
    crash_check(store_new(&s.store) == 0, NULL);
    crash_check(store_set(s.store, 0, key, key, 0, 0) == 0, NULL);
    crash_check(new_node_write("/n1/data", &node, &s, &info) == 0,
                info.message);
    ((struct model *)model)->complete = 1;
    state_close(&s);
}

static void expect_complete(const char *dir, const char *snapshots)
{
    struct raftlog_options options = {.node_id = 1, .cluster_id = {7}};
    struct hardstate_loaded hard;
    struct err_info info = {0};
    struct snapshot_manifest chain;
    struct snapshot_meta meta;
    struct store *store = NULL;
    crash_check(snapshot_manifest_read(snapshots, node.cluster_id, &chain,
                                       &info) == 0 &&
                    restore_chain(snapshots, &chain, &store, &meta, &info) == 0,
                info.message);
    crash_check(store_count(store) == 1 && meta.to == INDEX,
                "data are missing");
    store_free(store);
    snapshot_manifest_clear(&chain);
    crash_check(hardstate_load(dir, &options, &hard, &info) == 0, info.message);
    crash_check(!hard.missing && hard.state.term == TERM, "the term is lost");
}

static void recover(const void *model, const char *disk,
                    struct sim_clock *clock, void *after, bool go_on)
{
    static struct identity id = {.node_id = 1, .cluster_id = {7}};
    const struct model *m = model;
    char dir[FILE_PATH_MAX], snapshots[FILE_PATH_MAX];
    bool begun = false, created;
    (void)clock;
    (void)go_on;
    (void)file_path(dir, disk, "data");
    (void)file_path(snapshots, dir, "snapshots");
    (void)file_exists(snapshots, &begun);
    if (m->complete || state_is_node(dir)) {
        expect_complete(dir, snapshots);
    } else if (begun) {
        crash_check(identity_open(dir, &id, &id, &created, NULL) == ERR_CORRUPT,
                    "a node starts with a part of the data");
    }
    *(struct model *)after = *m;
    crash_guarantee(after);
}

const struct crash_workload crash_restore = {"restore", sizeof(struct model),
                                             play, recover};
