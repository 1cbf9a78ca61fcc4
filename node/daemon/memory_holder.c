#include "node/daemon/memory_holder.h"

#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef SYS_close_range
#define SYS_close_range 436 /* on all architectures */
#endif

enum {
    STACK_BYTES = 16 * 1024,
    /* Other nodes on this machine need the processors for their election. */
    ELECTION_MS = 10
};

/* The child shares errno with the calling thread, which therefore waits until
 * the child makes no more calls that can fail. All signals are blocked. The
 * functions of the C library that wait would change the state of that thread.
 *
 * A deadly PR_SET_PDEATHSIG would come too early: when one thread has ended. */
static int hold(void *socket_fd)
{
    struct timespec election = {0, ELECTION_MS * 1000000L};
    char byte;

    prctl(PR_SET_PDEATHSIG, SIGCONT); /* in case both were stopped */
    prctl(PR_SET_NAME, "concordkv-mem");
    /* If both are killed, the one that ends last frees the memory. */
    setpriority(PRIO_PROCESS, 0, 19);
    if (chdir("/") != 0 || dup2(*(const int *)socket_fd, 0) != 0 ||
        syscall(SYS_close_range, 1U, ~0U, 0U) != 0 ||
        shutdown(0, SHUT_WR) != 0) {
        return 0;
    }
    syscall(SYS_read, 0, &byte, 1); /* until the parent's end is closed */
    syscall(SYS_ppoll, NULL, 0, &election, NULL, 0);
    return 0;
}

/* Valgrind ends a process that makes this call, and the thread sanitizer would
 * share its state. */
static bool may_clone(void)
{
#ifdef __SANITIZE_THREAD__
    return false;
#else
    const char *preloaded = getenv("LD_PRELOAD");
    return preloaded == NULL || strstr(preloaded, "vgpreload") == NULL;
#endif
}

void memory_holder_start(void)
{
    static char stack[STACK_BYTES] __attribute__((aligned(16)));
    static bool started;
    sigset_t all, before;
    int ends[2];
    char byte;

    if (started || !may_clone() ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return;
    }
    started = true;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    (void)clone(hold, stack + sizeof stack, CLONE_VM, &ends[1]);
    sigprocmask(SIG_SETMASK, &before, NULL);
    close(ends[1]);
    /* Until the child has shut down its end. This one stays open. */
    while (read(ends[0], &byte, 1) > 0) {
    }
}
