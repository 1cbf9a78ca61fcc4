/* The commands of an import that are not acknowledged; see window.h. */
#include "cli/data/window.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/resp/number.h"
#include "util/checksum.h"

enum { WINDOW_HEAD_MAX = 96 };

#define MULTI "*1\r\n$5\r\nMULTI\r\n"
#define SET "*3\r\n$3\r\nSET\r\n"
#define MSET "$4\r\nMSET\r\n"
#define EXEC "*1\r\n$4\r\nEXEC\r\n"

static void list_init(struct window_list *list)
{
    list->first = NULL;
    list->last = &list->first;
    list->n_items = 0;
}

static void list_append(struct window_list *list, struct window_item *item)
{
    item->next = NULL;
    *list->last = item;
    list->last = &item->next;
    list->n_items++;
}

static struct window_item *list_take(struct window_list *list)
{
    struct window_item *item = list->first;
    list->first = item->next;
    list->n_items--;
    if (list->first == NULL) {
        list->last = &list->first;
    }
    return item;
}

/* Move all items of `from` to the end of `to`. */
static void list_move(struct window_list *to, struct window_list *from)
{
    if (from->first != NULL) {
        *to->last = from->first;
        to->last = from->last;
        to->n_items += from->n_items;
        list_init(from);
    }
}

static size_t window_bucket(const struct window *w, const char *key,
                            size_t size)
{
    return (size_t)checksum(key, size, 0) & (w->n_buckets - 1);
}

int window_init(struct window *w, size_t n_items_max, size_t bytes_max)
{
    memset(w, 0, sizeof(*w));
    list_init(&w->staged);
    list_init(&w->unsent);
    list_init(&w->sent);
    list_init(&w->failed);
    w->n_items_max = n_items_max;
    w->bytes_max = bytes_max;
    w->n_buckets = 16;
    while (w->n_buckets < n_items_max * 2) {
        w->n_buckets *= 2;
    }
    w->buckets = calloc(w->n_buckets, sizeof(struct window_item *));
    return w->buckets == NULL ? ERR_NOMEM : 0;
}

static void list_free(struct window_list *list)
{
    while (list->first != NULL) {
        struct window_item *item = list_take(list);
        list_move(list, &item->members);
        free(item);
    }
}

void window_close(struct window *w)
{
    list_free(&w->staged);
    list_free(&w->unsent);
    list_free(&w->sent);
    list_free(&w->failed);
    free(w->buckets);
    memset(w, 0, sizeof(*w));
}

bool window_has_space(const struct window *w)
{
    return w->n_items < w->n_items_max && w->bytes < w->bytes_max;
}

bool window_has_key(const struct window *w, const char *key, size_t size)
{
    const struct window_item *item = w->buckets[window_bucket(w, key, size)];
    while (item != NULL &&
           (item->key_size != size ||
            memcmp(item->bytes + item->key_offset, key, size) != 0)) {
        item = item->hash_next;
    }
    return item != NULL;
}

/* Append an item of size bytes. NULL: out of memory. */
static struct window_item *window_add(struct window *w,
                                      const struct record *record, size_t size,
                                      size_t key_offset)
{
    struct window_item *item = malloc(sizeof(*item) + size);
    if (item == NULL) {
        return NULL;
    }
    list_init(&item->members);
    item->is_mset = false;
    item->key_offset = key_offset;
    item->key_size = record->key_size;
    item->size = size;
    size_t bucket = window_bucket(w, record->key, record->key_size);
    item->hash_next = w->buckets[bucket];
    w->buckets[bucket] = item;
    list_append(w->is_staging ? &w->staged : &w->unsent, item);
    w->n_items++;
    w->bytes += size;
    return item;
}

static char *put(char *to, const char *data, size_t size)
{
    memcpy(to, data, size);
    return to + size;
}

/* Append a line such as "$3". */
static char *put_count(char *to, char kind, size_t n)
{
    *to++ = kind;
    return put(to + number_format(to, (int64_t)n), "\r\n", 2);
}

