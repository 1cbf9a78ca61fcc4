/* A simulated cluster: nodes, network, clients and checks under one seed.
 * README.md has the design.
 *
 * Calling sequence: sim_open; sim_node_start for each node; sim_step or
 * sim_advance, until sim.failed is set; sim_close. Thread: one. */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "node/replica/replica.h"
#include "node/leader/private.h"
#include "node/service/service.h"
#include "bench/check/linear.h"
#include "tests/lib/cost_check.h"
#include "tests/sim/sim_clock.h"
#include "tests/sim/sim_collection.h"
#include "tests/sim/sim_cover.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_fault.h"
#include "tests/sim/sim_data_loss.h"
#include "tests/sim/sim_lives.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_queue.h"
#include "tests/sim/sim_once.h"
#include "tests/sim/sim_random.h"
#include "tests/sim/sim_script.h"
#include "tests/sim/sim_sick.h"
#include "tests/sim/sim_space.h"
#include "tests/sim/sim_time.h"
#include "util/list.h"

enum { SIM_CLIENTS_MAX = 16, SIM_KEYS_MAX = 16, SIM_FAILURE_MAX = 1024 };

struct sim;

/* ---- options ---- */

struct sim_options {
    uint64_t seed;
    unsigned n_nodes;
    unsigned n_members; /* of the first configuration; the others join */
    bool lives;         /* see sim_lives.h */
    bool gateway;       /* see sim_gateway.h */
    bool damages;       /* the random faults include sim_damage_inject */
    bool stresses_sick; /* many of them are sicknesses */
    bool overloads;     /* an overload precedes the check of liveness */
    bool term_reads;    /* all nodes read at the first commit of a term */
    bool trace;         /* print what happens to `out` */
    FILE *out;
    unsigned election_timeout_ms, election_timeout_min_ms;
    bool keeps_sick_leader; /* --replace-sick-leader no */
    uint64_t segment_bytes, cache_bytes;
    uint64_t snapshot_log_bytes, snapshot_entries, trailing_entries;
    bool bounds_trailing;
    uint64_t compact_rate_bytes;
    uint64_t snapshot_work_us; /* 0: applying takes almost no time */
    uint64_t log_retention_bytes, log_retention_ms;
    unsigned inflight_entries;
    unsigned request_timeout_ms;
    unsigned health_ms;         /* between the reports of a node */
    unsigned stale_read_max_ms; /* 0: no client is content with stale reads */
    bool relaxed_syncs;   /* nodes draw their sync policies, and new ones */
    bool majority_cuts;   /* power failures of more nodes than a minority */
    unsigned skew_ms_max; /* of wall clocks, either way, at first */
    /* If not 0, only the wall clocks of nodes 1 to this number are faulty. */
    unsigned n_wrong_clocks;
    bool large_values;         /* up to the largest that a node accepts */
    unsigned load_ms;          /* to load a snapshot of another node */
    unsigned start_load_ms;    /* to load its own */
    unsigned work_ns_per_byte; /* processor time for what the log writes */
    unsigned collection_types; /* mask of those that clients use */
    enum sim_queue_kind queues;
    unsigned step_us; /* between the steps of a paused entry */
    bool scripts;     /* clients send some writes as scripts */
    bool tokens;      /* see sim_once_is_used */
    bool flush_late;  /* several events of a node before one replica_flush */
};

void sim_options_init(struct sim_options *o, uint64_t seed);

/* ---- nodes (sim_node.c) ---- */

struct sim_job {
    struct sim_job *next;
    uint64_t number;
    void (*work)(void *arg);
    void (*done)(void *arg);
    void *arg;
    bool worked;
};

/* An event deferred while the node is paused. */
struct sim_deferred {
    struct sim_deferred *next;
    uint64_t kind, arg;
};

/* A corrupted bit of a file. */
enum { SIM_SECTOR_BYTES = 512 };

