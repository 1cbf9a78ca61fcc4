/* See program.h. */
#include "tests/crash/program.h"

#include <inttypes.h>

struct world *world;
struct program *p;
struct small_disk disk;
bool fills_disk, is_verbose;
char *concordctl;
struct sim_random steps, values;
persist_state_t state;
wal_t *const wal = &state.wal;
struct map store;
bool is_joint, has_loaded;

unsigned draw(size_t n)
{
    return (unsigned)sim_random_below(&steps, n);
}

void trace(const char *step)
{
    if (is_verbose) {
        printf("%8" PRIu64 " %s\n", p->last, step);
    }
}

void set_option(wal_t *w, enum wal_option option, uint64_t value)
{
    uint64_t found;
    EXPECT(wal_set_option(w, option, value) == 0);
    EXPECT(wal_get_option(w, option, &found) == 0 && found == value);
}

persist_stats_t get_stats(void)
{
    persist_stats_t stats;
    EXPECT((is_joint ? persist_get_stats(&state, &stats)
                     : wal_get_stats(wal, &stats)) == 0);
    return stats;
}

static void *thread_main(void *step)
{
    (*(void (**)(void))step)();
    return NULL;
}

/* For a callback: sometimes wait while another thread takes a step. */
void in_other_thread(void (*step)(void))
{
    pthread_t thread;
    if (p->has_threads && draw(2) == 0) {
        trace("thread {");
        EXPECT(pthread_create(&thread, NULL, thread_main, &step) == 0);
        pthread_join(thread, NULL);
        trace("}");
    }
}
