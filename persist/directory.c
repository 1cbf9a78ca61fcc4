#include "persist/directory.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/file.h"

static int make_absolute(const char *dir, char **path)
{
    char current[DIRECTORY_PATH_MAX + 1];

    if (strlen(dir) >= DIRECTORY_PATH_MAX) {
        return ERR_INVALID;
    }
    if (dir[0] == '/') {
        *path = strdup(dir);
        return *path == NULL ? ERR_NOMEM : 0;
    }
    if (getcwd(current, sizeof current) == NULL) {
        return errno == ERANGE ? ERR_INVALID : err_from_errno(errno);
    }
    if (strlen(current) + strlen(dir) + 2 > DIRECTORY_PATH_MAX) {
        return ERR_INVALID;
    }
    *path = file_path_new(current, dir);
    return *path == NULL ? ERR_NOMEM : 0;
}

int directory_make(const char *dir, char **path, struct err_info *info)
{
    char *absolute;
    int rv = dir[0] == '\0' ? ERR_INVALID : make_absolute(dir, &absolute);

    if (rv == ERR_INVALID) {
        return err_set(info, rv, "the directory's path is %s",
                       dir[0] == '\0' ? "empty" : "too long");
    }
    if (rv == 0) {
        rv = file_make_dir_durable(absolute);
        if (rv == 0) {
            *path = absolute;
            return 0;
        }
        free(absolute);
    }
    return rv == ERR_NOTFOUND
               ? err_set(info, rv,
                         "cannot create %s: its parent directory does not "
                         "exist; create that first",
                         dir)
               : err_set(info, rv, "cannot create %s: %s", dir, err_text(rv));
}

int directory_pin(char **path, struct file **pin, struct err_info *info)
{
    char pinned[FILE_PATH_MAX];
    char *copy;
    int rv;

    *pin = NULL;
    rv = file_pin_dir(*path, pin, pinned);
    if (rv != 0) {
        return rv == ERR_NOTFOUND ? 0
                                  : err_set(info, rv, "cannot open %s: %s",
                                            *path, err_text(rv));
    }
    copy = strdup(pinned);
    if (copy == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    free(*path);
    *path = copy;
    return 0;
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
