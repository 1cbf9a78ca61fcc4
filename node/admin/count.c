/* CLUSTER COUNTKEYSINSLOT: visits all keys, COUNT_SLICE_KEYS per poll.
 *
 * There is no index of keys by slot: nothing else needs one, and every write
 * would have to update it. A poll continues after the last key of the previous
 * one, and the polls of all clients share the step budget of a loop iteration.
 * The count has the guarantees of SCAN: keys that exist throughout are counted
 * once, and keys added or deleted during the count may be included. Expired
 * keys are counted until they are deleted. */
#include "node/admin/count.h"

#include "node/admin/sentinel.h"
#include "node/client/commands/local.h"
#include "node/command/key_slot.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/session/core.h"
#include "node/session/queue.h"

enum { COUNT_SLICE_KEYS = 32 * 1024 }; /* keys visited per poll */

struct count {
    struct operation operation;
    unsigned slot;
    int64_t n;
    struct store_item *last; /* last visited, a reference; or NULL */
};

static struct count *count_of(struct operation *o)
{
    return (struct count *)o;
}

struct slice {
    struct count *count;
    struct store_item *last; /* borrowed; NULL: none visited */
    unsigned n_visited;
    bool more;
};

static bool count_key(void *ctx, struct store_item *item)
{
    struct slice *slice = ctx;
    struct count *c = slice->count;
    if (slice->n_visited == COUNT_SLICE_KEYS) {
        slice->more = true;
        return false;
    }
    slice->n_visited++;
    slice->last = item;
    c->n += key_slot(store_item_key(item)) == c->slot;
    return true;
}

static void count_cleanup(struct operation *o)
{
    if (count_of(o)->last != NULL) {
        store_item_unref(count_of(o)->last);
        count_of(o)->last = NULL;
    }
}

static void count_poll(struct operation *o)
{
    struct core *s = o->request->core;
    struct count *c = count_of(o);
    struct slice slice = {c, NULL, 0, false};
    struct bytes after = {NULL, 0};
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
    if (c->last != NULL) {
        after = store_item_key(c->last);
    }
    store_visit(machine_store(s->machine), o->request->db, after, count_key,
                &slice);
    core_charge_work(s, (uint64_t)slice.n_visited * COMMAND_VISIT_STEPS);
    if (slice.more) {
        store_item_ref(slice.last);
        count_cleanup(o);
        c->last = slice.last;
        operation_due(o, core_now_ms(s));
        return;
    }
    resp_integer(&o->request->reply, c->n);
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
    } else if ((o = operation_new(r, sizeof(struct count), count_poll,
                                  count_cleanup)) != NULL) {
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
