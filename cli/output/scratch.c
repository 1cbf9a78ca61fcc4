/* Temporary directories; see scratch.h. */
#include "cli/output/scratch.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/file.h"
#include "util/tree.h"

static char dir[FILE_PATH_MAX];

int scratch_delete_tree(const char *path, struct err_info *info)
{
    return tree_delete(path, TREE_SKIP_MOUNTS) == 0 || errno == ENOENT
               ? 0
               : err_set(info, ERR_IO, "cannot delete %.300s: %s", path,
                         strerror(errno));
}

static void delete_dir(void)
{
    (void)scratch_delete_tree(dir, NULL);
}

/* Nothing is written to the pipe. It closes when this process has exited, and
 * so have the children that could still write to the directory. */
static void delete_after_kill(void)
{
    int ends[2];
    char byte;
    if (pipe(ends) != 0) {
        return;
    }
    if (fork() == 0) {
        (void)setsid();
        (void)signal(SIGTERM, SIG_IGN);
        (void)dup2(ends[0], STDIN_FILENO);
        closefrom(STDOUT_FILENO);
        if (read(STDIN_FILENO, &byte, 1) == 0) {
            delete_dir();
        }
        _exit(0);
    }
    (void)close(ends[0]);
}

const char *scratch_dir(const char *parent, struct err_info *info)
{
    const char *chosen = getenv("TMPDIR");
    if (dir[0] != '\0') {
        return dir;
    }
    parent = chosen != NULL && chosen[0] != '\0' ? chosen : parent;
    if (file_path(dir, parent, "concordctl-XXXXXX") != 0 ||
        mkdtemp(dir) == NULL) {
        dir[0] = '\0';
        err_set(info, ERR_IO, "cannot write to %.300s: %s; set TMPDIR", parent,
                strerror(errno));
        return NULL;
    }
    delete_after_kill();
    (void)atexit(delete_dir);
    return dir;
}
