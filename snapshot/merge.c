/* Merges files of a chain into one sorted stream.
 *
 * Each step takes the smallest key of all files from the newest file that has
 * it, and skips it in the others. A chain has few files, so a linear search is
 * enough. The tombstone of an id sorts before the elements of that id, which
 * are skipped in all files: an id is never used again. */
#include "snapshot/snapshot.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "util/file.h"
#include "snapshot/format.h"

struct source {
    struct snapshot_reader *reader;
    struct snapshot_record record;
    bool has_record;
};

struct snapshot_merge {
    unsigned n;
    bool is_base;
    struct source *returned; /* the last record; NULL: none */
    uint8_t dropped_db;      /* of the last tombstone of an id; 0: none */
    uint8_t dropped_id[SNAPSHOT_ELEMENT_ID_SIZE];
    struct source sources[];
};

static int advance(struct source *s, struct err_info *info)
{
    int rv = snapshot_reader_next(s->reader, &s->record, info);

    s->has_record = rv == 1;
    return rv < 0 ? rv : 0;
}

static int open_source(struct source *s, const char *dir,
                       const struct snapshot_file *file, struct err_info *info)
{
    char path[PATH_MAX];
    int rv = snapshot_file_find(dir, file, path);

    if (rv != 0) {
        return err_set(info, rv, "cannot open snapshot file %.300s/%s: %s", dir,
                       file->name, err_text(rv));
    }
    rv = snapshot_reader_open(path, &s->reader, info);
    return rv == 0 ? advance(s, info) : rv;
}

int snapshot_merge_open(const char *dir, const struct snapshot_manifest *chain,
                        unsigned first, unsigned end,
                        struct snapshot_merge **out, struct err_info *info)
{
    unsigned n = end - first;
    struct snapshot_merge *m = calloc(1, sizeof *m + n * sizeof(struct source));
    int rv = 0;

    assert(first < end && end <= chain->n_files);
    if (m == NULL) {
        return err_set(info, ERR_NOMEM, "no memory to merge snapshots");
    }
    m->n = n;
    m->is_base = first == 0;
    for (unsigned i = 0; rv == 0 && i < n; i++) {
        rv = open_source(&m->sources[i], dir, &chain->files[first + i], info);
    }
    if (rv != 0) {
        snapshot_merge_close(m);
        return rv;
    }
    *out = m;
    return 0;
}

const struct snapshot_meta *snapshot_merge_meta(const struct snapshot_merge *m)
{
    return snapshot_reader_meta(m->sources[m->n - 1].reader);
}

static int compare(const struct source *a, const struct source *b)
{
    return snapshot_key_compare(snapshot_record_rank(&a->record), a->record.key,
                                snapshot_record_rank(&b->record),
                                b->record.key);
}

/* Return the newest source with the smallest key; NULL if all have ended. */
static struct source *smallest(struct snapshot_merge *m)
{
    struct source *best = NULL;

    for (unsigned i = 0; i < m->n; i++) {
        struct source *s = &m->sources[i];
        if (s->has_record && (best == NULL || compare(s, best) <= 0)) {
            best = s;
        }
    }
    return best;
}

/* Advance all sources with this key; the best one last, because it owns the
 * key. */
static int pass(struct snapshot_merge *m, struct source *best,
                struct err_info *info)
{
    int rv = 0;

    for (unsigned i = 0; rv == 0 && i < m->n; i++) {
        struct source *s = &m->sources[i];
        if (s != best && s->has_record && compare(s, best) == 0) {
            rv = advance(s, info);
        }
    }
    return rv == 0 ? advance(best, info) : rv;
}

/* Whether the stream omits a record. */
static bool is_omitted(struct snapshot_merge *m,
                       const struct snapshot_record *r)
{
    bool is_tombstone = r->kind == SNAPSHOT_TOMBSTONE;

    if (r->db >= SNAPSHOT_ELEMENTS_FIRST &&
        r->key.size >= sizeof m->dropped_id) {
        if (is_tombstone && r->key.size == sizeof m->dropped_id) {
            m->dropped_db = r->db;
            memcpy(m->dropped_id, r->key.data, sizeof m->dropped_id);
        } else if (r->db == m->dropped_db &&
                   memcmp(m->dropped_id, r->key.data, sizeof m->dropped_id) ==
                       0) {
            return true;
        }
    }
    return m->is_base && is_tombstone;
}

int snapshot_merge_next(struct snapshot_merge *m,
                        struct snapshot_record *record, struct err_info *info)
{
    struct source *best;

    do {
        int rv = m->returned != NULL ? pass(m, m->returned, info) : 0;
        if (rv != 0) {
            return rv;
        }
        best = smallest(m);
        m->returned = best;
    } while (best != NULL && is_omitted(m, &best->record));
    if (best == NULL) {
        return 0;
    }
    *record = best->record;
    return 1;
}

void snapshot_merge_close(struct snapshot_merge *m)
{
    if (m == NULL) {
        return;
    }
    for (unsigned i = 0; i < m->n; i++) {
        snapshot_reader_close(m->sources[i].reader);
    }
    free(m);
}

/* ---- when -----------------------------------------------------------------*/

enum {
    MERGE_FILES = 8, /* maximum without a merge */
    MERGE_BYTES_MIN = 1024 * 1024
};

uint64_t snapshot_chain_bytes(const struct snapshot_manifest *chain,
                              unsigned first)
{
    uint64_t bytes = 0;

    for (unsigned i = first; i < chain->n_files; i++) {
        bytes += chain->files[i].size;
    }
    return bytes;
}

unsigned snapshot_merge_first(const struct snapshot_manifest *chain)
{
    unsigned n = chain->n_files;
    uint64_t deltas = snapshot_chain_bytes(chain, 1);
    unsigned first;
    uint64_t bytes;

    if (deltas >= MERGE_BYTES_MIN && deltas >= chain->files[0].size) {
        return 0;
    }
    if (n <= MERGE_FILES) {
        return n;
    }
    first = n - 2;
    bytes = snapshot_chain_bytes(chain, first);
    while (first > 0 && chain->files[first - 1].size <= bytes) {
        first--;
        bytes += chain->files[first].size;
    }
    return first;
}
