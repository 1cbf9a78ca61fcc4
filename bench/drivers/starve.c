/* Let a process run for only 5 ms of every 45, as on an overbooked host.
 *
 *   starve PID
 *
 * Exits on SIGTERM, or when the process has exited; it is never left stopped.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static const struct timespec running = {0, 5000000}, stopped = {0, 40000000};

int main(int argc, char **argv)
{
    pid_t pid = argc == 2 ? (pid_t)strtol(argv[1], NULL, 10) : 0;
    sigset_t ends;

    if (pid <= 0) {
        (void)fputs("usage: starve PID\n", stderr);
        return 2;
    }
    sigemptyset(&ends);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGINT);
    sigaddset(&ends, SIGHUP);
    sigprocmask(SIG_BLOCK, &ends, NULL);
    while (sigtimedwait(&ends, NULL, &running) < 0 && kill(pid, SIGSTOP) == 0) {
        nanosleep(&stopped, NULL);
        kill(pid, SIGCONT);
    }
    return 0;
}
