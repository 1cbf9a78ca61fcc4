/* A program with persist_init whose store is a set of numbered keys. The tests
 * decide when it compacts. */
#ifndef TESTS_UNIT_PERSIST_PROGRAM_FIXTURE_H
#define TESTS_UNIT_PERSIST_PROGRAM_FIXTURE_H

#define FIXTURE_IN_MEMORY 1
#include "tests/unit/persist/wal_fixture.h"

#include "persist/compact.h"

enum { PROGRAM_KEYS = 4000 };

struct program {
    persist_state_t p;
    bool exists[PROGRAM_KEYS];
    /* Called once: by save after it has written, or before keys are listed. */
    void (*hook)(struct program *g);
};

#define program_ok(call)                                                       \
    do {                                                                       \
        if ((call) != 0) {                                                     \
            fail_msg("%s: %s", #call, persist_errmsg());                       \
        }                                                                      \
    } while (0)

static inline void program_open(struct program *g, const char *dir)
{
    program_ok(persist_init(&g->p, dir, 0));
    g->p.wal.compact_running = 0;
    (void)wal_inside(&g->p.wal);
}

/* Apply the operation to the keys first..end-1. */
static inline void program_change(struct program *g, uint8_t op, unsigned first,
                                  unsigned end)
{
    for (unsigned i = first; i < end; i++) {
        char key[16];
        snprintf(key, sizeof key, "%u", i);
        program_ok(wal_append(&g->p.wal, op, key, "v"));
        g->exists[i] = op != WAL_OP_DEL;
    }
}

static inline void program_run_hook(struct program *g)
{
    void (*hook)(struct program *g) = g->hook;
    g->hook = NULL;
    if (hook != NULL) {
        hook(g);
    }
}

static inline int program_save(void *engine, FILE *f)
{
    struct program *g = engine;
    size_t n = fwrite(g->exists, sizeof g->exists, 1, f);
    program_run_hook(g);
    return n != 1;
}

static inline int program_load(void *engine, FILE *f)
{
    struct program *g = engine;
    return fread(g->exists, sizeof g->exists, 1, f) != 1;
}

static inline int program_apply(void *engine, uint8_t op, const char *key,
                                const char *value)
{
    struct program *g = engine;
    (void)value;
    g->exists[strtoul(key, NULL, 10)] = op != WAL_OP_DEL;
    return 0;
}

static inline int program_get_keys(void *engine, char ***keys, int *count)
{
    struct program *g = engine;
    program_run_hook(g);
    *keys = calloc(PROGRAM_KEYS, sizeof **keys);
    *count = 0;
    for (unsigned i = 0; i < PROGRAM_KEYS; i++) {
        if (g->exists[i]) {
            assert_true(asprintf(&(*keys)[(*count)++], "%u", i) > 0);
        }
    }
    return 0;
}

static inline int program_get_value(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)key;
    *value = strdup("v");
    return 0;
}

static inline void program_snapshot(struct program *g)
{
    program_ok(snapshot_create(&g->p.snap, g, program_save));
}

/* Compact everything into one base, which has no tombstones. */
static inline void program_merge(struct program *g)
{
    struct wal_private *w = g->p.wal.wal_private;
    struct throttle throttle;
    struct err_info info;
    assert_int_equal(compact_now(w, false, &info), 0);
    compact_enter(w);
    throttle_start(&throttle, w, false);
    assert_int_equal(compact_merge(w, 0, &throttle, &info), 0);
    compact_leave(w);
}

/* Close the program and start it from dir. That must give the store that it has
 * now. */
static inline void program_restart(struct program *g, const char *dir)
{
    struct program before = *g;
    program_ok(persist_destroy(&g->p));
    program_open(g, dir);
    memset(g->exists, 0, sizeof g->exists);
    program_ok(wal_recover(&g->p.wal, g, program_apply));
    assert_memory_equal(g->exists, before.exists, sizeof g->exists);
}

#endif
