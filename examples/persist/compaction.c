/* Compact a log automatically, and at once with a check of the store. */
#include <kv_persist.h>

enum { N = 100, KEYS_MAX = 10000 };

struct store {
    int n;
    char *keys[KEYS_MAX];
    char *values[KEYS_MAX]; /* NULL: deleted */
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

/* Returns store->n for a new key. */
static int find(const struct store *store, const char *key)
{
    int i = 0;

    while (i < store->n && strcmp(store->keys[i], key) != 0) {
        i++;
    }
    return i;
}

static int apply(void *engine, uint8_t op, const char *key, const char *value)
{
    struct store *store = engine;
    int i = find(store, key);

    if (i == store->n) {
        if (i == KEYS_MAX || (store->keys[i] = copy(key)) == NULL) {
            return -1;
        }
        store->n++;
    }
    free(store->values[i]);
    store->values[i] = op == WAL_OP_DEL ? NULL : copy(value);
    return op == WAL_OP_DEL || store->values[i] != NULL ? 0 : -1;
}

static int get_all_keys(void *engine, char ***keys, int *count)
{
    struct store *store = engine;

    *keys = calloc(KEYS_MAX, sizeof **keys); /* freed by the library */
    if (*keys == NULL) {
        return -1;
    }
    for (*count = 0; *count < store->n; ++*count) {
        (*keys)[*count] = copy(store->keys[*count]);
    }
    return 0;
}

static int get_value(void *engine, const char *key, char **value)
{
    struct store *store = engine;
    const char *found = store->values[find(store, key)];

    *value = found == NULL ? NULL : copy(found);
    return found != NULL && *value == NULL ? -1 : 0;
}

static int set(wal_t *wal, struct store *store, int i, const char *value)
{
    char key[32];

    snprintf(key, sizeof key, "key-%d", i);
    if (wal_append(wal, WAL_OP_SET, key, value) != 0) {
        return -1;
    }
    return apply(store, WAL_OP_SET, key, value);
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

    if (wal_init(&wal, "data", 0) != 0 ||
        wal_recover(&wal, &store, apply) != 0 ||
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
    for (int i = 0; i < store.n; i++) {
        free(store.keys[i]);
        free(store.values[i]);
    }
    return wal_destroy(&wal) == 0 && n_replayed >= N ? 0 : 1;
}
