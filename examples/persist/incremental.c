/* Append under a relaxed sync policy, and change the policy. */
#include <kv_persist.h>

int main(void)
{
    wal_t wal;

    /* 0: policy batch, synced in the background. */
    if (wal_init(&wal, "data", 0) != 0 ||
        wal_start_incremental_sync(&wal, NULL) != 0 || /* already on */
        wal_set_option(&wal, WAL_OPTION_BATCH_SIZE, 500) != 0 ||
        wal_set_option(&wal, WAL_OPTION_SYNC_INTERVAL_MS, 250) != 0) {
        fprintf(stderr, "%s\n", persist_errmsg());
        return 1;
    }
    for (int i = 0; i < 10000; i++) {
        char key[32];

        snprintf(key, sizeof key, "sensor:%d", i % 100);
        if (wal_append(&wal, WAL_OP_SET, key, "21.5") != 0) {
            fprintf(stderr, "%s\n", persist_errmsg());
            return 1;
        }
    }
    if (wal_incremental_sync(&wal, NULL) != 0) { /* as wal_force_sync */
        fprintf(stderr, "%s\n", persist_errmsg());
        return 1;
    }
    printf("%llu of %llu are durable\n",
           (unsigned long long)wal_durable_seq(&wal),
           (unsigned long long)wal_last_seq(&wal));

    wal.incremental_running = 0; /* sync by batch only */
    wal_set_option(&wal, WAL_OPTION_SYNC_POLICY, WAL_SYNC_ALWAYS);
    if (wal_append(&wal, WAL_OP_SET, "important", "yes") != 0) {
        return 1;
    }
    return wal_destroy(&wal) == 0 ? 0 : 1;
}
