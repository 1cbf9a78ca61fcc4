/* Adds the subscribers on other nodes to the reply of PUBLISH.
 *
 * Format of a report: the note's `number` is the sender's applied index. The
 * body has a u64 write id and a u64 count of receivers for each message that
 * had any. It ends with a u64 that is 1 if the sender has subscribers, else
 * 0. */
#include "node/client/pubsub/publish_count.h"

#include <stdlib.h>

#include "node/client/client.h"
#include "node/resp/number.h"

struct publish_count_write {
    uint64_t id;
    /* Log index of the write; 0: not applied here yet, or its reply is already
     * final. */
    uint64_t index;
    uint64_t n; /* receivers on other nodes */
};

static struct publish_count *publish_count_of(const struct core *s)
{
    return &s->clients->publish_count;
}

static bool has_subscribers(const struct core *s)
{
    return s->clients->channels.n_listeners > 0;
}

/* With --redirect, only a gateway's PUBLISH counts the receivers of other
 * nodes. That of a direct client counts its own node, as in Redis Cluster. */
static bool is_counted(const struct core *s, const struct proposal *p)
{
    return p != NULL && p->kind == PROPOSAL_COMMAND &&
           (p->code == COMMAND_CODE_PUBLISH ||
            p->code == COMMAND_CODE_SPUBLISH) &&
           (!s->options.redirect || p->stamp.session != 0);
}

/* Find or create the record of a write. Records are in a ring, so a new record
 * overwrites that of an older write. */
static struct publish_count_write *record(struct publish_count *t, uint64_t id)
{
    struct publish_count_write *w = &t->writes[id % PUBLISH_COUNT_WRITES];

    if (w->id != id) {
        *w = (struct publish_count_write){.id = id};
    }
    return w;
}

/* The value of an integer reply; 0 for any other reply. */
static uint64_t count_in(struct bytes reply)
{
    int64_t n = 0;

    if (reply.size > 3 && reply.data[0] == ':') {
        (void)number_parse((struct bytes){reply.data + 1, reply.size - 3}, &n);
    }
    return (uint64_t)n;
}

/* ---- as the node of subscribers ---- */

void publish_count_applied(struct core *s, uint64_t index,
                           const struct proposal *p, const struct buffer *reply)
{
    struct publish_count *t = publish_count_of(s);
    unsigned slot;
    uint64_t n;

    if (!is_counted(s, p)) {
        return;
    }
    if (p->origin == s->self_id) {
        if (t->writes != NULL) {
            record(t, p->request_id)->index = index;
        }
        return;
    }
    slot = has_subscribers(s) ? peers_find(s, p->origin) : PEERS_MAX;
    if (slot == PEERS_MAX) {
        return;
    }
    t->due |= peers_bit(slot);
    n = count_in(buffer_bytes(reply));
    if (n > 0) {
        peers_put(&t->peers[slot].report, p->request_id);
        peers_put(&t->peers[slot].report, n);
    }
}

void publish_count_flush(struct core *s)
{
    struct publish_count *t = publish_count_of(s);

    if (t->has_subscribers != has_subscribers(s) ||
        (t->has_subscribers && core_now_ms(s) >= t->renew_ms)) {
        t->has_subscribers = has_subscribers(s);
        t->renew_ms = core_now_ms(s) + PUBLISH_COUNT_RENEW_MS;
        t->due |= peers_all(s);
    }
    for (unsigned slot = 0; t->due != 0; slot++) {
        struct buffer *report = &t->peers[slot].report;

        if ((t->due & peers_bit(slot)) != 0) {
            t->due &= ~peers_bit(slot);
            peers_put(report, t->has_subscribers);
            if (!report->failed && s->replica != NULL) {
                (void)peers_send(s, slot, PEERS_RECEIVERS,
                                 replica_applied(s->replica),
                                 buffer_bytes(report));
            }
            buffer_clear(report);
        }
    }
}

uint64_t publish_count_deadline_ms(const struct core *s)
{
    const struct publish_count *t = publish_count_of(s);

    if (peers_all(s) == 0 && t->due == 0) {
        return UINT64_MAX;
    }
    if (t->due != 0 || t->has_subscribers != has_subscribers(s)) {
        return 0;
    }
    return t->has_subscribers ? t->renew_ms : UINT64_MAX;
}

/* ---- as the node of the publisher ---- */

