/* See driver.h. */
#include "bench/cluster/driver.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/cluster/loop.h"
#include "bench/cluster/paths.h"

#define ENTERED "BENCH_ENTERED"

extern char **environ;

static char path[4096], command[128], output[4096];
static size_t n_output;
static int pipe_fd = -1;
static bool is_up;

/* The driver's process. A thread starts it and waits for it, because each takes
 * milliseconds that would count as an outage. */
static struct {
    pthread_t thread;
    char *args[5], node[16];
    int output_fd;
    int error, status;
} child;

void driver_open(const char *name)
{
    if (strchr(name, '/') != NULL) {
        (void)snprintf(path, sizeof path, "%s", name);
    } else {
        (void)snprintf(path, sizeof path, "%s/%s.sh", paths_drivers(), name);
    }
    if (access(path, X_OK) != 0) {
        die("%s: %s; --cluster takes local, compose, or the path of a driver",
            path, strerror(errno));
    }
}

void driver_enter(char **argv)
{
    char *args[256] = {path, (char *)(uintptr_t)"enter"};
    size_t n = 2;
    if (getenv(ENTERED) != NULL) {
        return;
    }
    setenv(ENTERED, "yes", 1);
    while (*argv != NULL && n < 255) {
        args[n++] = *argv++;
    }
    if (*argv != NULL) {
        die("more than 250 arguments; use --fault NAME:COUNT");
    }
    execv(path, args);
    die("cannot run %s: %s", path, strerror(errno));
}

static void take_output(struct watch *w, uint32_t events)
{
    char rest[256];
    bool is_full = n_output == sizeof output - 1;
    ssize_t n = is_full ? read(pipe_fd, rest, sizeof rest)
                        : read(pipe_fd, output + n_output,
                               sizeof output - 1 - n_output);
    (void)w;
    (void)events;
    if (n > 0) {
        n_output += is_full ? 0 : (size_t)n;
    } else if (n == 0 || errno != EINTR) {
        close(pipe_fd); /* the driver has exited */
        pipe_fd = -1;
        pthread_join(child.thread, NULL);
    }
}

static void *run_child(void *unused)
{
    posix_spawn_file_actions_t actions;
    pid_t pid;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, child.output_fd, 1);
    child.error = posix_spawn(&pid, path, &actions, NULL, child.args, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (child.error == 0 && waitpid(pid, &child.status, 0) != pid) {
        child.error = errno;
    }
    close(child.output_fd);
    return unused;
}

void driver_start(const char *verb, const char *fault, unsigned node)
{
    static struct watch watch = {take_output};
    int fds[2], rc;
    (void)snprintf(child.node, sizeof child.node, "%u", node);
    if (fault != NULL) {
        (void)snprintf(command, sizeof command, "%s %s %u", verb, fault, node);
    } else {
        (void)snprintf(command, sizeof command, "%s", verb);
    }
    if (pipe2(fds, O_CLOEXEC) != 0) {
        die("cannot create a pipe: %s", strerror(errno));
    }
    child.args[0] = path;
    child.args[1] = (char *)(uintptr_t)verb;
    child.args[2] = (char *)(uintptr_t)fault;
    child.args[3] = child.node;
    child.output_fd = fds[1];
    rc = pthread_create(&child.thread, NULL, run_child, NULL);
    if (rc != 0) {
        die("cannot start a thread: %s", strerror(rc));
    }
    pipe_fd = fds[0];
    n_output = 0;
    loop_add(pipe_fd, EPOLLIN, &watch);
}

bool driver_is_done(void)
{
    return pipe_fd < 0;
}

static void wait_for_child(void)
{
    while (!driver_is_done()) {
        take_output(NULL, 0);
    }
}

const char *driver_wait(void)
{
    wait_for_child();
    if (child.error != 0) {
        die("cannot run %s: %s", path, strerror(child.error));
    }
    if (child.status != 0) {
        die("%s %s failed", path, command);
    }
    output[n_output] = '\0';
    output[strcspn(output, "\n")] = '\0';
    return output;
}

void driver_down(void)
{
    if (is_up) {
        is_up = false;
        wait_for_child();
        driver_start("down", NULL, 0);
        driver_wait();
    }
}

const char *driver_up(void)
{
    atexit(driver_down); /* if the run ends early */
    is_up = true;
    driver_start("up", NULL, 0);
    return driver_wait();
}
