#include "node/client/history.h"

#include <stdlib.h>

static size_t size_of(const struct history_message *m)
{
    return sizeof *m + m->channel.size + m->text.size;
}

static void evict_oldest(struct history *h)
{
    struct history_message *m =
        LIST_ITEM(list_pop(&h->messages), struct history_message, link);

    h->after = m->index > h->after ? m->index : h->after;
    h->bytes -= size_of(m);
    free(m);
}

void history_reset(struct history *h, bool is_on, uint64_t index)
{
    while (!list_is_empty(&h->messages)) {
        evict_oldest(h);
    }
    h->is_on = is_on;
    h->after = index;
}

void history_add(struct history *h, const struct history_message *m)
{
    struct history_message *copy =
        size_of(m) <= HISTORY_BYTES_MAX ? malloc(size_of(m)) : NULL;
    struct byte_writer w;

    if (copy == NULL) {
        history_reset(h, true, m->index);
        return;
    }
    *copy = *m;
    w = byte_writer(copy + 1, size_of(m) - sizeof *m);
    copy->channel.data = w.at;
    byte_put(&w, m->channel.data, m->channel.size);
    copy->text.data = w.at;
    byte_put(&w, m->text.data, m->text.size);
    list_append(&h->messages, &copy->link);
    h->bytes += size_of(m);
    while (h->bytes > HISTORY_BYTES_MAX) {
        evict_oldest(h);
    }
}

const struct history_message *history_after(const struct history *h,
                                            uint64_t index)
{
    const struct history_message *first = NULL;

    for (struct list_link *at = h->messages.last;
         at != NULL &&
         LIST_ITEM(at, struct history_message, link)->index > index;
         at = at->previous) {
        first = LIST_ITEM(at, struct history_message, link);
    }
    return first;
}
