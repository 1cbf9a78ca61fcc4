/* Lets the writes of many clients gather, so that they wake the loop together.
 *
 * While its writes wait for the disk or for other nodes, a node is idle. Each
 * further request would wake it, which costs more than the request itself. So
 * after a short iteration that has added a write, the loop first takes a nap:
 * it waits only for the log and the peers, and ignores its clients.
 *
 * A nap ends when the log or a peer has an event, so it delays no commit. It
 * delays a request by at most NAP_US and the kernel's timer slack of 50 us. A
 * node with few writes in progress, or with enough work, takes none.
 *
 * A zeroed struct is ready for use. Thread: the loop. */
#ifndef NODE_DAEMON_NAP_H
#define NODE_DAEMON_NAP_H

#include <stdbool.h>
#include <stdint.h>

enum { NAP_US = 50, NAP_WRITES_MIN = 5, NAP_FDS_MAX = 128 };

struct nap {
    uint64_t n_writes; /* at the last call */
};

/* Call at the end of each loop iteration, which has worked for busy_us.
 * n_writes counts all writes that have arrived; n_pending have no reply yet. */
bool nap_is_due(struct nap *nap, uint64_t busy_us, uint64_t n_writes,
                uint64_t n_pending);
/* Sleep until one of up to NAP_FDS_MAX descriptors is readable, or NAP_US. */
void nap_take(const int *fds, unsigned n_fds);

#endif
