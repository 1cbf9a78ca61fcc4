/* What import and export have in common: the client, outages of the cluster,
 * and the summary. */
#ifndef CLI_DATA_TRANSFER_H
#define CLI_DATA_TRANSFER_H

#include "cli/cluster/client.h"
#include "cli/output/progress.h"
#include "cli/verb/verb.h"

struct transfer {
    bool is_dry;      /* count the records, and contact no node */
    const char *name; /* "import" or "export" */
    struct client client;
    struct progress progress;
    int64_t begin_ms;
    int64_t timeout_ms; /* limit of an outage */
    uint64_t n_records; /* acknowledged, or written */
    uint64_t n_outages;
    int64_t outage_ms;    /* total */
    int64_t outage_since; /* begin of the current one; 0: none */
    int code;             /* exit code */
    struct err_info info; /* the failure */
};

/* name is borrowed. total is the size of the task in units of progress.done; 0
 * if it is unknown. */
void transfer_init(struct transfer *t, const char *name,
                   const struct invocation *in, uint64_t total);

/* Whether --db is given. The database of a URL or the shell limits no copy. */
static inline bool transfer_has_db(const struct invocation *in)
{
    return in->options.seen.has[OPTION_DB] && !in->db_inherited;
}

/* Report an outage that began at since_ms. No effect during an outage. */
void transfer_begin_outage(struct transfer *t, int64_t since_ms,
                           const char *cause);
void transfer_end_outage(struct transfer *t);

/* Escape the control characters that a file name has brought into a message.
 * Returns the message. */
const char *transfer_printable(struct err_info *info);

/* Print the summary. resume_line is set after an incomplete import. */
void transfer_print(const struct transfer *t, FILE *out, bool json,
                    uint64_t resume_line);
/* Return a random number from 1 to INT64_MAX. */
uint64_t transfer_random(void);

#endif
