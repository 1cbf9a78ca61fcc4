/* The state of a leader. Each part of struct leader is changed only by the file
 * of the same name; tests/tidy/owners.sh checks this. Thread: the loop. */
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

/* If a command or script runs for longer than this, the writes that wait for it
 * get their timestamps only after it has ended. */
enum { LEADER_LONG_WORK_US = 100000 };

struct leader {
    struct replica *replica;
    struct machine *machine;  /* the state machine of the replica */
    const struct node_io *io; /* clocks, network and server log */
    uint64_t id;              /* of this node */
    struct leader_options options;
    struct leader_events events;
    struct writes writes;
    struct batch_delay delay; /* batcher.c */
    bool awaits_time; /* batcher.c waits because the wall clock has jumped */
    struct trial trial;
    struct unlogged unlogged; /* replies of writes that need no log entry */
    struct receipts receipts; /* such replies that other nodes must confirm */
    struct polls polls;       /* predicts which writes will change nothing */
    struct memory memory;     /* decides about -OOM */
    struct expiry expiry;     /* the replicated clock, and expired keys */
    struct users users;       /* the latest changes of ACL users */
    struct touched touched;   /* the keys of the latest entries, for WATCH */
};

/* replica_check_space for one more write of this size, after those that wait.
 */
int leader_check_space(struct leader *l, uint64_t size, enum write_space use);
/* The same for write i of the queue. The later writes do not count: they wait
 * for this one, so it would wait forever. */
int leader_check_space_at(struct leader *l, size_t i, uint64_t size,
                          enum write_space use);
/* Decide how much of a filling disk a decoded proposal may use. Changes p->argv
 * unless it is a command. */
enum write_space leader_space_of(const struct leader *l,
                                 const struct proposal *p);

/* ---- batcher.c ---- */

/* If a batch is due or `force`, submit the writes up to the first that needs a
 * trial. Without `force`, a trial comes first. */
void batcher_submit(struct leader *l, bool force);
uint64_t batcher_deadline_ms(const struct leader *l);

#endif
