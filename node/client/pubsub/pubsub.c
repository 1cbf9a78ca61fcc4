#include "node/client/pubsub/pubsub.h"

#include <string.h>

#include "node/client/client.h"
#include "node/command/glob.h"
#include "node/resp/limit.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"
#include "node/session/reply.h"
#include "util/number.h"

enum {
    STEP_BYTES = 256 * 1024, /* of confirmations, after which a step ends */
    /* A name is copied to its channel, to the reply and to each peer. */
    NAME_BYTE_STEPS = 4
};

/* ---- subscribing ---- */

/* Count and write the confirmation of one (un)subscription, with the number of
 * subscriptions that remain. `left` of the present ones are about to end, and
 * are subtracted. If name.data is NULL, the channel is written as null. */
static void put_change(struct request *r, struct bytes name, uint64_t left)
{
    const struct subscriber *own = &client_of(r->session)->subscriber;
    uint64_t n = channels_kind(r->command) == CHANNEL_SHARD
                     ? own->n[CHANNEL_SHARD]
                     : own->n[CHANNEL_PLAIN] + own->n[CHANNEL_PATTERN];
    char what[COMMAND_NAME_MAX];

    (void)command_name_lower(r->command->name, what);
    publish_put_head(r->session, 3, &r->reply);
    resp_text(&r->reply, what);
    if (name.data != NULL) {
        resp_bulk(&r->reply, name.data, name.size);
    } else if (r->resp3) {
        buffer_printf(&r->reply, "_\r\n");
    } else {
        resp_null(&r->reply);
    }
    resp_integer(&r->reply, (int64_t)(n - left));
    core_charge_work(r->core, (uint64_t)4 * SERVICE_ARGUMENT_STEPS +
                                  NAME_BYTE_STEPS * name.size);
    client_of(r->session)->pubsub.n_changed++;
}

/* Whether a step that has handled n names takes another. */
static bool step_continues(const struct request *r, uint32_t n)
{
    return n < CHANNEL_STEP && buffer_size(&r->reply) < STEP_BYTES;
}

static bool is_for_sentinel(const struct request *r)
{
    const struct rights *rights = access_rights(r->session);

    return r->session->face == FACE_SENTINEL ||
           channels_are_for_sentinel(r->command, r->argc, r->argv,
                                     rights == NULL ||
                                         rights->channels.size > 0);
}

/* The next three functions each run one step, starting at argv[first] where
 * given. They return true if the command is complete. */
static bool subscribe(struct request *r, uint32_t first)
{
    enum channel_kind kind = channels_kind(r->command);
    bool for_sentinel = is_for_sentinel(r);
    uint32_t i = first;

    if (first == 1 &&
        !channel_reserve(r->session, kind, r->argc - 1, r->argv + 1)) {
        resp_error(&r->reply, "BUSY too many subscriptions in this node; "
                              "retry" LIMIT_SUFFIX_CLIENTS);
        return true;
    }
    for (; i < r->argc && step_continues(r, i - first); i++) {
        if (!channel_subscribe(r->session, kind, r->argv[i], for_sentinel)) {
            /* An error would claim that the command has changed nothing. */
            publish_disconnect(r->session, "memory");
            return true;
        }
        put_change(r, r->argv[i], 0);
    }
    return i == r->argc;
}

static bool unsubscribe(struct request *r, uint32_t first)
{
    uint32_t i = first;

    for (; i < r->argc && step_continues(r, i - first); i++) {
        struct subscription *s = channel_subscription(
            r->session, channels_kind(r->command), r->argv[i]);
        if (s != NULL) {
            channel_unsubscribe(s);
        }
        put_change(r, r->argv[i], 0);
    }
    return i == r->argc;
}

static bool unsubscribe_all(struct request *r)
{
    struct list_link *next =
        client_of(r->session)
            ->subscriber.subscriptions[channels_kind(r->command)]
            .first;

    if (next == NULL) {
        put_change(r, (struct bytes){NULL, 0}, 0);
    }
    for (unsigned n = 0; next != NULL && step_continues(r, n); n++) {
        struct subscription *s =
            LIST_ITEM(next, struct subscription, session_link);
        next = next->next;
        put_change(r, s->channel->name, 1);
        channel_unsubscribe(s);
    }
    return next == NULL;
}

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    session_submit_exclusive(session, command, REQUEST_LATER, &pubsub_handler,
                             argc, argv);
}

bool pubsub_must_catch_up(const struct session *session)
{
    return session->relay != NULL &&
           client_of(session)->subscriber.n_listening > 0;
}

static void begin(struct request *r)
{
    if (channels_subscribes(r->command) ? !is_for_sentinel(r)
                                        : pubsub_must_catch_up(r->session)) {
        request_await_read_barrier(r);
    } else {
        request_skip_barrier(r);
    }
}

