/* Lets the event loop nap while the writes of clients accumulate; see nap.h. */
#include "node/daemon/nap.h"

#include <assert.h>
#include <poll.h>
#include <stddef.h>

bool nap_is_due(struct nap *nap, uint64_t busy_us, uint64_t n_writes,
                uint64_t n_pending)
{
    bool has_new_write = n_writes > nap->n_writes;

    nap->n_writes = n_writes;
    return has_new_write && n_pending >= NAP_WRITES_MIN && busy_us < NAP_US;
}

void nap_take(const int *fds, unsigned n_fds)
{
    const struct timespec limit = {0, NAP_US * 1000L};
    struct pollfd polls[NAP_FDS_MAX];

    assert(n_fds <= NAP_FDS_MAX);
    for (unsigned i = 0; i < n_fds; i++) {
        polls[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
    }
    (void)ppoll(polls, n_fds, &limit, NULL);
}
