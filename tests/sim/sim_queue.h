/* Queues of jobs: workers that push and wait (sim_worker.c), and the check that
 * each job is delivered once or remains (sim_queue.c). Part of sim.h. */
#ifndef TESTS_SIM_SIM_QUEUE_H
#define TESTS_SIM_SIM_QUEUE_H

#include "node/command/proposal.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_random.h"

struct session;
struct sim;
struct sim_node;

/* What the workers of a run use. */
enum sim_queue_kind {
    SIM_QUEUES_NONE,
    SIM_QUEUES_POPS,  /* the lists q0 and q1, and the sorted set q2 */
    SIM_QUEUES_STREAM /* the stream qs with the group g */
};

enum {
    SIM_QUEUE_KEYS = 3,
    SIM_WORKERS_MAX = 8,
    SIM_JOBS_MAX = 1024,
    SIM_ID_MAX = 48
};

/* The element "j<number>"; numbers begin at 1. */
struct sim_queue_job {
    enum {
        SIM_JOB_UNSEEN, /* no entry has added it */
        SIM_JOB_STORED,
        SIM_JOB_TAKEN, /* by an entry, whose reply no worker has got */
        SIM_JOB_DELIVERED
    } state;
    unsigned key;   /* STORED: where. TAKEN: from where. */
    unsigned node;  /* TAKEN: whose entry */
    bool may_lose;  /* TAKEN: that node can no longer know of it */
    bool was_moved; /* from q0 to q1, and no worker has got that reply */
    /* In the stream. Workers are counted from 1. */
    char id[SIM_ID_MAX];
    uint64_t added_index, read_index; /* of the entries; 0: none */
    unsigned reader, owner;           /* owner 0: it is not pending */
};

struct sim_worker {
    struct sim *sim;
    unsigned number; /* from 1; 1 and 2 push, the others wait */
    struct session *session;
    unsigned node;
    uint64_t n_events; /* identifies the event that is valid */
    bool has_ended;    /* it has shut down its side */
    enum {
        SIM_WORKER_IDLE,
        SIM_WORKER_OTHER, /* its reply is checked with the entry */
        SIM_WORKER_POP,
        SIM_WORKER_MOVE,
        SIM_WORKER_GROUP,
        SIM_WORKER_READ
    } asks;
    unsigned keys;       /* mask of those that it waits for */
    uint64_t timeout_ms; /* 0: none */
    uint64_t sent_us, sent_term;
    unsigned n_read;   /* entries of the stream, by XREAD */
    unsigned last_job; /* that its group gave it; 0: none */
};

struct sim_queues {
    struct sim_random random;
    struct sim_worker workers[SIM_WORKERS_MAX];
    unsigned n_workers;
    struct sim_queue_job jobs[SIM_JOBS_MAX + 1];
    unsigned n_jobs;
    unsigned stream[SIM_JOBS_MAX]; /* jobs in its order */
    unsigned n_added, n_read;      /* of these, by the group */
    bool has_group;
    /* By node: a snapshot may have hidden the entries of lower request ids. */
    uint64_t hidden_below[SIM_NODES_MAX + 1];
    uint64_t n_delivered;
    bool is_ending; /* no more pushes, timeouts or departures */
};

/* ---- sim_worker.c ---- */
void sim_workers_open(struct sim *sim);
/* Split a line at its spaces; returns argc. */
uint32_t sim_worker_split(const char *line, struct bytes *argv);
/* The node's process is about to end. */
void sim_workers_node_down(struct sim_node *n);
/* A worker of a node that waits leaves very soon. node 0: of any. */
void sim_workers_disturb(struct sim *sim, unsigned node);

/* ---- sim_queue.c ---- */
/* An entry is applied for the first time on any node. */
void sim_queue_applied(struct sim_node *n, uint64_t index,
                       const struct proposal *p, const struct buffer *reply);
/* The reply to a worker, which is no error. */
void sim_queue_answer(struct sim_worker *w, struct bytes reply);
/* The node loses the results of its writes: it ends, or installs a snapshot. */
void sim_queue_node_jumps(struct sim_node *n);
/* After each event of a node: no wake-up is lost. */
void sim_queue_check_node(struct sim_node *n);
/* Without faults, when all nodes have the same state. */
void sim_queue_check_final(struct sim *sim);

#endif
