/* Fuzzes a pack of a continuous backup: each round that its table lists must
 * be valid or be reported as damaged. The checksum of the table is corrected,
 * so that changed rows reach the reader. */
#include <assert.h>

#include "cli/backup/log_pack.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/temp_dir.h"

static void write_pack(const char *path, const uint8_t *data, size_t size)
{
    struct byte_reader in = byte_reader(data, size);
    struct file *file = NULL;
    uint8_t sum[8];
    struct byte_writer out = byte_writer(sum, sizeof sum);
    (void)byte_get_u32(&in);
    size_t n = byte_get_u32(&in);
    int rv = file_open(path, FILE_WRITE | FILE_CREATE, &file);
    rv = rv == 0 && size > 0 ? file_write_at(file, data, size, 0) : rv;
    if (rv == 0 && n >= sizeof sum && n <= byte_left(&in)) {
        byte_put_u64(&out, checksum(data + 8, n - sizeof sum, 0));
        rv = file_write_at(file, sum, sizeof sum, n);
    }
    assert(rv == 0);
    file_close(file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct log_dir_file pack = {.hour = ".", .name.is_pack = true};
    struct log_dir log = {.n_files = 0};
    struct temp_dir dir;
    char path[FILE_PATH_MAX];
    temp_dir_make_in(&dir, temp_dir_memory(1));
    (void)snprintf(log.path, sizeof log.path, "%s", dir.path);
    int rv = log_dir_path(path, log.path, &pack);
    assert(rv == 0);
    write_pack(path, data, size);
    rv = log_pack_list(&log, &pack);
    assert(rv == 0 || rv == ERR_CORRUPT || rv == ERR_VERSION);
    for (size_t i = 0; i < log.n_files; i++) {
        rv = log_dir_check_file(&log, i, path, NULL);
        assert(rv == 0 || rv == ERR_CORRUPT || rv == ERR_VERSION);
    }
    log_dir_close(&log);
    temp_dir_remove(&dir);
    return 0;
}
