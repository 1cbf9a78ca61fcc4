/* `concordctl local logs`: prints the end of the server log of one node or of
 * all nodes, and with --follow also new lines. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/local/nodes.h"
#include "cli/output/clock.h"
#include "cli/output/reader.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"

enum { LOGS_LINES_DEFAULT = 20, LOGS_POLL_MS = 100, LOGS_BLOCK = 8192 };

struct log_file {
    uint64_t node;
    FILE *in; /* NULL: the node was never started */
    char *line;
    size_t capacity;
};

/* Move to the start of the last n lines. */
static int seek_lines(FILE *in, uint64_t n)
{
    char block[LOGS_BLOCK];
    uint64_t found = 0;
    if (fseek(in, 0, SEEK_END) != 0) {
        return -1;
    }
    long end = ftell(in);
    long at = end;
    while (at > 0) {
        long size = at < LOGS_BLOCK ? at : LOGS_BLOCK;
        at -= size;
        if (fseek(in, at, SEEK_SET) != 0 ||
            fread(block, 1, (size_t)size, in) != (size_t)size) {
            return -1;
        }
        for (long i = size - 1; i >= 0; i--) {
            /* A newline at the very end of the file does not begin another
             * line. */
            if (block[i] == '\n' && at + i + 1 < end && ++found == n) {
                return fseek(in, at + i + 1, SEEK_SET);
            }
        }
    }
    return fseek(in, 0, SEEK_SET);
}

static void print_line(const struct invocation *in, const struct log_file *f,
                       size_t size, bool prefix)
{
    if (size > 0 && f->line[size - 1] == '\n') {
        size--;
    }
    if (verb_wants_json(in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_uint(&w, "node_id", f->node);
        json_bytes(&w, "line", f->line, size);
        json_close(&w, '}');
        return;
    }
    if (prefix) {
        printf("%" PRIu64 " | ", f->node);
    }
    text_print_escaped(stdout, f->line, size);
    putchar('\n');
}

/* Print the lines that are new in the file. Returns false if there are none. */
static bool copy_lines(const struct invocation *in, struct log_file *f,
                       bool prefix)
{
    bool any = false;
    ssize_t n;
    clearerr(f->in);
    while (!clock_interrupted() && !ferror(stdout) &&
           (n = getline(&f->line, &f->capacity, f->in)) > 0) {
        if (f->line[n - 1] != '\n' && in->options.follow) {
            /* The line is incomplete, so read it again when its rest has been
             * written. */
            (void)fseek(f->in, -(long)n, SEEK_CUR);
            break;
        }
        print_line(in, f, (size_t)n, prefix);
        any = true;
    }
    return any;
}

static int open_log(const struct local *l, uint64_t node, uint64_t n_lines,
                    struct log_file *f)
{
    char path[LOCAL_PATH_MAX + 64];
    memset(f, 0, sizeof(*f));
    f->node = node;
    f->in = fopen(local_path(l, node, "log", path), "re");
    if (f->in == NULL && errno == ENOENT) {
        return EXIT_CODE_OK;
    }
    if (f->in == NULL || seek_lines(f->in, n_lines) != 0) {
        return verb_fail(EXIT_CODE_REFUSED, "cannot read %s: %s", path,
                         strerror(errno));
    }
    return EXIT_CODE_OK;
}

static int follow(const struct invocation *in, struct log_file *files,
                  uint64_t n)
{
    do {
        bool any = false;
        for (uint64_t i = 0; i < n; i++) {
            if (files[i].in != NULL) {
                any = copy_lines(in, &files[i], n > 1) || any;
            }
        }
        fflush(stdout);
        if (in->options.follow && !any) {
            clock_pause(LOGS_POLL_MS, INT64_MAX);
        }
    } while (in->options.follow && !clock_interrupted() && !reader_is_gone());
    return in->options.follow && clock_interrupted() ? EXIT_CODE_INTERRUPTED
                                                     : EXIT_CODE_OK;
}

int verb_local_logs(const struct invocation *in)
{
    static struct local l; /* too large for the stack */
    struct log_file files[LOCAL_NODES_MAX];
    uint64_t first = 1;
    uint64_t n_open = 0;
    uint64_t n_lines =
        in->options.lines > 0 ? in->options.lines : LOGS_LINES_DEFAULT;
    int code = local_open(in, &l, false);
    uint64_t last = l.config.n_nodes;
    if (code == EXIT_CODE_OK && in->n_args > 0) {
        code = local_choose_node(in, &l, &first);
        last = first;
    }
    for (uint64_t node = first; code == EXIT_CODE_OK && node <= last; node++) {
        code = open_log(&l, node, n_lines, &files[n_open++]);
    }
    if (code == EXIT_CODE_OK) {
        code = follow(in, files, n_open);
    }
    for (uint64_t i = 0; i < n_open; i++) {
        free(files[i].line);
        if (files[i].in != NULL) {
            fclose(files[i].in);
        }
    }
    return verb_finish(code);
}
