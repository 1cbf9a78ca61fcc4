/* Implements the appends of the API: checks the operations, and encodes those
 * of a batch as one entry (entry.h).
 *
 * Releases before 1.2 know neither that entry nor zero bytes in keys and
 * values, which a compaction carries into files that they can read. So the
 * identity gets a version that they refuse, before the first batch enters the
 * log. The same holds for release 1.2 and a compressed entry above 2 MiB. */
#include "persist/compact.h"

#include "persist/error.h"
#include "raftlog/identity.h"
#include "raftlog/record.h"

enum {
    /* A compaction holds a complete batch in memory. */
    BATCH_OPS_MAX = 1000000,
    BATCH_BYTES_MAX = 256 * 1024 * 1024
};

/* The operation is valid. */
static struct entry entry_of(const wal_op_t *op)
{
    static const enum entry_kind kinds[] = {ENTRY_SET, ENTRY_DEL, ENTRY_MOD};

    return (struct entry){
        kinds[op->op - WAL_OP_SET],
        {op->key, op->key_size},
        {op->value, op->op == WAL_OP_DEL ? 0 : op->value_size}};
}

static int check(const wal_op_t *op, struct err_info *info)
{
    size_t value_size = op->op == WAL_OP_DEL ? 0 : op->value_size;

    if (op->op < WAL_OP_SET || op->op > WAL_OP_MOD) {
        return err_set(info, ERR_INVALID, "unknown operation %d", op->op);
    }
    if (op->key == NULL && op->key_size > 0) {
        return err_set(info, ERR_INVALID, "the key is NULL");
    }
    if (op->value == NULL && value_size > 0) {
        return err_set(info, ERR_INVALID, "the value is NULL");
    }
    if (op->key_size > WAL_KEY_MAX || value_size > WAL_VALUE_MAX) {
        return err_set(info, ERR_TOOBIG,
                       "the key has %zu bytes and the value %zu; the limits "
                       "are %d and %d",
                       op->key_size, value_size, WAL_KEY_MAX, WAL_VALUE_MAX);
    }
    return 0;
}

/* *size is that of the batch's payload. */
static int check_batch(const wal_op_t *ops, size_t n, size_t *size,
                       struct err_info *info)
{
    uint64_t data_bytes = 0;

    if (ops == NULL && n > 0) {
        return err_set(info, ERR_INVALID, "the operations are NULL");
    }
    if (n > BATCH_OPS_MAX) {
        return err_set(info, ERR_TOOBIG,
                       "the batch has %zu operations; the limit is %d", n,
                       BATCH_OPS_MAX);
    }
    for (size_t i = 0; i < n; i++) {
        int rv = check(&ops[i], info);

        if (rv != 0) {
            char where[48];

            (void)snprintf(where, sizeof where, " (ops[%zu] of the batch)", i);
            err_add(info, where);
            return rv;
        }
        struct entry e = entry_of(&ops[i]);

        data_bytes += e.key.size + e.value.size;
        *size += entry_size_in_batch(&e);
    }
    return data_bytes <= BATCH_BYTES_MAX
               ? 0
               : err_set(info, ERR_TOOBIG,
                         "the keys and values of the batch have %llu bytes; "
                         "the limit is %d",
                         (unsigned long long)data_bytes, BATCH_BYTES_MAX);
}

struct raising {
    struct wal_private *w;
    bool is_large;
    struct err_info *info;
    int rv;
};

static void *raise_main(void *raising)
{
    struct raising *r = raising;
    struct identity *id = malloc(sizeof *id);

    /* On a full disk, the new file needs a block of the reserve. */
    if (pthread_mutex_trylock(&r->w->compaction.lock) == 0) {
        (void)compact_space_take(r->w, 0, NULL);
        pthread_mutex_unlock(&r->w->compaction.lock);
    }
    r->rv = id == NULL ? err_set(r->info, ERR_NOMEM, "out of memory")
                       : identity_read(r->w->dir, id, r->info);
    if (r->rv == 0) {
        id->has_batches = true;
        id->has_large_frames |= r->is_large;
        r->rv = identity_write(r->w->dir, id, r->info);
    }
    free(id);
    return NULL;
}

/* In a thread, because the paths need more stack than a caller may have. */
static int raise_identity(struct wal_private *w, bool is_large,
                          struct err_info *info)
{
    struct raising r = {w, is_large, info, 0};
    pthread_t thread;

