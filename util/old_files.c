/* Checks the space of a recovered node; see old_files.h. */
#include "util/old_files.h"

#include <sys/stat.h>

#include "util/file.h"
#include "util/number.h"

enum { MIB = 1024 * 1024, ADVISED_FACTOR = 4, ADVISED_BYTES_MIN = 10 * MIB };

struct folder {
    char path[FILE_PATH_MAX];
    uint64_t bytes;
};

static uint64_t tree_bytes(const char *dir, const char *name);

static int add_entry(void *ctx, const char *name)
{
    struct folder *f = ctx;

    f->bytes += tree_bytes(f->path, name);
    return 0;
}

static uint64_t tree_bytes(const char *dir, const char *name)
{
    struct folder f = {.bytes = 0};
    struct stat st;

    if (file_path(f.path, dir, name) != 0 || lstat(f.path, &st) != 0) {
        return 0;
    }
    return S_ISDIR(st.st_mode) && file_list(f.path, add_entry, &f) == 0
               ? f.bytes
               : (uint64_t)st.st_size;
}

enum old_files_space old_files_check_space(const char *data_dir,
                                           uint64_t data_bytes_min,
                                           struct err_info *info)
{
    uint64_t chain = tree_bytes(data_dir, "snapshots"), space;
    uint64_t data = number_max(chain, data_bytes_min);
    uint64_t advised = number_max(ADVISED_FACTOR * data, ADVISED_BYTES_MIN);

    if (file_free_bytes(data_dir, &space) != 0 ||
        (space += chain + tree_bytes(data_dir, "log")) >= advised) {
        return OLD_FILES_FIT;
    }
    /* As share_volume in node/snapshots/disk_plan.c, with its margins. */
    bool stops = space < data / 2 * 5 + 2 * MIB;
    (void)err_set(info, ERR_NOSPACE,
                  "the node lacks %llu MiB of disk space, and %s refuse writes",
                  (unsigned long long)(advised - space + MIB - 1) / MIB,
                  stops ? "will" : "may");
    return stops ? OLD_FILES_STOP_WRITES : OLD_FILES_CROWD;
}
