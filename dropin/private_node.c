#include "dropin/private_node.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/file.h"

enum { TEXT_BYTES = 64 };

/* Other variables could open a port, or name another password or cluster. */
static const char *const inherited[] = {"PATH",
                                        "CONCORDKV_CLUSTER_NAME",
                                        "CONCORDKV_FEATURE_LEVEL_MAX",
                                        "CONCORDKV_IO_URING",
                                        "CONCORDKV_MEMORY_MAX",
                                        "CONCORDKV_SEGMENT_BYTES"};
enum { N_INHERITED = sizeof inherited / sizeof *inherited };

/* Return a socket that keeps a port for the node, which can bind it too. */
static int reserve_port(char address[TEXT_BYTES])
{
    struct sockaddr_in a = {.sin_family = AF_INET,
                            .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof a;
    int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd >= 0 &&
        (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
         bind(fd, (struct sockaddr *)&a, size) != 0 ||
         getsockname(fd, (struct sockaddr *)&a, &size) != 0 ||
         snprintf(address, TEXT_BYTES, "127.0.0.1:%d", ntohs(a.sin_port)) <
             0)) {
        close(fd);
        return -1;
    }
    return fd;
}

/* Start a program from the folder of this one, or else from PATH. */
static pid_t start(const char *const *argv, const char *password)
{
    char *const *words = (char **)(uintptr_t)argv;
    char self[FILE_PATH_MAX], path[FILE_PATH_MAX];
    const char *values[N_INHERITED];
    pid_t parent = getpid(), pid = fork();

    if (pid != 0) {
        return pid;
    }
    for (size_t i = 0; i < N_INHERITED; i++) {
        values[i] = getenv(inherited[i]);
    }
    environ = NULL;
    bool ok = prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent &&
              setenv("CONCORDKV_PASSWORD", password, 1) == 0;
    for (size_t i = 0; i < N_INHERITED; i++) {
        ok &= values[i] == NULL || setenv(inherited[i], values[i], 1) == 0;
    }
    if (ok && realpath("/proc/self/exe", self) != NULL &&
        file_path(path, dirname(self), argv[0]) == 0) {
        execv(path, words);
    }
    if (ok) {
        execvp(argv[0], words);
    }
    fprintf(stderr, "cannot start %s: %s\n", argv[0], strerror(errno));
    _exit(127);
}

/* Wait until one of them exits, and stop the other. Returns the status of the
 * first failure; 0 only if concordctl and then the node have succeeded. */
static int await(pid_t node, pid_t ctl)
{
    int first = -1, second = -1;
    pid_t pid;

    do { /* process 1 also has the children of a shell that it replaced */
        pid = wait(&first);
    } while (pid > 0 && pid != node && pid != ctl);
    pid_t other = pid == ctl ? node : ctl;
    kill(other, pid == ctl && first == 0 ? SIGTERM : SIGKILL);
    waitpid(other, &second, 0);
    return first != 0 ? first : second;
}

int private_node_import(const char *data_dir, const char *path,
                        const char *const *options, struct err_info *info)
{
    char client[TEXT_BYTES], password[TEXT_BYTES];
    uint64_t random[2];
    /* The directory keeps the advertised address, so it is that of launch.c. */
    const char *node[] = {"concordkv",
                          "--id=1",
                          "--log-level=warn",
                          "--listen-peer=",
                          "--advertise-peer=127.0.0.1:7379",
                          "--data-dir",
                          data_dir,
                          "--listen-client",
                          client,
                          NULL};
    const char *ctl[] = {"concordctl",  "import",   path,
                         "--endpoints", client,     options[0],
                         options[1],    options[2], NULL};
    int port = reserve_port(client);
    pid_t node_pid = -1, ctl_pid = -1;

    (void)signal(SIGCHLD, SIG_DFL);
    if (port < 0 || getentropy(random, sizeof random) != 0 ||
        sprintf(password, "%016" PRIx64 "%016" PRIx64, random[0], random[1]) <
            0 ||

        (node_pid = start(node, password)) < 0 ||
        (ctl_pid = start(ctl, password)) < 0) {
        return err_set(info, ERR_IO, "cannot start the import of %s: %s", path,
                       strerror(errno));
    }
    int status = await(node_pid, ctl_pid);
    close(port);
    if (status != 0) {
        return err_set(info, ERR_IO,
                       "cannot import %s: %s; to start without its "
                       "data, rename it",
                       path,
                       WIFSIGNALED(status)
                           ? "the import was killed, perhaps for lack of memory"
                           : "correct the cause above, and start again");
    }
    /* The next start would warn that the random password is gone. */
    char protection[FILE_PATH_MAX];
    if (file_path(protection, data_dir, "protection") == 0) {
        (void)file_unlink(protection);
    }
    return 0;
}
