/* See loop.h. */
#include "bench/cluster/loop.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { EVENTS_MAX = 64 };

static int poll_fd = -1;

uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

void die(const char *format, ...)
{
    va_list args;
    (void)fputs("concordkv-bench: ", stderr);
    va_start(args, format);
    (void)vfprintf(stderr, format, args);
    va_end(args);
    (void)fputc('\n', stderr);
    exit(2);
}

void loop_open(void)
{
    poll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (poll_fd < 0) {
        die("cannot create an epoll instance: %s", strerror(errno));
    }
    /* Sleep until the next request is due, not 50 us longer. */
    prctl(PR_SET_TIMERSLACK, 1UL);
}

static void control(int action, int fd, uint32_t events, struct watch *w)
{
    struct epoll_event e = {.events = events, .data.ptr = w};
    if (epoll_ctl(poll_fd, action, fd, &e) != 0) {
        die("cannot watch a descriptor: %s", strerror(errno));
    }
}

void loop_add(int fd, uint32_t events, struct watch *w)
{
    control(EPOLL_CTL_ADD, fd, events, w);
}

void loop_change(int fd, uint32_t events, struct watch *w)
{
    control(EPOLL_CTL_MOD, fd, events, w);
}

void loop_close(int fd)
{
    (void)epoll_ctl(poll_fd, EPOLL_CTL_DEL, fd, NULL);
    close(fd);
}

void loop_wait(uint64_t until_ns)
{
    struct epoll_event events[EVENTS_MAX];
    uint64_t now = now_ns();
    uint64_t left = until_ns > now ? until_ns - now : 0;
    struct timespec t = {(time_t)(left / NS_PER_S), (long)(left % NS_PER_S)};
    int n = epoll_pwait2(poll_fd, events, EVENTS_MAX, &t, NULL);
    for (int i = 0; i < n; i++) {
        struct watch *w = events[i].data.ptr;
        w->ready(w, events[i].events);
    }
}
