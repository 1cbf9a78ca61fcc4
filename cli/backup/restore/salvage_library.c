#include "cli/backup/restore/salvage_library.h"

#include <inttypes.h>
#include <sys/random.h>

#include "cli/inspect/log_walk.h"
#include "persist/internal.h"
#include "persist/stream_manifest.h"
#include "raftlog/recover.h"

enum { NODE_ID = 1 };

bool salvage_library_owns(const struct identity *id)
{
    return strcmp(id->membership, WAL_IDENTITY_TEXT) == 0;
}

bool salvage_library_owns_dir(const char *dir)
{
    struct identity id;
    struct err_info ignored;
    return identity_read(dir, &id, &ignored) == 0 && salvage_library_owns(&id);
}

/* ---- the check ---- */

struct check {
    struct err_info *info;
    char folder[FILE_PATH_MAX];
    struct snapshot_manifest chain; /* of the folder */
};

static int check_chain(struct check *c, const char *dir, const char *name,
                       const uint8_t *id)
{
    char path[FILE_PATH_MAX];
    (void)file_path(c->folder, dir, name);
    snapshot_manifest_clear(&c->chain);
    int rv = snapshot_manifest_read(c->folder, id, &c->chain, c->info);
    for (unsigned i = 0; rv == 0 && i < c->chain.n_files; i++) {
        (void)file_path(path, c->folder, c->chain.files[i].name);
        rv = snapshot_file_verify(path, &c->chain.files[i], id, c->info);
    }
    return rv;
}

static void note_end(void *last, const struct log_segment *s, uint64_t offset,
                     const struct frame_header *h)
{
    (void)s;
    (void)offset;
    *(uint64_t *)last = h->first_index + h->n_entries - 1;
}

/* Check that an intact log reaches an entry. */
static int check_end(const char *dir, uint64_t needed, struct err_info *info)
{
    uint64_t last = 0;
    struct inspect_problems ignored;
    struct log_walk w = {
        .problems = &ignored, .on_frame = note_end, .ctx = &last};
    inspect_problems_init(&ignored);
    int rv = log_walk_open(&w, dir);
    if (rv == 0) {
        last = w.segments[0].header.first_index - 1;
        rv = log_walk_run(&w);
    }
    log_walk_close(&w);
    inspect_problems_close(&ignored);
    rv = rv == 0 && last < needed ? ERR_CORRUPT : rv;
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot read the log of %s: %s", dir,
                             err_text(rv));
}

int salvage_library_check(const char *dir, const struct identity *id,
                          struct err_info *info)
{
    struct recover_cover cover = {0, false};
    struct raftlog_options options = {.node_id = NODE_ID, .cover = &cover};
    struct check c = {.info = info};
    memcpy(options.cluster_id, id->cluster_id, sizeof options.cluster_id);
    int rv =
        check_chain(&c, dir, WAL_STREAMS, (const uint8_t *)STREAM_CLUSTER_ID);
    if (rv == 0 && c.chain.n_files == 0) {
        rv = stream_manifest_check_missing(c.folder, info);
    }
    rv = rv == 0 ? check_chain(&c, dir, "snapshots", id->cluster_id) : rv;
    if (rv == 0 && c.chain.n_files > 0) {
        cover.index = c.chain.files[c.chain.n_files - 1].to;
        options.must_exist = true;
    }
    snapshot_manifest_clear(&c.chain);
    rv = rv == 0 ? recover_check(dir, &options, info) : rv;
    return rv == 0 ? check_end(dir, cover.index, info) : rv;
}

/* ---- the state ---- */

/* value NULL: delete the key. */
static int change(struct store *store, struct bytes key,
                  const struct bytes *value, struct err_info *info)
{
    (void)store_delete(store, SALVAGE_TAILS, key);
    (void)store_delete(store, SALVAGE_DOUBTFUL, key);
    if (value == NULL) {
        (void)store_delete(store, SALVAGE_HEADS, key);
        return 0;
    }
    size_t n = value->size < STORE_VALUE_MAX ? value->size : STORE_VALUE_MAX;
    int rv = store_set(store, SALVAGE_HEADS, key,
                       (struct bytes){value->data, n}, STORE_STRING, 0);
    if (rv == 0 && n < value->size) {
        rv = store_set(store, SALVAGE_TAILS, key,
                       (struct bytes){value->data + n, value->size - n},
                       STORE_STRING, 0);
    }
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot load a key: %s", err_text(rv));
}

int salvage_library_apply_record(struct store *store,
                                 const struct snapshot_record *r,
                                 struct err_info *info)
{
    return change(store, r->key, r->kind == SNAPSHOT_KEY ? &r->value : NULL,
                  info);
}

