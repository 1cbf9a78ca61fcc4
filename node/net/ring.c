#include "node/net/ring.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <liburing.h>

enum { FLAGS = MSG_DONTWAIT | MSG_NOSIGNAL };

struct ring {
    struct io_uring uring;
    /* A submission has left requests in the queue, so the ring is not used
     * again. Those requests must never be submitted, because their buffers and
     * sockets may have become invalid. */
    bool has_failed;
};

struct ring *ring_open(void)
{
    struct ring *r = calloc(1, sizeof *r);

    if (r != NULL && io_uring_queue_init(RING_TRANSFERS_MAX, &r->uring,
                                         IORING_SETUP_SINGLE_ISSUER |
                                             IORING_SETUP_DEFER_TASKRUN) != 0) {
        free(r);
        return NULL;
    }
    return r;
}

void ring_close(struct ring *r)
{
    if (r != NULL) {
        io_uring_queue_exit(&r->uring);
        free(r);
    }
}

const char *ring_state(const struct ring *r, bool is_wanted)
{
    if (r != NULL && !r->has_failed) {
        return "on";
    }
    return is_wanted ? "unavailable" : "off";
}

static void collect_result(struct ring *r)
{
    struct io_uring_cqe *done;
    struct ring_transfer *t;
    int rc;

    do {
        rc = io_uring_wait_cqe(&r->uring, &done);
    } while (rc == -EINTR);
    /* The node cannot continue without the result: bytes could be lost or
     * repeated. */
    assert(rc == 0);
    t = io_uring_cqe_get_data(done);
    t->result = done->res;
    io_uring_cqe_seen(&r->uring, done);
}

/* Submit the transfers with one system call, and collect their results. Returns
 * how many transfers, counted from the first, the kernel has carried out. */
static unsigned run_together(struct ring *r, enum ring_direction direction,
                             struct ring_transfer *transfers, unsigned n)
{
    int n_submitted;

    for (struct ring_transfer *t = transfers; t < transfers + n; t++) {
        struct io_uring_sqe *request = io_uring_get_sqe(&r->uring);

        if (direction == RING_SEND) {
            io_uring_prep_send(request, t->fd, t->data, t->size, FLAGS);
        } else {
            io_uring_prep_recv(request, t->fd, t->data, t->size, FLAGS);
        }
        io_uring_sqe_set_data(request, t);
    }
    n_submitted = io_uring_submit_and_get_events(&r->uring);
    r->has_failed = n_submitted != (int)n;
    for (int i = 0; i < n_submitted; i++) {
        collect_result(r);
    }
    return n_submitted > 0 ? (unsigned)n_submitted : 0;
}

void ring_run(struct ring *r, enum ring_direction direction,
              struct ring_transfer *transfers, unsigned n)
{
    unsigned n_done = 0;

    assert(n <= RING_TRANSFERS_MAX);
    if (n > 1 && !r->has_failed) {
        n_done = run_together(r, direction, transfers, n);
    }
    for (struct ring_transfer *t = transfers + n_done; t < transfers + n; t++) {
        t->result = direction == RING_SEND
                        ? send(t->fd, t->data, t->size, FLAGS)
                        : recv(t->fd, t->data, t->size, FLAGS);
        t->result = t->result < 0 ? -errno : t->result;
    }
}
