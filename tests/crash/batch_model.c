#include "tests/crash/batch_model.h"

#include <errno.h>
#include <inttypes.h>

#include "persist/compact.h"
#include "raftlog/identity.h"

enum { KEYS = 23, KEY_BYTES = 3, OPS_MAX = 8 };
/* Less than any batch takes, so a run is full in the middle of each. */
enum { RUN_BYTES = 100 };

static int api_result(int rv, struct err_info *info)
{
    int saved = errno;
    if (rv != 0) {
        rv = err_set(info, saved == EBADMSG ? ERR_CORRUPT : ERR_IO, "%s",
                     persist_errmsg());
    }
    errno = saved;
    return rv;
}

static unsigned n_ops_of(uint64_t i)
{
    return 3 + (unsigned)(i % (OPS_MAX - 2));
}

static unsigned key_of(uint64_t i, unsigned j)
{
    return (unsigned)((i * 5 + j % (n_ops_of(i) - 1)) % KEYS);
}

/* Names the value of operation j; 0: it deletes the key. */
static uint64_t stamp_of(uint64_t i, unsigned j)
{
    return (i + j) % 4 == 0 ? 0 : i * OPS_MAX + j;
}

size_t batch_model_value(uint64_t stamp, uint8_t out[BATCH_VALUE_MAX])
{
    size_t size = sizeof stamp + stamp * 641 % (BATCH_VALUE_MAX - sizeof stamp);
    memcpy(out, &stamp, sizeof stamp);
    for (size_t i = sizeof stamp; i < size; i++) {
        stamp = stamp * 6364136223846793005u + 1;
        out[i] = (uint8_t)(stamp >> 56);
    }
    return size;
}

int batch_model_append(struct batch_model *m, wal_t *wal, struct err_info *info)
{
    uint8_t keys[OPS_MAX][KEY_BYTES] = {{0}}, values[OPS_MAX][BATCH_VALUE_MAX];
    wal_op_t ops[OPS_MAX];
    uint64_t i = ++m->appended;
    for (unsigned j = 0; j < n_ops_of(i); j++) {
        uint64_t stamp = stamp_of(i, j);
        keys[j][1] = (uint8_t)key_of(i, j);
        ops[j] =
            (wal_op_t){stamp == 0 ? WAL_OP_DEL : WAL_OP_SET, keys[j], KEY_BYTES,
                       values[j], batch_model_value(stamp, values[j])};
    }
    int rv = api_result(wal_append_batch(wal, ops, n_ops_of(i)), info);
    if (rv == 0) {
        m->durable = wal_durable_seq(wal);
    }
    return rv;
}

/* Stops at an operation that was never appended. */
static int apply(void *stamps, const wal_op_t *op)
{
    const uint8_t *key = op->key;
    uint8_t expected[BATCH_VALUE_MAX];
    uint64_t stamp = 0;
    if (op->key_size != KEY_BYTES || key[1] >= KEYS) {
        return -1;
    }
    if (op->op != WAL_OP_DEL) {
        stamp =
            op->value_size < sizeof stamp ? 0 : *(const uint64_t *)op->value;
        if (op->value_size != batch_model_value(stamp, expected) ||
            memcmp(op->value, expected, op->value_size) != 0) {
            return -1;
        }
    }
    ((uint64_t *)stamps)[key[1]] = stamp;
    return 0;
}

int batch_model_check(struct batch_model *m, wal_t *wal, struct err_info *info)
{
    uint64_t found[KEYS] = {0}, expected[KEYS] = {0};
    uint64_t last = wal_last_seq(wal);
    int rv = api_result(wal_recover_bytes(wal, found, apply), info);
    if (rv != 0) {
        return errno == ECANCELED ? ERR_CORRUPT : rv;
    }
    for (uint64_t i = 1; i <= last; i++) {
        for (unsigned j = 0; j < n_ops_of(i); j++) {
            expected[key_of(i, j)] = stamp_of(i, j);
        }
    }
    if (last < m->durable || last > m->appended ||
        memcmp(found, expected, sizeof found) != 0) {
        return err_set(info, ERR_CORRUPT,
                       "the state is not that of %" PRIu64 " batches; %" PRIu64
                       " were durable, %" PRIu64 " appended",
                       last, m->durable, m->appended);
    }
    m->durable = m->appended = last;
    return 0;
}

