/* Runs fault injection (inject.h): fault_injection [CASE...] */
#include "tests/crash/inject.h"

#include <dirent.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "util/block.h"
#include "tests/lib/fault_alloc.h"
#include "tests/lib/fault_call.h"
#include "tests/lib/fault_file.h"
#include "tests/lib/temp_dir.h"

enum { POINTS_MAX = 20000 };

static const struct inject_case *const cases[] = {
    &inject_log_new,          &inject_log_old,     &inject_chain_grow,
    &inject_chain_read,       &inject_receive,     &inject_data_dir,
    &inject_persist_new,      &inject_persist_old, &inject_persist_streams,
    &inject_persist_together, &inject_batches};

enum target { TARGET_ALLOC, TARGET_FILE, TARGET_CALL };

/* One kind of fault. */
static const struct fault {
    const char *name;
    enum target target;
    int mode;
    int code; /* of TARGET_FILE */
    unsigned ops;
} faults[] = {
    {"allocation", TARGET_ALLOC, FAULT_ALLOC_ONCE, 0, 0},
    {"all allocations from one on", TARGET_ALLOC, FAULT_ALLOC_ONWARDS, 0, 0},
    {"operation, EIO", TARGET_FILE, FAULT_ONCE, ERR_IO, FAULT_ALL},
    {"operation, ENOSPC", TARGET_FILE, FAULT_ONCE, ERR_NOSPACE, FAULT_CHANGES},
    {"operation, process ends", TARGET_FILE, FAULT_CRASH, ERR_IO,
     FAULT_CHANGES},
    {"write torn, process ends", TARGET_FILE, FAULT_TORN, ERR_IO, FAULT_WRITE},
    {"transfer cut short", TARGET_CALL, FAULT_CALL_SHORT, 0, 0},
    {"transfer interrupted", TARGET_CALL, FAULT_CALL_INTERRUPTED, 0, 0},
};

static struct {
    const struct inject_case *test_case;
    const struct fault *fault;
    unsigned long nth;
    char dir[TEMP_DIR_MAX];
} now;

void inject_failed(const char *file, int line, const char *condition,
                   const char *words)
{
    (void)fault_alloc_disarm();
    (void)fault_file_disarm();
    (void)fault_call_disarm();
    fprintf(stderr, "%s:%d: %s\n%s\ncase %s, fault: %s, number %lu, in %s\n",
            file, line, condition, words != NULL ? words : "",
            now.test_case->name, now.fault != NULL ? now.fault->name : "none",
            now.nth, now.dir);
    exit(1);
}

static void arm(const struct fault *f, unsigned long nth)
{
    switch (f->target) {
    case TARGET_ALLOC:
        fault_alloc_arm(nth, (enum fault_alloc_mode)f->mode);
        break;
    case TARGET_FILE:
        fault_file_arm(f->ops, nth, f->code, (enum fault_mode)f->mode);
        break;
    case TARGET_CALL:
        fault_call_arm(nth, (enum fault_call_mode)f->mode);
        break;
    }
}

static bool disarm(const struct fault *f)
{
    switch (f->target) {
    case TARGET_ALLOC:
        return fault_alloc_disarm();
    case TARGET_FILE:
        return fault_file_disarm();
    default:
        return fault_call_disarm();
    }
}

static unsigned count_descriptors(void)
{
    DIR *dir = opendir("/proc/self/fd");
    unsigned n = 0;
    inject_check(dir != NULL, "/proc/self/fd");
    while (readdir(dir) != NULL) {
        n++;
    }
    closedir(dir);
    return n;
}

/* Run the work with the n-th fault. Returns false if it did not occur. */
static bool try_point(const struct inject_case *c, const struct fault *f,
                      unsigned long nth)
{
    const char *parent = temp_dir_memory(2);
    struct temp_dir dir;
    struct inject_result result;
    unsigned n_descriptors;
    uint64_t n_block_bytes;
    long n_live;
    bool struck;
    int rv;
    temp_dir_make_in(&dir, parent);
    memcpy(now.dir, dir.path, sizeof now.dir);
    now.nth = nth;
    if (c->prepare != NULL) {
        c->prepare(dir.path);
    }
    memset(&result, 0, sizeof result);
    n_descriptors = count_descriptors();
    n_live = fault_alloc_live();
    n_block_bytes = block_bytes_in_use();
    arm(f, nth);
    rv = c->work(dir.path, &result);
    struck = disarm(f);
    inject_check(fault_alloc_live() == n_live, "memory was leaked");
    inject_check(block_bytes_in_use() == n_block_bytes, "a block was leaked");
    inject_check(count_descriptors() == n_descriptors,
                 "a descriptor was left open");
    inject_check(rv == 0 || (struck && result.info.message[0] != '\0'),
                 "an error without a fault or without a message");
    inject_check(struck || result.completed, "the work is not completed");
    inject_check(!struck || f->target != TARGET_CALL || rv == 0,
                 "a short transfer is reported as an error");
    /* A failed allocation is reported, or the work is completed without it. */
    inject_check(rv != 0 || f->target != TARGET_ALLOC ||
                     f->mode != FAULT_ALLOC_ONCE || result.completed,
                 "the work neither failed nor completed");
    c->check(dir.path, &result);
    temp_dir_remove(&dir);
    return struck;
}

static double now_s(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* Inject every `step`-th fault. */
static void run(const struct inject_case *c, unsigned long step)
{
    size_t n_faults = sizeof faults / sizeof faults[0];
    double start = now_s();
    unsigned long all = 0;
    now.test_case = c;
    printf("%-11s", c->name);
    for (size_t i = 0; i < n_faults; i++) {
        unsigned long n_done = 0;
        unsigned long nth = 1 + i % step;
        now.fault = &faults[i];
        while (try_point(c, &faults[i], nth)) {
            n_done++;
            nth += step;
            inject_check(nth < POINTS_MAX,
                         "the number of operations has no limit");
        }
        printf(" %5lu", n_done);
        all += n_done;
    }
    printf("  %lu faults, nothing lost or leaked, %.1f s\n", all,
           now_s() - start);
    fflush(stdout);
    inject_check(all * step >= 20, "too little was done");
}

/* The threads of the work mostly wait for each other. On one core, that takes a
 * third less processor time. */
static void stay_on_one_core(void)
{
    int core = sched_getcpu();
    cpu_set_t cores;

    if (core >= 0) {
        CPU_ZERO(&cores);
        CPU_SET((size_t)core, &cores);
        (void)sched_setaffinity(0, sizeof cores, &cores);
    }
}

int main(int argc, char **argv)
{
    size_t n_cases = sizeof cases / sizeof cases[0];
    int n_bad = 0;
    unsigned long step = 1;
    if (argc > 2 && strcmp(argv[1], "--step") == 0) {
        step = strtoul(argv[2], NULL, 10);
        argv += 2;
        argc -= 2;
    }
    if (step == 0) {
        fprintf(stderr, "--step needs a number\n");
        return 2;
    }
    stay_on_one_core();
    printf("columns: ");
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        printf("%s%s", i > 0 ? "; " : "", faults[i].name);
    }
    printf("\n");
    for (int a = 1; a < argc; a++) {
        size_t i = 0;
        while (i < n_cases && strcmp(cases[i]->name, argv[a]) != 0) {
            i++;
        }
        if (i == n_cases) {
            fprintf(stderr, "no case %s\n", argv[a]);
            n_bad++;
        } else {
            run(cases[i], step);
        }
    }
    for (size_t i = 0; argc == 1 && i < n_cases; i++) {
        run(cases[i], step);
    }
    return n_bad > 0 ? 2 : 0;
}
