/* Fuzzes the files and values of Redis that `concordctl import` and RESTORE
 * read: RDB files, AOFs and values of DUMP. */
#include <assert.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/data/redis_file.h"
#include "node/store/store.h"
#include "tests/fuzz/fuzz.h"
#include "util/rdb.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct redis_file file;
    struct rdb_dump dump;
    struct record record;
    uint64_t db;
    int fd = memfd_create("input", MFD_CLOEXEC);
    assert(fd >= 0);
    assert(write(fd, data, size) == (ssize_t)size);
    assert(lseek(fd, 0, SEEK_SET) == 0);
    if (redis_file_open(&file, "/no/input", fd, SKIPPED_ANY_DB, 1000) == 0) {
        /* What passed the check is read to its end, within the limits. */
        int rc;
        while ((rc = redis_file_next(&file, &record, &db)) == 1) {
            assert(db < STORE_DATABASES && record.value != NULL);
            assert(record_check_limits(&record, NULL) == 0);
        }
        assert(rc == 0 && file.number == file.n_keys);
    } else {
        assert(file.error.message[0] != '\0');
    }
    redis_file_close(&file);
    close(fd);
    if (rdb_read_dump((struct bytes){data, size}, &dump) == 0) {
        assert(dump.data.size < size);
    }
    return 0;
}
