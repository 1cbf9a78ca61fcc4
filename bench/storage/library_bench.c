/* Runs one load on a store of library_store.h, and prints the results as JSON;
 * see bench/measure/storage_library.py. DIR must exist.
 *
 *   library_bench STORE DIR synced MILLISECONDS THREADS
 *   library_bench STORE DIR batches|bulk MILLISECONDS
 *       overwrite RATE_KEYS keys at random; `bulk` commits each BULK_OPS puts
 *   library_bench STORE DIR load KEYS
 *       as `bulk`: write each key, then twice as many in a moving window; rest
 *   library_bench STORE DIR delete KEYS
 *       as `bulk`: delete nine of ten keys of `load`; rest */
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bench/storage/library_store.h"

enum {
    RATE_KEYS = 100000,
    BULK_OPS = 10000,
    WINDOW_SHARE = 20, /* the window is this part of the keys */
    THREADS_MAX = 256,
    N_LETTERS = 256 * 1024,
    WORD_BYTES = 10,
    REST_S_MAX = 120,
    REST_STEP_US = 250000,
    BUSY_PERCENT = 2 /* of a core, in a step of the rest */
};

struct writer {
    pthread_t thread;
    uint64_t seed, n_puts;
    double last_s, longest_s;
    char keys[STORE_BATCH_OPS][STORE_KEY_BYTES + 1];
    char values[STORE_BATCH_OPS][STORE_VALUE_BYTES + 1];
};

static const struct store *store;
static unsigned n_in_commit; /* 0: each put is durable */
static double until_s;
static char letters[N_LETTERS];

static double seconds(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static unsigned draw(struct writer *w, unsigned n)
{
    w->seed = w->seed * UINT64_C(2862933555777941757) + 3037000493;
    return (unsigned)((w->seed >> 32) * n >> 32);
}

/* Half of a value is random letters, and half is the same for all keys. */
static void put(struct writer *w, unsigned number, bool deletes)
{
    char *key = w->keys[w->n_puts % STORE_BATCH_OPS];
    char *value = w->values[w->n_puts % STORE_BATCH_OPS];
    double now;

    for (unsigned i = STORE_KEY_BYTES; i-- > 0; number /= 10) {
        key[i] = (char)('0' + number % 10);
    }
    memset(value, '.', STORE_VALUE_BYTES);
    for (unsigned i = 0; i < STORE_VALUE_BYTES / 2; i += WORD_BYTES) {
        memcpy(value + i, letters + draw(w, N_LETTERS - WORD_BYTES),
               WORD_BYTES);
    }
    store->put(key, deletes ? NULL : value);
    w->n_puts++;
    if (n_in_commit > 0 && w->n_puts % n_in_commit == 0) {
        store->commit();
    }
    now = seconds(CLOCK_MONOTONIC);
    if (now - w->last_s > w->longest_s) {
        w->longest_s = now - w->last_s;
    }
    w->last_s = now;
}

static bool owes_commit(const struct writer *w)
{
    return n_in_commit > 0 && w->n_puts % n_in_commit != 0;
}

static void *overwrite_main(void *writer)
{
    struct writer *w = writer;

    do {
        put(w, draw(w, RATE_KEYS), false);
    } while (w->last_s < until_s || owes_commit(w));
    return NULL;
}

static void overwrite(struct writer *writers, unsigned n_threads)
{
    for (struct writer *w = writers; w < writers + n_threads; w++) {
        store_require(pthread_create(&w->thread, NULL, overwrite_main, w) == 0,
                      "cannot start a thread");
    }
    for (unsigned i = 0; i < n_threads; i++) {
        pthread_join(writers[i].thread, NULL);
    }
}

static void write_keys(struct writer *w, unsigned n_keys, bool deletes)
{
    for (unsigned i = 0; i < n_keys; i++) {
        if (!deletes || i % 10 != 0) {
            put(w, i, deletes);
        }
    }
    for (unsigned i = 0; !deletes && i < 2 * n_keys; i++) {
        put(w, (i / 2 + draw(w, n_keys / WINDOW_SHARE)) % n_keys, false);
    }
    if (owes_commit(w)) {
        store->commit();
    }
}

/* Wait until the threads of the store have finished their work. */
static void rest(void)
{
    double began = seconds(CLOCK_MONOTONIC), now = began, busy = began;

    while (now - busy < store->idle_s) {
        double cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);

        store_require(now - began < REST_S_MAX, "the store stays busy");
        (void)usleep(REST_STEP_US);
        now = seconds(CLOCK_MONOTONIC);
        cpu = seconds(CLOCK_PROCESS_CPUTIME_ID) - cpu;
        busy = cpu * 1e6 > REST_STEP_US / 100.0 * BUSY_PERCENT ? now : busy;
    }
}

static unsigned positive(const char *text, unsigned max)
{
    char *end;
    unsigned long n = strtoul(text, &end, 10);

    store_require(*end == '\0' && n > 0 && n <= max,
                  "a number is out of range");
    return (unsigned)n;
}

int main(int argc, char **argv)
{
    const char *load = argc >= 5 ? argv[3] : "";
    bool deletes = strcmp(load, "delete") == 0;
    bool rests = deletes || strcmp(load, "load") == 0;
    enum store_mode mode = strcmp(load, "synced") == 0    ? STORE_SYNCED
                           : strcmp(load, "batches") == 0 ? STORE_BATCHES
                                                          : STORE_BULK;
    static struct writer writers[THREADS_MAX];
    double began, took, cpu, longest = 0, n_puts = 0;
    unsigned n, n_threads;

    store_require((mode != STORE_BULK || rests || strcmp(load, "bulk") == 0) &&
                      argc == (mode == STORE_SYNCED ? 6 : 5),
                  "usage: STORE DIR synced MS THREADS | batches MS | bulk MS | "
                  "load KEYS | delete KEYS");
    n = positive(argv[4], 100000000);
    n_threads = argc == 6 ? positive(argv[5], THREADS_MAX) : 1;
    n_in_commit = mode == STORE_BULK      ? BULK_OPS
                  : mode == STORE_BATCHES ? STORE_BATCH_OPS
                                          : 0;
    for (size_t i = 0; i < N_LETTERS; i++) {
        letters[i] = (char)('a' + draw(writers, 26));
    }
    store = store_find(argv[1]);
    store->open(store->name, argv[2], mode);
    cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    began = seconds(CLOCK_MONOTONIC);
    until_s = began + n / 1e3;
    for (unsigned i = 0; i < n_threads; i++) {
        writers[i].seed = i + 1;
        writers[i].last_s = began;
    }
    rests ? write_keys(writers, n, deletes) : overwrite(writers, n_threads);
    took = seconds(CLOCK_MONOTONIC) - began;
    if (rests) {
        rest();
    }
    store->close();
    for (const struct writer *w = writers; w < writers + n_threads; w++) {
        n_puts += (double)w->n_puts;
        longest = w->longest_s > longest ? w->longest_s : longest;
    }
    printf("{\"rate\": %.0f, \"longest_ms\": %.3f, \"cpu_s\": %.3f}\n",
           n_puts / took, longest * 1e3,
           seconds(CLOCK_PROCESS_CPUTIME_ID) - cpu);
    return 0;
}
