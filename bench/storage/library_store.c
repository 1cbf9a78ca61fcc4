/* Implements the stores. The declarations and constants of the other stores
 * follow their C headers. */
#include "bench/storage/library_store.h"

#include <dlfcn.h>

#include "persist/kv_persist.h"

static enum store_mode mode;
static void *library, *db;

void store_require(bool ok, const char *problem)
{
    if (!ok) {
        (void)fprintf(stderr, "library_bench: %s\n", problem);
        exit(1);
    }
}

static void load(const char *name, enum store_mode chosen)
{
    char file[64];

    (void)snprintf(file, sizeof file, "lib%s.so", name);
    library = dlopen(file, RTLD_NOW);
    store_require(library != NULL, dlerror());
    mode = chosen;
}

/* Set the function pointer at `out` to the function PREFIX_NAME. */
static void find(const char *prefix, const char *name, void *out)
{
    char symbol[128];
    void *address;

    (void)snprintf(symbol, sizeof symbol, "%s_%s", prefix, name);
    address = dlsym(library, symbol);
    store_require(address != NULL, dlerror());
    memcpy(out, (const void *)&address, sizeof address);
}

#define FIND(prefix, api, name) find(prefix, #name, (void *)&(api).name)

/* ---- ConcordKV ------------------------------------------------------------*/

static struct {
    persist_state_t state;
    wal_op_t ops[STORE_BATCH_OPS];
    size_t n_ops;
} own;

static void own_check(int rv)
{
    if (rv != 0) {
        store_require(false, persist_errmsg());
    }
}

static void own_open(const char *name, const char *dir, enum store_mode chosen)
{
    (void)name;
    mode = chosen;
    own_check(persist_init(&own.state, dir, mode != STORE_BULK));
}

static void own_put(const char *key, const char *value)
{
    uint8_t op = value == NULL ? WAL_OP_DEL : WAL_OP_SET;

    if (mode == STORE_BATCHES) {
        own.ops[own.n_ops++] =
            (wal_op_t){op, key, STORE_KEY_BYTES, value, STORE_VALUE_BYTES};
    } else {
        own_check(wal_append(&own.state.wal, op, key, value));
    }
}

static void own_commit(void)
{
    own_check(mode == STORE_BATCHES
                  ? wal_append_batch(&own.state.wal, own.ops, own.n_ops)
                  : wal_force_sync(&own.state.wal));
    own.n_ops = 0;
}

static void own_close(void)
{
    persist_destroy(&own.state);
}

/* ---- RocksDB and LevelDB, whose functions differ only in the prefix -------*/

static struct {
    void *(*options_create)(void);
    void (*options_set_create_if_missing)(void *options, unsigned char value);
    void *(*writeoptions_create)(void);
    void (*writeoptions_set_sync)(void *options, unsigned char value);
    void *(*open)(void *options, const char *dir, char **error);
    void (*put)(void *db, void *options, const char *key, size_t key_size,
                const char *value, size_t value_size, char **error);
    void *(*writebatch_create)(void);
    void (*writebatch_put)(void *batch, const char *key, size_t key_size,
                           const char *value, size_t value_size);
    void (*writebatch_delete)(void *batch, const char *key, size_t key_size);
    void (*writebatch_clear)(void *batch);
    void (*write)(void *db, void *options, void *batch, char **error);
    void (*close)(void *db);
    void *options, *synced, *batch;
} lsm;

static void lsm_open(const char *name, const char *dir, enum store_mode chosen)
{
    char *error = NULL;

    load(name, chosen);
    FIND(name, lsm, options_create);
    FIND(name, lsm, options_set_create_if_missing);
    FIND(name, lsm, writeoptions_create);
    FIND(name, lsm, writeoptions_set_sync);
    FIND(name, lsm, open);
    FIND(name, lsm, put);
    FIND(name, lsm, writebatch_create);
    FIND(name, lsm, writebatch_put);
    FIND(name, lsm, writebatch_delete);
    FIND(name, lsm, writebatch_clear);
    FIND(name, lsm, write);
    FIND(name, lsm, close);
    lsm.options = lsm.options_create();
    lsm.options_set_create_if_missing(lsm.options, 1);
    lsm.synced = lsm.writeoptions_create();
    lsm.writeoptions_set_sync(lsm.synced, 1);
    lsm.batch = lsm.writebatch_create();
    db = lsm.open(lsm.options, dir, &error);
    store_require(error == NULL, error);
}

