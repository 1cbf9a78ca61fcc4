/* Recovers the newest data set from a node's damaged data directory; see
 * salvage.h.
 *
 * A chain is a base snapshot and its deltas. The reach is the last log index
 * that any file shows, even a damaged one. A member's number is its Raft id
 * without the random tag of its data directory (node/wire/member_id.h). */
#include "cli/backup/restore/salvage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/snapshots/restore.h"
#include "node/wire/members_file.h"
#include "node/wire/wire.h"
#include "raftlog/hardstate.h"
#include "raftlog/identity.h"
#include "raftlog/recover.h"
#include "util/array.h"

/* Other errors say nothing about the file, so they must not cost any data. */
static bool is_damage(int rv)
{
    return rv == ERR_CORRUPT || rv == ERR_IO || rv == ERR_NOTFOUND ||
           rv == ERR_CLUSTER || rv == ERR_TOOBIG;
}

/* ---- the node ---- */

/* The caller frees *data. */
static int read_file(const char *dir, const char *name, void **data,
                     size_t *size)
{
    char path[FILE_PATH_MAX];
    int rv = file_path(path, dir, name);
    return rv == 0 ? file_read_all(path, IDENTITY_SIZE_MAX, data, size) : rv;
}

/* Each hard state has the ids too. */
static int find_ids(const char *dir, struct identity *id, struct err_info *info)
{
    static const char *const names[] = {"hardstate.0", "hardstate.1"};
    int rv = identity_read(dir, id, info);
    for (size_t i = 0; is_damage(rv) && i < HARDSTATE_SLOTS; i++) {
        struct hardstate hard;
        void *data = NULL;
        size_t size = 0;
        if (read_file(dir, names[i], &data, &size) == 0 &&
            hardstate_decode(data, size, &hard) == 0) {
            memset(id, 0, sizeof *id);
            memcpy(id->cluster_id, hard.cluster_id, sizeof id->cluster_id);
            id->node_id = hard.node_id;
            rv = 0;
        }
        free(data);
    }
    return rv;
}

/* Copy the members of conf, which is closed, and return their number. */
static unsigned take_members(struct raft_configuration *conf,
                             struct cluster_member out[CLUSTER_MEMBERS_MAX])
{
    unsigned n = 0;
    for (; n < conf->n && n < CLUSTER_MEMBERS_MAX; n++) {
        out[n].id = conf->servers[n].id;
        out[n].role = conf->servers[n].role;
        (void)snprintf(out[n].address, sizeof out[n].address, "%s",
                       conf->servers[n].address);
    }
    raft_configuration_close(conf);
    return n;
}

/* Read the members of a chain; 0: it has none. */
static unsigned chain_members(const struct snapshot_manifest *chain,
                              struct cluster_member out[CLUSTER_MEMBERS_MAX])
{
    struct raft_configuration conf;
    return chain->n_files > 0 && wire_configuration_decode(
                                     chain->configuration,
                                     chain->configuration_size, &conf) == 0
               ? take_members(&conf, out)
               : 0;
}

/* The node, if it is the only voter; else NULL. */
static const struct cluster_member *
only_voter(const struct cluster_member *members, unsigned n, uint64_t id)
{
    const struct cluster_member *self = NULL;
    for (unsigned i = 0; i < n; i++) {
        if (members[i].role == RAFT_VOTER &&
            member_number(members[i].id) != member_number(id)) {
            return NULL;
        }
        self = members[i].role == RAFT_VOTER ? &members[i] : self;
    }
    return self;
}