struct sim_corruption {
    char path[128]; /* empty: none */
    uint64_t offset;
    unsigned bit;
    int around[SIM_SECTOR_BYTES]; /* the sector since; -1: no such byte */
};

/* A read that began at the first commit of a term (sim_check.c). */
enum { SIM_TERM_READS_MAX = 4 };

struct sim_term_read {
    struct sim_node *node; /* NULL: unused */
    uint64_t index;        /* that the read must see */
};

struct sim_node {
    struct sim *sim;
    unsigned id;
    struct sim_disk disk;
    struct sim_random random;
    struct replica *replica;
    struct service *service;
    struct replica_events service_events;
    struct leader *leader; /* of the service */
    struct leader_events leader_events;
    struct cost_check cost;      /* of the entry that is being applied */
    struct sim_daemon *daemon;   /* in a life (sim_daemon.h); else NULL */
    struct transport *transport; /* likewise */
    struct sim_life life;
    struct sim_subscriber subscriber;
    struct sim_once_sessions once;
    struct sim_sick sick;
    unsigned priority;          /* of this lifetime and later ones */
    struct sim_client *witness; /* sim_witness.c; or NULL */
    bool keeps_faults;          /* until sim_faults_heal */
    bool up;
    bool paused;
    bool busy;             /* it works or starves until SIM_NODE_READY */
    uint64_t processor_us; /* that it has worked */
    /* Processor time for each applied entry, and the sum that is not charged
     * yet. */
    uint64_t entry_us, uncharged_us;
    uint64_t paused_at_us, skipped_ms; /* see sim_node_skipped_ms */
    uint64_t written_seen;             /* bytes of its log that were charged */
    uint64_t step_at_us; /* its paused entry continues no earlier */
    bool was_in_entry;   /* after its last event */
    /* When its unapplied entries become an overload; 0: it has none. */
    uint64_t backlog_due_us;
    bool opening;
    bool inside; /* its code runs right now */
    uint64_t lifetime;
    /* The process is to end when the current event is over. */
    bool dying;
    bool dying_by_power;
    uint64_t drained_lifetime; /* the last one in which it was asked to stop */
    bool stopping;             /* inside replica_close: nothing is sent */
    struct sim_failpoint failpoint;
    uint64_t errors_before; /* injected ones before this lifetime */
    bool data_was_lost;     /* its disk was wiped */
    struct sim_corruption corruption;
    bool had_power_failure; /* ever */
    bool expects_quota;     /* as the daemon does on btrfs */
    bool was_full;          /* a fault has ever limited its disk */
    bool is_corrupted;      /* a scenario has changed its state */
    bool was_damaged;       /* and has not started without a loss since */
    struct raftlog_sync_policy sync; /* of this lifetime and later ones */
    bool unsynced; /* down, with data that a power failure would lose */
    bool lossy;    /* lost data in a power failure and has not recovered it */
    struct sim_unsynced at_risk; /* sim_data_loss.c */

    int64_t clock_skew_ms; /* of the wall clock */
    int64_t wall_drift_permille;
    /* The true time of the last quick answer of each peer's clock; whether a
     * majority of good clocks has answered in this lifetime. */
    uint64_t clock_heard_ms[SIM_NODES_MAX + 1];
    bool has_heard_clocks;
    uint64_t clock_trip_ms;  /* of the slowest answer in this lifetime */
    uint64_t off_until_us;   /* its machine boots late */
    uint64_t monotonic_base; /* ms */
    uint64_t n_clock_reads;  /* each takes 1 us, so that work takes time */
    uint64_t work_us; /* what slow applying has added to its coarse clock */
    int64_t drift_ppm;
    uint64_t timer_at_us; /* scheduled; UINT64_MAX: none */
    uint64_t health_ms;   /* when it was last sent */
    uint64_t timer_number;
    bool flush_pending;
    struct sim_job *jobs;
    uint64_t n_jobs;
    uint64_t job_us_max; /* that a slow disk adds to each job */
    bool began_damaged;  /* was_damaged, until its load has succeeded */
    bool loads_next;     /* its next job loads a snapshot */
    struct sim_deferred *deferred, **deferred_tail;
    uint64_t timers_window_us, timers_in_window;

