/* Snapshot files, and the chain of one base and its deltas.
 *
 * A snapshot file holds the last state of every key that the range of log
 * indexes (from, to] changed, sorted by database and key, including tombstones.
 * If from is 0, it is a base, which has no tombstones. Files are standard LZ4
 * frames with a header, an index and a footer in skippable frames: `lz4 -dc
 * FILE` prints the records, and every block can be read without the others. The
 * MANIFEST names the chain and is replaced atomically. Layout:
 * snapshot/README.md.
 *
 * Threads: writers, readers and the chain functions may block. Each is used by
 * one thread at a time (a pool thread in the node).
 *
 * This folder depends on neither the log nor Raft: configuration bytes are
 * opaque. */
#ifndef SNAPSHOT_SNAPSHOT_H
#define SNAPSHOT_SNAPSHOT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"
#include "util/checksum.h"
#include "util/err.h"

enum {
    SNAPSHOT_ID_SIZE = 16,
    SNAPSHOT_CLUSTER_ID_SIZE = 16,
    SNAPSHOT_NAME_MAX = 64,
    SNAPSHOT_FILES_MAX = 64,
    SNAPSHOT_CONFIGURATION_MAX = 64 * 1024,
    SNAPSHOT_KEY_MAX = 64 * 1024,
    SNAPSHOT_VALUE_MAX = 128 * 1024 * 1024,
    SNAPSHOT_DB_MAX = 16,
    /* With has_elements, there are more databases. In the last 17, a key begins
     * with an id, and a tombstone that is only an id deletes all its keys. */
    SNAPSHOT_ELEMENTS_FIRST = 20,
    SNAPSHOT_ELEMENTS_LAST = 36,
    SNAPSHOT_ELEMENT_ID_SIZE = 8,
    SNAPSHOT_ELEMENT_KEY_MAX = 65 * 1024 * 1024,
    SNAPSHOT_MANIFEST_MAX = 128 * 1024 /* encoded */
};

/* Metadata of a file, from its header and footer. */
struct snapshot_meta {
    uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE];
    uint64_t from;                 /* 0: a base */
    uint64_t to;                   /* state after applying this index */
    uint64_t to_term;              /* term of the entry at `to` */
    uint64_t clock_ms;             /* replicated clock at `to` */
    struct checksum128 state_hash; /* of the complete state at `to` */
    uint64_t configuration_index;  /* log index of the configuration */
    const void *configuration;     /* encoded; owner: see each function */
    size_t configuration_size;
    /* The file has version 2, else 1. All later files of its chain have it. */
    bool has_elements;
    /* With has_elements: version 3, whose state hash omits stored replies. An
     * older reader would take that for damage. */
    bool omits_replies;
};

/* One record. A KEY has a value, a TOMBSTONE none; both belong to a database.
 * META records, such as client sessions, sort before all keys. */
enum snapshot_record_kind {
    SNAPSHOT_META = 1,
    SNAPSHOT_KEY = 2,
    SNAPSHOT_TOMBSTONE = 3
};
struct snapshot_record {
    enum snapshot_record_kind kind;
    uint8_t db;
    uint8_t type;       /* of the value: 0 string */
    uint64_t expire_ms; /* 0: never */
    struct bytes key;
    struct bytes value;
};

/* One file of a chain. id is the content id: XXH3-128 of the whole file. */
struct snapshot_file {
    /* base-<to>-<id8>.lz4 or delta-<from>-<to>-<id8>.lz4; id8 is the first
     * eight hex digits of id, so that files with different content have
     * different names. */
    char name[SNAPSHOT_NAME_MAX];
    uint8_t id[SNAPSHOT_ID_SIZE];
    uint64_t size;
    uint64_t from;
    uint64_t to;
    uint64_t to_term;
    uint64_t n_records;
    struct checksum128 state_hash;
};

/* A chain: files[0] is the base. Each other file has a later `to` than the one
 * before, and begins at or before the end of that one. */
struct snapshot_manifest {
    uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE];
    unsigned n_files; /* 0: no snapshot */
    struct snapshot_file files[SNAPSHOT_FILES_MAX];
    uint64_t configuration_index;
    void *configuration; /* owned; from malloc */
    size_t configuration_size;
};

/* ---- writing --------------------------------------------------------------
 * new; add records in strictly ascending (META first, then database and key)
 * order; finish. The file is written under dir/incoming/ and finish syncs it;
 * it becomes part of the chain only by snapshot_chain_adopt. abort removes it.
 */
struct snapshot_writer;
/* Start a file; meta and its configuration are copied. snapshot_chain_open must
 * have been called for dir. Errors: ERR_INVALID unless from < to, ERR_TOOBIG
 * configuration, ERR_NOSPACE, ERR_IO, ERR_NOMEM. */
