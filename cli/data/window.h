/* The commands of an import that are not acknowledged: a bounded queue. Pure.
 *
 *   push -> [unsent] -> sent -> [sent] -> acknowledge -> freed
 *                                      -> fail        -> [failed]
 *   rewind: failed, sent, unsent become unsent again, in their original order
 *
 * Replies arrive in the order of sending, so acknowledge and fail apply to the
 * oldest sent item. Each command is encoded once.
 *
 * With is_staging, a pushed item waits in [staged] until window_seal joins it
 * with others into a batch. That is one item, and one transaction. Once it is
 * the oldest sent item, window_unpack replaces it by its members. If these are
 * all SET without options, the batch has one MSET, which costs a node far less.
 *
 * Do not push an item whose key is in the window (window_has_key): if the
 * earlier one were sent again, it could overwrite the later value. */
#ifndef CLI_DATA_WINDOW_H
#define CLI_DATA_WINDOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "cli/data/record.h"

struct window_list {
    struct window_item *first;
    struct window_item **last; /* where the next one is linked */
    size_t n_items;
};

struct window_item {
    struct window_list members;    /* of a batch; else empty */
    struct window_item *next;      /* in its list */
    struct window_item *hash_next; /* in its bucket */
    uint64_t line;
    uint64_t offset_after; /* of the input, after this record */
    uint32_t n_replies;    /* more than 1: a transaction */
    bool is_mset;          /* a batch whose members share one command */
    size_t key_offset;     /* in bytes; of a batch: its first command */
    size_t key_size;
    size_t size;
    char bytes[]; /* the encoded command */
};

struct window {
    bool is_staging; /* set by the owner, before the first push */
    bool avoids_mset;
    struct window_list staged;
    struct window_list unsent;
    struct window_list sent;
    struct window_list failed;
    size_t part_sent; /* sent bytes of the first unsent item */
    size_t n_items_max;
    size_t bytes_max; /* a single item may be larger */
    size_t n_items;   /* these two count members, not batches */
    size_t bytes;
    size_t n_buckets; /* a power of two */
    struct window_item **buckets;
};

enum {
    WINDOW_PARTS_MAX = 64,
    WINDOW_BATCH_ITEMS = 256,
    WINDOW_BATCH_BYTES = 256 * 1024 /* a single member may be larger */
};

/* The commands of an item, without MULTI and EXEC. */
static inline uint32_t window_item_commands(const struct window_item *item)
{
    return item->n_replies > 1 ? item->n_replies - 2 : 1;
}

/* Errors: ERR_NOMEM. */
int window_init(struct window *w, size_t n_items_max, size_t bytes_max);
void window_close(struct window *w);

bool window_has_space(const struct window *w);
bool window_has_key(const struct window *w, const char *key, size_t size);

/* Append a SET, or the command of the record, which is borrowed. Errors:
 * ERR_NOMEM. */
int window_push(struct window *w, const struct record *record, uint64_t line,
                uint64_t offset_after);

/* Whether the staged items fill a batch, or no other item is left. Few, large
 * batches need few tokens. */
bool window_may_seal(const struct window *w);
/* Append a batch of the first staged items. Its transaction begins with the
 * encoded command `first`, which is borrowed. Errors: ERR_NOMEM. */
int window_seal(struct window *w, const char *first, size_t first_size);
/* Fail the oldest sent item, a batch, and encode it without MSET. New batches
 * get none either. Errors: ERR_NOMEM. */
int window_avoid_mset(struct window *w);
/* Make the staged items unsent as they are, and stage no more. */
void window_end_staging(struct window *w);
/* Replace the oldest sent item, a batch, by its members. Returns their number.
 */
size_t window_unpack(struct window *w);

/* The next bytes to write, in at most n_parts parts. Returns their number. */
int window_parts(const struct window *w, struct iovec *parts, int n_parts);
/* n_bytes of them have been written. */
void window_advance(struct window *w, size_t n_bytes);

/* Free the oldest sent item, which must exist. Returns its offset_after. */
uint64_t window_acknowledge(struct window *w);
void window_fail(struct window *w);
const struct window_item *window_oldest_sent(const struct window *w);

/* Make all items unsent. */
void window_rewind(struct window *w);

/* The line of the first item; 0 if the window is empty. */
uint64_t window_first_line(const struct window *w);

#endif
