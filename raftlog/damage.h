/* Damage to the files of an open log.
 *
 * A scrub reads all that raftlog_open would read: by the names of the files,
 * and from the device instead of the page cache. A read can find damage too.
 * The log then continues, and its owner heals it:
 *
 *   raftlog_scrub    now and then; raftlog_tick continues it
 *   raftlog_damage   what was found
 *   raftlog_rewrite  replaces the hard state, and leaves a damaged segment
 *   raftlog_release  through raftlog_damage.index, once a snapshot covers that
 *
 * Thread: the loop. */
#ifndef RAFTLOG_DAMAGE_H
#define RAFTLOG_DAMAGE_H

#include "raftlog/raftlog.h"

/* Start a scrub, unless one is in progress. It reads 1 MiB in each tick; an
 * urgent one does not pause, and replaces one that is not urgent. */
void raftlog_scrub(struct raftlog *log, bool is_urgent);
bool raftlog_is_scrubbing(const struct raftlog *log);
/* Find files that were deleted, replaced or cut. Reads only metadata. */
void raftlog_look_up(struct raftlog *log);

/* The last hard state that was written while both slots had their names. The
 * owner begins with zeroes, and updates it after each raftlog_poll. */
struct raftlog_mark {
    uint64_t sequence, watermark;
};
void raftlog_update_mark(const struct raftlog *log, struct raftlog_mark *mark);
/* Find valid slots that someone else has put into the directory. Copies that
 * were current at that time count only as damage. Blocks. Errors: ERR_CLUSTER
 * they belong to another log; ERR_GAP to this log at another time. */
int raftlog_check_mark(const struct raftlog *log, struct raftlog_mark *mark);

struct raftlog_damage {
    uint64_t n_found;            /* files, since the log was opened */
    const struct err_info *last; /* of the last one; borrowed */
    bool has_slot, has_segment;  /* that is still damaged */
    /* A release through this entry deletes the damaged segments. UINT64_MAX:
     * one of them is still written to. */
    uint64_t index;
};
struct raftlog_damage raftlog_damage(const struct raftlog *log);

/* Replace the damaged slots, which blocks. If the active segment is damaged,
 * begin the next one as soon as there is a file for it. Errors: ERR_BUSY the
 * hard state is being written; those of util/file.h, which also stop the log if
 * the new slot is already in place. */
int raftlog_rewrite(struct raftlog *log, struct err_info *info);

#endif
