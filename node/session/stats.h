/* Counters for INFO. Unlike other structs, these may be changed by any file:
 * each file counts its own events.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_STATS_H
#define NODE_SESSION_STATS_H

#include <stdint.h>

#include "node/resp/limit.h"
#include "util/histogram.h"

struct service_calls {
    uint64_t n;
    uint64_t us; /* total time of execution; replies on arrival add 0 */
    /* Refused on arrival, for wrong syntax or missing rights; not counted in
     * n. */
    uint64_t n_rejected;
    /* Counted in n, but not executed: -BUSY, -CLUSTERDOWN and the like. */
    uint64_t n_refused;
    uint64_t n_failed; /* counted in n, and answered with another error */
    /* The times that make up `us`; owned. NULL until a call was timed, because
     * most commands are never used. */
    struct histogram *times_us;
};

/* Errors are counted by their first word. The number and length of these words
 * are limited, because scripts can return any word. */
enum { ERROR_KINDS_MAX = 128, ERROR_PREFIX_MAX = 32 };
struct error_kind {
    char prefix[ERROR_PREFIX_MAX + 1];
    uint64_t n;
};

struct service_stats {
    uint64_t n_sessions, n_sessions_total;
    uint64_t n_commands, n_reads, n_writes, n_forwarded, n_retried;
    uint64_t n_unknown, n_clusterdown, n_refused;
    uint64_t n_error_replies;
    /* Those that refuse a valid request, such as -OOM. Unlike n_refused, this
     * counts only replies to clients of this node, and all of them. */
    uint64_t n_refusal_replies;
    /* Error replies that report a reached limit, for each limit. */
    uint64_t n_limited[N_LIMITS];
    uint64_t n_denied_auth, n_denied_command, n_denied_key, n_denied_channel;
    /* Unanswered writes that a gateway has sent in batches; not yet in
     * n_writes. */
    uint64_t n_batched_writes;
    uint64_t n_hits, n_misses;  /* keys that reads looked up */
    uint64_t commands_per_s;    /* over the last second or more */
    uint64_t n_operating;       /* clients in WAIT, SAVE or the like */
    uint64_t n_blocked;         /* clients in BLPOP or the like */
    const char *paused_actions; /* by CLIENT PAUSE; a static string */
    /* Elements pushed back because the blocked client that they were popped for
     * had left. */
    uint64_t n_returned;
    uint64_t n_unreturned; /* pops whose elements may be lost */
    uint64_t n_stale;      /* reads answered without the leader */
    uint64_t n_slow;       /* commands that ran for at least slowlog_us */
    uint64_t n_moved;      /* answered -MOVED */
    uint64_t pending_bytes;
    /* The memory of all commands queued in MULTI, watched keys and
     * subscriptions. */
    uint64_t transaction_bytes;
    uint64_t queued_bytes; /* the part of the queued commands */
    /* The sessions that use WATCH, and the keys that they watch. */
    uint64_t n_watching, n_watched;
    uint64_t n_tracking, n_tracked, n_tracking_evictions;
    uint64_t n_subscribers, n_channels, n_patterns, n_shard_channels;
    /* Subscribers that were disconnected because they would have missed a
     * message. */
    uint64_t n_subscribers_closed;
    /* The data in replies to BACKUP, before and after compression. */
    uint64_t backup_raw_bytes, backup_sent_bytes;
    uint64_t backup_ms;      /* wall clock at the last BACKUP DONE; 0: none */
    bool is_backup_doubtful; /* of the last BACKUP DOUBTFUL */
    uint64_t saved_ms; /* wall clock at the last completed SAVE; 0: none */
    unsigned n_error_kinds;
    struct error_kind error_kinds[ERROR_KINDS_MAX];
};

#endif