/* Run one step of an (un)subscribe command. If more steps follow, pass on the
 * confirmations so far, so that each precedes the first message on its
 * channel. */
static bool confirmed(struct request *r)
{
    struct session *session = r->session;
    struct pubsub_progress *own = &client_of(session)->pubsub;
    uint32_t first = 1 + own->n_changed;

    if (own->n_changed > 0) {
        if (!session_has_space(session)) {
            return false;
        }
        /* Resizing a large hash table may block the loop. */
        replica_expect_stall(r->core->replica);
    }
    if (channels_subscribes(r->command) ? subscribe(r, first)
        : r->argc > 1                   ? unsubscribe(r, first)
                                        : unsubscribe_all(r)) {
        own->n_changed = 0;
        channel_end_reservation(session);
        tracking_redirect_subscribed(session, &r->reply);
        publish_count_flush(r->core);
        remote_subscribers_announce(session);
        request_done(r);
        return true;
    }
    if (session->relay != NULL) {
        session->relay->hold_part(session, &r->reply);
    } else {
        buffer_move(&session->output, &r->reply);
        session_output_added(session);
    }
    session_activate(session);
    return false;
}

const struct handler pubsub_handler = {
    .submit = submit,
    .begin = begin,
    .confirmed = confirmed,
    .runs_while_loading = true,
    .pushes = true,
};

static bool continue_reset(struct request *r)
{
    /* Freeing large hash tables may block the loop. */
    replica_expect_stall(r->core->replica);
    core_charge_work(r->core,
                     (uint64_t)CHANNEL_STEP * 4 * SERVICE_ARGUMENT_STEPS);
    if (!channel_unsubscribe_some(r->session)) {
        session_activate(r->session);
        return false;
    }
    client_of(r->session)->pubsub.is_resetting = false;
    request_done(r);
    return true;
}

/* Removes the remaining subscriptions for RESET, in steps. Its request writes
 * no reply; the reply to RESET is queued after it. */
static const struct handler reset_handler = {
    .begin = request_skip_barrier,
    .confirmed = continue_reset,
    .runs_while_loading = true,
    .runs_during_long_work = true,
    .is_silent = true,
};

void pubsub_reset(struct session *session)
{
    if (!client_is_subscriber(session)) {
        return;
    }
    if (!channel_unsubscribe_some(session)) {
        client_of(session)->pubsub.is_resetting = true;
        session_submit_exclusive(session, command_by_code(COMMAND_CODE_RESET),
                                 REQUEST_LATER, &reset_handler, 0, NULL);
    }
    remote_subscribers_announce(session);
}

bool session_subscribed(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    char name[COMMAND_FULL_NAME_MAX];

    if (subscriber_count(&client_of(session)->subscriber) == 0 ||
        session->resp3) {
        return false;
    }
    switch (command->code) {
    case COMMAND_CODE_SUBSCRIBE:
    case COMMAND_CODE_PSUBSCRIBE:
    case COMMAND_CODE_SSUBSCRIBE:
    case COMMAND_CODE_UNSUBSCRIBE:
    case COMMAND_CODE_PUNSUBSCRIBE:
    case COMMAND_CODE_SUNSUBSCRIBE:
    case COMMAND_CODE_QUIT:
    case COMMAND_CODE_RESET:
        return false;
    case COMMAND_CODE_PING:
        resp_array(reply, 2);
        resp_text(reply, "pong");
        resp_bulk(reply, argc > 1 ? argv[1].data : NULL,
                  argc > 1 ? argv[1].size : 0);
        return true;
    default:
        resp_errorf(reply,
                    "ERR Can't execute '%s': only (P|S)SUBSCRIBE / "
                    "(P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in "
                    "this context",
                    command_called_name(command, argc, argv, name));
        return true;
    }
}

bool pubsub_is_allowed(const struct session *session)
{
    const struct rights *rights = access_rights(session);
    const struct subscriber *own = &client_of(session)->subscriber;

    for (unsigned kind = 0; rights != NULL && kind < CHANNEL_KINDS; kind++) {
        LIST_FOR_EACH (struct subscription, s, &own->subscriptions[kind],
                       session_link) {
            uint64_t n_steps = 0;
            if (!s->is_for_sentinel &&
                !rights_allow_channel(rights, s->channel->name,
                                      kind == CHANNEL_PATTERN, &n_steps)) {
                return false;
            }
        }
    }
    return true;
}

/* ---- PUBSUB ---- */

struct listing {
    const struct bytes *pattern; /* NULL: all names match */
    struct buffer *names;        /* NULL: they are only counted */
    uint64_t n, n_steps;
};