    /* What has been observed of this node (sim_check.c). */
    uint64_t sent_term;     /* highest in a message that needs it durable */
    uint64_t durable_index; /* at the last crash, or now */
    /* The same under the node's sync policy; what a killed process keeps. */
    uint64_t persisted_index;
    bool had_empty_log; /* then: only its snapshot reached persisted_index */
    uint64_t commit_seen, applied_seen; /* in this lifetime */
    uint64_t commit_checked; /* terms compared with the ledger through */
    uint64_t truncations_seen;
    uint64_t log_first_seen;
    uint64_t segments_seen;
    uint64_t expired_seen;
    uint64_t n_installed; /* snapshots, in all lifetimes */
    bool was_leader;
    struct sim_term_read term_reads[SIM_TERM_READS_MAX];
};

void sim_node_init(struct sim_node *n, struct sim *sim, unsigned id);
void sim_node_close(struct sim_node *n);
/* Start the process. false: it did not come up (why is traced; an error that
 * no fault explains fails the run). */
bool sim_node_start(struct sim_node *n);
/* Whether it is up, but accepts no client before it has loaded its chain. */
bool sim_node_is_starting(const struct sim_node *n);
/* Kill the process, or cut the power of its machine. Called from the node's own
 * code, the crash happens after the current event; until then, nothing that the
 * node does has any effect. */
void sim_node_crash(struct sim_node *n, bool power_failure, const char *why);
void sim_node_stop(struct sim_node *n); /* replica_close: clean */
void sim_node_pause(struct sim_node *n, bool paused);
/* For the nodes that run, and for their later starts. */
void sim_set_request_timeout(struct sim *sim, unsigned ms);
/* With slow applying: whether it has a backlog, so each step takes 20 ms. */
bool sim_node_is_slowed(const struct sim_node *n);
/* Whether a client can reach it now. */
bool sim_node_takes_input(const struct sim_node *n);
/* Whether it has applied a part of an entry, or has paused in a trial. */
bool sim_node_is_in_entry(const struct sim_node *n);
bool sim_node_is_in_trial(const struct sim_node *n);
/* Set the sync policy of this lifetime and later ones; draw: a random one. */
void sim_node_set_sync(struct sim_node *n,
                       const struct raftlog_sync_policy *policy);
struct raftlog_sync_policy sim_sync_draw(const struct sim *sim,
                                         struct sim_random *random);
void sim_node_set_priority(struct sim_node *n, unsigned priority);
void sim_node_wipe(struct sim_node *n); /* of a node that is down */
/* Damage a file of a node that is down; false: no such byte. */
bool sim_node_rot(struct sim_node *n, const char *path, uint64_t offset,
                  unsigned bit);
/* Put the bit right again unless the place was written since. */
void sim_node_unrot(struct sim_node *n);
/* Let code of the node run: enter, call, leave. false: it is not running. */
bool sim_node_enter(struct sim_node *n);
void sim_node_leave(struct sim_node *n);
/* Call client_cb(client, lifetime) on the node after a delay; a pause defers
 * it. */
void sim_node_call_client(struct sim_node *n, uint64_t delay_us,
                          uint64_t client);
void sim_node_receive(struct sim_node *n, unsigned from, void *block,
                      size_t size);
void sim_node_peer(struct sim_node *n, unsigned peer, bool connected);
uint64_t sim_node_now_ms(const struct sim_node *n);
uint64_t sim_node_skipped_ms(const struct sim_node *n);
uint64_t sim_true_ms(const struct sim *sim);
uint64_t sim_node_wall_ms(const struct sim_node *n);

/* ---- invariants (sim_check.c) ---- */

