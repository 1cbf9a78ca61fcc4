/* The structs of the store, for the files of this folder. */
#ifndef NODE_STORE_INTERNAL_H
#define NODE_STORE_INTERNAL_H

#include "node/store/source.h"
#include "node/store/tree.h"

enum {
    INDEX_KEY_HEAD = 8,
    DELETED_KEY_BYTES = 48, /* about what one takes as an item in a tree */
    LOOKUP_CACHE_SIZE = 128,
    STORE_OLD_MARKS = 4096 /* deleted marks that are kept */
};

/* A database. */
struct store_db {
    struct tree tree;
    struct checksum128 hash;   /* sum of the hashes of the items */
    struct tree expiry;        /* index of the keys that expire, by time */
    uint64_t expiry_sum;       /* of all expiries, mod 2^64 */
    uint64_t n_unindexed;      /* expiries that store_end_base has yet to add */
    struct tree timed;         /* index of the hashes, by head.first_ms */
    struct tree marks;         /* index of the marks (mark.c), by number */
    struct slot_counts *slots; /* see slots.h; or NULL */
    uint64_t data_bytes;       /* of keys and values */
    unsigned viewed_as;        /* its number when the view was opened */
    uint32_t swapped_epoch;    /* of the last store_swap that has moved it */
    /* An item without a value for each key that was deleted in this epoch; it
     * may exist again. */
    struct tree deleted;
    /* The same of a view that was not saved: deleted.c adds them again. */
    struct tree unsaved;
    struct tree_leaves trimmed; /* of a map of elements, see trimmed.h */
    struct tree movable;        /* index of the movable collections, by id */
    /* Of a map of elements: the total of the sums in the heads of its
     * collections. */
    struct checksum128 heads_sum;
    struct tree saved;          /* see trial.c */
    struct tree order, dropped; /* of a map of elements, see elements.h */
};

struct store_scratch {
    uint8_t *data;
    size_t capacity;
};

/* Where a key was found, see lookup.c. */
struct lookup {
    struct tree_position position;
    uint64_t generation;
    uint32_t tag; /* a part of the hash of the key */
    unsigned db;
};

struct store {
    struct store_db dbs[STORE_MAPS];
    /* Grows when a view is opened, which shows the items of earlier epochs. */
    uint32_t epoch;
    struct store_view *view; /* NULL: none */
    /* The epoch that the last saved view began (0: none), and the first one
     * from which all changes are known. */
    uint32_t saved_epoch, known_epoch;
    uint64_t deleted_bytes, deleted_bytes_max; /* of the deleted keys */
    uint64_t n_deleted;
    /* The elements and the memory of the trimmed leaves of all maps. */
    uint64_t n_trimmed, trimmed_bytes;
    /* During store_copy: the item whose value is being set. */
    const struct store_item *source;
    bool keeps_elements;  /* of the heads that are replaced or deleted */
    bool is_loading_base; /* see store_begin_base */
    bool has_failed;      /* see store_take_failure */
    bool in_trial, is_undoing;
    bool is_changing; /* change.revision is taken, see store_next_change */
    struct store_change change;
    struct store_counts counts_before_trial;
    /* In a trial: the number that each database had when the trial began. */
    uint8_t numbers_before_trial[STORE_DATABASES];
    struct kept_value *kept; /* in a trial, see trial.c */
    size_t n_kept, kept_capacity;
    struct store_largest largest; /* a trial does not undo it */
    bool has_large_elements;
    bool may_have_revisions; /* false spares each change a lookup */
    enum store_source move;  /* as its item says */
    uint64_t used_maps;      /* bit n: map n may have memory */
    struct store_scratch element_key, order_key;
    uint64_t work;           /* since the last call of pace */
    uint64_t expected_bytes; /* during a notice (large.h), else 0 */
    store_pace_cb pace;
    void *pace_ctx;
    struct tree_garbage garbage;
    uint64_t lookup_generation;
    struct lookup lookups[LOOKUP_CACHE_SIZE];
    /* The last search found no key, so that key is probably added next. */
    bool has_missed;
    uint64_t missed_path; /* of that search; see struct tree_position */
    struct old_mark {
        uint64_t number;
        struct store_item *item; /* of the index; NULL: free */
    } old_marks[STORE_OLD_MARKS];
    unsigned next_old_mark;
    uint64_t refused_cursors[STORE_REFUSED_CURSORS], n_refused_cursors;
    uint8_t index_key[INDEX_KEY_HEAD + STORE_KEY_MAX]; /* scratch */
    struct store_counts counts;
    store_touch_cb touch; /* may be NULL */
    void *touch_ctx;
};

