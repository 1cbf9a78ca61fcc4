/* Records which RDB file a node has written or imported last, so that it never
 * replaces a file that a user has put there.
 *
 * The file `rdb` in the data directory has a line "ID NOTE", and a second one
 * while the RDB file is being replaced. NOTE says where the RDB file came from;
 * see struct rdb_known. Losing the record loses no data. All functions
 * block. */
#ifndef NODE_RDB_RDB_KNOWN_H
#define NODE_RDB_RDB_KNOWN_H

#include <stdbool.h>

#define RDB_KNOWN_FILE "rdb"
#define RDB_KNOWN_IMPORTED "imported"

enum { RDB_KNOWN_TEXT_BYTES = 40 };

struct rdb_known {
    /* The size and the last 8 bytes, which are the checksum. */
    char id[RDB_KNOWN_TEXT_BYTES];
    /* RDB_KNOWN_IMPORTED, or the state hash of the store that was saved. */
    char note[RDB_KNOWN_TEXT_BYTES];
};

/* Identify an RDB file. out->note is "" if data_dir has no record of that file.
 * Errors: those of file.h, such as ERR_NOTFOUND; *out is then zeroed. */
int rdb_known_read(const char *data_dir, const char *path,
                   struct rdb_known *out);
/* Replace the record, durably. other may be NULL. Errors: those of file.h. */
int rdb_known_write(const char *data_dir, const struct rdb_known *file,
                    const struct rdb_known *other);

#endif
