/* What clients of Redis Sentinel expect besides the replies of
 * node/report/sentinel.c.
 *
 * SENTINEL waits for a leader, at most SENTINEL_WAIT_MS: clients that ask right
 * after a failure then need not ask again.
 *
 * The message of +switch-master is
 * "<name> <old host> <old port> <new host> <new port>". */
#include "node/admin/sentinel.h"

#include "node/admin/admin.h"
#include "node/client/pubsub.h"

struct sentinel {
    struct operation operation;
    uint64_t deadline_ms;
};

static struct sentinel *sentinel_of(struct operation *o)
{
    return (struct sentinel *)o;
}

static void sentinel_poll(struct operation *o)
{
    struct request *r = o->request;
    struct core *s = r->core;
    if (replica_leader(s->replica) == 0 && !s->drained &&
        core_now_ms(s) < sentinel_of(o)->deadline_ms) {
        operation_due(o, sentinel_of(o)->deadline_ms);
        return;
    }
    s->local(s->local_ctx, r->command, r->resp3,
             r->session != NULL && r->session->external, r->argc, r->argv,
             &r->reply);
    operation_done(o);
}

static void sentinel_begin(struct request *r)
{
    struct operation *o;
    o = operation_new(r, sizeof(struct sentinel), sentinel_poll, NULL);
    if (o == NULL) {
        return;
    }
    sentinel_of(o)->deadline_ms = core_now_ms(r->core) + SENTINEL_WAIT_MS;
    sentinel_poll(o);
}

const struct handler sentinel_handler = {.begin = sentinel_begin};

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
        pubsub_publish(s, external, (const char *)buffer_data(&message));
    }
    buffer_close(&message);
    return true;
}

void sentinel_leader_changed(struct core *s)
{
    struct sentinel_state *state = &s->admin->sentinel;
    uint64_t leader = s->replica != NULL ? replica_leader(s->replica) : 0;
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
