/* Follows the storage of the nodes through their replies to INFO: the size of
 * each log, the snapshots that they write, and how a node catches up.
 *
 * A node is away if its process has changed, or if it has applied nothing while
 * the others have committed entries for about 0.5 s. It returns when the
 * new process accepts a connection, or when it receives data again. It has
 * caught up when it may vote, and has applied all that any node has reported as
 * committed.
 *
 * There is no I/O and no clock here; monitor.c asks the nodes. Thread: the
 * loop. */
#ifndef BENCH_CLUSTER_STORAGE_H
#define BENCH_CLUSTER_STORAGE_H

#include <stdbool.h>

#include "bench/cluster/loop.h"

#define STORAGE_INTERVAL_NS (100 * NS_PER_MS)
#define STORAGE_AWAY_INTERVAL_NS (5 * NS_PER_MS)

enum {
    STORAGE_SIZES_MAX = 1024,    /* then every second one is dropped */
    STORAGE_EVENTS_MAX = 100000, /* later snapshots or returns are dropped */
    STORAGE_WORD_MAX = 48
};

enum storage_kind { STORAGE_BASE, STORAGE_DELTA, STORAGE_MERGE, STORAGE_KINDS };

/* The fields of one reply. Counters begin at 0 in each process. */
struct storage_facts {
    char run_id[STORAGE_WORD_MAX], release[STORAGE_WORD_MAX];
    uint64_t id, leader, term, first, last, commit, applied, snapshot_index;
    uint64_t used_bytes, disk_bytes, entry_bytes, frame_bytes;
    uint64_t written_bytes[STORAGE_KINDS];
    uint64_t base_bytes, delta_bytes; /* fetched */
    bool is_writing, is_installing, is_suspended;
};

struct storage_size {
    uint64_t at;
    uint64_t used_bytes, disk_bytes; /* of the entries; of all files */
    uint64_t covered_bytes;   /* of used_bytes, by a snapshot; an estimate */
    uint64_t last, end_bytes; /* the last index; as in struct storage_node */
    bool follows_gap;         /* the node has restarted */
};

struct storage_node {
    struct storage_facts now, before; /* the last reply; that before it left */
    uint64_t replied_at;
    uint64_t end_bytes; /* written to the log since the first reply */
    uint64_t idle_at;   /* last reply without a snapshot */
    unsigned n_missed;  /* commits that others have reported */
    bool is_away, has_restarted, is_ignored;
    uint64_t back_at; /* 0: it has not returned yet */
    struct storage_size sizes[STORAGE_SIZES_MAX];
    unsigned n_sizes, n_halvings;
};

struct storage_snapshot {
    unsigned node;
    enum storage_kind kind;
    uint64_t from, to; /* it was written between these times */
    uint64_t bytes;
};

struct storage_return {
    unsigned node;
    const char *by; /* "entries", "deltas" or "base" */
    uint64_t from, to;
    uint64_t entry_bytes;    /* before compression */
    uint64_t snapshot_bytes; /* NEVER: unknown */
};

/* Zero bytes are an empty one. Lists are ordered by `to`. */
struct storage {
    struct storage_node nodes[ENDPOINT_LIST_MAX];
    unsigned n_nodes;      /* up to the last that has replied */
    uint64_t commit, term; /* the highest that a node has reported */
    struct storage_snapshot snapshots[STORAGE_EVENTS_MAX];
    struct storage_return returns[STORAGE_EVENTS_MAX];
    unsigned n_snapshots, n_returns;
};

/* Take a node's reply to `INFO server persistence raft`, which is borrowed. It
 * came on a connection that was opened at connected_at. A reply without the
 * fields of the log is ignored. */
void storage_take(struct storage *s, unsigned position, const char *info,
                  uint64_t connected_at, uint64_t now);
/* Do not take a node for absent, because it is not asked. Its next reply ends
 * that. */
void storage_ignore(struct storage *s, unsigned position);
/* The time from one question to a node to the next. */
uint64_t storage_interval_ns(const struct storage *s, unsigned position);
/* The highest used_bytes of all nodes; 0: the storage was not seen. */
uint64_t storage_log_peak(const struct storage *s);

#endif