int salvage_library_apply_file(struct store *store, const char *folder,
                               const char *name, struct err_info *info)
{
    struct snapshot_reader *reader = NULL;
    struct snapshot_record r;
    char path[FILE_PATH_MAX];
    (void)file_path(path, folder, name);
    int rv = snapshot_reader_open(path, &reader, info);
    while (rv == 0 && (rv = snapshot_reader_next(reader, &r, info)) == 1) {
        rv = store == NULL ? 0 : salvage_library_apply_record(store, &r, info);
    }
    snapshot_reader_close(reader);
    return rv;
}

int salvage_library_apply_entry(struct state *s, const struct raftlog_entry *e,
                                struct err_info *info)
{
    struct entry rest, op;
    int rv = 0;
    s->index++;
    s->term = e->term;
    if (entry_decode(e->kind, e->data, e->size, &rest) != 0) {
        return err_set(info, ERR_CORRUPT,
                       "entry %" PRIu64 " was not written by the library",
                       s->index);
    }
    while (rv == 0 && entry_next(&rest, &op)) {
        rv = change(s->store, op.key, op.kind == ENTRY_DEL ? NULL : &op.value,
                    info);
    }
    return rv;
}

uint64_t salvage_library_count(const struct state *s)
{
    struct store_keyspace heads;
    store_get_keyspace(s->store, SALVAGE_HEADS, 0, &heads);
    return heads.n_keys;
}

/* ---- the new files ---- */

static int write_item(struct snapshot_writer *writer, struct store *store,
                      unsigned db, const struct store_item *item)
{
    struct snapshot_record record = {.kind = SNAPSHOT_KEY,
                                     .key = store_item_key(item),
                                     .value = store_item_value(item)};
    if (db != SALVAGE_HEADS) {
        return 0;
    }
    const struct store_item *tail = store_get(store, SALVAGE_TAILS, record.key);
    return tail == NULL ? snapshot_writer_add(writer, &record)
                        : snapshot_writer_add_suffixed(writer, &record,
                                                       store_item_value(tail));
}

static bool has_zero(struct bytes b)
{
    return b.size > 0 && memchr(b.data, 0, b.size) != NULL;
}

/* Only identity 3 allows a zero byte in a key or value. The old identity,
 * which would say whether there can be one, may be lost. */
static int choose_version(const char *folder, const char *name,
                          struct identity *id, struct err_info *info)
{
    struct snapshot_reader *reader = NULL;
    struct snapshot_record r;
    char path[FILE_PATH_MAX];
    (void)file_path(path, folder, name);
    int rv = snapshot_reader_open(path, &reader, info);
    while (rv == 0 && !id->has_batches &&
           (rv = snapshot_reader_next(reader, &r, info)) == 1) {
        id->has_batches = has_zero(r.key) || has_zero(r.value);
        rv = 0;
    }
    snapshot_reader_close(reader);
    return rv;
}

static int write_chain(const char *dir, struct identity *identity,
                       const struct state *s, struct err_info *info)
{
    const uint8_t *id = identity->cluster_id;
    struct snapshot_meta meta = {.to = s->index, .to_term = s->term};
    struct snapshot_manifest old, next;
    char folder[FILE_PATH_MAX];
    (void)file_path(folder, dir, "snapshots");
    memcpy(meta.cluster_id, id, sizeof meta.cluster_id);
    int rv = snapshot_chain_open(folder, id, &old, info);
    if (rv != 0) {
        return rv;
    }
    next = old;
    next.n_files = 1;
    rv = new_node_write_base(folder, &meta, s->store, write_item, next.files,
                             info);
    rv = rv == 0 ? snapshot_chain_adopt(folder, &old, &next, info) : rv;
    return rv == 0 ? choose_version(folder, next.files[0].name, identity, info)
                   : rv;
}

/* Sequence numbers will be used again. The new id keeps old files from being
 * mixed with the new ones. */
int salvage_library_write(const char *dir, const struct state *s,
                          struct err_info *info)
{
    struct identity id = {.node_id = NODE_ID, .membership = WAL_IDENTITY_TEXT};
    struct new_node node = {.member.id = NODE_ID};
    char reserve[FILE_PATH_MAX];
    (void)file_path(reserve, dir, "reserve");
    (void)file_unlink(reserve);
    if (getentropy(id.cluster_id, sizeof id.cluster_id) != 0) {
        return err_set(info, ERR_IO,
                       "cannot get random numbers from the kernel");
    }
    memcpy(id.instance_id, id.cluster_id, sizeof id.instance_id);
    memcpy(node.cluster_id, id.cluster_id, sizeof node.cluster_id);
    int rv = write_chain(dir, &id, s, info);
    rv = rv == 0 ? new_node_write_log(dir, &node, s, info) : rv;
    return rv == 0 ? identity_write(dir, &id, info) : rv;
}