struct sim_ledger_entry {
    uint64_t term;         /* 0: not known to be committed */
    uint64_t committed_in; /* term of the first node that reported it */
    bool has_payload;      /* applied somewhere */
    uint64_t payload;      /* checksum of what was applied */
    bool has_hash;
    struct checksum128 hash; /* of the state after it */
    uint64_t clock_ms;       /* of that state */
    uint64_t timestamp;      /* the last one before it was applied */
};

struct sim_vote {
    uint64_t term;
    uint64_t voter; /* its id in Raft */
    unsigned candidate;
};

struct sim_check {
    struct sim_ledger_entry *ledger; /* by index */
    uint64_t n_ledger;
    uint64_t commit;   /* highest known to be committed */
    uint64_t *leaders; /* by term: node id, 0 none */
    uint64_t n_leaders;
    struct sim_vote *votes; /* ring of the latest */
    size_t n_votes;
    uint64_t n_applied, n_elections;
};

void sim_check_close(struct sim_check *c);
struct sim_ledger_entry *sim_check_entry(struct sim_check *c, uint64_t index);
/* How many nodes but one (0: none) have a committed entry on disk, or had it
 * when they said so. */
unsigned sim_check_holders(struct sim *sim, uint64_t index, unsigned except);
/* Whether the node was seen to lead in a term above this one. */
bool sim_check_led(const struct sim *sim, unsigned id, uint64_t above);
/* After each event of a node; in the middle of the one that elects it. */
void sim_check_node(struct sim_node *n);
void sim_check_elected(struct sim_node *n);
/* When it was started, before it runs. */
void sim_check_started(struct sim_node *n);
void sim_check_crashed(struct sim_node *n);
void sim_check_applied(struct sim_node *n, uint64_t index, uint64_t term,
                       const struct proposal *p, const struct buffer *reply);
void sim_check_snapshot_installed(struct sim_node *n, uint64_t index,
                                  uint64_t term);
void sim_check_sent(struct sim_node *n, unsigned to,
                    const struct wire_frame *frame);
/* Whether the configuration of the leader (or of any node) has this one. */
bool sim_check_is_member(struct sim *sim, unsigned id);
/* All members are up and have applied the same index. */
bool sim_check_converged(struct sim *sim);
/* Compare complete logs and states, at the end of a run. */
void sim_check_final(struct sim *sim);

/* ---- clients (sim_client.c) ---- */

enum sim_op_kind {
    SIM_OP_GET,
    SIM_OP_SET,
    SIM_OP_DEL,
    SIM_OP_INCR,
    SIM_OP_INCRBY,
    SIM_OP_SETNX,
    SIM_OP_EXISTS,
    SIM_OP_MGET,
    SIM_OP_MSET,
    SIM_OP_SETPX,
    SIM_OP_PEXPIRE,
    SIM_OP_PERSIST,
    SIM_OP_PTTL,
    /* Of collections; the argument is a key, or the number of a write. */
    SIM_OP_CONTENTS,
    SIM_OP_CHANGE,
    /* Of no key; see sim_admin.c. */
    SIM_OP_WAIT,
    SIM_OP_LEADER,
    /* Of several commands each; see sim_transaction.c. */
    SIM_OP_WATCH,
    SIM_OP_CAS,
    SIM_OP_TRANSFER,
    SIM_OP_AUDIT
};

/* Identifies the operation that set a TTL (by the value that it set, or the
 * time to live), and when the key expires. */
struct sim_ttl_fact {
    enum sim_op_kind kind;
    int64_t tag;
    uint64_t end_ms; /* 0: its entry was not seen applied */
};

struct sim_key {
    char name[16];
    bool counter;
    struct linear_state initial; /* before the history */
    struct linear_op *ops;
    size_t n_ops, capacity;
    struct linear_ttl *ttls; /* those of the history, with facts */
    struct sim_ttl_fact *ttl_facts;
    size_t n_ttls, ttls_capacity;
    /* Counters: sums of what was acknowledged, and what may have happened. */
    int64_t added_min, added_max;
    bool tally_off; /* it was deleted or may have been */
};

