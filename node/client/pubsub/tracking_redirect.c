/* CLIENT TRACKING with REDIRECT: the invalidations of one client, the "source",
 * go to another, the "target". */
#include "node/client/pubsub/tracking_redirect.h"

#include <inttypes.h>

#include "node/client/client.h"
#include "node/resp/resp.h"

static struct tracking_redirect *redirect_of(const struct session *session)
{
    return &client_of(session)->redirect;
}

/* A connection lingers for a while after its last reply. */
static bool is_closing(const struct session *session)
{
    return session->failed || session->ending || session->runs_no_more;
}

static struct session *find_direct(struct core *s, int64_t id)
{
    core_charge_work(s, COMMAND_VISIT_STEPS * s->stats.n_sessions);
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (client_id(at) == (uint64_t)id && at->relay == NULL &&
            at->gateway_link == NULL && !is_closing(at)) {
            return at;
        }
    }
    return NULL;
}

bool tracking_redirect_find(struct session *source, uint32_t argc,
                            const struct bytes *argv, struct session **out,
                            struct buffer *reply)
{
    uint32_t at = tracking_find_redirect(argc, argv);
    int64_t id;

    *out = NULL;
    if (at == 0 || !tracking_parse_id(argv[at], &id)) {
        return true; /* tracking_mode_set checks the syntax */
    }
    if (source->relay == NULL) {
        *out = find_direct(source->core, id);
    }
    /* A gateway puts TRACKING_KNOWN_MARK before the id if the target is one of
     * its own clients. */
    if (*out == NULL && (source->relay == NULL || id <= 0 ||
                         argv[at].data[0] != TRACKING_KNOWN_MARK)) {
        resp_error(reply, TRACKING_NO_TARGET);
        return false;
    }
    return true;
}

void tracking_redirect_set(struct session *source, struct session *to)
{
    struct tracking_redirect *t = redirect_of(source);

    if (t->to != NULL) {
        list_remove(&redirect_of(t->to)->sources, &t->link);
    }
    t->to = to;
    if (to != NULL) {
        list_append(&redirect_of(to)->sources, &t->link);
    }
}

/* RESP2 has no way to report a broken redirection. */
static void close_if_resp2(struct session *source)
{
    if (!source->resp3) {
        session_set_ending(source);
        session_mark_dirty(source);
    }
}

bool tracking_redirect_send(struct session *source, struct bytes messages)
{
    struct session *to = redirect_of(source)->to;

    if (to != NULL && is_closing(to)) {
        tracking_redirect_close(to);
        to = NULL;
    }
    if (to == NULL) {
        close_if_resp2(source);
        if (source->resp3 && !source->failed) {
            buffer_printf(&source->output, TRACKING_BROKEN_MESSAGE,
                          client_of(source)->tracker.mode.redirect);
            session_output_added(source);
        }
    } else if (publish_is_slow(to)) {
        publish_disconnect(to, "slow");
    } else if (!to->resp3 && !client_is_subscriber(to)) {
        redirect_of(to)->has_missed = true;
    } else {
        tracking_put_redirected(&to->output, to->resp3, messages);
        session_output_added(to);
    }
    return to != NULL;
}

void tracking_redirect_subscribed(struct session *session, struct buffer *reply)
{
    if (redirect_of(session)->has_missed && client_is_subscriber(session)) {
        redirect_of(session)->has_missed = false;
        tracking_put_redirected(reply, session->resp3,
                                bytes_of(TRACKING_DROP_ALL));
    }
}

void tracking_redirect_close(struct session *session)
{
    const struct list *sources = &redirect_of(session)->sources;

    while (!list_is_empty(sources)) {
        struct client *c =
            LIST_ITEM(sources->first, struct client, redirect.link);

        tracking_redirect_set(&c->session, NULL);
        close_if_resp2(&c->session);
    }
}
