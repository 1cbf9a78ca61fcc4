/* One real replica whose peers are played by a test.
 *
 * Log and snapshots are real files in a temporary directory. Time advances only
 * when the test moves it. Messages to peers are decoded and collected; messages
 * from peers are made by the test. So a test can show one rule at a time. With
 * HARNESS_TRACE in the environment, events are printed to stderr. */
#ifndef TESTS_LIB_HARNESS_H
#define TESTS_LIB_HARNESS_H

#include "node/leader/private.h"
#include "node/replica/state.h"
#include "tests/lib/job_list.h"
#include "tests/lib/temp_dir.h"

enum { HARNESS_SENT_MAX = 4096 };

struct harness_sent {
    uint64_t to;
    enum wire_lane lane;
    bool is_compressed;
    struct wire_message m;
    void *block; /* that m's pointers are in */
};

struct harness {
    struct replica *r;
    struct leader *leader;
    struct replica_options options;
    struct cluster_member servers[5];
    struct temp_dir dir;
    uint64_t now_ms;
    uint64_t clock_ms;
    /* The test answers WIRE_CLOCK. Otherwise all peers have clock_ms, and the
     * questions are not collected. */
    bool plays_clocks;
    /* The test reports when a peer has loaded its data. Otherwise it has once
     * it acknowledges entries. */
    bool plays_loads;
    uint64_t random;
    struct harness_sent sent[HARNESS_SENT_MAX];
    size_t n_sent;
    uint64_t queued_bytes; /* of the main lane of each peer */
    struct job_list jobs;
    bool jobs_deferred; /* until harness_run_jobs */
    bool fatal;
    char fatal_message[ERR_MESSAGE_MAX];
    uint64_t n_applied; /* commands */
    uint64_t n_drained, n_transferred, n_diverged;
    bool transferred; /* whether the last one succeeded */
    uint64_t installed_index;
};

/* Open node `id` of n voters 1..n, in a new directory. */
void harness_open(struct harness *s, uint64_t id, unsigned n);
/* Close and open again, with the current options. */
void harness_reopen(struct harness *s);
/* The same in a new directory. */
void harness_reopen_blank(struct harness *s);
/* Open again after the test has abandoned the replica. */
void harness_restart(struct harness *s);
void harness_close(struct harness *s); /* removes the directory */

/* Run log writes, jobs and flushes until the replica is idle. */
void harness_settle(struct harness *s);
/* Run one loop iteration, without waiting for log writes. */
void harness_iterate(struct harness *s);
void harness_run_jobs(struct harness *s);
/* Advance time in steps of 1 ms. */
void harness_advance(struct harness *s, uint64_t ms);
void harness_connect_all(struct harness *s);
struct replica_status harness_status(const struct harness *s);

/* ---- messages from peers ---- */

/* A message of this type, zeros otherwise. */
struct wire_message harness_message(enum wire_type type);
void harness_receive(struct harness *s, uint64_t from,
                     const struct wire_message *m);
/* AppendEntries with n entries of `term` (kinds: one char each, 'c' command,
 * 'b' barrier, 'C' configuration of servers 1..n_servers). */
void harness_append(struct harness *s, uint64_t from, uint64_t term,
                    uint64_t prev, uint64_t prev_term, uint64_t commit,
                    const char *kinds, uint64_t entry_term, unsigned n_servers);
void harness_ack(struct harness *s, uint64_t from, uint64_t term,
                 uint64_t index);
/* It lacks entry `rejected`: its log ends at last. */
void harness_reject(struct harness *s, uint64_t from, uint64_t term,
                    uint64_t rejected, uint64_t last);
void harness_vote(struct harness *s, uint64_t from, uint64_t term,
                  bool pre_vote);
/* It requests the node's vote; its log ends with this entry. */
void harness_request_vote(struct harness *s, uint64_t from, uint64_t term,
                          uint64_t last, uint64_t last_term, bool pre_vote);
/* The same; returns the answer. */
bool harness_gives_vote(struct harness *s, uint64_t from, uint64_t term,
                        uint64_t last, uint64_t last_term, bool pre_vote);
/* It has lost leader 2 of term 2; its log ends with entry `last` of term 2. */
void harness_leader_lost(struct harness *s, uint64_t from, uint64_t last);

/* ---- state of the node ---- */

/* Open node 1 of 3 as a follower of node 2 in term 2, with entries 2..last of
 * that term, committed and applied. */
void harness_follow(struct harness *s, uint64_t last);
/* Connect it to all peers and wait until it requests pre-votes. */
void harness_campaign(struct harness *s);
/* Let it be elected; its own entry is not committed yet. */
void harness_elect(struct harness *s);
/* The same, and commit its own entry. */
void harness_lead(struct harness *s);
/* Take a snapshot and wait for it. */
void harness_snapshot(struct harness *s);
struct compaction_stats harness_compaction(const struct harness *s);
/* Propose SET key value; asserts that it is accepted. */
void harness_propose(struct harness *s, const char *key, const char *value);

/* ---- messages from the node ---- */

/* The newest message of a type to a peer (0: any); NULL when there is none. */
const struct wire_message *harness_last(const struct harness *s, uint64_t to,
                                        enum wire_type type);
size_t harness_count(const struct harness *s, uint64_t to, enum wire_type type);
/* The newest answer to a peer; there must be one. */
const struct raft_append_entries_result *
harness_append_result(const struct harness *s, uint64_t to);
const struct raft_request_vote_result *
harness_vote_result(const struct harness *s, uint64_t to);
void harness_clear_sent(struct harness *s);

#endif
