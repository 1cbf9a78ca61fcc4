/* Encodes the keys of a store as an RDB file. Values are encoded as by DUMP,
 * and the file gets the oldest version that has these encodings. Unlike a file
 * of Redis, it has no auxiliary fields; dropin/volume.h uses that to recognize
 * it.
 *
 * Needs memory for the largest stream; other values are written in pieces.
 * Thread: that of the store. */
#ifndef NODE_COMMAND_RDB_SAVE_H
#define NODE_COMMAND_RDB_SAVE_H

#include "node/command/dumped.h"

/* The callbacks return 0, or a negative code that ends the file. */
struct rdb_save {
    struct store *store;
    /* Keys and fields that have expired by then are left out. */
    uint64_t clock_ms;
    enum dumped_fields fields;
    void *ctx;
    /* Takes the next bytes, borrowed. size may be 0 during long work. */
    int (*put)(void *ctx, const void *data, size_t size);
    /* Called for each key to count it, and again to write it. Clears
     * *is_wanted to leave it out. May be NULL. */
    int (*choose)(void *ctx, unsigned db, struct bytes key, bool is_counting,
                  bool *is_wanted);
};

/* Returns the version of the file. Clears the store's progress callback
 * (store_on_pace).
 * Errors: ERR_NOMEM, and those of the callbacks; the file then lacks its end,
 * so no server loads it. */
int rdb_save(const struct rdb_save *s);

#endif
