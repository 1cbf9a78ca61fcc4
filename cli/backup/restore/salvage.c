/* Identifies the directories of a salvage, and refuses those that must not
 * begin a new cluster. salvage_parts.h reads their data. */
#include "cli/backup/restore/salvage.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/restore/salvage_library.h"
#include "cli/backup/restore/salvage_parts.h"
#include "cli/inspect/log_walk.h"
#include "cli/output/clock.h"
#include "node/snapshots/restore.h"
#include "node/wire/members_file.h"
#include "node/wire/wire.h"
#include "raftlog/identity.h"
#include "util/number.h"

/* A directory with data. */
struct source {
    const char *dir;
    struct identity id;
    bool lacks_end;
};

struct sources {
    struct salvage_parts parts;
    unsigned n;
    struct source all[];
};

bool salvage_has(const char *dir, const char *name)
{
    char path[FILE_PATH_MAX];
    bool exists = true;
    (void)file_path(path, dir, name);
    (void)file_exists(path, &exists);
    return exists;
}

/* ---- ids ---- */

static bool has_cluster(const struct identity *id)
{
    static const uint8_t none[sizeof id->cluster_id];
    return memcmp(id->cluster_id, none, sizeof none) != 0;
}

static bool is_same_cluster(const struct identity *a, const struct identity *b)
{
    return memcmp(a->cluster_id, b->cluster_id, sizeof a->cluster_id) == 0;
}

static void read_ids_of_log(const char *dir, struct identity *id)
{
    struct inspect_problems ignored;
    struct log_walk w = {.problems = &ignored};
    inspect_problems_init(&ignored);
    (void)log_walk_open(&w, dir);
    for (size_t i = 0; i < w.n_segments; i++) {
        const struct segment_header *h = &w.segments[i].header;
        if (w.segments[i].header_valid) {
            memcpy(id->cluster_id, h->cluster_id, sizeof id->cluster_id);
            id->node_id = h->node_id;
        }
    }
    log_walk_close(&w);
    inspect_problems_close(&ignored);
}

/* Hard states and segments have the ids too. A directory without data gets no
 * cluster id. */
static int find_ids(const char *dir, struct identity *id, struct err_info *info)
{
    struct hardstate hard;
    int rv = identity_read(dir, id, info);
    if (rv == 0 ? has_cluster(id) : !salvage_is_damage(rv)) {
        return rv;
    }
    memset(id, 0, sizeof *id);
    if (salvage_read_hard_state(dir, &hard)) {
        memcpy(id->cluster_id, hard.cluster_id, sizeof id->cluster_id);
        id->node_id = hard.node_id;
    } else {
        read_ids_of_log(dir, id);
    }
    if (rv != 0 && id->node_id == 0 &&
        (salvage_has(dir, "log") || salvage_has(dir, "snapshots"))) {
        return err_set(info, ERR_CORRUPT,
                       "no intact file names the node of %s; use other "
                       "directories, or restore a backup",
                       dir);
    }
    return 0;
}

bool salvage_is_empty(const char *dir)
{
    struct identity *id = malloc(sizeof *id);
    struct err_info ignored;
    bool is_empty =
        id != NULL && find_ids(dir, id, &ignored) == 0 && !has_cluster(id);
    free(id);
    return is_empty;
}

bool salvage_is_same_cluster(const char *a, const char *b)
{
    struct identity *ids = malloc(2 * sizeof *ids);
    struct err_info ignored;
    bool is_same = ids != NULL && find_ids(a, &ids[0], &ignored) == 0 &&
                   find_ids(b, &ids[1], &ignored) == 0 && has_cluster(ids) &&
                   is_same_cluster(&ids[0], &ids[1]);
    free(ids);
    return is_same;
}

/* ---- the check ---- */

/* Closes conf. */
static bool is_only_voter(struct raft_configuration *conf, uint64_t id)
{
    bool is_only = true;
    for (unsigned i = 0; i < conf->n; i++) {
        is_only &= conf->servers[i].role != RAFT_VOTER ||
                   member_number(conf->servers[i].id) == member_number(id);
    }
    raft_configuration_close(conf);
    return is_only;
}

static int check_files(const char *dir, const struct identity *id,
                       struct snapshot_manifest *chain, bool *is_alone,
                       struct err_info *info)
{
    struct recover_cover cover = {0, false};
    struct raftlog_options options = {
        .node_id = id->node_id,
        .cover = &cover,
        .must_exist = (id->history.flags & IDENTITY_NEW_LOG) == 0};
    struct raft_configuration conf;
    char snapshots[FILE_PATH_MAX];
    uint64_t index;
    int rv;
    (void)file_path(snapshots, dir, "snapshots");
    memcpy(options.cluster_id, id->cluster_id, sizeof options.cluster_id);
    rv = snapshot_manifest_read(snapshots, id->cluster_id, chain, info);
    if (rv == 0 && chain->n_files > 0) {
        cover.index = chain->files[chain->n_files - 1].to;
        cover.is_from_log =
            wire_configuration_decode(chain->configuration,
                                      chain->configuration_size, &conf) == 0 &&
            is_only_voter(&conf, id->node_id);
        rv = restore_check(snapshots, chain, info);
    }
    *is_alone = last_members_load(dir, &index, &conf) == 0
                    ? is_only_voter(&conf, id->node_id)
                : cover.index > 0 ? cover.is_from_log
                                  : id->history.n_founders == 1;
    return rv == 0 ? recover_check(dir, &options, info) : rv;
}

