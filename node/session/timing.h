/* Records for how long commands have executed, in INFO commandstats and in
 * SLOWLOG. No wait counts: for the disk, other nodes, a turn or an element.
 *
 * A command can run on several nodes, and more than once. Only the node of its
 * client records it, from the run that gives the reply:
 *
 *   a read                    here, also if it pauses (request_took)
 *   a write with an entry     here, when this node applies that entry
 *   a script, ONCE, a write   in the leader's trial; another leader sends the
 *   that changes nothing      times (node/client/trial_times.h)
 *
 * The commands of a batch or a transaction are recorded singly. The time of
 * EXEC includes theirs, so it enters SLOWLOG only if none of them does.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_TIMING_H
#define NODE_SESSION_TIMING_H

#include "node/command/laps.h"
#include "node/session/request.h"

struct proposal;
struct timing_client;
struct transaction;

struct timing {
    /* Of this node's entry that is being applied, of a transaction that only
     * reads or a long read, and of the leader's trial. */
    struct laps entry, read, trial;
    bool has_entry; /* the entry that is being applied is timed */
    /* The clients of the last writes that the leader's result has answered, by
     * the id of the write; owned. NULL until there is one. */
    struct timing_client *answered;
};

/* Call it when the core has its state machine. */
void timing_attach(struct core *s);
void timing_close(struct core *s);

/* Record a transaction that only reads, from timing.read. argv has space for
 * its longest command. */
void timing_record_reads(struct request *r, const struct transaction *t,
                         struct bytes *argv);
/* Record this node's write from the laps of a trial, unless it was recorded. */
void timing_record_trial(struct core *s, uint64_t write_id, struct laps *laps);

/* Call these directly before and after an entry is applied. p is borrowed; it
 * is NULL for an entry without a client. */
void timing_applying(struct core *s, const struct proposal *p);
void timing_applied(struct core *s, const struct proposal *p);
/* Save the client of a write that is answered before this node applies it. */
void timing_save_client(const struct request *r);

#endif
