/* Crash safety: file_replace is atomic, and the identity is written before the
 * log and the hard state, so if these exist without it, it was lost. */
#include "raftlog/identity.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/byte.h"
#include "util/checksum.h"

enum {
    VERSION_PLAIN = 1,
    VERSION_HISTORY = 2,
    VERSION_BATCHES = 3,
    VERSION_LARGE_FRAMES = 4
};

static const uint8_t identity_magic[8] = {'C', 'K', 'V', 'I',
                                          'D', 'E', 'N', '\n'};

static void put_history(struct byte_writer *w, const struct identity_history *h)
{
    byte_put_u64(w, h->name);
    byte_put_u64(w, h->restored_ms);
    byte_put_u32(w, h->flags);
    byte_put_u32(w, h->n_founders);
    for (uint32_t i = 0; i < h->n_founders; i++) {
        byte_put_u64(w, h->founders[i]);
    }
}

static void get_history(struct byte_reader *r, struct identity_history *h)
{
    h->name = byte_get_u64(r);
    h->restored_ms = byte_get_u64(r);
    h->flags = byte_get_u32(r);
    h->n_founders = byte_get_u32(r);
    r->failed |= h->name == 0 || h->n_founders > IDENTITY_FOUNDERS_MAX;
    for (uint32_t i = 0; i < h->n_founders && !r->failed; i++) {
        h->founders[i] = byte_get_u64(r);
    }
}

void identity_encode(const struct identity *id, uint8_t *out, size_t *size)
{
    struct byte_writer w = byte_writer(out, IDENTITY_SIZE_MAX);
    size_t n = strnlen(id->membership, IDENTITY_MEMBERSHIP_MAX - 1);
    memset(out, 0, IDENTITY_FIXED_SIZE);
    byte_put(&w, identity_magic, sizeof identity_magic);
    byte_put_u32(&w, id->history.name != 0  ? VERSION_HISTORY
                     : id->has_large_frames ? VERSION_LARGE_FRAMES
                     : id->has_batches      ? VERSION_BATCHES
                                            : VERSION_PLAIN);
    byte_put_u32(&w, (uint32_t)n);
    byte_put(&w, id->cluster_id, sizeof id->cluster_id);
    byte_put_u64(&w, id->node_id);
    byte_put(&w, id->instance_id, sizeof id->instance_id);
    byte_put(&w, id->membership, n);
    if (id->history.name != 0) {
        put_history(&w, &id->history);
    }
    byte_put_u64(&w, checksum(out, (size_t)(w.at - out), 0));
    assert(!w.failed);
    *size = (size_t)(w.at - out);
}

int identity_decode(const void *data, size_t size, struct identity *out)
{
    struct byte_reader r;
    const uint8_t *cluster_id;
    const uint8_t *instance_id;
    const uint8_t *membership;
    uint64_t node_id;
    uint32_t n;
    struct identity_history history = {0};
    uint32_t version = 0;
    int rv = ERR_VERSION;
    while (rv == ERR_VERSION && version < IDENTITY_VERSION) {
        rv = checksum_open(data, size, identity_magic, ++version, 0, &r);
    }
    if (rv != 0) {
        return rv;
    }
    n = byte_get_u32(&r);
    cluster_id = byte_get(&r, IDENTITY_CLUSTER_ID_SIZE);
    node_id = byte_get_u64(&r);
    instance_id = byte_get(&r, IDENTITY_INSTANCE_ID_SIZE);
    membership = byte_get(&r, n);
    if (version == VERSION_HISTORY) {
        get_history(&r, &history);
    }
    if (r.failed || byte_left(&r) != 0 || n >= IDENTITY_MEMBERSHIP_MAX ||
        node_id == 0 || memchr(membership, 0, n) != NULL) {
        return ERR_CORRUPT;
    }
    memset(out, 0, sizeof *out);
    memcpy(out->cluster_id, cluster_id, sizeof out->cluster_id);
    out->node_id = node_id;
    memcpy(out->instance_id, instance_id, sizeof out->instance_id);
    memcpy(out->membership, membership, n);
    out->history = history;
    out->has_batches = version >= VERSION_BATCHES;
    out->has_large_frames = version >= VERSION_LARGE_FRAMES;
    return 0;
}

static bool is_zero(const uint8_t *id)
{
    static const uint8_t zero[IDENTITY_CLUSTER_ID_SIZE];
    return memcmp(id, zero, sizeof zero) == 0;
}

static int check(const char *path, const struct identity *wanted,
                 const struct identity *found, struct err_info *info)
{
    if (wanted->node_id != 0 && wanted->node_id != found->node_id) {
        return err_set(info, ERR_CLUSTER,
                       "%s belongs to node %" PRIu64 ", but --id says %" PRIu64
                       ": give --data-dir the directory of node %" PRIu64
                       " or an empty one",
                       path, found->node_id, wanted->node_id, wanted->node_id);
    }
    return 0;
}

enum { LOG_HAS_OWN = 1, LOG_HAS_FOREIGN = 2 };

/* file_list_cb. */
static int classify_log_name(void *ctx, const char *name)
{
    bool is_own = strstr(name, ".seg") != NULL || strcmp(name, "pool") == 0;

    *(unsigned *)ctx |= is_own ? LOG_HAS_OWN : LOG_HAS_FOREIGN;
    return 0;
}

/* Refuse to create the identity of a directory that has been used. An empty
 * log/ together with snapshots/ is an unfinished copy. */
