/* The faults of a run: which, when, and when each began, ended, and had a new
 * leader. They begin one after the other, each when the cluster is healthy. */
#ifndef BENCH_CLUSTER_FAULTS_H
#define BENCH_CLUSTER_FAULTS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum { FAULTS_MAX = 10000, FAULT_NAME_MAX = 32 };

struct fault {
    char name[FAULT_NAME_MAX];
    uint64_t at;   /* after the begin of the load; 0: after the previous one */
    int target;    /* node, counted from 0; -1: the leader */
    unsigned node; /* the one that was affected */
    uint64_t begin, begun; /* the driver's command that causes the fault */
    uint64_t end, ended;   /* the one that repairs it */
    uint64_t leader_ns;    /* until another node led; 0: none did */
    uint64_t leader_at;    /* when that was seen */
};

struct fault_options {
    uint64_t hold_ns; /* from the begin of a fault to its end */
    uint64_t gap_ns;  /* from the recovery to the next fault */
    uint64_t seed;
};

/* Add "NAME[:COUNT][@SECONDS]". */
void faults_add(const char *text);
/* Faults without a time come in random order. */
void faults_begin(const struct fault_options *options, unsigned n_nodes);
/* Returns the time of the next step. */
uint64_t faults_step(uint64_t now);
bool faults_are_done(void);
/* Text for the live view. */
const char *faults_now(void);

unsigned faults_count(void);
const struct fault *faults_at(unsigned i);
void fault_print(FILE *out, const struct fault *f); /* a line of the history */

#endif
