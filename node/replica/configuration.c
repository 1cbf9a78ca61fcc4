#include "node/replica/state.h"

#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/block.h"

static int copy_to_block(struct configuration *out, uint64_t index,
                         const void *data, size_t size)
{
    void *block = block_new(size);
    if (block == NULL) {
        return ERR_NOMEM;
    }
    memcpy(block, data, size);
    out->index = index;
    out->block = block;
    out->size = (uint32_t)size;
    return 0;
}

int configuration_logged(struct configurations *c, uint64_t index,
                         const void *data, uint32_t size)
{
    int rv;
    if (array_reserve(&c->later, &c->capacity, c->n_later + 1,
                      sizeof *c->later) != 0) {
        return ERR_NOMEM;
    }
    rv = copy_to_block(&c->later[c->n_later], index, data, size);
    c->n_later += rv == 0;
    return rv;
}

void configuration_truncate(struct configurations *c, uint64_t from)
{
    while (c->n_later > 0 && c->later[c->n_later - 1].index >= from) {
        block_unref(c->later[--c->n_later].block);
    }
}

void configuration_applied(struct configurations *c, uint64_t index)
{
    unsigned n = 0;
    while (n < c->n_later && c->later[n].index <= index) {
        block_unref(c->applied.block);
        c->applied = c->later[n++];
    }
    if (n > 0) {
        c->n_later -= n;
        memmove(c->later, c->later + n, c->n_later * sizeof *c->later);
    }
}

int configuration_restore(struct configurations *c,
                          const struct snapshot_meta *meta)
{
    struct configuration applied;
    int rv = copy_to_block(&applied, meta->configuration_index,
                           meta->configuration, meta->configuration_size);
    if (rv == 0) {
        configuration_truncate(c, 0);
        block_unref(c->applied.block);
        c->applied = applied;
        c->delivered_index = applied.index;
    }
    return rv;
}

void configuration_start(struct configurations *c, uint64_t committed_index)
{
    c->delivered_index = committed_index;
}

const struct configuration *configuration_latest(const struct configurations *c)
{
    return c->n_later > 0 ? &c->later[c->n_later - 1] : &c->applied;
}

void configuration_close(struct configurations *c)
{
    configuration_truncate(c, 0);
    free(c->later);
    block_unref(c->applied.block);
}

static void deliver(struct replica *r, const struct configuration *c)
{
    struct raft_event event;
    memset(&event, 0, sizeof event);
    event.type = RAFT_CONFIGURATION;
    event.configuration.index = c->index;
    if (wire_configuration_decode(c->block, c->size,
                                  &event.configuration.conf) != 0) {
        driver_fatal(r, ERR_CORRUPT, "configuration entry %llu is malformed",
                     (unsigned long long)c->index);
        return;
    }
    node_io_event(&r->io, EVENT_INFO,
                  "configuration_committed index=%llu servers=%u",
                  (unsigned long long)c->index, event.configuration.conf.n);
    driver_step(r, &event);
    last_members_save(r);
}

void configuration_deliver(struct replica *r, uint64_t commit)
{
    struct configurations *c = &r->configurations;
    unsigned i = 0;
    while (i < c->n_later && !r->failed && c->later[i].index <= commit) {
        struct configuration next = c->later[i];
        if (next.index <= c->delivered_index) {
            i++;
            continue;
        }
        c->delivered_index = next.index;
        block_ref(next.block);
        deliver(r, &next);
        block_unref(next.block);
        i = 0; /* the step may have applied some */
    }
}
