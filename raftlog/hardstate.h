/* Term and vote on disk: the files (slots) hardstate.0 and hardstate.1.
 *
 * They are written alternately, so a torn write leaves the other one valid; the
 * valid slot with the highest sequence is used. In the next tick, the
 * newest record is copied to the other slot (mirrored), so that damage to one
 * slot loses nothing. If both are damaged, the log does not open: the node
 * could vote twice in a term (Raft paper, figure 2, persistent state).
 *
 * Layout: README.md, section "Layout". */
#ifndef RAFTLOG_HARDSTATE_H
#define RAFTLOG_HARDSTATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/err.h"
#include "raftlog/raftlog.h"
#include "raftlog/record.h"

enum {
    HARDSTATE_VERSION = 2,
    HARDSTATE_SIZE = 128, /* of the record, at the start of a block */
    HARDSTATE_SLOTS = 2,
    HARDSTATE_BOOT_SIZE = 40 /* a boot id, padded with zeroes */
};

struct hardstate {
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];
    uint64_t node_id;
    uint64_t sequence; /* counts changes; 0: as created, term 0 */
    uint64_t term;
    uint64_t voted_for;
    /* Sequence of the last durable frame with entries or a control record when
     * this was written: recovery must find that frame. Before the first frame
     * of a log that replaces another, see hardstate_skip_frames. */
    uint64_t log_sequence;
    /* Boot in which unsynced entries may have been acknowledged; empty: none.
     * data_loss: entries that were acknowledged in data_loss_term or earlier
     * may be missing. See sync.c. */
    char unsynced_boot_id[HARDSTATE_BOOT_SIZE];
    bool data_loss;
    uint64_t data_loss_term;
    /* raftlog_discard has removed the log: there may be no segments, and also
     * configurations may be missing. Only with data_loss. */
    bool discarded;
};

/* The name of a slot in the data directory. */
const char *hardstate_name(unsigned slot);

/* block has size bytes; those after the record are zeroed. */
void hardstate_encode(const struct hardstate *h, void *block, size_t size);
/* Errors: ERR_CORRUPT, ERR_VERSION. */
int hardstate_decode(const void *data, size_t size, struct hardstate *out);

struct hardstate_loaded {
    bool missing;           /* neither slot exists */
    struct hardstate state; /* of the newest valid slot */
    unsigned slot;          /* that one */
    bool both;              /* both slots are valid */
    uint64_t log_sequence;  /* the higher one of the valid slots */
};

/* A log that replaces another begins after a multiple of this many frames. */
#define HARDSTATE_SKIP_FRAMES (UINT64_C(1) << 32)

/* Move the watermark beyond every frame of the present log, so that recovery
 * never accepts that log again. The next log begins after the new watermark. */
void hardstate_skip_frames(struct hardstate_loaded *hard);
/* Whether the slots are older than the log that begins with this segment. */
bool hardstate_precedes(const struct hardstate_loaded *hard,
                        const struct segment_header *segment);

/* Read both slots of a data directory. Errors: ERR_CORRUPT both are damaged;
 * ERR_CLUSTER; ERR_VERSION; ERR_IO; ERR_NOMEM. */
int hardstate_load(const char *data_dir, const struct raftlog_options *options,
                   struct hardstate_loaded *out, struct err_info *info);
/* Create slot `only`, or both if it is HARDSTATE_SLOTS, durably. */
int hardstate_create(const char *data_dir, const struct hardstate *h,
                     unsigned only, size_t block_bytes, struct err_info *info);
/* The same for one slot. For may_be_new, see file_replace_with. */
int hardstate_replace(const char *data_dir, const struct hardstate *h,
                      unsigned slot, size_t block_bytes, bool *may_be_new,
                      struct err_info *info);

#endif