/* SET key value [PXAT time] */
static struct window_item *window_add_set(struct window *w,
                                          const struct record *record)
{
    char head[WINDOW_HEAD_MAX] = SET;
    char middle[WINDOW_HEAD_MAX] = "\r\n";
    char tail[WINDOW_HEAD_MAX] = "\r\n";
    char time[24];
    size_t head_size =
        (size_t)(put_count(head + strlen(SET), '$', record->key_size) - head);
    size_t middle_size =
        (size_t)(put_count(middle + 2, '$', record->value_size) - middle);
    if (record->expire_at_ms != 0) {
        head[1] = '5';
        int digits =
            snprintf(time, sizeof(time), "%" PRIu64, record->expire_at_ms);
        snprintf(tail, sizeof(tail), "\r\n$4\r\nPXAT\r\n$%d\r\n%s\r\n", digits,
                 time);
    }
    size_t size = head_size + record->key_size + middle_size +
                  record->value_size + strlen(tail);
    struct window_item *item = window_add(w, record, size, head_size);
    if (item != NULL) {
        char *to = put(item->bytes, head, head_size);
        to = put(to, record->key, record->key_size);
        to = put(to, middle, middle_size);
        to = put(to, record->value, record->value_size);
        (void)put(to, tail, strlen(tail));
    }
    return item;
}

int window_push(struct window *w, const struct record *record, uint64_t line,
                uint64_t offset_after)
{
    struct window_item *item;
    if (record->command != NULL) {
        item = window_add(w, record, record->command_size,
                          (size_t)(record->key - record->command));
        if (item != NULL) {
            memcpy(item->bytes, record->command, record->command_size);
        }
    } else {
        item = window_add_set(w, record);
    }
    if (item == NULL) {
        return ERR_NOMEM;
    }
    item->line = line;
    item->n_replies = record->n_replies > 0 ? record->n_replies : 1;
    item->offset_after = offset_after;
    return 0;
}

/* The number of staged items in the next batch. */
static size_t measure_batch(const struct window *w)
{
    const struct window_item *item = w->staged.first;
    size_t n = 0, bytes = 0;
    while (item != NULL && n < WINDOW_BATCH_ITEMS &&
           (n == 0 || bytes + item->size <= WINDOW_BATCH_BYTES)) {
        bytes += item->size;
        n++;
        item = item->next;
    }
    return n;
}

bool window_may_seal(const struct window *w)
{
    size_t n = measure_batch(w);
    return n > 0 && (n == WINDOW_BATCH_ITEMS || n < w->staged.n_items ||
                     w->staged.n_items == w->n_items);
}

/* Return a batch of the first n items, which it takes from the list. NULL: out
 * of memory. */
static struct window_item *join(const struct window *w,
                                struct window_list *from, size_t n,
                                const char *first, size_t first_size)
{
    size_t size = strlen(MULTI EXEC) + first_size + WINDOW_HEAD_MAX;
    bool is_mset = !w->avoids_mset && n > 1;
    struct window_item *item = from->first;
    for (size_t i = 0; i < n; i++, item = item->next) {
        size += item->size;
        is_mset = is_mset && item->size > strlen(SET) &&
                  memcmp(item->bytes, SET, strlen(SET)) == 0;
    }
    struct window_item *batch = malloc(sizeof(*batch) + size);
    if (batch == NULL) {
        return NULL;
    }
    *batch = (struct window_item){.line = from->first->line,
                                  .n_replies = is_mset ? 4 : 3,
                                  .is_mset = is_mset,
                                  .key_offset = strlen(MULTI),
                                  .key_size = first_size};
    list_init(&batch->members);
    char *to = put(put(batch->bytes, MULTI, strlen(MULTI)), first, first_size);
    if (is_mset) {
        to = put(put_count(to, '*', 1 + 2 * n), MSET, strlen(MSET));
    }
    while (n-- > 0) {
        item = list_take(from);
        /* Transactions cannot be nested. */
        bool is_nested = item->n_replies > 1;
        size_t head = is_mset ? strlen(SET) : is_nested ? strlen(MULTI) : 0;
        to = put(to, item->bytes + head,
                 item->size - head - (is_nested ? strlen(EXEC) : 0));
        batch->n_replies += is_mset ? 0 : window_item_commands(item);
        list_append(&batch->members, item);
    }
    batch->size = (size_t)(put(to, EXEC, strlen(EXEC)) - batch->bytes);
    return batch;
}

