/* Fields of an INFO reply. Pure.
 *
 * A node of another version, or a plain Redis, may lack fields: info_has tells
 * a missing number from zero. */
#ifndef CLI_CLUSTER_INFO_H
#define CLI_CLUSTER_INFO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/wire/address.h"

/* X(field of the struct, name in INFO) */
#define INFO_NUMBERS(X)                                                        \
    X(node_id, "node_id")                                                      \
    X(leader_id, "raft_leader_id")                                             \
    X(term, "raft_term")                                                       \
    X(last_index, "raft_last_index")                                           \
    X(commit_index, "raft_commit_index")                                       \
    X(applied_index, "raft_applied_index")                                     \
    X(commits_stalled, "raft_commits_stalled")                                 \
    X(files_damaged, "files_damaged")                                          \
    X(voting_suspended, "voting_suspended")                                    \
    X(has_joined, "raft_joined")                                               \
    X(is_replacement, "raft_replacement")                                      \
    X(level, "feature_level")                                                  \
    X(level_held_by, "feature_level_held_by")                                  \
    X(n_members, "raft_servers")                                               \
    X(log_size_bytes, "log_size_bytes")                                        \
    X(log_used_bytes, "log_used_bytes")                                        \
    X(no_space, "log_no_space")                                                \
    X(recent_write_ms, "log_recent_write_ms")                                  \
    X(oldest_write_ms, "log_oldest_write_ms")                                  \
    X(snapshot_index, "snapshot_index")                                        \
    X(snapshot_bytes, "snapshot_bytes")                                        \
    X(install_done, "snapshot_install_bytes_done")                             \
    X(install_total, "snapshot_install_bytes_total")                           \
    X(keys, "keys")                                                            \
    X(memory_bytes, "used_memory_rss")                                         \
    X(memory_max, "maxmemory")                                                 \
    X(own_memory_max, "maxmemory_own")                                         \
    X(memory_stage, "maxmemory_stage")                                         \
    X(change_from, "raft_leader_change_from")                                  \
    X(change_age_s, "raft_leader_change_age_s")                                \
    X(failures_tolerated, "raft_failures_tolerated")                           \
    X(uptime_s, "uptime_in_seconds")

enum info_number {
#define INFO_ENUM(field, name) INFO_##field,
    INFO_NUMBERS(INFO_ENUM)
#undef INFO_ENUM
        INFO_N_NUMBERS
};

enum info_role {
    INFO_ROLE_NONE, /* a plain Redis */
    INFO_ROLE_LEADER,
    INFO_ROLE_FOLLOWER,
    INFO_ROLE_CANDIDATE,
    INFO_ROLE_LEARNER,
    INFO_ROLE_WAITING, /* has no data and is no member yet */
    INFO_ROLE_REMOVED,
    INFO_ROLE_HALTED
};

enum info_divergence {
    INFO_AGREES,
    INFO_UNDECIDED, /* a voter has other data, and there is no majority */
    INFO_DIVERGED   /* a majority has other data */
};

enum { INFO_TEXT_MAX = 280, INFO_WORD_MAX = 32 };

/* A line raft_voter<n>. */
struct info_voter {
    uint64_t id;
    int64_t commit_us, priority, overdue_ms; /* -1: unknown */
    char state[INFO_WORD_MAX], sickness[INFO_WORD_MAX];
};

struct node_info {
    uint64_t present; /* bit (1 << INFO_<field>) for each number found */
    enum info_role role;
    enum info_divergence divergence;
#define INFO_FIELD(field, name) uint64_t field;
    INFO_NUMBERS(INFO_FIELD)
#undef INFO_FIELD
    bool has_clock_offset;
    int64_t clock_offset_ms;
    char cluster_id[INFO_TEXT_MAX];
    char state_hash[INFO_TEXT_MAX];
    char leader_address[INFO_TEXT_MAX]; /* for clients */
    char data_address[INFO_TEXT_MAX];   /* if this is its Sentinel port */
    char version[INFO_TEXT_MAX];
    char level_held_reason[INFO_TEXT_MAX];
    char closed_by[INFO_WORD_MAX]; /* "restore", "move", "none"; or "" */
    bool are_writes_paused;        /* by CLIENT PAUSE */
    char change_reason[INFO_WORD_MAX], change_sickness[INFO_WORD_MAX];
    unsigned n_voters;
    struct info_voter voters[CLUSTER_MEMBERS_MAX];
    char refusal[2 * INFO_TEXT_MAX]; /* why it does not take part; or "" */
};

/* Copy the value of a field of the reply; "" if it is missing or too long.
 * Returns out. */
char *info_text(const char *reply, const char *name, char *out, size_t size);
/* Whether the section "keyspace" reports a hash field with an expiry. */
bool info_has_field_expiry(const char *reply, unsigned db);

/* A number that does not parse counts as missing. */
void info_parse(struct node_info *info, const char *reply);
bool info_has(const struct node_info *info, enum info_number number);
uint64_t info_number_value(const struct node_info *info,
                           enum info_number number);
/* What a node reports of a voter, borrowed; for any other id, empty values. */
const struct info_voter *info_voter(const struct node_info *info, uint64_t id);
bool info_is_sick(const struct info_voter *voter);
/* "-" for INFO_ROLE_NONE. */
const char *info_role_name(enum info_role role);

#endif
