/* The consistency check of a store: its trees, indexes, counts and hashes. */
#ifndef TESTS_LIB_STORE_CHECK_H
#define TESTS_LIB_STORE_CHECK_H

#include "node/store/store.h"

/* Assert all invariants. Call it on the thread that owns the store. */
void store_check(const struct store *s);

#endif
