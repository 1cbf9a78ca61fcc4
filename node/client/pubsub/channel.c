/* The channels of this node and their subscriptions. A channel is "pinned"
 * while a message is delivered to it, so that it is not freed. */
#include "node/client/pubsub/channel.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/client.h"
#include "util/number.h"

/* ---- channels ---- */

static uint64_t hash_of(enum channel_kind kind, struct bytes name)
{
    return checksum(name.data, name.size, kind);
}

struct channel *channel_find(const struct channel_index *x,
                             enum channel_kind kind, struct bytes name)
{
    uint64_t hash = hash_of(kind, name);

    LIST_FOR_EACH (struct channel, c, table_chain(&x->channels, hash),
                   link.chain) {
        if (c->link.hash == hash && c->kind == kind &&
            bytes_compare(c->name, name) == 0) {
            return c;
        }
    }
    return NULL;
}

/* NULL: out of memory. */
static struct channel *channel_new(struct channel_index *x,
                                   enum channel_kind kind, struct bytes name)
{
    struct channel *c = calloc(1, sizeof *c + name.size);

    if (c == NULL || !table_add(&x->channels, &c->link, hash_of(kind, name))) {
        free(c);
        return NULL;
    }
    if (name.size > 0) {
        memcpy(c + 1, name.data, name.size);
    }
    c->kind = kind;
    c->name = (struct bytes){(const uint8_t *)(c + 1), name.size};
    list_append(&x->by_kind[kind], &c->kind_link);
    x->n[kind]++;
    return c;
}

static void free_if_unused(struct channel_index *x, struct channel *c)
{
    if (c->n == 0 && c != x->pinned) {
        table_remove(&x->channels, &c->link);
        list_remove(&x->by_kind[c->kind], &c->kind_link);
        x->n[c->kind]--;
        free(c);
    }
}

void channel_pin(struct channel_index *x, struct channel *channel)
{
    struct channel *old = x->pinned;

    x->pinned = channel;
    x->next = channel != NULL ? channel->subscriptions.first : NULL;
    if (old != NULL) {
        free_if_unused(x, old);
    }
}

struct subscription *channel_visit(struct channel_index *x)
{
    struct subscription *s =
        LIST_ITEM(x->next, struct subscription, channel_link);

    x->next = s != NULL ? s->channel_link.next : NULL;
    return s;
}

/* ---- subscriptions ---- */

static struct channel_index *index_of(const struct session *session)
{
    return &session->core->clients->channels;
}

static uint64_t pair_hash(const struct session *session,
                          const struct channel *c)
{
    return checksum(&session->id, sizeof session->id, c->link.hash);
}

/* The memory that a session is charged for one subscription. It includes the
 * channel, even if other sessions share that channel. */
static uint64_t memory_of(struct bytes name)
{
    return sizeof(struct subscription) + sizeof(struct channel) +
           4 * sizeof(struct list) + name.size;
}

struct subscription *channel_subscription(const struct session *session,
                                          enum channel_kind kind,
                                          struct bytes name)
{
    const struct channel_index *x = index_of(session);
    const struct channel *c = channel_find(x, kind, name);

    if (c == NULL) {
        return NULL;
    }
    LIST_FOR_EACH (struct subscription, s,
                   table_chain(&x->subscriptions, pair_hash(session, c)),
                   link.chain) {
        if (s->session == session && s->channel == c) {
            return s;
        }
    }
    return NULL;
}

/* A client may take two thirds of the memory, instead of the usual half. That
 * holds a million channels with names of 100 bytes. */
static bool may_hold(const struct session *session, uint64_t held,
                     uint64_t more)
{
    uint64_t own = client_of(session)->subscriber.bytes + held;
    uint64_t used = core_unevictable_bytes(session->core) + held;
    uint64_t total = session->core->options.total_input_bytes;

    return core_may_hold(own, more, used, total) ||
           (used < total && own / 2 <= total - used);
}

static void set_reserved(struct session *session, uint64_t bytes)
{
    struct subscriber *own = &client_of(session)->subscriber;

    session->core->stats.transaction_bytes += bytes - own->reserved_bytes;
    own->reserved_bytes = bytes;
}

void channel_end_reservation(struct session *session)
{
    set_reserved(session, 0);
}

