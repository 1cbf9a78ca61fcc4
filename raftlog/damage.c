/* Records which files of an open log are damaged, and replaces the slots. */
#include "raftlog/damage.h"

#include <string.h>

#include "raftlog/internal.h"
#include "util/number.h"

static void note(struct raftlog *log, bool *is_damaged,
                 const struct err_info *info)
{
    if (!*is_damaged) {
        *is_damaged = true;
        log->damage.n_found++;
        log->damage.last = *info;
    }
}

void damage_in_segment(struct raftlog *log, struct segment *s,
                       const struct err_info *info)
{
    log->damage.n_segments += !s->is_damaged;
    note(log, &s->is_damaged, info);
}

void damage_in_slot(struct raftlog *log, unsigned slot,
                    const struct err_info *info)
{
    note(log, &log->damage.slots[slot], info);
}

void damage_released(struct raftlog *log, const struct segment *segments)
{
    for (const struct segment *s = segments; s != NULL; s = s->next) {
        log->damage.n_segments -= s->is_damaged;
    }
}

bool damage_ends_segment(const struct raftlog *log)
{
    return log->active->id == log->damage.ending_id && !log->closing &&
           space_has_spare(log);
}

struct raftlog_damage raftlog_damage(const struct raftlog *log)
{
    const struct damage *d = &log->damage;
    struct raftlog_damage out = {.n_found = d->n_found,
                                 .last = &d->last,
                                 .has_slot = d->slots[0] || d->slots[1],
                                 .has_segment = d->n_segments > 0};
    uint64_t index = 0;

    for (const struct segment *s = log->segments; out.has_segment && s != NULL;
         s = s->next) {
        index = s == log->active ? UINT64_MAX : number_max(index, s->max_index);
        out.index = s->is_damaged ? index : out.index;
    }
    return out;
}

/* Writes to a file that was replaced by its copy would be lost. */
static bool is_lost(const char *dir, const char *name, struct file *file,
                    uint64_t bytes_min, struct err_info *info)
{
    uint64_t bytes;

    if (file_is_missing(dir, name) || file_is_deleted(file) ||
        (file_size(file, &bytes) == 0 && bytes < bytes_min)) {
        (void)err_set(info, ERR_NOTFOUND,
                      "%.400s/%s was deleted, replaced or cut", dir, name);
        return true;
    }
    return false;
}

void raftlog_look_up(struct raftlog *log)
{
    struct err_info info;

    for (unsigned i = 0; i < HARDSTATE_SLOTS; i++) {
        if (is_lost(log->data_dir, hardstate_name(i), log->hard.files[i],
                    HARDSTATE_SIZE, &info)) {
            damage_in_slot(log, i, &info);
        }
    }
    for (struct segment *s = log->segments; s != NULL; s = s->next) {
        if (is_lost(log->log_dir, s->name, s->file, s->bytes, &info)) {
            damage_in_segment(log, s, &info);
        }
    }
}

void raftlog_update_mark(const struct raftlog *log, struct raftlog_mark *mark)
{
    struct raftlog_mark now = {log->hard.durable_sequence,
                               log->watermark.durable};

    if (memcmp(&now, mark, sizeof now) != 0 &&
        !file_is_deleted(log->hard.files[0]) &&
        !file_is_deleted(log->hard.files[1])) {
        *mark = now;
    }
}

int raftlog_check_mark(const struct raftlog *log, struct raftlog_mark *mark)
{
    const struct hardstate *own = &log->hard.wanted;
    struct raftlog_options options = {.node_id = own->node_id};
    struct hardstate_loaded found;
    struct err_info ignored;
    int rv;

    raftlog_update_mark(log, mark);
    memcpy(options.cluster_id, own->cluster_id, sizeof options.cluster_id);
    for (unsigned i = 0; i < HARDSTATE_SLOTS; i++) {
        file_evict(log->data_dir, hardstate_name(i));
    }
    rv = hardstate_load(log->data_dir, &options, &found, &ignored);
    if (rv != 0 || found.missing || !found.both) {
        return rv == ERR_CLUSTER ? rv : 0;
    }
    bool differs =
        found.state.sequence < mark->sequence ||
        found.state.sequence > own->sequence ||
        found.log_sequence < mark->watermark ||
        found.log_sequence >
            number_max(log->watermark.durable, log->hard.in_flight_watermark);
    return differs ? ERR_GAP : 0;
}

/* A new file, because the old one may be deleted or have a bad sector. A
 * failure after the rename is fatal: a vote in the old file would be lost. */
static int replace_slot(struct raftlog *log, unsigned slot,
                        struct err_info *info)
{
    struct hardstate state = log->hard.wanted;
    char path[FILE_PATH_MAX];
    struct file *file = NULL;
    bool may_be_new;
    int rv;

    if (log->stopped || log->hard.in_flight ||
        !raftlog_hard_state_durable(log)) {
        return ERR_BUSY;
    }
    state.log_sequence = log->watermark.durable;
    rv = hardstate_replace(log->data_dir, &state, slot, log->align, &may_be_new,
                           info);
    if (rv != 0) {
        if (may_be_new) {
            raftlog_internal_fail(log, info);
        }
        return rv;
    }
    (void)file_path(path, log->data_dir, hardstate_name(slot));
    rv = file_open(path, FILE_WRITE | FILE_DIRECT, &file);
    if (rv != 0) {
        (void)err_set(info, rv, "cannot open %s: %s", path, err_text(rv));
        raftlog_internal_fail(log, info);
        return rv;
    }
    file_close(log->hard.files[slot]);
    log->hard.files[slot] = file;
    log->hard.n_writes++;
    log->damage.slots[slot] = false;
    return 0;
}

int raftlog_rewrite(struct raftlog *log, struct err_info *info)
{
    int rv = 0;

    if (log->active->is_damaged) {
        log->damage.ending_id = log->active->id;
    }
    for (unsigned i = 0; rv == 0 && i < HARDSTATE_SLOTS; i++) {
        rv = log->damage.slots[i] ? replace_slot(log, i, info) : 0;
    }
    return rv;
}
