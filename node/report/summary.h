/*
 * The summary that a node sends to the other members once a second, so that the
 * status page of any node shows the whole cluster.
 *
 * Layout of the body of WIRE_SUMMARY:
 *   u8 n, n * varint: the numbers of SUMMARY_NUMBERS
 *   u8 n, n * (varint id, varint lag): the members; only a leader sends them
 *   4 * (u8 size, text): state, version, page, limit
 *
 * A later release may append numbers, and bytes at the end. A reader ignores
 * what it does not know, and takes missing numbers as 0.
 */
#ifndef NODE_REPORT_SUMMARY_H
#define NODE_REPORT_SUMMARY_H

#include "node/replica/replica.h"
#include "util/byte.h"

/* The numbers of a summary, as X(name in JSON). verified_index is the last
 * entry after which a majority had the same data as this node. memory_stage
 * says which writes a full memory refuses, and sickness_code why the node is
 * clearly slower than the other voters. Add new numbers only at the end,
 * because their order is that of the message. Rates and times cover the last
 * second. */
#define SUMMARY_NUMBERS(X)                                                     \
    X(writes_per_s)                                                            \
    X(reads_per_s)                                                             \
    X(failures_per_s)                                                          \
    X(write_us_p50)                                                            \
    X(write_us_p99)                                                            \
    X(read_us_p99)                                                             \
    X(term)                                                                    \
    X(commit_index)                                                            \
    X(applied_index)                                                           \
    X(verified_index)                                                          \
    X(divergence) /* enum replica_divergence */                                \
    X(log_used_bytes)                                                          \
    X(log_no_space)                                                            \
    X(base_bytes)                                                              \
    X(deltas)                                                                  \
    X(delta_bytes)                                                             \
    X(keys)                                                                    \
    X(data_bytes)                                                              \
    X(data_bytes_max)                                                          \
    X(resident_bytes)                                                          \
    X(clients)                                                                 \
    X(uptime_s)                                                                \
    X(backup_time) /* Unix time of the last backup of any member; 0: none */   \
    X(log_backup_time)                                                         \
    X(limit_refusals)                                                          \
    X(limit_refusal_age_s) /* of the last refusal */                           \
    X(memory_excess_bytes)                                                     \
    X(memory_stage) /* enum oom_stage */                                       \
    X(clock_ahead_ms)                                                          \
    X(clock_behind_ms)                                                         \
    X(sickness_code) /* enum sickness_cause */

enum summary_number {
#define SUMMARY_ENUM(name) SUMMARY_##name,
    SUMMARY_NUMBERS(SUMMARY_ENUM)
#undef SUMMARY_ENUM
        SUMMARY_N
};

enum {
    /* This many numbers at the start of the list describe the traffic. */
    SUMMARY_N_TRAFFIC = SUMMARY_read_us_p99 + 1,
    SUMMARY_WORD_MAX = 32,
    SUMMARY_BYTES_MAX =
        6 + (SUMMARY_N + 2 * CLUSTER_MEMBERS_MAX) * BYTE_VARINT_MAX +
        3 * SUMMARY_WORD_MAX + ADDRESS_TEXT_MAX
};

struct summary {
    uint64_t numbers[SUMMARY_N];
    unsigned n_lags;
    struct {
        uint64_t id;
        /* Committed entries that this member has not acknowledged. */
        uint64_t entries;
    } lags[CLUSTER_MEMBERS_MAX];
    char state[SUMMARY_WORD_MAX]; /* "ready", or the reason why /readyz fails */
    char version[SUMMARY_WORD_MAX];
    /* Host:port of the status page; "": none. */
    char page[ADDRESS_TEXT_MAX + 1];
    /* Name of the limit that last refused a request; "": none. */
    char limit[SUMMARY_WORD_MAX];
};

void summary_set_lags(struct summary *s, const struct replica_status *st);
/* Set the number of requests that were refused at a limit, and the age of the
 * last refusal. label names the limit of that refusal; NULL keeps the previous
 * name. */
void summary_set_refusals(struct summary *s, uint64_t n, const char *label,
                          uint64_t age_s);
void summary_set_backup_time(struct summary *s, enum summary_number kind,
                             uint64_t time_s);
/* Encode a summary into out, and return the number of bytes. */
size_t summary_encode(const struct summary *s, uint8_t out[SUMMARY_BYTES_MAX]);
/* Decode a summary. Texts that are too long for their field are truncated.
 * Errors: ERR_PROTOCOL. */
int summary_decode(struct bytes body, struct summary *out);

#endif
