/* Delivers published messages to the subscribers of this node. */
#include "node/client/pubsub/publish.h"

#include <string.h>

#include "node/client/client.h"
#include "node/command/glob.h"
#include "node/resp/resp.h"
#include "util/number.h"

enum {
    /* Limit of the work to match one pattern against one message's channel. */
    MATCH_STEPS_MAX = 1000 * 1000,
    SEND_WORK = 4 /* the work to report for one subscriber */
};

struct message {
    struct bytes channel, text;
    bool is_sharded;
};

void publish_put_head(const struct session *session, size_t n,
                      struct buffer *out)
{
    if (session->resp3) {
        buffer_printf(out, ">%zu\r\n", n);
    } else {
        resp_array(out, n);
    }
}

/* The limit of unread output. It is raised by the parts of a reply that were
 * held back from the gateway, because the client could not read them any
 * earlier. */
static uint64_t unread_max(const struct session *session)
{
    return PUBLISH_OUTPUT_MAX +
           (session->relay != NULL ? session->relay->part_bytes : 0);
}

bool publish_is_slow(const struct session *session)
{
    return buffer_size(&session->output) > unread_max(session);
}

void publish_disconnect(struct session *session, const char *reason)
{
    if (!session->failed) {
        session->core->stats.n_subscribers_closed++;
        node_io_event(&session->core->io, EVENT_WARN,
                      "subscriber_closed address=%s reason=%s",
                      session->address, reason);
        session_kill(session);
    }
}

/* Append a message to a subscriber's output, ahead of the replies to its
 * unanswered requests. That is safe in RESP2 too: a subscribed client may only
 * send commands such as PING, whose replies it can distinguish from a
 * message. */
static void send_to(const struct subscription *to, const struct message *m)
{
    struct session *session = to->session;
    struct buffer *out = &session->output;
    bool is_pattern = to->channel->kind == CHANNEL_PATTERN;

    if (session->failed || session->ending ||
        client_of(session)->pubsub.is_resetting ||
        (session->relay != NULL && session->relay->is_resuming)) {
        return;
    }
    if (session->relay != NULL) {
        out = session->relay->messages(session);
    }
    if (buffer_size(out) > unread_max(session) || publish_is_slow(session)) {
        publish_disconnect(session, "slow");
        return;
    }
    publish_put_head(session, is_pattern ? 4 : 3, out);
    resp_text(out, is_pattern      ? "pmessage"
                   : m->is_sharded ? "smessage"
                                   : "message");
    if (is_pattern) {
        resp_bulk(out, to->channel->name.data, to->channel->name.size);
    }
    resp_bulk(out, m->channel.data, m->channel.size);
    resp_bulk(out, m->text.data, m->text.size);
    session_output_added(session);
}

/* ---- entries ---- */

/* Report work, so that a long delivery can pause here for heartbeats. */
static void pace(struct core *s, uint64_t work)
{
    store_pace(machine_store(s->machine), work);
}

/* Send m to the subscribers of the channel given to channel_pin, and return
 * their number. In a trial, only count them. If m is NULL, their pattern was
 * too slow to match, so disconnect them. */
static uint64_t serve(struct core *s, const struct message *m)
{
    bool is_trial = s->clients->publisher.is_trial;
    const struct subscription *to;
    uint64_t n = 0;

    while ((to = channel_visit(&s->clients->channels)) != NULL) {
        if (!to->is_for_sentinel && !is_trial && m != NULL) {
            send_to(to, m);
        } else if (!to->is_for_sentinel && !is_trial) {
            publish_disconnect(to->session, "pattern");
        }
        n += !to->is_for_sentinel && m != NULL;
        pace(s, SEND_WORK + (m == NULL ? 0 : m->channel.size + m->text.size) /
                                STORE_WORK_BYTES);
    }
    return n;
}

