/* A node of the tree: search, and moving keys. */
#include "node/store/node.h"

#include <assert.h>
#include <string.h>

#include "node/store/slab.h"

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
        n->skip = 0;
        /* 0: visits must not skip inner nodes, which have no items. */
        n->oldest = leaf ? UINT32_MAX : 0;
        n->newest = 0;
        n->heads[0] = 0;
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

uint64_t node_total(const struct tree_node *n)
{
    uint64_t total = n->leaf ? n->n : 0;

    for (unsigned i = 0; !n->leaf && i < n->n; i++) {
        total += node_counts_const(n)[i];
    }
    return total;
}

struct bytes node_key(const struct tree_node *n, unsigned i)
{
    if (n->leaf) {
        return store_item_key(n->keys[i]);
    } else {
        const struct separator *s = n->keys[i];
        struct bytes key = {s->data, s->size};
        return key;
    }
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

/* Update the shared prefix and the heads. As the keys are in order, all share
 * the prefix that the first and the last one share. */
static void node_set_heads(struct tree_node *n, size_t skip_max)
{
    unsigned first = node_first(n);

    /* Load all keys at the same time, as most are not in the cache. */
    for (unsigned i = first; i < n->n; i++) {
        __builtin_prefetch(n->keys[i]);
    }
    n->skip = 0;
    if (n->n > first + 1) {
        n->skip = (uint32_t)common_prefix(node_key(n, first),
                                          node_key(n, n->n - 1u), skip_max);
    }
    for (unsigned i = first; i < n->n; i++) {
        n->heads[i] = key_head(node_key(n, i), n->skip);
    }
}

static void node_set_epochs(struct tree_node *n)
{
    n->oldest = UINT32_MAX;
    n->newest = 0;
    for (unsigned i = 0; i < n->n; i++) {
        const struct store_item *item = n->keys[i];
        if (item->epoch < n->oldest) {
            n->oldest = item->epoch;
        }
        node_mark(n, item->epoch);
    }
}

/* The index of the first head in lo..hi-1 that is at least h, hi if there is
 * none. */
static unsigned heads_lower(const uint32_t *heads, unsigned lo, unsigned hi,
                            uint64_t h)
{
    while (lo < hi) {
        unsigned mid = (lo + hi) / 2;
        if (heads[mid] < h) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    return lo;
}

unsigned node_lower(const struct tree_node *n, struct bytes key, bool *found)
{
    unsigned lo = node_first(n);
    unsigned hi = n->n;
    uint64_t head;

    *found = false;
    if (lo >= hi) {
        return lo;
    }
    if (n->skip > 0) {
        size_t m = key.size < n->skip ? key.size : n->skip;
        int c = m > 0 ? memcmp(key.data, node_key(n, lo).data, m) : 0;
        if (c < 0 || (c == 0 && key.size < n->skip)) {
            return lo;
        }
        if (c > 0) {
            return hi;
        }
    }
    head = key_head(key, n->skip);
    lo = heads_lower(n->heads, lo, hi, head);
    if (lo == hi || n->heads[lo] != head) {
        return lo;
    }
    if (lo + 1 < hi && n->heads[lo + 1] == head) {
        hi = heads_lower(n->heads, lo + 1, hi, head + 1);
    } else {
        hi = lo + 1;
    }
    while (lo < hi) {
        unsigned mid = (lo + hi) / 2;
        int c = bytes_compare(node_key(n, mid), key);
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

unsigned node_find(const struct tree_node *n, struct bytes key)
{
    uint32_t head = key_head(key, n->skip);
    unsigned i = heads_lower(n->heads, 0, n->n, head);
    unsigned hi = n->n;

    if (i + 1 < n->n && n->heads[i] == head && n->heads[i + 1] == head) {
        hi = heads_lower(n->heads, i + 1, n->n, (uint64_t)head + 1);
    }
    /* Only the keys i..hi-1 can be equal. If key does not have the shared
     * prefix, no key is equal, and the direction of the search does not matter.
     */
    while (i < hi && n->heads[i] == head) {
        unsigned mid = (i + hi) / 2;
        int c =
            n->heads[mid] == head ? bytes_compare(node_key(n, mid), key) : 1;
        if (c == 0) {
            return mid;
        }
        if (c < 0) {
            i = mid + 1;
        } else {
            hi = mid;
        }
    }
    return n->n;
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
    struct bytes bytes;

    assert(n->n < TREE_WIDTH && i >= first && i <= n->n);
    node_shift(n, i, i + 1);
    n->keys[i] = key;
    n->n++;
    if (n->leaf) {
        const struct store_item *item = key;
        if (item->epoch < n->oldest) {
            n->oldest = item->epoch;
        }
        node_mark(n, item->epoch);
    } else {
        node_children(n)[i] = child;
        node_counts(n)[i] = node_total(child);
    }
    bytes = node_key(n, i);
    if (n->n == first + 1) {
        n->skip = 0;
    }
    if (n->n == 8 || n->n == 16 || n->n == 32) {
        /* The shared prefix may have become longer. Checking this a few times
         * in the life of a node costs little. */
        node_set_heads(n, SIZE_MAX);
    } else if (n->skip > 0 &&
               common_prefix(bytes, node_key(n, i > first ? first : first + 1),
                             n->skip) < n->skip) {
        node_set_heads(n, n->skip);
    } else {
        n->heads[i] = key_head(bytes, n->skip);
    }
}

void node_remove_key(struct tree_node *n, unsigned i)
{
    assert(i < n->n);
    node_shift(n, i + 1, i);
    n->n--;
}

void node_remove_child(struct tree_node *n, unsigned i)
{
    node_remove_key(n, i);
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
        right->heads[0] = 0;
    }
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
    n->n = (uint16_t)(n->n + right->n);
    right->n = 0;
    node_set_heads(n, SIZE_MAX);
}
