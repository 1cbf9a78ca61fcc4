/* The index of blocked clients; see waiter.h. */
#include "node/client/blocking/waiter.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/checksum.h"

/* Allocate a zeroed struct, followed by a copy of the text. */
static void *new_with_text(size_t size, struct bytes text, struct bytes *copy)
{
    uint8_t *memory = calloc(1, size + text.size);

    if (memory != NULL) {
        *copy = (struct bytes){memory + size, text.size};
        if (text.size > 0) {
            memcpy(memory + size, text.data, text.size);
        }
    }
    return memory;
}

/* ---- keys ---- */

static uint64_t hash_of(unsigned db, struct bytes name)
{
    return checksum(name.data, name.size, db);
}

struct waiter_key *waiter_find_key(const struct waiter_index *x, unsigned db,
                                   struct bytes name)
{
    uint64_t hash = hash_of(db, name);
    const struct list *chain = table_chain(&x->keys, hash);

    LIST_FOR_EACH (struct waiter_key, k, chain, link.chain) {
        if (k->link.hash == hash && k->db == db &&
            bytes_compare(k->name, name) == 0) {
            return k;
        }
    }
    return NULL;
}

static struct waiter_key *add_key(struct waiter_index *x, unsigned db,
                                  struct bytes name)
{
    struct bytes copy;
    struct waiter_key *k = new_with_text(sizeof *k, name, &copy);

    if (k == NULL || !table_add(&x->keys, &k->link, hash_of(db, name))) {
        free(k);
        return NULL;
    }
    k->db = (uint8_t)db;
    k->name = copy;
    k->served = STREAM_ID_MAX;
    return k;
}

static void drop_key_if_unused(struct waiter_index *x, struct waiter_key *k)
{
    if (!list_is_empty(&k->queues) || !list_is_empty(&k->groups)) {
        return;
    }
    if (k->is_marked) {
        list_remove(&x->marked_keys, &k->marked_link);
    }
    table_remove(&x->keys, &k->link);
    free(k);
}

/* ---- queues ---- */

static uint64_t queue_hash(const struct waiter_key *k, enum blocking_kind kind,
                           struct bytes group)
{
    return checksum(group.data, group.size, k->link.hash + kind);
}

uint64_t waiter_hash(unsigned db, struct bytes key, enum blocking_kind kind)
{
    return checksum("", 0, hash_of(db, key) + kind);
}

static struct waiter_queue *find_queue(const struct waiter_index *x,
                                       const struct waiter_key *k,
                                       enum blocking_kind kind,
                                       struct bytes group)
{
    LIST_FOR_EACH (struct waiter_queue, q,
                   table_chain(&x->queues, queue_hash(k, kind, group)),
                   table_link.chain) {
        if (q->key == k && q->kind == kind &&
            bytes_compare(q->group, group) == 0) {
            return q;
        }
    }
    return NULL;
}

static struct list *list_of(const struct waiter_queue *q)
{
    return q->kind == BLOCKING_GROUP ? &q->key->groups : &q->key->queues;
}

/* Find or add the queue of a call. NULL: out of memory. */
static struct waiter_queue *queue_for(struct waiter_index *x, unsigned db,
                                      struct bytes name,
                                      const struct blocking_call *call)
{
    struct waiter_key *k = waiter_find_key(x, db, name);
    struct waiter_queue *q;
    struct bytes group;

    k = k != NULL ? k : add_key(x, db, name);
    if (k == NULL) {
        return NULL;
    }
    q = find_queue(x, k, call->kind, call->group);
    if (q != NULL) {
        return q;
    }
    q = new_with_text(sizeof *q, call->group, &group);
    if (q == NULL || !table_add(&x->queues, &q->table_link,
                                queue_hash(k, call->kind, group))) {
        free(q);
        drop_key_if_unused(x, k);
        return NULL;
    }
    q->key = k;
    q->kind = call->kind;
    q->group = group;
    q->lowest = STREAM_ID_MAX;
    list_append(list_of(q), &q->link);
    x->n_groups += q->kind == BLOCKING_GROUP;
    return q;
}

static void leave_queue(struct waiter_index *x, struct waiter_place *place)
{
    struct waiter_queue *q = place->queue;
    struct waiter_key *k = q->key;

    list_remove(&q->places, &place->link);
    if (!list_is_empty(&q->places)) {
        return;
    }
    if (q->is_marked) {
        list_remove(&x->marked, &q->marked_link);
    }
    waiter_set_delayed(x, q, false);
    list_remove(list_of(q), &q->link);
    table_remove(&x->queues, &q->table_link);
    x->n_groups -= q->kind == BLOCKING_GROUP;
    free(q);
    drop_key_if_unused(x, k);
}

