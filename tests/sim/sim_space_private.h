/* What the simulator knows in a run of sim_space.h. Every verdict rests on
 * this, not on what the nodes report about their disks. */
#ifndef TESTS_SIM_SIM_SPACE_PRIVATE_H
#define TESTS_SIM_SIM_SPACE_PRIVATE_H

#include "tests/sim/sim.h"

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)
#define MS UINT64_C(1000)
#define SECOND (1000 * MS)

enum {
    SPACE_KEYS_MAX = 32768,
    SPACE_KEY_BYTES = 6 + 64, /* its name, and what the manual adds */
    SPACE_PIPELINE_MAX = 32,
    SPACE_REPLY_MAX = 160
};

struct space_key {
    uint64_t size;    /* of its value, at most; 0: absent */
    uint64_t version; /* the value begins with it */
    bool is_unknown;  /* the outcome of its last write */
};

struct space_node {
    struct sim_volume volume;
    /* It was outside the manual's sizing, or another program took space from
     * it, and it has not been seen to recover. */
    bool is_strained;
    bool is_away;
    uint64_t left_us, left_index;
    bool may_need_snapshot; /* after a long absence, or for lack of space */
    uint64_t n_installed;   /* as last seen in sim_node */
};

/* One connection, with a pipeline of requests. */
struct space_call {
    struct sim_node *node;
    struct session *session;
    uint64_t sent_us;
    unsigned n_sent, n_replies;
    char replies[SPACE_PIPELINE_MAX][SPACE_REPLY_MAX]; /* their first lines */
};

struct space_backup {
    uint64_t period_us;                     /* 0: it is away */
    uint64_t round_us, index;               /* of its last round; 0: none */
    bool has_seen_restart, has_seen_strain; /* since that round */
};

struct sim_space {
    struct sim *sim;
    struct sim_random random;
    unsigned n_nodes;
    struct space_node nodes[SIM_NODES_MAX + 1];
    struct space_call call;
    struct space_backup backup;

    /* The load. */
    uint64_t value_bytes, zero_percent, pipeline, pace_us;
    unsigned via; /* 0: the leader */

    struct space_key keys[SPACE_KEYS_MAX];
    unsigned n_keys; /* all later ones are absent */
    uint64_t n_versions;
    uint64_t data_bytes;   /* as the manual counts them */
    uint64_t logged_bytes; /* at most, in the whole run */
    uint64_t undo_index;   /* the last entry before the last deletion */
    /* Of a write that another program has left uncommitted. */
    uint64_t stuck_index, stuck_elections;
    /* The last logged write may have taken the space that FLUSHALL needs. */
    bool may_lack_reserve;
    uint64_t n_measuring; /* writes that asked for the free space */
};

enum space_write { SPACE_SET, SPACE_DEL, SPACE_FLUSH };

/* ---- the client and the backup (sim_space_load.c) ---- */

/* Wait for a leader that is not away. NULL: the run has failed. */
struct sim_node *space_leader(struct sim_space *s);
/* Send words to a node. The first line of the reply is borrowed until the next
 * request. */
const char *space_ask(struct sim_space *s, struct sim_node *n,
                      const char *line);
/* Let time pass, in which the backup takes its rounds. */
void space_wait(struct sim_space *s, uint64_t us);
/* Write a small key. False: it was refused. */
bool space_probe(struct sim_space *s);
/* The steps of the same names. Writing ends early after repeated refusals. */
void space_grow(struct sim_space *s, uint64_t bytes);
void space_churn(struct sim_space *s, uint64_t bytes);
void space_large(struct sim_space *s, uint64_t bytes);
void space_shrink(struct sim_space *s, uint64_t bytes);
void space_approach(struct sim_space *s, uint64_t bytes);
void space_delete_each(struct sim_space *s, uint64_t unused);
void space_flush(struct sim_space *s, uint64_t unused);
/* Compare the store of a node that is up to date with the replies. */
void space_check_keys(struct sim_space *s, struct sim_node *n);

/* ---- verdicts (sim_space_check.c) ---- */

/* The most data that the manual promises to hold on the volume of a node. */
uint64_t space_data_max(const struct sim_space *s, unsigned id);
/* Mark the nodes as strained that cannot hold the data and `more`. */
void space_note_strain(struct sim_space *s, uint64_t more);
/* Judge a reply of space_call; `leader` led when the write was sent. */
void space_check_reply(struct sim_space *s, enum space_write kind,
                       unsigned leader, const char *reply);
void space_check_backup(struct sim_space *s, bool has_gap);
/* A node that was away is about to return. */
void space_note_return(struct sim_space *s, unsigned id);
/* The steps of the same names. */
void space_recovered(struct sim_space *s, uint64_t unused);
void space_caught_up(struct sim_space *s, uint64_t unused);
void space_readable(struct sim_space *s, uint64_t unused);
void space_resting(struct sim_space *s, uint64_t unused);
void space_small(struct sim_space *s, uint64_t bytes);
void space_undo(struct sim_space *s, unsigned id, uint64_t unused);
/* At the end of a seed. */
void space_check_end(struct sim_space *s);
/* sim_fail, with the sizes of the data and of each node's files. */
void space_fail(struct sim_space *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void space_describe(const struct sim_space *s, char *out, size_t size);

#endif
