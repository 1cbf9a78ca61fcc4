/*
 * Lets the writes of many clients accumulate, so that they wake the event loop
 * together.
 *
 * While its writes wait for the disk or for other nodes, a node is idle. Each
 * further request would wake it, which costs more than the request itself. So
 * after a short iteration that has added a write, the loop first takes a nap:
 * it waits only for the log and the peers, and ignores its clients.
 *
 * A nap ends when the log or a peer has an event, so it delays no commit. It
 * delays a request by at most NAP_US plus the kernel's timer slack of 50 us. A
 * node takes no nap if it has few writes in progress, or if it is busy.
 *
 * A zeroed struct is ready for use. Thread: the loop.
 */
#ifndef NODE_DAEMON_NAP_H
#define NODE_DAEMON_NAP_H

#include <stdbool.h>
#include <stdint.h>

enum { NAP_US = 50, NAP_WRITES_MIN = 5, NAP_FDS_MAX = 128 };

struct nap {
    /* The writes that the node had received at the last call of nap_is_due. */
    uint64_t n_writes;
};

/* Whether the loop should call nap_take now. Call at the end of each loop
 * iteration. busy_us is the time that the iteration has worked, n_writes the
 * number of all writes received so far, and n_pending the number that have no
 * reply yet. */
bool nap_is_due(struct nap *nap, uint64_t busy_us, uint64_t n_writes,
                uint64_t n_pending);
/* Sleep until one of the descriptors is readable, but at most for NAP_US. n_fds
 * must not exceed NAP_FDS_MAX. */
void nap_take(const int *fds, unsigned n_fds);

#endif
