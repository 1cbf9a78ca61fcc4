/* The event loop of the benchmark: one thread, epoll, the monotonic clock. */
#ifndef BENCH_CLUSTER_LOOP_H
#define BENCH_CLUSTER_LOOP_H

#include <stdint.h>

#include "cli/verb/endpoint.h"

#define NS_PER_S UINT64_C(1000000000)
#define NS_PER_MS UINT64_C(1000000)
#define NEVER UINT64_MAX

/* Embedded in the object that owns the descriptor. */
struct watch {
    void (*ready)(struct watch *w, uint32_t events); /* EPOLLIN, EPOLLOUT */
};

uint64_t now_ns(void);

/* Print "concordkv-bench: ..." and end with exit code 2. */
void die(const char *format, ...)
    __attribute__((format(printf, 1, 2), noreturn));

void loop_open(void);
/* w is retained until the descriptor is closed. */
void loop_add(int fd, uint32_t events, struct watch *w);
void loop_change(int fd, uint32_t events, struct watch *w);
/* Unlike close, this ends the events even while a starting driver has a copy.
 */
void loop_close(int fd);
/* Wait for events until the given time, and handle them. */
void loop_wait(uint64_t until_ns);

#endif