enum { SIM_OP_KEYS_MAX = 4, SIM_PIPELINE_MAX = 4, SIM_ACCOUNTS = 3 };

struct sim_op {
    enum sim_op_kind kind;
    unsigned n_keys;
    unsigned key[SIM_OP_KEYS_MAX];
    size_t at[SIM_OP_KEYS_MAX]; /* its linear_op in the key's history */
    int64_t argument;
    int64_t ttl_ms;      /* SETPX, PEXPIRE */
    int64_t result;      /* CAS: the number set */
    bool is_doomed;      /* CAS: it follows an acknowledged write of its key */
    bool is_at_once;     /* CAS: it became a write without a read barrier */
    unsigned account[2]; /* TRANSFER: from, to */
    uint64_t term;       /* of the node that was asked, and whether it led */
    bool led;
    bool has_token;      /* a refusal says nothing about its other tries */
    bool is_script;      /* always sent as one */
    bool crossed;        /* entries were lost since it was submitted */
    unsigned n_replies;  /* that have come, of an operation with several */
    unsigned n_commands; /* CHANGE: more than one are a transaction */
    uint64_t invoked;    /* CONTENTS, CHANGE: timestamp */
    uint64_t started_us;
};

/* What a client has begun with WATCH. */
enum sim_watch { SIM_WATCH_NONE, SIM_WATCH_ASKED, SIM_WATCH_READ };

struct sim_client {
    struct sim *sim;
    unsigned id;
    unsigned node;     /* 0: no session */
    uint64_t lifetime; /* of the node, when the session was opened */
    struct session *session;
    struct sim_op pending[SIM_PIPELINE_MAX]; /* submitted, oldest first */
    unsigned n_pending;
    unsigned pipeline;     /* how many at a time */
    bool idle;             /* no new operations */
    bool reads_stale;      /* with stale reads: sends READONLY first */
    bool readonly;         /* the session has received READONLY */
    bool sending_readonly; /* the next reply is that of READONLY */
    bool
        saw_no_leader; /* an error reported that there is no leader: may move */
    bool pinned;       /* stays at `wanted_node` */
    unsigned wanted_node;
    bool scheduled;
    uint64_t think_us_max;       /* between an answer and the next operation */
    uint64_t session_timeout_us; /* gives a session up after */
    uint64_t last_sent_us;
    uint64_t n_unknown;
    uint64_t wrote_index; /* of the session's writes; 0: none is known */
    uint64_t seen_index[SIM_KEYS_MAX]; /* of the value in the last reply */
    enum sim_watch watch;
    bool watch_refused;
    unsigned watch_key;
    int64_t watch_value;
    uint64_t watch_us;  /* when the reply to WATCH came */
    bool watch_touched; /* a later write of the key was acknowledged */
    /* Of the last finished operation, for scenarios. */
    bool last_ok, last_absent;
    int64_t last_result;
    char last_error[96];
};

void sim_clients_open(struct sim *sim, unsigned n_clients);
void sim_clients_close(struct sim *sim);
/* A submit of this client is due on the node it is connected to. */
void sim_client_due(struct sim_client *c, struct sim_node *n);
/* Send one operation now, at the client's wanted node. */
bool sim_client_submit(struct sim_client *c, struct sim_op op);
/* Let the client act after a delay. */
void sim_client_wake(struct sim_client *c, uint64_t delay_us);
/* The node's process is about to end: sessions are lost. */
void sim_clients_node_down(struct sim_node *n);

/* ---- histories (sim_history.c) ---- */

unsigned sim_key_find(struct sim *sim, const char *name); /* made if missing */
/* An operation is submitted; its outcome will never be known; the bytes of
 * its answer (of the oldest pending): returns how many were used, 0 when the
 * answer is not complete. */
void sim_history_invoked(struct sim_client *c, struct sim_op *op);
void sim_history_unknown(struct sim_client *c);
size_t sim_history_answer(struct sim_client *c, const uint8_t *start,
                          const uint8_t *end);
