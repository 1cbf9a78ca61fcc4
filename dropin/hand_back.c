/* redis-server --to-redis: exports the data as an RDB file and an AOF, so that
 * Redis can serve them again; see hand_back.h. */
#include "dropin/hand_back.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/verb/habit.h"
#include "dropin/child.h"
#include "dropin/cluster_pause.h"
#include "dropin/growth.h"
#include "dropin/restore.h"
#include "dropin/volume.h"
#include "node/rdb/rdb_known.h"
#include "util/byte.h"
#include "util/growth_record.h"

enum { WORDS_MAX = CLUSTER_PAUSE_OPTIONS_MAX, COPY_BYTES = 1 << 30 };

struct hand_back {
    struct volume volume;
    char dir[FILE_PATH_MAX];
    char rdb[FILE_PATH_MAX], aof[FILE_PATH_MAX]; /* until they are complete */
    bool is_from_cluster, writes_aof;
    struct cluster_pause pause; /* if is_from_cluster */
    /* The command line of the export, with space for one more word. */
    const char *words[WORDS_MAX + 2];
    size_t n_words;
};

static volatile sig_atomic_t stop_signal;

/* After an earlier run, Redis may have had the other setting of appendonly. */
static bool is_newer(const struct volume *v, const struct source *s)
{
    return s->state == SOURCE_NEW &&
           (v->names.appendonly == (s == &v->aof) || volume_has(v->returned));
}

static int plan(struct hand_back *h, struct err_info *info)
{
    const struct volume *v = &h->volume;
    char record[FILE_PATH_MAX + sizeof GROWTH_RECORD_SUFFIX];
    int rc = growth_load(v->node, info);
    const char *endpoints = getenv("CONCORDKV_ENDPOINTS");

    (void)snprintf(record, sizeof record, "%s" GROWTH_RECORD_SUFFIX, v->node);
    h->is_from_cluster = endpoints != NULL && endpoints[0] != '\0';
    h->writes_aof = v->names.appendonly || v->aof.state != SOURCE_NONE;
    if (rc != 0) {
        return rc;
    }
    if (is_newer(v, &v->aof) || is_newer(v, &v->rdb)) {
        return err_set(info, ERR_EXISTS,
                       "%s has data that only Redis has served: start Redis on "
                       "it, or rename it and repeat this command",
                       is_newer(v, &v->aof) ? v->aof.files : v->rdb.files);
    }
    if (h->is_from_cluster && volume_has(v->node) && !volume_has(record)) {
        return err_set(info, ERR_EXISTS,
                       "both %s and a cluster may have data: rename that "
                       "directory, or remove CONCORDKV_ENDPOINTS",
                       v->node);
    }
    if (h->is_from_cluster) {
        return cluster_pause_init(&h->pause, info);
    }
    if (volume_has(v->node)) {
        return 0;
    }
    /* An earlier run has deleted the record of the cluster, which may have
     * accepted writes since. */
    if (volume_has(v->returned) && v->rdb.state == SOURCE_OWN) {
        return err_set(info, ERR_EXISTS,
                       "%s is from an earlier run: start Redis on it, or set "
                       "CONCORDKV_ENDPOINTS to export the cluster again",
                       v->rdb.path);
    }
    return err_set(info, ERR_NOTFOUND,
                   "%s is missing: set CONCORDKV_ENDPOINTS if its data has "
                   "moved to a cluster",
                   v->node);
}

/* Add the option at words[0] to the export, and one for login or TLS also to
 * the pause. Refuse it if concordctl would write no RDB file, or would export
 * something else than the paused cluster. Returns the number of words used. */
