/* Functions of the inspect verbs; see inspect.h. */
#include "cli/inspect/inspect.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/output/text.h"
#include "cli/verb/effect.h"
#include "cli/verb/source_kind.h"
#include "util/file.h"

void inspect_problems_init(struct inspect_problems *p)
{
    memset(p, 0, sizeof(*p));
    p->items = calloc(INSPECT_PROBLEMS_MAX, sizeof(*p->items));
    if (p->items == NULL) {
        fputs("concordctl: out of memory\n", stderr);
        abort();
    }
}

void inspect_problems_close(struct inspect_problems *p)
{
    free(p->items);
    memset(p, 0, sizeof(*p));
}

void inspect_problem_add(struct inspect_problems *p, const char *file,
                         uint64_t offset, const char *format, ...)
{
    va_list args;
    p->n_all++;
    if (p->n_items == INSPECT_PROBLEMS_MAX) {
        return;
    }
    struct inspect_problem *problem = &p->items[p->n_items++];
    snprintf(problem->file, sizeof(problem->file), "%s", file);
    problem->offset = offset;
    va_start(args, format);
    vsnprintf(problem->what, sizeof(problem->what), format, args);
    va_end(args);
}

/* Messages of the snapshot layer contain " at byte N". */
void inspect_problem_report(struct inspect_problems *p, const char *file,
                            const struct err_info *info)
{
    const char *at = strstr(info->message, " at byte ");
    uint64_t offset =
        at == NULL ? 0 : strtoull(at + strlen(" at byte "), NULL, 10);
    inspect_problem_add(p, file, offset, "%s", info->message);
}

void inspect_open(struct inspect *i, const struct invocation *in)
{
    memset(i, 0, sizeof(*i));
    i->in = in;
    i->advice = "see 'Lost node' in docs/RECOVERY.md";
    i->writer = json_writer(stdout);
    inspect_problems_init(&i->problems);
}

bool inspect_wants_entries(const struct inspect *i)
{
    const struct options *o = &i->in->options;
    return o->entries || inspect_filter_is_given(o);
}

void inspect_begin_entries(struct inspect *i)
{
    static const struct option_set range = {OPTION(FROM_INDEX), OPTION(LIMIT)};
    if (!inspect_wants_entries(i)) {
        effect_warn(i->in, &range, "without --entries");
    }
    if (verb_wants_json(i->in) && inspect_wants_entries(i)) {
        json_open(&i->writer, NULL, '{');
        json_open(&i->writer, "entries", '[');
    }
}

bool inspect_take_entry(struct inspect *i)
{
    const struct options *o = &i->in->options;
    if (!inspect_wants_entries(i) ||
        (o->limit != 0 && i->n_listed >= o->limit)) {
        return false;
    }
    i->n_listed++;
    return true;
}

void inspect_begin_listing(struct inspect *i, struct listing *l,
                           const char *name, const struct column *columns)
{
    bool json = verb_wants_json(i->in);
    if (json && i->writer.depth > 0) {
        json_close(&i->writer, ']');
    } else if (json) {
        json_open(&i->writer, NULL, '{');
    }
    listing_open(l, &i->writer, name, json, columns);
}

/* Whether a node or program has the lock of the data directory that the path is
 * in. Unlike file_lock, this also works on a read-only mount. */
static bool is_in_use(const char *path)
{
    char dir[INSPECT_PATH_MAX], file[INSPECT_PATH_MAX];
    snprintf(dir, sizeof dir, "%s", path);
    if (!inspect_is_dir(dir)) {
        snprintf(dir, sizeof dir, "%.*s.", (int)(inspect_name(path) - path),
                 path);
    }
    int fd = -1;
    for (int depth = 0; depth < 2 && fd < 0; depth++) {
        if (inspect_path(file, dir, depth == 0 ? "identity" : "../identity") &&
            access(file, F_OK) == 0 &&
            inspect_path(file, dir, depth == 0 ? "LOCK" : "../LOCK")) {
            fd = open(file, O_RDONLY | O_CLOEXEC);
        }
    }
    if (fd < 0) {
        return false;
    }
    bool is_locked = flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    close(fd);
    return is_locked;
}

/* A compaction deletes and reuses files, so a failed read proves no damage. */
static int fail_in_use(const char *path)
{
    return verb_fail(EXIT_CODE_REFUSED,
                     "%s is in use, and a file may have changed while it was "
                     "read; retry, or stop its node or program to check for "
                     "damage",
                     path);
}

int inspect_finish(struct inspect *i)
{
    static const struct column columns[] = {{"file", NULL, COLUMN_TEXT},
                                            {"offset", NULL, COLUMN_NUMBER},
                                            {"problem", NULL, COLUMN_TEXT},
                                            {0}};
    struct inspect_problems *p = &i->problems;
    struct listing l;
    int code = EXIT_CODE_OK;
    if (verb_wants_json(i->in)) {
        listing_open(&l, &i->writer, "problems", true, columns);
        for (size_t at = 0; at < p->n_items; at++) {
            listing_text(&l, p->items[at].file);
            listing_number(&l, p->items[at].offset);
            listing_text(&l, p->items[at].what);
        }
        listing_close(&l);
        json_close(&i->writer, '}');
    }
    if (i->is_refusal) {
        code = verb_fail(EXIT_CODE_REFUSED, "%s", p->items[0].what);
    } else if (p->n_all > 0) {
        for (size_t at = 0; at < p->n_items; at++) {
            verb_fail(0, "%s: offset %" PRIu64 ": %s", p->items[at].file,
                      p->items[at].offset, p->items[at].what);
        }
        code = is_in_use(i->in->args[0])
                   ? fail_in_use(i->in->args[0])
                   : verb_fail(EXIT_CODE_REFUSED,
                               "%" PRIu64 " damaged or missing place%s; %s",
                               p->n_all, p->n_all == 1 ? "" : "s", i->advice);
    }
    inspect_problems_close(p);
    return verb_finish(code);
}

int inspect_check_source(const char *path, unsigned accepted)
{
    struct err_info info;
    int rc =
        source_kind_check(path, accepted | SOURCE_NODE | SOURCE_FILE, &info);
    return rc == 0 ? EXIT_CODE_OK
                   : verb_fail(rc == ERR_NOTFOUND ? EXIT_CODE_NOT_FOUND
                                                  : EXIT_CODE_REFUSED,
                               "%s", info.message);
}

int inspect_fail_open(struct inspect *i, const char *path, int code)
{
    inspect_problems_close(&i->problems);
    /* A file of the directory may have been deleted since it was listed. */
    if (code == ERR_NOTFOUND && inspect_is_dir(path) && is_in_use(path)) {
        return fail_in_use(path);
    }
    return verb_fail(code == ERR_NOTFOUND ? EXIT_CODE_NOT_FOUND
                                          : EXIT_CODE_REFUSED,
                     "cannot open %s: %s", path, err_text(code));
}

bool inspect_path(char *out, const char *dir, const char *name)
{
    return file_path(out, dir, name) == 0;
}

bool inspect_is_dir(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

const char *inspect_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == NULL ? path : slash + 1;
}

char *inspect_hex(char *out, const void *data, size_t size)
{
    const uint8_t *p = data;
    out[0] = '\0';
    for (size_t i = 0; i < size; i++) {
        snprintf(out + 2 * i, 3, "%02x", p[i]);
    }
    return out;
}

void inspect_print_bytes(FILE *out, const void *data, size_t size, size_t max)
{
    putc('"', out);
    text_print_escaped(out, data, size < max ? size : max);
    fputs(size > max ? "\"..." : "\"", out);
}
