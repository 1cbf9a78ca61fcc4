/* A node of the tree: search, and moving keys. */
#include "node/store/node.h"

#include <assert.h>
#include <string.h>

#include "node/store/elements.h"
#include "node/store/place.h"
#include "node/store/runs.h"
#include "util/slab.h"

static size_t common_prefix(struct bytes a, struct bytes b, size_t max)
{
    size_t n = a.size < b.size ? a.size : b.size;
    size_t i = 0;

    if (n > max) {
        n = max;
    }
    while (i < n && a.data[i] == b.data[i]) {
        i++;
    }
    return i;
}

struct separator *separator_new(struct bytes left, struct bytes right)
{
    size_t size = common_prefix(left, right, SIZE_MAX) + 1;
    struct separator *s;

    assert(size <= right.size);
    s = slab_alloc(sizeof *s + size);
    if (s != NULL) {
        s->size = (uint32_t)size;
        memcpy(s->data, right.data, size);
    }
    return s;
}

size_t separator_bytes(const struct separator *s)
{
    return sizeof *s + s->size;
}

void separator_free(struct separator *s)
{
    slab_free(s, separator_bytes(s));
}

struct tree_node *node_new(bool leaf)
{
    struct tree_node *n =
        slab_alloc(leaf ? sizeof(struct tree_node) : sizeof(struct tree_inner));

    if (n != NULL) {
        n->next = NULL;
        n->n = 0;
        n->leaf = leaf;
        n->flags = 0;
        n->skip = 0;
        /* 0: visits must not skip inner nodes, which have no items. */
        n->oldest = leaf ? UINT32_MAX : 0;
        n->newest = 0;
        memset(n->heads, 0xff, sizeof n->heads);
        n->heads[0] = leaf ? UINT32_MAX : 0;
        n->keys[0] = NULL;
    }
    return n;
}

size_t node_bytes(const struct tree_node *n)
{
    return n->leaf ? sizeof(struct tree_node) : sizeof(struct tree_inner);
}

void node_free(struct tree_node *n)
{
    slab_free(n, node_bytes(n));
}

unsigned node_rank(const struct tree_node *n, unsigned i)
{
    unsigned rank = 0;

    if ((n->flags & NODE_MAY_HAVE_RUNS) == 0) {
        return i;
    }
    while (i > 0) {
        rank += item_weight(n->keys[--i]);
    }
    return rank;
}

uint64_t node_total(const struct tree_node *n)
{
    uint64_t total = n->leaf ? node_rank(n, n->n) : 0;

    for (unsigned i = 0; !n->leaf && i < n->n; i++) {
        total += node_counts_const(n)[i];
    }
    return total;
}

/* Whether an item can belong to a list or be an entry of a stream. Such an item
 * is in no index, and the time for its hash is bounded. */
static bool is_queued(const struct store_item *item)
{
    struct bytes key = store_item_key(item);

    return item_is_run(item) ||
           (store_item_type(item) == STORE_ELEMENT && runs_may_span(key) &&
            key.size <= ELEMENTS_ID_SIZE + PLACE_SIZE_MAX);
}

bool node_get_totals(const struct tree_node *n, struct tree_totals *out)
{
    struct tree_totals totals = {.n_bytes = node_bytes(n)};

    if ((n->flags & NODE_HAS_TOTALS) != 0) {
        memcpy(out, &n->keys[NODE_TOTALS_AT], sizeof *out);
        return true;
    }
    for (unsigned i = 0; i < n->n; i++) {
        __builtin_prefetch(n->keys[i]);
    }
    for (unsigned i = 0; i < n->n; i++) {
        const struct store_item *item = n->keys[i];

        if (!is_queued(item)) {
            return false;
        }
        hash_add(&totals.sum, item_hash_sum(item));
        totals.data_bytes += item_data_bytes(item);
        totals.n_bytes += store_item_bytes(item);
    }
    *out = totals;
    return true;
}

