/* What clients of Redis Sentinel expect besides the replies of
 * node/report/sentinel.c.
 *
 * SENTINEL waits for a leader, until SENTINEL_WAIT_MS after this node has lost
 * it: clients that ask right after a failure then need not ask again. A node
 * that stays cut off answers at once, so that they ask another. So does a
 * leader that has stepped down in its own term, because no majority has
 * answered it.
 *
 * The message of +switch-master is
 * "<name> <old host> <old port> <new host> <new port>". */
#include "node/admin/sentinel.h"

#include "node/admin/admin.h"
#include "node/client/publish.h"
#include "node/command/channels.h"
#include "node/session/reply.h"

static void sentinel_poll(struct operation *o)
{
    struct request *r = o->request;
    struct core *s = r->core;
    uint64_t until_ms = s->admin->sentinel.wait_until_ms;
    if (replica_leader(s->replica) == 0 && !s->drained &&
        core_now_ms(s) < until_ms) {
        operation_due(o, until_ms);
        return;
    }
    session_run_local(r, &r->reply);
    operation_done(o);
}

static void note_leader(struct core *s)
{
    struct sentinel_state *state = &s->admin->sentinel;
    uint64_t term = s->replica != NULL ? replica_term(s->replica) : 0;
    if (s->replica != NULL && replica_leader(s->replica) != 0) {
        state->wait_until_ms = 0;
        state->led_term = replica_is_leader(s->replica) ? term : 0;
    } else if (state->wait_until_ms == 0) {
        bool is_cut_off = term != 0 && term == state->led_term;
        state->wait_until_ms =
            core_now_ms(s) + (is_cut_off ? 0 : SENTINEL_WAIT_MS);
    }
}

static void sentinel_begin(struct request *r)
{
    struct operation *o;
    note_leader(r->core);
    o = operation_new(r, sizeof *o, sentinel_poll, NULL);
    if (o == NULL) {
        return;
    }
    sentinel_poll(o);
}

const struct handler sentinel_handler = {.begin = sentinel_begin,
                                         .passes_work = true};

/* Record the address of the leader in *known, and publish the change. False:
 * the address is not known yet. */
static bool switch_master(struct core *s, uint64_t leader, bool external,
                          struct address *known)
{
    struct address old = *known, new;
    struct buffer message;
    if (address_parse(s->options.client_address(s->local_ctx, leader, external),
                      &new, NULL) != 0) {
        return false;
    }
    *known = new;
    if (old.host[0] == '\0') {
        return true; /* the first leader that this node knows */
    }
    buffer_init(&message);
    buffer_printf(&message, "%s %s %s %s %s", s->options.cluster_name, old.host,
                  old.port, new.host, new.port);
    buffer_append(&message, "", 1);
    if (!message.failed) {
        publish_event(s, (struct audience){.external = external},
                      CHANNELS_SWITCH_MASTER,
                      (const char *)buffer_data(&message));
    }
    buffer_close(&message);
    return true;
}

void sentinel_leader_changed(struct core *s)
{
    struct sentinel_state *state = &s->admin->sentinel;
    uint64_t leader = s->replica != NULL ? replica_leader(s->replica) : 0;
    note_leader(s);
    if (leader == 0 || leader == state->leader_id ||
        s->options.client_address == NULL) {
        return;
    }
    /* Otherwise the next event tries again. */
    if (switch_master(s, leader, false, &state->address)) {
        state->leader_id = leader;
        (void)switch_master(s, leader, true, &state->external);
    }
}
