/* A file of a continuous backup: consecutive log entries in LZ4 frames, and a
 * trailer that describes them. README.md has the layout.
 *
 * Writing: open, add the bytes of the entries in pieces of any size, finish.
 * Reading: open, then next until it returns 0. The writer needs the memory of
 * one block, and the reader that of the largest entry. All functions block. */
#ifndef CLI_BACKUP_LOG_FILE_H
#define CLI_BACKUP_LOG_FILE_H

#include "node/resp/buffer.h"
#include "raftlog/raftlog.h"
#include "snapshot/block.h"
#include "util/file.h"

enum { LOG_FILE_TRAILER_SIZE = 132 };

/* A position in the log of a cluster. Fields that are not known are 0. */
struct log_position {
    uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE];
    uint64_t index, term;
    uint64_t clock_ms; /* replicated clock after the entry */
    /* A checksum of the entry's first bytes; see log_copy.c. */
    uint64_t entry_sum;
    struct checksum128 state_hash;
    /* The log up to this index has every write that was acknowledged before
     * this time. */
    uint64_t complete_ms;
};

static inline bool log_position_has_hash(const struct log_position *m)
{
    return m->state_hash.low != 0 || m->state_hash.high != 0;
}

struct log_file_meta {
    /* Index of the first entry; end.index + 1 if there is none. */
    uint64_t first;
    /* The term and clock of the entry before `first`. */
    uint64_t previous_term, previous_clock_ms;
    struct log_position end;
};

struct log_writer {
    struct file *file;
    struct log_position before;
    struct buffer raw;
    struct snapshot_buffer stored;
    uint64_t offset, sum;
    uint64_t raw_bytes; /* bytes added so far, before compression */
    int status;         /* the first error */
};

/* Create or empty a file for the entries that follow the position `before`.
 * Errors are returned later, by log_writer_finish. The caller calls
 * log_writer_close. */
void log_writer_open(struct log_writer *w, const char *path,
                     const struct log_position *before);
/* Add kind, term and size of an entry. Its data must follow. */
void log_writer_begin_entry(struct log_writer *w,
                            const struct raftlog_entry *e);
void log_writer_add(struct log_writer *w, struct bytes data);
/* Write the trailer and sync. Errors: those of file.h; ERR_NOMEM. */
int log_writer_finish(struct log_writer *w, const struct log_position *end);
void log_writer_close(struct log_writer *w);

struct log_reader {
    struct log_file_meta meta;
    uint64_t index; /* the index of the entry that was returned last */
    /* The file offset of the next block; after an error, that of the damage. */
    uint64_t offset;
    const char *path;
    struct file *file;
    struct snapshot_decoder *decoder;
    struct buffer raw, stored;
    /* Bytes at the start of raw that the last returned entry takes. */
    size_t n_returned;
    uint64_t sum, last_sum, blocks_end;
    bool has_failed; /* log_reader_next could not read an entry */
};

/* Read the trailer. path is retained. The caller calls log_reader_close, also
 * after an error. Errors: ERR_CORRUPT; ERR_VERSION; those of file.h. */
int log_reader_open(struct log_reader *r, const char *path,
                    struct err_info *info);
/* The same for a log file at this range of a pack; size 0: the whole file. */
int log_reader_open_range(struct log_reader *r, const char *path,
                          uint64_t offset, uint64_t size,
                          struct err_info *info);
/* Returns 1 with an entry that is borrowed until the next call, or 0 at the
 * end. Errors: ERR_CORRUPT; ERR_IO; ERR_NOMEM. */
int log_reader_next(struct log_reader *r, struct raftlog_entry *out,
                    struct err_info *info);
void log_reader_close(struct log_reader *r);

#endif
