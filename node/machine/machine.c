/*
 * Creates and frees the replicated state machine, and replaces its store when a
 * snapshot is loaded.
 */
#include <assert.h>
#include <stdlib.h>

#include "node/machine/private.h"
#include "util/err.h"
#include "node/machine/oom.h"

int machine_new(const struct machine_host *host, struct machine **out)
{
    struct machine *m = calloc(1, sizeof *m);

    if (m == NULL) {
        return ERR_NOMEM;
    }
    m->host = *host;
    m->state = MACHINE_LOADING;
    m->window.n = m->window.n_last = MACHINE_WINDOW_MAX;
    buffer_init(&m->entry.reply);
    m->work.fiber = fiber_new(MACHINE_STACK_BYTES);
    if (m->work.fiber == NULL || store_new(&m->store) != 0) {
        machine_free(m);
        return ERR_NOMEM;
    }
    *out = m;
    return 0;
}

void machine_free(struct machine *m)
{
    if (m == NULL) {
        return;
    }
    work_stop(m);
    fiber_free(m->work.fiber);
    if (m->store != NULL) {
        store_free(m->store);
    }
    buffer_close(&m->entry.reply);
    free(m);
}

void machine_on_touch(struct machine *m, store_touch_cb cb, void *ctx)
{
    m->touch = cb;
    m->touch_ctx = ctx;
    store_on_touch(m->store, cb, ctx);
}

void machine_set_space(struct machine *m, const struct machine_space *space)
{
    m->space = *space;
}

/* Whether the snapshot that is being written holds more than a quarter of a
 * step in old versions of keys, and the process has fewer than n_steps of
 * memory left. */
static bool snapshot_leaves_less(const struct machine *m, uint64_t held_bytes,
                                 unsigned n_steps)
{
    const struct machine_space *s = &m->space;

    return s->allocated_max > 0 && held_bytes > s->step_bytes / 4 &&
           machine_allocated_bytes(m) + n_steps * s->step_bytes >
               s->allocated_max;
}

/* Whether the snapshot must ignore its rate limit, to free its memory
 * sooner. */
bool machine_hurries_snapshot(const struct machine *m, uint64_t held_bytes)
{
    return snapshot_leaves_less(m, held_bytes, 2 * OOM_STEPS);
}

/* Whether the next entry must wait for the snapshot. */
bool machine_awaits_snapshot(const struct machine *m, uint64_t held_bytes)
{
    return snapshot_leaves_less(m, held_bytes, 1);
}

bool machine_defragment(struct machine *m)
{
    enum {
        STEP_ITEMS = 256,
        SLOW_US = 1000,
        URGENT_US = 2000,
        SHORT_US = 5000
    };
    uint64_t fitting = m->space.fitting_bytes;
    bool is_short =
        fitting > 0 && machine_allocated_bytes(m) > fitting - fitting / 32;
    enum defrag_need need = defrag_check(&m->defrag, is_short);
    uint64_t end_us;

    if (need == DEFRAG_NONE) {
        return false;
    }
    end_us = m->host.now_us(m->host.ctx) + (need != DEFRAG_URGENT ? SLOW_US
                                            : is_short            ? SHORT_US
                                                                  : URGENT_US);
    while (defrag_step(&m->defrag, machine_store(m), STEP_ITEMS) &&
           m->host.now_us(m->host.ctx) < end_us) {
    }
    return true;
}

/* store_visit_cb. If memory runs out, free the copy and set it to NULL. */
static bool copy_user(void *ctx, struct store_item *user)
{
    struct store **to = ctx;

    if (store_copy(*to, STORE_USERS, store_item_key(user), user, 0) != 0) {
        store_free(*to);
        *to = NULL;
    }
    return *to != NULL;
}

/* Keep a copy of the users, so that clients can log in during the load. */
int machine_unload(struct machine *m, struct store **out)
{
    struct store *users = NULL;

    assert(m->state != MACHINE_LOADING);
    if (store_new(&users) == 0) {
        store_visit(m->store, STORE_USERS, (struct bytes){NULL, 0}, copy_user,
                    &users);
    }
    if (users == NULL) {
        return ERR_NOMEM;
    }
    /* Do not report single changed keys: a snapshot aborts every WATCH
     * anyway. */
    store_on_touch(m->store, NULL, NULL);
    work_stop(m);
    if (m->state == MACHINE_COMMITTED) {
        store_get_stats(m->store, &m->committed);
    }
    machine_set_state(m, MACHINE_LOADING);
    store_on_pace(m->store, NULL, NULL);
    *out = m->store;
    m->store = users;
    return 0;
}

void machine_loaded(struct machine *m, struct store *store, uint64_t clock_ms)
{
    assert(m->state == MACHINE_LOADING);
    machine_set_state(m, MACHINE_COMMITTED);
    store_free(m->store);
    m->store = store;
    store_on_touch(store, m->touch, m->touch_ctx);
    store_on_pace(store, work_pace, m);
    m->clock_ms = clock_ms;
}
