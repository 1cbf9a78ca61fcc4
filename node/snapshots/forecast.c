/* Checks fetched deltas against the store; see forecast.h. */
#include "node/snapshots/forecast.h"

#include <limits.h>
#include <stdlib.h>

#include "node/snapshots/restore.h"
#include "util/array.h"
#include "util/byte.h"

enum {
    KEY_HEAD_BYTES = 5,
    ITEM_BYTES = 48, /* in a store, in addition to key and value */
    /* The loop looks up this many keys, or bytes of keys, in about 2 ms. */
    STEP_KEYS = 4096,
    STEP_KEY_BYTES = 1024 * 1024
};

static int open_deltas(struct forecast *f, const char *dir,
                       const struct snapshot_manifest *present,
                       const struct snapshot_manifest *wanted)
{
    char path[PATH_MAX];
    unsigned n = 0;
    int rv = 0;

    while (rv == 0 && n < wanted->n_files &&
           snapshot_manifest_find(present, wanted->files[n].id) != NULL) {
        rv = snapshot_file_find(dir, &wanted->files[n++], path);
    }
    if (rv != 0 || n == 0 || n == wanted->n_files) {
        return rv != 0 ? rv : ERR_AGAIN;
    }
    return snapshot_merge_open(dir, wanted, n, wanted->n_files, &f->source,
                               NULL);
}

static int add_record(struct forecast *f, const struct snapshot_record *r)
{
    size_t size = KEY_HEAD_BYTES + r->key.size;
    struct byte_writer w;

    if (array_reserve(&f->keys, &f->capacity, f->size + size, 1) != 0) {
        return ERR_NOMEM;
    }
    w = byte_writer(f->keys + f->size, size);
    byte_put_u8(&w, r->db);
    byte_put_u32(&w, (uint32_t)r->key.size);
    byte_put(&w, r->key.data, r->key.size);
    f->size += size;
    f->record_bytes += ITEM_BYTES + r->key.size + r->value.size;
    return r->kind == SNAPSHOT_KEY
               ? store_digest_add(&f->sums.digest, r->db, r->key, r->value,
                                  r->type, r->expire_ms)
               : 0;
}

int forecast_read(struct forecast *f, const char *dir,
                  const struct snapshot_manifest *present,
                  const struct snapshot_manifest *wanted)
{
    struct snapshot_record r;
    int rv = f->source == NULL ? open_deltas(f, dir, present, wanted) : 0;

    f->size = 0;
    for (unsigned i = 0; rv == 0 && i < STEP_KEYS && f->size < STEP_KEY_BYTES;
         i++) {
        rv = snapshot_merge_next(f->source, &r, NULL);
        if (rv != 1) {
            f->is_read = true;
            return rv;
        }
        rv = r.kind != SNAPSHOT_META ? add_record(f, &r) : 0;
    }
    return rv;
}

/* Remove the next keys of one map. Their searches overlap. */
static int remove_keys(struct forecast *f, struct store *store,
                       struct byte_reader *in)
{
    struct bytes keys[STORE_PREFETCH_MAX];
    unsigned map = *in->at, n = 0;
    int rv = 0;

    for (; n < STORE_PREFETCH_MAX && byte_left(in) > 0 && *in->at == map; n++) {
        (void)byte_get_u8(in);
        keys[n].size = byte_get_u32(in);
        keys[n].data = byte_get(in, keys[n].size);
    }
    if (map < STORE_DATABASES) {
        store_prefetch(store, map, keys, n);
    }
    for (unsigned i = 0; i < n && rv == 0; i++) {
        rv = store_forecast_remove(&f->sums, store, map, keys[i]);
    }
    return rv;
}

int forecast_compare(struct forecast *f, struct store *store, uint64_t index,
                     const struct snapshot_manifest *wanted)
{
    struct byte_reader in = byte_reader(f->keys, f->size);

    if (store == NULL || (f->index != 0 && f->index != index) ||
        f->record_bytes > restore_growth_max(store)) {
        return ERR_AGAIN;
    }
    if (f->index == 0) {
        f->index = index;
        store_forecast_include(&f->sums, store);
    }
    while (byte_left(&in) > 0) {
        if (remove_keys(f, store, &in) != 0) {
            return ERR_NOMEM;
        }
    }
    return f->is_read ? store_digest_check(
                            &f->sums.digest,
                            wanted->files[wanted->n_files - 1].state_hash)
                      : 1;
}

void forecast_close(struct forecast *f)
{
    snapshot_merge_close(f->source);
    free(f->sums.heads);
    free(f->keys);
    *f = (struct forecast){0};
}
