/* The request of a batch, and the rules for the commands that it takes. Both
 * kinds of batches use them: batch.h and direct_batch.h.
 *
 * Thread: the loop. Pointers are borrowed unless a function says otherwise. */
#ifndef NODE_LINK_BATCH_REQUEST_H
#define NODE_LINK_BATCH_REQUEST_H

#include "node/session/request.h"

/* A command that the batch has taken. */
struct batch_member {
    const struct command *command;
    bool is_read, is_write; /* it ends a valid request of this kind */
    uint8_t db; /* of the session after it; only EXEC applies a queued SELECT */
};

/* The ctx of the request. */
struct batch {
    struct buffer encoded; /* until it is proposed */
    uint64_t flags;        /* of all commands */
    uint64_t cost;         /* of the replies that have values */
    uint64_t scan_work;    /* see scan_work_predict */
    unsigned n;
    unsigned n_writes; /* its share of stats.n_batched_writes */
    struct batch_member members[];
};

/* Whether the session can have a batch now. Near the memory limit, the leader
 * must judge each request alone. CLIENT TRACKING does not cover the keys of a
 * batch. In a dispute about the cluster's time, the node refuses TIME
 * (node/client/commands/dispute.h). */
bool batch_is_allowed(const struct session *session);
/* Whether a batch can take this command. Adds the work of the check to *cost.
 */
bool batch_may_take(struct session *session, const struct command *c,
                    uint32_t argc, const struct bytes *argv, bool is_in_multi,
                    uint64_t *cost);
/* Whether the request with this command is the last of its batch. The pop of a
 * blocked client must directly follow its push. For a script, the trial decides
 * that, but MONITOR would show the rest twice. */
bool batch_ends_after(struct session *session, const struct command *c,
                      uint32_t argc, const struct bytes *argv, unsigned db);

/* Allocate a batch for n_max commands. Caller frees. NULL: out of memory. */
struct batch *batch_new(size_t n_max);
/* Record command i, which runs only if batch_take then includes it. */
void batch_offer(struct batch *b, unsigned i, const struct command *c,
                 uint8_t db);
/* Let the first n commands run. The totals are those of all n. */
void batch_take(struct batch *b, unsigned n, uint64_t flags, uint64_t cost,
                uint64_t scan_work);
/* Encode the arguments of command i, after those of all earlier commands. */
void batch_encode(struct batch *b, unsigned i, uint32_t argc,
                  const struct bytes *argv);
/* Count command i as the end of a valid read or write. */
void batch_mark_request(struct core *s, struct batch *b, unsigned i,
                        bool writes);
/* Queue the request of b, which begins after service_release. Takes ownership
 * of b. NULL: the session has failed. */
struct request *batch_line_up(struct session *session,
                              const struct handler *handler, struct batch *b);
/* The time since the request began to be timed. */
uint64_t batch_waited_us(const struct request *r);
/* Count the first of these replies if it is an error. Returns the others. */
struct bytes batch_count_reply(struct core *s, const struct command *c,
                               struct bytes replies);

/* For the handler of the request. */
int batch_propose(struct request *r);
uint64_t batch_reply_cost(const struct request *r, uint64_t written);
void batch_release(struct request *r);

#endif