    if (!w->environment.threads) {
        (void)raise_main(&r);
    } else if (service_thread(&thread, raise_main, &r, info) == 0) {
        pthread_join(thread, NULL);
    } else {
        return ERR_NOMEM;
    }
    return r.rv;
}

/* Give the identity the version that the entry needs. */
static int allow(struct wal_private *w, const struct entry *e,
                 struct err_info *info)
{
    bool is_large =
        entry_size(e) + RAFTLOG_ENTRY_OVERHEAD > FRAME_RAW_BYTES_PORTABLE &&
        wal_option_get(w, WAL_OPTION_COMPRESSION) != 0;
    int rv = 0;

    if (!is_large && e->kind != ENTRY_BATCH) {
        return 0;
    }
    pthread_mutex_lock(&w->identity_lock);
    if (is_large ? !w->has_large_frames : !w->has_batches) {
        rv = commit_failure(w, info);
        rv = rv == 0 ? raise_identity(w, is_large, info) : rv;
        w->has_batches |= rv == 0;
        if (rv == 0 && is_large) {
            w->has_large_frames = true;
            pthread_mutex_lock(&w->lock);
            raftlog_set_compression_limit(w->log, FRAME_RAW_BYTES_MAX);
            pthread_mutex_unlock(&w->lock);
        }
    }
    pthread_mutex_unlock(&w->identity_lock);
    return rv;
}

static int refuse(struct wal_private *w, uint64_t lacking,
                  struct err_info *info)
{
    return commit_failure(w, NULL) != 0
               ? commit_failure(w, info)
               : err_set(info, ERR_NOSPACE,
                         "cannot append to the log in %s: no space left on the "
                         "device, except for a compaction; %llu bytes are "
                         "lacking: free them on the device, or delete as many "
                         "bytes of data and then call wal_compact_logs",
                         w->dir, (unsigned long long)lacking);
}

static int append(struct wal_private *w, const struct entry *e,
                  struct err_info *info)
{
    struct space_wait wait = {0};
    int rv;

    do {
        uint64_t lacking = compact_space_admit(w, e);

        wait.is_refused = lacking > 0;
        rv = wait.is_refused ? refuse(w, lacking, info) : 0;
        rv = rv == 0 ? allow(w, e, info) : rv;
        rv = rv == 0 ? commit_append(w, e, info) : rv;
    } while (rv == ERR_NOSPACE && compact_await_space(w, e, &wait));
    return rv;
}

static int append_batch(struct wal_private *w, const wal_op_t *ops, size_t n,
                        size_t size, struct err_info *info)
{
    uint8_t *payload = malloc(size);
    struct entry batch = {ENTRY_BATCH, {NULL, 0}, {payload, size}};
    struct byte_writer out;
    int rv;

    if (payload == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    out = byte_writer(payload, size);
    for (size_t i = 0; i < n; i++) {
        struct entry e = entry_of(&ops[i]);

        entry_put_in_batch(&out, &e);
    }
    rv = append(w, &batch, info);
    free(payload);
    return rv;
}

int wal_append_batch(wal_t *wal, const wal_op_t *ops, size_t n)
{
    struct wal_private *w = wal_inside(wal);
    struct err_info info;
    size_t size = 0;
    int rv;

    if (w == NULL) {
        return -1;
    }
    rv = check_batch(ops, n, &size, &info);
    if (rv == 0) {
        rv = size == 0 ? commit_failure(w, &info)
                       : append_batch(w, ops, n, size, &info);
    }
    return rv == 0 ? 0 : error_return(rv, &info);
}

/* A NULL string gets a size, so that `check` refuses it. */
static size_t size_of(const char *text)
{
    return text == NULL ? 1 : strlen(text);
}

int wal_append(wal_t *wal, uint8_t op, const char *key, const char *value)
{
    struct wal_private *w = wal_inside(wal);
    wal_op_t given = {op, key, 0, value, 0};
    struct err_info info;
    int rv;

    if (w == NULL) {
        return -1;
    }
    given.key_size = size_of(key);
    given.value_size =
        op == WAL_OP_SET || op == WAL_OP_MOD ? size_of(value) : 0;
    rv = check(&given, &info);
    if (rv == 0) {
        struct entry e = entry_of(&given);

        rv = append(w, &e, &info);
    }
    return rv == 0 ? 0 : error_return(rv, &info);
}
