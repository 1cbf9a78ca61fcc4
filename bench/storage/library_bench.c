/* Runs one load on the embedded library, RocksDB or LevelDB, each with its
 * default options, and prints the results as JSON; see
 * bench/measure/storage_library.py.
 *
 *   library_bench STORE DIR synced|unsynced|batches THREADS MILLISECONDS
 *   library_bench STORE DIR compact KEYS ROUNDS
 *
 * STORE is concordkv, rocksdb or leveldb. The C interfaces of the last two
 * differ only in that prefix. They are loaded at run time, so the build does
 * not need them, and the memory of a run is that of one store. */
#include <dlfcn.h>
#include <inttypes.h>
#include <stdbool.h>

#include "persist/kv_persist.h"

enum {
    RATE_KEYS = 100000,
    KEY_SIZE = 32,
    VALUE_BYTES = 100,
    RELEASE_MS_MAX = 30000,
    THREADS_MAX = 256,
    APPENDS_PER_CLOCK_READ = 16,
    BATCH_OPS = 100
};

struct store {
    const char *name;
    wal_t wal;
    void *library; /* NULL: the store is `wal` */
    void *db;
    void *write_options;
    void (*put)(void *db, void *options, const char *key, size_t key_size,
                const char *value, size_t value_size, char **error);
    bool batches;    /* the load is synced batches of BATCH_OPS */
    unsigned n_keys; /* of the load `compact` */
    unsigned last_round;
};

struct writer {
    pthread_t thread;
    struct store *store;
    double until_s;
    unsigned seed;
    uint64_t n_appends;
};

static void require(bool ok, const char *problem)
{
    if (!ok) {
        (void)fprintf(stderr, "library_bench: %s\n", problem);
        exit(1);
    }
}

static void require_wal(int rv)
{
    if (rv != 0) {
        require(false, persist_errmsg());
    }
}