void node_cache_totals(struct tree_node *n)
{
    struct tree_totals totals;

    if (n->n <= NODE_TOTALS_AT && is_queued(n->keys[0]) &&
        node_get_totals(n, &totals)) {
        memcpy(&n->keys[NODE_TOTALS_AT], &totals, sizeof totals);
        n->flags |= NODE_HAS_TOTALS;
    }
}

static struct bytes key_by_number(const struct store_item *item,
                                  struct tree_key_space *space)
{
    enum { NAME_AT = ELEMENTS_ID_SIZE + ELEMENTS_NUMBER_SIZE };
    struct bytes key = store_item_key(item);
    struct bytes name = bytes_after(key, ELEMENTS_ID_SIZE + ELEMENTS_HASH_SIZE);

    if (store_item_type(item) != STORE_SCORED) {
        return key;
    }
    assert(name.size <= TREE_NAME_MAX);
    memcpy(space->data, key.data, ELEMENTS_ID_SIZE);
    memcpy(space->data + ELEMENTS_ID_SIZE, store_item_value(item).data,
           ELEMENTS_NUMBER_SIZE);
    memmove(space->data + NAME_AT, name.data, name.size);
    return (struct bytes){space->data, NAME_AT + name.size};
}

struct bytes tree_key(const struct tree *t, const struct store_item *item,
                      struct tree_key_space *space)
{
    return t->by_number ? key_by_number(item, space) : store_item_key(item);
}

static inline struct bytes node_own_key(const struct tree_node *n, unsigned i)
{
    if (n->leaf) {
        return store_item_key(n->keys[i]);
    } else {
        const struct separator *s = n->keys[i];
        struct bytes key = {s->data, s->size};
        return key;
    }
}

struct bytes node_key(const struct tree_node *n, unsigned i,
                      struct tree_key_space *space)
{
    return (n->flags & NODE_BY_NUMBER) != 0 ? key_by_number(n->keys[i], space)
                                            : node_own_key(n, i);
}

/* The index of the first key. */
static unsigned node_first(const struct tree_node *n)
{
    return n->leaf ? 0 : 1;
}

static uint32_t key_head(struct bytes key, size_t skip)
{
    uint32_t head = 0;

    if (key.size >= skip + 4) {
        const uint8_t *b = key.data + skip;
        return (uint32_t)b[0] << 24 | (uint32_t)b[1] << 16 |
               (uint32_t)b[2] << 8 | b[3];
    }
    /* Not through memory: reading a word that was written in parts is slow. */
    for (size_t i = skip; i < key.size; i++) {
        head |= (uint32_t)key.data[i] << (24 - 8 * (i - skip));
    }
    return head;
}

/* Compare the first bytes of a key with a prefix of more than
 * NODE_PREFIX_BYTES. The node must have a key. */
static __attribute__((noinline)) int
compare_long_prefix(const struct tree_node *n, struct bytes key, size_t size)
{
    struct tree_key_space space;

    return memcmp(key.data, node_key(n, node_first(n), &space).data, size);
}

/* Compare key i with another one. Only an index by number pays for the space.
 */
static __attribute__((noinline)) int
compare_by_number(const struct tree_node *n, unsigned i, struct bytes key)
{
    struct tree_key_space space;

    return bytes_compare(node_key(n, i, &space), key);
}

static inline __attribute__((always_inline)) int
compare(const struct tree_node *n, unsigned i, struct bytes key)
{
    return (n->flags & NODE_BY_NUMBER) != 0
               ? compare_by_number(n, i, key)
               : bytes_compare(node_own_key(n, i), key);
}

int node_compare(const struct tree_node *n, unsigned i, struct bytes key)
{
    return compare(n, i, key);
}

/* Update the shared prefix and the heads. As the keys are in order, all share
 * the prefix that the first and the last one share. */
