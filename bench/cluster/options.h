/* The command line of concordkv-bench. */
#ifndef BENCH_CLUSTER_OPTIONS_H
#define BENCH_CLUSTER_OPTIONS_H

#include "bench/cluster/faults.h"
#include "bench/cluster/load.h"
#include "cli/verb/option.h"

struct run_options {
    struct load_options load;
    struct fault_options faults;
    struct endpoint_list nodes;
    struct endpoint_list
        gateway;            /* one, or none until the driver has started it */
    bool is_gateway_plain;  /* no TLS, even if the nodes have it */
    const char *cluster;    /* driver; NULL: nodes is set */
    const char *out;        /* directory of the results; NULL: none */
    char fault_names[1024]; /* for the driver, with spaces */
    const char *fault_words[FAULTS_MAX]; /* each --fault, as given */
    unsigned n_fault_words;
    uint64_t warm_up_ns;
    uint64_t duration_ns;   /* 0: until the last fault has ended */
    const char *prefix;     /* of the keys; NULL: none */
    const char *cause_file; /* see changes.h; NULL: none */
    char **compared;        /* the folders of --compare; NULL: a run */
    size_t n_compared;
    uint64_t db;
    unsigned rate;            /* load.rate as an integer */
    unsigned n_nodes;         /* for the driver; 0: its choice */
    unsigned port, peer_port; /* for the driver; 0: its choice */
    struct options login;     /* only those of option_credentials */
    struct endpoint_login url;
    bool has_chosen_values; /* by --values */
    bool is_json, is_summary, until_stopped, no_watch, wants_help,
        wants_version;
};

/* Prints help, or a message about an invalid option, and ends the process. */
void options_parse(struct run_options *o, int argc, char **argv);
/* Call credentials_load; o is retained. Ends the process if it fails. */
void options_load_credentials(const struct run_options *o);

#endif