/* Check all histories; false: the run failed. */
bool sim_history_check(struct sim *sim);
/* Check the history up to now, then start a new one from the state at `since`.
 * Pending operations may have happened or not; so may writes that were answered
 * after `since`, because an earlier attempt may still be in a log. */
void sim_history_cut(struct sim *sim, uint64_t since);
/* Write the histories as JSON lines. */
void sim_history_write(struct sim *sim, FILE *out);

/* One reply, of an array its head. */
struct sim_reply {
    char type; /* + - : $ * */
    int64_t integer;
    const uint8_t *text;
    size_t size;
    bool null;
};
/* The reply at *at, which moves on; false: not complete. */
bool sim_reply_parse(const uint8_t **at, const uint8_t *end,
                     struct sim_reply *out);
/* The number that a value encodes. */
int64_t sim_reply_number(const struct sim_reply *r);

/* ---- transactions (sim_transaction.c) ---- */

struct sim_account {
    int64_t min, max; /* what it may hold, by what was acknowledged and tried */
    int64_t sure;     /* by what was acknowledged alone */
    int64_t last;     /* as last audited */
};

bool sim_is_transaction(enum sim_op_kind kind);
/* Begin one; counter: a key for those that count. */
struct sim_op sim_transaction_draw(struct sim_client *c, unsigned counter);
/* Continue a WATCH of this client, or disturb one. False: draw another op. */
bool sim_transaction_next(struct sim_client *c, struct sim_op *op);
/* An operation with keys was acknowledged. */
void sim_transaction_acknowledged(struct sim *sim, const struct sim_op *op);
void sim_transaction_submit(struct sim_client *c, const struct sim_op *op);
/* How many replies the operation gets; the last one decides. */
unsigned sim_transaction_replies(const struct sim_op *op);
void sim_transaction_invoked(struct sim *sim, const struct sim_op *op);
/* A reply before the last; the last one, no error (false: nothing was
 * executed); it was not executed. */
void sim_transaction_part(struct sim_client *c, const struct sim_op *op,
                          const struct sim_reply *r);
bool sim_transaction_done(struct sim_client *c, struct sim_op *op,
                          const uint8_t *at, const uint8_t *end);
void sim_transaction_failed(struct sim_client *c, const struct sim_op *op);
/* After the last audit, when all is quiet. */
void sim_accounts_check(struct sim *sim);
/* They hold what this store does: what was done is not known to be. */
void sim_accounts_restart(struct sim *sim, struct store *store);

/* ---- WAIT and LEADER TRANSFER (sim_admin.c) ---- */

bool sim_is_admin(enum sim_op_kind kind);
struct sim_op sim_admin_draw(struct sim_client *c);
void sim_admin_submit(struct sim_client *c, const struct sim_op *op);
/* The answer, no error. */
void sim_admin_done(struct sim_client *c, const struct sim_op *op,
                    int64_t reply);
/* A write of the session was answered; an entry was applied; entries after an
 * index were truncated. */
void sim_admin_wrote(struct sim_client *c, const struct sim_op *op);
void sim_admin_applied(struct sim *sim, const struct proposal *p,
                       uint64_t index);
void sim_admin_cut(struct sim *sim, uint64_t last);
/* Of the entry that wrote this value; 0: none is applied. */
uint64_t sim_admin_index_of(const struct sim *sim, int64_t number);
/* Whether some node takes writes. */
bool sim_takes_writes(struct sim *sim);

/* ---- the order of what clients did (sim_timestamp.c) ---- */

/* The next timestamp: the order of all client operations. */
uint64_t sim_timestamp_next(struct sim *sim);
/* A timestamp after all that are older than `us`, and before the others. */
uint64_t sim_timestamp_ago(struct sim *sim, uint64_t us);
void sim_timestamps_close(struct sim *sim);

/* ---- keys that expire (sim_ttl.c) ---- */

