/* The embedded library and four other stores behind one interface, for
 * library_bench.c. Each has its default options, except for durability.
 *
 * The other stores are loaded at run time, so the build does not need them, and
 * the memory of a run is that of one store. A process opens one store. Any
 * error ends the process with a message. */
#ifndef BENCH_LIBRARY_STORE_H
#define BENCH_LIBRARY_STORE_H

#include <stdbool.h>

enum { STORE_KEY_BYTES = 12, STORE_VALUE_BYTES = 100, STORE_BATCH_OPS = 100 };

enum store_mode {
    STORE_SYNCED,  /* any thread; each put is durable, and none commits */
    STORE_BATCHES, /* one thread; a commit of STORE_BATCH_OPS puts is atomic */
    STORE_BULK     /* one thread; a commit makes the earlier puts durable */
};

struct store {
    const char *name;
    unsigned idle_s; /* its threads have finished after such a pause */
    void (*open)(const char *name, const char *dir, enum store_mode mode);
    /* Key and value end with a zero byte; a value of NULL deletes the key. In a
     * batch, both are retained until the commit. */
    void (*put)(const char *key, const char *value);
    void (*commit)(void);
    void (*close)(void);
};

/* name is concordkv, rocksdb, leveldb, sqlite3 or lmdb. */
const struct store *store_find(const char *name);
/* End the process unless ok. */
void store_require(bool ok, const char *problem);

#endif
