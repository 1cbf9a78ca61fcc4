/* The load: connections to all nodes, requests in flight on each, and their
 * results in a history. One load per process.
 *
 * With a rate (open loop) requests have intended start times at equal
 * distances, whether or not earlier ones have been answered. If no connection
 * is free they start late, and their latency counts from the intended start.
 * Without a rate (closed loop) a request starts when the previous one ends, or
 * a pause after that.
 *
 * A lost connection moves to the next node at once. Its writes in flight have
 * an unknown outcome. load_balance returns connections to their own node.
 *
 * With retries, the requests in flight move with their connection and are sent
 * again, also after a timeout, -UNKNOWN or -CLUSTERDOWN. All tries of a request
 * are one operation of the history. */
#ifndef BENCH_CLUSTER_LOAD_H
#define BENCH_CLUSTER_LOAD_H

#include "bench/cluster/history.h"
#include "bench/cluster/loop.h"

enum {
    LOAD_CONNECTIONS_MAX = 4096,
    LOAD_PIPELINE_MAX = 4096,
    LOAD_CLIENTS_MAX = UINT16_MAX, /* connections times pipeline */
    LOAD_LISTS = 4,                /* of jobs */
    LOAD_VALUE_MAX = 1 << 20
};

enum load_retry {
    LOAD_RETRY_NONE,
    LOAD_RETRY_ONCE, /* each write has a token */
    LOAD_RETRY_PLAIN /* a write can take effect several times */
};

struct load_options {
    double rate;         /* requests per second; 0: closed loop */
    unsigned setup_rate; /* the same for the other phases */
    unsigned n_connections;
    unsigned pipeline; /* requests in flight on each connection */
    unsigned mix[OP_KINDS];
    uint32_t n_keys;
    uint32_t n_idle_keys; /* further keys, which LOAD_MIX does not use */
    double skew; /* 0: uniform; below 1: exponent of a Zipf distribution */
    size_t value_bytes;
    bool has_random_values; /* instead of records; see values.h */
    uint64_t timeout_ns;
    uint64_t pause_ns; /* mean, of a connection after each reply */
    uint64_t seed;
    enum load_retry retry;
    bool leader_only;     /* connect to the leader, not to all nodes */
    bool stops_when_full; /* LOAD_FILL ends at the first -OOM */
    bool has_gateway;     /* the only "node" is the gateway of link_setup */
};

enum load_phase {
    LOAD_FILL,     /* write each key once */
    LOAD_MIX,      /* the requests of the options */
    LOAD_READ_ALL, /* read each key until that succeeds */
    LOAD_DRAIN,    /* pop until each list is empty; only after LOAD_STOP */
    LOAD_STOP      /* only wait for replies */
};

/* All arguments are retained. Call link_setup before. */
void load_open(const struct load_options *options,
               const struct endpoint_list *nodes, struct history *history);
void load_begin(enum load_phase phase);
/* Start the requests that are due. Returns the time of the next step. */
uint64_t load_step(uint64_t now);
/* Whether all requests of the phase have ended; never for LOAD_MIX. */
bool load_is_done(void);
/* End the requests in flight as if their connections were lost. */
void load_abandon(void);
/* For leader_only. */
void load_set_leader(unsigned node);
void load_balance(void);

/* When a request last succeeded; 0: never. */
uint64_t load_succeeded_at(void);
/* Whether a write has succeeded, or may have. */
bool load_may_have_written(void);
/* Whether a write has timed out on a node that has served no request since: a
 * frozen node executes it when it resumes. */
bool load_has_abandoned_writes(void);
/* Whether stops_when_full has ended LOAD_FILL. */
bool load_is_full(void);
/* Whether LOAD_DRAIN has found every list empty. It gives up if the lists
 * deliver far more jobs than were pushed. */
bool load_is_drained(void);
/* How many pops LOAD_DRAIN would need now, at most, on a correct server. */
uint64_t load_count_queued(void);
/* How often a write was sent again. */
uint64_t load_count_retries(void);
/* The first error reply, escaped; NULL: none. */
const char *load_first_error(void);

bool load_has_writes(const struct load_options *options);
bool load_has_jobs(const struct load_options *options);
/* All keys that a load can use, counters and lists included. */
uint32_t load_count_keys(const struct load_options *options);
uint32_t load_key_at(const struct load_options *options, uint32_t i);

#endif
