#include "tests/sim/sim_restore.h"

#include <inttypes.h>
#include <string.h>

#include "cli/backup/restore/new_node.h"
#include "tests/sim/sim_daemon.h"
#include "tests/sim/sim_disk_private.h"

bool sim_inspect_is_dir(const char *path)
{
    return sim_disk_is_dir(sim_disk_of(path), path);
}

static void data_dir_of(const struct sim_node *n, char dir[32])
{
    snprintf(dir, 32, "/n%u/data", n->id);
}

/* The state has all that the node had persisted, and is the one that the
 * cluster had if its last entry was committed. */
static void check_state(struct sim_node *n, const struct state *s)
{
    const struct sim_ledger_entry *e =
        sim_check_entry(&n->sim->check, s->index);
    struct checksum128 hash = store_hash(s->store);

    if (s->index < n->persisted_index && s->index < n->sim->check.commit &&
        !n->lossy) {
        sim_fail(n->sim,
                 "a restore from node %u ends at index %" PRIu64
                 ", but it had %" PRIu64,
                 n->id, s->index, n->persisted_index);
    }
    if (e->term == s->term && e->has_hash &&
        (e->hash.low != hash.low || e->hash.high != hash.high)) {
        sim_fail(n->sim,
                 "a restore from node %u has another state at index %" PRIu64,
                 n->id, s->index);
    }
}

/* False: the node has no state. */
static bool load(struct sim_node *n, struct state *s)
{
    struct err_info info;
    char dir[32];
    int rv;

    memset(s, 0, sizeof *s);
    if (!n->life.has_entered || n->life.is_stray) {
        return false;
    }
    data_dir_of(n, dir);
    sim_disk_select(&n->disk);
    rv = state_load(dir, UINT64_MAX, s, &info);
    if (rv == 0) {
        check_state(n, s);
    } else if (rv != ERR_NOTFOUND) {
        sim_fail(n->sim, "cannot restore from node %u: %s", n->id,
                 info.message);
    }
    return rv == 0;
}

struct sim_node *sim_restore_load(struct sim *sim, struct state *best)
{
    struct sim_node *survivor = NULL;

    memset(best, 0, sizeof *best);
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct state s;

        if (load(&sim->nodes[id], &s) &&
            (s.term > best->term ||
             (s.term == best->term && s.index > best->index))) {
            state_close(best);
            *best = s;
            survivor = &sim->nodes[id];
        } else {
            state_close(&s);
        }
    }
    return survivor;
}

void sim_restore_write(struct sim_node *n, struct state *s)
{
    struct sim_random *random = &n->sim->lives.random;
    struct new_node node = {.name = "concordkv",
                            .restored_ms = sim_node_wall_ms(n),
                            .member.role = RAFT_VOTER};
    struct err_info info;
    char dir[32];

    sim_trace(n->sim, "operator: restore index %" PRIu64 " on n%u", s->index,
              n->id);
    sim_random_fill(random, node.cluster_id, sizeof node.cluster_id);
    node.member.id = member_id_new(n->id, (uint32_t)sim_random_next(random));
    snprintf(node.member.address, sizeof node.member.address, "n%u:1", n->id);
    data_dir_of(n, dir);
    sim_daemon_select(n);
    if (new_node_write(dir, &node, s, &info) != 0) {
        sim_fail(n->sim, "cannot restore on node %u: %s", n->id, info.message);
    }
}
