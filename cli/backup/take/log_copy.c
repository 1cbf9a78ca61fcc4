/* Copies entries from a node to files; see log_copy.h. */
#include "cli/backup/take/log_copy.h"

#include <inttypes.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/backup/clock_skew.h"
#include "cli/backup/load/replay.h"
#include "cli/inspect/entry.h"

enum {
    /* A round ends after this many bytes of entries. */
    FILE_BYTES = 64 * 1024 * 1024,
    SUMMED_BYTES = 256
};

/* Return a checksum that identifies an entry; never 0. Index and term are not
 * enough, because a cluster that has lost entries uses them again. The first
 * bytes suffice, because they hold the request id and the clock. */
static uint64_t sum_entry(const struct raftlog_entry *e, struct bytes piece)
{
    return checksum(piece.data,
                    piece.size < SUMMED_BYTES ? piece.size : SUMMED_BYTES,
                    e->size) |
           1;
}

/* ---- the history ---- */

static int fail_history(const struct log_copy *c, struct err_info *info)
{
    return err_set(info, ERR_GAP,
                   "the cluster has another history than %.200s: it lacks the "
                   "stored entry %" PRIu64 "; keep that directory for the lost "
                   "writes, and follow into a new one",
                   c->dir, c->end.index);
}

static int compare_entry(const struct log_copy *c, struct source *s,
                         struct err_info *info)
{
    struct source_log log;
    struct raftlog_entry e;
    struct bytes piece;
    int rv = source_read_log(s, c->end.index, &log, info);
    if (rv != 0) {
        return rv;
    }
    rv = source_take_entry(s, &log, &e, &piece, info);
    if (rv == 0 &&
        (e.term != c->end.term ||
         (c->end.entry_sum != 0 && c->end.entry_sum != sum_entry(&e, piece)))) {
        rv = fail_history(c, info);
    }
    freeReplyObject(log.reply);
    return rv;
}

int log_copy_check(const struct log_copy *c, struct source *s,
                   struct backup_log_head *head, struct err_info *info)
{
    struct source_log log;
    int rv = source_read_log(s, 0, &log, info);
    if (rv != 0) {
        /* ERR_NOTFOUND here means that the node is receiving a snapshot, so try
         * again later. */
        return rv == ERR_NOTFOUND ? ERR_AGAIN : rv;
    }
    *head = log.head;
    freeReplyObject(log.reply);
    if (c->end.index == 0) {
        return archive_check_cluster(c->dir, head->cluster_id, info);
    }
    if (memcmp(head->cluster_id, c->end.cluster_id, sizeof head->cluster_id) !=
        0) {
        return err_set(info, ERR_CLUSTER, ARCHIVE_OTHER_CLUSTER, c->dir);
    }
    if (head->index < c->end.index || head->term < c->end.term) {
        return fail_history(c, info);
    }
    return head->index == c->end.index && head->term == c->end.term &&
                   checksum128_equal(head->state_hash, c->end.state_hash)
               ? 0
               : compare_entry(c, s, info);
}

static int write_end(struct log_copy *c, const struct log_position *end,
                     struct err_info *info)
{
    int rv = log_dir_write_end(c->dir, end, info);
    if (rv == 0) {
        c->end = *end;
    }
    c->cannot_write = rv != 0;
    return rv;
}

int log_copy_skip_to(struct log_copy *c, const struct backup_log_head *head,
                     struct err_info *info)
{
    struct log_position end = {.index = head->index,
                               .term = head->term,
                               .state_hash = head->state_hash};
    memcpy(end.cluster_id, head->cluster_id, sizeof end.cluster_id);
    int rv = log_dir_keep_end(c->dir, c->end.index != 0 ? &c->end : &end, info);
    c->cannot_write = rv != 0;
    return rv == 0 ? write_end(c, &end, info) : rv;
}

/* ---- a round ---- */

struct round {
    struct log_copy *copy;
    struct source *source;
    /* The last reply of the node; log.reply is NULL if there is none. */
    struct source_log log;
    struct log_writer writer;
    /* The position of the last entry that was added to the writer. */
    struct log_position at;
};

static int copy_entry(struct round *r, struct err_info *info)
{
    struct raftlog_entry e, start;
    struct bytes piece;
    int rv = 0;
    if (byte_left(&r->log.entries) == 0) {
        freeReplyObject(r->log.reply);
        r->log.reply = NULL;
        rv = source_read_log(r->source, r->at.index + 1, &r->log, info);
    }
    rv = rv == 0 ? source_take_entry(r->source, &r->log, &e, &piece, info) : rv;
    if (rv != 0) {
        return rv;
    }
    start = e;
    start.size = (uint32_t)piece.size;
    r->at.index++;
    r->at.term = e.term;
    r->at.clock_ms = inspect_entry_clock(&start, r->at.clock_ms);
    r->at.entry_sum = sum_entry(&e, piece);
    r->copy->has_new_members |= e.kind == REPLAY_CONFIGURATION;
    log_writer_begin_entry(&r->writer, &e);
    log_writer_add(&r->writer, piece);
    for (size_t done = piece.size; done < e.size && r->writer.status == 0;
         done += piece.size) {
        rv = source_read_piece(r->source, r->at.index, &e, done, &r->log,
                               &piece, info);
        if (rv != 0) {
            return rv;
        }
        log_writer_add(&r->writer, piece);
    }
    return 0;
}

/* Copy entries into one new file, until it reaches goal->index or FILE_BYTES.
 * The file records a state hash only if it reaches goal->index, because the
 * hash is known only for that index. */
static int copy_file(struct round *r, const struct backup_log_head *goal,
                     uint64_t complete_ms, struct err_info *info)
{
    struct log_copy *c = r->copy;
    struct clock_skew d;
    int rv = 0;
    log_dir_begin(c->dir, &c->end, &r->writer);
    r->at = c->end;
    r->at.state_hash = (struct checksum128){0, 0};
    while (rv == 0 && r->writer.status == 0 && r->at.index < goal->index &&
           r->writer.raw_bytes < FILE_BYTES) {
        rv = copy_entry(r, info);
    }
    if (r->at.index == goal->index) {
        r->at.state_hash = goal->state_hash;
        r->at.complete_ms = complete_ms;
    }
    rv = rv == 0 ? clock_skew_read(&d, r->source, info) : rv;
    if (rv == 0) {
        rv = log_dir_commit(c->dir, &r->writer, &r->at, clock_skew_now_ms(&d),
                            info);
        c->cannot_write = rv != 0;
    }
    if (rv == 0) {
        c->end = r->at;
    }
    log_writer_close(&r->writer);
    return rv;
}

int log_copy_round(struct log_copy *c, struct source *s, uint64_t complete_ms,
                   struct err_info *info)
{
    struct round r = {.copy = c, .source = s};
    int rv = source_read_log(s, c->end.index + 1, &r.log, info);
    struct backup_log_head goal = r.log.head;
    if (rv == 0 && c->end.index < goal.index) {
        rv = copy_file(&r, &goal, complete_ms, info);
    }
    if (r.log.reply != NULL) {
        freeReplyObject(r.log.reply);
    }
    c->is_behind = c->end.index < goal.index;
    r.at = c->end;
    r.at.complete_ms = c->is_behind ? r.at.complete_ms : complete_ms;
    return rv == 0 ? write_end(c, &r.at, info) : rv;
}
