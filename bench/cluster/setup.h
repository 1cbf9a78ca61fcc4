/* The release and the options that the nodes report, before and after the load.
 *
 * The options are those of CONFIG GET *. Of a secret, a path, an address or a
 * name, only the word "set" is kept, so that a report can be published.
 * There is no I/O with nodes here; target.c asks them. */
#ifndef BENCH_CLUSTER_SETUP_H
#define BENCH_CLUSTER_SETUP_H

#include <hiredis/hiredis.h>

#include "cli/output/json_write.h"
#include "cli/verb/endpoint.h"

enum {
    SETUP_OPTIONS = 400, /* further ones are dropped; Valkey 8 has about 220 */
    SETUP_NAME_MAX = 64,
    SETUP_VALUE_MAX = 40, /* a longer value ends in its checksum */
    SETUP_TEXT_MAX = 256
};
enum setup_time { SETUP_START, SETUP_END, SETUP_TIMES };

struct setup_node {
    uint64_t id; /* 0: the node has not answered */
    char values[SETUP_OPTIONS][SETUP_VALUE_MAX]; /* "": unknown */
    char server[2 * SETUP_VALUE_MAX]; /* its name and release; "": unknown */
    unsigned n_members, n_voters;     /* of its cluster, as far as it knows */
    bool has_config;                  /* it has answered CONFIG GET */
    bool is_in_memory;
};

/* Zero bytes are an empty one. */
struct setup {
    struct setup_node nodes[SETUP_TIMES][ENDPOINT_LIST_MAX];
    size_t n_nodes;                            /* that were asked */
    char names[SETUP_OPTIONS][SETUP_NAME_MAX]; /* the first is "sync" */
    unsigned n_names;
    bool is_concordkv;
};

/* Take a node's replies to INFO and CONFIG GET, which are borrowed. config is
 * NULL if the node has refused that command. */
void setup_take(struct setup *s, struct setup_node *n, const char *info,
                const redisReply *config);

/* Write the names and releases of the servers; returns out. */
const char *setup_servers(const struct setup *s, char out[SETUP_TEXT_MAX]);
/* Print one line with the servers, their number and their options. */
void setup_print(const struct setup *s, FILE *out);
/* Print a line for each reason why writes have not waited for a disk. */
void setup_print_risks(const struct setup *s, FILE *out);
/* Print a line for each option that differs between nodes or has changed. */
void setup_warn(const struct setup *s, FILE *out);
void setup_json(const struct setup *s, struct json_writer *w);

#endif
