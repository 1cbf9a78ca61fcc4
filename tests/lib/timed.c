/* Run a test, and append its processor time and duration to a file.
 *
 *     timed FILE NAME COMMAND...
 *
 * The line is "processor_s elapsed_s NAME". The processor time covers every
 * process of the test that has exited by then, also those whose parent exited
 * first, such as the nodes of `concordctl local`. This program exits with the
 * code or the signal of the command. */
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { NOT_RUN = 127 };

static double now_s(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static double seconds(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

/* Wait for the test, and reap the processes that it leaves to this one. */
static bool await(pid_t test, int *status)
{
    for (pid_t pid = 0; pid != test;) {
        pid = wait(status);
        if (pid < 0 && errno != EINTR) {
            return false;
        }
    }
    while (waitpid(-1, NULL, WNOHANG) > 0) {
    }
    return true;
}

/* The line is one write, so tests that run in parallel can share the file. */
static bool record(const char *path, const char *name, double elapsed_s)
{
    struct rusage usage;
    if (getrusage(RUSAGE_CHILDREN, &usage) != 0) {
        return false;
    }
    FILE *file = fopen(path, "a");
    if (file == NULL) {
        return false;
    }
    double processor_s = seconds(usage.ru_utime) + seconds(usage.ru_stime);
    int size = fprintf(file, "%.2f %.2f %s\n", processor_s, elapsed_s, name);
    return fclose(file) == 0 && size > 0;
}

int main(int argc, char **argv)
{
    if (argc < 4) {
        (void)fputs("usage: timed FILE NAME COMMAND...\n", stderr);
        return 2;
    }
    double begin_s = now_s();
    /* Where this is refused, only the time of orphaned processes is missing. */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1UL);
    pid_t test = fork();
    if (test == 0) {
        execvp(argv[3], argv + 3);
        perror(argv[3]);
        _exit(NOT_RUN);
    }
    int status = 0;
    if (test < 0 || !await(test, &status)) {
        perror("cannot run the test");
        return 1;
    }
    if (!record(argv[1], argv[2], now_s() - begin_s)) {
        perror(argv[1]);
        return 1;
    }
    if (WIFEXITED(status)) {
        return WEXITSTATUS(status);
    }
    /* A core dump of this program would replace that of the test. */
    (void)prctl(PR_SET_DUMPABLE, 0UL);
    (void)raise(WTERMSIG(status));
    return 1;
}
