/* Runs rclone; see remote.h. */
#include "cli/backup/remote/remote.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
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
#include "cli/verb/moment.h"
#include "cli/verb/verb.h"
#include "util/checksum.h"
#include "util/file.h"

enum {
    POLL_MS = 10,
    CONFIG_BYTES_MAX = 1024 * 1024,
    LISTINGS_MAX = 3,
    RECENT_FOLDERS_MAX = 3,
    HELD_BYTES = 4096,
    RCLONE_NO_DIRECTORY = 3,
    RCLONE_NO_FILE = 4,
    CANNOT_EXECUTE = 127
};

#define RCLONE(...) ((const char *[]){"rclone", __VA_ARGS__, NULL})
#define PROGRESS "--stats-one-line", "--stats-log-level=NOTICE"

static bool has_file(char path[FILE_PATH_MAX], const char *variable,
                     const char *name)
{
    const char *dir = getenv(variable);
    return dir != NULL && file_path(path, dir, name) == 0 &&
           access(path, R_OK) == 0;
}

/* Find a configuration in the usual places of rclone, in its order. */
static bool has_own_config(char path[FILE_PATH_MAX])
{
    return has_file(path, "XDG_CONFIG_HOME", "rclone/rclone.conf") ||
           has_file(path, "HOME", ".config/rclone/rclone.conf") ||
           has_file(path, "HOME", ".rclone.conf");
}

static bool ignores_variable(bool prefers_own)
{
    const char *config = getenv("RCLONE_CONFIG");
    const char *fallback = getenv("CONCORDKV_RCLONE_DEFAULT");
    char own[FILE_PATH_MAX];
    return config != NULL && fallback != NULL &&
           strcmp(config, fallback) == 0 &&
           (access(config, F_OK) != 0 || (prefers_own && has_own_config(own)));
}

void remote_choose_config(bool prefers_own)
{
    const char *home = getenv("HOME");
    if (!ignores_variable(prefers_own)) {
        return;
    }
    (void)unsetenv("RCLONE_CONFIG");
    /* The services hide the home of their user, and rclone fails if it may not
     * search there. It needs no file for a remote that variables define. */
    if (home != NULL && access(home, X_OK) != 0 && errno == EACCES) {
        (void)setenv("HOME", "/nonexistent", 1);
    }
}

/* rclone saves tokens and facts about a server in its configuration, by a
 * rename. If that folder is read-only, get a private copy instead. Its name
 * depends on the original's text, so a new key takes effect at once. */
static bool copy_config(char copy[FILE_PATH_MAX])
{
    const char *config =
        ignores_variable(false) ? NULL : getenv("RCLONE_CONFIG");
    char own[FILE_PATH_MAX], name[40];
    struct stat st;
    void *text;
    size_t size;
    config = config == NULL && has_own_config(own) ? own : config;
    if (config == NULL || stat(config, &st) != 0 || !S_ISREG(st.st_mode) ||
        snprintf(copy, FILE_PATH_MAX, "%s", config) >= FILE_PATH_MAX ||
        access(dirname(copy), W_OK) == 0 ||
        file_read_all(config, CONFIG_BYTES_MAX, &text, &size) != 0) {
        return false;
    }
    (void)snprintf(name, sizeof name, "rclone-%016" PRIx64 ".conf",
                   checksum(text, size, 0));
    /* ${RCLONE_CONFIG_DIR} must keep its meaning, and RCLONE_ENCRYPT can hide
     * it. */
    const char *dir = memmem(text, size, "RCLONE_", strlen("RCLONE_")) == NULL
                          ? scratch_dir("/var/tmp", NULL)
                          : NULL;
    bool ok = dir != NULL && file_path(copy, dir, name) == 0 &&
              (access(copy, F_OK) == 0 || file_replace(copy, text, size) == 0);
    free(text);
    return ok;
}

/* rclone takes each option from a variable too. It refuses any filter together
 * with a list of files, and a filtered listing could hide the newest writes. */
