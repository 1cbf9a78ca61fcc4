/* Decides whether a plain write can reach a limit.
 *
 * Nodes apply a log entry of format version 3 without limits, so that all get
 * the same result, whatever their memory and options. The leader must therefore
 * refuse a request before it logs it. From the largest key and value that it
 * may find, it computes upper bounds of what the request can return, create and
 * visit. Most requests are far below all limits, and are logged at once. The
 * others first run in a trial: the leader executes them and undoes their
 * changes, to see whether they reach a limit.
 *
 * A bound that is too high only causes a needless trial. A bound that is too
 * low can stop every node, so tests/lib/cost_check.h compares the bounds with
 * what entries take. The functions keep no state. */
#ifndef NODE_COMMAND_BOUND_H
#define NODE_COMMAND_BOUND_H

#include "node/command/proposal.h"

/* Stands for any larger size. Low enough that sums of bounds cannot overflow.
 */
#define BOUND_BYTES_MAX (UINT64_C(1) << 40)

/* bound_may_exceed decodes the payload of RESTORE. That blocks at most as long
 * as receiving a request of this many times its size. */
enum { BOUND_DUMP_STALL_RATIO = 16 };

static inline uint64_t bound_times(uint64_t a, uint64_t b)
{
    uint64_t product;

    return __builtin_mul_overflow(a, b, &product) || product > BOUND_BYTES_MAX
               ? BOUND_BYTES_MAX
               : product;
}

/* The state of the store when the request will run, that is, after all earlier
 * writes have been applied. */
struct bound_state {
    /* Of all keys, or of those that the request uses (bound_narrow). */
    struct store_largest largest;
    /* The sizes of those keys, each as often as it is named; 0: unknown. */
    uint64_t named_bytes;
    /* An upper bound of the size of all keys together. */
    uint64_t all_bytes;
    uint64_t free_bytes; /* how much the data may still grow */
    /* Earlier writes that are not applied yet may make keys larger than
     * `largest`. Then every write whose cost depends on the data is tried. */
    bool is_unknown;
    /* An earlier write that is not applied yet may copy a key. */
    bool has_copies;
};

/* The state of a store that has no unapplied writes and no memory limit. */
struct bound_state bound_state_of(struct store_largest largest,
                                  const struct store_size *size);
/* Get the size that a key will have when the request runs. False: unknown. */
typedef bool bound_key_cb(void *ctx, unsigned db, struct bytes key,
                          struct store_largest *out);
/* Lower the sizes in *state to those of the keys that a write uses. False, with
 * *state unchanged: it may use any key, or has too many, or a size is unknown.
 * Changes argv as bound_may_exceed does. */
bool bound_narrow(const struct proposal *p, bound_key_cb *cb, void *ctx,
                  struct bound_state *state);
/* Whether a decoded write of `size` bytes is far below all limits, whatever the
 * store holds. If so, the slower bound_may_exceed is not needed. Most writes
 * pass this test. */
bool bound_is_small(const struct proposal *p, uint32_t size);
/* Whether the write may reach one of the limits, and so needs a trial. `p` must
 * be decoded and must not have needs_trial set. Its argv is overwritten, unless
 * it is a single command. */
bool bound_may_exceed(const struct proposal *p, const struct bound_state *state,
                      const struct command_limits *limits);

#endif