int snapshot_writer_new(const char *dir, const struct snapshot_meta *meta,
                        struct snapshot_writer **out, struct err_info *info);
/* Pass further data to the disk in small pieces, and not only at each sync. The
 * writes of a log on the same disk then wait for at most one piece. */
void snapshot_writer_spread(struct snapshot_writer *w);
/* Add a record. Errors: ERR_INVALID wrong order, a tombstone in a base or with
 * a value; ERR_TOOBIG key or value; ERR_NOSPACE; ERR_IO; ERR_NOMEM. After an
 * error, finish fails with the same code. */
int snapshot_writer_add(struct snapshot_writer *w,
                        const struct snapshot_record *record);
/* The same for a record whose value continues with suffix. */
int snapshot_writer_add_suffixed(struct snapshot_writer *w,
                                 const struct snapshot_record *record,
                                 struct bytes suffix);
/* The size of the records added so far, before compression; of the file. */
uint64_t snapshot_writer_raw_bytes(const struct snapshot_writer *w);
uint64_t snapshot_writer_file_bytes(const struct snapshot_writer *w);
/* Complete the file and describe it in *file. Frees the writer, also on
 * failure.
 */
int snapshot_writer_finish(struct snapshot_writer *w,
                           struct snapshot_file *file, struct err_info *info);
void snapshot_writer_abort(struct snapshot_writer *w); /* NULL is allowed */

/* ---- reading --------------------------------------------------------------*/
struct snapshot_reader;
/* Open a file by path and check header, footer and index. The result of
 * snapshot_reader_meta is borrowed until close. Errors: ERR_CORRUPT,
 * ERR_VERSION, ERR_NOTFOUND, ERR_IO. */
int snapshot_reader_open(const char *path, struct snapshot_reader **out,
                         struct err_info *info);
const struct snapshot_meta *
snapshot_reader_meta(const struct snapshot_reader *r);
uint64_t snapshot_reader_n_records(const struct snapshot_reader *r);
/* The size of all records, before compression. */
uint64_t snapshot_reader_raw_bytes(const struct snapshot_reader *r);
/* Check only the stored bytes of further blocks, and not also LZ4's checksum of
 * their content, which takes longer than decompressing them. For a caller that
 * checks the state hash of the records. */
void snapshot_reader_skip_content_checksums(struct snapshot_reader *r);
/* Read the next record, borrowed until the next call. Returns 1, or 0 at the
 * end, when all checksums were correct. Errors: ERR_CORRUPT, ERR_IO. */
int snapshot_reader_next(struct snapshot_reader *r,
                         struct snapshot_record *record, struct err_info *info);
/* As snapshot_reader_next, but load only the start of a large record. Its
 * value.data is then NULL, and *is_key_cut says whether the key lacks its end
 * too. snapshot_reader_complete loads the rest, if any, and returns 0 or an
 * error. Use either peek or next for all records of a reader. */
int snapshot_reader_peek(struct snapshot_reader *r,
                         struct snapshot_record *record, bool *is_key_cut,
                         struct err_info *info);
int snapshot_reader_complete(struct snapshot_reader *r,
                             struct snapshot_record *record,
                             struct err_info *info);
/* Continue at the record with this number, counted from 0, which must exist.
 * Reads at most one block. Errors: as snapshot_reader_next. */
int snapshot_reader_seek(struct snapshot_reader *r, uint64_t number,
                         struct err_info *info);
/* After snapshot_reader_next has failed, continue with the next block. */
void snapshot_reader_skip_block(struct snapshot_reader *r);
void snapshot_reader_close(struct snapshot_reader *r); /* NULL is allowed */

/* Read a complete file and compare it with `expected`: content id, size, range,
 * term, record count, state hash. Checks every block and record.
 * Errors: ERR_CORRUPT, ERR_CLUSTER, ERR_VERSION, ERR_NOTFOUND, ERR_IO. */
int snapshot_file_verify(const char *path, const struct snapshot_file *expected,
                         const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                         struct err_info *info);
/* The same, but without the blocks and records unless `decodes` is set. */
int snapshot_file_check(const char *path, const struct snapshot_file *expected,
                        const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                        bool decodes, struct err_info *info);

/* ---- merging --------------------------------------------------------------
 * The files first..end-1 of a chain as one stream: the last state of each key,
 * in order; tombstones only if first > 0. Memory: the current record, and the
 * index and at most 2 MiB of each file. */
struct snapshot_merge;
/* Errors: as snapshot_reader_open. */
int snapshot_merge_open(const char *dir, const struct snapshot_manifest *chain,
                        unsigned first, unsigned end,
                        struct snapshot_merge **out, struct err_info *info);
