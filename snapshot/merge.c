/* Merges files of a chain into one sorted stream.
 *
 * Each step takes the smallest key of all files from the newest file that has
 * it, and skips it in the others. The files are kept in the order of their
 * next keys. Most keys are in the largest file, which then stays the first. The
 * tombstone of an id sorts before the elements of that id, which are skipped in
 * all files: an id is never used again.
 *
 * A large record is loaded only once its file is the first. Until then its key
 * may be cut, which can only make it sort too early. */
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
    bool is_key_cut;
};

struct snapshot_merge {
    unsigned n, n_unread;
    bool is_base;
    bool has_returned;  /* the record of unread[0] */
    uint8_t dropped_db; /* of the last tombstone of an id; 0: none */
    uint8_t dropped_id[SNAPSHOT_ELEMENT_ID_SIZE];
    /* Those with a record, by its key; of equal ones, the newest first. */
    struct source *unread[SNAPSHOT_FILES_MAX];
    struct source sources[];
};

static int compare(const struct source *a, const struct source *b)
{
    int order =
        snapshot_key_compare(snapshot_record_rank(&a->record), a->record.key,
                             snapshot_record_rank(&b->record), b->record.key);

    return order != 0 ? order : a->is_key_cut - b->is_key_cut;
}

static bool is_before(const struct source *a, const struct source *b)
{
    int order = compare(a, b);

    return order != 0 ? order < 0 : a > b;
}

/* Move unread[i] to its place after i, or remove it. */
static void place(struct snapshot_merge *m, unsigned i, bool has_ended)
{
    struct source *s = m->unread[i];

    for (; i + 1 < m->n_unread && (has_ended || is_before(m->unread[i + 1], s));
         i++) {
        m->unread[i] = m->unread[i + 1];
    }
    m->unread[i] = s;
    m->n_unread -= has_ended;
}

/* Read the next record of each of the first n sources. Afterwards the first
 * source has a complete key. */
static int advance(struct snapshot_merge *m, unsigned n, struct err_info *info)
{
    while (n-- > 0) {
        struct source *s = m->unread[n];
        int rv =
            snapshot_reader_peek(s->reader, &s->record, &s->is_key_cut, info);

        if (rv < 0) {
            return rv;
        }
        place(m, n, rv == 0);
    }
    while (m->n_unread > 0 && m->unread[0]->is_key_cut) {
        struct source *s = m->unread[0];
        int rv = snapshot_reader_complete(s->reader, &s->record, info);

        if (rv != 0) {
            return rv;
        }
        s->is_key_cut = false;
        place(m, 0, false);
    }
    return 0;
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
    return snapshot_reader_open(path, &s->reader, info);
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
    m->n = m->n_unread = n;
    m->is_base = first == 0;
    for (unsigned i = 0; rv == 0 && i < n; i++) {
        m->unread[i] = &m->sources[i];
        rv = open_source(&m->sources[i], dir, &chain->files[first + i], info);
    }
    if (rv == 0) {
        rv = advance(m, n, info);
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

void snapshot_merge_skip_content_checksums(struct snapshot_merge *m)
{
    for (unsigned i = 0; i < m->n; i++) {
        snapshot_reader_skip_content_checksums(m->sources[i].reader);
    }
}

/* Advance all sources with the first key. */
static int pass(struct snapshot_merge *m, struct err_info *info)
{
    unsigned n = 1;

    while (n < m->n_unread && compare(m->unread[n], m->unread[0]) == 0) {
        n++;
    }
    return advance(m, n, info);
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
    int rv;

    do {
        rv = m->has_returned ? pass(m, info) : 0;
        if (rv != 0) {
            return rv;
        }
        m->has_returned = m->n_unread > 0;
    } while (m->has_returned && is_omitted(m, &m->unread[0]->record));
    if (!m->has_returned) {
        return 0;
    }
    rv = snapshot_reader_complete(m->unread[0]->reader, &m->unread[0]->record,
                                  info);
    if (rv != 0) {
        return rv;
    }
    *record = m->unread[0]->record;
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
