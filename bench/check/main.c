/* Check a recorded history of a key/value store:
 *
 *   concordkv-check [--json] FILE        "-" reads the standard input
 *
 * Reports whether acknowledged writes were lost, increments applied twice,
 * reads stale, and the history linearizable; and shows the few operations of
 * the first violation. history.h describes the file.
 *
 * Exit codes: 0 linearizable; 1 not; 2 invalid command line or file; 3 the
 * check of a key took too many steps. */
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "bench/check/check.h"

enum { EXIT_WRONG = 1, EXIT_USAGE, EXIT_UNDECIDED };

static int check_file(FILE *in, bool json)
{
    struct err_info info = {0};
    struct check_report report = {0};
    struct history h;
    int code = EXIT_USAGE;

    if (history_read(&h, in, &info) != 0 ||
        check_history(&h, &report, &info) != 0) {
        fprintf(stderr, "concordkv-check: %s\n", info.message);
    } else {
        (json ? check_print_json : check_print)(&h, &report, stdout);
        code = report.n_wrong > 0       ? EXIT_WRONG
               : report.n_undecided > 0 ? EXIT_UNDECIDED
                                        : 0;
    }
    check_report_free(&report);
    history_free(&h);
    return code;
}

int main(int argc, char **argv)
{
    bool json = argc > 1 && strcmp(argv[1], "--json") == 0;
    const char *path = argc == 2 + json ? argv[1 + json] : NULL;
    FILE *in;
    int code;

    if (path == NULL || (path[0] == '-' && path[1] != '\0')) {
        fputs("usage: concordkv-check [--json] FILE\n"
              "FILE is a history written by concordkv-bench; - reads it from "
              "the standard input\n",
              stderr);
        return EXIT_USAGE;
    }
    in = strcmp(path, "-") == 0 ? stdin : fopen(path, "r");
    if (in == NULL) {
        fprintf(stderr, "concordkv-check: cannot open %s: %s\n", path,
                strerror(errno));
        return EXIT_USAGE;
    }
    code = check_file(in, json);
    if (in != stdin) {
        fclose(in);
    }
    return code;
}
