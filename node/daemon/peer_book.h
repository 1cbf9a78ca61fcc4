/* Reads data_dir/peers, which has the instance ids of the members with a plain
 * id.
 *
 * An empty directory may have the plain id of one that was lost, and it may
 * have begun a cluster of its own. So a member with a plain id must keep its
 * instance id (node/wire/admission.c). Other ids name their disk. If the file
 * is missing or damaged, the book is empty.
 *
 * Layout (little-endian): "CKVpeers" | u32 version 1 | u32 n |
 * n * (u64 id, instance id 16) | u64 XXH3-64 of everything before. */
#ifndef NODE_DAEMON_PEER_BOOK_H
#define NODE_DAEMON_PEER_BOOK_H

#include <stddef.h>
#include <stdint.h>

#include "node/wire/handshake.h"
#include "util/err.h"

enum {
    PEER_BOOK_VERSION = 1,
    PEER_BOOK_MAX = 64,
    PEER_BOOK_ENTRY_SIZE = 8 + HANDSHAKE_INSTANCE_SIZE,
    PEER_BOOK_SIZE_MAX = 16 + PEER_BOOK_MAX * PEER_BOOK_ENTRY_SIZE + 8
};

struct peer_book {
    unsigned n;
    struct {
        uint64_t id;
        uint8_t instance[HANDSHAKE_INSTANCE_SIZE];
    } peers[PEER_BOOK_MAX];
};

/* The instance id of a node, borrowed; NULL: unknown. */
const uint8_t *peer_book_find(const struct peer_book *b, uint64_t id);

/* Pure. Errors: ERR_CORRUPT, ERR_VERSION. */
int peer_book_decode(const void *data, size_t size, struct peer_book *out);

/* Blocking. A missing file is an empty book; after an error, *out is empty.
 * Errors: those of util/file.h and of decode. */
int peer_book_load(const char *data_dir, struct peer_book *out);

#endif
