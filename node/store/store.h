/* The replicated key/value state: STORE_DATABASES ordered maps of binary-safe
 * keys. Each database has a tree of its own, so an entry does not store its
 * number, and clearing or exchanging databases takes O(1).
 *
 * Hash: the sum (mod 2^128) of XXH3-128 over all entries of a database. Every
 * change updates it in O(1). Equal strings have equal hashes, whatever their
 * history; collections (collection.h) have them after equal histories.
 *
 * Expiry: a second index orders the keys that expire by time. The store has no
 * clock: an expired item stays until store_expire or a write removes it.
 *
 * Frozen view: a snapshot reads the state of one log index in slices while
 * writes continue. Only items that are replaced before the view has read them
 * take additional memory.
 *
 * Threads: one at a time, the event loop or a pool thread that builds a store.
 * Items are immutable and counted, so a pool thread can read items that the
 * event loop has replaced. */
#ifndef NODE_STORE_STORE_H
#define NODE_STORE_STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"
#include "util/checksum.h"

enum {
    STORE_KEY_MAX = 64 * 1024,
    /* The largest value: 64 MiB, and space for the fields around them. */
    STORE_VALUE_MAX = 64 * 1024 * 1024 + 64 * 1024,
    STORE_DATABASES = 16, /* numbered from 0 */
    /* One more database has the users. It is part of the hash and of views, but
     * no client can select it, and it is not among "all databases". */
    STORE_USERS = STORE_DATABASES,
    STORE_SETTINGS, /* likewise: settings and counters */
    STORE_SCRIPTS,  /* likewise: sources by their SHA-1 */
    STORE_TOKENS,   /* likewise: the tokens of ONCE, which expire */
    /* The elements of database n are in the map STORE_ELEMENTS + n. */
    STORE_ELEMENTS = 20,
    /* The elements of movable collections (head.h), of all databases. */
    STORE_MOVABLE = STORE_ELEMENTS + STORE_DATABASES,
    STORE_MAPS,
    /* An element takes at most this many bytes in addition to its name and
     * value. Log entries depend on the number (part.h), so it never changes. */
    STORE_ELEMENT_BYTES = 192,
    /* An id, a place, and a name as large as a value. */
    STORE_ELEMENT_KEY_MAX = STORE_VALUE_MAX + 1024
};

/* The type of a value: part of the state hash, the log and snapshots.
 * STORE_DELETED: the key was deleted; only in a view of changes. */
enum store_type {
    STORE_STRING = 0,
    STORE_HASH = 1,
    STORE_LIST = 2,
    STORE_SET = 3,
    STORE_ZSET = 4,
    STORE_STREAM = 5,
    STORE_TREE = 16, /* added to these five: the value is a head (head.h) */
    /* In maps of elements. The value of the last two begins with a number. */
    STORE_ELEMENT = 32,
    STORE_SCORED = 33,
    STORE_OWNED = 34,
    STORE_RUN = 35,   /* only in memory: many short elements (run.h) */
    STORE_TIMED = 36, /* a field of a hash; its item has an expiry */
    /* In STORE_TOKENS: a u64, then a reply that may differ between nodes. No
     * entry's effect may depend on its bytes or size, and no hash has them. */
    STORE_REPLY = 48,
    /* Added in a snapshot: the value is followed by its u64 revision. */
    STORE_REVISED = 64,
    STORE_DELETED = 255
};

static inline bool store_type_is_tree(uint8_t type)
{
    return type > STORE_TREE && type <= (STORE_TREE | STORE_STREAM);
}

/* As TYPE reports it; "unknown" for other types than those of keys. */
const char *store_type_name(uint8_t type);

/* A key with its value. Reference-counted, and immutable while anyone but the
 * store holds a reference. */
struct store_item;
struct bytes store_item_key(const struct store_item *item);
struct bytes store_item_value(const struct store_item *item);
uint8_t store_item_type(const struct store_item *item); /* store_type */
uint8_t store_item_kind(const struct store_item *item); /* without STORE_TREE */
/* Is the value shared by store_copy, and changed in place by store_write? */
bool store_item_is_large(const struct store_item *item);
/* False for a collection whose elements are in the map of its database. */
bool store_item_is_movable(const struct store_item *item);
uint64_t store_item_expire_ms(const struct store_item *item); /* 0: never */
uint64_t store_item_revision(const struct store_item *item);  /* 0: none */
/* When a key ends: at its expiry, or when its last field expires. 0: never. */
uint64_t store_item_end_ms(const struct store_item *item);
/* Of key, value, type, expiry and revision. */
struct checksum128 store_item_hash(const struct store_item *item);
/* The old hash, which the earliest watches and snapshots have. It differs for
 * large values, and reads all of them. Errors: ERR_NOMEM. */
