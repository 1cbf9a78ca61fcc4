/* Fuzzes a file of a continuous backup: reading must end, and a file that is
 * accepted must have as many entries as its trailer says. */
#include <assert.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/backup/log_file.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[64];
    struct raftlog_entry e;
    struct err_info info;
    struct log_reader r;
    uint64_t n = 0;
    int fd = memfd_create("log", MFD_CLOEXEC);
    ssize_t written = write(fd, data, size);
    assert(written == (ssize_t)size);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    int rv = log_reader_open(&r, path, &info);
    while (rv >= 0 && (rv = log_reader_next(&r, &e, &info)) == 1) {
        (void)checksum(e.data, e.size, 0); /* reads each byte */
        n++;
    }
    assert(rv == 0 ? n == r.meta.end.index - r.meta.first + 1
                   : rv == ERR_CORRUPT || rv == ERR_VERSION);
    log_reader_close(&r);
    close(fd);
    return 0;
}
