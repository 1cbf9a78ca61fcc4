/* Crash enumeration. A workload runs once on a simulated disk. Before and
 * during each file operation, every state that a crash could leave is built on
 * another disk and recovered by the product's code. Recoveries are crashed in
 * the same way; data that they reported must then still exist.
 *
 * A workload keeps a model of the results that were reported to it: memory
 * without pointers, zeroed at the start, so that it can be copied and hashed.
 */
#ifndef TESTS_CRASH_ENUMERATE_H
#define TESTS_CRASH_ENUMERATE_H

#include <stdbool.h>
#include <stddef.h>

#include "tests/sim/sim_clock.h"
#include "tests/sim/sim_disk.h"

struct crash_workload {
    const char *name;
    size_t model_size;
    /* Run the workload on the disk "/n1". The model must be valid at every
     * crash point: allow a change before the call that makes it, and require it
     * only after that call. */
    void (*play)(void *model, struct sim_clock *clock);
    /* Recover `dir` with the product's code and compare it with the model.
     * *after becomes the model of the recovered data; crash_guarantee(after)
     * reports when it is complete. go_on: also use the data, which changes the
     * disk. Ends the program by crash_check on an error. */
    void (*recover)(const void *model, const char *dir, struct sim_clock *clock,
                    void *after, bool go_on);
};

extern const struct crash_workload crash_log, crash_log_sizes;
extern const struct crash_workload crash_snapshot;
extern const struct crash_workload crash_receive;
extern const struct crash_workload crash_install;
extern const struct crash_workload crash_data_dir;
extern const struct crash_workload crash_persist, crash_batches;
extern const struct crash_workload crash_streams, crash_together;
extern const struct crash_workload crash_restore;
extern const struct crash_workload crash_follow;

/* Called by `recover`: the recovery has reported the results in the model. */
void crash_guarantee(const void *after);

/* Print the crash point and the message, and end the program. */
void crash_check_failed(const char *file, int line, const char *condition,
                        const char *words);
/* words: details, or NULL. */
#define crash_check(condition, words)                                          \
    do {                                                                       \
        if (!(condition)) {                                                    \
            crash_check_failed(__FILE__, __LINE__, #condition, words);         \
        }                                                                      \
    } while (0)

#endif
