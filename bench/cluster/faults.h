/* The faults of a run: which, when, and when each began, ended, and had a new
 * leader. They begin one after the other, each when the cluster is healthy.
 * Without a driver, the only faults that can be caused are transfer and none.
 */
#ifndef BENCH_CLUSTER_FAULTS_H
#define BENCH_CLUSTER_FAULTS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum { FAULTS_MAX = 10000, FAULT_NAME_MAX = 32, FAULT_RESULT_MAX = 160 };

struct fault {
    char name[FAULT_NAME_MAX];
    char cause[FAULT_NAME_MAX]; /* from --cause-file; "": none */
    uint64_t at;   /* after the begin of the load; 0: after the previous one */
    int target;    /* node, counted from 0; -1: the leader */
    unsigned node; /* the one that was affected */
    unsigned leader;       /* the one that may lose the leadership */
    uint64_t begin, begun; /* the driver's command that causes the fault */
    uint64_t end, ended;   /* the one that repairs it */
    /* The leader changed between these times; 0: it did not. */
    uint64_t leader_from, leader_at;
    uint64_t leader_ns; /* their distance, if both are exact; else 0 */
    unsigned successor; /* number of the new leader */
    bool is_at_follower;
    bool is_observed; /* not caused by the benchmark; see changes.h */
    /* What the driver says of it, such as "missed: ..."; "": nothing. */
    char result[FAULT_RESULT_MAX];
    unsigned n_misses; /* of the earlier tries that this one repeats */
};

struct fault_options {
    uint64_t hold_ns; /* from the begin of a fault to its end */
    uint64_t gap_ns;  /* from the recovery to the next fault */
    uint64_t seed;
    bool has_driver;
    bool at_follower; /* instead of at the leader */
};

/* Add "NAME[:COUNT][@SECONDS]". */
void faults_add(const char *text);
/* Faults without a time come in random order. */
void faults_begin(const struct fault_options *options, unsigned n_nodes);
/* Returns NULL, or why the run cannot continue. */
const char *faults_step(uint64_t now);
bool faults_are_done(void);
/* Whether a transfer without a driver explains this change of leader. */
bool faults_claim(unsigned successor, uint64_t at);
/* Keep a copy for faults_end. */
void faults_add_observed(const struct fault *f);
/* Make the list that of the faults that occurred, in order and without overlap.
 * Returns NULL, or why the run has failed. */
const char *faults_end(uint64_t now);
/* Text for the live view. */
const char *faults_now(void);

unsigned faults_count(void);
const struct fault *faults_at(unsigned i);
/* The name that people read: the cause, if it is known, else the name. */
const char *fault_cause(const struct fault *f);
/* Whether the fault leaves a node answering, but slows its link or processor.
 */
bool fault_is_sickness(const struct fault *f);
/* Whether it is lag or damage, whose driver does other work before the kill. */
bool fault_is_of_storage(const struct fault *f);
/* Whether the driver says that the fault did not reach its path. */
bool fault_has_missed(const struct fault *f);
void fault_print(FILE *out, const struct fault *f); /* a line of the history */

#endif
