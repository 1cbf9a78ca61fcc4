/* Reads from or writes to many sockets with one system call, by io_uring.
 *
 * No transfer waits for its socket, and all have ended when the call returns.
 * So the kernel never holds a buffer or a socket between two calls.
 *
 * Thread: the one that has opened the ring. */
#ifndef NODE_NET_RING_H
#define NODE_NET_RING_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

enum { RING_TRANSFERS_MAX = 32 };

enum ring_direction { RING_RECEIVE, RING_SEND };

struct ring_transfer {
    int fd;
    void *data; /* borrowed */
    size_t size;
    /* The number of bytes, or a negative errno value. -EAGAIN: the socket was
     * not ready. */
    ssize_t result;
};

struct ring;

/* Open a ring. Returns NULL if the kernel is older than 6.1, forbids io_uring,
 * or lacks memory. */
struct ring *ring_open(void);
void ring_close(struct ring *r); /* NULL is allowed */
/* Return "on" while r works, "off" if no ring is wanted, else "unavailable".
 * r may be NULL. */
const char *ring_state(const struct ring *r, bool is_wanted);
/* Carry out up to RING_TRANSFERS_MAX transfers in order, and set their results.
 * After a failure of io_uring, each transfer takes its own system call. */
void ring_run(struct ring *r, enum ring_direction direction,
              struct ring_transfer *transfers, unsigned n);

#endif
