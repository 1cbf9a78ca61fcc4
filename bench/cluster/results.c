#include "bench/cluster/results.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/cluster/live.h"
#include "bench/cluster/loop.h"
#include "bench/cluster/paths.h"
#include "cli/output/text.h"

/* Exit codes of concordkv-check. */
enum { CHECK_WRONG = 1, CHECK_UNDECIDED = 3 };

static const char *results;
static char *shown; /* results, escaped */
static char checker[PATH_MAX];
/* The arguments of results_write. */
static struct report *report;
static const struct history *history;

void results_open(const char *folder)
{
    results = folder;
    shown = text_escape(folder, strlen(folder));
    if (shown == NULL) {
        die("no memory for the results");
    }
    if ((mkdir(folder, 0755) != 0 && errno != EEXIST) ||
        access(folder, W_OK | X_OK) != 0) {
        die("cannot write to %s: %s; choose another --out", shown,
            strerror(errno));
    }
    (void)snprintf(checker, sizeof checker, "%s/concordkv-check",
                   paths_programs());
    if (access(checker, X_OK) != 0) {
        die("cannot run %s: %s", checker, strerror(errno));
    }
}

const char *results_folder(void)
{
    return shown;
}

void results_lock(void)
{
    static int fd; /* open until the exit */
    fd = open(results, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        die("%s has the nodes of a running benchmark; choose another --out",
            shown);
    }
}

/* Build the path of a result file. If the folder begins with '-', put "./"
 * before it, so that no program mistakes the path for an option. */
static char *path_of(const char *name, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s%s/%s", results[0] == '-' ? "./" : "",
                   results, name);
    return path;
}

void results_warn_of_replacing(void)
{
    char path[PATH_MAX];
    if (access(path_of("report.json", path), F_OK) == 0) {
        live_note("warning: this run will replace the report in %s when it "
                  "ends; copy it now to keep it",
                  shown);
    }
}

/* A file that cannot be written completely is reported and deleted. */
static bool write_file(const char *name, void (*print)(FILE *))
{
    char path[PATH_MAX];
    FILE *f = fopen(path_of(name, path), "we");
    bool is_open = f != NULL;
    if (is_open) {
        print(f);
        bool has_failed = ferror(f) != 0;
        if (fclose(f) == 0 && !has_failed) {
            return true;
        }
    }
    live_note("concordkv-bench: cannot write %s/%s: %s", shown, name,
              strerror(errno));
    if (is_open) {
        (void)unlink(path);
    }
    return false;
}

/* Run a program. Returns its exit code, or -1 if it is missing or was killed.
 * *output is what it has printed; caller frees. */
static int run(const char *const *args, char **output)
{
    posix_spawn_file_actions_t actions;
    int fds[2], status = -1;
    pid_t pid;
    if (pipe2(fds, O_CLOEXEC) != 0) {
        die("cannot create a pipe: %s", strerror(errno));
    }
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDERR_FILENO);
    int rc = posix_spawnp(&pid, args[0], &actions, NULL, (char *const *)args,
                          environ);
    posix_spawn_file_actions_destroy(&actions);
    close(fds[1]);
    FILE *f = fdopen(fds[0], "r");
    size_t size = 1;
    *output = calloc(size, 1);
    if (f == NULL || *output == NULL) {
        die("no memory to run %s", args[0]);
    }
    (void)!getdelim(output, &size, '\0', f);
    (void)fclose(f);
    return rc == 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status)
               ? WEXITSTATUS(status)
               : -1;
}

static void print_history(FILE *f)
{
    for (size_t i = 0; i < history->n_ops && ferror(f) == 0; i++) {
        history_print(f, history_at(history, i));
    }
    for (unsigned i = 0; i < faults_count(); i++) {
        fault_print(f, faults_at(i));
    }
}

static void print_json(FILE *f)
{
    report_print_json(report, f);
}

static void print_table(FILE *f)
{
    report_print_table(report, f);
}

static void draw_chart(FILE *f)
{
    report_draw(report, history, f);
}

static bool check_history(struct report *r)
{
    char path[PATH_MAX], *output;
    const char *args[] = {checker, "--json", "--exact", NULL, NULL};
    args[r->must_be_exact ? 3 : 2] = path_of("history.jsonl", path);
    int code = run(args, &output);
    bool is_checked =
        (code == 0 || code == CHECK_WRONG || code == CHECK_UNDECIDED) &&
        verdict_parse(&r->verdict, output);
    if (is_checked) {
        r->is_valid = code == 0;
        r->is_undecided = code == CHECK_UNDECIDED;
        report_weigh_evictions(r);
    } else {
        live_note("concordkv-bench: the check of %s/history.jsonl failed: %s",
                  shown, code < 0 ? "it was killed" : output);
    }
    free(output);
    return is_checked;
}

/* Make a PNG of a chart, if possible. Returns the name of the better file. */
static const char *convert(const char *svg_name, const char *png_name)
{
    char svg[PATH_MAX], png[PATH_MAX], *message;
    int code = run((const char *[]){"rsvg-convert", "-z", "2", "-b", "white",
                                    "-o", path_of(png_name, png),
                                    path_of(svg_name, svg), NULL},
                   &message);
    if (code != 0) {
        (void)unlink(png); /* incomplete, or of an earlier comparison */
    }
    if (code > 0) {
        (void)fprintf(stderr, "warning: no %s: %s", png_name, message);
    }
    free(message);
    return code == 0 ? png_name : svg_name;
}

const char *results_write(struct report *r, const struct history *h)
{
    static const char *const earlier[] = {"report.json", "report.txt",
                                          "chart.svg", "chart.png"};
    char path[PATH_MAX];
    const char *failure = r->failure;
    report = r;
    history = h;
    /* No file of an earlier run may remain alongside those of this run. */
    for (size_t i = 0; i < sizeof earlier / sizeof *earlier; i++) {
        (void)unlink(path_of(earlier[i], path));
    }
    if (!write_file("history.jsonl", print_history) || !check_history(r)) {
        r->failure = failure != NULL ? failure : "the history was not checked";
    }
    if (write_file("report.json", print_json) &&
        write_file("report.txt", print_table) &&
        write_file("chart.svg", draw_chart)) {
        return convert("chart.svg", "chart.png");
    }
    r->failure = failure != NULL ? failure : "the results were not saved";
    return NULL;
}

const char *results_write_comparison(void (*print)(FILE *),
                                     void (*draw)(FILE *))
{
    if (!write_file("compare.txt", print) || !write_file("compare.svg", draw)) {
        die("the comparison was not saved; choose another --out");
    }
    return convert("compare.svg", "compare.png");
}
