/* Strings in the format of Redis' RDB files, also used by DUMP and RESTORE.
 *
 * length  00nnnnnn; 01nnnnnn and a byte; 0x80 and 4 bytes, or 0x81 and 8 bytes,
 *         big-endian; 11nnnnnn: an encoding instead of a length
 * string  its length and bytes, or encoded: 0, 1, 2: an integer of 1, 2 or 4
 *         bytes, little-endian; 3: the lengths before and after LZF decoding,
 *         and the compressed bytes
 * DUMP    the type of the value (0: string), the value, the u16 RDB version,
 *         and a CRC-64 of all bytes before it, little-endian
 *
 * Source: redis/src/rdb.h. */
#ifndef NODE_RDB_RDB_H
#define NODE_RDB_RDB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"

enum {
    RDB_STRING = 0,                 /* the type of a value */
    RDB_LENGTH_MAX = 9,             /* bytes of a length */
    RDB_NUMBER_MAX = 12,            /* bytes of an integer as text, with NUL */
    RDB_LZF_RATIO_MAX = 88,         /* 3 bytes repeat 264 */
    RDB_VERSION_MIN = 6,            /* the oldest that is written */
    RDB_SHORT_TRAILER_VERSION = 14, /* the first; see struct rdb_reader */
    RDB_VALKEY_VERSION = 80,        /* the first with the types of Valkey */
    RDB_DUMP_HEAD_MAX = 1 + RDB_LENGTH_MAX,
    RDB_DUMP_TAIL = 2 + 8 /* version and checksum */
};

/* A file is a head and operations; see cli/data/rdb_file.h. */
enum { RDB_FILE_HEAD_BYTES = 9 };
enum { RDB_OP_EXPIRE_MS = 252, RDB_OP_SELECT = 254, RDB_OP_END = 255 };

/* The value of `encoding` for a plain length. */
enum rdb_encoding {
    RDB_PLAIN = -1,
    RDB_INT8 = 0,
    RDB_INT16 = 1,
    RDB_INT32 = 2,
    RDB_LZF = 3
};

/* CRC-64 (Jones, reflected). crc: that of the bytes before, or 0. */
uint64_t rdb_checksum(uint64_t crc, const void *data, size_t size);

/* Read a length, or the number of an encoding. */
uint64_t rdb_get_length(struct byte_reader *r, int *encoding);
/* Write a length in its shortest form. Returns the size. */
size_t rdb_put_length(uint8_t out[RDB_LENGTH_MAX], uint64_t n);
/* Read an integer of this encoding, and format it. Returns the size of text. */
size_t rdb_get_number(struct byte_reader *r, int encoding,
                      char text[RDB_NUMBER_MAX]);
/* False if the data does not decode to exactly out_size bytes. */
bool rdb_decode_lzf(const uint8_t *data, size_t size, uint8_t *out,
                    size_t out_size);

/* A value of DUMP that was checked, but not decoded. */
struct rdb_dump {
    int encoding;
    struct bytes data;         /* borrowed: plain or compressed bytes */
    char text[RDB_NUMBER_MAX]; /* of an integer */
    uint64_t size;             /* decoded */
};
/* Read the value of DUMP. Errors: ERR_CORRUPT checksum or version; ERR_INVALID
 * not a string, or a malformed one. */
int rdb_read_dump(struct bytes dump, struct rdb_dump *out);
/* The same without reading the whole value, after rdb_read_dump succeeded. */
int rdb_reread_dump(struct bytes dump, struct rdb_dump *out);
/* Write the bytes before and after a string, which make it a value of DUMP.
 * Returns the size of head. */
size_t rdb_frame_dump(struct bytes value, uint8_t head[RDB_DUMP_HEAD_MAX],
                      uint8_t tail[RDB_DUMP_TAIL]);

#endif