static void lsm_put(const char *key, const char *value)
{
    char *error = NULL;

    if (value == NULL) {
        lsm.writebatch_delete(lsm.batch, key, STORE_KEY_BYTES);
    } else if (mode == STORE_SYNCED) {
        lsm.put(db, lsm.synced, key, STORE_KEY_BYTES, value, STORE_VALUE_BYTES,
                &error);
    } else {
        lsm.writebatch_put(lsm.batch, key, STORE_KEY_BYTES, value,
                           STORE_VALUE_BYTES);
    }
    store_require(error == NULL, error);
}

static void lsm_commit(void)
{
    char *error = NULL;

    lsm.write(db, lsm.synced, lsm.batch, &error);
    store_require(error == NULL, error);
    lsm.writebatch_clear(lsm.batch);
}

static void lsm_close(void)
{
    lsm.close(db);
}

/* ---- SQLite ---------------------------------------------------------------*/

enum { SQLITE_DONE = 101 };

static struct {
    int (*open)(const char *path, void **db);
    int (*exec)(void *db, const char *text, void *cb, void *ctx, char **error);
    int (*prepare_v2)(void *db, const char *text, int size, void **statement,
                      const char **rest);
    int (*bind_blob)(void *statement, int i, const void *data, int size,
                     void (*destroy)(void *));
    int (*step)(void *statement);
    int (*reset)(void *statement);
    int (*finalize)(void *statement);
    int (*get_autocommit)(void *db);
    const char *(*errmsg)(void *db);
    int (*close)(void *db);
    void *set, *delete;
} sql;
static pthread_mutex_t sql_lock = PTHREAD_MUTEX_INITIALIZER;

static void sql_check(int rv)
{
    if (rv != 0 && rv != SQLITE_DONE) {
        store_require(false, sql.errmsg(db));
    }
}

static void sql_run(const char *text)
{
    sql_check(sql.exec(db, text, NULL, NULL, NULL));
}

static void sql_open(const char *name, const char *dir, enum store_mode chosen)
{
    char path[4096];

    load(name, chosen);
    FIND(name, sql, open);
    FIND(name, sql, exec);
    FIND(name, sql, prepare_v2);
    FIND(name, sql, bind_blob);
    FIND(name, sql, step);
    FIND(name, sql, reset);
    FIND(name, sql, finalize);
    FIND(name, sql, get_autocommit);
    FIND(name, sql, errmsg);
    FIND(name, sql, close);
    (void)snprintf(path, sizeof path, "%s/db", dir);
    sql_check(sql.open(path, &db));
    sql_run("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
            "CREATE TABLE IF NOT EXISTS pairs"
            "(key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID");
    sql_check(sql.prepare_v2(db, "REPLACE INTO pairs VALUES (?, ?)", -1,
                             &sql.set, NULL));
    sql_check(sql.prepare_v2(db, "DELETE FROM pairs WHERE key = ?", -1,
                             &sql.delete, NULL));
}

static void sql_put(const char *key, const char *value)
{
    void *statement = value == NULL ? sql.delete : sql.set;

    pthread_mutex_lock(&sql_lock);
    if (mode != STORE_SYNCED && sql.get_autocommit(db)) {
        sql_run("BEGIN");
    }
    sql_check(sql.bind_blob(statement, 1, key, STORE_KEY_BYTES, NULL));
    if (value != NULL) {
        sql_check(sql.bind_blob(statement, 2, value, STORE_VALUE_BYTES, NULL));
    }
    sql_check(sql.step(statement));
    sql_check(sql.reset(statement));
    pthread_mutex_unlock(&sql_lock);
}