void waiter_claim(struct waiter *w, struct waiter_queue *q, uint64_t n)
{
    assert(w->claim == NULL); /* else its queue would miss a wake-up */
    w->claim = q;
    w->n_claimed = n;
    q->n_claims++;
    q->n_claimed += n;
}

void waiter_unclaim(struct waiter_index *x, struct waiter *w)
{
    if (w->claim != NULL) {
        assert(w->claim->n_claims > 0 && w->claim->n_claimed >= w->n_claimed);
        w->claim->n_claims--;
        w->claim->n_claimed -= w->n_claimed;
        waiter_mark_queue(x, w->claim);
        w->claim = NULL;
    }
}

void waiter_set_after(struct waiter_place *place, struct stream_id after)
{
    place->after = after;
    if (stream_id_compare(after, place->queue->lowest) < 0) {
        place->queue->lowest = after;
    }
}

void waiter_set_lowest(struct waiter_queue *q, struct stream_id lowest)
{
    q->lowest = lowest;
}

/* ---- marks ---- */

void waiter_mark_queue(struct waiter_index *x, struct waiter_queue *q)
{
    if (q != NULL && !q->is_marked) {
        q->is_marked = true;
        list_append(&x->marked, &q->marked_link);
    }
}

static void mark_list(struct waiter_index *x, const struct list *queues)
{
    LIST_FOR_EACH (struct waiter_queue, q, queues, link) {
        waiter_mark_queue(x, q);
    }
}

/* Mark a key's queues, and the key itself if it has groups. is_replaced: the
 * key was deleted or swapped. All its groups must then be checked, because the
 * same stream may come back with changed groups, for example through RENAME. */
static void mark_key(struct waiter_index *x, struct waiter_key *k,
                     bool is_replaced)
{
    if (k == NULL) {
        return;
    }
    mark_list(x, &k->queues);
    k->stream = is_replaced ? 0 : k->stream;
    if (!k->is_marked && !list_is_empty(&k->groups)) {
        k->is_marked = true;
        list_append(&x->marked_keys, &k->marked_link);
    }
}

void waiter_mark(struct waiter_index *x, unsigned db, const struct bytes *key,
                 bool present)
{
    if (x->n == 0) {
        return;
    }
    if (key == NULL) {
        /* Mark the keys later, and only once: a transaction may clear or swap
         * databases many times. */
        x->all_marked = true;
    } else {
        mark_key(x, waiter_find_key(x, db, *key), !present);
    }
}

void waiter_mark_group(struct waiter_index *x, unsigned db, struct bytes key,
                       struct bytes group)
{
    const struct waiter_key *k = waiter_find_key(x, db, key);

    if (k != NULL) {
        waiter_mark_queue(x, find_queue(x, k, BLOCKING_GROUP, group));
    }
}

void waiter_mark_hash(struct waiter_index *x, uint64_t hash)
{
    LIST_FOR_EACH (struct waiter_queue, q, table_chain(&x->queues, hash),
                   table_link.chain) {
        if (q->table_link.hash == hash) {
            waiter_mark_queue(x, q);
        }
    }
}

void waiter_mark_own(struct waiter_index *x, const struct waiter *w)
{
    for (uint32_t i = 0; i < w->n_places; i++) {
        waiter_mark_queue(x, w->places[i].queue);
    }
}

struct waiter_key *waiter_take_marked_key(struct waiter_index *x)
{
    struct waiter_key *k;

    for (uint64_t i = 0; x->all_marked && i < x->keys.n_chains; i++) {
        LIST_FOR_EACH (struct waiter_key, at, &x->keys.chains[i], link.chain) {
            mark_key(x, at, true);
        }
    }
    x->all_marked = false;
    k = LIST_ITEM(list_pop(&x->marked_keys), struct waiter_key, marked_link);
    if (k != NULL) {
        k->is_marked = false;
    }
    return k;
}

struct waiter_queue *waiter_take_marked(struct waiter_index *x)
{
    struct waiter_queue *q =
        LIST_ITEM(list_pop(&x->marked), struct waiter_queue, marked_link);

    if (q != NULL) {
        q->is_marked = false;
    }
    return q;
}

void waiter_mark_groups(struct waiter_index *x, struct waiter_key *k,
                        const struct blocking_supply *now)
{
    if (now->stream == 0 || now->stream != k->stream ||
        stream_id_compare(now->last_id, k->served) > 0) {
        mark_list(x, &k->groups);
        k->stream = now->stream;
        k->served = STREAM_ID_MAX;
    }
}