static void unset_filters(void)
{
    static const char *const names[] = {"DELETE_EXCLUDED",
                                        "EXCLUDE",
                                        "EXCLUDE_FROM",
                                        "EXCLUDE_IF_PRESENT",
                                        "FILES_FROM",
                                        "FILES_FROM_RAW",
                                        "FILTER",
                                        "FILTER_FROM",
                                        "HASH_FILTER",
                                        "IGNORE_CASE",
                                        "INCLUDE",
                                        "INCLUDE_FROM",
                                        "MAX_AGE",
                                        "MAX_DEPTH",
                                        "MAX_SIZE",
                                        "METADATA_EXCLUDE",
                                        "METADATA_EXCLUDE_FROM",
                                        "METADATA_FILTER",
                                        "METADATA_FILTER_FROM",
                                        "METADATA_INCLUDE",
                                        "METADATA_INCLUDE_FROM",
                                        "MIN_AGE",
                                        "MIN_SIZE"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char variable[40];
        (void)snprintf(variable, sizeof variable, "RCLONE_%s", names[i]);
        (void)unsetenv(variable);
    }
}

static int become_rclone(const char *remote, const char *const *args,
                         int output, const char *config)
{
    remote_choose_config(false);
    unset_filters();
    if (output != STDERR_FILENO) {
        (void)unsetenv("RCLONE_PROGRESS"); /* it would be part of the output */
    }
    if (remote[0] == '/') {
        /* A mounted disk must stay writable for the backup's service. It needs
         * no configuration, and rclone fails if it cannot read that file. */
        owner_become(remote);
        config = "/dev/null";
    }
    if (config != NULL) {
        (void)setenv("RCLONE_CONFIG", config, 1);
    }
    if (strcmp(args[1], "mkdir") != 0) {
        /* Else each upload tries to create the bucket, which few access keys
         * are allowed to do. */
        (void)setenv("RCLONE_S3_NO_CHECK_BUCKET", "true", 0);
    }
    (void)umask(umask(0) | S_IWGRP | S_IRWXO); /* as private as the backup */
    owner_leave(SIGKILL);
    (void)dup2(output, STDOUT_FILENO);
    /* With its defaults, rclone tries a dead server for many minutes. */
    (void)setenv("RCLONE_CONTIMEOUT", "10s", 0);
    (void)setenv("RCLONE_TIMEOUT", "1m", 0);
    (void)setenv("RCLONE_LOW_LEVEL_RETRIES", "3", 0);
    /* Else its terminal library fills a table that only `rclone ncdu` uses.
     * That takes over half of the processor time of a short run. */
    (void)setenv("TCELL_MINIMIZE", "1", 0);
    execvp(args[0], (char *const *)args);
    return verb_fail(CANNOT_EXECUTE,
                     "cannot run rclone: %s; install the package rclone",
                     strerror(errno));
}

/* Pass rclone's messages on. It also reports a missing configuration or folder
 * when that is harmless, and the progress of even the shortest run. So hold
 * such lines back until its result is known. */
static void relay(FILE *messages, char held[HELD_BYTES])
{
    char line[FILE_PATH_MAX];
    for (clearerr(messages); fgets(line, sizeof line, messages) != NULL;) {
        size_t n = strlen(held);
        if (strstr(line, " not found") != NULL ||
            strstr(line, ", 100%, ") != NULL) {
            (void)snprintf(held + n, HELD_BYTES - n, "%s", line);
        } else {
            (void)fputs(line, stderr);
        }
    }
}

/* Run rclone. Errors: ERR_NOTFOUND, which is reported only if the output goes
 * to stderr too; ERR_IO. */
static int spawn(const char *remote, const char *const *args, int output)
{
    char config[FILE_PATH_MAX], held[HELD_BYTES] = "";
    bool has_copy = remote[0] != '/' && copy_config(config);
    int status = -1, ends[2];
    FILE *messages = pipe2(ends, O_CLOEXEC) == 0 ? fdopen(ends[0], "r") : NULL;
    if (messages == NULL) {
        return ERR_IO;
    }
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    (void)signal(SIGCHLD, SIG_DFL); /* else waitpid may get no status */
    pid_t pid = fork();
    if (pid == 0) {
        (void)dup2(ends[1], STDERR_FILENO);
        _exit(become_rclone(remote, args, output, has_copy ? config : NULL));
    }
    (void)close(ends[1]);
    while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0) {
        if (clock_interrupted()) {
            (void)kill(pid, SIGKILL);
        }
        relay(messages, held);
        (void)usleep(POLL_MS * 1000);
    }
    relay(messages, held);
    (void)fclose(messages);
    bool is_missing = status == W_EXITCODE(RCLONE_NO_DIRECTORY, 0) ||
                      status == W_EXITCODE(RCLONE_NO_FILE, 0);
    if (status != 0 && !(is_missing && output != STDERR_FILENO)) {
        (void)fputs(held, stderr);
    }
    return status == 0 ? 0 : is_missing ? ERR_NOTFOUND : ERR_IO;
}

