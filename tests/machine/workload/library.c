/* The kinds library, library-batch (with wal_force_sync) and library-unsynced.
 * A snapshot has only the value of one operation. */
#include "tests/machine/workload/workload.h"

#include <errno.h>
#include <signal.h>
#include <sys/wait.h>

#include "kv_persist.h"

enum {
    SEGMENT_BYTES = 256 << 10,
    SYNC_OPS = 13,
    SNAPSHOT_OPS = 110,
    COMPACT_OPS = 410,
    COPY_OPS = 500
};

static void must(int result, const char *what)
{
    if (result != 0) {
        die("%s: %s", what, persist_errmsg());
    }
}

static unsigned number(const char *text)
{
    return (unsigned)strtoul(text, NULL, 10);
}

static int apply(void *engine, uint8_t op, const char *key, const char *value)
{
    (void)engine;
    model_found(number(key), op == WAL_OP_DEL ? NULL : value);
    return 0;
}

static int get_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    *count = 0;
    *keys = calloc(N_KEYS, sizeof **keys);
    for (unsigned key = 0; key < N_KEYS; key++) {
        if (model_versions[key] != 0 &&
            (*keys == NULL || asprintf(&(*keys)[(*count)++], "%u", key) < 0)) {
            die("out of memory");
        }
    }
    return 0;
}

static int get_value(void *engine, const char *key, char **value)
{
    (void)engine;
    *value = strdup(model_value(model_versions[number(key)]));
    return *value == NULL;
}

static int save(void *operation, FILE *to)
{
    return fputs(model_value(*(unsigned *)operation), to) < 0;
}

static int save_delta(void *operation, FILE *to, uint64_t first, uint64_t last)
{
    (void)first;
    (void)last;
    return save(operation, to);
}

static int load(void *operation, FILE *from)
{
    static char text[VALUE_BYTES_MAX + 1];
    const char *expected;

    text[fread(text, 1, VALUE_BYTES_MAX, from)] = '\0';
    *(unsigned *)operation = number(text);
    expected = model_value(number(text));
    return expected == NULL || strcmp(text, expected) != 0;
}

static void set(enum wal_option option, uint64_t value)
{
    must(wal_set_option(NULL, option, value), "option");
}

static void open_log(persist_state_t *p, const char *dir, bool syncs)
{
    memset(model_versions, 0, sizeof model_versions);
    set(WAL_OPTION_FILE_SIZE, SEGMENT_BYTES);
    must(persist_init(p, dir, syncs), dir);
    must(wal_recover(&p->wal, NULL, apply), "recover");
}

/* saved: the operation of the last snapshot in this life; 0: none. */
static void maintain(persist_state_t *p, unsigned i, unsigned *saved)
{
    char dir[32];

    if (i % COMPACT_OPS == 0) {
        must(wal_compact_logs(&p->wal, NULL, get_keys, get_value), "compact");
    }
    if (i % SNAPSHOT_OPS == 0 && model_value(i) != NULL) {
        must(*saved == 0 ? snapshot_create_at(&p->snap, &i, i, save)
                         : snapshot_create_incremental(&p->snap, &i, *saved, i,
                                                       save_delta),
             "snapshot");
        mark("snapshot", i);
        *saved = i;
    }
    if (i % COPY_OPS == 0) {
        (void)snprintf(dir, sizeof dir, "/mnt/copy%u", i);
        must(wal_backup(&p->wal, dir), "backup");
        mark("copy", i);
    }
}

static void live(const char *kind, unsigned life)
{
    bool syncs = strcmp(kind, "library") == 0;
    bool forces = strcmp(kind, "library-batch") == 0;
    unsigned saved = 0;
    persist_state_t p;
    char key[16];

    set(WAL_OPTION_COMPACT_THRESHOLD, 30);
    set(WAL_OPTION_COMPACT_RATIO, 1);
    set(WAL_OPTION_COMPACT_RATE, 0);
    set(WAL_OPTION_COMPRESSION, life % 2);
    open_log(&p, "/mnt/data", syncs);
    for (unsigned i = (unsigned)wal_last_seq(&p.wal) + 1; i <= life * LIFE_OPS;
         i++) {
        const char *value = model_value(i);

        (void)snprintf(key, sizeof key, "%u", model_key(i));
        must(wal_append(&p.wal, value != NULL ? WAL_OP_SET : WAL_OP_DEL, key,
                        value),
             "append");
        model_apply(model_versions, i);
        if (!syncs) {
            usleep(2000); /* for the thread that writes */
        }
        if (forces && i % SYNC_OPS == 0) {
            must(wal_force_sync(&p.wal), "sync");
        }
        if (!forces || i % SYNC_OPS == 0) {
            mark("log", i);
        }
        maintain(&p, i, &saved);
    }
    if (life % 3 != 0) {
        (void)raise(SIGKILL);
    }
    persist_destroy(&p);
}

void library_write(const char *kind)
{
    for (unsigned life = 1; life <= N_LIVES; life++) {
        int status = -1;

        if (fork() == 0) {
            live(kind, life);
            exit(0);
        }
        wait(&status);
        if (status != (life % 3 != 0 ? SIGKILL : 0)) {
            die("the writer has exited with status %#x", (unsigned)status);
        }
    }
}

/* Returns the operation of the snapshot; 0: there is none. */
static unsigned check(const char *dir, const char *name)
{
    unsigned saved = 0;
    persist_state_t p;

    open_log(&p, dir, true);
    model_print_reach(name);
    if (snapshot_load(&p.snap, &saved, load) == 0) {
        must(snapshot_apply_incremental(&p.snap, &saved, load), "deltas");
    } else {
        must(errno != ENOENT, "snapshot");
    }
    must(wal_append(&p.wal, WAL_OP_DEL, "0", NULL), "append");
    persist_destroy(&p);
    return saved;
}

void library_check(unsigned copy)
{
    char dir[32];

    printf("snapshot=%u\n", check("/mnt/data", "log"));
    if (copy != 0) {
        (void)snprintf(dir, sizeof dir, "/mnt/copy%u", copy);
        check(dir, "copy");
    }
}
