/* The data of the status page: the last summary of each member, the traffic of
 * the cluster in the last minutes, and the last changes of its leader.
 *
 * Every node keeps all this, so that the page of any node can replace that of a
 * dead one. It has a fixed size; one of zero bytes is empty. Times are those of
 * a monotonic clock. All pointers are borrowed. Thread: the loop. */
#ifndef NODE_REPORT_OVERVIEW_H
#define NODE_REPORT_OVERVIEW_H

#include "node/report/info.h"
#include "node/report/summary.h"

enum {
    OVERVIEW_SAMPLE_MS = 1000,
    OVERVIEW_SAMPLES = 300,
    OVERVIEW_CHANGES = 12,
    OVERVIEW_SILENT_MS = 2500 /* a summary of this age is out of date */
};

struct overview_member {
    uint64_t id; /* 0: free */
    uint64_t heard_ms;
    struct summary summary;
};

struct overview_change {
    uint64_t at_ms, term;
    uint64_t leader, before; /* before 0: the first that this node knew */
    uint64_t gap_ms;         /* for which this node knew no leader */
};

struct overview {
    struct overview_member own;
    struct overview_member peers[CLUSTER_MEMBERS_MAX];
    /* The counters at the last sample. */
    uint64_t sampled_ms, n_writes, n_reads, n_failures;
    struct histogram write_us, read_us;
    /* The refusals at the last update, and when one of them last rose. */
    uint64_t n_limited[N_LIMITS], limited_ms;
    /* Two rings, each with the number of items ever added. */
    struct overview_sample {
        uint64_t at_ms;
        uint64_t numbers[SUMMARY_N_TRAFFIC];
    } samples[OVERVIEW_SAMPLES];
    uint64_t n_samples;
    struct overview_change changes[OVERVIEW_CHANGES];
    uint64_t n_changes;
    uint64_t lost_ms; /* since when no leader is known; 0: one is */
};

/* What only the process knows, beyond struct info_process. */
struct overview_self {
    const char *cluster_name;
    const char *page;    /* as in struct summary */
    const char *unready; /* "token: text"; NULL: it is ready */
    const char *share;   /* path of the data that other origins may read */
    const char *addresses[CLUSTER_MEMBERS_MAX]; /* of replica_status.servers */
    uint64_t now_ms;
};

/* Renew own.summary. If a sample is due, take it. */
void overview_update(struct overview *o, const struct overview_self *self,
                     const struct info_facts *facts);
/* Keep the summary of a peer. Errors: ERR_PROTOCOL. */
int overview_receive(struct overview *o, uint64_t id, struct bytes body,
                     uint64_t now_ms);
/* Record the leader (0: none), if it or its term has changed. */
void overview_set_leader(struct overview *o, uint64_t leader, uint64_t term,
                         uint64_t now_ms);
/* Append all as JSON. Errors: text->failed. */
void overview_json(const struct overview *o, const struct overview_self *self,
                   const struct info_facts *facts, struct buffer *text);
/* Whether the address of a page consists of a name or an IP address and a port,
 * and so can be part of a URL or a header. */
bool overview_is_page(const char *address);

#endif