static double now_s(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* ---- the stores -----------------------------------------------------------*/

/* Set the function pointer at `out` to the function STORE_name. */
static void find(const struct store *s, const char *name, void *out)
{
    char symbol[128];
    void *address;

    (void)snprintf(symbol, sizeof symbol, "%s_%s", s->name, name);
    address = dlsym(s->library, symbol);
    require(address != NULL, dlerror());
    memcpy(out, (const void *)&address, sizeof address);
}

/* Return new options of a kind, with one flag set to `value`. */
static void *new_options(const struct store *s, const char *creator,
                         const char *setter, bool value)
{
    void *(*create)(void);
    void (*set)(void *options, unsigned char value);
    void *options;

    find(s, creator, (void *)&create);
    find(s, setter, (void *)&set);
    options = create();
    set(options, value);
    return options;
}

static void open_store(struct store *s, const char *dir, bool sync)
{
    void *(*open_db)(void *options, const char *dir, char **error);
    char file[128];
    char *error = NULL;

    if (strcmp(s->name, "concordkv") == 0) {
        require_wal(wal_init(&s->wal, dir, sync));
        return;
    }
    (void)snprintf(file, sizeof file, "lib%s.so", s->name);
    s->library = dlopen(file, RTLD_NOW);
    require(s->library != NULL, dlerror());
    find(s, "open", (void *)&open_db);
    find(s, "put", (void *)&s->put);
    s->write_options =
        new_options(s, "writeoptions_create", "writeoptions_set_sync", sync);
    s->db = open_db(
        new_options(s, "options_create", "options_set_create_if_missing", true),
        dir, &error);
    require(error == NULL, error);
}

static void close_store(struct store *s)
{
    void (*close_db)(void *db);

    if (s->library == NULL) {
        wal_destroy(&s->wal);
        return;
    }
    find(s, "close", (void *)&close_db);
    close_db(s->db);
}

static void append(struct store *s, unsigned number, const char *value)
{
    char key[KEY_SIZE];
    int size = snprintf(key, sizeof key, "key:%08u", number);
    char *error = NULL;

    if (s->library == NULL) {
        require_wal(wal_append(&s->wal, WAL_OP_SET, key, value));
        return;
    }
    s->put(s->db, s->write_options, key, (size_t)size, value, VALUE_BYTES,
           &error);
    require(error == NULL, error);
}

/* ---- the rate -------------------------------------------------------------*/

static void *write_main(void *arg)
{
    struct writer *w = arg;
    char value[VALUE_BYTES + 1];
    unsigned seed = w->seed;
    uint64_t n = 0;

    while (now_s() < w->until_s) {
        for (unsigned i = 0; i < APPENDS_PER_CLOCK_READ; i++) {
            (void)snprintf(value, sizeof value, "%0*" PRIu64, VALUE_BYTES, n++);
            append(w->store, (unsigned)rand_r(&seed) % RATE_KEYS, value);
        }
    }
    w->n_appends = n;
    return NULL;
}

/* One thread's WriteBatch of RocksDB or LevelDB. */
struct write_batch {
    void *batch;
    void (*clear)(void *batch);
    void (*put)(void *batch, const char *key, size_t key_size,
                const char *value, size_t value_size);
    void (*write)(void *db, void *options, void *batch, char **error);
    void (*destroy)(void *batch);
};

static void open_batch(const struct store *s, struct write_batch *b)
{
    void *(*create)(void);

    find(s, "writebatch_create", (void *)&create);
    find(s, "writebatch_clear", (void *)&b->clear);
    find(s, "writebatch_put", (void *)&b->put);
    find(s, "writebatch_destroy", (void *)&b->destroy);
    find(s, "write", (void *)&b->write);
    b->batch = create();
}

static void append_batch(struct store *s, const struct write_batch *b,
                         const wal_op_t *ops)
{
    char *error = NULL;

    if (b->batch == NULL) {
        require_wal(wal_append_batch(&s->wal, ops, BATCH_OPS));
        return;
    }
    b->clear(b->batch);
    for (const wal_op_t *op = ops; op < ops + BATCH_OPS; op++) {
        b->put(b->batch, op->key, op->key_size, op->value, op->value_size);
    }
    b->write(s->db, s->write_options, b->batch, &error);
    require(error == NULL, error);
}

/* The same keys and values as in write_main. */
static void *write_batches_main(void *arg)
{
    struct writer *w = arg;
    char keys[BATCH_OPS][KEY_SIZE], values[BATCH_OPS][VALUE_BYTES + 1];
    wal_op_t ops[BATCH_OPS];
    struct write_batch b = {0};

    if (w->store->library != NULL) {
        open_batch(w->store, &b);
    }
    while (now_s() < w->until_s) {
        for (unsigned i = 0; i < BATCH_OPS; i++) {
            int size = snprintf(keys[i], KEY_SIZE, "key:%08u",
                                (unsigned)rand_r(&w->seed) % RATE_KEYS);

            (void)snprintf(values[i], sizeof *values, "%0*" PRIu64, VALUE_BYTES,
                           w->n_appends++);
            ops[i] = (wal_op_t){WAL_OP_SET, keys[i], (size_t)size, values[i],
                                VALUE_BYTES};
        }
        append_batch(w->store, &b, ops);
    }
    if (b.batch != NULL) {
        b.destroy(b.batch);
    }
    return NULL;
}

static void measure_rate(struct store *s, unsigned n_threads, unsigned ms)
{
    struct writer writers[THREADS_MAX];
    double began = now_s();
    persist_stats_t stats;
    uint64_t n = 0;

    require(n_threads <= THREADS_MAX, "too many threads");
    for (unsigned i = 0; i < n_threads; i++) {
        struct writer *w = &writers[i];

        *w = (struct writer){
            .store = s, .until_s = began + ms / 1e3, .seed = i + 1};
        require(pthread_create(&w->thread, NULL,
                               s->batches ? write_batches_main : write_main,
                               w) == 0,
                "cannot start a thread");
    }
    for (unsigned i = 0; i < n_threads; i++) {
        pthread_join(writers[i].thread, NULL);
        n += writers[i].n_appends;
    }
    printf("{\"rate\": %.0f", (double)n / (now_s() - began));
    if (s->library == NULL) {
        require_wal(wal_get_stats(&s->wal, &stats));
        printf(", \"appends_per_write\": %.2f",
               stats.batch_entries.mean * (s->batches ? BATCH_OPS : 1));
    }
    puts("}");
}

/* ---- compaction -----------------------------------------------------------*/

/* Half of the value is random letters, and half is the same for all keys. */
static void make_value(unsigned number, unsigned round, char *value)
{
    unsigned seed = number * 1009 + round;

    memset(value, '.', VALUE_BYTES);
    value[VALUE_BYTES] = '\0';
    for (unsigned i = 0; i < VALUE_BYTES / 2; i++) {
        value[i] = (char)('a' + rand_r(&seed) % 26);
    }
}

static int get_keys(void *engine, char ***keys, int *count)
{
    const struct store *s = engine;

    *count = (int)s->n_keys;
    *keys = (char **)calloc(s->n_keys, sizeof **keys);
    require(*keys != NULL, "out of memory");
    for (unsigned i = 0; i < s->n_keys; i++) {
        require(asprintf(&(*keys)[i], "key:%08u", i) > 0, "out of memory");
    }
    return 0;
}

static int get_value(void *engine, const char *key, char **value)
{
    const struct store *s = engine;

    *value = malloc(VALUE_BYTES + 1);
    require(*value != NULL, "out of memory");
    make_value((unsigned)strtoul(key + strlen("key:"), NULL, 10), s->last_round,
               *value);
    return 0;
}

/* getrusage would include the memory of the parent before exec. */
static unsigned long peak_kib(void)
{
    FILE *status = fopen("/proc/self/status", "r");
    char line[256];
    unsigned long kib = 0;

    require(status != NULL, "cannot open /proc/self/status");
    while (kib == 0 && fgets(line, sizeof line, status) != NULL) {
        if (strncmp(line, "VmHWM:", strlen("VmHWM:")) == 0) {
            kib = strtoul(line + strlen("VmHWM:"), NULL, 10);
        }
    }
    (void)fclose(status);
    return kib;
}

/* The library releases segments in the background. */
static void await_release(struct store *s)
{
    wal_file_info_t file;
    size_t n_files = SIZE_MAX;

    for (unsigned ms = 0; n_files > 1; ms++) {
        require(ms < RELEASE_MS_MAX, "the log was not released");
        (void)usleep(1000);
        require_wal(wal_list_files(&s->wal, &file, 1, &n_files));
    }
}

static void measure_compaction(struct store *s, unsigned n_keys,
                               unsigned n_rounds)
{
    void (*compact)(void *db, const char *first, size_t first_size,
                    const char *last, size_t last_size);
    char value[VALUE_BYTES + 1];

    s->n_keys = n_keys;
    s->last_round = n_rounds - 1;
    for (unsigned round = 0; round < n_rounds; round++) {
        for (unsigned i = 0; i < n_keys; i++) {
            make_value(i, round, value);
            append(s, i, value);
        }
    }
    if (s->library == NULL) {
        require_wal(wal_compact_logs(&s->wal, s, get_keys, get_value));
        await_release(s);
    } else {
        find(s, "compact_range", (void *)&compact);
        compact(s->db, NULL, 0, NULL, 0);
    }
    printf("{\"appended\": %" PRIu64 ", \"peak_kib\": %lu}\n",
           (uint64_t)n_keys * n_rounds *
               (sizeof "key:00000000" - 1 + VALUE_BYTES),
           peak_kib());
}

static unsigned positive(const char *text)
{
    char *end;
    unsigned long n = strtoul(text, &end, 10);

    require(*end == '\0' && n > 0 && n < 100000000,
            "a number must be from 1 to 99999999");
    return (unsigned)n;
}

int main(int argc, char **argv)
{
    const char *load = argc == 6 ? argv[3] : "";
    bool batches = strcmp(load, "batches") == 0;
    bool sync = batches || strcmp(load, "synced") == 0;
    bool compacts = strcmp(load, "compact") == 0;
    struct store s = {.batches = batches};

    require(sync || compacts || strcmp(load, "unsynced") == 0,
            "usage: STORE DIR synced|unsynced|batches THREADS MILLISECONDS, or "
            "STORE "
            "DIR compact KEYS ROUNDS");
    s.name = argv[1];
    open_store(&s, argv[2], sync);
    (compacts ? measure_compaction : measure_rate)(&s, positive(argv[4]),
                                                   positive(argv[5]));
    close_store(&s);
    return 0;
}
