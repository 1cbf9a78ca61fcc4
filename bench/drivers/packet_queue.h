/* Packets that wait for their time, in the order of their arrival. For the
 * programs that delay a network; one thread. */
#ifndef BENCH_DRIVERS_PACKET_QUEUE_H
#define BENCH_DRIVERS_PACKET_QUEUE_H

#include <poll.h>
#include <stddef.h>
#include <stdint.h>

/* Zeroed memory is an empty queue. */
struct packet_queue {
    struct packet *first, *last;
    unsigned n_packets;
};

/* The monotonic clock. */
uint64_t packet_now_ns(void);

/* Ask for real-time priority and exact timers, so that delays stay right while
 * the processors are busy. Returns -1, with errno, if the priority is refused.
 */
int packet_be_punctual(void);

/* Add a copy of the packet, to be written to fd. A full queue drops it. */
void packet_queue_add(struct packet_queue *q, int fd, const void *data,
                      size_t size, uint64_t due_ns);
/* Write the packets that are due. Returns the time of the next, or UINT64_MAX.
 */
uint64_t packet_queue_send(struct packet_queue *q, uint64_t now_ns);

/* Wait for input until that time, but at most 1 s. Errors: as ppoll. */
int packet_wait(struct pollfd *polled, int n_polled, uint64_t until_ns);

#endif
