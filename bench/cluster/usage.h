/* The processor time, memory and disk writes of the servers, by their role, and
 * the keys that they evict. All are differences between replies to INFO.
 *
 * The time between two replies of one process counts for the role in the later
 * reply, so a failover does not mix the leader with the followers. There is no
 * I/O with servers and no clock here. */
#ifndef BENCH_CLUSTER_USAGE_H
#define BENCH_CLUSTER_USAGE_H

#include "bench/cluster/loop.h"
#include "cli/output/json_write.h"

enum usage_role { USAGE_LEADER, USAGE_FOLLOWER, USAGE_GATEWAY, USAGE_ROLES };

enum {
    USAGE_AT_GATEWAY = ENDPOINT_LIST_MAX, /* instead of a node's position */
    USAGE_ID_MAX = 48
};

/* The counters of a reply. They begin at 0 in each process. */
struct usage_sample {
    char run_id[USAGE_ID_MAX];
    uint64_t at; /* 0: there was no reply */
    double cpu_s;
    uint64_t peak_bytes, written_bytes, n_evicted;
};

/* The sums of all processes in one role. */
struct usage_sum {
    uint64_t ns;
    double cpu_s;
    uint64_t written_bytes, memory_bytes_max;
    bool has_writes; /* the server reports them */
};

/* Zero bytes are an empty one. */
struct usage {
    struct usage_sample last[USAGE_AT_GATEWAY + 1];
    struct usage_sum sums[USAGE_ROLES];
    uint64_t from, to; /* only replies in this period count for the sums */
    /* At any time, by a policy that can evict keys without an expiry. */
    uint64_t n_evicted;
};

/* Take the reply of a server to INFO, which is borrowed. */
void usage_take(struct usage *u, unsigned position, const char *info,
                uint64_t now);
/* Both print the mean of one process in each role that was seen. */
void usage_print(const struct usage *u, FILE *out);
void usage_json(const struct usage *u, struct json_writer *w);

#endif