int store_item_old_hash(const struct store_item *item, struct checksum128 *out);
struct store_item *store_item_ref(struct store_item *item);
void store_item_unref(struct store_item *item); /* any thread */

struct store;
int store_new(struct store **out); /* ERR_NOMEM */
void store_free(struct store *s);

/* The item of a key, borrowed until the next change; NULL if there is none. */
struct store_item *store_get(struct store *s, unsigned db, struct bytes key);
/* Load the items of at most STORE_PREFETCH_MAX keys into the processor's cache,
 * for the next searches. That is much faster than loading them one by one. */
enum { STORE_PREFETCH_MAX = 16 };
void store_prefetch(struct store *s, unsigned db, const struct bytes *keys,
                    unsigned n);
/* The item that has `rank` keys before it; NULL if there is none. */
struct store_item *store_at(struct store *s, unsigned db, uint64_t rank);
/* Set a key. key and value may belong to an item of the store. The elements of
 * a collection that is replaced, or deleted by any function below, are deleted
 * in O(1). Errors: ERR_NOMEM, ERR_TOOBIG; strings are then unchanged. */
int store_set(struct store *s, unsigned db, struct bytes key,
              struct bytes value, uint8_t type, uint64_t expire_ms);
/* The same for a key that must not exist, with one search less. */
int store_insert(struct store *s, unsigned db, struct bytes key,
                 struct bytes value, uint8_t type, uint64_t expire_ms);
/* Set a key to the value and type of an item, which may be its own. O(1): a
 * large value is shared. A head can only be its own. Errors as store_set. */
int store_copy(struct store *s, unsigned db, struct bytes key,
               const struct store_item *from, uint64_t expire_ms);
/* Give the item of a key another name in its database, in O(1). Errors as
 * store_set. */
int store_rename(struct store *s, unsigned db, struct bytes from,
                 struct bytes to);
/* Move a key to another database, in O(1). Requires store_item_is_movable.
 * Errors as store_set. */
int store_move(struct store *s, unsigned from_db, unsigned to_db,
               struct bytes key);
/* Apply an item of a view to any map, also one of the type STORE_DELETED.
 * is_new: the key does not exist. Errors as store_set; ERR_INVALID. */
int store_load(struct store *s, unsigned map, struct bytes key,
               struct bytes value, uint8_t type, uint64_t expire_ms,
               bool is_new);
/* Call these around the store_load of new keys, with no other call between
 * them. In an empty store, the second one builds the indexes of expiries, which
 * is faster. Errors: ERR_NOMEM; the store can only be freed. */
void store_begin_base(struct store *s);
int store_end_base(struct store *s);
/* Write part into the large value of a key; zero bytes fill the gap before
 * offset. Costs what it writes, except after store_copy or while a view needs
 * the value: the first change then copies it. Errors as store_set. */
int store_write(struct store *s, unsigned db, struct bytes key, uint64_t offset,
                struct bytes part);
/* key may belong to an item of the store. Errors: ERR_NOTFOUND; ERR_NOMEM, only
 * while a view is open; the store is then unchanged. */
int store_delete(struct store *s, unsigned db, struct bytes key);
/* Delete at most n_max keys and fields that have expired at now_ms. Keys are
 * visited in order of earliest expiry, database and name. *n is the number
 * deleted, also before an error. Errors: ERR_NOMEM as store_delete and
 * collection_save. Calls store_pace. */
int store_expire(struct store *s, uint64_t now_ms, size_t n_max, size_t *n);
enum store_expired {
    STORE_EXPIRED_KEY,
    STORE_EXPIRED_SOME_FIELDS,
    STORE_EXPIRED_ALL_FIELDS /* so the key is deleted */
};
/* What has expired at now_ms, of a key of which something has. */
enum store_expired store_item_expired(const struct store_item *item,
                                      uint64_t now_ms);
/* As store_expire, with a call before each change in a database. key is
 * borrowed. The callback must not change the store. */
