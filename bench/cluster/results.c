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

#include "bench/cluster/loop.h"
#include "bench/cluster/paths.h"

/* Exit codes of concordkv-check. */
enum { CHECK_WRONG = 1, CHECK_UNDECIDED = 3 };

static const char *results;
static char checker[PATH_MAX];

void results_open(const char *folder)
{
    results = folder;
    if ((mkdir(folder, 0755) != 0 && errno != EEXIST) ||
        access(folder, W_OK | X_OK) != 0) {
        die("cannot write to %s: %s; choose another --out", folder,
            strerror(errno));
    }
    (void)snprintf(checker, sizeof checker, "%s/concordkv-check",
                   paths_programs());
    if (access(checker, X_OK) != 0) {
        die("cannot run %s: %s", checker, strerror(errno));
    }
}

void results_lock(void)
{
    static int fd; /* open until the exit */
    fd = open(results, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        die("%s has the nodes of a running benchmark; choose another --out",
            results);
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

static FILE *create(const char *name, char path[PATH_MAX])
{
    FILE *f = fopen(path_of(name, path), "we");
    if (f == NULL) {
        die("cannot create %s: %s", path, strerror(errno));
    }
    return f;
}

static void finish(FILE *f, const char *path)
{
    if (ferror(f) != 0 || fclose(f) != 0) {
        die("cannot write %s: %s", path, strerror(errno));
    }
}

/* Run a program and keep the start of what it prints. Returns its exit code, or
 * -1 if it is missing or was killed. */
static int run(const char *const *args, char *output, size_t size)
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
    if (f == NULL) {
        die("no memory to run %s", args[0]);
    }
    output[fread(output, 1, size - 1, f)] = '\0';
    while (getc(f) != EOF) {
    }
    (void)fclose(f);
    return rc == 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status)
               ? WEXITSTATUS(status)
               : -1;
}

static void check_history(struct report *r, const struct history *h)
{
    char path[PATH_MAX];
    FILE *f = create("history.jsonl", path);
    for (size_t i = 0; i < h->n_ops; i++) {
        history_print(f, history_at(h, i));
    }
    for (unsigned i = 0; i < faults_count(); i++) {
        fault_print(f, faults_at(i));
    }
    finish(f, path);
    int code =
        run(r->must_be_exact ? (const char *[]){checker, "--exact", path, NULL}
                             : (const char *[]){checker, path, NULL},
            r->verdict, sizeof r->verdict);
    if (code != 0 && code != CHECK_WRONG && code != CHECK_UNDECIDED) {
        die("the check of %s failed: %s", path,
            code < 0 ? "it was killed" : r->verdict);
    }
    r->is_valid = code == 0;
    r->is_undecided = code == CHECK_UNDECIDED;
}

/* Make a PNG of a chart, if possible. Returns the name of the better file. */
static const char *convert(const char *svg_name, const char *png_name)
{
    char svg[PATH_MAX], png[PATH_MAX], message[256];
    path_of(svg_name, svg);
    /* Delete the chart of an earlier run. */
    (void)unlink(path_of(png_name, png));
    int code = run((const char *[]){"rsvg-convert", "-z", "2", "-b", "white",
                                    "-o", png, svg, NULL},
                   message, sizeof message);
    if (code > 0) {
        (void)fprintf(stderr, "warning: no %s: %s", png_name, message);
    }
    return code == 0 ? png_name : svg_name;
}

const char *results_write(struct report *r, const struct history *h)
{
    char path[PATH_MAX];
    check_history(r, h);
    FILE *f = create("report.json", path);
    report_print_json(r, f);
    finish(f, path);
    f = create("report.txt", path);
    report_print_table(r, f);
    finish(f, path);
    f = create("chart.svg", path);
    report_draw(r, h, f);
    finish(f, path);
    return convert("chart.svg", "chart.png");
}

const char *results_write_comparison(void (*print)(FILE *),
                                     void (*draw)(FILE *))
{
    char path[PATH_MAX];
    FILE *f = create("compare.txt", path);
    print(f);
    finish(f, path);
    f = create("compare.svg", path);
    draw(f);
    finish(f, path);
    return convert("compare.svg", "compare.png");
}