/* The file `members` is the newest source, and the identity the oldest. */
static int find_member(const char *dir, const struct identity *id,
                       const struct snapshot_manifest *chain,
                       struct salvage *out, struct err_info *info)
{
    struct cluster_member members[CLUSTER_MEMBERS_MAX];
    const struct cluster_member *self;
    struct raft_configuration conf;
    uint64_t index;
    unsigned n = last_members_load(dir, &index, &conf) == 0
                     ? take_members(&conf, members)
                     : chain_members(chain, members);
    if (n == 0) {
        (void)address_parse_cluster(id->membership, members,
                                    CLUSTER_MEMBERS_MAX, &n, NULL);
        for (unsigned i = 0; i < n; i++) {
            members[i].role = RAFT_VOTER;
        }
    }
    self = only_voter(members, n, id->node_id);
    if (self == NULL) {
        return err_set(info, ERR_CLUSTER,
                       "the node of %s is not known as the only voter, so "
                       "another node may have all writes; see 'Damaged files' "
                       "in docs/RECOVERY.md",
                       dir);
    }
    out->member = *self;
    out->member.id = member_number(self->id);
    out->name_hash = id->history.name;
    out->n_others = n - 1;
    return 0;
}

/* ---- the check ---- */

static int check_files(const char *dir, const struct identity *id,
                       struct snapshot_manifest *chain, struct err_info *info)
{
    struct cluster_member members[CLUSTER_MEMBERS_MAX];
    struct recover_cover cover = {0, false};
    struct raftlog_options options = {
        .node_id = id->node_id,
        .cover = &cover,
        .must_exist = (id->history.flags & IDENTITY_NEW_LOG) == 0};
    char snapshots[FILE_PATH_MAX];
    int rv;
    (void)file_path(snapshots, dir, "snapshots");
    memcpy(options.cluster_id, id->cluster_id, sizeof options.cluster_id);
    rv = snapshot_manifest_read(snapshots, id->cluster_id, chain, info);
    if (rv == 0 && chain->n_files > 0) {
        cover.index = chain->files[chain->n_files - 1].to;
        cover.is_from_log = only_voter(members, chain_members(chain, members),
                                       id->node_id) != NULL;
        rv = restore_check(snapshots, chain, info);
    }
    return rv == 0 ? recover_check(dir, &options, info) : rv;
}

