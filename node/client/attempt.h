/* Attempts: the writes by which blocked clients take elements.
 *
 * An attempt is a request without a session, so it can outlive its client. If
 * it then removes elements, further writes put them back: at the same end of
 * the list, or by ZADD NX. These are accepted above the memory limit, and are
 * repeated while it is known that they were not executed.
 *
 * Failure cases, which service_stats.n_unreturned counts:
 * - The result of one of these writes stays unknown, because a snapshot
 *   replaces its entry, the node shuts down, or ATTEMPT_PATIENCE_MS pass.
 * - The key has got another type.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_ATTEMPT_H
#define NODE_CLIENT_ATTEMPT_H

#include "node/session/request.h"

enum {
    ATTEMPT_PATIENCE_MS = 60 * 60 * 1000,
    ATTEMPT_RETRY_MS = 100,
    /* One write puts back this many arguments, or about this many bytes. */
    ATTEMPT_PIECE_ARGS = 4096,
    ATTEMPT_PIECE_BYTES = 1024 * 1024
};

struct attempt;

/* Attempts that have elements to put back, and no write in progress. */
struct attempt_list {
    struct list pending;
    uint64_t due_ms;
};

/* The end of an attempt, which must not be used afterwards. Null and the errors
 * of the command come right after this node has applied the entry. The callback
 * may empty reply; what it leaves there is put back. */
typedef void attempt_cb(void *ctx, struct buffer *reply);

/* Send argv (borrowed) as a write with the command, database, protocol and
 * token of r. undo_code: as in struct blocking_call. cb is called later, within
 * the time limit of a write. Errors: those of forward_add. */
int attempt_send(const struct request *r, uint32_t argc,
                 const struct bytes *argv, uint16_t undo_code, attempt_cb *cb,
                 void *ctx, struct attempt **out);
/* The client has gone: cb is not called, and no further leader gets it. */
void attempt_abandon(struct attempt *a);
/* Change the undo_code of attempt_send. */
void attempt_set_undo(struct attempt *a, uint16_t undo_code);
/* Put back the elements in the reply of r, which is not delivered yet, and
 * empty it. False: it has none to put back. */
bool attempt_undo(struct request *r, uint16_t undo_code);

/* Whether a reply is null; and whether it is neither null nor an error. */
bool attempt_is_empty(struct bytes reply);
bool attempt_has_elements(struct bytes reply);

/* Send the writes that put elements back, at attempt_deadline_ms. */
void attempt_flush(struct core *s);
uint64_t attempt_deadline_ms(const struct core *s);
/* Free the pending ones; forward_close frees the others. */
void attempt_close(struct core *s);

#endif
