/* Runs a command under a deadline; see guard.h. */
#include "cli/data/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cli/output/clock.h"
#include "cli/verb/verb.h"

enum {
    TICK_MS = 20,
    /* How long to wait for processes that survive SIGKILL. */
    KILL_WAIT_MS = 5000,
    CODE_CANNOT_RUN = 126,
    CODE_NOT_FOUND = 127,
    CODE_SIGNAL = 128
};

/* The signals that the caller catches. All except SIGTSTP are forwarded to the
 * command. */
static const int caught[] = {SIGTSTP, SIGHUP,  SIGINT, SIGQUIT,
                             SIGTERM, SIGUSR1, SIGUSR2};
enum { N_CAUGHT = sizeof caught / sizeof *caught };
static struct sigaction earlier_actions[N_CAUGHT];
static volatile sig_atomic_t guard_pid;

int64_t guard_now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* ---- in the guard ---- */

struct watched {
    pid_t pid; /* the pid of the command, which is also its process group */
    pid_t caller_group;
    int caller_fd, signal_fd, terminal_fd; /* -1: none */
    int64_t deadline_ms, grace_ms;
    int code; /* exit code of the command; -1: it is still running */
    bool is_stopping, wants_terminal;
};

static void become_command(char *const *argv, const sigset_t *mask,
                           pid_t parent)
{
    (void)setpgid(0, 0);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) {
        _exit(CODE_CANNOT_RUN);
    }
    for (size_t i = 0; i < N_CAUGHT; i++) {
        if (earlier_actions[i].sa_handler != SIG_IGN) {
            (void)signal(caught[i], SIG_DFL);
        }
    }
    (void)sigprocmask(SIG_SETMASK, mask, NULL);
    execvp(argv[0], argv);
    _exit(verb_fail(errno == ENOENT ? CODE_NOT_FOUND : CODE_CANNOT_RUN,
                    "cannot run %s: %s", argv[0], strerror(errno)));
}

static void take_deadlines(struct watched *w)
{
    int64_t deadline_ms;
    ssize_t n;

    while ((n = recv(w->caller_fd, &deadline_ms, sizeof deadline_ms,
                     MSG_DONTWAIT)) == sizeof deadline_ms) {
        w->deadline_ms = w->is_stopping ? w->deadline_ms : deadline_ms;
    }
    if (w->caller_fd >= 0 && (n >= 0 || errno != EAGAIN)) {
        /* The socket is closed, so the caller was killed: stop the command
         * now. */
        int64_t now = guard_now_ms();
        w->deadline_ms = now < w->deadline_ms ? now : w->deadline_ms;
        w->caller_fd = -1;
    }
}

static void take_signals(const struct watched *w)
{
    struct signalfd_siginfo got;

    while (read(w->signal_fd, &got, sizeof got) == sizeof got) {
        if (got.ssi_signo != SIGCHLD && got.ssi_signo != SIGTSTP) {
            (void)kill(-w->pid, (int)got.ssi_signo);
            (void)kill(-w->pid, SIGCONT);
        }
    }
}

/* Collect the status of the command and of its orphans, which the guard adopts.
 * Resume a command after Ctrl-Z, and give it the terminal when it needs one. */
static void take_children(struct watched *w)
{
    int status;
    pid_t pid;

    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (WIFSTOPPED(status) && WSTOPSIG(status) == SIGTSTP) {
            (void)kill(-w->pid, SIGCONT);
        } else if (WIFSTOPPED(status)) {
            w->wants_terminal |= WSTOPSIG(status) != SIGSTOP;
        } else if (pid == w->pid) {
            w->code = WIFEXITED(status) ? WEXITSTATUS(status)
                                        : CODE_SIGNAL + WTERMSIG(status);
        }
    }
    if (w->wants_terminal && tcgetpgrp(w->terminal_fd) == w->caller_group) {
        w->wants_terminal = false;
        (void)tcsetpgrp(w->terminal_fd, w->pid);
        (void)kill(-w->pid, SIGCONT);
    }
}

static void watch_command(struct watched *w)
{
    for (;;) {
        struct pollfd fds[] = {{w->caller_fd, POLLIN, 0},
                               {w->signal_fd, POLLIN, 0}};
        (void)poll(fds, 2, TICK_MS);
        take_deadlines(w);
        take_signals(w);
        take_children(w);
        int64_t late_ms = guard_now_ms() - w->deadline_ms;
        if (w->code >= 0 && kill(-w->pid, 0) != 0 && errno == ESRCH) {
            return;
        }
        if (late_ms >= 0 && !w->is_stopping) {
            w->is_stopping = true;
            (void)kill(-w->pid, SIGTERM);
            (void)kill(-w->pid, SIGCONT);
        }
        if (late_ms >= w->grace_ms) {
            (void)kill(-w->pid, SIGKILL);
        }
        if (late_ms >= w->grace_ms + KILL_WAIT_MS && w->code >= 0) {
            return;
        }
    }
}

/* Start the command, watch it and exit. `blocked` has the caught signals, and
 * `mask` is the signal mask for the command. */
