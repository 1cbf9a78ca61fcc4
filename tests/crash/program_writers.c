/* Steps of a program whose threads append at the same time and share syncs.
 *
 * In a round, each thread changes one key of its own under WAL_SYNC_ALWAYS. The
 * library chooses their order, which matters only if the log ends within the
 * round; order_last_round then reads it from the log. */
#include "tests/crash/program.h"

#include <errno.h>

enum { WRITERS_MAX = 8 };

static struct writer {
    pthread_t thread;
    struct op *op;
    char *key, *value; /* value NULL: a deletion */
} writers[WRITERS_MAX];
static unsigned n_writers;

static void *writer_main(void *writer)
{
    struct writer *w = writer;
    EXPECT(append_one(w->value == NULL ? WAL_OP_DEL : WAL_OP_SET, w->key,
                      w->value) == 0);
    __atomic_store_n(&w->op->has_returned, true, __ATOMIC_RELEASE);
    return NULL;
}

/* Start the threads; they wait for the disk. */
static void begin_round(unsigned first_key, unsigned n)
{
    uint64_t before = p->last;
    EXPECT(before + n < OPS_MAX);
    n_writers = n;
    for (unsigned i = 0; i < n; i++) {
        struct writer *w = &writers[i];
        unsigned key = first_key + i;
        bool deletes = draw(2) && store.stamps[key] != 0;
        w->op = &world->ops[before + 1 + i];
        *w->op = (struct op){.key = key,
                             .stamp = deletes ? 0 : new_value(p->value_bytes),
                             .round_first = before + 1,
                             .round_last = before + n};
        w->key = strdup(map_key(key));
        w->value = deletes ? NULL : strdup(map_value(w->op->stamp));
    }
    __atomic_store_n(&p->last, before + n, __ATOMIC_RELEASE);
    host_hold_writes();
    for (struct writer *w = writers; w < writers + n; w++) {
        EXPECT(pthread_create(&w->thread, NULL, writer_main, w) == 0);
    }
    host_settle();
}

/* Wait for the appends, and then change the store. */
static void end_round(void)
{
    (void)host_release_writes();
    for (; n_writers > 0; n_writers--) {
        struct writer *w = &writers[n_writers - 1];
        pthread_join(w->thread, NULL);
        store.stamps[w->op->key] = w->op->stamp;
        free(w->key);
        free(w->value);
    }
    EXPECT(wal_durable_seq(wal) == p->last);
    p->durable = p->last;
}

/* While no write has reached the disk, no append may have returned. */
static void before_save(void)
{
    unsigned n_returned = 0;
    for (unsigned i = 0; i < n_writers; i++) {
        n_returned +=
            __atomic_load_n(&writers[i].op->has_returned, __ATOMIC_ACQUIRE);
    }
    if (host_release_writes()) {
        EXPECT(n_returned == 0);
        world->seen.waiting_appends++;
    } else {
        end_round();
    }
}

void step_writers(void)
{
    unsigned n = ONE_OF(2, 3, WRITERS_MAX), n_rounds = ONE_OF(2, 6);
    unsigned first_key = draw(p->n_keys);
    bool saves = draw(3) != 0 && has_snapshots();
    uint64_t policy;
    trace("writers");
    EXPECT(wal_get_option(wal, WAL_OPTION_SYNC_POLICY, &policy) == 0);
    set_option(wal, WAL_OPTION_SYNC_POLICY, WAL_SYNC_ALWAYS);
    for (unsigned i = 0; i < n; i++) {
        EXPECT(try_append(first_key + i, new_value(p->value_bytes)));
    }
    while (n_rounds-- > 0) {
        uint64_t before = p->last, n_syncs = get_stats().sync_ops;
        begin_round(first_key, n);
        if (saves && n_rounds == 0) {
            EXPECT(try_snapshot_at(draw(2) ? before : p->last, before_save));
        }
        if (n_rounds == 1 && draw(2) == 0) { /* the store lacks the round */
            EXPECT(wal_compact_logs(wal, &store, map_keys, map_get) == 0 ||
                   errno == EINVAL);
        }
        end_round();
        world->seen.shared_syncs += get_stats().sync_ops - n_syncs < n;
    }
    set_option(wal, WAL_OPTION_SYNC_POLICY, policy);
    if (saves) {
        draw(2) ? step_compact() : step_idle();
        step_recover();
    }
}

void order_last_round(uint64_t last, bool keeps_returned)
{
    const struct op *next = &world->ops[last + 1];
    struct map found = {.position = 0};
    if (last == p->last || next->round_first == 0) {
        return;
    }
    uint64_t first = next->round_first, end = next->round_last, kept = first;
    if (first <= last) {
        EXPECT(recover(&found) == 0);
    }
    for (uint64_t seq = first; seq <= end; seq++) {
        struct op op = world->ops[seq];
        op.round_last = last;
        if (first <= last && found.stamps[op.key] == op.stamp) {
            world->ops[seq] = world->ops[kept];
            world->ops[kept++] = op;
        } else {
            EXPECT(!keeps_returned || !op.has_returned);
        }
    }
    EXPECT(kept == last + 1);
}
