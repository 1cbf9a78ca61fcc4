/* Finds the chains of a backup directory; see archive.h. */
#include "cli/backup/archive.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct search {
    unsigned before;
    unsigned found;
};

static int take_name(void *ctx, const char *name)
{
    static const char prefix[] = "chain-";
    struct search *s = ctx;
    char *end;
    if (strncmp(name, prefix, strlen(prefix)) == 0) {
        unsigned long n = strtoul(name + strlen(prefix), &end, 10);
        if (*end == '\0' && n < s->before && n > s->found) {
            s->found = (unsigned)n;
        }
    }
    return 0;
}

int archive_find(const char *dir, unsigned before, unsigned *out)
{
    struct search s = {before, 0};
    int rv = file_list(dir, take_name, &s);
    *out = s.found;
    return rv;
}

int archive_path(char out[FILE_PATH_MAX], const char *dir, unsigned number)
{
    char name[32];
    (void)snprintf(name, sizeof name, "chain-%04u", number);
    return file_path(out, dir, name);
}

static int refuse_file(void *ctx, const char *name)
{
    (void)ctx;
    return strcmp(name, "incoming") == 0 ? 0 : ERR_EXISTS;
}

bool archive_is_unfinished(const char *dir)
{
    return file_list(dir, refuse_file, NULL) == 0;
}

int archive_read_manifest(const char *dir, struct snapshot_manifest *out,
                          struct err_info *info)
{
    char path[FILE_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    int rv = file_path(path, dir, "MANIFEST");
    rv =
        rv == 0 ? file_read_all(path, SNAPSHOT_MANIFEST_MAX, &data, &size) : rv;
    if (rv != 0) {
        return err_set(info, rv == ERR_TOOBIG ? ERR_CORRUPT : rv,
                       "cannot read %s: %s", path, err_text(rv));
    }
    rv = snapshot_manifest_decode(data, size, out, info);
    free(data);
    return rv;
}
