/* concordkv-check: the command line. history.h describes the file. */
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "bench/check/check.h"

enum { EXIT_WRONG = 1, EXIT_USAGE, EXIT_UNDECIDED };

static const char help[] =
    "Check a recorded history of a key/value store.\n"
    "\n"
    "usage: concordkv-check [--json] [--exact] FILE\n"
    "\n"
    "FILE is a history.jsonl of concordkv-bench; - is the standard input. The\n"
    "report says whether acknowledged writes were lost, increments applied\n"
    "twice, reads stale, and the history linearizable. It shows the few\n"
    "operations of the first violation. It also counts the jobs that were\n"
    "lost, delivered twice or never pushed.\n"
    "\n"
    "options:\n"
    "  --exact     allow no unknown outcome, and expect each counter to equal\n"
    "              its acknowledged increments\n"
    "  --json      print the report as JSON\n"
    "  --version   print the version\n"
    "\n"
    "exit codes:\n"
    "  1  the history is not linearizable, or with --exact not exact; or a\n"
    "     job was lost, delivered twice or never pushed\n"
    "  2  the command line or the file is invalid\n"
    "  3  the check of a key took too many steps, or a list was not drained\n";

static int check_file(FILE *in, bool json, bool exact)
{
    struct err_info info = {0};
    struct check_report report = {0};
    struct history h;
    int code = EXIT_USAGE;

    if (history_read(&h, in, &info) != 0 ||
        check_history(&h, &report, &info) != 0) {
        fprintf(stderr, "concordkv-check: %s\n", info.message);
    } else {
        (json ? check_print_json : check_print)(&h, &report, exact, stdout);
        bool is_wrong = report.n_wrong > 0 || jobs_are_wrong(&report.jobs) ||
                        (exact && !check_is_exact(&h, &report));
        code = is_wrong ? EXIT_WRONG
               : report.n_undecided > 0 || report.jobs.n_queued > 0
                   ? EXIT_UNDECIDED
                   : 0;
    }
    check_report_free(&report);
    history_free(&h);
    return code;
}

int main(int argc, char **argv)
{
    bool json = false, exact = false;
    const char *path = argc > 1 ? argv[argc - 1] : NULL;
    FILE *in;
    int code;

    for (int i = 1; i < argc - 1; i++) {
        if (strcmp(argv[i], "--json") == 0) {
            json = true;
        } else if (strcmp(argv[i], "--exact") == 0) {
            exact = true;
        } else {
            path = NULL;
        }
    }
    if (path != NULL && strcmp(path, "--version") == 0) {
        puts("concordkv-check " CONCORDKV_VERSION);
        return 0;
    }
    if (path != NULL &&
        (strcmp(path, "--help") == 0 || strcmp(path, "-h") == 0)) {
        fputs(help, stdout);
        return 0;
    }
    if (path == NULL || (path[0] == '-' && path[1] != '\0')) {
        fputs(help, stderr);
        return EXIT_USAGE;
    }
    in = strcmp(path, "-") == 0 ? stdin : fopen(path, "r");
    if (in == NULL) {
        fprintf(stderr, "concordkv-check: cannot open %s: %s\n", path,
                strerror(errno));
        return EXIT_USAGE;
    }
    code = check_file(in, json, exact);
    if (in != stdin) {
        fclose(in);
    }
    return code;
}
