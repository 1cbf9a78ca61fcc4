/* A failed sync is reported and never retried: the kernel then considers the
 * pages clean, so a second fdatasync would succeed without writing them.
 *
 * This program replaces fdatasync and syncfs of the C library. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "util/err.h"
#include "util/file.h"
#include "tests/lib/temp_dir.h"

static unsigned n_calls;
static int fail_with; /* errno of the next call; 0: none */

int fdatasync(int fd)
{
    n_calls++;
    if (fail_with != 0) {
        errno = fail_with;
        fail_with = 0;
        return -1;
    }
    return (int)syscall(SYS_fdatasync, fd);
}

int syncfs(int fd)
{
    return fdatasync(fd);
}

static void test_file_sync_failure_is_reported_and_not_retried(void **state)
{
    static const int errors[] = {EIO, ENOSPC, EINTR};
    struct temp_dir dir;
    struct file *f = NULL;
    (void)state;

    temp_dir_make(&dir);
    assert_int_equal(
        file_open(temp_dir_path(&dir, "x"), FILE_WRITE | FILE_CREATE, &f), 0);
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        assert_int_equal(file_write_at(f, "data", 4, 0), 0);
        n_calls = 0;
        fail_with = errors[i];
        assert_int_equal(file_sync(f), err_from_errno(errors[i]));
        assert_int_equal(n_calls, 1);
    }
    n_calls = 0;
    assert_int_equal(file_sync(f), 0);
    assert_int_equal(n_calls, 1);
    file_close(f);
    temp_dir_remove(&dir);
}

static void
test_file_sync_dir_failure_without_descriptors_is_reported(void **state)
{
    char pinned[FILE_PATH_MAX];
    struct rlimit before, none;
    struct temp_dir dir;
    struct file *pin;
    int failed, synced, unpinned;
    (void)state;

    temp_dir_make(&dir);
    assert_int_equal(file_pin_dir(temp_dir_path(&dir, "."), &pin, pinned), 0);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    none = (struct rlimit){3, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    fail_with = EIO;
    failed = file_sync_dir(pinned);
    synced = file_sync_dir(pinned);
    unpinned = file_sync_dir(temp_dir_path(&dir, "."));
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(failed, ERR_IO);
    assert_int_equal(synced, 0);
    assert_int_equal(unpinned, ERR_IO);
    file_close(pin);
    temp_dir_remove(&dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_file_sync_failure_is_reported_and_not_retried),
        cmocka_unit_test(
            test_file_sync_dir_failure_without_descriptors_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
