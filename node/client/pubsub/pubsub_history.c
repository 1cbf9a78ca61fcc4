/* Keeps the latest published messages, for subscribers that move here from
 * another node. */
#include "node/client/pubsub/pubsub_history.h"

#include <stdlib.h>

static size_t size_of(const struct pubsub_history_message *m)
{
    return sizeof *m + m->channel.size + m->text.size;
}

static void evict_oldest(struct pubsub_history *h)
{
    struct pubsub_history_message *m =
        LIST_ITEM(list_pop(&h->messages), struct pubsub_history_message, link);

    h->after = m->index > h->after ? m->index : h->after;
    h->bytes -= size_of(m);
    free(m);
}

void pubsub_history_reset(struct pubsub_history *h, bool is_on, uint64_t index)
{
    while (!list_is_empty(&h->messages)) {
        evict_oldest(h);
    }
    h->is_on = is_on;
    h->after = index;
}

void pubsub_history_add(struct pubsub_history *h,
                        const struct pubsub_history_message *m)
{
    struct pubsub_history_message *copy =
        size_of(m) <= PUBSUB_HISTORY_BYTES_MAX ? malloc(size_of(m)) : NULL;
    struct byte_writer w;

    if (copy == NULL) {
        pubsub_history_reset(h, true, m->index);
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
    while (h->bytes > PUBSUB_HISTORY_BYTES_MAX) {
        evict_oldest(h);
    }
}

const struct pubsub_history_message *
pubsub_history_after(const struct pubsub_history *h, uint64_t index)
{
    const struct pubsub_history_message *first = NULL;

    for (struct list_link *at = h->messages.last;
         at != NULL &&
         LIST_ITEM(at, struct pubsub_history_message, link)->index > index;
         at = at->previous) {
        first = LIST_ITEM(at, struct pubsub_history_message, link);
    }
    return first;
}
