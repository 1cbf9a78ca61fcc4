/* Bulk import: reads records and sends them to the leader without waiting for
 * each reply, at most a window of them.
 *
 * Failures:
 * - connection lost, or no reply while another node leads: connect to the
 * leader and send everything that is not acknowledged again, in order;
 * - -CLUSTERDOWN, -UNKNOWN, -NOSPACE and alike: take the outstanding replies,
 * pause, then send the failed commands again before any new one;
 * - no acknowledgement for timeout_ms: end;
 * - invalid input: import all records before it, then end and name the line;
 * - any other error reply: take the outstanding replies, end and name the line;
 * - Ctrl-C: take the outstanding replies within IMPORT_DRAIN_MS.
 * Sending a command twice is safe: it is idempotent, and the window never has
 * two commands on one key (window.h). A collection is sent as upload.h says;
 * its pieces are alone in the window.
 *
 * A copy on a lost connection can still arrive after a later record of its key.
 * To make it harmless, records are sent in batches with a token (once.h). After
 * the first refused batch, they are sent one by one, and an unknown outcome
 * ends the import. Only a client that uses no tokens at all repeats such
 * records. */
#ifndef CLI_DATA_IMPORT_H
#define CLI_DATA_IMPORT_H

#include "cli/data/record_reader.h"
#include "cli/data/redis_file.h"
#include "cli/data/transfer.h"
#include "cli/data/upload.h"
#include "cli/data/window.h"

enum {
    IMPORT_DRAIN_MS = 2000,
    IMPORT_STALL_MS = 1000, /* without a reply, then check which node leads */
    IMPORT_STALL_MAX_MS = 8000, /* without a reply, then drop the connection */
    IMPORT_RETRY_MS = 100,
    IMPORT_WINDOW_RECORDS = 1024,
    IMPORT_WINDOW_BYTES = 4 * 1024 * 1024
};

struct import {
    struct transfer transfer;
    struct record_reader reader;
    struct redis_file *redis; /* read instead of reader; retained, or NULL */
    struct window window;     /* what is not acknowledged, also at the end */
    uint64_t from_line;       /* skip the lines before it */
    uint64_t now_ms;          /* Unix time */
    uint64_t n_expired;       /* records that expire before now_ms */
    uint64_t first_expired;   /* its line */
    bool has_one_db;      /* skip records that name another than the client's */
    uint64_t n_elsewhere; /* records skipped for that reason */
    const struct option_list *patterns; /* retained; NULL: all keys */
    uint64_t n_unmatched; /* records skipped because none matches */
    uint64_t default_db;  /* of records that name none */

    struct record record; /* waits until its key is not in the window */
    uint64_t db;          /* of that record */
    struct upload upload; /* likewise */
    /* Of the oldest transaction: its replies so far, and the first error. */
    uint32_t n_queued;
    redisReply *queue_error;
    bool read_all;
    bool has_record;
    int input_code; /* why reading ended early; EXIT_CODE_OK: it did not */
    struct err_info input_info;
    bool draining;  /* send nothing until there are no outstanding replies */
    bool ending;    /* ... and then end */
    int64_t end_ms; /* limit of draining at the end */
    int64_t acknowledged_ms; /* the last acknowledgement */
    int64_t heard_ms;        /* the last reply, or check of the leader */
    int64_t connected_ms;
};

/* The verb import, for a file or stdin. Returns an exit code. */
int import_file(const struct invocation *in);
/* Run until the end. Returns an exit code. */
int import_run(struct import *im);
/* What the numbers of lines count. */
const char *import_unit(const struct import *im);
/* After an incomplete import: all lines before this one are acknowledged. */
uint64_t import_resume_line(const struct import *im);

#endif