static bool run(const char *remote, const char *const *args)
{
    return spawn(remote, args, STDERR_FILENO) == 0;
}

/* Run rclone, and set *out to its output, which the caller closes. Errors:
 * those of spawn; ERR_AGAIN: something vanished after the output had begun. */
static int capture(const char *remote, const char *const *args, FILE **out)
{
    FILE *f = fdopen(memfd_create("rclone", MFD_CLOEXEC), "r");
    if (f == NULL) {
        return ERR_IO;
    }
    int rv = spawn(remote, args, fileno(f));
    rv = fseek(f, 0, SEEK_SET) == 0 ? rv : ERR_IO;
    if (rv != 0) {
        rv = rv == ERR_NOTFOUND && getc(f) != EOF ? ERR_AGAIN : rv;
        (void)fclose(f);
        return rv;
    }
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

/* Pass on lines "size;path", or "= path" with size 0, and close the file. */
static int take_lines(FILE *lines, remote_file_cb *take, void *ctx)
{
    char line[FILE_PATH_MAX], *path;
    int rv = 0;
    while (rv == 0 && fgets(line, sizeof line, lines) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        long long size = strtoll(line, &path, 10);
        if (*path == ';' && size >= 0) {
            rv = take(ctx, path + 1, (uint64_t)size);
        } else if (strncmp(line, "= ", 2) == 0) {
            rv = take(ctx, line + 2, 0);
        }
    }
    (void)fclose(lines);
    return rv;
}

static int list_folder(const char *remote, const char *folder,
                       remote_file_cb *take, void *ctx)
{
    FILE *lines = NULL;
    int rv = ERR_AGAIN;
    /* --trim-copy can delete a folder during the listing. */
    for (int i = 0; i < LISTINGS_MAX && rv == ERR_AGAIN; i++) {
        rv = capture(remote,
                     RCLONE("lsf", "-R", "--files-only", "--format=sp",
                            "--exclude=/incoming/**", "--", folder),
                     &lines);
    }
    return rv == 0           ? take_lines(lines, take, ctx)
           : rv == ERR_AGAIN ? ERR_IO
                             : rv;
}

int remote_list_all(const char *source, remote_file_cb *take, void *ctx)
{
    return list_folder(source, source, take, ctx);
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

bool remote_prepare(const struct remote *r, const char *dir,
                    remote_file_cb *take, void *ctx)
{
    char path[FILE_PATH_MAX];
    int rv = list_folder(r->name, place(path, r, ""), take, ctx);
    /* An object store lacks a folder only if it lacks the bucket. */
    return (rv == 0 || (rv == ERR_NOTFOUND &&
                        run(r->name, RCLONE("mkdir", "-q", "--", path)))) &&
           run(r->name,
               RCLONE("copy", "--size-only", "--skip-links",
                      "--include=/MANIFEST/format-*[0-9]", "--", dir, r->name));
}

bool remote_compare(const struct remote *r, const char *history,
                    const char *list, remote_file_cb *take, void *ctx)
{
    char path[FILE_PATH_MAX];
    FILE *lines = fdopen(memfd_create("rclone", MFD_CLOEXEC), "r");
    if (lines == NULL) {
        return false;
    }
    /* It fails for each difference, so only its output counts. A stored hash
     * would not show bytes that have changed after the upload. */
    (void)spawn(r->name,
                RCLONE("check", "--download", "--one-way", "--files-from", list,
                       "--combined=-", "--log-file=/dev/null", "--", history,
                       place(path, r, "")),
                fileno(lines));
    if (fseek(lines, 0, SEEK_SET) != 0) {
        (void)fclose(lines);
        return false;
    }
    return take_lines(lines, take, ctx) == 0 && !clock_interrupted();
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
    const char *skip = r->replaces ? "--ignore-times" : "--size-only";
    bool renames = r->can_rename && r->history[0] != '\0';
    return run(r->name,
               RCLONE("copy", "--files-from", list, "--no-traverse", skip,
                      "--multi-thread-streams=0", "--order-by=name",
                      r->is_quiet ? "--stats=0" : "--stats=5s", PROGRESS, "--",
                      history, place(first, r, renames ? "incoming/" : ""))) &&
           (!renames ||
            run(r->name, RCLONE("move", "--files-from", list, "--no-traverse",
                                skip, "--order-by=name", "--check-first",
                                "--transfers=1", "--delete-empty-src-dirs",
                                "--", first, place(last, r, ""))));
}

bool remote_replace(struct remote *r, const char *history, const char *name)
{
    char list[FILE_PATH_MAX];
    int fd = open_list(list, &name, 1);
    bool replaced = r->replaces;
    r->replaces = true;
    bool ok = fd >= 0 && remote_put(r, history, list);
    r->replaces = replaced;
    (void)close(fd);
    return ok;
}

int remote_has_others(const struct remote *r, char last[HISTORY_NAME_SIZE])
{
    char line[FILE_PATH_MAX];
    bool has_others = false;
    FILE *lines;
    (void)snprintf(last, HISTORY_NAME_SIZE, "%s", r->history);
    if (capture(r->name, RCLONE("lsf", "--dirs-only", "--", r->name), &lines) !=
        0) {
        return ERR_IO;
    }
    while (fgets(line, sizeof line, lines) != NULL) {
        line[strcspn(line, "/\n")] = '\0';
        has_others |= history_began_ms(line) != 0
                          ? strcmp(line, r->history) != 0
                          : history_has_part(line) && r->history[0] != '\0';
        if (history_succeeds(line, last)) {
            memcpy(last, line, HISTORY_NAME_SIZE);
        }
    }
    (void)fclose(lines);
    return has_others;
}

struct recent {
    const struct remote *remote;
    char since[MOMENT_TEXT_MAX]; /* the name of the first folder to enter */
    unsigned n_entered;
    remote_file_cb *take;
    void *ctx;
};

/* `folder` is within the history, and ends with a slash. rclone sorts names. */
static int list_recent(struct recent *l, const char *folder)
{
    char source[FILE_PATH_MAX], part[3 * NAME_MAX], name[NAME_MAX + 1];
    FILE *lines;
    (void)snprintf(part, sizeof part, "%.100s%s%.300s", l->remote->history,
                   l->remote->history[0] != '\0' ? "/" : "", folder);
    int rv = capture(
        l->remote->name,
        RCLONE("lsf", "--", join(source, l->remote->name, "", part)), &lines);
    if (rv != 0) {
        return rv == ERR_NOTFOUND ? 0 : rv;
    }
    while (rv == 0 && fgets(name, sizeof name, lines) != NULL) {
        name[strcspn(name, "\n")] = '\0';
        (void)snprintf(part, sizeof part, "%.300s%s", folder, name);
        if (strchr(name, '/') == NULL) {
            rv = l->take(l->ctx, part, 0);
        } else if (strcmp(name, l->since) >= 0 &&
                   l->n_entered++ < RECENT_FOLDERS_MAX) {
            rv = list_recent(l, part);
        }
    }
    (void)fclose(lines);
    return rv;
}

bool remote_list_recent(const struct remote *r, uint64_t since_ms,
                        remote_file_cb *take, void *ctx)
{
    struct recent l = {.remote = r, .take = take, .ctx = ctx};
    (void)moment_format(l.since, since_ms);
    l.since[strlen("2026-12-26T12")] = '\0';
    return list_recent(&l, "log/") == 0;
}

bool remote_delete(const struct remote *r, const char *list)
{
    char path[FILE_PATH_MAX];
    return run(r->name, RCLONE("delete", "--files-from", list, "--no-traverse",
                               "--", place(path, r, "")));
}

bool remote_delete_paths(const char *name, const char *const *paths,
                         size_t n_paths)
{
    char list[FILE_PATH_MAX];
    int fd = open_list(list, paths, n_paths);
    bool ok =
        fd >= 0 &&
        remote_delete(&(struct remote){.name = name, .history = ""}, list);
    (void)close(fd);
    return ok;
}

void remote_prune(const struct remote *r, const char *history)
{
    char path[FILE_PATH_MAX];
    (void)run(r->name, RCLONE("rmdirs", "--log-file=/dev/null", "--",
                              join(path, r->name, "", history)));
}
