#include "dropin/child.h"

#include <errno.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/file.h"

pid_t child_start(const char *const *argv, int (*prepare)(void *ctx), void *ctx)
{
    char *const *words = (char **)(uintptr_t)argv;
    char self[FILE_PATH_MAX], path[FILE_PATH_MAX];

    (void)signal(SIGCHLD, SIG_DFL);
    pid_t parent = getpid(), pid = fork();
    if (pid != 0) {
        return pid;
    }
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent &&
        (prepare == NULL || prepare(ctx) == 0)) {
        if (realpath("/proc/self/exe", self) != NULL &&
            file_path(path, dirname(self), argv[0]) == 0) {
            execv(path, words);
        }
        execvp(argv[0], words);
    }
    fprintf(stderr, "cannot start %s: %s\n", argv[0], strerror(errno));
    _exit(127);
}

int child_run(const char *const *argv, int (*prepare)(void *ctx), void *ctx)
{
    pid_t pid = child_start(argv, prepare, ctx);
    int status = -1;

    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR) {
        (void)kill(pid, SIGKILL);
    }
    return status;
}
