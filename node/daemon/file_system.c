#include "node/daemon/file_system.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "node/net/server_log.h"
#include "util/file.h"

#define TYPE_BTRFS UINT32_C(0x9123683e)

/* File systems that copy on write, by f_type. */
static const struct {
    uint32_t magic;
    const char *name;
    bool has_flag; /* the flag FS_NOCOW_FL turns copy-on-write off for a file */
} copying[] = {
    {TYPE_BTRFS, "btrfs", true},
    {0xca451a4e, "bcachefs", true},
    {0x2fc12fc1, "zfs", false},
};

/* Whether the files of the log have copy-on-write turned off. Only the file
 * hardstate.0 is checked. It is as old as the oldest segment, so it lacks the
 * flag if the files were created without FILE_IN_PLACE, or were copied. */
static bool is_written_in_place(const char *data_dir)
{
    char path[FILE_PATH_MAX];
    int flags = 0;
    int fd = file_path(path, data_dir, "hardstate.0") == 0
                 ? open(path, O_RDONLY | O_CLOEXEC)
                 : -1;

    if (fd >= 0) {
        (void)ioctl(fd, FS_IOC_GETFLAGS, &flags);
        close(fd);
    }
    return (flags & FS_NOCOW_FL) != 0;
}

bool file_system_may_hide_quota(const char *data_dir)
{
    struct statfs st;

    return statfs(data_dir, &st) == 0 && (uint32_t)st.f_type == TYPE_BTRFS;
}

static const char *weakness = "none";
static bool is_memory;

bool file_system_is_memory(void)
{
    return is_memory;
}

const char *file_system_weakness(void)
{
    return weakness;
}

/* The kernel reports success if the server of a FUSE file system cannot sync a
 * directory. NULL: no weakness is known. */
static const char *find_weakness(const char *data_dir, uint32_t type)
{
    enum { TYPE_FAT = 0x4d44, TYPE_EXFAT = 0x2011bab0 };

    if (file_refuses_dir_sync(data_dir)) {
        return "no_directory_sync";
    }
    if (type == TYPE_FAT || type == TYPE_EXFAT) {
        return "no_journal";
    }
    return type == FILE_TYPE_FUSE ? "fuse" : NULL;
}

void file_system_check(const char *data_dir)
{
    struct statfs st;
    const char *found;

    if (statfs(data_dir, &st) != 0) {
        st.f_type = 0;
    }
    is_memory = (uint32_t)st.f_type == TMPFS_MAGIC ||
                (uint32_t)st.f_type == RAMFS_MAGIC;
    found = find_weakness(data_dir, (uint32_t)st.f_type);
    if (found != NULL) {
        weakness = found;
        server_log_event(EVENT_WARN,
                         "file_system_weak reason=%s error=\"a power failure "
                         "can lose new files, and so acknowledged writes\"",
                         found);
    }
    for (size_t i = 0; i < sizeof copying / sizeof *copying; i++) {
        if ((uint32_t)st.f_type == copying[i].magic &&
            !(copying[i].has_flag && is_written_in_place(data_dir))) {
            server_log_event(EVENT_WARN,
                             "file_system_unsuitable type=%s reason=%s",
                             copying[i].name,
                             copying[i].has_flag ? "files_copy_on_write"
                                                 : "always_copies_on_write");
        }
    }
}