static int take_option(struct hand_back *h, char **words, struct err_info *info)
{
    struct options o = {0};
    struct habits habits = {0};
    const bool *has = o.seen.has;
    int n_words = words[1] != NULL ? 2 : 1;

    if (words[0][0] != '-') {
        return err_set(info, ERR_INVALID,
                       "--to-redis takes one folder, and then only options");
    }
    int n = option_find(words[0]) < 0
                ? habit_take(&habits, &o, words, n_words, 0, info)
                : option_take(&o, words, n_words, 0, info);
    if (n < 0) {
        return n;
    }
    bool names_source = has[OPTION_ENDPOINTS] || has[OPTION_FROM_BACKUP] ||
                        habits.port != NULL || habits.url != NULL;
    if (has[OPTION_FORMAT] || has[OPTION_DB] || has[OPTION_HELP] ||
        has[OPTION_VERSION] || (names_source && h->is_from_cluster)) {
        return err_set(info, ERR_INVALID, "--to-redis has no option %.*s; %s",
                       (int)strcspn(words[0], "="), words[0],
                       names_source
                           ? "it exports the cluster of CONCORDKV_ENDPOINTS"
                           : "see 'redis-server --help'");
    }
    if (h->n_words + (size_t)n > WORDS_MAX) {
        return err_set(info, ERR_INVALID, "--to-redis has too many arguments");
    }
    for (int i = 0; i < n; i++) {
        h->words[h->n_words++] = words[i];
        if (habits.password != NULL ||
            option_set_overlaps(&o.seen, &option_credentials)) {
            h->pause.options[h->pause.n_options++] = words[i];
        }
    }
    return n;
}

static int discard_output(void *ctx)
{
    (void)ctx;
    return freopen("/dev/null", "w", stdout) != NULL ? 0 : -1;
}

/* Build the command line, so that a wrong option fails before the pause. */
static int plan_export(struct hand_back *h, char **options,
                       struct err_info *info)
{
    const char *const first[] = {"concordctl", "export", h->rdb, "--format=rdb",
                                 "--all-dbs"};

    memcpy(h->words, first, sizeof first);
    h->n_words = sizeof first / sizeof *first;
    if (!h->is_from_cluster) {
        h->words[h->n_words++] = "--from-backup";
        h->words[h->n_words++] = h->volume.node;
    } else if (h->pause.login.tls) {
        h->words[h->n_words++] = "--tls";
    }
    for (int n; *options != NULL; options += n) {
        if ((n = take_option(h, options, info)) < 0) {
            return n;
        }
    }
    /* With --help, concordctl only parses the options. */
    h->words[h->n_words] = "--help";
    int status = child_run(h->words, discard_output, NULL);
    h->words[h->n_words] = NULL;
    return status == 0 ? 0
                       : err_set(info, ERR_INVALID,
                                 "cannot export the data: correct the option "
                                 "above");
}

static int export_rdb(const struct hand_back *h, struct err_info *info)
{
    int status = -1;

    /* The rest of a container may be small or read-only. The files of Redis
     * belong in its volume, also in an anonymous one. */
    if (setenv("TMPDIR", h->dir, 0) != 0 ||
        setenv("CONCORDCTL_EPHEMERAL", "", 1) != 0 ||
        (status = child_run(h->words, NULL, NULL)) != 0) {
        return err_set(info, ERR_IO, "cannot export the data: %s",
                       WIFSIGNALED(status)
                           ? "the export was killed; give the container more "
                             "memory"
                           : "correct the cause above, and repeat the command");
    }
    return 0;
}

