/* Finds the mount of a path, and decides whether it is deleted with its
 * container; see ephemeral.h. */
#include "cli/verb/ephemeral.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/verb/source_kind.h"
#include "util/beacon.h"
#include "util/file.h"

enum { LINE_BYTES = 3 * FILE_PATH_MAX, VOLUME_ID_DIGITS = 64 };

/* Get the first line of a file that begins with prefix. */
static bool find_line(const char *path, const char *prefix,
                      char line[LINE_BYTES])
{
    FILE *f = fopen(path, "re");
    bool found = false;
    while (f != NULL && !found && fgets(line, LINE_BYTES, f) != NULL) {
        found = strncmp(line, prefix, strlen(prefix)) == 0;
    }
    if (f != NULL) {
        (void)fclose(f);
    }
    return found;
}

/* Get the mount of the path, or of its nearest parent that exists. A device or
 * pipe, such as /dev/stdout, has none. */
static bool find_mount(const char *path, char line[LINE_BYTES])
{
    char copy[FILE_PATH_MAX], text[64], *at = copy;
    struct stat st;
    int fd;
    (void)snprintf(copy, sizeof copy, "%s", path);
    while ((fd = open(at, O_PATH | O_CLOEXEC)) < 0 && strlen(at) > 1) {
        at = dirname(at);
    }
    if (fd < 0) {
        return false;
    }
    (void)snprintf(text, sizeof text, "/proc/self/fdinfo/%d", fd);
    bool found = fstat(fd, &st) == 0 &&
                 (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) &&
                 find_line(text, "mnt_id:", line);
    (void)close(fd);
    if (!found) {
        return false;
    }
    (void)snprintf(text, sizeof text, "%ld ",
                   strtol(line + strlen("mnt_id:"), NULL, 10));
    return find_line("/proc/self/mountinfo", text, line);
}

/* The fields are those of proc_pid_mountinfo(5). */
bool ephemeral_mount_is_temporary(const char *line)
{
    char root[1024], point[1024];
    if (sscanf(line, "%*s %*s %*s %1023s %1023s", root, point) != 2) {
        return false;
    }
    /* Docker and Podman give an anonymous volume a random name. */
    const char *volume = strstr(root, "/volumes/");
    if (volume != NULL) {
        const char *name = volume + strlen("/volumes/");
        return strspn(name, "0123456789abcdef") == VOLUME_ID_DIGITS &&
               strcmp(name + VOLUME_ID_DIGITS, "/_data") == 0;
    }
    /* A tmpfs at another place can be one of the host. */
    return strstr(line, " - tmpfs ") != NULL && strcmp(root, "/") == 0 &&
           (strcmp(point, "/tmp") == 0 || strcmp(point, "/dev/shm") == 0);
}

static bool is_root_mount(const char *line)
{
    char point[3];
    return sscanf(line, "%*s %*s %*s %*s %2s", point) == 1 &&
           strcmp(point, "/") == 0;
}

static bool is_in_image(void)
{
    const char *value = getenv("CONCORDCTL_EPHEMERAL");
    value = value != NULL ? value : getenv(BEACON_VOLUME);
    return value != NULL && value[0] != '\0';
}

int ephemeral_check(const struct invocation *in, struct err_info *info)
{
    const char *path =
        in->verb->writes_to != NULL ? in->verb->writes_to(in) : NULL;
    char mount[LINE_BYTES];
    if (path != NULL && source_kind_check_target(path, info) != 0) {
        return ERR_INVALID;
    }
    if (path == NULL || !is_in_image() || !find_mount(path, mount) ||
        !(ephemeral_mount_is_temporary(mount) || is_root_mount(mount))) {
        return 0;
    }
    if (!in->verb->can_be_drill) {
        return err_set(
            info, ERR_INVALID,
            "%.300s would be deleted with this container; write to a named "
            "volume or a mounted folder of the host, or export to stdout",
            path);
    }
    (void)verb_fail(0,
                    "warning: %s is deleted with this container; to keep "
                    "it, write to a mounted folder or a volume of a node",
                    path);
    return 0;
}