/* ---- the script ---- */

static int append_many(struct batch_model *m, wal_t *wal, unsigned n,
                       struct err_info *info)
{
    int rv = 0;
    while (rv == 0 && n-- > 0) {
        rv = batch_model_append(m, wal, info);
    }
    return rv;
}

static int require(bool ok, const char *problem, struct err_info *info)
{
    return ok ? 0 : err_set(info, ERR_CORRUPT, "%s", problem);
}

static uint64_t first_in_log(wal_t *wal)
{
    return raftlog_first_index(wal->wal_private->log);
}

static int play_synced(struct batch_model *m, wal_t *wal, struct err_info *info)
{
    struct compaction *c = &wal->wal_private->compaction;
    uint64_t memory_bytes = c->limits.memory_bytes;
    int rv = append_many(m, wal, 2, info);
    (void)wal_set_option(wal, WAL_OPTION_RETAIN_BYTES, 1 << 20);
    c->limits.memory_bytes = RUN_BYTES;
    rv = rv == 0 ? compact_now(wal->wal_private, false, info) : rv;
    c->limits.memory_bytes = memory_bytes;
    rv = rv == 0 ? append_many(m, wal, 10, info) : rv;
    rv = rv == 0 ? compact_now(wal->wal_private, false, info) : rv;
    m->has_retained = first_in_log(wal) == 1; /* a fault can override that */
    rv = rv == 0 ? batch_model_check(m, wal, info) : rv;
    if (rv == 0) {
        wal_cleanup_old_logs(wal, m->appended);
        m->has_released = first_in_log(wal) > 1;
    }
    return rv;
}

static int play_unsynced(struct batch_model *m, wal_t *wal, const char *root,
                         struct err_info *info)
{
    char copy[FILE_PATH_MAX];
    int rv = append_many(m, wal, 3, info);
    (void)file_path(copy, root, "copy");
    rv = rv == 0 ? api_result(wal_backup(wal, copy), info) : rv;
    m->copied = rv == 0 ? m->appended : 0;
    return rv == 0 ? append_many(m, wal, 2, info) : rv;
}

int batch_model_play(struct batch_model *m, const char *root,
                     struct err_info *info)
{
    char dir[FILE_PATH_MAX];
    int rv = 0;
    (void)file_path(dir, root, "wal");
    for (int sync = 1; rv == 0 && sync >= 0; sync--) {
        wal_t wal;
        rv = persist_model_open(&wal, dir, sync == 1, info);
        if (rv == 0) {
            rv = sync == 1 ? play_synced(m, &wal, info)
                           : play_unsynced(m, &wal, root, info);
            (void)wal_destroy(&wal);
        }
    }
    return rv;
}

static int check_folder(struct batch_model *m, const char *root,
                        const char *name, struct err_info *info)
{
    static struct identity id; /* large */
    char dir[FILE_PATH_MAX];
    wal_t wal;
    (void)file_path(dir, root, name);
    int rv = persist_model_open(&wal, dir, true, info);
    rv = rv == 0 ? batch_model_check(m, &wal, info) : rv;
    (void)wal_destroy(&wal);
    rv = rv == 0 ? identity_read(dir, &id, info) : rv;
    return rv == 0 ? require(id.has_batches || m->appended == 0,
                             "the identity has the old version", info)
                   : rv;
}

int batch_model_check_played(struct batch_model *m, const char *root,
                             struct err_info *info)
{
    struct batch_model copy = {.durable = m->copied, .appended = m->copied};
    int rv = m->copied > 0 ? check_folder(&copy, root, "copy", info) : 0;
    return rv == 0 ? check_folder(m, root, "wal", info) : rv;
}