/* No leader's clock is above this now. */
uint64_t sim_clock_bound_ms(struct sim *sim);
/* A leader uses this time now. */
void sim_clock_bound_raise(struct sim *sim, uint64_t ms);
/* Update the earliest and latest expiry of all TTLs. Call it before each new
 * timestamp of the histories. */
void sim_ttls_update(struct sim *sim);
/* The entry that a node has applied has set the clock back from before_ms. */
void sim_ttl_check_rewind(struct sim_node *n, uint64_t before_ms);
/* Set the wall clock of a node by this offset. */
void sim_node_set_wall(struct sim_node *n, int64_t by_ms);
/* Add a TTL to a key and return its number. Kind and tag identify it when its
 * entry is applied. */
size_t sim_ttl_new(struct sim_key *key, enum sim_op_kind kind, int64_t tag);
/* An entry was applied for the first time; the state's clock after it. */
void sim_ttl_applied(struct sim *sim, const struct proposal *p,
                     uint64_t clock_ms);

/* ---- the cluster ---- */

struct sim {
    struct sim_options options;
    struct sim_random random;
    struct sim_clock clock;
    struct sim_net net;
    struct sim_node nodes[SIM_NODES_MAX + 1]; /* from 1 */
    struct sim_check check;
    bool has_served_level; /* a node has applied level 7 */
    struct sim_client clients[SIM_CLIENTS_MAX];
    unsigned n_clients;
    struct sim_random client_random;
    struct sim_key keys[SIM_KEYS_MAX];
    unsigned n_keys;
    struct sim_account accounts[SIM_ACCOUNTS];
    struct sim_collections collections;
    struct sim_once once;
    struct sim_queues queues;
    int64_t value_padding; /* bytes added to values; -1: draw */
    struct sim_clock_bound {
        uint64_t ms, at_us;
        uint64_t n_reads[SIM_NODES_MAX + 1]; /* each n_clock_reads at at_us */
        uint64_t last_ms, last_us; /* the time that a leader last used */
        uint64_t low_ms;           /* the lower bound that the TTLs last got */
        int64_t skew_ms_min, skew_ms_max; /* of good clocks, ever */
        int64_t wrong_lag_ms; /* the most that a wrong clock has lagged */
        struct buffer tried;  /* sim_time.c: the writes that trials ran */
    } clock_bound;            /* sim_ttl.c */
    uint64_t slept_ms;        /* in all suspends */
    int64_t n_ttls;           /* each TTL that PEXPIRE sets is different */
    int64_t n_values;         /* each written value has a number of its own */
    struct sim_timestamps {
        uint64_t last;
        struct sim_timestamp *at; /* in order of time */
        size_t n, capacity;
        uint64_t n_ago;
    } timestamps; /* sim_timestamp.c */
    struct sim_written {
        struct sim_written_at *at; /* in order of the log */
        size_t n, capacity;
    } written; /* sim_admin.c */
    struct sim_data_loss loss;
    struct sim_faults faults;
    struct sim_lives lives;
    struct sim_gateway *gateway;    /* or NULL */
    struct sim_space *space;        /* or NULL */
    struct sim_greeting *greetings; /* sim_transport.c */
    struct list guests;             /* sim_guest.h */
    uint64_t long_write_us;         /* sim_overload.h; 0: there has been none */
    uint64_t backlog_us; /* when a node was last past its backlog_due_us */
    uint64_t n_acknowledged;
    uint64_t n_crashes;
    bool failed;
    char failure[SIM_FAILURE_MAX];
};

void sim_open(struct sim *sim, const struct sim_options *options);
void sim_close(struct sim *sim);
/* One event, or time to limit_us; false: nothing more before, or failed. */
bool sim_step(struct sim *sim, uint64_t limit_us);
void sim_advance(struct sim *sim, uint64_t duration_us);
/* The first failure is kept. */
void sim_fail(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void sim_trace(struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* One line on the state of all nodes. */
void sim_describe_nodes(struct sim *sim, char *out, size_t size);
struct sim_node *sim_leader(struct sim *sim); /* of the highest term; NULL */

#endif