static uint64_t serve_patterns(struct core *s, const struct message *m)
{
    struct channel_index *x = &s->clients->channels;
    uint64_t n = 0;

    LIST_FOR_EACH (struct channel, c, &x->by_kind[CHANNEL_PATTERN], kind_link) {
        uint64_t n_steps = 0;
        bool matches = glob_match(c->name, m->channel, false, &n_steps);
        channel_pin(x, c);
        if (n_steps > MATCH_STEPS_MAX) {
            n_steps = GLOB_STEPS_MAX;
            (void)serve(s, NULL);
        } else if (matches) {
            n += serve(s, m);
        }
        pace(s, 1 + n_steps / COMMAND_VISIT_STEPS);
    }
    return n;
}

static uint64_t deliver(struct core *s, struct bytes channel, struct bytes text,
                        bool is_sharded)
{
    struct channel_index *x = &s->clients->channels;
    const struct message m = {channel, text, is_sharded};
    struct publisher *p = &s->clients->publisher;
    uint64_t n;

    if (p->history.is_on && !p->is_trial) {
        pubsub_history_add(&p->history,
                           &(struct pubsub_history_message){
                               .index = replica_applied(s->replica) + 1,
                               .is_sharded = is_sharded,
                               .channel = channel,
                               .text = text});
    }
    channel_pin(x, channel_find(x, is_sharded ? CHANNEL_SHARD : CHANNEL_PLAIN,
                                channel));
    n = serve(s, &m);
    n += is_sharded ? 0 : serve_patterns(s, &m);
    channel_pin(x, NULL);
    return n;
}

static uint64_t count_on_peers(struct core *s, struct bytes channel,
                               bool is_sharded)
{
    uint64_t n = remote_subscribers_count(
                     s, is_sharded ? CHANNEL_SHARD : CHANNEL_PLAIN, channel)
                     .n_listening;

    for (const struct remote_channel *c =
             is_sharded ? NULL : remote_subscribers_next_pattern(s, true);
         c != NULL; c = remote_subscribers_next_pattern(s, false)) {
        uint64_t n_steps = 0;

        if (glob_match(c->name, channel, false, &n_steps) &&
            n_steps <= MATCH_STEPS_MAX && remote_subscribers_is_counted(s, c)) {
            n += c->n_listening;
        }
        pace(s, 1 + number_min(n_steps, GLOB_STEPS_MAX) / COMMAND_VISIT_STEPS);
    }
    return n;
}

static uint64_t on_publish(void *ctx, struct bytes channel, struct bytes text,
                           bool is_sharded)
{
    struct core *s = ctx;
    const struct publisher *p = &s->clients->publisher;
    uint64_t n = deliver(s, channel, text, is_sharded);

    return p->is_trial || p->is_own_transaction
               ? n + count_on_peers(s, channel, is_sharded)
               : n;
}

static void notify_on(struct core *s, const char *space, unsigned db,
                      struct bytes name, struct bytes text)
{
    struct buffer *b = &s->clients->publisher.channel;

    buffer_clear(b);
    buffer_printf(b, "__%s@%u__:", space, db);
    buffer_append(b, name.data, name.size);
    if (b->failed) {
        publish_close_all(s, "memory");
        return;
    }
    (void)deliver(s, buffer_bytes(b), text, false);
}

static void on_notify(void *ctx, unsigned db, const char *event,
                      struct bytes key)
{
    struct core *s = ctx;
    unsigned flags = s->clients->publisher.events.flags;

    if ((flags & NOTIFY_KEYSPACE) != 0) {
        notify_on(s, "keyspace", db, key, bytes_of(event));
    }
    if ((flags & NOTIFY_KEYEVENT) != 0) {
        notify_on(s, "keyevent", db, bytes_of(event), key);
    }
}

void publish_applying(struct core *s, const struct proposal *p)
{
    s->clients->publisher.is_own_transaction =
        p->kind == PROPOSAL_TRANSACTION && p->origin == s->self_id;
}

