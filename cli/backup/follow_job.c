/* Child processes of a continuous backup; see follow_job.h. */
#include "cli/backup/follow_job.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/output/clock.h"
#include "cli/verb/verb.h"

enum {
    PAUSE_MS_MIN = 1000,
    PAUSE_MS_MAX = 60 * 1000,
    STOP_MS = 5000,
    STOP_POLL_MS = 10,
    FILES_MAX = 1024,
    CANNOT_EXECUTE = 127
};

static void fail(struct follow_job *job, const char *why, int number)
{
    int64_t ms = job->pause_ms == 0 ? PAUSE_MS_MIN : 2 * job->pause_ms;
    job->pause_ms = ms < PAUSE_MS_MAX ? ms : PAUSE_MS_MAX;
    job->retry_ms = clock_now_ms() + job->pause_ms;
    verb_fail(0, "%s failed with %s %d; retrying in %d s", job->name, why,
              number, (int)(job->pause_ms / 1000));
}

/* Prepare the child process. Replace the inherited lock and connections by
 * /dev/null instead of closing them, because conn_names.c may still read from
 * one of these descriptors. */
static void enter_child(pid_t parent)
{
    (void)setpgid(0, 0);
    (void)clock_take_interrupt(); /* that signal was meant for the parent */
    if (prctl(PR_SET_PDEATHSIG, SIGTERM) != 0 || getppid() != parent) {
        _exit(EXIT_CODE_INTERRUPTED);
    }
    int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (nothing < 0 || dup2(nothing, STDIN_FILENO) < 0) {
        _exit(EXIT_CODE_REFUSED);
    }
    for (int fd = STDERR_FILENO + 1; fd < FILES_MAX; fd++) {
        if (fd != nothing && fcntl(fd, F_GETFD) >= 0) {
            (void)dup3(nothing, fd, O_CLOEXEC);
        }
    }
    (void)signal(SIGTTOU, SIG_IGN);
}

bool follow_job_start(struct follow_job *job, follow_job_cb *run,
                      const void *arg)
{
    pid_t parent = getpid();
    if (job->pid != 0 || clock_now_ms() < job->retry_ms) {
        return false;
    }
    /* waitpid gets no status while SIGCHLD is ignored. */
    (void)signal(SIGCHLD, SIG_DFL);
    (void)fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        enter_child(parent);
        _exit(run(arg));
    }
    if (pid < 0) {
        fail(job, "fork error", errno);
        return false;
    }
    (void)setpgid(pid, pid);
    job->pid = pid;
    job->started_ms = clock_now_ms();
    return true;
}

bool follow_job_poll(struct follow_job *job)
{
    int status = 0;
    int64_t run_ms = clock_now_ms() - job->started_ms;
    int64_t limit_ms = job->limit_adapts && 2 * job->took_ms > job->limit_ms
                           ? 2 * job->took_ms
                           : job->limit_ms;
    if (job->pid != 0 && limit_ms != 0 && run_ms > limit_ms) {
        verb_fail(0, "%s has exceeded its time limit of %g s", job->name,
                  (double)limit_ms / 1000);
        job->took_ms = limit_ms;
        (void)kill(-job->pid, SIGKILL);
        job->started_ms = clock_now_ms();
    }
    if (job->pid == 0 || waitpid(job->pid, &status, WNOHANG) != job->pid) {
        return false;
    }
    job->pid = 0;
    if (WIFSIGNALED(status)) {
        fail(job, "signal", WTERMSIG(status));
    } else if (WEXITSTATUS(status) != 0) {
        fail(job, "exit code", WEXITSTATUS(status));
    } else {
        job->pause_ms = 0;
        job->took_ms = run_ms;
    }
    return job->pause_ms == 0;
}

void follow_job_stop(struct follow_job *job)
{
    int64_t deadline = clock_now_ms() + STOP_MS;
    if (job->pid == 0) {
        return;
    }
    (void)kill(-job->pid, SIGTERM);
    while (waitpid(job->pid, NULL, WNOHANG) == 0) {
        if (clock_now_ms() >= deadline) {
            (void)kill(-job->pid, SIGKILL);
            break;
        }
        (void)poll(NULL, 0, STOP_POLL_MS);
    }
    job->pid = 0;
}

int follow_job_shell(const void *command)
{
    (void)signal(SIGPIPE, SIG_DFL);
    execl("/bin/sh", "sh", "-c", (const char *)command, (char *)NULL);
    return verb_fail(CANNOT_EXECUTE, "cannot run /bin/sh: %s", strerror(errno));
}
