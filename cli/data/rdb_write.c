/* Writes RDB files; see rdb_write.h. */
#include "cli/data/rdb_write.h"

#include <errno.h>
#include <string.h>

#include "cli/output/clock.h"
#include "cli/verb/match.h"
#include "node/command/rdb_save.h"

struct writer {
    FILE *out;
    const struct options *options;
    struct transfer *transfer;
};

static int put(void *ctx, const void *data, size_t size)
{
    struct writer *w = ctx;
    return size == 0 || fwrite(data, size, 1, w->out) == 1
               ? 0
               : err_set(&w->transfer->info, ERR_IO, "cannot write: %s",
                         strerror(errno));
}

static int choose(void *ctx, unsigned db, struct bytes key, bool is_counting,
                  bool *is_wanted)
{
    struct writer *w = ctx;
    const struct options *o = w->options;
    struct transfer *t = w->transfer;
    uint64_t steps = 0;
    *is_wanted =
        (o->all_dbs || db == o->db) && match_key(&o->matches, key, &steps);
    if (steps >= GLOB_GAVE_UP) {
        return err_set(&t->info, ERR_INVALID,
                       "the pattern of --match is too complex");
    }
    if (*is_wanted && is_counting) {
        t->progress.total++;
    } else if (*is_wanted) {
        t->progress.done = t->progress.n_items = ++t->n_records;
        progress_update(&t->progress, clock_now_ms());
    }
    return clock_interrupted() ? err_set(&t->info, ERR_STOPPED, "interrupted")
                               : 0;
}

int rdb_write(FILE *out, struct store *store, uint64_t clock_ms,
              const struct options *o, struct transfer *t)
{
    struct writer w = {out, o, t};
    int rv = rdb_save(&(struct rdb_save){
        store, clock_ms, (enum dumped_fields)o->field_expiry, &w, put, choose});
    return rv == ERR_NOMEM ? err_set(&t->info, rv, "out of memory") : rv;
}
