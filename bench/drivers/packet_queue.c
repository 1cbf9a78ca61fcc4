/* See packet_queue.h. */
#include "bench/drivers/packet_queue.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { PACKETS_MAX = 100000, NS_PER_S = 1000000000 };

struct packet {
    struct packet *next;
    uint64_t due_ns;
    int fd;
    size_t size;
    unsigned char data[];
};

uint64_t packet_now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

int packet_be_punctual(void)
{
    struct sched_param priority = {.sched_priority = 10};
    (void)prctl(PR_SET_TIMERSLACK, 1);
    return sched_setscheduler(0, SCHED_FIFO, &priority);
}

void packet_queue_add(struct packet_queue *q, int fd, const void *data,
                      size_t size, uint64_t due_ns)
{
    struct packet *p =
        q->n_packets < PACKETS_MAX ? malloc(sizeof *p + size) : NULL;
    if (p == NULL) {
        return;
    }
    p->next = NULL;
    p->due_ns = due_ns;
    p->fd = fd;
    p->size = size;
    memcpy(p->data, data, size);
    *(q->first == NULL ? &q->first : &q->last->next) = p;
    q->last = p;
    q->n_packets++;
}

uint64_t packet_queue_send(struct packet_queue *q, uint64_t now_ns)
{
    while (q->first != NULL && q->first->due_ns <= now_ns) {
        struct packet *p = q->first;
        /* What the device does not take is lost, as in any network. */
        (void)!write(p->fd, p->data, p->size);
        q->first = p->next;
        q->n_packets--;
        free(p);
    }
    return q->first != NULL ? q->first->due_ns : UINT64_MAX;
}

int packet_wait(struct pollfd *polled, int n_polled, uint64_t until_ns)
{
    uint64_t now = packet_now_ns(), ns = until_ns > now ? until_ns - now : 0;
    struct timespec wait = {.tv_nsec = ns < NS_PER_S ? (long)ns : NS_PER_S - 1};
    return ppoll(polled, (nfds_t)n_polled, &wait, NULL);
}
