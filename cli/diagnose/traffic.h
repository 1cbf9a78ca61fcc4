/* Counts the requests that MONITOR shows, by key, prefix, command and client.
 * No value is kept. Pure. */
#ifndef CLI_DIAGNOSE_TRAFFIC_H
#define CLI_DIAGNOSE_TRAFFIC_H

#include "cli/diagnose/tally.h"
#include "node/command/command.h"

/* The client of the commands that scripts call. */
#define TRAFFIC_SCRIPTS "lua"

/* The sums of a row. A script or a PING is neither a read nor a write. */
enum traffic_sum { TRAFFIC_CALLS, TRAFFIC_READS, TRAFFIC_WRITES };

enum traffic_table {
    TRAFFIC_KEYS,
    TRAFFIC_PREFIXES,
    TRAFFIC_COMMANDS,
    TRAFFIC_CLIENTS, /* by address */
    TRAFFIC_TABLES
};

struct traffic {
    struct bytes prefix; /* retained; if not empty, only these keys count */
    struct tally tables[TRAFFIC_TABLES];
    double total[TALLY_SUMS];
    struct bytes *argv;
    size_t n_argv_max;
};

void traffic_init(struct traffic *t, struct bytes prefix);
void traffic_close(struct traffic *t);

/* Count a line of MONITOR, without its "+" and its end, as `weight` requests.
 * The line is overwritten. */
void traffic_count(struct traffic *t, char *line, size_t size, double weight);

/* The keys of a command that a node has shown. With is_cut, the node has
 * omitted the arguments after these. */
struct command_keys traffic_keys(const struct command *c, uint32_t argc,
                                 const struct bytes *argv, bool is_cut);

#endif
