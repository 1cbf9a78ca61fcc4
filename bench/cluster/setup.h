/* The options that the nodes say they run with, before and after the load.
 *
 * Only a fixed list of options is read, and none of them is a secret or a path.
 * There is no I/O with nodes here; target.c asks them. */
#ifndef BENCH_CLUSTER_SETUP_H
#define BENCH_CLUSTER_SETUP_H

#include <hiredis/hiredis.h>

#include "cli/output/json_write.h"
#include "cli/verb/endpoint.h"

enum { SETUP_OPTIONS = 14, SETUP_VALUE_MAX = 24 };
enum setup_time { SETUP_START, SETUP_END, SETUP_TIMES };

/* The arguments of CONFIG GET. */
extern const char *const setup_names[SETUP_OPTIONS];

struct setup_node {
    uint64_t id; /* 0: the node has not answered */
    char values[SETUP_OPTIONS][SETUP_VALUE_MAX]; /* "": unknown */
    bool has_config; /* it has answered CONFIG GET */
    bool is_in_memory;
};

/* Zero bytes are an empty one. */
struct setup {
    struct setup_node nodes[SETUP_TIMES][ENDPOINT_LIST_MAX];
    size_t n_nodes; /* that were asked */
};

/* Take a node's replies to INFO and CONFIG GET, which are borrowed. config is
 * NULL if the node has refused that command. */
void setup_take(struct setup_node *n, const char *info,
                const redisReply *config);

/* Print the lines of the summary; nothing if no node has answered. */
void setup_print(const struct setup *s, FILE *out);
/* Print a line for each option that differs between nodes or has changed. */
void setup_warn(const struct setup *s, FILE *out);
void setup_json(const struct setup *s, struct json_writer *w);

#endif
