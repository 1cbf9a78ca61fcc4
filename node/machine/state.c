/* The states of the replicated state machine, and the access to its store that
 * each allows. */
#include <assert.h>

#include "node/command/notify.h"
#include "node/machine/private.h"
#include "node/store/collection.h"

/* The states that may follow each state. */
#define TO(state) (1U << MACHINE_##state)
static const unsigned successors[] = {
    [MACHINE_COMMITTED] = TO(APPLYING) | TO(TRIAL) | TO(READING) | TO(LOADING),
    /* APPLYING changes to LOADING when an entry is abandoned for a snapshot,
     * which replaces the changes of that entry. */
    [MACHINE_APPLYING] = TO(COMMITTED) | TO(LOADING),
    [MACHINE_TRIAL] = TO(COMMITTED),
    [MACHINE_READING] = TO(COMMITTED),
    [MACHINE_LOADING] = TO(COMMITTED),
};
#undef TO

void machine_set_state(struct machine *m, enum machine_state to)
{
    assert((successors[m->state] & (1U << to)) != 0);
    assert(!m->work.is_running);
    m->state = to;
}

enum machine_state machine_state(const struct machine *m)
{
    return m->state;
}

static bool may_use_store(const struct machine *m)
{
    return m->state == MACHINE_COMMITTED || m->work.is_running;
}

struct store *machine_store(struct machine *m)
{
    assert(may_use_store(m));
    return m->store;
}

uint64_t machine_clock(const struct machine *m)
{
    return m->clock_ms;
}

uint64_t machine_next_expiry(const struct machine *m)
{
    return m->state == MACHINE_COMMITTED ? store_next_expiry(m->store)
                                         : m->committed.next_expiry_ms;
}

void machine_get_stats(const struct machine *m, struct store_stats *out)
{
    /* Running work must not call this: m->committed is not updated for an entry
     * that cannot pause. */
    assert(!m->work.is_running);
    if (m->state == MACHINE_COMMITTED) {
        store_get_stats(m->store, out);
    } else {
        *out = m->committed;
    }
}

void machine_get_size(const struct machine *m, struct store_size *out)
{
    if (may_use_store(m)) {
        store_get_size(m->store, out);
    } else {
        *out = m->committed.size;
    }
}

uint64_t machine_allocated_bytes(const struct machine *m)
{
    return m->state == MACHINE_LOADING ? 0 : store_memory(m->store);
}

struct store_item *machine_find_user(struct machine *m, struct bytes name)
{
    return store_get(m->store, STORE_USERS, name);
}

unsigned machine_notify_flags(struct machine *m)
{
    return notify_setting(m->store);
}

struct machine_estimate machine_estimate(struct machine *m, unsigned db,
                                         struct bytes key)
{
    const struct store_item *item = store_get(m->store, db, key);
    struct collection c;

    if (item == NULL || store_item_type(item) == STORE_STRING) {
        return (struct machine_estimate){
            .bytes = item != NULL ? store_item_value(item).size : 0};
    }
    collection_open(&c, m->store, db, key, store_item_kind(item), item);
    return (struct machine_estimate){true, c.count, collection_bytes(&c),
                                     collection_element_max(&c)};
}

struct store_largest machine_estimate_largest(const struct machine *m)
{
    return store_get_largest(m->store);
}
