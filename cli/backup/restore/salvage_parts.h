/* Finds the intact parts of data directories, and builds a state from them. A
 * part is a snapshot file, or the entries of one term in one frame of a log.
 * Files are only read. All functions block.
 *
 * Calling sequence: begin with zeroes, and set the first four fields;
 * salvage_parts_find for each directory; salvage_parts_join;
 * salvage_parts_close. Memory: about 60 bytes for each frame.
 *
 * Damage is no error. Errors: ERR_VERSION, ERR_ACCESS, ERR_FILES, ERR_NOMEM. */
#ifndef CLI_BACKUP_RESTORE_SALVAGE_PARTS_H
#define CLI_BACKUP_RESTORE_SALVAGE_PARTS_H

#include "cli/backup/load/state.h"
#include "cli/backup/restore/salvage_line.h"
#include "cli/backup/restore/salvage_loss.h"
#include "cli/output/progress.h"
#include "node/wire/cluster.h"
#include "raftlog/hardstate.h"
#include "raftlog/replay.h"

struct salvage_file {
    char *folder;              /* owned */
    struct snapshot_file file; /* of a segment, only the name is set */
    uint64_t segment_id;       /* 0: it is a snapshot */
    uint64_t clock_ms;         /* of a snapshot */
    bool is_usable;            /* a snapshot without known damage */
    bool is_damaged; /* a snapshot whose range is known all the same */
};

struct salvage_piece {
    struct salvage_run run;
    size_t file;        /* its place in `files` */
    uint64_t offset;    /* of the frame */
    uint64_t first_sum; /* checksum of its first entry */
};

struct salvage_parts {
    const uint8_t *cluster_id; /* retained; other files are ignored */
    struct err_info *info;     /* retained */
    struct progress progress;
    struct salvage_loss *loss; /* retained; NULL: stop at the first gap */

    struct salvage_line line;
    uint64_t clock_ms; /* of the last write that any part shows */
    /* The configuration with the highest index. */
    struct cluster_member members[CLUSTER_MEMBERS_MAX];
    unsigned n_members;
    uint64_t members_index;
    bool is_library; /* the parts were written by persist/, not by a node */
    /* Then: the entry that a join with `loss` would reach next; 0: none. */
    uint64_t gap_to;

    /* Private to salvage_parts.c and salvage_join.c. */
    struct salvage_file *files;
    size_t n_files, files_capacity;
    struct salvage_piece *pieces;
    size_t n_pieces, pieces_capacity;
    struct replay reader;
    size_t open_file;  /* of the reader */
    uint64_t chain_to; /* the last entry that a manifest covers */
};

/* Other errors say nothing about the file, so they must not cost any data. */
static inline bool salvage_is_damage(int rv)
{
    return rv == ERR_CORRUPT || rv == ERR_IO || rv == ERR_NOTFOUND ||
           rv == ERR_CLUSTER || rv == ERR_TOOBIG;
}

/* Read the newest hard state that a folder still has; false: none. */
bool salvage_read_hard_state(const char *folder, struct hardstate *out);

/* Add the parts of a directory and of its folder `damaged`. *lacks_end: a hard
 * state there proves that the log went on after its last intact frame. */
int salvage_parts_find(struct salvage_parts *p, const char *dir,
                       bool *lacks_end);
/* Decide the line, and build its newest state that needs no missing part; its
 * index is 0 if there is none. The caller calls state_close, also after an
 * error. Further errors: those of replay_entry. */
int salvage_parts_join(struct salvage_parts *p, struct state *out);
void salvage_parts_close(struct salvage_parts *p);

/* For salvage_join.c: read the frame at an offset of a segment. Sets the
 * header, the body, and whether they are valid. */
int salvage_parts_frame(struct salvage_parts *p, size_t file, uint64_t offset,
                        struct replay_frame *out);

#endif