/* False: the work exceeds its limit. */
static bool visit(struct listing *l, struct bytes name, bool is_listed)
{
    is_listed =
        is_listed && (l->pattern == NULL ||
                      glob_match(*l->pattern, name, false, &l->n_steps));
    if (is_listed && l->names != NULL) {
        resp_bulk(l->names, name.data, name.size);
        l->n_steps += name.size;
    }
    l->n += is_listed;
    l->n_steps += COMMAND_VISIT_STEPS;
    return l->n_steps <= PUBSUB_LIST_STEPS_MAX;
}

/* Visit the channels that only the shared clients of other nodes have. */
static void visit_peers(const struct session *session, enum channel_kind kind,
                        struct listing *l)
{
    const struct core *s = session->core;

    if (!scope_covers_peers(session)) {
        return;
    }
    LIST_FOR_EACH (struct remote_channel, c, &s->clients->remote.by_kind[kind],
                   kind_link) {
        const struct channel *own =
            channel_find(&s->clients->channels, kind, c->name);

        if (!visit(l, c->name,
                   (own == NULL || own->n == 0) &&
                       remote_subscribers_is_first_shared(s, c))) {
            return;
        }
    }
}

/* Reply with the channels that have subscribers and match the pattern, or with
 * all of them if pattern is NULL. */
static void list_channels(const struct session *session, enum channel_kind kind,
                          const struct bytes *pattern, struct buffer *reply)
{
    struct core *s = session->core;
    struct buffer names = {0};
    struct listing l = {pattern, &names, 0, 0};

    LIST_FOR_EACH (struct channel, c, &s->clients->channels.by_kind[kind],
                   kind_link) {
        if (!visit(&l, c->name, c->n > 0)) {
            break;
        }
    }
    visit_peers(session, kind, &l);
    core_charge_work(s, number_min(l.n_steps, PUBSUB_LIST_STEPS_MAX));
    if (l.n_steps > PUBSUB_LIST_STEPS_MAX) {
        resp_error(reply, PUBSUB_ERROR_TOO_MANY);
    } else {
        resp_array(reply, l.n);
        buffer_move(reply, &names);
    }
    buffer_close(&names);
}

static void count_patterns(const struct session *session, struct buffer *reply)
{
    struct listing l = {
        .n = session->core->clients->channels.n[CHANNEL_PATTERN]};

    visit_peers(session, CHANNEL_PATTERN, &l);
    core_charge_work(session->core, l.n_steps);
    resp_integer(reply, (int64_t)l.n);
}

static void count_subscribers(const struct session *session,
                              enum channel_kind kind, uint32_t n,
                              const struct bytes *names, struct buffer *reply)
{
    const struct core *s = session->core;

    resp_array(reply, (size_t)2 * n);
    for (uint32_t i = 0; i < n; i++) {
        const struct channel *c =
            channel_find(&s->clients->channels, kind, names[i]);
        uint64_t n_others =
            scope_covers_peers(session)
                ? remote_subscribers_count(s, kind, names[i]).n_shared
                : 0;

        resp_bulk(reply, names[i].data, names[i].size);
        resp_integer(reply, (int64_t)((c != NULL ? c->n : 0) + n_others));
    }
}

static void help(struct buffer *reply)
{
    static const char *const lines[] = {
        "PUBSUB <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CHANNELS [<pattern>]",
        "    List the channels that have subscribers.",
        "NUMPAT",
        "    Return the number of patterns that have some.",
        "NUMSUB [<channel> ...]",
        "    Count the subscribers of channels.",
        "SHARDCHANNELS [<pattern>]",
        "    As CHANNELS, for SSUBSCRIBE.",
        "SHARDNUMSUB [<shardchannel> ...]",
        "    As NUMSUB, for SSUBSCRIBE.",
        "HELP",
        "    Prints this help.",
    };

    resp_lines(reply, lines, sizeof lines / sizeof *lines);
}

void pubsub_describe(const struct session *session, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    const struct bytes *pattern = argc > 2 ? &argv[2] : NULL;

    if (command_is(argv[1], "CHANNELS")) {
        list_channels(session, CHANNEL_PLAIN, pattern, reply);
    } else if (command_is(argv[1], "SHARDCHANNELS")) {
        list_channels(session, CHANNEL_SHARD, pattern, reply);
    } else if (command_is(argv[1], "NUMSUB")) {
        count_subscribers(session, CHANNEL_PLAIN, argc - 2, argv + 2, reply);
    } else if (command_is(argv[1], "SHARDNUMSUB")) {
        count_subscribers(session, CHANNEL_SHARD, argc - 2, argv + 2, reply);
    } else if (command_is(argv[1], "NUMPAT")) {
        count_patterns(session, reply);
    } else {
        help(reply);
    }
}