void waiter_set_served(struct waiter_queue *q,
                       const struct blocking_supply *supply)
{
    struct waiter_key *k = q->key;

    if (k->groups.first == k->groups.last && !k->is_marked) {
        k->stream = supply->stream;
        k->served = supply->last_id;
    } else if (k->stream != supply->stream) {
        k->stream = 0;
    } else if (stream_id_compare(supply->last_id, k->served) < 0) {
        k->served = supply->last_id;
    }
}

void waiter_set_delayed(struct waiter_index *x, struct waiter_queue *q,
                        bool is_delayed)
{
    if (q->is_delayed != is_delayed) {
        q->is_delayed = is_delayed;
        (is_delayed ? list_append : list_remove)(&x->delayed, &q->delayed_link);
    }
}

/* ---- timeouts ---- */

static void heap_put(struct waiter_index *x, size_t at, struct waiter *w)
{
    x->heap[at] = w;
    w->heap_at = at;
}

/* Insert w into the heap at the vacant position `at`, moving it up or down to
 * restore the heap order. */
static void heap_fill(struct waiter_index *x, size_t at, struct waiter *w)
{
    for (; at > 1 && x->heap[at / 2]->due_ms > w->due_ms; at /= 2) {
        heap_put(x, at, x->heap[at / 2]);
    }
    for (size_t child = 2 * at; child <= x->n_timed; child = 2 * at) {
        child += child < x->n_timed &&
                 x->heap[child + 1]->due_ms < x->heap[child]->due_ms;
        if (x->heap[child]->due_ms >= w->due_ms) {
            break;
        }
        heap_put(x, at, x->heap[child]);
        at = child;
    }
    heap_put(x, at, w);
}

static void heap_remove(struct waiter_index *x, struct waiter *w)
{
    struct waiter *last = x->heap[x->n_timed--];

    if (last != w) {
        heap_fill(x, w->heap_at, last);
    }
    w->heap_at = 0;
}

void waiter_time(struct waiter_index *x, struct waiter *w, uint64_t due_ms)
{
    w->due_ms = due_ms;
    heap_fill(x, ++x->n_timed, w);
}

uint64_t waiter_due_ms(const struct waiter_index *x)
{
    return x->n_timed > 0 ? x->heap[1]->due_ms : UINT64_MAX;
}

struct waiter *waiter_take_due(struct waiter_index *x)
{
    struct waiter *w = x->heap[1];

    heap_remove(x, w);
    return w;
}

/* ---- waiters ---- */

uint64_t waiter_size(const struct blocking_call *call)
{
    uint64_t size = sizeof(struct waiter) + 2 * sizeof(struct waiter *);

    for (uint32_t i = 0; i < call->n_keys; i++) {
        size += sizeof(struct waiter_place) + sizeof(struct waiter_queue) +
                sizeof(struct waiter_key) + 4 * sizeof(struct list) +
                call->keys[i].size + call->group.size;
    }
    return size;
}

struct waiter *waiter_new(struct waiter_index *x, unsigned db,
                          const struct blocking_call *call, void *ctx)
{
    struct waiter *w = calloc(1, sizeof *w + call->n_keys * sizeof *w->places);

    if (w == NULL || array_reserve((void *)&x->heap, &x->heap_capacity,
                                   x->n + 2, sizeof(struct waiter *)) != 0) {
        free(w);
        return NULL;
    }
    x->n++;
    w->ctx = ctx;
    w->n_places = call->n_keys;
    for (uint32_t i = 0; i < call->n_keys; i++) {
        struct waiter_queue *q = queue_for(x, db, call->keys[i], call);
        struct waiter_place *place = &w->places[i];
        const struct waiter_place *last;

        if (q == NULL) {
            waiter_free(x, w);
            return NULL;
        }
        last = LIST_ITEM(q->places.last, struct waiter_place, link);
        if (last == NULL || last->waiter != w) {
            place->queue = q;
            place->waiter = w;
            list_append(&q->places, &place->link);
        }
    }
    return w;
}

void waiter_free(struct waiter_index *x, struct waiter *w)
{
    waiter_unclaim(x, w);
    if (w->heap_at != 0) {
        heap_remove(x, w);
    }
    for (uint32_t i = 0; i < w->n_places; i++) {
        if (w->places[i].queue != NULL) {
            leave_queue(x, &w->places[i]);
        }
    }
    free(w);
    if (--x->n == 0) {
        free((void *)x->heap);
        x->heap = NULL;
        x->heap_capacity = 0;
    }
}