typedef void (*store_expired_cb)(void *ctx, unsigned db, struct bytes key,
                                 enum store_expired what);
int store_expire_each(struct store *s, uint64_t now_ms, size_t n_max, size_t *n,
                      store_expired_cb cb, void *ctx);
/* Among the items of a map that have an expiry, the share that has expired at
 * now_ms, from 0 to 1. */
double store_overdue_share(const struct store *s, unsigned map,
                           uint64_t now_ms);
/* A walk over the keys that have expired, or whose first field has, but that
 * are not deleted yet. Zeroed at first; the store may change between its steps.
 */
struct store_overdue {
    uint64_t done_ms; /* all expiries through this time are visited */
    uint64_t end_ms;  /* of the present pass over the indexes */
    unsigned index;   /* two for each database */
    struct store_item
        *last; /* a reference to an entry of that index, or NULL */
};
/* Continue the walk towards now_ms, with a call for each of at most n_max keys.
 * key is borrowed. Returns whether the walk has more to do. */
bool store_overdue_step(const struct store *s, struct store_overdue *walk,
                        uint64_t now_ms, size_t n_max,
                        void (*cb)(void *ctx, struct bytes key), void *ctx);
/* Release the reference, and begin again. */
void store_overdue_clear(struct store_overdue *walk);
/* Whether a hash with this name, in any database, has fields that have expired
 * at now_ms but are not deleted yet. */
bool store_has_overdue_fields(struct store *s, struct bytes key,
                              uint64_t now_ms);
/* Delete all keys of one or of all databases in O(1). store_reclaim frees their
 * memory. Three cases take longer, and call store_pace. A trial deletes the
 * keys one by one. store_clear records the keys of a small database for the
 * next view of changes. And it drops movable collections one by one if another
 * database has such collections too. */
void store_clear(struct store *s, unsigned db);
void store_clear_all(struct store *s);
/* Exchange the contents of two databases. That takes O(1), except that the keys
 * of small databases are recorded as in store_clear. */
void store_swap(struct store *s, unsigned a, unsigned b);
/* Continue what store_clear, store_view_close, and the deletion and trimming of
 * collections have left: free about n items. True if there are more. No
 * collection may be open. */
bool store_reclaim(struct store *s, size_t n);
/* Free about n elements of deleted or trimmed collections. Calls store_pace. */
void store_reclaim_elements(struct store *s, size_t n);
/* Whether elements of deleted collections wait for that. They count as data. */
bool store_has_dropped(struct store *s);
/* Has it ever held a collection, a script or a setting? It no longer fits the
 * first format of snapshots then. */
bool store_has_collections(const struct store *s);
/* Make that true for ever. Errors: ERR_NOMEM. */
int store_leave_old_format(struct store *s);
/* Make all collections movable that get the tree form from now on, as feature
 * level 4 allows. Errors: ERR_NOMEM. */
int store_begin_movable(struct store *s);
/* Has a function of collection.h lacked memory since the last call? If it was
 * a change, the store can only be freed. */
bool store_take_failure(struct store *s);

/* ---- revisions: numbers of the changes of keys (revision.c) ---- */

/* Of the last change; 0: the store has no revisions. */
uint64_t store_revision(struct store *s);
/* Of the last change of a key, or a later one. It never decreases. */
uint64_t store_key_revision(struct store *s, unsigned db,
                            const struct store_item *item);
/* Give the store and all keys a revision above all that it, or any copy of it,
 * can have had before this time. Errors: ERR_NOMEM. */
int store_begin_revisions(struct store *s, uint64_t now_ms);
/* The changes after this call share the next revision. */
void store_next_change(struct store *s);
struct store_change {
    uint64_t revision;  /* 0: none */
    bool is_expiry;     /* it is made by store_expire */
    uint64_t expire_ms; /* with is_expiry: that of the key; 0 for fields */
};
/* The present one, for a store_touch_cb. */
struct store_change store_change(const struct store *s);
/* Remove STORE_REVISED from a record of a snapshot. Returns its revision, or 0.
 */
uint64_t store_split_revision(struct bytes *value, uint8_t *type);

/* ---- trial: changes that are undone, and leave no trace ---- */

/* Until the undo, nothing may reclaim, or open or advance a view.
 * Changes are not reported to store_on_touch. */