bool channel_reserve(struct session *session, enum channel_kind kind,
                     uint32_t n, const struct bytes *names)
{
    bool has_some = client_of(session)->subscriber.n[kind] > 0;
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < n; i++) {
        if (has_some && channel_subscription(session, kind, names[i]) != NULL) {
            continue;
        }
        if (!may_hold(session, bytes, memory_of(names[i]))) {
            return false;
        }
        bytes += memory_of(names[i]);
    }
    set_reserved(session, bytes);
    return true;
}

/* Create a subscription. It starts with is_for_sentinel set, and
 * channel_subscribe clears that for a normal subscription. Returns NULL if
 * there is no memory. */
static struct subscription *add(struct session *session, enum channel_kind kind,
                                struct bytes name)
{
    struct subscriber *own = &client_of(session)->subscriber;
    struct channel_index *x = index_of(session);
    struct core *core = session->core;
    struct channel *c = channel_find(x, kind, name);
    struct subscription *s;

    if (c == NULL && (c = channel_new(x, kind, name)) == NULL) {
        return NULL;
    }
    s = malloc(sizeof *s);
    if (s != NULL) {
        *s = (struct subscription){
            .channel = c, .session = session, .is_for_sentinel = true};
    }
    if (s == NULL ||
        !table_add(&x->subscriptions, &s->link, pair_hash(session, c))) {
        free(s);
        free_if_unused(x, c);
        return NULL;
    }
    list_append(&c->subscriptions, &s->channel_link);
    list_append(&own->subscriptions[kind], &s->session_link);
    x->n_subscribers += subscriber_count(own) == 0;
    c->n++;
    c->n_shared += scope_is_shared(session);
    own->n[kind]++;
    own->bytes += memory_of(name);
    core->stats.transaction_bytes += memory_of(name);
    set_reserved(session, number_excess(own->reserved_bytes, memory_of(name)));
    return s;
}

bool channel_subscribe(struct session *session, enum channel_kind kind,
                       struct bytes name, bool is_for_sentinel)
{
    struct subscription *s = channel_subscription(session, kind, name);

    if (s == NULL && (s = add(session, kind, name)) == NULL) {
        return false;
    }
    if (s->is_for_sentinel && !is_for_sentinel) {
        s->is_for_sentinel = false;
        s->channel->n_listening++;
        if (client_of(session)->subscriber.n_listening++ == 0) {
            index_of(session)->n_listeners++;
            core_add_listener(session->core);
        }
    }
    s->channel->is_reported =
        remote_subscribers_changed(session->core, s->channel);
    return true;
}

void channel_unsubscribe(struct subscription *s)
{
    struct subscriber *own = &client_of(s->session)->subscriber;
    struct channel_index *x = index_of(s->session);
    struct channel *c = s->channel;

    if (x->next == &s->channel_link) {
        x->next = s->channel_link.next;
    }
    if (!s->is_for_sentinel && --own->n_listening == 0) {
        x->n_listeners--;
        core_remove_listener(s->session->core);
    }
    table_remove(&x->subscriptions, &s->link);
    list_remove(&c->subscriptions, &s->channel_link);
    list_remove(&own->subscriptions[c->kind], &s->session_link);
    c->n--;
    c->n_shared -= scope_is_shared(s->session);
    c->n_listening -= !s->is_for_sentinel;
    c->is_reported = remote_subscribers_changed(s->session->core, c);
    own->n[c->kind]--;
    x->n_subscribers -= subscriber_count(own) == 0;
    own->bytes -= memory_of(c->name);
    s->session->core->stats.transaction_bytes -= memory_of(c->name);
    free(s);
    free_if_unused(x, c);
}

bool channel_unsubscribe_some(struct session *session)
{
    struct subscriber *own = &client_of(session)->subscriber;
    unsigned n = 0;

    for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
        struct list_link *next = own->subscriptions[kind].first;
        for (; next != NULL && n < CHANNEL_STEP; n++) {
            struct subscription *s =
                LIST_ITEM(next, struct subscription, session_link);
            next = next->next;
            channel_unsubscribe(s);
        }
    }
    return subscriber_count(own) == 0;
}

void channel_free_client(struct session *session)
{
    channel_end_reservation(session);
    if (channel_unsubscribe_some(session)) {
        free(client_of(session));
    } else {
        list_append(&index_of(session)->closed,
                    &client_of(session)->subscriber.closed_link);
    }
}

bool channel_continue_closed(struct channel_index *x)
{
    struct client *client =
        LIST_ITEM(list_pop(&x->closed), struct client, subscriber.closed_link);

    if (client == NULL) {
        return false;
    }
    channel_free_client(&client->session);
    return true;
}
