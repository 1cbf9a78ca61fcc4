/* Owns a write from its arrival at the leader until it is logged, or answered
 * without an entry. Every node has a struct leader, which holds writes only
 * while that node leads. README.md has the design.
 *
 * Calling sequence: leader_new, leader_configure, leader_attach; then the
 * replica drives it. Close the replica before leader_free.
 *
 * Thread: the loop. No function here calls leader_events. */
#ifndef NODE_LEADER_LEADER_H
#define NODE_LEADER_LEADER_H

#include "node/eval/eval.h"
#include "node/machine/oom.h"
#include "node/replica/replica.h"

struct leader;

#define LEADER_ERROR_NOSPACE                                                   \
    "NOSPACE the disk of the leader is full, or those of too many followers; " \
    "free space there (reads continue)" LIMIT_SUFFIX_DISK

struct leader_options {
    uint64_t memory_max;        /* of the data; 0: no limit */
    unsigned script_timeout_ms; /* for the scripts of a request */
    uint64_t script_memory_max; /* of Lua; 0: 128 MiB */
    /* For the tokens of ONCE; 0: a share of memory_max. */
    uint64_t token_memory_max;
    uint64_t request_bytes_max; /* of a reply, or the writes of a script */
    /* Patterns for the keys of job queues; the lists are retained. */
    struct worker_keys worker_keys;
    /* Whether a script may use free memory to exceed request_bytes_max, and to
     * exceed script_memory_max. */
    bool entry_may_grow, lua_may_grow;
};

/* Proposals are borrowed. Each callback may be NULL; `unlogged` only if
 * may_skip_log is. */
struct leader_events {
    void *ctx;
    /* Whether a request needs no entry if it changes nothing. The callback
     * changes nothing. */
    bool (*may_skip_log)(void *ctx, const struct proposal *request);
    /* Such a request is done, and p has its reply. This precedes any entry of a
     * later request. is_applying: an entry is about to be applied, so no long
     * read or trial may begin before replica_events.applied; a request of
     * another node has got an entry by then (receipts.h). */
    void (*unlogged)(void *ctx, const struct proposal *p, bool is_applying);
    /* A trial has replaced a request by its result, and `laps` has the times of
     * its commands. request is NULL when the trial ends. The callback must not
     * use the store. */
    void (*tried)(void *ctx, const struct proposal *request);
    /* The subscribers, as in replica_events.listeners. A trial only counts
     * them, and sends no messages. */
    const struct command_events *(*listeners)(void *ctx);
    /* A command has failed, and its script has continued, as after
     * redis.pcall. */
    void (*caught)(void *ctx, struct bytes error);
    /* A script has run a command. The callback must not use the store. */
    void (*called)(void *ctx, const struct eval_call *call);
    /* A trial has run the reads of a request, which no entry will repeat. */
    void (*looked_up)(void *ctx, const struct command_env *env);
    /* For CLIENT TRACKING: a script from a client of this node has read a key
     * that it has not declared. */
    void (*track)(void *ctx, uint64_t request_id, struct bytes key);
    struct laps *laps; /* retained; NULL exactly if `tried` is */
};

/* events is copied. NULL: out of memory. */
struct leader *leader_new(const struct leader_events *events);
/* Set or change the options, which are copied. */
void leader_configure(struct leader *l, const struct leader_options *options);
/* Begin to submit the log entries of a replica that has just opened. It may
 * replace one that has never led. */
void leader_attach(struct leader *l, struct replica *r);
void leader_free(struct leader *l);

/* Whether this node leads, and full disks refuse even a small entry. */
bool leader_lacks_space(struct leader *l);
/* Queue a payload (proposal.h) for `term`, and take a reference to its block.
 * The leader later sets the clock in that block, so no log may refer to it.
 * The outcome comes by replica_events.applied or leader_events.unlogged. It is
 * never applied if an entry of a higher term is applied first. Errors: those of
 * replica_check_term and replica_check_space; ERR_BUSY retry after
 * replica_events.room; ERR_MEMORY; ERR_INVALID; ERR_NOMEM. A batch gets
 * ERR_MEMORY or ERR_NOSPACE near those limits: it is "declined", and its
 * requests must be proposed singly. */
int leader_propose(struct leader *l, uint64_t term, void *payload,
                   uint32_t size);
/* As leader: whether a write that is proposed now finds the ACL users whose
 * names hash to `group` (user_group) as they were after the entry `index`. */
bool leader_has_same_user(const struct leader *l, unsigned group,
                          uint64_t index);
/* As leader: true only if no entry after `index` that a client can have seen
 * has written a key that this encoded transaction watches (touched.h). */
bool leader_has_same_keys(struct leader *l, struct bytes payload,
                          uint64_t index);
/* Drop a write of `term` that is still queued, and that no trial has run.
 * False: there is no such write, so it may be applied. */
bool leader_recall(struct leader *l, uint64_t term, uint64_t origin,
                   uint64_t request_id);
/* End the script that is running. Its request gets an error, and has no effect.
 * Errors: ERR_NOTFOUND none is running on this node. */
int leader_kill_script(struct leader *l);
/* How many trials have replayed unapplied entries instead of waiting. */
uint64_t leader_n_replayed_trials(const struct leader *l);
/* The memory of Lua; 0 until this node has run a script. */
uint64_t leader_lua_bytes(const struct leader *l);
/* The clock for the next write; in a term, only a rewind decreases it. */
uint64_t leader_clock(struct leader *l);

/* For oom_refuses. It includes the queued writes only while this node leads. */
struct oom_memory leader_memory(const struct leader *l);
/* Whether leader_memory with more_bytes is not near its limit (oom_is_near). */
bool leader_has_ample_memory(const struct leader *l, uint64_t more_bytes);
/* The limit that this node sends to its peers; 0: none. */
uint64_t leader_own_memory_max(const struct leader *l);
/* Lower memory_max until the next call, so that the data can grow by at most
 * free_bytes. Fragmentation and buffers take memory that it does not count.
 * Above that limit, the workers of job queues can add at most last_bytes. */
void leader_set_free_memory(struct leader *l, uint64_t free_bytes,
                            uint64_t last_bytes);
/* Send memory_max to the peers, and take over a lower one of a connected voter.
 * Call it regularly. */
void leader_share_memory_max(struct leader *l);

#endif