static void sql_commit(void)
{
    sql_run("COMMIT");
}

static void sql_close(void)
{
    sql_check(sql.finalize(sql.set));
    sql_check(sql.finalize(sql.delete));
    sql_check(sql.close(db));
}

/* ---- LMDB -----------------------------------------------------------------*/

struct lmdb_bytes {
    size_t size;
    const void *data;
};

static struct {
    int (*env_create)(void **env);
    int (*env_set_mapsize)(void *env, size_t bytes);
    int (*env_open)(void *env, const char *dir, unsigned flags, mode_t mode);
    int (*txn_begin)(void *env, void *parent, unsigned flags, void **txn);
    int (*dbi_open)(void *txn, const char *name, unsigned flags, unsigned *dbi);
    int (*put)(void *txn, unsigned dbi, struct lmdb_bytes *key,
               struct lmdb_bytes *value, unsigned flags);
    int (*del)(void *txn, unsigned dbi, struct lmdb_bytes *key,
               struct lmdb_bytes *value);
    int (*txn_commit)(void *txn);
    char *(*strerror)(int code);
    void (*env_close)(void *env);
    unsigned dbi;
} mdb;
static __thread void *txn;

static void lmdb_check(int rv)
{
    if (rv != 0) {
        store_require(false, mdb.strerror(rv));
    }
}

static void lmdb_commit(void)
{
    lmdb_check(mdb.txn_commit(txn));
    txn = NULL;
}

static void lmdb_open(const char *name, const char *dir, enum store_mode chosen)
{
    load(name, chosen);
    FIND("mdb", mdb, env_create);
    FIND("mdb", mdb, env_set_mapsize);
    FIND("mdb", mdb, env_open);
    FIND("mdb", mdb, txn_begin);
    FIND("mdb", mdb, dbi_open);
    FIND("mdb", mdb, put);
    FIND("mdb", mdb, del);
    FIND("mdb", mdb, txn_commit);
    FIND("mdb", mdb, strerror);
    FIND("mdb", mdb, env_close);
    lmdb_check(mdb.env_create(&db));
    lmdb_check(
        mdb.env_set_mapsize(db, (size_t)1 << (sizeof(size_t) > 4 ? 36 : 30)));
    lmdb_check(mdb.env_open(db, dir, 0, 0600));
    lmdb_check(mdb.txn_begin(db, NULL, 0, &txn));
    lmdb_check(mdb.dbi_open(txn, NULL, 0, &mdb.dbi));
    lmdb_commit();
}

static void lmdb_put(const char *key, const char *value)
{
    struct lmdb_bytes k = {STORE_KEY_BYTES, key};
    struct lmdb_bytes v = {STORE_VALUE_BYTES, value};

    if (txn == NULL) {
        lmdb_check(mdb.txn_begin(db, NULL, 0, &txn));
    }
    lmdb_check(value == NULL ? mdb.del(txn, mdb.dbi, &k, NULL)
                             : mdb.put(txn, mdb.dbi, &k, &v, 0));
    if (mode == STORE_SYNCED) {
        lmdb_commit();
    }
}

static void lmdb_close(void)
{
    mdb.env_close(db);
}

const struct store *store_find(const char *name)
{
    static const struct store stores[] = {
        {"concordkv", 5, own_open, own_put, own_commit, own_close},
        {"rocksdb", 2, lsm_open, lsm_put, lsm_commit, lsm_close},
        {"leveldb", 2, lsm_open, lsm_put, lsm_commit, lsm_close},
        {"sqlite3", 0, sql_open, sql_put, sql_commit, sql_close},
        {"lmdb", 0, lmdb_open, lmdb_put, lmdb_commit, lmdb_close}};

    for (size_t i = 0; i < sizeof stores / sizeof *stores; i++) {
        if (strcmp(stores[i].name, name) == 0) {
            return &stores[i];
        }
    }
    store_require(false, "the store is unknown");
    return NULL;
}
