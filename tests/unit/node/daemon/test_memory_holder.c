/* The child that shares the memory of a node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/daemon/memory_holder.h"

enum { DATA_BYTES = 32 * 1024 * 1024 };

/* A process with a holder, and then with data. */
static void run_node(int ready)
{
    char *data;
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* if an assertion fails */
    memory_holder_start();
    memory_holder_start(); /* as a node that starts again with another id */
    data = malloc(DATA_BYTES);
    if (data == NULL) {
        _exit(1);
    }
    memset(data, 1, DATA_BYTES);
    if (write(ready, data, 1) != 1) {
        _exit(1);
    }
    for (;;) {
        pause();
    }
}

static long read_number(const char *format, pid_t pid)
{
    char path[64];
    long value = 0;
    FILE *f;
    snprintf(path, sizeof path, format, (int)pid, (int)pid);
    f = fopen(path, "r");
    assert_non_null(f);
    assert_int_equal(fscanf(f, "%ld", &value), 1);
    fclose(f);
    return value;
}

static unsigned count_files(pid_t pid)
{
    char path[64];
    const struct dirent *entry;
    unsigned n = 0;
    DIR *dir;
    snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
    dir = opendir(path);
    assert_non_null(dir);
    while ((entry = readdir(dir)) != NULL) {
        n += entry->d_name[0] != '.';
    }
    closedir(dir);
    return n;
}

static void test_memory_holder_has_memory_but_no_files(void **state)
{
    int ends[2], status;
    pid_t node, holder;
    char byte;
    (void)state;
    /* Then the holder can be waited for. */
    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1), 0);
    assert_int_equal(pipe(ends), 0);
    node = fork();
    assert_true(node >= 0);
    if (node == 0) {
        run_node(ends[1]);
    }
    close(ends[1]);
    assert_int_equal(read(ends[0], &byte, 1), 1);
    holder = (pid_t)read_number("/proc/%d/task/%d/children", node);
    assert_int_equal(count_files(holder), 1); /* its own socket */
    assert_true(read_number("/proc/%d/statm", holder) * sysconf(_SC_PAGESIZE) >
                DATA_BYTES);
    kill(holder, SIGSTOP); /* must not keep it alive */
    kill(node, SIGKILL);
    assert_int_equal(read(ends[0], &byte, 1), 0);
    assert_int_equal(waitpid(node, &status, 0), node);
    assert_int_equal(waitpid(holder, &status, __WALL), holder);
    assert_true(WIFEXITED(status)); /* not killed by the end of one thread */
    assert_int_equal(waitpid(-1, &status, __WALL), -1); /* no other */
    close(ends[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_memory_holder_has_memory_but_no_files),
    };
#ifdef __SANITIZE_THREAD__
    (void)tests; /* it is not started there */
    return 0;
#else
    return cmocka_run_group_tests(tests, NULL, NULL);
#endif
}
