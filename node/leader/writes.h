/* The queue of the writes that are not submitted yet, in the order of their
 * arrival. Each has one state, and writes.c has the table of transitions.
 *
 * Invariants:
 * - The counters equal the contents.
 * - A result follows the state from which it was computed: no write before it
 *   is dropped, and none before it still needs a trial.
 * - A write gets its time when it runs in a trial or leaves the queue. It keeps
 *   that time only if a result depends on it. So times rise along the queue,
 *   except at a rewind, and waiting in the queue shortens no time to live.
 *
 * Thread: the loop. */
#ifndef NODE_LEADER_WRITES_H
#define NODE_LEADER_WRITES_H

#include "node/command/proposal.h"

struct leader;

enum write_state {
    WRITE_READY,       /* it is logged as it is */
    WRITE_NEEDS_TRIAL, /* it has a script or token, or may reach a limit */
    WRITE_UNDECIDED,   /* whether it may reach a limit depends on a trial */
    WRITE_MAYBE_POLL,  /* it gets a trial if one can begin at once (polls.h) */
    WRITE_LIKELY_POLL, /* it may also wait for a trial */
    WRITE_TRIED,       /* checked, or replaced by its effects or its error */
    WRITE_UNCHANGED,   /* replaced by its reply, which needs no entry */
    /* It has left the queue. */
    WRITE_LOGGED,
    WRITE_UNLOGGED, /* unlogged.h answers it */
    WRITE_DROPPED,
    WRITE_STATES
};

/* What writes can add to the data, beyond their own size, and to the work. */
struct write_growth {
    uint64_t bytes;
    uint64_t n_copies; /* of keys */
    uint64_t n_moves;  /* of elements, each of which makes another key larger */
    uint64_t n_batched; /* writes beyond one for each entry */
};

struct queued_write {
    void *block; /* a reference to the encoded proposal */
    uint32_t size;
    enum write_state state;
    bool rewinds;
    bool has_known_keys; /* see writes_read_new */
    uint64_t origin, request_id;
    /* The ACL users that it changes; see users_changed_by. */
    uint64_t user_groups;
    struct write_growth growth;
    uint64_t position; /* in its trial: writes.n_taken plus its index */
};

struct writes {
    struct queued_write *all;
    size_t n, capacity;
    size_t n_in[WRITE_STATES]; /* by state, also those that have left */
    uint64_t bytes;
    uint64_t since_ms; /* when the queue was last empty */
    uint64_t n_taken;
    uint64_t results_end; /* the position after that of the last result */
};

static inline bool write_is_poll(enum write_state state)
{
    return state == WRITE_MAYBE_POLL || state == WRITE_LIKELY_POLL;
}

static inline bool write_is_result(enum write_state state)
{
    return state == WRITE_TRIED || state == WRITE_UNCHANGED;
}

/* Append a write, and take a reference to its block. p is its decoded form.
 * Errors: those of memory_admit; ERR_NOMEM. */
int writes_add(struct leader *l, const struct proposal *p, void *block,
               uint32_t size);
enum write_state writes_state(const struct leader *l, size_t i);
/* The same, but decide first if write i is undecided. No write before it may
 * need a trial. */
enum write_state writes_decide(struct leader *l, size_t i);
/* Call cb for the commands of each write that this function has not read yet.
 * Requires that no write needs a trial, or is undecided. False: a write is too
 * large to read, or memory is short. */
bool writes_read_new(struct leader *l, proposal_visit_cb *cb, void *ctx);
/* Give write i its time, unless a result depends on the time that it has.
 * latest_ms is the latest time that may be right while the clocks of the voters
 * disagree, else 0. This may replace its block. */
void writes_set_time(struct leader *l, size_t i, uint64_t clock_ms,
                     uint64_t latest_ms);
/* Record the result of the trial of write i. Takes ownership of the block;
 * NULL: the write is logged as it is. */
void writes_tried(struct leader *l, size_t i, enum write_state to, void *block,
                  uint32_t size);
/* Remove the first n writes. `take` gets each with its block, and returns
 * WRITE_LOGGED or WRITE_UNLOGGED. */
typedef enum write_state writes_take_cb(struct leader *l,
                                        const struct queued_write *w);
void writes_take(struct leader *l, size_t n, writes_take_cb *take);
/* Drop a write at index `first` or later, unless a result depends on it.
 * Returns whether it was dropped. */
bool writes_recall(struct leader *l, size_t first, uint64_t origin,
                   uint64_t request_id);
/* Drop all writes, and free the queue's memory. */
void writes_reset(struct leader *l);

#endif