/* What the view needs of a database besides its tree. */
struct view_db {
    uint32_t since;      /* that of the view; 0 for a swapped database */
    bool detached;       /* it was cleared: read base instead of its tree */
    struct tree base;    /* its items when it was cleared */
    struct tree aside;   /* items replaced or deleted before they were shown */
    struct tree deleted; /* of the database when the view was opened */
    struct tree dropped; /* the dropped ids of base */
};

struct store_view {
    struct store *store;
    uint32_t since; /* shows only items of this epoch and later ones */
    /* By the number that a database had when the view was opened. */
    struct view_db dbs[STORE_MAPS];
    unsigned db; /* being shown; STORE_MAPS: at the end */
    /* In this database: */
    struct store_item *last; /* the last one returned; NULL: none */
    /* The position of the search in the tree: no item before it is left to
     * show. It may be of any epoch, and deleted. NULL: the start. */
    struct store_item *ahead;
    bool tree_done; /* no item in the tree is left to show */
};

/* ---- store.c, for elements.c ---- */

/* Replace the item in a slot, or with slot NULL add one. Errors: ERR_NOMEM. */
int store_put(struct store *s, struct store_db *db, struct store_item **slot,
              struct bytes key, struct bytes value, uint8_t type,
              uint64_t expire_ms);
/* Add an item, with a new reference and without trial_save. Errors: ERR_NOMEM.
 */
int store_restore(struct store *s, struct store_db *db,
                  struct store_item *item);
/* Delete an item; a run only in the undo of a trial. Errors: ERR_NOMEM. */
int store_take(struct store *s, struct store_db *db, struct store_item *item);
/* Subtract an item that has left its tree from the hash and the counts. */
void store_uncount(struct store *s, struct store_db *db,
                   const struct store_item *item);
/* A map is about to get memory. */
static inline void store_use(struct store *s, const struct store_db *db)
{
    s->used_maps |= UINT64_C(1) << (db - s->dbs);
}

/* ---- lookup.c ---- */

/* As tree_find, in the tree of a map. */
struct store_item **lookup_find(struct store *s, unsigned db, struct bytes key,
                                uint32_t epoch);
/* The same for an element that is an item of its own. With the store's epoch,
 * the caller may change that item. */
struct store_item **lookup_element(struct store *s, const struct store_db *map,
                                   struct bytes key, uint32_t epoch);
/* As tree_insert, in the tree of a map. */
int lookup_insert(struct store *s, struct tree *t, struct store_item *item);
/* Required whenever the tree of a map loses an item or is replaced. */
static inline void lookup_invalidate(struct store *s)
{
    s->lookup_generation++;
}

/* ---- maps.c ---- */

/* Exchange two databases with their elements, and change nothing else. */
void maps_swap(struct store *s, unsigned a, unsigned b);

/* ---- stats.c ---- */

struct head;
void largest_note_head(struct store *s, uint8_t kind, const struct head *head);

/* ---- revision.c. Errors: ERR_NOMEM. ---- */

/* An item of STORE_SETTINGS is about to be loaded. */
void revision_loading(struct store *s, struct bytes key);
/* A key is about to change: set change.revision. */
int revision_take(struct store *s);
int revision_swapped(struct store *s, unsigned a, unsigned b);

/* ---- trial.c ---- */

/* In a trial: a key is about to change. item: its present one, or NULL. Errors:
 * ERR_NOMEM. */
int trial_save(struct store *s, struct store_db *db, struct bytes key,
               struct store_item *item);
/* In a trial: store_item_write for the item of a saved key. */
int trial_write(struct store *s, struct store_item *item, size_t offset,
                struct bytes part);
/* In a trial: delete each key of a database. Errors: ERR_NOMEM. */
int trial_clear(struct store *s, struct store_db *db);
void trial_swap(struct store *s, unsigned a, unsigned b);