int window_seal(struct window *w, const char *first, size_t first_size)
{
    struct window_item *batch =
        join(w, &w->staged, measure_batch(w), first, first_size);
    if (batch == NULL) {
        return ERR_NOMEM;
    }
    list_append(&w->unsent, batch);
    return 0;
}

int window_avoid_mset(struct window *w)
{
    struct window_item *old = w->sent.first;
    w->avoids_mset = true;
    struct window_item *batch =
        join(w, &old->members, old->members.n_items,
             old->bytes + old->key_offset, old->key_size);
    if (batch == NULL) {
        return ERR_NOMEM;
    }
    free(list_take(&w->sent));
    list_append(&w->failed, batch);
    return 0;
}

void window_end_staging(struct window *w)
{
    list_move(&w->unsent, &w->staged);
    w->is_staging = false;
}

size_t window_unpack(struct window *w)
{
    struct window_item *batch = list_take(&w->sent);
    size_t n = batch->members.n_items;
    assert(n > 0);
    list_move(&batch->members, &w->sent);
    list_move(&w->sent, &batch->members);
    free(batch);
    return n;
}

int window_parts(const struct window *w, struct iovec *parts, int n_parts)
{
    struct window_item *item = w->unsent.first;
    size_t skip = w->part_sent;
    int n = 0;
    while (item != NULL && n < n_parts) {
        parts[n].iov_base = item->bytes + skip;
        parts[n].iov_len = item->size - skip;
        skip = 0;
        n++;
        item = item->next;
    }
    return n;
}

void window_advance(struct window *w, size_t n_bytes)
{
    w->part_sent += n_bytes;
    while (w->unsent.first != NULL && w->part_sent >= w->unsent.first->size) {
        w->part_sent -= w->unsent.first->size;
        list_append(&w->sent, list_take(&w->unsent));
    }
    assert(w->unsent.first != NULL || w->part_sent == 0);
}

static void remove_key(struct window *w, struct window_item *item)
{
    size_t bucket =
        window_bucket(w, item->bytes + item->key_offset, item->key_size);
    struct window_item **at = &w->buckets[bucket];
    while (*at != item) {
        at = &(*at)->hash_next;
    }
    *at = item->hash_next;
}

uint64_t window_acknowledge(struct window *w)
{
    assert(w->sent.first != NULL);
    struct window_item *item = list_take(&w->sent);
    uint64_t offset_after = item->offset_after;
    remove_key(w, item);
    w->n_items--;
    w->bytes -= item->size;
    free(item);
    return offset_after;
}

void window_fail(struct window *w)
{
    assert(w->sent.first != NULL);
    list_append(&w->failed, list_take(&w->sent));
}

const struct window_item *window_oldest_sent(const struct window *w)
{
    return w->sent.first;
}

void window_rewind(struct window *w)
{
    /* Failed items were sent before those that still wait for a reply. */
    list_move(&w->failed, &w->sent);
    list_move(&w->failed, &w->unsent);
    list_move(&w->unsent, &w->failed);
    w->part_sent = 0;
}

uint64_t window_first_line(const struct window *w)
{
    if (w->failed.first != NULL) {
        return w->failed.first->line;
    }
    if (w->sent.first != NULL) {
        return w->sent.first->line;
    }
    if (w->unsent.first != NULL) {
        return w->unsent.first->line;
    }
    return w->staged.first != NULL ? w->staged.first->line : 0;
}
