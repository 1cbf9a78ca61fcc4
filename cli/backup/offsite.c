/* The lists of files for --exec; see offsite.h. */
#include "cli/backup/offsite.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/backup/follow_job.h"
#include "cli/backup/layout.h"
#include "cli/backup/log_dir.h"
#include "cli/verb/verb.h"
#include "util/array.h"

static const char *const folders[] = {"chain-*[0-9]", "log", "log/*T??", NULL};
static const char *const files[] = {
    "chain-*/*.lz4", "chain-*/MANIFEST", "chain-*/MANIFEST-*[0-9a-f]",
    "log/END-*",     "log/*/*.lz4",      NULL};

static bool matches(const char *const *patterns, const char *path)
{
    while (*patterns != NULL && fnmatch(*patterns, path, FNM_PATHNAME) != 0) {
        patterns++;
    }
    return *patterns != NULL;
}

static const char *below(const char *dir, const char *path)
{
    path += strlen(dir);
    return path + strspn(path, "/");
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool has(const struct offsite_paths *p, const char *path)
{
    return p->n > 0 &&
           bsearch(&path, p->items, p->n, sizeof path, by_text) != NULL;
}

static void clear(struct offsite_paths *p)
{
    while (p->n > 0) {
        free(p->items[--p->n]);
    }
    free(p->items);
    *p = (struct offsite_paths){.n = 0};
}

static int add(struct offsite_paths *p, const char *path)
{
    if (array_reserve(&p->items, &p->capacity, p->n + 1, sizeof *p->items) !=
            0 ||
        (p->items[p->n] = strdup(path)) == NULL) {
        return ERR_NOMEM;
    }
    p->n++;
    return 0;
}

struct scan {
    struct offsite *offsite;
    const char *folder;
};

static int take_name(void *ctx, const char *name)
{
    const struct scan *s = ctx;
    struct offsite *o = s->offsite;
    char path[FILE_PATH_MAX];
    int rv = file_path(path, s->folder, name);
    if (rv == 0 && matches(folders, below(o->history, path))) {
        rv = file_list(path, take_name, &(struct scan){o, path});
    } else if (rv == 0 && matches(files, below(o->history, path))) {
        rv = add(&o->found, path);
    }
    return rv == ERR_NOTFOUND ? 0 : rv; /* --keep has just deleted the folder */
}

int offsite_scan(struct offsite *o)
{
    char format[FILE_PATH_MAX];
    clear(&o->found);
    int rv = file_list(o->history, take_name, &(struct scan){o, o->history});
    rv = rv == 0 ? file_path(format, o->dir, LAYOUT_FORMAT_FILE) : rv;
    rv = rv == 0 ? add(&o->found, format) : rv;
    if (o->found.n > 0) {
        qsort(o->found.items, o->found.n, sizeof *o->found.items, by_text);
    }
    for (size_t i = 0; rv == 0 && i < o->found.n; i++) {
        rv = !has(&o->copied, o->found.items[i]);
    }
    return rv;
}

static bool is_new(const struct offsite *o, const char *path)
{
    return !has(&o->copied, path);
}

/* Whether path is an END-<index>-<time>, and a later one has the same index. */
static bool has_later_end(const struct offsite *o, const char *path)
{
    if (fnmatch("END-*-*", strrchr(path, '/') + 1, 0) != 0) {
        return false;
    }
    size_t time = (size_t)(strrchr(path, '-') + 1 - path);
    for (size_t i = 0; i < o->found.n; i++) {
        const char *other = o->found.items[i];
        if (strncmp(other, path, time) == 0 && strcmp(other, path) > 0) {
            return true;
        }
    }
    return false;
}

/* A file that is missing for another reason must stay in the copy. */
static bool is_packed(const struct offsite *o, const char *path)
{
    size_t name = (size_t)(strrchr(path, '/') + 1 - path);
    struct log_name file, pack;
    if (has(&o->found, path)) {
        return false;
    }
    if (!log_name_parse(path + name, &file)) {
        return has_later_end(o, path);
    }
    for (size_t i = 0; i < o->found.n; i++) {
        const char *other = o->found.items[i];
        if (strncmp(other, path, name) == 0 &&
            log_name_parse(other + name, &pack) && pack.is_pack &&
            pack.first <= file.first && file.last <= pack.last) {
            return true;
        }
    }
    return false;
}

/* The list is a file in memory, because the volume may be full. */
static bool export_list(const struct offsite *o, const char *variable,
                        const struct offsite_paths *p,
                        bool (*takes)(const struct offsite *, const char *))
{
    char path[FILE_PATH_MAX];
    int fd = memfd_create(variable, 0);
    bool ok = fd >= 0;
    for (size_t i = 0; ok && i < p->n; i++) {
        ok = !takes(o, p->items[i]) ||
             dprintf(fd, "%s\n", below(o->dir, p->items[i])) > 0;
    }
    (void)snprintf(path, sizeof path, "/dev/fd/%d", fd);
    return ok && setenv(variable, path, 1) == 0;
}

int offsite_run(const void *offsite)
{
    const struct offsite *o = offsite;
    if (setenv("BACKUP_DIR", o->dir, 1) != 0 ||
        !export_list(o, "BACKUP_NEW", &o->found, is_new) ||
        !export_list(o, "BACKUP_PACKED", &o->copied, is_packed)) {
        return verb_fail(EXIT_CODE_REFUSED, "cannot list the new files: %s",
                         strerror(errno));
    }
    return follow_job_shell(o->command);
}

bool offsite_confirm(struct offsite *o)
{
    bool is_complete = true;
    for (size_t i = 0; is_complete && i < o->found.n; i++) {
        const char *path = o->found.items[i];
        is_complete = !is_new(o, path) || access(path, F_OK) == 0;
    }
    clear(&o->copied);
    o->copied = o->found;
    o->found = (struct offsite_paths){.n = 0};
    return is_complete;
}

void offsite_close(struct offsite *o)
{
    clear(&o->found);
    clear(&o->copied);
}