/* ---- view.c ---- */

/* The tree to which an item must be moved before it is replaced or deleted;
 * NULL if the view does not need it. */
struct tree *store_view_aside(struct store_view *v, const struct store_db *db,
                              struct store_item *item);
/* An item is about to be replaced or deleted: give the open view a reference
 * if it needs the item. Errors: ERR_NOMEM. */
int store_view_keep(struct store *s, const struct store_db *db,
                    struct store_item *item);
/* Move the tree of a database that is being cleared into the view. False if the
 * view does not need it. */
bool store_view_detach(struct store_view *v, struct store_db *db);

/* ---- index.c: some keys of a database, ordered by a number. Each has an item
 * without a value, whose key is the number, in INDEX_KEY_HEAD big-endian bytes,
 * and the key. ---- */

/* NULL: out of memory. */
struct store_item *index_item_new(struct store *s, struct bytes key,
                                  uint64_t number);
struct bytes index_item_key(const struct store_item *item);
uint64_t index_item_number(const struct store_item *item);
/* Errors: ERR_NOMEM. */
int index_add(struct store *s, struct tree *index, struct bytes key,
              uint64_t number);
/* Remove an item, which must exist. The caller releases it. */
struct store_item *index_take(struct store *s, struct tree *index,
                              struct bytes key, uint64_t number);
/* Remove and release an item, if it exists. */
void index_remove(struct store *s, struct tree *index, struct bytes key,
                  uint64_t number);
/* The first item with this number, borrowed; NULL if there is none. */
struct store_item *index_find(const struct tree *index, uint64_t number);
/* The first item with at least this number; or NULL. */
struct store_item *index_find_from(const struct tree *index, uint64_t number);

/* ---- slots.c ---- */

/* A key is added (1) or deleted (-1). db->slots must not be NULL. */
void slots_update(struct store_db *db, struct bytes key, int difference);
void slots_discard(struct store_db *db);

/* ---- mark.c. Keys that are no marks are ignored. ---- */

/* Errors: ERR_NOMEM. */
int mark_add(struct store *s, struct store_db *db, struct bytes key);
/* The mark must exist. */
void mark_remove(struct store *s, struct store_db *db, struct bytes key);
void mark_free_old(struct store *s);

/* ---- deleted.c: the keys that were deleted since the last saved view ---- */

/* An item is about to be deleted, or was trimmed in this epoch. */
void deleted_add(struct store *s, struct store_db *db,
                 const struct store_item *item);
/* The same for n elements of a run, from i on. */
void deleted_add_run(struct store *s, struct store_db *db,
                     struct store_item *run, unsigned i, unsigned n);
/* The same for all elements of n runs that are neighbors in their tree. */
void deleted_add_runs(struct store *s, struct store_db *db,
                      struct store_item *const *runs, unsigned n);
/* The same for all keys of a database, and with_elements for the ids of their
 * collections. Calls store_pace. */
void deleted_add_database(struct store *s, unsigned db, bool with_elements);
/* Call after n_trimmed has grown, to enforce the limit of the deleted keys. */
void deleted_check_limit(struct store *s);
/* The changes of this epoch are not known any more. */
void deleted_lose(struct store *s);
/* The keys of an open view, whose epoch begins now. */
void deleted_begin(struct store *s, struct store_view *v);
/* A view that was not saved has ended: the next one must show its keys. */
void deleted_return(struct store *s, struct store_view *v);
/* Add about n of the returned keys. True if there are more. */
bool deleted_reclaim(struct store *s, size_t n);

/* ---- expiry.c: the indexes of expiries. An expiry of 0 is ignored, and so is
 * that of an element. ---- */

/* Errors: ERR_NOMEM. */
int expiry_index_add(struct store *s, struct store_db *db, struct bytes key,
                     uint64_t expire_ms);
/* The entry must exist. */
void expiry_index_remove(struct store *s, struct store_db *db, struct bytes key,
                         uint64_t expire_ms);
/* The first_ms in the head of a key is about to change. Errors: ERR_NOMEM. */
int expiry_index_fields(struct store *s, struct store_db *db, struct bytes key,
                        uint64_t from_ms, uint64_t to_ms);
void expiry_index_clear(struct store *s, struct store_db *db);

#endif
