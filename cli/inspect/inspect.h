/* Functions of the inspect verbs: reporting of damage, and text forms of bytes.
 *
 * With --output json a verb prints one object: "entries" (with --entries), then
 * the listing of files or slots, then "problems". */
#ifndef CLI_INSPECT_INSPECT_H
#define CLI_INSPECT_INSPECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/inspect/filter.h"
#include "cli/output/listing.h"
#include "cli/verb/verb.h"
#include "util/err.h"

enum {
    INSPECT_PATH_MAX = 4096,
    INSPECT_WHAT_MAX = 400,
    INSPECT_PROBLEMS_MAX = 100 /* any more are only counted */
};

struct inspect_problem {
    char file[INSPECT_PATH_MAX];
    uint64_t offset;
    char what[INSPECT_WHAT_MAX];
};

struct inspect_problems {
    struct inspect_problem *items; /* INSPECT_PROBLEMS_MAX of them */
    size_t n_items;
    uint64_t n_all;
};

/* Running out of memory ends the process: nothing has been changed. */
void inspect_problems_init(struct inspect_problems *p);
void inspect_problems_close(struct inspect_problems *p);
void inspect_problem_add(struct inspect_problems *p, const char *file,
                         uint64_t offset, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Add what a function has reported about a file. */
void inspect_problem_report(struct inspect_problems *p, const char *file,
                            const struct err_info *info);
/* Add the damage of both slots in a data directory. */
void inspect_check_hardstate(struct inspect_problems *p, const char *data_dir);

/* The state of one verb. */
struct inspect {
    const struct invocation *in;
    struct json_writer writer;
    struct inspect_problems problems;
    struct inspect_filter filter;              /* only of inspect log */
    uint64_t clock_ms;                         /* after the last entry */
    uint64_t n_listed;                         /* entries */
    const char *advice;                        /* in case of damage; borrowed */
    uint64_t complete_index, incomplete_index; /* see verify_record_state */
    bool is_refusal; /* the only problem is a refusal, and no damage */
};

void inspect_open(struct inspect *i, const struct invocation *in);
/* Whether the options ask for entries. */
bool inspect_wants_entries(const struct inspect *i);
/* Begin the entries, if the verb has any. */
void inspect_begin_entries(struct inspect *i);
/* Whether to list the next entry, which is then counted. */
bool inspect_take_entry(struct inspect *i);
/* End the entries and begin the listing of files. */
void inspect_begin_listing(struct inspect *i, struct listing *l,
                           const char *name, const struct column *columns);
/* Report all problems. Returns an exit code. */
int inspect_finish(struct inspect *i);
/* Refuse the source of another verb (source_kind.h). A data directory and an
 * unknown file, which may be a damaged one, are always accepted. Returns an
 * exit code, after reporting a failure. */
int inspect_check_source(const char *path, unsigned accepted);
/* End without output. Returns an exit code after reporting that path cannot be
 * opened. */
int inspect_fail_open(struct inspect *i, const char *path, int code);

/* dir/name; out has INSPECT_PATH_MAX bytes. False if it is too long. */
bool inspect_path(char *out, const char *dir, const char *name);
bool inspect_is_dir(const char *path);
/* The part after the last slash. */
const char *inspect_name(const char *path);

/* 2 * size digits and NUL into out. */
char *inspect_hex(char *out, const void *data, size_t size);

/* Print bytes quoted and escaped, shortened with "..." to max bytes. */
void inspect_print_bytes(FILE *out, const void *data, size_t size, size_t max);

#endif