/* Of the newest file; borrowed until close. */
const struct snapshot_meta *snapshot_merge_meta(const struct snapshot_merge *m);
/* As the functions of a reader. */
void snapshot_merge_skip_content_checksums(struct snapshot_merge *m);
int snapshot_merge_next(struct snapshot_merge *m,
                        struct snapshot_record *record, struct err_info *info);
void snapshot_merge_close(struct snapshot_merge *m); /* NULL is allowed */
/* Return the total size of the chain's files from index `first` on. */
uint64_t snapshot_chain_bytes(const struct snapshot_manifest *chain,
                              unsigned first);
/* Return the index of the first file to merge with those after it, or the
 * number of files if no merge is due. The base is rewritten only when the
 * deltas are as large. If there are more than 8 files, the newest two are
 * merged, and those before them that are no larger than all files after them.
 * So a byte is rewritten only when the size of its file at least doubles. The
 * chain must have a file. */
unsigned snapshot_merge_first(const struct snapshot_manifest *chain);

/* ---- the chain of a node: dir = data/snapshots ----------------------------*/
void snapshot_manifest_clear(struct snapshot_manifest *m);
/* Here and below, an out parameter is overwritten without freeing it. */
int snapshot_manifest_copy(struct snapshot_manifest *to,
                           const struct snapshot_manifest *from);
/* Return the file with this content id, or NULL. */
const struct snapshot_file *
snapshot_manifest_find(const struct snapshot_manifest *m,
                       const uint8_t id[SNAPSHOT_ID_SIZE]);
/* Whether a file of the chain has this name. */
bool snapshot_manifest_has_name(const struct snapshot_manifest *m,
                                const char *name);
/* Make the chain that reaches the end of `offered` with the fewest new files:
 * files of `present`, and the deltas of `offered` that are newer. If these do
 * not reach back to the end of `present`, it is a copy of `offered`. Both
 * chains must have the same history. Errors: ERR_NOMEM. */
int snapshot_manifest_extend(const struct snapshot_manifest *present,
                             const struct snapshot_manifest *offered,
                             struct snapshot_manifest *out);
/* Continue `present` with the deltas of `offered` that are newer; all files of
 * `present` stay. Errors: ERR_GAP they do not reach back to its end, or the
 * chain would have too many files; ERR_NOMEM. */
int snapshot_manifest_append(const struct snapshot_manifest *present,
                             const struct snapshot_manifest *offered,
                             struct snapshot_manifest *out);
/* The same format is used on disk and on the wire. The caller frees *out of
 * encode; its errors: ERR_INVALID, ERR_NOMEM. decode checks names, contiguity
 * and limits; its errors: ERR_CORRUPT, ERR_VERSION, ERR_NOMEM. */
int snapshot_manifest_encode(const struct snapshot_manifest *m, void **out,
                             size_t *size);
int snapshot_manifest_decode(const void *data, size_t size,
                             struct snapshot_manifest *out,
                             struct err_info *info);
/* Only read dir/MANIFEST; result and errors as in snapshot_chain_open. */
int snapshot_manifest_read(const char *dir,
                           const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                           struct snapshot_manifest *out,
                           struct err_info *info);
/* Read dir/MANIFEST (n_files is 0 if there is none) and check that each file
 * exists with its size. Create dir and dir/incoming/ if missing. Delete
 * snapshot files that the manifest does not name, but not incomplete transfers
 * from peers. Call it before any writer or receiver exists. Errors:
 * ERR_CORRUPT, ERR_CLUSTER, ERR_VERSION, ERR_IO. */
int snapshot_chain_open(const char *dir,
                        const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                        struct snapshot_manifest *out, struct err_info *info);
/* The two steps of snapshot_chain_open, for an owner that may still refuse its
 * directory between them: only the second deletes files. */
int snapshot_chain_load(const char *dir,
                        const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                        struct snapshot_manifest *out, struct err_info *info);
int snapshot_chain_clean(const char *dir, const struct snapshot_manifest *chain,
                         struct err_info *info);
/* Between these steps, move the snapshot files that the chain does not name to
 * to_dir, which is created for them. If the manifest is missing or old, they
 * can be the only copy. Errors: those of util/file.h. */
int snapshot_chain_set_aside(const char *dir,
                             const struct snapshot_manifest *chain,
                             const char *to_dir, struct err_info *info);
/* Whether a base or a delta can have this name. Files with other names are
 * never deleted or moved. */
bool snapshot_name_is_valid(const char *name);
/* Check that each file of m exists in dir with its size. Errors: ERR_CORRUPT,
 * those of util/file.h. */
int snapshot_chain_check_sizes(const char *dir,
                               const struct snapshot_manifest *m,
                               struct err_info *info);
