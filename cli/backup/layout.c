/* The format number and the symbolic links of a backup directory; see
 * layout.h. */
#include "cli/backup/layout.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/inspect/inspect.h"
#include "cli/verb/verb.h"
#include "util/file.h"

static const char linked[] = "log/LINKED";

static bool has(const char *dir, const char *name)
{
    char path[FILE_PATH_MAX];
    return file_path(path, dir, name) == 0 && access(path, F_OK) == 0;
}

static int write_once(const char *dir, const char *name, const char *text)
{
    char path[FILE_PATH_MAX];
    int rv = file_path(path, dir, name);
    return rv != 0 || has(dir, name) ? rv
                                     : file_replace(path, text, strlen(text));
}

/* ---- the format ---- */

static unsigned long format_of(const char *name)
{
    static const char prefix[] = "format-";
    const char *found = strstr(name, prefix);
    return found != NULL ? strtoul(found + strlen(prefix), NULL, 10) : 0;
}

static int take_format(void *ctx, const char *name)
{
    unsigned long *highest = ctx, format = format_of(name);
    *highest = format > *highest ? format : *highest;
    return 0;
}

int layout_check(const char *dir, struct err_info *info)
{
    unsigned long format = 0, known = format_of(LAYOUT_FORMAT_FILE);
    char path[FILE_PATH_MAX];
    if (file_path(path, dir, "MANIFEST") != 0 || !inspect_is_dir(path)) {
        return 0;
    }
    int rv = file_list(path, take_format, &format);
    if (rv != 0) {
        return err_set(info, rv, "cannot read %.300s: %s", path, err_text(rv));
    }
    return format <= known
               ? 0
               : err_set(info, ERR_VERSION,
                         "%.300s has backup format %lu, but this release reads "
                         "only up to %lu: use a newer concordctl",
                         dir, format, known);
}

int layout_write_format(const char *dir, struct err_info *info)
{
    static const char text[] = "Use concordctl 0.6 or later for this backup.\n";
    char path[FILE_PATH_MAX];
    int rv = file_path(path, dir, "MANIFEST");
    rv = rv == 0 ? file_make_dir_durable(path) : rv;
    rv = rv == 0 ? write_once(dir, LAYOUT_FORMAT_FILE, text) : rv;
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot write to %.300s/MANIFEST: %s",
                             dir, err_text(rv));
}

/* ---- links ---- */

static bool links_to(const char *dir, const char *name, const char *prefix)
{
    char path[FILE_PATH_MAX], target[FILE_PATH_MAX] = "";
    return file_path(path, dir, name) == 0 &&
           readlink(path, target, sizeof target - 1) > 0 &&
           strncmp(target, prefix, strlen(prefix)) == 0;
}

static bool gets_link(const char *name)
{
    return strcmp(name, "log") == 0 ||
           strncmp(name, "chain-", strlen("chain-")) == 0;
}

bool layout_is_link(const char *dir, const char *name)
{
    return gets_link(name) && links_to(dir, name, LAYOUT_HISTORY_PREFIX);
}

bool layout_has_linked_log(const char *dir)
{
    return has(dir, linked);
}

struct linking {
    const char *dir, *history_name;
    bool wants_links;
    bool has_top; /* dir itself has real folders with the names of the links */
};

static int delete_stale_link(void *ctx, const char *name)
{
    struct linking *l = ctx;
    char path[FILE_PATH_MAX];
    if (!layout_is_link(l->dir, name)) {
        l->has_top |= gets_link(name);
        return 0;
    }
    if (l->wants_links && has(l->dir, name) &&
        links_to(l->dir, name, l->history_name)) {
        return 0;
    }
    int rv = file_path(path, l->dir, name);
    return rv == 0 ? file_unlink(path) : rv;
}

static int add_link(void *ctx, const char *name)
{
    const struct linking *l = ctx;
    char path[FILE_PATH_MAX], target[FILE_PATH_MAX];
    int rv = file_path(path, l->dir, name);
    rv = rv == 0 ? file_path(target, l->history_name, name) : rv;
    if (rv == 0 && gets_link(name) && symlink(target, path) != 0) {
        rv = errno == EEXIST ? 0 : err_from_errno(errno);
    }
    return rv;
}

void layout_link(const char *dir, const char *history, enum layout_links choice)
{
    char path[FILE_PATH_MAX];
    if (choice == LAYOUT_WITHOUT_LINKS &&
        file_path(path, history, linked) == 0) {
        (void)file_unlink(path);
    }
    struct linking l = {dir, inspect_name(history),
                        choice == LAYOUT_WITH_LINKS || has(history, linked),
                        false};
    int rv = file_list(dir, delete_stale_link, &l);
    if (rv == 0 && !l.has_top && l.wants_links) {
        rv = write_once(history, linked, "");
        rv = rv == 0 ? file_list(history, add_link, &l) : rv;
    }
    if (rv != 0) {
        verb_fail(0,
                  "warning: cannot update the links in %s: %s; a restore does "
                  "not need them",
                  dir, err_text(rv));
    }
}