const struct command_events *publish_events(struct core *s, bool is_trial)
{
    struct publisher *p = &s->clients->publisher;
    bool has_receivers =
        s->clients->channels.n_listeners > 0 || p->history.is_on;
    bool counts_peers = (is_trial || p->is_own_transaction) &&
                        s->clients->remote.channels.n > 0;
    unsigned flags;

    if (s->stopping || !(has_receivers || counts_peers)) {
        return NULL;
    }
    flags = is_trial ? 0 : machine_notify_flags(s->machine);
    p->is_trial = is_trial;
    p->events = (struct command_events){
        s, (flags & (NOTIFY_KEYSPACE | NOTIFY_KEYEVENT)) != 0 ? flags : 0,
        on_notify, on_publish};
    return &p->events;
}

/* ---- subscribers that come from another node ---- */

void publish_keep_history(struct core *s, bool is_on, bool has_gap)
{
    struct pubsub_history *h = &s->clients->publisher.history;

    if (has_gap || is_on != h->is_on) {
        pubsub_history_reset(h, is_on, replica_applied(s->replica));
    }
}

static void replay(struct session *session, const struct message *m)
{
    const struct subscriber *own = &client_of(session)->subscriber;
    const struct subscription *named = channel_subscription(
        session, m->is_sharded ? CHANNEL_SHARD : CHANNEL_PLAIN, m->channel);

    if (named != NULL && !named->is_for_sentinel) {
        send_to(named, m);
    }
    LIST_FOR_EACH (struct subscription, to,
                   &own->subscriptions[CHANNEL_PATTERN], session_link) {
        uint64_t n_steps = 0;

        if (!m->is_sharded && !to->is_for_sentinel && !session->failed &&
            glob_match(to->channel->name, m->channel, false, &n_steps)) {
            send_to(to, m);
        }
        if (n_steps > MATCH_STEPS_MAX) {
            publish_disconnect(session, "pattern");
        }
    }
}

bool publish_replay(struct session *session, uint64_t index)
{
    const struct core *s = session->core;
    const struct pubsub_history *h = &s->clients->publisher.history;
    uint64_t applied = replica_applied(s->replica);

    if (index > applied || index < (h->is_on ? h->after : applied)) {
        publish_disconnect(session, "gap");
        return false;
    }
    for (const struct pubsub_history_message *m =
             pubsub_history_after(h, index);
         m != NULL && !session->failed;
         m = LIST_ITEM(m->link.next, struct pubsub_history_message, link)) {
        replay(session, &(struct message){m->channel, m->text, m->is_sharded});
    }
    return !session->failed;
}

/* ---- events of this node ---- */

/* Send m to the subscribers that have the face and the kind of addresses of the
 * audience. */
static void send_event(const struct channel *c, struct audience audience,
                       const struct message *m)
{
    LIST_FOR_EACH (struct subscription, to, &c->subscriptions, channel_link) {
        if (to->session->face == audience.face &&
            to->session->external == audience.external) {
            send_to(to, m);
        }
    }
}

/* This does not use channel_pin, because a paused delivery of a published
 * message may be using the pin. */
void publish_event(struct core *s, struct audience to, const char *channel,
                   const char *message)
{
    const struct channel_index *x = &s->clients->channels;
    const struct message m = {bytes_of(channel), bytes_of(message), false};
    const struct channel *named = channel_find(x, CHANNEL_PLAIN, m.channel);

    if (named != NULL) {
        send_event(named, to, &m);
    }
    LIST_FOR_EACH (struct channel, c, &x->by_kind[CHANNEL_PATTERN], kind_link) {
        if (glob_match(c->name, m.channel, false, NULL)) {
            send_event(c, to, &m);
        }
    }
}

void publish_close_all(struct core *s, const char *reason)
{
    uint64_t n = 0;

    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (client_of(at)->subscriber.n_listening > 0 && !at->failed) {
            session_kill(at);
            n++;
        }
    }
    if (n > 0) {
        s->stats.n_subscribers_closed += n;
        node_io_event(&s->io, EVENT_WARN,
                      "subscribers_closed count=%llu reason=%s",
                      (unsigned long long)n, reason);
    }
}

void publish_close(struct core *s)
{
    buffer_close(&s->clients->publisher.channel);
    pubsub_history_reset(&s->clients->publisher.history, false, 0);
}
