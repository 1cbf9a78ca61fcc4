/* Runs rclone; see remote.h. */
#include "cli/backup/remote.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/backup/owner.h"
#include "cli/output/clock.h"
#include "cli/output/scratch.h"
#include "cli/verb/verb.h"
#include "util/file.h"

enum {
    POLL_MS = 10,
    RCLONE_NO_DIRECTORY = 3,
    RCLONE_NO_FILE = 4,
    CANNOT_EXECUTE = 127
};

#define RCLONE(...) ((const char *[]){"rclone", __VA_ARGS__, NULL})
#define PROGRESS "--stats-one-line", "--stats-log-level=NOTICE"

static bool has_file(const char *variable, const char *name)
{
    const char *dir = getenv(variable);
    char path[FILE_PATH_MAX];
    return dir != NULL && file_path(path, dir, name) == 0 &&
           access(path, R_OK) == 0;
}

void remote_choose_config(bool prefers_own)
{
    const char *config = getenv("RCLONE_CONFIG");
    const char *fallback = getenv("CONCORDKV_RCLONE_DEFAULT");
    const char *home = getenv("HOME");
    bool has_own = has_file("XDG_CONFIG_HOME", "rclone/rclone.conf") ||
                   has_file("HOME", ".config/rclone/rclone.conf") ||
                   has_file("HOME", ".rclone.conf");
    if (config == NULL || fallback == NULL || strcmp(config, fallback) != 0 ||
        (access(config, F_OK) == 0 && !(prefers_own && has_own))) {
        return;
    }
    (void)unsetenv("RCLONE_CONFIG");
    /* The services hide the home of their user, and rclone fails if it may not
     * search there. It needs no file for a remote that variables define. */
    if (home != NULL && access(home, X_OK) != 0 && errno == EACCES) {
        (void)setenv("HOME", "/nonexistent", 1);
    }
}

static int become_rclone(const char *remote, const char *const *args,
                         int output)
{
    remote_choose_config(false);
    if (remote[0] == '/') {
        /* A mounted disk must stay writable for the backup's service. It needs
         * no configuration, and rclone fails if it cannot read that file. */
        owner_become(remote);
        (void)setenv("RCLONE_CONFIG", "/dev/null", 1);
    }
    (void)umask(umask(0) | S_IWGRP | S_IRWXO); /* as private as the backup */
    owner_leave(SIGKILL);
    (void)dup2(output, STDOUT_FILENO);
    /* With its defaults, rclone tries a dead server for many minutes. */
    (void)setenv("RCLONE_CONTIMEOUT", "10s", 0);
    (void)setenv("RCLONE_TIMEOUT", "1m", 0);
    (void)setenv("RCLONE_LOW_LEVEL_RETRIES", "3", 0);
    execvp(args[0], (char *const *)args);
    return verb_fail(CANNOT_EXECUTE,
                     "cannot run rclone: %s; install the package rclone",
                     strerror(errno));
}

/* Returns the wait status, which is 0 after a success. */
static int spawn(const char *remote, const char *const *args, int output)
{
    int status = -1;
    (void)signal(SIGCHLD, SIG_DFL); /* else waitpid may get no status */
    pid_t pid = fork();
    if (pid == 0) {
        _exit(become_rclone(remote, args, output));
    }
    while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0) {
        if (clock_interrupted()) {
            (void)kill(pid, SIGKILL);
        }
        (void)usleep(POLL_MS * 1000);
    }
    return status;
}

static bool run(const char *remote, const char *const *args)
{
    return spawn(remote, args, STDERR_FILENO) == 0;
}

/* Run rclone, and set *out to its output, which the caller closes. */
static int capture(const char *remote, const char *const *args, FILE **out)
{
    FILE *f = fdopen(memfd_create("rclone", MFD_CLOEXEC), "r");
    if (f == NULL) {
        return ERR_IO;
    }
    int status = spawn(remote, args, fileno(f));
    if (status != 0) {
        (void)fclose(f);
        return status == W_EXITCODE(RCLONE_NO_DIRECTORY, 0) ||
                       status == W_EXITCODE(RCLONE_NO_FILE, 0)
                   ? ERR_NOTFOUND
                   : ERR_IO;
    }
    rewind(f);
    *out = f;
    return 0;
}

/* A slash after the colon would lead from the home directory to the root. */
static char *join(char out[FILE_PATH_MAX], const char *remote,
                  const char *prefix, const char *path)
{
    (void)snprintf(out, FILE_PATH_MAX, "%s%s%s%s", remote,
                   remote[strlen(remote) - 1] == ':' ? "" : "/", prefix, path);
    return out;
}

/* Write paths to a file in memory, which also works with full disks. Returns
 * its descriptor, or -1. */
static int open_list(char name[FILE_PATH_MAX], const char *const *paths,
                     size_t n_paths)
{
    int fd = memfd_create("list", 0);
    for (size_t i = 0; fd >= 0 && i < n_paths; i++) {
        if (dprintf(fd, "%s\n", paths[i]) < 0) {
            (void)close(fd);
            fd = -1;
        }
    }
    (void)snprintf(name, FILE_PATH_MAX, "/dev/fd/%d", fd);
    return fd;
}

