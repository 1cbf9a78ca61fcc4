/* Reads the report.json of an earlier run, of release 1.2 or later. All text of
 * the result is printable, whatever the file contains. */
#ifndef BENCH_CLUSTER_SAVED_H
#define BENCH_CLUSTER_SAVED_H

#include <stdbool.h>
#include <stddef.h>

enum { SAVED_ITEMS_MAX = 512, SAVED_NAME_MAX = 64, SAVED_VALUE_MAX = 256 };

/* In the order of a comparison's rows. */
enum saved_kind {
    SAVED_RATE,
    SAVED_LATENCY,
    SAVED_TAIL, /* a latency that a few requests can decide */

    SAVED_OUTAGE,
    SAVED_USAGE,
    SAVED_COUNT
};

struct saved_measure {
    char name[SAVED_NAME_MAX];
    enum saved_kind kind;
    double value;
    /* The distance between the quartiles of the seconds, or of the repeated
     * faults; negative: unknown. */
    double spread;
    /* The spread is of at least three values. That of two can be small by
     * accident, so it shows noise, but not its absence. */
    bool is_spread_reliable;
};

struct saved_setting {
    char name[SAVED_NAME_MAX], value[SAVED_VALUE_MAX];
    bool is_of_nodes; /* other servers do not have it */
};

struct saved {
    char *folder;      /* escaped; lives as long as the process */
    const char *check; /* its result, in a word or two */
    struct saved_measure measures[SAVED_ITEMS_MAX];
    struct saved_setting settings[SAVED_ITEMS_MAX];
    size_t n_measures, n_settings;
    bool has_all_settings; /* a report before 1.4 has only some */
};

/* Whether a path is something that the benchmark writes alongside its reports,
 * such as an earlier comparison. A pattern of the shell matches these too. */
bool saved_is_byproduct(const char *path);

/* `folder` can also be the report itself. Fill s, which must be zeroed. If the
 * report is missing, damaged or of an unknown form, end the process with a
 * message that names the file. */
void saved_read(struct saved *s, const char *folder);

/* The results are borrowed. NULL: the run has none of this name. */
const struct saved_measure *saved_measure(const struct saved *s,
                                          const char *name);
const struct saved_setting *saved_setting(const struct saved *s,
                                          const char *name);

#endif
