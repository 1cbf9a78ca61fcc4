/* Append from several threads, and read the statistics. */
#include <kv_persist.h>

static persist_state_t state; /* log and snapshots of one directory */

static void *writer(void *arg)
{
    char key[32];

    for (int i = 0; i < 200; i++) {
        snprintf(key, sizeof key, "thread-%d-%d", *(int *)arg, i);
        if (wal_append(&state.wal, WAL_OP_SET, key, "value") != 0) {
            fprintf(stderr, "%s\n", persist_errmsg());
            return NULL;
        }
    }
    return arg;
}

int main(void)
{
    pthread_t threads[4];
    int numbers[4];
    persist_stats_t stats;

    /* This starts the automatic compaction too. */
    if (persist_init(&state, "data", 1) != 0) {
        fprintf(stderr, "%s\n", persist_errmsg());
        return 1;
    }
    for (int i = 0; i < 4; i++) {
        numbers[i] = i;
        if (pthread_create(&threads[i], NULL, writer, &numbers[i]) != 0) {
            return 1;
        }
    }
    for (int i = 0; i < 4; i++) {
        pthread_join(threads[i], NULL);
    }
    if (persist_get_stats(&state, &stats) != 0) {
        return 1;
    }
    printf("%llu appends in %llu writes, mean %.0f us, p99 %.0f us\n",
           (unsigned long long)stats.write_ops,
           (unsigned long long)stats.sync_ops, stats.avg_write_latency,
           stats.p99_write_latency);
    persist_reset_stats(&state);
    persist_destroy(&state);
    return stats.write_ops == 800 ? 0 : 1;
}
