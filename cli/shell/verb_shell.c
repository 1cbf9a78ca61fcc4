/* The verb shell: run lines from a terminal or a pipe. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/output/clock.h"
#include "cli/shell/shell.h"
#include "util/value.h"

/* Without a terminal there is no prompt. */
static int read_lines(struct shell *p)
{
    char *line = NULL;
    size_t space = 0;
    ssize_t size;
    while (!p->quit && !clock_interrupted() &&
           (size = getline(&line, &space, stdin)) > 0) {
        if (strncmp(line, "\xff\xfe", 2) == 0 ||
            strncmp(line, "\xfe\xff", 2) == 0) {
            p->code =
                verb_fail(EXIT_CODE_USAGE, "the input is UTF-16; convert it "
                                           "with 'iconv -f UTF-16 -t UTF-8'");
            break;
        }
        if (strlen(line) != (size_t)size) {
            p->code = verb_fail(EXIT_CODE_USAGE,
                                "a line has a NUL byte, and the input is not "
                                "run from there on; write it as \"\\x00\"");
            break;
        }
        /* After `cat a b`, a later line can have a byte order mark too. */
        (void)shell_run(p, line + value_bom_size(line, strlen(line)));
    }
    if (ferror(stdin) && !clock_interrupted()) {
        p->code = verb_fail(EXIT_CODE_REFUSED, "cannot read the input: %s",
                            strerror(errno));
    }
    free(line);
    if (p->multi && !p->aborted && !clock_interrupted()) {
        return verb_fail(EXIT_CODE_USAGE, "the input ends without EXEC; the "
                                          "transaction was not executed");
    }
    return clock_interrupted() ? EXIT_CODE_INTERRUPTED : p->code;
}

int verb_shell(const struct invocation *in)
{
    static struct shell p; /* large */
    shell_init(&p, in);
    int code = isatty(STDIN_FILENO) ? shell_edit(&p) : read_lines(&p);
    shell_close(&p);
    return verb_finish(code);
}