static int check_unused(const char *data_dir, struct err_info *info)
{
    static const char *const names[] = {"hardstate.0", "hardstate.1",
                                        "snapshots"};
    char log[FILE_PATH_MAX], path[FILE_PATH_MAX];
    unsigned kinds = 0;
    int rv = file_path(log, data_dir, "log");
    rv = rv == 0 ? file_list(log, classify_log_name, &kinds) : rv;
    if (rv != 0 && rv != ERR_NOTFOUND) {
        return err_set(info, rv, "cannot read %s: %s", log, err_text(rv));
    }
    size_t n_names = rv == 0 && kinds == 0 ? 3 : 2;
    bool is_used = (kinds & LOG_HAS_OWN) != 0;
    memcpy(path, log, sizeof path);
    for (size_t i = 0; i < n_names && !is_used; i++) {
        rv = file_path(path, data_dir, names[i]);
        rv = rv == 0 ? file_exists(path, &is_used) : rv;
        if (rv != 0) {
            return err_set(info, rv, "cannot read %s: %s", path, err_text(rv));
        }
    }
    if (is_used) {
        return err_set(info, ERR_CORRUPT,
                       "%s/identity is missing but %s exists: put it back, or "
                       "keep these files and use another directory",
                       data_dir, path);
    }
    return kinds == 0 ? 0
                      : err_set(info, ERR_INVALID,
                                "%s has files of another program: choose "
                                "another directory",
                                log);
}

int identity_write(const char *data_dir, const struct identity *id,
                   struct err_info *info)
{
    char path[FILE_PATH_MAX];
    uint8_t *data = malloc(IDENTITY_SIZE_MAX);
    size_t size;
    int rv = data == NULL ? ERR_NOMEM : file_path(path, data_dir, "identity");
    if (rv == 0) {
        identity_encode(id, data, &size);
        rv = file_replace(path, data, size);
    }
    free(data);
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot write %s/identity: %s", data_dir,
                             err_text(rv));
}

static int create(const char *data_dir, const struct identity *wanted,
                  struct err_info *info)
{
    int rv = check_unused(data_dir, info);
    if (rv != 0) {
        return rv;
    }
    if (wanted->node_id == 0 ||
        (is_zero(wanted->cluster_id) && wanted->history.name == 0)) {
        return err_set(info, ERR_INVALID,
                       "%s is new: its first start needs --id, or its host "
                       "name once in --initial-cluster",
                       data_dir);
    }
    return identity_write(data_dir, wanted, info);
}

static int load(const char *path, const struct identity *wanted,
                const void *data, size_t size, struct identity *found,
                struct err_info *info)
{
    struct identity *read = malloc(sizeof *read);
    int rv = read == NULL ? ERR_NOMEM : identity_decode(data, size, read);
    if (rv == ERR_CORRUPT) {
        (void)err_set(info, rv,
                      "%s is damaged: restore it from a backup of this node",
                      path);
    } else if (rv == ERR_VERSION) {
        (void)err_set(info, rv,
                      "%s has a newer format than this program (%d): start "
                      "the newer program",
                      path, IDENTITY_VERSION);
    } else if (rv != 0) {
        (void)err_set(info, rv, "out of memory");
    } else {
        rv = check(path, wanted, read, info);
    }
    if (rv == 0) {
        *found = *read;
    }
    free(read);
    return rv;
}

int identity_read(const char *data_dir, struct identity *out,
                  struct err_info *info)
{
    char path[FILE_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv = file_path(path, data_dir, "identity");
    rv = rv == 0 ? file_read_all(path, IDENTITY_SIZE_MAX, &data, &size) : rv;
    rv = rv == 0 ? identity_decode(data, size, out) : rv;
    free(data);
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot read %s/identity: %s", data_dir,
                             err_text(rv));
}

int identity_open(const char *data_dir, const struct identity *wanted,
                  struct identity *found, bool *created, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv;
    if (file_path(path, data_dir, "identity") != 0) {
        return err_set(info, ERR_INVALID,
                       "the path of the data directory is too long");
    }
    rv = file_read_all(path, IDENTITY_SIZE_MAX, &data, &size);
    if (rv == ERR_NOTFOUND) {
        rv = create(data_dir, wanted, info);
        if (rv == 0) {
            memmove(found, wanted, sizeof *found);
            *created = true;
        }
        return rv;
    }
    if (rv == ERR_TOOBIG) {
        return err_set(info, ERR_CORRUPT, "%s is damaged: it is too long",
                       path);
    }
    if (rv != 0) {
        return err_set(info, rv, "cannot read %s: %s", path, err_text(rv));
    }
    rv = load(path, wanted, data, size, found, info);
    free(data);
    if (rv != 0) {
        return rv;
    }
    /* The process that wrote the file may have been killed before it synced the
     * directory. */
    rv = file_sync_dir(data_dir);
    if (rv != 0) {
        return err_set(info, rv, "cannot sync %s: %s", data_dir, err_text(rv));
    }
    *created = false;
    return 0;
}

int identity_lock(const char *data_dir, struct file **out,
                  struct err_info *info)
{
    char path[FILE_PATH_MAX];
    int rv;
    if (file_path(path, data_dir, "LOCK") != 0) {
        return err_set(info, ERR_INVALID,
                       "the path of the data directory is too long");
    }
    rv = file_lock(path, out);
    if (rv == ERR_LOCKED) {
        return err_set(info, rv,
                       "%s is in use by another process: stop it, or give "
                       "this node a --data-dir of its own",
                       data_dir);
    }
    if (rv == ERR_IO && (errno == ENOLCK || errno == EOPNOTSUPP)) {
        return err_set(info, rv,
                       "cannot lock %s: its file system has no locks; mount "
                       "it with local ones (NFS: nolock; CIFS: nobrl)",
                       path);
    }
    return rv == 0
               ? 0
               : err_set(info, rv, "cannot lock %s: %s", path, err_text(rv));
}