void store_trial_begin(struct store *s);
bool store_in_trial(const struct store *s);
/* Calls store_pace. Errors: ERR_NOMEM; the store can only be freed. */
int store_trial_undo(struct store *s);

/* ---- pacing: long work can be interrupted between operations ---- */

enum { /* estimates of time, in units of about 50 ns */
       STORE_WORK_VISIT = 1,
       STORE_WORK_SEARCH = 16,
       STORE_WORK_BYTES = 256, /* are one unit */
       STORE_WORK_PACE = 512   /* between two calls of the callback */
};
/* The callback may read the store and advance a view, but not change or reclaim
 * anything. cb NULL: none. */
typedef void (*store_pace_cb)(void *ctx);
void store_on_pace(struct store *s, store_pace_cb cb, void *ctx);
/* Has it ever held an element above 1 MiB? Even a short command, such as SPOP,
 * can then take long. The answer may differ between nodes. */
bool store_has_large_elements(const struct store *s);
/* Report work that was done. */
void store_pace(struct store *s, uint64_t work);

uint64_t store_count(const struct store *s); /* keys of all databases */
struct store_keyspace {
    uint64_t n_keys;
    uint64_t n_expires; /* keys with an expiry */
    /* The mean time from now_ms to the expiries; 0 if there are none or most
     * have passed. Requires that these times add up to less than 2^63 ms. */
    uint64_t mean_ttl_ms;
    uint64_t n_timed; /* hashes with a field that expires */
};
void store_get_keyspace(const struct store *s, unsigned db, uint64_t now_ms,
                        struct store_keyspace *out);
/* The earliest expiry of a key or field in any database; 0: none. */
uint64_t store_next_expiry(const struct store *s);
/* Of all databases and the users; 0 if they are empty. */
struct checksum128 store_hash(const struct store *s);
/* The same without STORE_TOKENS. */
struct checksum128 store_data_hash(const struct store *s);
/* Compare with the hash that a snapshot of any release records. Errors:
 * ERR_CORRUPT it is that of another state, or the elements are not those of the
 * heads; ERR_NOMEM. Reclaims everything first. */
int store_check_hash(struct store *s, struct checksum128 recorded);
/* The same for items that are in no store: the sums of their hashes. */
struct store_digest {
    struct checksum128 dbs[STORE_MAPS];
    /* For each map of elements, the sum that the heads record. */
    struct checksum128 heads_sums[STORE_MAPS - STORE_ELEMENTS];
    struct checksum128 to_old; /* added, it gives the old hash */
};
/* Errors: ERR_NOMEM. */
int store_digest_add(struct store_digest *d, unsigned db, struct bytes key,
                     struct bytes value, uint8_t type, uint64_t expire_ms);
struct checksum128 store_digest_hash(const struct store_digest *d);
/* Errors: ERR_CORRUPT. */
int store_digest_check(const struct store_digest *d,
                       struct checksum128 recorded);
struct store_counts {
    uint64_t n_added;    /* new keys */
    uint64_t n_replaced; /* items replaced or deleted */
    uint64_t n_changes;  /* of any item */
    uint64_t n_expiries; /* times that a key, field or token got an expiry */
    uint64_t n_cleared;  /* times that all keys were cleared */
    uint64_t n_elements; /* present, with those that await store_reclaim */
    uint64_t data_bytes; /* of all present keys, values and elements */
    uint64_t item_bytes_max; /* largest key with value that was ever present */
    uint64_t deleted_bytes;  /* of store_memory: only for views or reclaiming */
    bool has_held_queue;     /* a list or stream, since it was created */
};
void store_get_counts(const struct store *s, struct store_counts *out);
uint64_t store_n_changes(const struct store *s); /* as in store_counts */
/* At least the size of each key that it has held, also in a trial, in
 * memory or in a reply; likewise of each string or element. */
struct store_largest {
    uint64_t key_bytes, value_bytes;
};
struct store_largest store_get_largest(const struct store *s);
/* Lower those sizes to that of all present data. */
void store_lower_largest(struct store *s);
/* Bytes allocated for items, index and tree nodes. */
uint64_t store_memory(const struct store *s);
/* Less than store_memory on every node that has these data. */
uint64_t store_memory_min(const struct store_counts *counts);
uint64_t store_map_memory(const struct store *s, unsigned map); /* of one */

/* ---- copies of those numbers (stats.c) ---- */

