/* Byte layout of snapshot files (README.md), private to this folder. Pure
 * functions. */
#ifndef SNAPSHOT_FORMAT_H
#define SNAPSHOT_FORMAT_H

#include "snapshot/snapshot.h"

enum {
    SNAPSHOT_VERSION = 1,
    SNAPSHOT_VERSION_ELEMENTS = 2, /* only of a header: see has_elements */
    SNAPSHOT_VERSION_REPLIES = 3,  /* likewise: see omits_replies */
    SNAPSHOT_VERSION_MAX = SNAPSHOT_VERSION_REPLIES,
    /* A block is closed when it holds this many raw bytes. */
    SNAPSHOT_BLOCK_TARGET = 128 * 1024,
    /* Larger blocks are read and written in pieces of this size. */
    SNAPSHOT_PIECE_BYTES = 256 * 1024,
    /* Maximum size of "Kdb type expire key_size value_size\n". */
    SNAPSHOT_LINE_MAX = 64,
    SNAPSHOT_BLOCK_RAW_MAX = SNAPSHOT_BLOCK_TARGET + SNAPSHOT_LINE_MAX +
                             SNAPSHOT_ELEMENT_KEY_MAX + SNAPSHOT_VALUE_MAX + 2,
    /* Maximum bytes of a block's first key in the index. */
    SNAPSHOT_SEPARATOR_MAX = 256,
    SNAPSHOT_INDEX_MAX = 256 * 1024 * 1024,
    /* LZ4 skippable frame: magic and size. The part is added to the magic. */
    SNAPSHOT_SKIP_MAGIC = 0x184d2a50,
    SNAPSHOT_SKIP_SIZE = 8,
    /* Envelope: magic, version, length ... checksum. */
    SNAPSHOT_ENVELOPE_HEAD = 16,
    SNAPSHOT_ENVELOPE_SIZE = SNAPSHOT_ENVELOPE_HEAD + 8,
    SNAPSHOT_HEADER_FIXED = 16 + 4 * 8 + 16 + 8 + 4,
    SNAPSHOT_HEADER_MAX = SNAPSHOT_SKIP_SIZE + SNAPSHOT_ENVELOPE_SIZE +
                          SNAPSHOT_HEADER_FIXED + SNAPSHOT_CONFIGURATION_MAX,
    SNAPSHOT_FOOTER_SIZE =
        SNAPSHOT_SKIP_SIZE + SNAPSHOT_ENVELOPE_SIZE + 5 * 8 + 16,
    SNAPSHOT_ENTRY_FIXED = 4 + 4 + 4 + 8 + 1 + 2,
    /* Files are synced in steps of this size, so that no sync delays the log's
     * writes to the same disk for long. */
    SNAPSHOT_SYNC_BYTES = 8 * 1024 * 1024
};

/* Parts with an envelope. The first three are in skippable frames. */
enum snapshot_part {
    SNAPSHOT_PART_HEADER = 0,
    SNAPSHOT_PART_INDEX = 1,
    SNAPSHOT_PART_FOOTER = 2,
    SNAPSHOT_PART_MANIFEST = 3 /* not in a frame */
};

struct snapshot_footer {
    uint64_t index_offset; /* of the index frame */
    uint64_t index_size;   /* of the complete frame */
    uint64_t n_blocks;
    uint64_t n_records;
    uint64_t raw_bytes;
    struct checksum128 content; /* of every byte before the footer */
};

/* One block, as the index describes it. */
struct snapshot_entry {
    uint64_t offset;   /* not stored: blocks are contiguous */
    uint64_t n_before; /* not stored: the records of earlier blocks */
    uint32_t stored_size;
    uint32_t raw_size;
    uint32_t n_records;
    uint64_t checksum; /* of the stored bytes, seeded by the header's */
    uint8_t rank;      /* of the first record */
    uint16_t separator_size;
    const uint8_t *separator; /* borrowed from the index */
};

/* A growing buffer. */
struct snapshot_buffer {
    uint8_t *data;
    size_t size;
    size_t capacity;
};
/* Reserve n more bytes. Errors: ERR_NOMEM. */
int snapshot_buffer_reserve(struct snapshot_buffer *b, size_t n);
/* Empty the buffer; free its memory if it is larger than 1 MiB. */
void snapshot_buffer_reset(struct snapshot_buffer *b);
void snapshot_buffer_free(struct snapshot_buffer *b);

/* ---- envelopes: magic, version, length, body, checksum ------------------- */

/* Start and end an envelope, in a skippable frame except for the manifest.
 * snapshot_envelope_end fills in the lengths, appends the checksum and returns
 * it. */
void snapshot_envelope_begin(struct byte_writer *w, enum snapshot_part part);
uint64_t snapshot_envelope_end(struct byte_writer *w, uint8_t *start,
                               enum snapshot_part part, uint64_t seed);
/* Check an envelope that fills data exactly. *body reads its body, and *sum
 * (may be NULL) is its checksum. Errors: ERR_CORRUPT, ERR_VERSION. */
int snapshot_envelope_open(const void *data, size_t size,
                           enum snapshot_part part, uint64_t seed,
                           struct byte_reader *body, uint64_t *sum);

/* ---- parts of a file ------------------------------------------------------
 */

