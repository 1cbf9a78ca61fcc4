/* Loads a snapshot of a backup and replays log entries on it; see rebuild.h. */
#include "cli/backup/load/rebuild.h"

#include <inttypes.h>
#include <string.h>

#include "cli/backup/load/replay.h"
#include "cli/output/clock.h"

/* ---- states ---- */

/* Return the first damaged file of a chain, or else `last`. */
static unsigned find_damage(const struct catalog_chain *chain, unsigned last)
{
    const struct snapshot_manifest *m = &chain->manifest;
    char path[FILE_PATH_MAX];
    struct err_info ignored;
    unsigned i = 0;
    while (i < last && file_path(path, chain->path, m->files[i].name) == 0 &&
           snapshot_file_verify(path, &m->files[i], m->cluster_id, &ignored) ==
               0) {
        i++;
    }
    return i;
}

int rebuild_state(struct catalog *c, struct catalog_history *h, size_t i,
                  struct state *out, struct err_info *info)
{
    const struct catalog_state *s = &h->states[i];
    const struct catalog_chain *chain = &h->chains[s->chain];
    if (c->loaded.store != NULL && c->loaded.index == s->index &&
        strcmp(c->loaded.chain, chain->path) == 0) {
        *out = c->loaded;
        c->loaded.store = NULL;
        return 0;
    }
    state_close(&c->loaded); /* never hold the data twice */
    catalog_want_state(c, h, i);
    (void)catalog_fetch(c, h);
    int rv = state_load(chain->path, s->index, out, info);
    if (rv == ERR_CORRUPT) {
        catalog_record_damage(h, s->chain, find_damage(chain, s->file), info);
    }
    return rv;
}

/* ---- entries ---- */

static int fail_history(const struct log_reader *file, const struct state *s,
                        struct err_info *info)
{
    return err_set(info, ERR_CLUSTER,
                   "%.200s has another history than %.200s at index %" PRIu64,
                   file->path, s->chain, s->index);
}

/* Apply the entries of one file, which must contain the entry that follows the
 * state. */
static int replay_file(const struct catalog_history *h, struct log_reader *file,
                       struct state *s, struct rebuild_replay *r,
                       struct buffer *reply, struct err_info *info)
{
    const struct log_position *end = &file->meta.end;
    uint64_t term = file->meta.previous_term;
    struct raftlog_entry e;
    int rv = 0;
    if (memcmp(end->cluster_id, s->cluster_id, sizeof s->cluster_id) != 0) {
        return fail_history(file, s, info);
    }
    while (s->index < end->index && s->index < state_limit_last(r->limit)) {
        rv = clock_interrupted() ? err_set(info, ERR_STOPPED, "interrupted")
                                 : log_reader_next(file, &e, info);
        if (rv < 0) {
            return rv;
        }
        if (file->index > s->index) {
            if (term != s->term) {
                return fail_history(file, s, info);
            }
            if (r->limit.clock_ms != UINT64_MAX &&
                file->index >= h->time.after) {
                r->is_at_limit = true;
                return 0;
            }
            if ((rv = replay_entry(s, &e, r->limit, reply, info)) != 0) {
                return rv;
            }
        }
        term = e.term;
    }
    if (s->index < end->index || s->index > r->limit.index) {
        return 0; /* the hash is that of the complete file */
    }
    if (log_position_has_hash(end) &&
        !checksum128_equal(end->state_hash, store_hash(s->store))) {
        return fail_history(file, s, info);
    }
    r->checked_index = s->index;
    r->checked_clock_ms = s->clock_ms;
    r->complete_ms = end->complete_ms;
    return 0;
}

/* A copy can have a round both alone and in a pack. So an unreadable file is an
 * error only if the replay needs an entry that no other file has. */
static int replay_files(const struct catalog_history *h, struct state *s,
                        struct rebuild_replay *r, struct err_info *info)
{
    const struct log_dir *log = &h->log;
    struct err_info why = {0}, damage = {0};
    uint64_t damaged_last = 0;
    char path[FILE_PATH_MAX];
    struct buffer reply;
    int rv = 0;
    buffer_init(&reply);
    for (size_t i = 0; rv == 0 && !r->is_at_limit && i < log->n_files &&
                       log->files[i].first <= s->index + 1;
         i++) {
        struct log_reader file;
        if (log->files[i].last <= s->index || log->files[i].is_absent) {
            continue;
        }
        rv = log_dir_open_file(log, i, path, &file, &why);
        bool is_open = rv == 0;
        rv = is_open ? replay_file(h, &file, s, r, &reply, &why) : rv;
        if (!is_open || file.has_failed) {
            if (log->files[i].last >= damaged_last) {
                damaged_last = log->files[i].last;
                err_set(&damage, rv, "%s", why.message);
            }
            rv = 0;
        }
        r->is_at_limit |= s->index >= state_limit_last(r->limit);
        log_reader_close(&file);
    }
    buffer_close(&reply);
    if (rv == 0 && !r->is_at_limit && s->index < damaged_last) {
        return err_set(info, damage.code, "%s", damage.message);
    }
    return rv == 0 ? 0 : err_set(info, rv, "%s", why.message);
}

int rebuild_replay(struct catalog *c, struct catalog_history *h,
                   struct state *s, struct rebuild_replay *r,
                   struct err_info *info)
{
    const struct log_dir *log = &h->log;
    catalog_want_log(c, h, s->index,
                     r->limit.clock_ms != UINT64_MAX
                         ? h->time.after
                         : state_limit_last(r->limit));
    (void)catalog_fetch(c, h);
    r->is_at_limit = s->index >= state_limit_last(r->limit);
    r->complete_ms = 0;
    int rv = replay_files(h, s, r, info);
    struct log_position end;
    if (rv == 0 && log_dir_end_at(log, s->index, &end) && s->term == end.term) {
        r->complete_ms = end.complete_ms;
    }
    return rv;
}

bool rebuild_precedes_batch(const struct log_dir *log, uint64_t index)
{
    bool is_batch = false;
    for (size_t i = 0; i < log->n_files && !is_batch; i++) {
        if (log->files[i].is_absent || log->files[i].first - 1 > index ||
            log->files[i].last <= index) {
            continue;
        }
        char path[FILE_PATH_MAX];
        struct raftlog_entry e;
        struct log_reader file;
        int rv = log_dir_open_file(log, i, path, &file, NULL);
        while (rv == 0 && file.index <= index &&
               log_reader_next(&file, &e, NULL) == 1) {
            is_batch = file.index > index && replay_is_batch(&e);
        }
        log_reader_close(&file);
    }
    return is_batch;
}
