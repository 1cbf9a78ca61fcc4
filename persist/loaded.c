#include "persist/loaded.h"

#include <stdint.h>

enum { LOADED_MAX = 64 };

/* Atomic. The pointers are inverted, because NULL is a valid engine. */
static uintptr_t engines[LOADED_MAX];
static unsigned n_added;

void loaded_add(const void *engine)
{
    if (!loaded_has(engine)) {
        unsigned i = __atomic_fetch_add(&n_added, 1, __ATOMIC_RELAXED);

        __atomic_store_n(&engines[i % LOADED_MAX], ~(uintptr_t)engine,
                         __ATOMIC_RELAXED);
    }
}

bool loaded_has(const void *engine)
{
    for (unsigned i = 0; i < LOADED_MAX; i++) {
        if (__atomic_load_n(&engines[i], __ATOMIC_RELAXED) ==
            ~(uintptr_t)engine) {
            return true;
        }
    }
    return false;
}

void loaded_clear(void)
{
    for (unsigned i = 0; i < LOADED_MAX; i++) {
        __atomic_store_n(&engines[i], 0, __ATOMIC_RELAXED);
    }
}