static bool is_overdue(const struct core *s,
                       const struct publish_count_peer *peer)
{
    return core_now_ms(s) >= peer->awaited_ms + peers_timeout_ms(s);
}

bool publish_count_has_peer(const struct core *s, unsigned slot)
{
    uint64_t until_ms = publish_count_of(s)->peers[slot].until_ms;

    return until_ms != 0 && until_ms > core_now_ms(s);
}

bool publish_count_has_peers(const struct core *s)
{
    for (unsigned i = 0; i < PEERS_MAX; i++) {
        if (publish_count_has_peer(s, i)) {
            return true;
        }
    }
    return false;
}

static bool awaits(struct core *s, struct publish_count_peer *peer,
                   uint64_t index)
{
    if (peer->until_ms == 0 || peer->index >= index) {
        return false;
    }
    if (core_now_ms(s) >= peer->until_ms) {
        peer->until_ms = 0;
        return false;
    }
    if (peer->awaited_index == 0) {
        peer->awaited_index = index;
        peer->awaited_ms = core_now_ms(s);
    }
    peer->is_late |= is_overdue(s, peer);
    return !peer->is_late;
}

bool publish_count_settle(struct request *r, bool may_wait)
{
    struct core *s = r->core;
    struct publish_count *t = publish_count_of(s);
    struct publish_count_write *w =
        t->writes != NULL ? &t->writes[r->write_id % PUBLISH_COUNT_WRITES]
                          : NULL;
    struct bytes reply = {r->short_reply, r->short_size};
    char text[NUMBER_TEXT_MAX + 3] = ":";
    bool must_wait = false;
    size_t size;

    if (w == NULL || w->id != r->write_id || w->index == 0 || reply.size == 0 ||
        reply.data[0] != ':') {
        return true;
    }
    for (unsigned slot = 0; slot < PEERS_MAX; slot++) {
        must_wait |= awaits(s, &t->peers[slot], w->index);
    }
    if (must_wait && may_wait && !s->drained) {
        return false;
    }
    size = 1 + number_format(text + 1, (int64_t)(count_in(reply) + w->n));
    text[size++] = '\r';
    text[size++] = '\n';
    request_set_short_reply(r, text, size);
    w->index = 0;
    return true;
}

void publish_count_note(struct core *s, unsigned slot,
                        const struct wire_message *m)
{
    struct publish_count *t = publish_count_of(s);
    struct publish_count_peer *peer = &t->peers[slot];
    struct byte_reader r =
        byte_reader(m->as.note.body.data, m->as.note.body.size);

    if (t->writes == NULL) {
        t->writes = calloc(PUBLISH_COUNT_WRITES, sizeof *t->writes);
    }
    if (t->writes == NULL) {
        return;
    }
    while (byte_left(&r) > 2 * sizeof(uint64_t)) {
        uint64_t id = byte_get_u64(&r);
        uint32_t n = (uint32_t)byte_get_u64(&r);

        /* Ignore the count of an old write, as a lagging peer may report it:
         * its record would overwrite that of a newer write. */
        if (s->forward.end_id - id <= PUBLISH_COUNT_WRITES) {
            record(t, id)->n += n;
        }
    }
    peer->until_ms =
        byte_get_u64(&r) == 1 ? core_now_ms(s) + PUBLISH_COUNT_LEASE_MS : 0;
    peer->index = m->as.note.number;
    if (peer->awaited_index != 0 && peer->index >= peer->awaited_index) {
        peer->is_late = is_overdue(s, peer);
        peer->awaited_index = 0;
    }
    if (peer->until_ms == 0) {
        peer->awaited_index = 0;
    }
    /* If the peer has caught up with this node, let replies wait for it
     * again. */
    peer->is_late &= peer->index < replica_applied(s->replica);
    session_activate_stalled(s);
}

void publish_count_peer(struct core *s, unsigned slot)
{
    struct publish_count *t = publish_count_of(s);

    buffer_close(&t->peers[slot].report);
    t->peers[slot] = (struct publish_count_peer){0};
    t->renew_ms = 0;
    session_activate_stalled(s);
}

void publish_count_close(struct core *s)
{
    for (unsigned slot = 0; slot < PEERS_MAX; slot++) {
        buffer_close(&publish_count_of(s)->peers[slot].report);
    }
    free(publish_count_of(s)->writes);
}
