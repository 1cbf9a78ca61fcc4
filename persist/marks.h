/* Keeps the deletions that a replay over the program's snapshot needs.
 *
 * A base has no tombstones, and the library cannot read the program's streams.
 * So each file in data/streams has a mark: the sequences between which its
 * state was saved. Before files of the chain are replaced, the keys that
 * existed during a mark are written to its list, snapshots/keys-<tag>.lz4. A
 * replay deletes each listed key that the chain lacks.
 *
 * Runs end at both sequences of a mark, so that a list has no other keys. Any
 * other boundary only makes the list longer.
 *
 * A list is a snapshot file of tombstones. Its configuration index is the last
 * sequence of its mark, and `to` - 1 is the sequence that it has reached. An
 * empty file instead says that the snapshot does not fit the log, which happens
 * in a file copy of a running program.
 *
 * Layout of the marks, in the configuration bytes of streams/MANIFEST:
 *
 *     8   magic "CKVMARK1", whose last character is the version
 *     16  cluster id of the log
 *     ..  for each marked file: content id 16, tag 8, first 8, last 8
 *
 * A file of a separate handle or of a release before 1.0 has no mark. It counts
 * as saved at any time until now. */
#ifndef PERSIST_MARKS_H
#define PERSIST_MARKS_H

#include "snapshot/snapshot.h"

struct throttle;
struct wal_private;

enum {
    MARKS_MAX = SNAPSHOT_FILES_MAX + 1, /* with the file being saved */
    MARKS_ENCODED_MAX = 24 + SNAPSHOT_FILES_MAX * (SNAPSHOT_ID_SIZE + 24)
};

struct mark {
    uint64_t tag; /* names the list; 0: no mark */
    uint64_t first;
    uint64_t last; /* UINT64_MAX while the file is saved */
    bool is_increment;
    bool is_unfit; /* its list is lost or damaged */
    /* The list covers first..listed_to; 0: there is no list. */
    uint64_t listed_to;
    uint64_t list_bytes;
};

struct marks {
    bool is_known; /* streams/MANIFEST is valid, or does not exist */
    unsigned n;
    struct mark marks[MARKS_MAX];
};

/* Return the last sequence of this log that the snapshot can show. */
uint64_t marks_last(const struct snapshot_manifest *streams,
                    const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE]);

/* ---- while a snapshot is saved; these never wait for a compaction ---- */
/* seq is the program's sequence of the state, or 0. */
void marks_begin(struct wal_private *w, uint64_t seq, bool is_increment);
/* Try to sync the log, and add the mark of the last file to the configuration
 * of `next`, which then points to `buffer`. */
void marks_seal(struct wal_private *w, struct snapshot_manifest *next,
                uint8_t buffer[MARKS_ENCODED_MAX]);
void marks_end(struct wal_private *w);

/* ---- the caller holds compaction.lock ---- */
/* Read streams/MANIFEST; the caller clears *out. Errors: as
 * snapshot_manifest_read. */
int marks_read_streams(const struct wal_private *w,
                       struct snapshot_manifest *out, struct err_info *info);
/* Read the marks, and then the state of their lists. Errors: ERR_IO, ERR_FILES,
 * ERR_NOMEM. */
int marks_read(struct wal_private *w, struct marks *out, struct err_info *info);
int marks_read_lists(struct wal_private *w, struct marks *out,
                     struct err_info *info);
/* Record permanently which marks are unfit or end after the log. Errors: those
 * of file_replace. */
int marks_record_unfit(struct wal_private *w, const struct marks *m,
                       struct err_info *info);
/* Errors: ERR_CORRUPT a mark is unfit. */
int marks_check(const struct wal_private *w, const struct marks *m,
                struct err_info *info);
/* Return the end of the next run, which is at most `to`. */
uint64_t marks_next_cut(const struct marks *m, uint64_t from, uint64_t to);
/* Return how far the chain must reach, so that the lists can cover `to`. */
uint64_t marks_needed_to(const struct marks *m, uint64_t to);
/* Describe the lists of the first n marks for a merge. Returns their number. */
unsigned marks_lists(const struct marks *m, unsigned n,
                     struct snapshot_file *out);
/* Extend the lists as far as the chain reaches. Errors: as compact_merge. */
int marks_write_lists(struct wal_private *w, struct throttle *throttle,
                      struct err_info *info);
/* Delete the lists of replaced snapshots, as far as possible. */
void marks_prune(struct wal_private *w, const struct marks *m);

#endif
