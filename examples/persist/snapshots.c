/* Write a snapshot with two increments, and load them. */
#include <kv_persist.h>

static int save(void *engine, FILE *stream)
{
    return fprintf(stream, "%d\n", *(int *)engine) < 0 ? -1 : 0;
}

static int load(void *engine, FILE *stream)
{
    return fscanf(stream, "%d", (int *)engine) == 1 ? 0 : -1;
}

static int save_changes(void *engine, FILE *stream, uint64_t from, uint64_t to)
{
    (void)engine;
    return fprintf(stream, "%d\n", (int)(to - from)) < 0 ? -1 : 0;
}

static int apply_changes(void *engine, FILE *stream)
{
    int change;

    if (fscanf(stream, "%d", &change) != 1) {
        return -1;
    }
    *(int *)engine += change;
    return 0;
}

int main(void)
{
    int counter = 1000;
    int restored = 0;
    snapshot_t snap;

    if (snapshot_init(&snap, "counter") != 0 ||
        snapshot_create_at(&snap, &counter, 1000, save) != 0 ||
        snapshot_create_incremental(&snap, &counter, 1000, 1500,
                                    save_changes) != 0 ||
        snapshot_create_incremental(&snap, &counter, 1500, 1503,
                                    save_changes) != 0) {
        fprintf(stderr, "%s\n", persist_errmsg());
        return 1;
    }
    snapshot_destroy(&snap);

    if (snapshot_init(&snap, "counter") != 0 ||
        snapshot_load(&snap, &restored, load) != 0 ||
        snapshot_apply_incremental(&snap, &restored, apply_changes) != 0) {
        fprintf(stderr, "%s\n", persist_errmsg());
        return 1;
    }
    snapshot_destroy(&snap);
    printf("restored: %d\n", restored);
    return restored == 1503 ? 0 : 1;
}
