/* Recovery of a log from its data directory, in raftlog_open.
 *
 * Every decision is a row of the table below. First everything is read and
 * classified. Only if no row refuses, the directory is repaired: the torn tail
 * is saved and wiped, a release is finished, the pool is cleaned, names are
 * made durable. The next recovery reads the result in the same way.
 *
 * One frame is in flight at a time, so a frame was durable before the next one
 * was written, and only the newest can be torn. Evidence that a frame was
 * durable: a later segment exists, or the watermark in a later frame or in a
 * hard state slot includes it. */
#ifndef RAFTLOG_RECOVER_H
#define RAFTLOG_RECOVER_H

#include <stdbool.h>
#include <stdint.h>

#include "util/err.h"
#include "raftlog/raftlog.h"

/* X(name, code, what is found and what is done) */
#define RECOVER_CASES(X)                                                       \
    /* the directory */                                                        \
    X(NEW, 0, "no segments, no hard state: create the log")                    \
    X(HALF_CREATED, 0,                                                         \
      "no segments, hard state never changed: creation was interrupted, "      \
      "finish it")                                                             \
    X(DISCARDED, 0,                                                            \
      "no segments, and the hard state says that a damaged log was "           \
      "discarded: create an empty one")                                        \
    X(SEGMENTS_GONE, ERR_CORRUPT,                                              \
      "no segments, but the hard state is used: "                              \
      "refuse")                                                                \
    X(HARD_GONE, ERR_CORRUPT, "segments, but no hard state slot: refuse")      \
    /* hard state */                                                           \
    X(HARD_BOTH, 0, "both slots are valid: the higher sequence wins")          \
    X(HARD_ONE, 0,                                                             \
      "one slot is damaged or missing: use the other, write "                  \
      "it again")                                                              \
    X(HARD_NONE, ERR_CORRUPT, "both slots are damaged: refuse")                \
    X(HARD_BEHIND, ERR_CORRUPT,                                                \
      "the log was written after a newer hard state than the slots hold: "     \
      "refuse")                                                                \
    /* segments */                                                             \
    X(OTHER_CLUSTER, ERR_CLUSTER, "another cluster's or node's: refuse")       \
    X(NEWER_VERSION, ERR_VERSION, "a newer format: refuse")                    \
    X(BAD_HEADER, ERR_CORRUPT,                                                 \
      "damaged segment header, or a file shorter "                             \
      "than it says: refuse")                                                  \
    X(EXTRA, ERR_CORRUPT,                                                      \
      "a name that contradicts the header, or two "                            \
      "segments with the same id: refuse")                                     \
    X(MISSING, ERR_CORRUPT,                                                    \
      "a segment that a frame or a header names is "                           \
      "not there: refuse")                                                     \
    X(COVERED, 0,                                                              \
      "such a segment, but the owner's snapshot has all entries before the "   \
      "next one: continue with that")                                          \
    X(MIXED, ERR_CORRUPT,                                                      \
      "files that never existed together, as after an archive was unpacked "   \
      "over newer ones: refuse")                                               \
    X(REPLACED, ERR_CORRUPT, "a log that was discarded before: refuse")        \
    X(LEFTOVER, 0,                                                             \
      "segments below the oldest one that a frame names: a "                   \
      "release was interrupted, finish it as far as the snapshot reaches")     \
    X(EMPTY_LAST, 0,                                                           \
      "the newest segment has no frame: a rotation was "                       \
      "interrupted, continue in it")                                           \
    /* data after the last valid frame of a segment */                         \
    X(SEALED, 0, "the next segment continues here")                            \
    X(END, 0, "no frame, no evidence of one: the log ends")                    \
    X(TORN, 0,                                                                 \
      "a frame with a broken body, no evidence that it was "                   \
      "durable: save it, cut it off")                                          \
    X(LOST, 0,                                                                 \
      "no frame, but later ones, and none says that it was durable: written "  \
      "under a relaxed sync policy; save them, cut them off")                  \
    X(SHORT, 0,                                                                \
      "only the hard state says that more was durable, and the owner accepts " \
      "that: the log ends, lower the watermark")                               \
    X(CORRUPT, ERR_CORRUPT,                                                    \
      "no frame or a broken one, but evidence that it was "                    \
      "durable: refuse")                                                       \
    X(MISPLACED, ERR_CORRUPT,                                                  \
      "a valid frame that does not continue the "                              \
      "chain: refuse")                                                         \
    X(UNDECODABLE, ERR_CORRUPT,                                                \
      "a frame with valid checksums whose compressed body is invalid, too "    \
      "large, or in a plain segment: refuse")

enum recover_case {
#define RECOVER_ENUM(name, code, text) RECOVER_##name,
    RECOVER_CASES(RECOVER_ENUM)
#undef RECOVER_ENUM
        RECOVER_N_CASES
};

const char *recover_case_name(enum recover_case c);
int recover_case_code(enum recover_case c);

/* The data after the last frame of a segment that continues the log. */
struct recover_tail {
    bool header_valid;   /* it has a frame header of this segment */
    bool body_valid;     /* and a body with the right checksum */
    bool last_segment;   /* no segment follows */
    bool next_continues; /* the next segment continues from here */
    bool later;          /* newer frames follow */
    bool evidence;       /* the frame that should be here was durable */
    bool undecodable;    /* the valid body cannot be decompressed */
};
/* Return the case of such data. */
enum recover_case recover_classify_tail(const struct recover_tail *t);

/* What the owner's snapshot says about the log. A copy of a running node takes
 * the two at different times; with this, recovery accepts each such copy that
 * lacks no entry, and deletes no segment that the snapshot needs. */
struct recover_cover {
    uint64_t index; /* the snapshot has the entries through it; 0: none */
    /* They were persisted in this log first, as on the only voter. */
    bool is_from_log;
};

/* Find out whether raftlog_open would accept an existing log, and whether that
 * continues options->cover, which must be set. Changes nothing. Errors: see
 * raftlog_open. */
int recover_check(const char *data_dir, const struct raftlog_options *options,
                  struct err_info *info);

/* Fill an opened but empty struct raftlog from its data directory, creating
 * the log if there is none. Errors: see raftlog_open. */
int recover_run(struct raftlog *log, struct raftlog_report *report,
                struct err_info *info);

#endif
