#include "node/service/batch.h"

#include "node/client/client.h"
#include "node/command/category.h"
#include "node/command/rights.h"
#include "node/resp/resp.h"
#include "node/service/link.h"
#include "node/session/queue.h"
#include "node/session/reads.h"

/* One command of a batch. */
struct part {
    struct byte_reader counts;
    uint32_t argc;
    const struct bytes *argv;
};

static struct part before_first(const struct bytes *argv)
{
    return (struct part){byte_reader(argv[0].data, argv[0].size), 1, argv};
}

static bool advance(struct part *p)
{
    p->argv += p->argc;
    p->argc = byte_get_u16(&p->counts);
    return p->argc > 0;
}

bool batch_is_valid(uint32_t argc, const struct bytes *argv)
{
    struct byte_reader r = byte_reader(argv[0].data, argv[0].size);
    uint64_t n = 1;

    for (unsigned i = 0; i < LINK_BATCH_REQUESTS_MAX && byte_left(&r) > 0;
         i++) {
        n += byte_get_u16(&r);
    }
    return !r.failed && byte_left(&r) == 0 && n == argc;
}

/* Near the memory limit, the leader must judge each request alone. The keys of
 * a batch are not tracked. */
static bool takes_batches(const struct session *session)
{
    const struct core *s = session->core;
    const struct client *c = client_of(session);
    const struct stamp *stamp = &session->relay->stamp;
    struct oom_memory memory;

    if (stamp->session == 0 || (stamp->flags & STAMP_BRIEF) != 0 ||
        core_level(s) < LEVEL_5 || !core_can_serve(s) ||
        s->refusal[0] != '\0' || s->clients->pause.until_ms != 0 ||
        !access_is_authenticated(session) || session_first(session) != NULL ||
        c->transaction.queue != NULL || c->watches.n > 0 || c->watches.broken ||
        (session->tracking != NULL &&
         (c->tracker.mode.flags & (TRACKING_OPTIN | TRACKING_YES)) !=
             TRACKING_OPTIN) ||
        (subscriber_count(&c->subscriber) > 0 && !session->resp3)) {
        return false;
    }
    memory = leader_memory(s->leader);
    return !oom_is_near(&memory);
}

/* Adds the work of the check to *cost. */
static bool may_join(struct session *session, const struct command *c,
                     const struct part *p, bool is_in_multi, uint64_t *cost)
{
    const struct rights *rights = access_rights(session);
    struct core *s = session->core;
    struct bytes denied;

    if (rights != NULL) {
        uint64_t n_steps = 0;
        enum rights_result result =
            rights_check(rights, c, p->argc, p->argv, &denied, &n_steps);

        core_spend(s, n_steps);
        *cost += n_steps;
        if (result != RIGHTS_ALLOWED) {
            return false;
        }
    }
    if (c->code == (is_in_multi ? COMMAND_CODE_EXEC : COMMAND_CODE_MULTI)) {
        return true;
    }
    /* Only a PUBLISH that is alone counts the receivers on other nodes. */
    return transaction_may_batch(c) && !command_may_stall(c) &&
           ((c->flags & COMMAND_PUBLISHES) == 0 ||
            !(tally_has_peers(s) || links_await_subscribers(s)));
}

/* Every node runs the reads of a batch, so those that scan a large value, like
 * BITCOUNT, count too. */
static uint64_t cost_of(const struct session *session, const struct command *c,
                        const struct part *p)
{
    struct core *s = session->core;
    uint64_t cost =
        session_command_cost(s, c, p->argc, p->argv, session->db, 0);

    if ((c->flags & COMMAND_READ) != 0 &&
        (c->categories & CATEGORY_FAST) == 0 && c->first_key == 1) {
        struct machine_estimate key =
            machine_estimate(s->machine, session->db, p->argv[1]);

        cost += key.is_collection ? 0 : key.bytes;
    }
    return cost;
}

/* The number of commands that run. They end outside a transaction. */
static unsigned count_parts(struct session *session, const struct bytes *argv)
{
    struct core *s = session->core;
    unsigned n = 0, n_complete = 0;
    bool is_in_multi = false;
    uint64_t cost = 0;

    for (struct part p = before_first(argv); advance(&p);) {
        const struct command *c =
            command_check_form(p.argc, p.argv, &s->scratch);

        if (c == NULL || !may_join(session, c, &p, is_in_multi, &cost)) {
            break;
        }
        cost += cost_of(session, c, &p);
        if (cost > SESSION_OUTPUT_BYTES) {
            break;
        }
        is_in_multi ^= (c->flags & COMMAND_TRANSACTION) != 0;
        n++;
        n_complete = is_in_multi ? n_complete : n;
    }
    buffer_clear(&s->scratch);
    return n_complete;
}

static void add_part(struct session *session, const struct part *p)
{
    const struct command *c = command_find(p->argv[0]);
    struct core *s = session->core;

    session_used(session, c, core_count_command(s));
    core_calls(s, c)->n++;
    if (!list_is_empty(&s->clients->monitors.all)) {
        monitor_show(session, c, p->argc, p->argv);
    }
    session_add_to_batch(session, c, p->argc, p->argv);
}

void batch_submit(struct session *session, const struct bytes *argv)
{
    struct core *s = session->core;
    bool is_taken = takes_batches(session);
    unsigned n = is_taken ? count_parts(session, argv) : 0;

    if (n == 0 || !session_begin_batch(session)) {
        buffer_clear(&s->scratch);
        if (is_taken) {
            resp_array(&s->scratch, 0);
        } else {
            resp_simple(&s->scratch, "DECLINED");
        }
        session_reply_scratch(session);
        return;
    }
    for (struct part p = before_first(argv); n > 0 && advance(&p); n--) {
        add_part(session, &p);
    }
    session_end_batch(session);
}