int salvage_check(const char *dir, struct err_info *info)
{
    struct snapshot_manifest chain = {.n_files = 0};
    struct identity *id = malloc(sizeof *id);
    int rv;
    if (id == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    rv = identity_read(dir, id, info);
    rv = rv == 0 ? check_files(dir, id, &chain, info) : rv;
    snapshot_manifest_clear(&chain);
    free(id);
    return is_damage(rv) ? ERR_CORRUPT : rv;
}

/* ---- snapshots ---- */

/* The intact snapshot files. One whose `to` is 0 is not used. */
struct candidates {
    char dir[FILE_PATH_MAX];
    const uint8_t *cluster_id;
    struct snapshot_file *files;
    size_t n, capacity;
    struct replay_reach reach; /* also of files with damaged records */
    struct err_info *info;
};

/* Read all records of a file, and describe it. */
static int read_candidate(struct candidates *c, const char *path,
                          struct snapshot_file *out)
{
    struct snapshot_reader *reader = NULL;
    struct snapshot_record record;
    const struct snapshot_meta *meta;
    struct file *file = NULL;
    int rv = file_open(path, FILE_READ, &file);
    rv = rv == 0 ? file_size(file, &out->size) : rv;
    file_close(file);
    if (rv != 0) {
        return err_set(c->info, rv, "cannot read %s: %s", path, err_text(rv));
    }
    rv = snapshot_reader_open(path, &reader, c->info);
    if (rv != 0) {
        return rv;
    }
    meta = snapshot_reader_meta(reader);
    out->from = meta->from;
    out->to = meta->to;
    out->state_hash = meta->state_hash;
    if (memcmp(meta->cluster_id, c->cluster_id, sizeof meta->cluster_id) != 0) {
        rv = ERR_CLUSTER;
    } else {
        if (meta->to > c->reach.index) {
            c->reach = (struct replay_reach){meta->to, meta->clock_ms};
        }
        while ((rv = snapshot_reader_next(reader, &record, c->info)) == 1) {
        }
    }
    snapshot_reader_close(reader);
    return rv;
}

static int add_candidate(void *ctx, const char *name)
{
    struct candidates *c = ctx;
    struct snapshot_file file = {.to = 0};
    char path[FILE_PATH_MAX];
    int rv;
    if ((strstr(name, "base-") != name && strstr(name, "delta-") != name) ||
        snprintf(file.name, sizeof file.name, "%s", name) >=
            (int)sizeof file.name ||
        file_path(path, c->dir, name) != 0) {
        return 0;
    }
    rv = read_candidate(c, path, &file);
    if (rv != 0) {
        return is_damage(rv) ? 0 : rv;
    }
    if (array_reserve(&c->files, &c->capacity, c->n + 1, sizeof file) != 0) {
        return err_set(c->info, ERR_NOMEM, "out of memory");
    }
    c->files[c->n++] = file;
    return 0;
}

/* Make the chain that reaches farthest. Returns its last file; NULL: none. */
static struct snapshot_file *choose_chain(struct candidates *c,
                                          struct snapshot_manifest *chain)
{
    struct snapshot_file *last = NULL;
    for (chain->n_files = 0; chain->n_files < SNAPSHOT_FILES_MAX;) {
        uint64_t end = last != NULL ? last->to : 0;
        struct snapshot_file *best = NULL;
        for (size_t i = 0; i < c->n; i++) {
            if (c->files[i].from <= end &&
                c->files[i].to > (best != NULL ? best->to : end)) {
                best = &c->files[i];
            }
        }
        if (best == NULL) {
            break;
        }
        last = best;
        chain->files[chain->n_files++] = *best;
    }
    return last;
}

/* A chain whose state has the wrong hash is tried without its last file. */
static int load_snapshots(struct candidates *c, struct snapshot_manifest *chain,
                          struct state *s)
{
    struct snapshot_meta meta = {.to = 0};
    int rv = file_list(c->dir, add_candidate, c);
    if (rv != 0 && rv != ERR_NOTFOUND) {
        return err_set(c->info, rv, "cannot read the files of %s: %s", c->dir,
                       err_text(rv));
    }
    for (;;) {
        struct snapshot_file *last = choose_chain(c, chain);
        rv = restore_chain(c->dir, chain, &s->store, &meta, c->info);
        if (!is_damage(rv) || last == NULL) {
            break;
        }
        last->to = 0;
    }
    s->index = meta.to;
    s->term = meta.to_term;
    s->clock_ms = meta.clock_ms;
    return rv;
}

/* ---- all ---- */

static int load_state(const char *dir, const struct identity *id,
                      struct salvage *out, struct err_info *info)
{
    struct candidates c = {.cluster_id = id->cluster_id, .info = info};
    struct snapshot_manifest chain = {.n_files = 0};
    struct state *s = &out->state;
    int rv;
    (void)file_path(c.dir, dir, "snapshots");
    memcpy(s->cluster_id, id->cluster_id, sizeof s->cluster_id);
    (void)snapshot_manifest_read(c.dir, id->cluster_id, &chain, NULL);
    if (chain.n_files > 0) {
        c.reach.index = chain.files[chain.n_files - 1].to;
    }
    rv = find_member(dir, id, &chain, out, info);
    rv = rv == 0 ? load_snapshots(&c, &chain, s) : rv;
    rv = rv == 0 ? replay_damaged_log(dir, s, &out->reach, info) : rv;
    if (c.reach.index > out->reach.index) {
        out->reach = c.reach;
    }
    snapshot_manifest_clear(&chain);
    free(c.files);
    return rv;
}

int salvage_load(const char *dir, struct salvage *out, struct err_info *info)
{
    struct identity *id = malloc(sizeof *id);
    int rv;
    memset(out, 0, sizeof *out);
    if (id == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    rv = find_ids(dir, id, info);
    rv = rv == 0 ? load_state(dir, id, out, info) : rv;
    if (rv == 0 && out->state.index == 0) {
        rv = err_set(info, ERR_CORRUPT,
                     "no state in %s precedes the damage; restore a backup, or "
                     "rename that directory to start without data",
                     dir);
    }
    free(id);
    return rv;
}
