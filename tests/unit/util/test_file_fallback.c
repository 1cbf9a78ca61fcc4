/* Systems and file systems that lack or ignore a call: qemu-user, FUSE, shares.
 * The functions of this file replace those of the C library. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cmocka.h>

#include "util/err.h"
#include "util/file.h"
#include "util/file_private.h"

static size_t n_unsynced_bytes;
static unsigned n_syncs;
static int sync_error;
static bool ignores_flags;
static unsigned n_refusals; /* of the next writes, with EINVAL */

/* As that of glibc after ENOSYS; it writes one byte at a time. */
ssize_t pwritev2(int fd, const struct iovec *parts, int n, off_t offset,
                 int flags)
{
    (void)n;
    if (n_refusals > 0) {
        n_refusals--;
        errno = EINVAL;
        return -1;
    }
    if (flags != 0 && !ignores_flags) {
        errno = ENOTSUP;
        return -1;
    }
    n_unsynced_bytes++;
    return pwrite(fd, parts->iov_base, 1, offset);
}

int fdatasync(int fd)
{
    (void)fd;
    n_syncs++;
    n_unsynced_bytes = 0;
    errno = sync_error;
    return sync_error != 0 ? -1 : 0;
}

int fsync(int fd)
{
    return fdatasync(fd);
}

static int write_durably(int error)
{
    FILE *f = tmpfile();
    char text[4] = "";
    int rv;

    assert_non_null(f);
    n_syncs = 0;
    sync_error = error;
    rv = file_private_write_all(
        &(struct file){.fd = fileno(f), .has_dsync = !ignores_flags}, "abc", 3,
        5, true);
    assert_int_equal(pread(fileno(f), text, 3, 5), 3);
    assert_string_equal(text, "abc");
    assert_int_equal(n_syncs, 1);
    assert_int_equal(n_unsynced_bytes, 0);
    assert_int_equal(fclose(f), 0);
    return rv;
}

static void test_file_durable_write_without_pwritev2_succeeds(void **state)
{
    (void)state;
    assert_int_equal(write_durably(0), 0);
}

static void test_file_failed_sync_without_pwritev2_is_reported(void **state)
{
    (void)state;
    assert_int_equal(write_durably(EINTR), EINTR);
}

static void test_file_durable_write_on_unknown_system_is_synced(void **state)
{
    (void)state;
    ignores_flags = true;
    assert_int_equal(write_durably(0), 0);
    assert_int_equal(write_durably(EIO), EIO);
    ignores_flags = false;
}

static void test_file_refused_direct_write_is_repeated_once(void **state)
{
    FILE *stream = tmpfile();
    struct file f = {.fd = fileno(stream), .has_dsync = true};

    (void)state;
    (void)fcntl(f.fd, F_SETFL, O_DIRECT);
    n_refusals = 1;
    assert_int_equal(file_write_at(&f, "abc", 3, 0), 0);
    assert_int_equal(fcntl(f.fd, F_GETFL) & O_DIRECT, 0);
    n_refusals = 2;
    assert_int_equal(file_write_at(&f, "abc", 3, 0), ERR_IO);
    assert_int_equal(fclose(stream), 0);
}

static void test_file_only_refused_directory_sync_is_ignored(void **state)
{
    (void)state;
    sync_error = EINVAL;
    assert_int_equal(file_sync_dir("."), 0);
    assert_true(file_refuses_dir_sync("."));
    sync_error = EIO;
    assert_int_equal(file_sync_dir("."), ERR_IO);
    assert_false(file_refuses_dir_sync("."));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_file_durable_write_without_pwritev2_succeeds),
        cmocka_unit_test(test_file_failed_sync_without_pwritev2_is_reported),
        cmocka_unit_test(test_file_durable_write_on_unknown_system_is_synced),
        cmocka_unit_test(test_file_refused_direct_write_is_repeated_once),
        cmocka_unit_test(test_file_only_refused_directory_sync_is_ignored),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
