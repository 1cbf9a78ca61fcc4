/* Records which RDB file a node has written or imported last; see
 * rdb_known.h. */
#include "node/rdb/rdb_known.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/byte.h"
#include "util/file.h"

static const char record_name[] = RDB_KNOWN_FILE;

enum { RECORD_BYTES_MAX = 2 * sizeof(struct rdb_known) + 1 };

static int identify(const char *path, struct rdb_known *out)
{
    struct file *f = NULL;
    uint64_t size = 0, tail = 0;
    size_t n;
    int rc = file_open(path, FILE_READ, &f);

    rc = rc == 0 ? file_size(f, &size) : rc;
    if (rc == 0 && size >= sizeof tail) {
        rc = file_read_at(f, &tail, sizeof tail, size - sizeof tail, &n);
    }
    file_close(f);
    if (rc == 0) {
        (void)snprintf(out->id, sizeof out->id, "%" PRIu64 "-%016" PRIx64, size,
                       le64toh(tail));
    }
    return rc;
}

int rdb_known_read(const char *data_dir, const char *path,
                   struct rdb_known *out)
{
    char record[FILE_PATH_MAX];
    struct rdb_known lines[2] = {{"", ""}, {"", ""}};
    void *text = NULL;
    size_t size;

    *out = lines[0];
    int rc = identify(path, out);
    if (rc == 0 && file_path(record, data_dir, record_name) == 0 &&
        file_read_all(record, RECORD_BYTES_MAX, &text, &size) == 0) {
        (void)sscanf(text, "%39s %39s %39s %39s", lines[0].id, lines[0].note,
                     lines[1].id, lines[1].note);
        for (int i = 0; i < 2; i++) {
            if (strcmp(lines[i].id, out->id) == 0) {
                *out = lines[i];
                break;
            }
        }
    }
    free(text);
    return rc;
}

int rdb_known_write(const char *data_dir, const struct rdb_known *file,
                    const struct rdb_known *other)
{
    char record[FILE_PATH_MAX], text[RECORD_BYTES_MAX];
    int n = sprintf(text, "%s %s\n", file->id, file->note);
    int rc = file_path(record, data_dir, record_name);

    if (other != NULL) {
        n += sprintf(text + n, "%s %s\n", other->id, other->note);
    }
    return rc == 0 ? file_replace(record, text, (size_t)n) : rc;
}