/* Encode the header into out, which has SNAPSHOT_HEADER_MAX bytes, and return
 * its size. *sum seeds all other checksums of the file. */
size_t snapshot_header_encode(const struct snapshot_meta *meta, uint8_t *out,
                              uint64_t *sum);
/* Get the size of the header frame from its first SNAPSHOT_SKIP_SIZE +
 * SNAPSHOT_ENVELOPE_HEAD bytes. Errors: ERR_CORRUPT, ERR_VERSION. */
int snapshot_header_size(const uint8_t *data, size_t *size);
/* meta->configuration points into data. Errors: ERR_CORRUPT, ERR_VERSION. */
int snapshot_header_decode(const uint8_t *data, size_t size,
                           struct snapshot_meta *meta, uint64_t *sum);

void snapshot_footer_encode(const struct snapshot_footer *footer, uint64_t seed,
                            uint8_t out[SNAPSHOT_FOOTER_SIZE]);
int snapshot_footer_decode(const uint8_t data[SNAPSHOT_FOOTER_SIZE],
                           uint64_t seed, struct snapshot_footer *footer);

/* Check the index frame; *body reads its entries. Errors: ERR_CORRUPT,
 * ERR_VERSION. */
int snapshot_index_open(const uint8_t *data, size_t size, uint64_t seed,
                        struct byte_reader *body);
/* For a file without its header, whose seed is unknown: read the footer and the
 * index frame without any check. The entries of a short frame are empty. */
void snapshot_footer_decode_unchecked(const uint8_t data[SNAPSHOT_FOOTER_SIZE],
                                      struct snapshot_footer *footer);
struct byte_reader snapshot_index_open_unchecked(const uint8_t *data,
                                                 size_t size);
void snapshot_entry_encode(struct byte_writer *w,
                           const struct snapshot_entry *entry);
/* Decode all fields except the offset. Errors: ERR_CORRUPT. */
int snapshot_entry_decode(struct byte_reader *r, struct snapshot_entry *entry);

/* ---- records --------------------------------------------------------------
 */

/* Check a record of a file. Errors: ERR_INVALID, ERR_TOOBIG. */
int snapshot_record_check(const struct snapshot_record *record,
                          const struct snapshot_meta *meta);
size_t snapshot_record_size(const struct snapshot_record *record);
void snapshot_record_encode(struct byte_writer *w,
                            const struct snapshot_record *record);
/* Key and value point into the reader's memory. Errors: ERR_CORRUPT. */
int snapshot_record_decode(struct byte_reader *r,
                           struct snapshot_record *record);
/* The same for only the first line of a record. Its key and value have sizes,
 * but no data. */
void snapshot_line_encode(struct byte_writer *w,
                          const struct snapshot_record *record);
int snapshot_line_decode(struct byte_reader *r, struct snapshot_record *record);
/* Return the sort rank: 1 for META; 2 + database for KEY and TOMBSTONE, which
 * share one name space. */
uint8_t snapshot_record_rank(const struct snapshot_record *record);
/* Compare by rank, then by key. Returns a negative number, 0, or a positive
 * one. */
int snapshot_key_compare(uint8_t rank_a, struct bytes a, uint8_t rank_b,
                         struct bytes b);

/* The last key of a file so far; all zeroes before the first record. */
struct snapshot_order {
    uint8_t rank;
    size_t size;
    uint8_t key[SNAPSHOT_KEY_MAX + 1];
};
/* Return whether a record may follow the last one, and store its key. Elements
 * whose keys agree in more than SNAPSHOT_KEY_MAX bytes always pass. */
bool snapshot_order_add(struct snapshot_order *order,
                        const struct snapshot_record *record);

/* ---- names ----------------------------------------------------------------
 */

/* base-<to>-<id8>.lz4 or delta-<from>-<to>-<id8>.lz4. id8 is the first eight
 * hex digits of the content id, so a file never overwrites one with different
 * content. */
void snapshot_name(const struct snapshot_file *file,
                   char out[SNAPSHOT_NAME_MAX]);
void snapshot_id_hex(const uint8_t id[SNAPSHOT_ID_SIZE],
                     char out[2 * SNAPSHOT_ID_SIZE + 1]);
void snapshot_id_encode(struct checksum128 content,
                        uint8_t out[SNAPSHOT_ID_SIZE]);
/* out (PATH_MAX bytes) = dir. Errors: ERR_INVALID if it is too long. */
int snapshot_dir_copy(char *out, const char *dir);
/* out (PATH_MAX bytes) = dir/incoming/name. Errors: ERR_INVALID if it is too
 * long. */
int snapshot_incoming_path(char *out, const char *dir, const char *name);
/* out (PATH_MAX bytes) = dir/incoming/<hex id><suffix>. Suffix: ".part" for an
 * incomplete file, ".ok" for a verified one. Errors: ERR_INVALID if it is too
 * long. */
int snapshot_received_path(char *out, const char *dir,
                           const uint8_t id[SNAPSHOT_ID_SIZE],
                           const char *suffix);

/* ---- manifest -------------------------------------------------------------
 */

/* Check a manifest. Errors: ERR_INVALID, with the reason in *why. */
int snapshot_manifest_check(const struct snapshot_manifest *m,
                            const char **why);

#endif
