/* The state of a leader. Only the file that a part is named after changes it;
 * tests/tidy/owners.sh checks this. Thread: the loop. */
#ifndef NODE_LEADER_PRIVATE_H
#define NODE_LEADER_PRIVATE_H

#include "node/leader/expiry.h"
#include "node/leader/leader.h"
#include "node/leader/memory.h"
#include "node/leader/polls.h"
#include "node/leader/receipts.h"
#include "node/leader/touched.h"
#include "node/leader/trial.h"
#include "node/leader/unlogged.h"
#include "node/leader/users.h"
#include "node/leader/writes.h"
#include "node/replica/batch_delay.h"
#include "node/replica/cluster_time.h"
#include "node/replica/writer.h"

/* A write that waits behind longer work gets its time after that work. */
enum { LEADER_LONG_WORK_US = 100000 };

struct leader {
    struct replica *replica;
    struct machine *machine;  /* of the replica */
    const struct node_io *io; /* likewise */
    uint64_t id;              /* of this node */
    struct leader_options options;
    struct leader_events events;
    struct writes writes;
    struct batch_delay delay; /* batcher.c */
    bool awaits_time;         /* likewise; see cluster_time_checks_step */
    struct trial trial;
    struct unlogged unlogged;
    struct receipts receipts;
    struct polls polls;
    struct memory memory;
    struct expiry expiry;
    struct users users;
    struct touched touched;
};

/* replica_check_space for one more write of this size, after those that wait.
 */
int leader_check_space(struct leader *l, uint64_t size, enum write_space use);
/* The same for write i of the queue. The later writes do not count: they wait
 * for this one, so it would wait forever. */
int leader_check_space_at(struct leader *l, size_t i, uint64_t size,
                          enum write_space use);
/* Classify a decoded proposal. Changes p->argv unless it is a command. */
enum write_space leader_space_of(const struct leader *l,
                                 const struct proposal *p);

/* ---- batcher.c ---- */

/* If a batch is due or `force`, submit the writes up to the first that needs a
 * trial. Without `force`, a trial comes first. */
void batcher_submit(struct leader *l, bool force);
uint64_t batcher_deadline_ms(const struct leader *l);

#endif
