/* Encodes one append as the payload of a log entry.
 *
 * The entry's kind is a letter that entries of a Raft node do not use.
 *
 *   S, D, M  one operation: key size (varint) | key | value to the end
 *   B        a batch of one or more operations, each:
 *            S, D or M (1) | key size, value size (varints) | key | value
 *   N        no payload; it only takes a sequence number
 *
 * The log keeps or loses an entry as a whole, which makes a batch atomic. */
#ifndef PERSIST_ENTRY_H
#define PERSIST_ENTRY_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"
#include "util/err.h"

enum entry_kind {
    ENTRY_SET = 'S',
    ENTRY_DEL = 'D',
    ENTRY_MOD = 'M',
    ENTRY_BATCH = 'B',
    ENTRY_NOOP = 'N'
};

struct entry {
    enum entry_kind kind;
    struct bytes key;   /* empty for BATCH and NOOP */
    struct bytes value; /* empty for DEL and NOOP; the payload of a BATCH */
};

/* entry_encode writes entry_size bytes. Key and value of a decoded entry point
 * into data. entry_decode checks all operations of a batch.
 * Errors: ERR_CORRUPT. */
size_t entry_size(const struct entry *e);
void entry_encode(const struct entry *e, void *out);
int entry_decode(uint8_t kind, const void *data, size_t size,
                 struct entry *out);

/* Add a SET, DEL or MOD to the payload of a batch. It takes entry_size_in_batch
 * bytes. */
size_t entry_size_in_batch(const struct entry *op);
void entry_put_in_batch(struct byte_writer *w, const struct entry *op);

/* Take the next operation from `rest`, which begins as a copy of an entry of
 * any kind. Returns false if none is left. */
bool entry_next(struct entry *rest, struct entry *op);
/* Return the size of the keys and values of all operations. */
size_t entry_data_bytes(const struct entry *e);

#endif