/* Every Redis since 4.0 loads an RDB file as an AOF. */
static int copy_as_aof(const struct hand_back *h, struct err_info *info)
{
    int from = open(h->rdb, O_RDONLY | O_CLOEXEC);
    int to = open(h->aof, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    struct file *file = NULL;
    ssize_t n = from >= 0 && to >= 0 ? 1 : -1;
    int rc = 0;

    while (n > 0) {
        n = sendfile(to, from, NULL, COPY_BYTES);
    }
    if (n < 0 || file_open(h->aof, FILE_WRITE, &file) != 0 ||
        file_sync(file) != 0) {
        rc = err_set(info, ERR_IO, "cannot write %s: %s%s", h->aof,
                     strerror(errno),
                     errno == ENOSPC ? "; the volume needs space for two "
                                       "exports, so free some or enlarge it"
                                     : "");
    }
    file_close(file);
    close(from);
    close(to);
    return rc;
}

/* Let the node know the export, so that its next start can tell that file from
 * one that a user has put back. */
static bool record_export(const struct hand_back *h)
{
    const struct volume *v = &h->volume;
    struct rdb_known old, new;

    (void)rdb_known_read(v->node, v->rdb.path, &old);
    int rc = rdb_known_read(v->node, h->rdb, &new);
    (void)strcpy(new.note, "exported");
    return rc == 0 && rdb_known_write(v->node, &new,
                                      old.note[0] != '\0' ? &old : NULL) == 0;
}

/* Write concordkv.returned last. Until then, the files may be older than the
 * node's data, so files that Redis derives from them must not replace that
 * data. */
static int install(const struct hand_back *h, struct err_info *info)
{
    const struct volume *v = &h->volume;
    const char *text = record_export(h) ? "recorded\n" : "";
    int rc = 0;

    if (v->rdb.state != SOURCE_OWN) {
        rc = volume_set_aside(
            v, v->rdb.path,
            v->rdb.state == SOURCE_IMPORTED ? "imported" : "old", info);
    }
    if (rc == 0 && h->writes_aof) {
        rc = volume_retire_aof(v, true, info);
    }
    if (rc == 0 &&
        (file_rename(h->rdb, v->rdb.path) != 0 ||
         (h->writes_aof && file_rename(h->aof, v->single_aof) != 0) ||
         file_sync_dir(h->dir) != 0 ||
         file_replace(v->returned, text, strlen(text)) != 0)) {
        rc = err_set(info, ERR_IO, "cannot write in %s: %s", h->dir,
                     strerror(errno));
    }
    return rc;
}

static void note_signal(int number)
{
    stop_signal = number;
}

/* SIGINT and SIGTERM fail the current step, so that the pause is ended. */
static int write_files(struct hand_back *h, struct err_info *info)
{
    const struct sigaction action = {.sa_handler = note_signal};
    struct cluster_pause *pause = h->is_from_cluster ? &h->pause : NULL;

    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    int rc = pause != NULL ? cluster_pause_begin(pause, info) : 0;
    rc = rc != 0 || stop_signal != 0 ? rc : export_rdb(h, info);
    rc = rc == 0 && stop_signal != 0 ? ERR_STOPPED : rc;
    rc = rc != 0 || !h->writes_aof ? rc : copy_as_aof(h, info);
    rc = rc != 0 || pause == NULL ? rc : cluster_pause_check(pause, info);
    rc = rc != 0 ? rc : install(h, info);
    (void)file_unlink(h->rdb);
    (void)file_unlink(h->aof);
    if (rc != 0 && pause != NULL) {
        cluster_pause_undo(pause);
    }
    if (rc != 0 && stop_signal != 0) {
        _exit(128 + stop_signal);
    }
    return rc != 0 || pause == NULL ? rc : growth_forget(h->volume.node, info);
}

int hand_back_run(char **args, struct err_info *info)
{
    static struct hand_back h;
    struct volume *v = &h.volume;
    const char *dir = args[0] != NULL && args[0][0] != '-' ? *args++ : ".";

    v->dir = h.dir;
    if (realpath(dir, h.dir) == NULL || !volume_load_names(h.dir, &v->names) ||
        file_path(h.rdb, h.dir, "concordkv.new-rdb") != 0 ||
        file_path(h.aof, h.dir, "concordkv.new-aof") != 0) {
        return err_set(info, ERR_NOTFOUND,
                       "this release has not served in %s: start the service "
                       "once, or write its dir after --to-redis",
                       h.dir[0] != '\0' ? h.dir : dir);
    }
    if (restore_resume(h.dir, info) != 0) {
        return info->code;
    }
    if (volume_lock(v, false) != 0) {
        return err_set(info, ERR_LOCKED,
                       "a server is running in %s, and its later writes would "
                       "be lost: stop it first",
                       h.dir);
    }
    int rc = volume_examine(v, info);
    rc = rc != 0 ? rc : plan(&h, info);
    rc = rc != 0 ? rc : plan_export(&h, args, info);
    rc = rc != 0 ? rc : write_files(&h, info);
    if (rc == 0) {
        fprintf(stderr,
                "concordkv-dropin: wrote %s%s%s; now start the image of Redis, "
                "and create the users there again\n",
                v->rdb.path, h.writes_aof ? " and " : "",
                h.writes_aof ? v->single_aof : "");
    }
    return rc;
}
