#include "node/snapshots/private.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    RECORD_OVERHEAD = 48, /* work for each record, as bytes */
    STEP_BYTES = 2 * 1024 * 1024,
    LARGE_BYTES = 4096
};

static struct snapshot_record record_of(unsigned db,
                                        const struct store_item *item)
{
    struct snapshot_record record = {0};
    record.kind = SNAPSHOT_TOMBSTONE;
    record.db = (uint8_t)db;
    record.key = store_item_key(item);
    if (store_item_type(item) != STORE_DELETED) {
        record.kind = SNAPSHOT_KEY;
        record.type = store_item_type(item);
        record.expire_ms = store_item_expire_ms(item);
        record.value = store_item_value(item);
    }
    return record;
}

int restore_write_item(struct snapshot_writer *writer, unsigned db,
                       const struct store_item *item)
{
    struct snapshot_record record = record_of(db, item);
    uint8_t revision[sizeof(uint64_t)];
    struct byte_writer w = byte_writer(revision, sizeof revision);
    if (store_item_revision(item) == 0) {
        return snapshot_writer_add(writer, &record);
    }
    byte_put_u64(&w, store_item_revision(item));
    record.type |= STORE_REVISED;
    return snapshot_writer_add_suffixed(
        writer, &record, (struct bytes){revision, sizeof revision});
}

/* A stream that begins with a base goes into an empty store, and has no key
 * twice. */
static int load_records(struct snapshot_merge *source, bool is_base,
                        struct store *store,
                        const struct restore_limits *limits,
                        struct err_info *info)
{
    struct snapshot_record record;
    uint64_t unmeasured_bytes = 0;
    int rv;
    if (is_base) {
        store_begin_base(store);
    }
    while ((rv = snapshot_merge_next(source, &record, info)) == 1) {
        if (limits != NULL &&
            __atomic_load_n(&limits->is_canceled, __ATOMIC_RELAXED)) {
            return err_set(info, ERR_STOPPED, "loading was canceled");
        }
        if (record.value.size >= LARGE_BYTES) {
            (void)store_reclaim(store, SIZE_MAX); /* the last one replaced */
        }
        unmeasured_bytes +=
            record.key.size + record.value.size + RECORD_OVERHEAD;
        if (!is_base && limits != NULL && unmeasured_bytes >= STEP_BYTES) {
            unmeasured_bytes = 0;
            if (store_memory(store) > limits->memory_max) {
                return err_set(info, ERR_TOOBIG, "the store grows too much");
            }
        }
        rv = record.kind == SNAPSHOT_META
                 ? 0
                 : store_load(store, record.db, record.key, record.value,
                              record.kind == SNAPSHOT_KEY ? record.type
                                                          : STORE_DELETED,
                              record.expire_ms, is_base);
        if (rv != 0) {
            return err_set(info, rv, "cannot load a snapshot: %s",
                           err_text(rv));
        }
    }
    return rv == 0 && is_base && store_end_base(store) != 0
               ? err_set(info, ERR_NOMEM, "no memory to index expiries")
               : rv;
}

static int open_file(const char *dir, const struct snapshot_file *file,
                     struct snapshot_reader **out, struct err_info *info)
{
    char path[PATH_MAX];
    int rv = snapshot_file_find(dir, file, path);
    if (rv != 0) {
        return err_set(info, rv, "cannot open snapshot file %s: %s", file->name,
                       err_text(rv));
    }
    return snapshot_reader_open(path, out, info);
}

/* Open files whose state hash the caller will check. */
static int open_hashed(const char *dir, const struct snapshot_manifest *chain,
                       unsigned first, unsigned end,
                       struct snapshot_merge **out, struct err_info *info)
{
    int rv = snapshot_merge_open(dir, chain, first, end, out, info);
    if (rv == 0) {
        snapshot_merge_skip_content_checksums(*out);
    }
    return rv;
}

/* rv: the result of the comparison with the hash of the file. */
static int report_hash(const char *dir, const struct snapshot_file *file,
                       int rv, struct err_info *info)
{
    if (rv != ERR_CORRUPT) {
        return rv == 0 ? 0 : err_set(info, rv, "no memory to check a snapshot");
    }
    return err_set(
        info, ERR_CORRUPT,
        "%s/%s: the loaded state has another hash than the file records", dir,
        file->name);
}

int restore_files(const char *dir, const struct snapshot_manifest *chain,
                  unsigned first, unsigned end, struct store *store,
                  const struct restore_limits *limits, struct err_info *info)
{
    struct snapshot_merge *source = NULL;
    int rv = 0;
    if (first < end) {
        rv = open_hashed(dir, chain, first, end, &source, info);
        rv = rv == 0 ? load_records(source, first == 0, store, limits, info)
                     : rv;
        snapshot_merge_close(source);
    }
    if (rv == 0 && end > 0) {
        const struct snapshot_file *last = &chain->files[end - 1];
        rv = report_hash(dir, last, store_check_hash(store, last->state_hash),
                         info);
    }
    store_set_saved(store);
    return rv;
}

int restore_meta(const char *dir, const struct snapshot_manifest *chain,
                 struct snapshot_meta *meta, struct err_info *info)
{
    struct snapshot_reader *reader = NULL;
    int rv = open_file(dir, &chain->files[chain->n_files - 1], &reader, info);
    if (rv != 0) {
        return rv;
    }
    *meta = *snapshot_reader_meta(reader);
    snapshot_reader_close(reader);
    meta->configuration = chain->configuration;
    meta->configuration_size = chain->configuration_size;
    meta->configuration_index = chain->configuration_index;
    return 0;
}

int restore_chain(const char *dir, const struct snapshot_manifest *chain,
                  struct store **out, struct snapshot_meta *meta,
                  struct err_info *info)
{
    struct store *store;
    int rv = store_new(&store);
    if (rv != 0) {
        return err_set(info, rv, "no memory for a store");
    }
    rv = restore_files(dir, chain, 0, chain->n_files, store, NULL, info);
    if (rv == 0 && chain->n_files > 0) {
        rv = restore_meta(dir, chain, meta, info);
    }
    if (rv != 0) {
        store_free(store);
        return rv;
    }
    *out = store;
    return 0;
}

int restore_check_step(struct restore_progress *p, const char *dir,
                       const struct snapshot_manifest *chain,
                       struct err_info *info)
{
    const struct snapshot_file *last = &chain->files[chain->n_files - 1];
    struct snapshot_record r;
    uint64_t bytes = 0;
    int rv = p->source != NULL
                 ? 0
                 : snapshot_merge_open(dir, chain, 0, chain->n_files,
                                       &p->source, info);
    if (rv != 0) {
        return rv;
    }
    while (bytes < STEP_BYTES &&
           (rv = snapshot_merge_next(p->source, &r, info)) == 1) {
        bytes += r.key.size + r.value.size + RECORD_OVERHEAD;
        if (r.kind == SNAPSHOT_KEY &&
            store_digest_add(&p->digest, r.db, r.key, r.value, r.type,
                             r.expire_ms) != 0) {
            return err_set(info, ERR_NOMEM, "no memory to check a snapshot");
        }
    }
    return rv != 0
               ? rv
               : report_hash(dir, last,
                             store_digest_check(&p->digest, last->state_hash),
                             info);
}

int restore_check(const char *dir, const struct snapshot_manifest *chain,
                  struct err_info *info)
{
    struct restore_progress p = {0};
    int rv;
    do {
        rv = restore_check_step(&p, dir, chain, info);
    } while (rv == 1);
    snapshot_merge_close(p.source);
    return rv;
}