int salvage_check(const char *dir, bool *is_alone, struct err_info *info)
{
    struct snapshot_manifest chain = {.n_files = 0};
    struct identity *id = malloc(sizeof *id);
    struct hardstate hard;
    int rv;
    if (id == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    rv = salvage_read_hard_state(dir, &hard) && hard.discarded
             ? err_set(info, ERR_CORRUPT, "%s is under repair", dir)
             : identity_read(dir, id, info);
    if (rv == 0 && salvage_library_owns(id)) {
        *is_alone = true;
        rv = salvage_library_check(dir, id, info);
    } else if (rv == 0) {
        rv = check_files(dir, id, &chain, is_alone, info);
    }
    snapshot_manifest_clear(&chain);
    free(id);
    return salvage_is_damage(rv) ? ERR_CORRUPT : rv;
}

/* ---- the members ---- */

static int find_sources(struct sources *s, const struct salvage_request *r,
                        struct err_info *info)
{
    for (unsigned i = 0; i < r->n_dirs; i++) {
        struct source *next = &s->all[s->n++];
        int rv = find_ids(r->dirs[i], &next->id, info);
        next->dir = r->dirs[i];
        if (rv != 0) {
            return rv;
        }
        if (!has_cluster(&next->id)) {
            return err_set(info, ERR_CLUSTER,
                           "%s has no data; name a directory with data first",
                           next->dir);
        }
        if (!is_same_cluster(&next->id, &s->all[0].id)) {
            return err_set(info, ERR_CLUSTER,
                           "%s and %s belong to different clusters; name only "
                           "directories of one",
                           r->dirs[0], next->dir);
        }
    }
    return 0;
}

/* The directory of a member; NULL: none. */
static const struct source *source_of(const struct sources *s, uint64_t id)
{
    for (unsigned i = 0; i < s->n; i++) {
        if (s->all[i].id.node_id == id ||
            member_number(s->all[i].id.node_id) == id) {
            return &s->all[i];
        }
    }
    return NULL;
}

/* Decide whether the directory is one of the library; only without an identity
 * do the parts decide. Its copies have no terms that would show a fork. */
static int find_library(struct sources *s, struct salvage *out,
                        struct err_info *info)
{
    const struct identity *id = &s->all[0].id;
    if (id->membership[0] != '\0' || s->parts.n_members > 0) {
        s->parts.is_library = salvage_library_owns(id);
    } else if (s->n == 1 && s->parts.n_pieces == 0) {
        s->parts.is_library = true; /* a node's snapshot would name members */
    }
    out->is_library = out->is_alone = s->parts.is_library;
    out->may_be_partial =
        out->is_library && !salvage_has(s->all[0].dir, "identity");
    return out->is_library && s->n > 1
               ? err_set(info, ERR_CLUSTER,
                         "cannot join directories of the embedded library; "
                         "name only one")
               : 0;
}

/* Describe the new node, and the voters whose last writes are unknown. */
static int find_members(struct sources *s, struct salvage *out,
                        struct err_info *info)
{
    struct salvage_parts *p = &s->parts;
    uint64_t number = member_number(s->all[0].id.node_id);
    unsigned n_voters = 0, n_unknown = 0;
    if (p->n_members == 0) {
        (void)address_parse_cluster(s->all[0].id.membership, p->members,
                                    CLUSTER_MEMBERS_MAX, &p->n_members, NULL);
        for (unsigned i = 0; i < p->n_members; i++) {
            p->members[i].role = RAFT_VOTER;
        }
    }
    for (unsigned i = 0; i < p->n_members; i++) {
        const struct cluster_member *m = &p->members[i];
        const struct source *source = source_of(s, m->id);
        if (member_number(m->id) == number &&
            (out->member.id == 0 || source == s->all)) {
            out->member = *m;
        }
        n_voters += m->role == RAFT_VOTER;
        n_unknown +=
            m->role == RAFT_VOTER && (source == NULL || source->lacks_end);
    }
    if (out->member.id == 0) {
        return err_set(info, ERR_CLUSTER,
                       "the node of %s is not known as a member; name the "
                       "directory of a member first",
                       s->all[0].dir);
    }
    out->is_alone = s->n == 1 && n_voters == 1 &&
                    out->member.role == RAFT_VOTER &&
                    source_of(s, out->member.id) != NULL;
    out->lacks_majority = 2 * n_unknown > n_voters;
    out->member.id = number;
    out->member.role = RAFT_VOTER;
    out->n_others = p->n_members - 1;
    return 0;
}

/* Refuse unless the files prove that the old cluster cannot elect a leader. A
 * voter without a directory may be running. */
static int check_majority(const struct sources *s, struct err_info *info)
{
    unsigned n_voters = 0, n_absent = 0, n_intact = 0;
    if (s->n == 1) {
        return err_set(info, ERR_CLUSTER,
                       "the node of %s is not known as the only voter, so "
                       "another node may have all writes; name all surviving "
                       "directories, and add --majority-lost if the other "
                       "nodes will never return",
                       s->all[0].dir);
    }
    for (unsigned i = 0; i < s->parts.n_members; i++) {
        const struct source *source = source_of(s, s->parts.members[i].id);
        bool is_alone;
        if (s->parts.members[i].role != RAFT_VOTER) {
            continue;
        }
        int rv = source ? salvage_check(source->dir, &is_alone, info) : 0;
        if (rv != 0 && rv != ERR_CORRUPT) {
            return rv;
        }
        n_voters++;
        n_absent += source == NULL;
        n_intact += source != NULL && rv == 0;
    }
    if (2 * (n_intact + n_absent) > n_voters) {
        return err_set(
            info, ERR_CLUSTER,
            "the cluster may still elect a leader (voters: %u, "
            "intact: %u, without a directory here: %u); start its "
            "nodes, or add --majority-lost if they will never return",
            n_voters, n_intact, n_absent);
    }
    return 0;
}

/* A node with one of these files has found that its data or its cluster are not
 * the valid ones. */
static int check_marks(const struct sources *s, struct err_info *info)
{
    static const char *const marks[] = {"halted", "REBUILD"};
    for (unsigned i = 0; i < s->n; i++) {
        for (size_t k = 0; k < sizeof marks / sizeof *marks; k++) {
            if (salvage_has(s->all[i].dir, marks[k])) {
                return err_set(info, ERR_CLUSTER,
                               "other nodes have contradicted or replaced the "
                               "node of %s; leave it out, or delete its file "
                               "'%s' to use it anyway",
                               s->all[i].dir, marks[k]);
            }
        }
    }
    return 0;
}

/* ---- the state ---- */

static int load_state(struct sources *s, struct salvage *out,
                      struct err_info *info)
{
    const struct salvage_line *line = &s->parts.line;
    int rv = salvage_parts_join(&s->parts, &out->state);
    if (rv != 0) {
        return rv;
    }
    if (line->conflict != 0 && s->n > 1) {
        return err_set(info, ERR_CLUSTER,
                       "the directories contradict each other at index %" PRIu64
                       "; compare them one by one with --dry-run "
                       "--majority-lost, and leave out the outdated ones",
                       line->conflict);
    }
    out->has_more = s->parts.gap_to > 0;
    if (out->state.index == 0 && out->has_more) {
        return err_set(info, ERR_CORRUPT,
                       "no state in %s precedes the damage; restore a backup, "
                       "or add --partial to keep the keys that are intact",
                       s->all[0].dir);
    }
    if (out->state.index == 0) {
        return err_set(info, ERR_CORRUPT,
                       "no state in %s%s precedes the damage; restore a "
                       "backup%s",
                       s->all[0].dir, s->n > 1 ? " or the others" : "",
                       out->is_alone
                           ? ", or rename that directory to start without data"
                           : "");
    }
    /* The line lacks a file of which only the name is intact. */
    out->last_index = number_max(line->end, s->parts.gap_to);
    out->last_clock_ms = s->parts.clock_ms;
    out->is_unproven =
        !out->is_alone &&
        out->state.index > salvage_line_term(line, out->state.term)->proven;
    return 0;
}

int salvage_load(const struct salvage_request *request, struct salvage *out,
                 struct err_info *info)
{
    struct sources *s = calloc(1, sizeof *s + request->n_dirs * sizeof *s->all);
    *out = (struct salvage){.lacks_end = true};
    if (s == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    s->parts.cluster_id = s->all[0].id.cluster_id;
    s->parts.info = info;
    s->parts.loss = request->is_partial ? &out->loss : NULL;
    progress_init(&s->parts.progress, stderr, "reading", "frames",
                  clock_now_ms());
    s->parts.progress.quiet = request->is_quiet;
    s->parts.progress.tty = false; /* the load prints lines too */
    state_show_progress(request->is_quiet);
    int rv = find_sources(s, request, info);
    for (unsigned i = 0; rv == 0 && i < s->n; i++) {
        struct source *source = &s->all[i];
        rv = salvage_parts_find(&s->parts, source->dir, &source->lacks_end);
        out->lacks_end &= source->lacks_end;
        if (out->name_hash == 0) {
            out->name_hash = source->id.history.name;
        }
    }
    rv = rv == 0 ? find_library(s, out, info) : rv;
    if (rv == 0 && request->is_partial && !out->is_library) {
        rv =
            err_set(info, ERR_INVALID,
                    "--partial is only for the embedded library; leave it out");
    }
    rv = rv == 0 && !out->is_library ? find_members(s, out, info) : rv;
    if (rv == 0 && !out->is_alone) {
        rv = check_marks(s, info);
        rv = rv == 0 && !request->is_confirmed ? check_majority(s, info) : rv;
    }
    rv = rv == 0 ? load_state(s, out, info) : rv;
    salvage_parts_close(&s->parts);
    free(s);
    return rv;
}
