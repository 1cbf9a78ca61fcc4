/* Bulk export: writes all keys with their values to a file.
 *
 * SCAN returns a page of keys. The next SCAN is sent at once, followed by GET
 * and PEXPIRETIME for each key of the page, so that at most two pages are in
 * transit:
 *
 *     sent     SCAN | SCAN GET.. | SCAN GET.. | ...
 *     replies       | page 1     | page 2, values of 1 | ...
 *
 * Failures:
 * - connection lost, no reply for EXPORT_STALL_MS, or an error such as
 * -CLUSTERDOWN: connect again and repeat the outstanding reads;
 * - the server lacks PEXPIRETIME: repeat the outstanding reads with PTTL;
 * - the new node rejects the cursor: continue after the last key (scan.h);
 * - no reply for timeout_ms, any other error reply, or a write error: end.
 * Keys that are deleted before GET are left out. Value and expiry are two
 * reads: a key that is set in between may be written with the old value and the
 * new expiry.
 *
 * A collection is read on a second connection (fetch.h). While collections are
 * frequent, a node is asked for DUMP instead of GET, so that only huge ones
 * need that. To leave those out, MEMORY USAGE of each key precedes the page and
 * its SCAN. If a page that got GET has many collections, all outstanding
 * replies are dropped, and the rest of the page is requested in that way. */
#ifndef CLI_DATA_EXPORT_H
#define CLI_DATA_EXPORT_H

#include "cli/cluster/scan.h"
#include "cli/data/fetch.h"
#include "cli/data/transfer.h"

enum {
    EXPORT_STALL_MS = 3000,
    EXPORT_RETRY_MS = 100,
    /* Collections are frequent above one in this number of keys so far. */
    EXPORT_KEYS_PER_COLLECTION = 500,
    /* A page that got GET is requested again after this many collections. */
    EXPORT_FETCHES_MAX = 16
};

/* The keys of one SCAN reply. */
struct export_page {
    redisReply *reply;      /* owned; NULL: no page */
    const redisReply *keys; /* inside it */
    size_t at;              /* the first key that is not written yet */
    /* For each key, whether it gets DUMP instead of GET; owned; NULL: none. */
    bool *dumps;
    size_t n_sizes;    /* the key of the next reply to MEMORY USAGE */
    size_t n_fetches;  /* collections that were read on the second connection */
    redisReply *value; /* of that key, while its expiry is outstanding */
};

/* Outstanding replies, in order. */
enum export_due { EXPORT_DUE_SCAN, EXPORT_DUE_SIZES, EXPORT_DUE_PAGE };
enum { EXPORT_DUE_MAX = 4 };

struct export
{
    struct transfer transfer;
    struct scan scan;
    FILE *out; /* borrowed */
    enum record_format format;
    bool names_db; /* write the number of the database too */

    uint64_t n_other_types; /* collections that the format cannot hold */
    uint64_t n_expiring;    /* records with an expiry */

    struct fetch fetch; /* with further counts */
    struct client second;
    struct value_writer writer;
    uint64_t n_collections;

    struct export_page pages[2]; /* the older one first */
    enum export_due due[EXPORT_DUE_MAX];
    size_t n_due;
    size_t n_dropped; /* unwanted replies that precede those */
    char *request;    /* encoded commands */
    size_t request_size;
    size_t request_size_max;
    size_t request_sent;
    bool uses_pttl;   /* the server has no PEXPIRETIME */
    int64_t heard_ms; /* the last reply */
    int64_t connected_ms;
};

/* Export the database of the client. Returns an exit code. */
int export_run(struct export *ex);
/* Prepare the next export_run, which appends the keys of this database. */
void export_select(struct export *ex, uint64_t db);
void export_close(struct export *ex);

/* Report that the export lacks `what`. Unless --partial is given, this ends the
 * export, with the remedy. No effect after a failure. */
void export_omit(const struct invocation *in, struct export *ex,
                 const char *remedy, const char *what, ...)
    __attribute__((format(printf, 4, 5)));

/* End the export if a URL or the shell selects one database, others have keys,
 * and no option says which are meant. `filled` has a bit for each with keys. */
void export_check_choice(const struct invocation *in, struct export *ex,
                         uint32_t filled);

/* Write all keys to ex->out, and set ex->transfer.code. */
typedef void export_write_cb(const struct invocation *in, struct export *ex);
/* Run the verb. RDB files need a higher layer. Returns an exit code. */
int export_file(const struct invocation *in, export_write_cb *write_rdb);

#endif
