#include "persist/loaded.h"

enum { LOADED_MAX = 64 };

/* All atomic. */
static struct {
    const void *engine;
    uint64_t period; /* of the load; 0: unused */
} stores[LOADED_MAX];
static unsigned n_added;
static uint64_t present_period = 1;

bool loaded_since(const void *engine, uint64_t period)
{
    for (unsigned i = 0; i < LOADED_MAX; i++) {
        if (__atomic_load_n(&stores[i].period, __ATOMIC_ACQUIRE) >= period &&
            __atomic_load_n(&stores[i].engine, __ATOMIC_RELAXED) == engine) {
            return true;
        }
    }
    return false;
}

void loaded_add(const void *engine)
{
    uint64_t period = loaded_period();

    if (!loaded_since(engine, period)) {
        unsigned i =
            __atomic_fetch_add(&n_added, 1, __ATOMIC_RELAXED) % LOADED_MAX;

        __atomic_store_n(&stores[i].period, 0, __ATOMIC_RELAXED);
        __atomic_store_n(&stores[i].engine, engine, __ATOMIC_RELAXED);
        __atomic_store_n(&stores[i].period, period, __ATOMIC_RELEASE);
    }
}

uint64_t loaded_period(void)
{
    return __atomic_load_n(&present_period, __ATOMIC_RELAXED);
}

void loaded_end_period(void)
{
    __atomic_add_fetch(&present_period, 1, __ATOMIC_RELAXED);
}
