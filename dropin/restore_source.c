/* Runs the program that reads a backup or an RDB file; see restore_source.h. */
#include "dropin/restore_source.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "dropin/child.h"
#include "dropin/private_node.h"
#include "raftlog/identity.h"

enum { WORDS_MAX = 16, LINE_BYTES = 2048 };

static int usage(struct err_info *info)
{
    return err_set(info, ERR_INVALID,
                   "--restore takes BACKUP [--at MOMENT] [--history NAME], or "
                   "RDB_FILE [--maxmemory SIZE]; both take --dir DIR");
}

static int take_option(struct restore_source *s, char *name, char *value,
                       struct err_info *info)
{
    if (value != NULL && strcmp(name, "at") == 0) {
        s->at = value;
    } else if (value != NULL && strcmp(name, "history") == 0) {
        s->history = value;
    } else if (value != NULL &&
               (strcmp(name, "dir") == 0 || strcmp(name, "maxmemory") == 0)) {
        return settings_add(&s->settings, 2, (char *[]){name, value}, info);
    } else {
        return usage(info);
    }
    return 0;
}

int restore_source_parse(struct restore_source *s, char **args,
                         struct err_info *info)
{
    struct stat st;
    int rc = 0;

    for (; rc == 0 && *args != NULL; args++) {
        if (strncmp(*args, "--", 2) == 0) {
            char *value = *args + 2, *name = strsep(&value, "=");

            rc = take_option(s, name, value != NULL ? value : *++args, info);
        } else {
            rc = s->path != NULL || **args == '-' ? usage(info) : 0;
            s->path = *args;
        }
    }
    if (rc != 0 || s->path == NULL) {
        return rc != 0 ? rc : usage(info);
    }
    s->is_rdb = stat(s->path, &st) == 0 && !S_ISDIR(st.st_mode);
    return (s->is_rdb ? s->at != NULL || s->history != NULL
                      : !settings_is(&s->settings, "maxmemory", ""))
               ? usage(info)
               : 0;
}

/* Of two clusters that meet, the one that was restored earlier halts. So the
 * node gets that time, as from `concordctl restore`. */
static int load_rdb(const struct restore_source *s, const char *data_dir,
                    struct err_info *info)
{
    static struct identity identity; /* large */
    const struct private_import order = {
        .data_dir = data_dir,
        .path = s->path,
        .maxmemory = settings_text(&s->settings, "maxmemory", NULL),
        .is_restore = true};
    struct timespec now;
    int rc = private_node_import(&order, info);

    rc = rc != 0 ? rc : identity_read(data_dir, &identity, info);
    (void)clock_gettime(CLOCK_REALTIME, &now);
    identity.history.restored_ms =
        (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    return rc != 0 ? rc : identity_write(data_dir, &identity, info);
}

static int redirect(void *fd)
{
    return dup2(*(int *)fd, STDOUT_FILENO) < 0 ? -1 : 0;
}

/* Run concordctl, and print its result without the advice for the start of a
 * plain node, which comes last. Returns its status, or -1. */
static int run(const char *const *words)
{
    char line[LINE_BYTES];
    bool is_advice = false;
    int ends[2], status = -1;
    FILE *result = pipe2(ends, O_CLOEXEC) == 0 ? fdopen(ends[0], "r") : NULL;

    if (result == NULL) {
        return -1;
    }
    pid_t pid = child_start(words, redirect, &ends[1]);
    close(ends[1]);
    while (fgets(line, sizeof line, result) != NULL) {
        is_advice |= strstr(line, "the node needs ") == line ||
                     strstr(line, "start the node ") == line;
        fputs(is_advice ? "" : line, stderr);
    }
    (void)fclose(result);
    return pid > 0 && waitpid(pid, &status, 0) == pid ? status : -1;
}

static int load_backup(const struct restore_source *s, const char *data_dir,
                       struct err_info *info)
{
    const char *name = getenv("CONCORDKV_CLUSTER_NAME");
    /* The id and the address are those of launch.c. */
    const char *words[WORDS_MAX] = {
        "concordctl",     "restore",
        s->path,          "--initial-cluster=1=127.0.0.1:7379",
        "--data-dir",     data_dir,
        "--cluster-name", name != NULL && name[0] != '\0' ? name : "concordkv"};
    size_t n = 8;

    if (s->at != NULL) {
        words[n++] = "--at";
        words[n++] = s->at;
    }
    if (s->history != NULL) {
        words[n++] = "--history";
        words[n++] = s->history;
    }
    int status = run(words);
    return status == 0
               ? 0
               : err_set(info, ERR_IO,
                         "cannot restore %s: %s; the data are unchanged",
                         s->path,
                         WIFSIGNALED(status) ? "the restore was killed, so "
                                               "give the container more memory"
                                             : "correct the cause above");
}

int restore_source_load(const struct restore_source *s, const char *data_dir,
                        struct err_info *info)
{
    return s->is_rdb ? load_rdb(s, data_dir, info)
                     : load_backup(s, data_dir, info);
}
