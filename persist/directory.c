#include "persist/directory.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "persist/error.h"
#include "util/file.h"

static int make_absolute(const char *dir, char path[DIRECTORY_PATH_MAX])
{
    char current[DIRECTORY_PATH_MAX] = "";

    if (dir[0] != '/' && getcwd(current, sizeof current) == NULL) {
        return errno == ERANGE ? ERR_INVALID : err_from_errno(errno);
    }
    return snprintf(path, DIRECTORY_PATH_MAX, "%s%s%s", current,
                    dir[0] == '/' ? "" : "/", dir) < DIRECTORY_PATH_MAX
               ? 0
               : ERR_INVALID;
}

int directory_make(const char *dir, char path[DIRECTORY_PATH_MAX],
                   struct err_info *info)
{
    int rv = dir[0] == '\0' ? ERR_INVALID : make_absolute(dir, path);

    if (rv == ERR_INVALID) {
        return err_set(info, rv, "the directory's path is %s",
                       dir[0] == '\0' ? "empty" : "too long");
    }
    rv = rv == 0 ? file_make_dir_durable(path) : rv;
    return rv == ERR_NOTFOUND
               ? err_set(info, rv,
                         "cannot create %s: its parent directory does not "
                         "exist; create that first",
                         dir)
               : error_about(info, rv, "create", dir);
}

int directory_pin(char path[DIRECTORY_PATH_MAX], struct file **pin,
                  struct err_info *info)
{
    char pinned[FILE_PATH_MAX];
    int rv = file_pin_dir(path, pin, pinned);

    if (rv == 0) {
        strcpy(path, pinned); /* it is short */
    }
    return rv == ERR_NOTFOUND ? 0 : error_about(info, rv, "open", path);
}

void directory_name_in(char message[ERR_MESSAGE_MAX])
{
    char *at, *end;

    while ((at = strstr(message, FILE_PIN_PREFIX)) != NULL &&
           (end = strstr(at, "/.")) != NULL) {
        char name[ERR_MESSAGE_MAX / 2];
        struct err_info named;
        ssize_t n;

        *end = '\0';
        n = readlink(at, name, sizeof name);
        *end = '/';
        if (n < 0) {
            return;
        }
        (void)err_set(&named, ERR_IO, "%.*s%.*s%s", (int)(at - message),
                      message, (int)n, name, end + 2);
        strcpy(message, named.message);
    }
}

/* If the path ends with this name, cut the name off. */
static bool cut_name(char *path, const char *name)
{
    char *slash = strrchr(path, '/');
    bool matches = slash != NULL && strcmp(slash + 1, name) == 0;

    if (matches) {
        *slash = '\0';
    }
    return matches;
}

static bool has_file(const char *dir, const char *name)
{
    char path[FILE_PATH_MAX];

    return file_path(path, dir, name) == 0 && access(path, F_OK) == 0;
}

int directory_check_unowned(const char *dir, struct err_info *info)
{
    char owner[PATH_MAX];

    if (realpath(dir, owner) != NULL &&
        ((cut_name(owner, "incoming") && has_file(owner, "LOCK")) ||
         (cut_name(owner, "snapshots") && has_file(owner, "hardstate.0")))) {
        return err_set(info, ERR_INVALID,
                       "%s is a folder that the library uses for %s: keep the "
                       "snapshots in another directory",
                       dir, owner);
    }
    return 0;
}
