/* Finds the databases that have keys for an export.
 *
 * Each database is selected and read, because INFO can be outdated. INFO only
 * covers those that the user may not select, and those of a Redis above 15. */
#ifndef CLI_DATA_SURVEY_H
#define CLI_DATA_SURVEY_H

#include "cli/data/transfer.h"

/* A set of databases has one bit for each. */
enum { SURVEY_ALL = 0xffff };

struct survey {
    uint32_t filled;    /* the databases with a key that matches */
    uint64_t n_beyond;  /* keys in databases above 15 */
    bool is_shard;      /* other servers of a Redis Cluster have keys too */
    bool is_incomplete; /* a database that is denied has keys, or may have */
};

/* Examine the set `wanted`, which includes the client's database. Sets t->code,
 * and without patterns the total of t->progress. Changes the client's database.
 */
void survey_run(struct survey *s, struct transfer *t,
                const struct option_list *patterns, uint32_t wanted);

#endif
