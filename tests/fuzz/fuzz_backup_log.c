/* Fuzzes the reply to CONCORDKV BACKUP LOG: each entry must lie within it. */
#include <stdlib.h>

#include "node/snapshots/backup_log.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct byte_reader r = byte_reader(data, size);
    struct backup_log_head head;
    struct raftlog_entry e;
    if (backup_log_get_head(&r, &head) != 0) {
        return 0;
    }
    while (byte_left(&r) > 0 && backup_log_get_label(&r, &e) == 0) {
        const uint8_t *body = byte_get(&r, e.size);
        if (body != NULL && body + e.size > data + size) {
            abort();
        }
    }
    return 0;
}
