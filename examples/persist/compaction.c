/* Compact a log automatically, and from the program's own store. */
#include <kv_persist.h>

enum { N = 100 };

struct store {
    char *values[N]; /* key-0 ... key-99 */
    pthread_mutex_t lock;
};

static char *copy(const char *text)
{
    size_t size = strlen(text) + 1;
    char *out = malloc(size);

    if (out != NULL) {
        memcpy(out, text, size);
    }
    return out;
}

static int get_all_keys(void *engine, char ***keys, int *count)
{
    struct store *store = engine;
    char key[32];

    *keys = calloc(N, sizeof **keys); /* freed by the library */
    *count = 0;
    if (*keys == NULL) {
        return -1;
    }
    pthread_mutex_lock(&store->lock);
    for (int i = 0; i < N; i++) {
        if (store->values[i] != NULL) {
            snprintf(key, sizeof key, "key-%d", i);
            (*keys)[(*count)++] = copy(key);
        }
    }
    pthread_mutex_unlock(&store->lock);
    return 0;
}

static int get_value(void *engine, const char *key, char **value)
{
    struct store *store = engine;
    int i = atoi(key + 4);

    pthread_mutex_lock(&store->lock);
    *value = store->values[i] == NULL ? NULL : copy(store->values[i]);
    pthread_mutex_unlock(&store->lock);
    return 0;
}

static int set(wal_t *wal, struct store *store, int i, const char *value)
{
    char key[32];
    int rv;

    snprintf(key, sizeof key, "key-%d", i);
    pthread_mutex_lock(&store->lock);
    rv = wal_append(wal, WAL_OP_SET, key, value);
    if (rv == 0) {
        free(store->values[i]);
        store->values[i] = copy(value);
    }
    pthread_mutex_unlock(&store->lock);
    return rv;
}

static int count(void *engine, uint8_t op, const char *key, const char *value)
{
    (void)op;
    (void)key;
    (void)value;
    ++*(int *)engine;
    return 0;
}

int main(void)
{
    static struct store store;
    persist_stats_t stats;
    int n_replayed = 0;
    wal_t wal;

    pthread_mutex_init(&store.lock, NULL);
    if (wal_init(&wal, "data", 0) != 0 ||
        wal_start_compaction(&wal, &store, get_all_keys) != 0) {
        fprintf(stderr, "%s\n", persist_errmsg());
        return 1;
    }
    for (int i = 0; i < 100 * N; i++) {
        if (set(&wal, &store, i % N, "a value that is overwritten") != 0) {
            fprintf(stderr, "%s\n", persist_errmsg());
            return 1;
        }
    }
    wal.compact_running = 0; /* stop the automatic compaction */

    if (wal_compact_logs(&wal, &store, get_all_keys, get_value) != 0) {
        fprintf(stderr, "%s\n", persist_errmsg());
        return 1;
    }
    wal_cleanup_old_logs(&wal, wal_last_seq(&wal) + 1);
    if (wal_recover(&wal, &n_replayed, count) != 0 ||
        wal_get_stats(&wal, &stats) != 0) {
        return 1;
    }
    printf("%d operations are left of %llu, in %llu bytes\n", n_replayed,
           (unsigned long long)wal_last_seq(&wal),
           (unsigned long long)stats.compressed_log_size);
    wal_destroy(&wal);
    for (int i = 0; i < N; i++) {
        free(store.values[i]);
    }
    return n_replayed == N ? 0 : 1;
}
