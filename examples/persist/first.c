/* Append operations to a log, and replay them at the next start. */
#include <kv_persist.h>

/* The program's store: here, a counter of operations and the last value. */
struct store {
    unsigned n;
    char last[64];
};

static int apply(void *engine, uint8_t op, const char *key, const char *value)
{
    struct store *store = engine;

    (void)key;
    store->n++;
    if (op != WAL_OP_DEL) {
        snprintf(store->last, sizeof store->last, "%s", value);
    }
    return 0;
}

static int fail(const char *what)
{
    fprintf(stderr, "%s: %s\n", what, persist_errmsg());
    return 1;
}

int main(void)
{
    struct store store = {0, ""};
    wal_t wal;

    /* 1: each append is durable when it returns. */
    if (wal_init(&wal, "data", 1) != 0) {
        return fail("wal_init");
    }
    if (wal_append(&wal, WAL_OP_SET, "user:1", "Ada") != 0 ||
        wal_append(&wal, WAL_OP_MOD, "user:1", "Ada Lovelace") != 0 ||
        wal_append(&wal, WAL_OP_SET, "user:2", "Grace") != 0 ||
        wal_append(&wal, WAL_OP_DEL, "user:2", NULL) != 0) {
        return fail("wal_append");
    }
    if (wal_force_sync(&wal) != 0) { /* all is durable already */
        return fail("wal_force_sync");
    }
    if (wal_destroy(&wal) != 0) {
        return fail("wal_destroy");
    }

    /* The next start of the program. */
    if (wal_init(&wal, "data", 1) != 0) {
        return fail("wal_init");
    }
    if (wal_recover(&wal, &store, apply) != 0) {
        return fail("wal_recover");
    }
    printf("%u operations, the last value is %s, the last sequence %llu\n",
           store.n, store.last, (unsigned long long)wal_last_seq(&wal));
    wal_destroy(&wal);
    return store.n >= 4 ? 0 : 1;
}
