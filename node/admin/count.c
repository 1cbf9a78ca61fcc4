/* CLUSTER COUNTKEYSINSLOT. If the store has no counts, each poll lets it visit
 * COUNT_SLICE_KEYS, within the step budget of a loop iteration. */
#include "node/admin/count.h"

#include "node/admin/sentinel.h"
#include "node/client/commands/local.h"
#include "node/command/key_slot.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/session/core.h"
#include "node/session/queue.h"
#include "node/store/slots.h"

enum { COUNT_SLICE_KEYS = 32 * 1024 }; /* keys visited per poll */

_Static_assert((int)KEY_SLOTS == STORE_SLOTS, "each slot needs a count");

struct count {
    struct operation operation;
    unsigned slot;
};

static struct count *count_of(struct operation *o)
{
    return (struct count *)o;
}

static void count_poll(struct operation *o)
{
    struct core *s = o->request->core;
    struct slots_query q = {.slot_of = key_slot,
                            .db = o->request->db,
                            .slot = count_of(o)->slot,
                            .n_visited_max = COUNT_SLICE_KEYS};
    int rc;
    if (replica_is_loading(s->replica)) {
        resp_error(
            &o->request->reply,
            "CLUSTERDOWN this node is loading a snapshot; ask another node");
        operation_done(o);
        return;
    }
    if (core_budget_spent(s) || !machine_is_committed(s->machine)) {
        operation_due(o, core_now_ms(s));
        return;
    }
    rc = slots_count(machine_store(s->machine), &q);
    core_charge_work(s, q.n_visited * COMMAND_VISIT_STEPS);
    if (rc == ERR_BUSY) {
        operation_due(o, core_now_ms(s));
        return;
    }
    if (rc == 0) {
        resp_integer(&o->request->reply, (int64_t)q.n_keys);
    } else {
        resp_error(&o->request->reply, "ERR out of memory");
    }
    operation_done(o);
}

static void count_begin(struct request *r)
{
    struct operation *o;
    int64_t slot;
    if (!number_parse(r->argv[2], &slot)) {
        request_error(r, "ERR value is not an integer or out of range");
    } else if (slot < 0 || slot >= KEY_SLOTS) {
        request_error(r, "ERR Invalid slot");
    } else if ((o = operation_new(r, sizeof(struct count), count_poll, NULL)) !=
               NULL) {
        count_of(o)->slot = (unsigned)slot;
        count_poll(o);
    }
}

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    if (command_is(argv[1], "COUNTKEYSINSLOT")) {
        session_submit_in_line(session, command, REQUEST_LATER, &count_handler,
                               argc, argv);
    } else if (command_is(argv[1], "SLOTS") || command_is(argv[1], "SHARDS")) {
        /* Clients fail on the empty map of an election, or keep it. */
        session_submit_in_line(session, command, REQUEST_LATER,
                               &sentinel_handler, argc, argv);
    } else {
        local_handler.submit(session, command, argc, argv);
    }
}

const struct handler count_handler = {.submit = submit, .begin = count_begin};
