#include "node/daemon/memory_holder.h"

#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef SYS_close_range
#define SYS_close_range 436 /* on all architectures */
#endif

enum { STACK_BYTES = 16 * 1024 };

/* The child shares errno with the calling thread, which therefore waits until
 * the child makes no more calls that can fail. All signals are blocked. */
static int hold(void *parent)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prctl(PR_SET_NAME, "concordkv-mem");
    /* If both are killed, the one that ends last frees the memory. */
    setpriority(PRIO_PROCESS, 0, 19);
    if (getppid() != *(const pid_t *)parent ||
        syscall(SYS_close_range, 0U, ~0U, 0U) != 0) {
        return 0;
    }
    for (;;) {
        /* Not pause(), which changes the shared state of the thread. */
        syscall(SYS_ppoll, NULL, 0, NULL, NULL, 0);
    }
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
    static pid_t self; /* not 0: started */
    sigset_t all, before;
    int ends[2];
    char byte;

    if (self != 0 || !may_clone() || pipe(ends) != 0) {
        return;
    }
    self = getpid();
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    (void)clone(hold, stack + sizeof stack, CLONE_VM, &self);
    sigprocmask(SIG_SETMASK, &before, NULL);
    close(ends[1]);
    while (read(ends[0], &byte, 1) > 0) { /* until the child has closed it */
    }
    close(ends[0]);
}
