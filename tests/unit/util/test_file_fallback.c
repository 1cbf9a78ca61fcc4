/* Durable writes on a system without pwritev2, as under qemu-user. The
 * functions of this file replace those of the C library. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cmocka.h>

#include "util/file_private.h"

static size_t n_unsynced_bytes;
static unsigned n_syncs;
static int sync_error;

/* As that of glibc after ENOSYS; it writes one byte at a time. */
ssize_t pwritev2(int fd, const struct iovec *parts, int n, off_t offset,
                 int flags)
{
    (void)n;
    if (flags != 0) {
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

static int write_durably(int error)
{
    FILE *f = tmpfile();
    char text[4] = "";
    int rv;

    assert_non_null(f);
    n_syncs = 0;
    sync_error = error;
    rv = file_private_write_all(fileno(f), "abc", 3, 5, RWF_DSYNC);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_file_durable_write_without_pwritev2_succeeds),
        cmocka_unit_test(test_file_failed_sync_without_pwritev2_is_reported),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
