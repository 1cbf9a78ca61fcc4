/* Finds out whether the latest log entries may have written a key that a
 * request depends on; see touched.h. */
#include "node/leader/private.h"

#include <stdlib.h>
#include <string.h>

#include "util/block.h"
#include "util/checksum.h"
#include "util/number.h"

enum {
    N_HASHES = 16384,
    /* At most this much of the log is read for one transaction, which takes a
     * few ms. */
    ENTRIES_MAX = 4096,
    BYTES_MAX = 1024 * 1024
};

struct reading {
    uint64_t *all, *by_hash; /* of the log, or of the queue */
    uint64_t index;          /* of the entry */
    uint64_t bytes;          /* of the entries so far */
};

static uint64_t *index_of(uint64_t *by_hash, struct bytes key)
{
    return &by_hash[checksum(key.data, key.size, 0) % N_HASHES];
}

/* proposal_visit_cb. The writes that do not name their keys are FLUSHALL,
 * FLUSHDB, SWAPDB and IMPORT, which all have the flag COMMAND_NO_TRIAL. Here
 * that flag only serves to recognize them, and they count as writes of all
 * keys. */
static void record_written_keys(void *ctx, const struct command *c,
                                uint32_t argc, const struct bytes *argv)
{
    const struct reading *r = ctx;
    struct command_keys keys;

    if ((c->flags & COMMAND_WRITE) == 0) {
        return;
    }
    if ((c->flags & COMMAND_NO_TRIAL) != 0) {
        *r->all = number_max(*r->all, r->index);
    }
    keys = command_effects(c, argc, argv).keys;
    for (uint32_t i = 0; i < keys.n; i++) {
        uint64_t *index = index_of(r->by_hash, argv[command_key_at(&keys, i)]);
        uint8_t access = i == 0 ? keys.first_access : keys.other_access;

        /* The source of a copy stays as it is. */
        if (access != COMMAND_ACCESS_READ ||
            (c->flags & (COMMAND_BUILDS | COMMAND_COPIES)) == 0) {
            *index = number_max(*index, r->index);
        }
    }
}

static void read_entry(struct leader *l, struct reading *r, uint64_t index)
{
    uint64_t size = replica_entry_bytes(l->replica, index);
    struct proposal p;
    void *block;

    if (r->bytes + size > BYTES_MAX ||
        replica_get_command(l->replica, index, &p, &block) != 0) {
        l->touched.all = number_max(l->touched.all, index);
        return;
    }
    r->index = index;
    r->bytes += size;
    proposal_visit(&p, record_written_keys, r);
    proposal_clear(&p);
    block_unref(block);
}

/* Cover the entries after `after`, through `last`. False: out of memory. */
static bool read_entries(struct leader *l, uint64_t after, uint64_t last)
{
    struct touched *t = &l->touched;
    struct reading r = {.all = &t->all};

    if (t->by_hash == NULL &&
        (t->by_hash = calloc(N_HASHES, 2 * sizeof *t->by_hash)) == NULL) {
        return false;
    }
    r.by_hash = t->by_hash;
    t->queued_by_hash = t->by_hash + N_HASHES;
    if (t->term != replica_term(l->replica)) {
        /* writes.n_taken counts from 0 again. */
        memset(t->queued_by_hash, 0, N_HASHES * sizeof *t->queued_by_hash);
        t->all_queued = 0;
    }
    if (t->term != replica_term(l->replica) || t->last < after) {
        t->term = replica_term(l->replica);
        t->after = t->last = after;
    }
    while (t->last < last) {
        read_entry(l, &r, ++t->last);
    }
    while (t->after > after) {
        read_entry(l, &r, t->after--);
    }
    return true;
}

bool leader_has_same_keys(struct leader *l, struct bytes payload,
                          uint64_t index)
{
    uint64_t last = replica_visible(l->replica);
    struct transaction_watch watch;
    struct byte_reader watches;
    struct proposal p;
    bool is_same;

    /* Until then, this node may not know what earlier leaders have committed.
     */
    if (replica_applied_term(l->replica) != replica_term(l->replica)) {
        return false;
    }
    if (index >= last) {
        return true;
    }
    if (last - index > ENTRIES_MAX || !read_entries(l, index, last) ||
        proposal_decode(payload.data, payload.size, &p) != 0) {
        return false;
    }
    watches =
        byte_reader(p.transaction.watches.data, p.transaction.watches.size);
    is_same = l->touched.all <= index;
    while (is_same && transaction_next_watch(&watches, &watch)) {
        is_same = *index_of(l->touched.by_hash, watch.key) <= index;
    }
    proposal_clear(&p);
    return is_same;
}

bool touched_read_unapplied(struct leader *l)
{
    struct touched *t = &l->touched;
    uint64_t applied = replica_applied(l->replica);
    uint64_t last = replica_last_index(l->replica);
    struct reading queue = {.all = &t->all_queued,
                            .index = l->writes.n_taken + l->writes.n};

    /* A staged write is neither in the queue nor in the log. */
    if (replica_n_staged(l->replica) > 0 || last - applied > ENTRIES_MAX ||
        !read_entries(l, applied, last)) {
        return false;
    }
    queue.by_hash = t->queued_by_hash;
    return writes_read_new(l, record_written_keys, &queue) &&
           t->all <= applied && t->all_queued <= l->writes.n_taken;
}

bool touched_is_unapplied(const struct leader *l, struct bytes key)
{
    const struct touched *t = &l->touched;

    return *index_of(t->by_hash, key) > replica_applied(l->replica) ||
           *index_of(t->queued_by_hash, key) > l->writes.n_taken;
}

void touched_close(struct leader *l)
{
    free(l->touched.by_hash);
}