int remote_list_all(const char *source, remote_file_cb *take, void *ctx)
{
    char line[FILE_PATH_MAX], *path;
    FILE *lines;
    int rv = capture(source,
                     RCLONE("lsf", "-R", "--files-only", "--format=sp",
                            "--exclude=/incoming/**", "--", source),
                     &lines);
    if (rv != 0) {
        return rv;
    }
    while (rv == 0 && fgets(line, sizeof line, lines) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        long long size = strtoll(line, &path, 10);
        if (*path == ';' && size >= 0) {
            rv = take(ctx, path + 1, (uint64_t)size);
        }
    }
    (void)fclose(lines);
    return rv;
}

int remote_get(const char *source, const char *const *paths, size_t n_paths,
               const char *dir)
{
    char list[FILE_PATH_MAX];
    int fd = open_list(list, paths, n_paths);
    bool ok = fd >= 0 &&
              (n_paths == 0 ||
               run(source, RCLONE("copy", "--files-from-raw", list,
                                  "--no-traverse", "--transfers=8",
                                  "--stats=5s", PROGRESS, "--", source, dir)));
    (void)close(fd);
    return ok ? 0 : ERR_IO;
}

int remote_read(const char *source, const char *path, uint64_t offset,
                void *out, size_t size)
{
    char file[FILE_PATH_MAX], from[40], count[40];
    FILE *bytes;
    (void)snprintf(from, sizeof from, "--offset=%" PRIu64, offset);
    (void)snprintf(count, sizeof count, "--count=%zu", size);
    int rv = capture(
        source, RCLONE("cat", from, count, "--", join(file, source, "", path)),
        &bytes);
    if (rv == 0) {
        rv = fread(out, 1, size, bytes) == size ? 0 : ERR_NOTFOUND;
        (void)fclose(bytes);
    }
    return rv;
}

bool remote_is_named(const char *source)
{
    return source[strcspn(source, ":/")] == ':' && access(source, F_OK) != 0;
}

int remote_fetch(const char *source, const char **dir)
{
    struct err_info info;
    /* /tmp is often in memory, which the loaded backup needs. */
    *dir = remote_is_named(source) ? scratch_dir("/var/tmp", &info) : source;
    if (*dir == NULL) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    if (*dir == source ||
        run(source, RCLONE("copy", "--filter=- /incoming/**",
                           "--filter=+ {*.lz4,MANIFEST*,format-*,END*,LINKED}",
                           "--filter=- *", "--stats=5s", PROGRESS, "--", source,
                           *dir))) {
        return EXIT_CODE_OK;
    }
    return clock_interrupted()
               ? verb_fail(EXIT_CODE_INTERRUPTED, "the download was stopped")
               : verb_fail(
                     EXIT_CODE_REFUSED,
                     "cannot download the copy to %s: check the remote and "
                     "RCLONE_CONFIG, or set TMPDIR for more space",
                     *dir);
}

static char *place(char out[FILE_PATH_MAX], const struct remote *r,
                   const char *prefix)
{
    return join(out, r->name, prefix, r->history);
}

bool remote_probe(struct remote *r)
{
    char line[FILE_PATH_MAX];
    FILE *features;
    if (!r->is_probed && capture(r->name,
                                 RCLONE("backend", "features", "--retries=1",
                                        "--timeout=10s", "--", r->name),
                                 &features) == 0) {
        while (fgets(line, sizeof line, features) != NULL) {
            r->can_rename |= strstr(line, "\"Move\": true") != NULL;
        }
        (void)fclose(features);
        r->is_probed = true;
    }
    return r->is_probed;
}

FILE *remote_list(const struct remote *r, const char *dir)
{
    char path[FILE_PATH_MAX];
    FILE *lines = NULL;
    if (run(r->name,
            RCLONE("copy", "--size-only", "--skip-links",
                   "--include=/MANIFEST/format-*[0-9]", "--", dir, r->name)) &&
        run(r->name, RCLONE("mkdir", "-q", "--", place(path, r, ""))) &&
        capture(r->name,
                RCLONE("lsf", "-R", "--files-only", "--format=sp", "--", path),
                &lines) == ERR_NOTFOUND) {
        return fopen("/dev/null", "re");
    }
    return lines;
}

/* On a disk or a file server, rclone before 1.63 writes in place, so a reader
 * could find a cut file. There the files are uploaded to the folder `incoming`,
 * and then renamed; rclone cannot do that for "top", which contains the folder.
 * An object store cannot rename, but shows only complete objects.
 *
 * With one stream, a file has its full size only when it is complete. */
bool remote_put(struct remote *r, const char *history, const char *list)
{
    char first[FILE_PATH_MAX], last[FILE_PATH_MAX];
    if (!remote_probe(r)) {
        return false;
    }
    bool renames = r->can_rename && r->history[0] != '\0';
    return run(r->name,
               RCLONE("copy", "--files-from", list, "--no-traverse",
                      "--size-only", "--multi-thread-streams=0",
                      "--order-by=name",
                      r->is_quiet ? "--stats=0" : "--stats=5s", PROGRESS, "--",
                      history, place(first, r, renames ? "incoming/" : ""))) &&
           (!renames ||
            run(r->name,
                RCLONE("move", "--files-from", list, "--no-traverse",
                       "--size-only", "--order-by=name", "--check-first",
                       "--transfers=1", "--delete-empty-src-dirs", "--", first,
                       place(last, r, ""))));
}

bool remote_delete(const struct remote *r, const char *list)
{
    char path[FILE_PATH_MAX];
    return run(r->name, RCLONE("delete", "--files-from", list, "--no-traverse",
                               "--", place(path, r, "")));
}
