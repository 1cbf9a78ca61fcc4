/* The memory limit of a container or service. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/net/memory_limit.h"

static void write_file(const char *name, const char *text)
{
    FILE *f = fopen(name, "w");

    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

static void test_memory_limit_of_each_parent_counts(void **state)
{
    char dir[] = "/tmp/test_memory.XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(chdir(dir), 0);
    assert_int_equal(mkdir("a", 0700) | mkdir("a/b", 0700), 0);
    assert_true(memory_limit_of_cgroup("self", ".") == UINT64_MAX);
    write_file("self", "2:cpu:/a\n0::/a/b\n");
    assert_true(memory_limit_of_cgroup("self", ".") == UINT64_MAX);
    write_file("a/b/memory.max", "max\n");
    assert_true(memory_limit_of_cgroup("self", ".") == UINT64_MAX);
    write_file("a/memory.max", "2000\n");
    assert_int_equal(memory_limit_of_cgroup("self", "."), 2000);
    write_file("a/b/memory.max", "3000\n");
    assert_int_equal(memory_limit_of_cgroup("self", "."), 2000);
    write_file("a/b/memory.high", "1500\n");
    assert_int_equal(memory_limit_of_cgroup("self", "."), 1500);
    assert_int_equal(remove("a/b/memory.high"), 0);
    write_file("memory.max", "1000\n"); /* of a container */
    assert_int_equal(memory_limit_of_cgroup("self", "."), 1000);
    write_file("self", "0::/\n");
    assert_int_equal(memory_limit_of_cgroup("self", "."), 1000);
    assert_int_equal(mkdir("memory", 0700) | mkdir("memory/a", 0700), 0);
    write_file("self", "4:memory:/a/b\n");
    write_file("memory/a/memory.limit_in_bytes", "500\n");
    assert_int_equal(memory_limit_of_cgroup("self", "."), 500);
    assert_int_equal(remove("memory/a/memory.limit_in_bytes"), 0);
    assert_int_equal(remove("memory/a"), 0);
    assert_int_equal(remove("memory"), 0);
    assert_int_equal(remove("a/b/memory.max") | remove("a/memory.max") |
                         remove("memory.max") | remove("self") | remove("a/b") |
                         remove("a") | remove(dir),
                     0);
}

static void test_memory_limit_of_this_process_is_known(void **state)
{
    (void)state;
    assert_in_range(memory_limit(), 1 << 20, UINT64_MAX - 1);
}

static void test_memory_limit_without_descriptors_is_unchanged(void **state)
{
    uint64_t before = memory_limit(), of_cgroup, after;
    struct rlimit files, none;

    (void)state;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    none = (struct rlimit){0, files.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    of_cgroup = memory_limit_of_cgroup("/dev/null", "/");
    after = memory_limit();
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    assert_int_equal(of_cgroup, 0);
    assert_int_equal(after, before);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_memory_limit_of_each_parent_counts),
        cmocka_unit_test(test_memory_limit_of_this_process_is_known),
        cmocka_unit_test(test_memory_limit_without_descriptors_is_unchanged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
