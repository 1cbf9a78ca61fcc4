/* Fault injection. The same work runs with one fault at a time: the n-th
 * allocation fails; the n-th file operation fails (EIO, ENOSPC, torn write) or
 * ends the process; the n-th transfer is short or interrupted. n grows until no
 * fault occurs. After each run, no durable data is lost, no memory or
 * descriptor is leaked, and every error has a message. */
#ifndef TESTS_CRASH_INJECT_H
#define TESTS_CRASH_INJECT_H

#include <stdbool.h>
#include <stdint.h>

#include "util/err.h"

/* Results reported to the work before it ended. */
struct inject_result {
    uint64_t durable; /* meaning depends on the work */
    uint64_t term;
    bool completed;       /* the work ran to its end */
    struct err_info info; /* of the error that ended it */
};

struct inject_case {
    const char *name;
    /* Prepare an empty directory, without faults. May be NULL. */
    void (*prepare)(const char *dir);
    /* Run the work and free all that it used. Returns 0, or the error that
     * ended it, with info. */
    int (*work)(const char *dir, struct inject_result *result);
    /* Without faults: check that the reported data exists and can be used. */
    void (*check)(const char *dir, const struct inject_result *result);
};

extern const struct inject_case inject_log_new;
extern const struct inject_case inject_log_old;
extern const struct inject_case inject_chain_grow;
extern const struct inject_case inject_chain_read;
extern const struct inject_case inject_receive;
extern const struct inject_case inject_data_dir;
extern const struct inject_case inject_persist_new;
extern const struct inject_case inject_persist_old;
extern const struct inject_case inject_batches;
extern const struct inject_case inject_persist_streams, inject_persist_together;

void inject_failed(const char *file, int line, const char *condition,
                   const char *words);
#define inject_check(condition, words)                                         \
    do {                                                                       \
        if (!(condition)) {                                                    \
            inject_failed(__FILE__, __LINE__, #condition, words);              \
        }                                                                      \
    } while (0)

#endif
