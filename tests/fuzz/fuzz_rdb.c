/* Fuzzes the files and values of Redis that `concordctl import` and RESTORE
 * read: RDB files, AOFs and values of DUMP. */
#include <assert.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/data/redis_file.h"
#include "node/command/command.h"
#include "tests/fuzz/fuzz.h"
#include "node/rdb/rdb.h"

static void run(struct command_env *env, uint32_t argc,
                const struct bytes *argv, struct buffer *reply)
{
    buffer_clear(reply);
    command_run(command_find(argv[0]), env, argc, argv, reply);
}

/* RESTORE the bytes with a valid checksum. It refuses them without a trace, or
 * takes the DUMP of their value too. */
static void restore(const uint8_t *data, size_t size)
{
    struct command_env env = command_env_for(NULL, LEVEL_3, 1000);
    struct bytes argv[] = {
        bytes_of("RESTORE"), bytes_of("k"), bytes_of("0"), {NULL, 0}};
    struct bytes dump[] = {bytes_of("DUMP"), bytes_of("k")};
    struct buffer payload, reply;
    uint64_t crc;
    buffer_init(&payload);
    buffer_init(&reply);
    buffer_append(&payload, data, size);
    buffer_append(&payload, "\12\0", 2);
    crc = htole64(rdb_checksum(0, buffer_data(&payload), size + 2));
    buffer_append(&payload, &crc, sizeof(crc));
    argv[3] = (struct bytes){buffer_data(&payload), buffer_size(&payload)};
    assert(store_new(&env.store) == 0);
    run(&env, 4, argv, &reply);
    assert((*buffer_data(&reply) == '+') == (store_count(env.store) == 1));
    if (store_count(env.store) == 1) {
        env.n_work = env.n_processed = 0;
        run(&env, 2, dump, &payload);
        const uint8_t *all = buffer_data(&payload);
        const uint8_t *end = memchr(all, '\n', buffer_size(&payload));
        argv[1] = bytes_of("copy");
        argv[3] = (struct bytes){end + 1, buffer_size(&payload) -
                                              (size_t)(end + 3 - all)};
        env.n_work = 0;
        run(&env, 4, argv, &reply);
        assert(*buffer_data(&reply) == '+' || argv[3].size > STORE_VALUE_MAX);
    }
    assert(store_check_hash(env.store, store_hash(env.store)) == 0);
    store_free(env.store);
    buffer_close(&payload);
    buffer_close(&reply);
}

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
            assert(db < STORE_DATABASES &&
                   (record.value != NULL || record.spool != NULL));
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
    restore(data, size);
    return 0;
}