static void node_set_heads(struct tree_node *n, size_t skip_max)
{
    unsigned first = node_first(n);
    struct tree_key_space space, other;

    /* Load all keys at the same time, as most are not in the cache. */
    for (unsigned i = first; i < n->n; i++) {
        __builtin_prefetch(n->keys[i]);
    }
    n->skip = 0;
    if (n->n > first + 1) {
        struct bytes key = node_key(n, first, &space);

        n->skip = (uint32_t)common_prefix(key, node_key(n, n->n - 1u, &other),
                                          skip_max);
        memcpy(n->prefix, key.data,
               n->skip < NODE_PREFIX_BYTES ? n->skip : NODE_PREFIX_BYTES);
    }
    for (unsigned i = first; i < TREE_WIDTH; i++) {
        n->heads[i] =
            i < n->n ? key_head(node_key(n, i, &space), n->skip) : UINT32_MAX;
    }
}

/* Also notes whether the leaf has runs. */
static void node_set_epochs(struct tree_node *n)
{
    n->flags &= (uint8_t)~NODE_MAY_HAVE_RUNS;
    n->oldest = UINT32_MAX;
    n->newest = 0;
    for (unsigned i = 0; i < n->n; i++) {
        const struct store_item *item = n->keys[i];
        if (item->epoch < n->oldest) {
            n->oldest = item->epoch;
        }
        node_mark(n, item->epoch);
        n->flags |= item_is_run(item) ? NODE_MAY_HAVE_RUNS : 0;
    }
}

/* The number of heads below h. It counts whole groups first, and then within
 * one group, without a branch that the processor would have to predict. */
static unsigned heads_below(const struct tree_node *n, uint32_t h)
{
    enum { GROUP = 8 };
    const uint32_t *group;
    unsigned count = 0;

#pragma GCC unroll 8
    for (unsigned i = GROUP; i < TREE_WIDTH; i += GROUP) {
        count += n->heads[i - 1] < h;
    }
    count *= GROUP;
    group = n->heads + count;
#pragma GCC unroll 8
    for (unsigned i = 0; i < GROUP; i++) {
        count += group[i] < h;
    }
    return count;
}

unsigned node_guess(const struct tree_node *n, struct bytes key)
{
    return heads_below(n, key_head(key, n->skip));
}

