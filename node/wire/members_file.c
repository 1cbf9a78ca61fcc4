#include "node/wire/members_file.h"

#include <stdlib.h>

#include "node/wire/wire.h"
#include "util/checksum.h"
#include "util/file.h"

enum { VERSION = 1, FILE_BYTES_MAX = 64 * 1024 };

static const char magic[] = "CKVmembr";

void last_members_encode(uint64_t index, const void *configuration, size_t size,
                         uint8_t *out)
{
    struct byte_writer w = byte_writer(out, size + LAST_MEMBERS_OVERHEAD);

    byte_put(&w, magic, sizeof magic - 1);
    byte_put_u32(&w, VERSION);
    byte_put_u64(&w, index);
    byte_put(&w, configuration, size);
    byte_put_u64(&w, checksum(out, (size_t)(w.at - out), 0));
}

int last_members_decode(const void *data, size_t size, uint64_t *index,
                        struct raft_configuration *conf)
{
    struct byte_reader r;
    uint64_t found;
    int rv = checksum_open(data, size, magic, VERSION, 0, &r);

    if (rv != 0) {
        return rv;
    }
    found = byte_get_u64(&r);
    rv = r.failed ? ERR_CORRUPT
                  : wire_configuration_decode(r.at, byte_left(&r), conf);
    if (rv == 0) {
        *index = found;
    }
    return rv;
}

int last_members_load(const char *data_dir, uint64_t *index,
                      struct raft_configuration *conf)
{
    char path[FILE_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv = file_path(path, data_dir, LAST_MEMBERS_FILE);

    rv = rv == 0 ? file_read_all(path, FILE_BYTES_MAX, &data, &size) : rv;
    rv = rv == 0 ? last_members_decode(data, size, index, conf) : rv;
    free(data);
    return rv;
}