struct store_size {
    struct store_counts counts;
    uint64_t memory;
    uint64_t token_memory; /* the part of memory that STORE_TOKENS takes */
};
void store_get_size(const struct store *s, struct store_size *out);
struct store_map_stats {
    uint64_t n_keys, n_expires, n_timed;
    uint64_t expiry_sum; /* of their times, modulo 2^64 */
    uint64_t memory;
};
struct store_stats {
    struct store_size size;
    struct checksum128 hash;
    uint64_t n_keys, next_expiry_ms;
    bool knows_changes, has_many_deleted;
    struct store_map_stats maps[STORE_ELEMENTS];
};
void store_get_stats(const struct store *s, struct store_stats *out);
struct store_keyspace store_map_keyspace(const struct store_map_stats *map,
                                         uint64_t now_ms);

/* ---- visits ---- */

/* Visit the items of a database with a key greater than after (data NULL: all)
 * in order, until cb returns false. Items are borrowed. To read a map of
 * elements, use a view: its items may be runs. */
typedef bool (*store_visit_cb)(void *ctx, struct store_item *item);
void store_visit(struct store *s, unsigned db, struct bytes after,
                 store_visit_cb cb, void *ctx);
/* The same for the keys that begin with a prefix. */
void store_visit_prefix(struct store *s, unsigned db, struct bytes prefix,
                        struct bytes after, store_visit_cb cb, void *ctx);

/* ---- marks: positions for SCAN that are the same on all nodes (mark.c) ----
 */

enum {
    STORE_MARK_SHIFT = 7, /* leaves 46 bits, the 14 digits that Lua prints */
    STORE_REFUSED_CURSORS = 1024
};

/* The number of a key that is a mark, below 2^53; 0 if it is none. */
uint64_t store_mark_number(struct bytes key);
/* The key of a mark of a database, or of one that was deleted lately; borrowed
 * until the next change. Errors: ERR_NOTFOUND. */
int store_find_mark(struct store *s, unsigned db, uint64_t cursor,
                    struct bytes *key);
/* Keep any key for a while, on this node only. Returns its number; 0: out
 * of memory. */
uint64_t store_keep_mark(struct store *s, struct bytes key);
/* Record on this node that a cursor is refused. False: it is among the latest
 * refused cursors already. */
bool store_refuse_cursor(struct store *s, uint64_t cursor);
/* Remove that record for the cursor of a key. */
void store_clear_refusal(struct store *s, struct bytes key);

/* Called after each change of a key: it was set (present) or deleted. key NULL:
 * all keys of the database were deleted, or replaced by others (present). key
 * is borrowed. The callback must not use the store. */
typedef void (*store_touch_cb)(void *ctx, unsigned db, const struct bytes *key,
                               bool present);
/* cb NULL: none. */
void store_on_touch(struct store *s, store_touch_cb cb, void *ctx);

/* ---- frozen view, at most one at a time ---- */

struct store_view;
/* Whether all changes since the last saved view are known. Not after large
 * databases were cleared or swapped, or if too many keys were deleted. */
bool store_knows_changes(const struct store *s);
/* Whether half of the memory for deleted keys is used. */
bool store_has_many_deleted(const struct store *s);
/* Takes bounded time. changes: only the keys that changed since the last saved
 * view, with those that were deleted; store_knows_changes must hold. In a map
 * of elements, a deleted key that is only an id stands for all its elements.
 * Errors: ERR_BUSY a view is open, or store_reclaim has not finished with the
 * last one or with a large trim (check store_knows_changes again); ERR_NOMEM.
 */
int store_view_open(struct store *s, bool changes, struct store_view **out);
/* The next items in order, all of one database: at most n_max, and no more
 * after bytes_max bytes. The caller releases them. *n can be 0, as the time of
 * a call is bounded. False: there are no more after these. */
bool store_view_next(struct store_view *v, unsigned *db,
                     struct store_item **items, size_t n_max, size_t bytes_max,
                     size_t *n);
/* Bytes of items that only the view needs. */
uint64_t store_view_memory(const struct store_view *v);
/* saved: the contents of the view are on disk, and the next view of changes
 * starts from them. NULL is allowed. */
void store_view_close(struct store_view *v, bool saved);
/* The present contents are on disk. No view is open. */
void store_set_saved(struct store *s);

#endif