/* Cut a damaged chain before its first damaged or missing file, or after n_max
 * files, if others have the rest. What is cut off moves to to_dir, which is
 * created. Blocks; the chain must not be open. Errors: as snapshot_chain_open,
 * but ERR_CORRUPT. */
int snapshot_chain_cut(const char *dir,
                       const uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE],
                       unsigned n_max, const char *to_dir,
                       struct err_info *info);
/* out (PATH_MAX bytes) = the path of a file: received and verified, written and
 * not yet adopted, or in the chain, where it may be damaged. Errors:
 * ERR_NOTFOUND, ERR_CORRUPT it has another size, ERR_IO. */
int snapshot_file_find(const char *dir, const struct snapshot_file *file,
                       char *out);
/* Make `next` the chain. Its files are in dir, or complete in dir/incoming/
 * and, if received, verified. Files that `next` does not name are deleted.
 * After a failure
 * the chain on disk is `previous` or `next`, with all files of both; the call
 * can be repeated. Errors: ERR_INVALID, ERR_CLUSTER, ERR_NOTFOUND a file of
 * next is missing, ERR_CORRUPT it has another size, ERR_NOSPACE, ERR_IO,
 * ERR_NOMEM. */
int snapshot_chain_adopt(const char *dir,
                         const struct snapshot_manifest *previous,
                         const struct snapshot_manifest *next,
                         struct err_info *info);

/* ---- transfer: files in chunks ----------------------------------------------
 * The receiver finds the missing files of a chain, writes chunks into
 * dir/incoming/<id>.part, resumes and verifies. One transfer at a time. */
struct snapshot_receiver;
/* Start or resume receiving the files of `wanted` that the present chain does
 * not have. wanted is copied. Files of other transfers are deleted. Errors:
 * ERR_INVALID, ERR_CLUSTER, ERR_NOSPACE, ERR_IO, ERR_NOMEM. */
int snapshot_receiver_open(const char *dir,
                           const struct snapshot_manifest *present,
                           const struct snapshot_manifest *wanted,
                           struct snapshot_receiver **out,
                           struct err_info *info);
/* The same for a caller that decides itself whether the files fit. */
int snapshot_receiver_open_unchecked(const char *dir,
                                     const struct snapshot_manifest *present,
                                     const struct snapshot_manifest *wanted,
                                     struct snapshot_receiver **out,
                                     struct err_info *info);
/* Delete what closed transfers have left, as far as possible. */
void snapshot_receiver_discard(const char *dir);
/* The chain that the last transfer wanted; the caller clears *out. Errors:
 * ERR_NOTFOUND nothing of it is left to continue with. */
int snapshot_receiver_last(const char *dir, struct snapshot_manifest *out);
/* Get the next byte range to request, at most chunk_max bytes. Returns false
 * when everything has been requested. */
struct snapshot_range {
    uint8_t id[SNAPSHOT_ID_SIZE];
    uint64_t offset;
    uint32_t size;
};
bool snapshot_receiver_next(struct snapshot_receiver *r, uint32_t chunk_max,
                            struct snapshot_range *out);
/* Request missing data again, after the peer was lost or the leader changed. */
void snapshot_receiver_retry(struct snapshot_receiver *r);
/* Write the next chunk of a file; any other chunk is ignored. Errors:
 * ERR_NOSPACE, the call can be repeated; ERR_IO. */
int snapshot_receiver_put(struct snapshot_receiver *r,
                          const struct snapshot_range *range, const void *data,
                          struct err_info *info);
bool snapshot_receiver_complete(const struct snapshot_receiver *r);
void snapshot_receiver_progress(const struct snapshot_receiver *r,
                                uint64_t *bytes_done, uint64_t *bytes_total);
/* Verify the received files and make them durable for snapshot_chain_adopt.
 * Blocking. Errors: ERR_AGAIN not complete; ERR_CORRUPT, the damaged files are
 * deleted and will be requested again. */
int snapshot_receiver_verify(struct snapshot_receiver *r,
                             struct err_info *info);
/* The same, but decode no block. The caller must read all records of the wanted
 * chain before it adopts that chain. */
int snapshot_receiver_verify_ids(struct snapshot_receiver *r,
                                 struct err_info *info);
/* Close the receiver; a later open resumes the transfer. NULL is allowed. */
void snapshot_receiver_close(struct snapshot_receiver *r);

/* Read a range of a file of the chain, for a peer. Errors: ERR_NOTFOUND the
 * file was deleted; ERR_RANGE; ERR_IO. */
int snapshot_chunk_read(const char *dir, const struct snapshot_manifest *chain,
                        const struct snapshot_range *range, void *buf,
                        struct err_info *info);

#endif