/* As node_lower, for a key with the shared prefix. Others are not found. */
static unsigned node_search(const struct tree_node *n, struct bytes key,
                            bool *found)
{
    uint32_t head = key_head(key, n->skip);
    unsigned lo = heads_below(n, head);
    unsigned hi;

    lo = lo > node_first(n) ? lo : node_first(n);
    *found = false;
    if (lo == n->n || n->heads[lo] != head) {
        return lo;
    }
    hi = lo + 1;
    if (hi < n->n && n->heads[hi] == head) {
        hi = head < UINT32_MAX ? heads_below(n, head + 1) : n->n;
    } else if (n->leaf) {
        node_prefetch(n->keys[lo], NODE_ITEM_BYTES);
    }
    while (lo < hi) {
        unsigned mid = (lo + hi) / 2;
        int c = compare(n, mid, key);
        if (c == 0) {
            *found = true;
            return mid;
        }
        if (c < 0) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    return lo;
}

unsigned node_lower(const struct tree_node *n, struct bytes key, bool *found)
{
    if (n->skip > 0 && n->n > node_first(n)) {
        size_t m = key.size < n->skip ? key.size : n->skip;
        int c = m == 0                         ? 0
                : n->skip <= NODE_PREFIX_BYTES ? memcmp(key.data, n->prefix, m)
                                               : compare_long_prefix(n, key, m);
        if (c != 0 || m < n->skip) {
            *found = false;
            return c > 0 ? n->n : node_first(n);
        }
    }
    return node_search(n, key, found);
}

unsigned node_find(const struct tree_node *n, struct bytes key)
{
    bool found;
    unsigned i = node_search(n, key, &found);

    return found ? i : n->n;
}

static void node_shift(struct tree_node *n, unsigned from, unsigned to)
{
    size_t count = (size_t)n->n - from;

    memmove(&n->heads[to], &n->heads[from], count * sizeof n->heads[0]);
    memmove(&n->keys[to], &n->keys[from], count * sizeof n->keys[0]);
    if (!n->leaf) {
        struct tree_node **children = node_children(n);
        memmove(&children[to], &children[from], count * sizeof children[0]);
        memmove(&node_counts(n)[to], &node_counts(n)[from],
                count * sizeof(uint64_t));
    }
}

void node_add(struct tree_node *n, unsigned i, void *key,
              struct tree_node *child)
{
    unsigned first = node_first(n);
    struct tree_key_space space, other;
    struct bytes bytes;

    assert(n->n < TREE_WIDTH && i >= first && i <= n->n);
    node_drop_totals(n);
    node_shift(n, i, i + 1);
    n->keys[i] = key;
    n->n++;
    if (n->leaf) {
        const struct store_item *item = key;
        if (item->epoch < n->oldest) {
            n->oldest = item->epoch;
        }
        node_mark(n, item->epoch);
        n->flags |= item_is_run(item) ? NODE_MAY_HAVE_RUNS : 0;
    } else {
        node_children(n)[i] = child;
        node_counts(n)[i] = node_total(child);
    }
    bytes = node_key(n, i, &space);
    if (n->n == first + 1) {
        n->skip = 0;
    }
    if (n->n == 8 || n->n == 16 || n->n == 32) {
        /* The shared prefix may have become longer. Checking this a few times
         * in the life of a node costs little. */
        node_set_heads(n, SIZE_MAX);
    } else if (n->skip > 0 && (i == first || i == n->n - 1U) &&
               common_prefix(bytes,
                             node_key(n, i > first ? i - 1 : first + 1, &other),
                             n->skip) < n->skip) {
        /* Only a new first or last key can lack the prefix. */
        node_set_heads(n, n->skip);
    } else {
        n->heads[i] = key_head(bytes, n->skip);
    }
}

void node_remove_keys(struct tree_node *n, unsigned i, unsigned n_keys)
{
    assert(n_keys > 0 && i + n_keys <= n->n);
    node_drop_totals(n);
    node_shift(n, i + n_keys, i);
    while (n_keys-- > 0) {
        n->heads[--n->n] = UINT32_MAX;
    }
}

void node_remove_child(struct tree_node *n, unsigned i)
{
    node_remove_keys(n, i, 1);
    /* The former second child is now the first. */
    if (i == 0) {
        n->keys[0] = NULL;
        n->heads[0] = 0;
    }
}

void node_move_tail(struct tree_node *n, unsigned at, struct tree_node *right)
{
    unsigned count = n->n - at;

    assert(right->n == 0 && at > node_first(n) && count > 0);
    memcpy(right->keys, &n->keys[at], count * sizeof n->keys[0]);
    if (!n->leaf) {
        memcpy(node_children(right), &node_children(n)[at],
               count * sizeof(struct tree_node *));
        memcpy(node_counts(right), &node_counts(n)[at],
               count * sizeof(uint64_t));
        right->keys[0] = NULL;
    }
    right->flags = n->flags;
    right->n = (uint16_t)count;
    n->n = (uint16_t)at;
    node_set_heads(n, SIZE_MAX);
    node_set_heads(right, SIZE_MAX);
    if (n->leaf) {
        node_set_epochs(n);
        node_set_epochs(right);
    } else {
        right->newest = n->newest;
    }
}

void node_append_all(struct tree_node *n, struct tree_node *right)
{
    assert(n->n + right->n <= TREE_WIDTH);
    memcpy(&n->keys[n->n], right->keys, right->n * sizeof n->keys[0]);
    if (!n->leaf) {
        memcpy(&node_children(n)[n->n], node_children(right),
               right->n * sizeof(struct tree_node *));
        memcpy(&node_counts(n)[n->n], node_counts(right),
               right->n * sizeof(uint64_t));
    } else if (right->oldest < n->oldest) {
        n->oldest = right->oldest;
    }
    node_mark(n, right->newest);
    n->flags |= right->flags;
    node_drop_totals(n);
    n->n = (uint16_t)(n->n + right->n);
    right->n = 0;
    node_set_heads(n, SIZE_MAX);
}