static void become_guard(struct watched *w, char *const *argv, sigset_t blocked,
                         const sigset_t *mask)
{
    pid_t self = getpid();

    /* A signal to the caller's group must not stop or kill the guard. */
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    sigaddset(&blocked, SIGCHLD);
    w->signal_fd = signalfd(-1, &blocked, SFD_NONBLOCK | SFD_CLOEXEC);
    sigaddset(&blocked, SIGTTOU); /* otherwise tcsetpgrp would stop the guard */
    (void)sigprocmask(SIG_BLOCK, &blocked, NULL);
    w->terminal_fd = open("/dev/tty", O_RDWR | O_CLOEXEC);
    w->pid = w->signal_fd >= 0 ? fork() : -1;
    if (w->pid == 0) {
        become_command(argv, mask, self);
    }
    if (w->pid < 0) {
        w->code = verb_fail(CODE_CANNOT_RUN, "cannot run %s: %s", argv[0],
                            strerror(errno));
    } else {
        (void)setpgid(w->pid, w->pid);
        watch_command(w);
    }
    if (w->pid > 0 && tcgetpgrp(w->terminal_fd) == w->pid) {
        (void)tcsetpgrp(w->terminal_fd, w->caller_group);
    }
    /* Read all remaining deadlines. If the socket were closed with unread data,
     * the caller could not read the outcome. */
    (void)shutdown(w->caller_fd, SHUT_RD);
    int fd = w->caller_fd;
    take_deadlines(w);
    char outcome = w->is_stopping ? GUARD_STOPPED : GUARD_ENDED;
    (void)send(fd, &outcome, 1, MSG_NOSIGNAL);
    _exit(w->code);
}

/* ---- in the caller ---- */

static void forward(int number)
{
    int error = errno;

    (void)kill(guard_pid, number);
    errno = error;
}

int guard_start(struct guard *g, char *const *argv, int64_t deadline_ms,
                int64_t grace_ms, struct err_info *info)
{
    struct sigaction action = {.sa_handler = forward};
    sigset_t blocked, mask;
    int fds[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0) {
        return err_set(info, ERR_IO, "cannot create a socket: %s",
                       strerror(errno));
    }
    (void)fflush(NULL);
    /* waitpid gets no status while SIGCHLD is ignored. */
    (void)signal(SIGCHLD, SIG_DFL);
    sigemptyset(&blocked);
    for (size_t i = 0; i < N_CAUGHT; i++) {
        sigaddset(&blocked, caught[i]);
        (void)sigaction(caught[i], NULL, &earlier_actions[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &blocked, &mask);
    struct watched w = {.caller_group = getpgrp(),
                        .caller_fd = fds[1],
                        .deadline_ms = deadline_ms,
                        .grace_ms = grace_ms,
                        .code = -1};
    *g = (struct guard){clock_interrupted() ? -1 : fork(), fds[0]};
    if (g->pid == 0) {
        close(fds[0]);
        become_guard(&w, argv, blocked, &mask);
    }
    int rc = g->pid > 0 ? 0
             : clock_interrupted()
                 ? err_set(info, ERR_STOPPED, "interrupted")
                 : err_set(info, ERR_IO, "cannot start a process: %s",
                           strerror(errno));
    guard_pid = g->pid;
    for (size_t i = 0; rc == 0 && i < N_CAUGHT; i++) {
        /* An ignored signal stays ignored, as nohup expects. */
        if (earlier_actions[i].sa_handler != SIG_IGN) {
            (void)sigaction(caught[i], &action, NULL);
        }
    }
    (void)sigprocmask(SIG_SETMASK, &mask, NULL);
    close(fds[1]);
    if (rc != 0) {
        close(fds[0]);
    }
    return rc;
}

void guard_set_deadline(const struct guard *g, int64_t deadline_ms)
{
    (void)send(g->fd, &deadline_ms, sizeof deadline_ms,
               MSG_NOSIGNAL | MSG_DONTWAIT);
}

bool guard_wait(const struct guard *g, int64_t until_ms)
{
    struct pollfd ready = {g->fd, POLLIN, 0};

    do {
        int64_t left_ms = until_ms - guard_now_ms();
        left_ms = left_ms < CLOCK_WAIT_MAX_MS ? left_ms : CLOCK_WAIT_MAX_MS;
        if (poll(&ready, 1, left_ms > 0 ? (int)left_ms : 0) > 0) {
            return true;
        }
    } while (guard_now_ms() < until_ms);
    return false;
}

enum guard_outcome guard_finish(struct guard *g, int *code)
{
    char outcome = GUARD_KILLED;
    int status = 0;

    /* Stop forwarding signals before waitpid, because the pid can be reused
     * after it. */
    for (size_t i = 0; i < N_CAUGHT; i++) {
        (void)sigaction(caught[i], &earlier_actions[i], NULL);
    }
    (void)recv(g->fd, &outcome, 1, MSG_DONTWAIT);
    while (waitpid(g->pid, &status, 0) < 0 && errno == EINTR) {
    }
    close(g->fd);
    *code = WEXITSTATUS(status);
    return WIFEXITED(status) ? (enum guard_outcome)outcome : GUARD_KILLED;
}
