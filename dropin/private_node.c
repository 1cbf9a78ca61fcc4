/* Imports an RDB file or AOF with two child programs: a temporary node on
 * loopback, and `concordctl import`; see private_node.h. */
#include "dropin/private_node.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dropin/child.h"
#include "util/file.h"

enum { TEXT_BYTES = 64, LINE_BYTES = 2048, POLL_MS = 20, REPLY_WAIT_S = 600 };

/* Other variables could open a port, or name another password or cluster. */
static const char *const inherited[] = {"PATH",
                                        "CONCORDCTL_LAUNCHER",
                                        "CONCORDKV_CLUSTER_NAME",
                                        "CONCORDKV_FEATURE_LEVEL_MAX",
                                        "CONCORDKV_IO_URING",
                                        "CONCORDKV_SEGMENT_BYTES"};
enum { N_INHERITED = sizeof inherited / sizeof *inherited };

struct run {
    char client[TEXT_BYTES], password[TEXT_BYTES];
    int port;        /* the socket that reserves it */
    int output[2];   /* a pipe for the stderr of both programs */
    pid_t node, ctl; /* 0: has exited */
    char line[LINE_BYTES];
    size_t line_size;
    bool was_full; /* the node has answered -OOM */
};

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

static int prepare_child(void *ctx)
{
    const struct run *r = ctx;
    const char *values[N_INHERITED];

    for (size_t i = 0; i < N_INHERITED; i++) {
        values[i] = getenv(inherited[i]);
    }
    environ = NULL;
    bool ok = setenv("CONCORDKV_PASSWORD", r->password, 1) == 0 &&
              dup2(r->output[1], STDERR_FILENO) >= 0;
    for (size_t i = 0; i < N_INHERITED; i++) {
        ok &= values[i] == NULL || setenv(inherited[i], values[i], 1) == 0;
    }
    return ok ? 0 : -1;
}

/* ---- the messages of the programs ---- */

/* Print a line of a child program. The user of the Docker image cannot give
 * these programs options, so cut the line at the first clause that names an
 * option. */
static void print_line(struct run *r)
{
    char *line = r->line, *option;

    line[r->line_size] = '\0';
    r->line_size = 0;
    r->was_full |= strstr(line, "OOM ") != NULL;
    if ((option = strstr(line, " --")) != NULL) {
        while (option > line && strchr(";,", *option) == NULL) {
            option--;
        }
        char *clause = memrchr(line, ';', (size_t)(option - line) + 1);
        *(clause != NULL ? clause : option) = '\0';
    }
    /* Omit the audit lines for the commands that `measure` sends. */
    if (line[0] != '\0' && strstr(line, " admin_command ") == NULL) {
        fprintf(stderr, "%s\n", line);
    }
}

static void relay(struct run *r, int timeout_ms)
{
    struct pollfd p = {r->output[0], POLLIN, 0};
    char chunk[LINE_BYTES];
    ssize_t n;

    for (; poll(&p, 1, timeout_ms) > 0 &&
           (n = read(p.fd, chunk, sizeof chunk)) > 0;
         timeout_ms = 0) {
        for (ssize_t i = 0; i < n; i++) {
            if (chunk[i] == '\n') {
                print_line(r);
            } else if (r->line_size < LINE_BYTES - 1) {
                r->line[r->line_size++] = chunk[i];
            }
        }
    }
}

/* Wait until one of the programs exits, and return its status. */
static int await(struct run *r)
{
    for (;;) {
        int status = -1;
        /* Process 1 also has the children of a shell that it replaced. */
        pid_t pid = waitpid(-1, &status, WNOHANG);

        relay(r, pid == 0 ? POLL_MS : 0);
        if (pid < 0 || (pid > 0 && (pid == r->node || pid == r->ctl))) {
            r->node = pid < 0 || pid == r->node ? 0 : r->node;
            r->ctl = pid < 0 || pid == r->ctl ? 0 : r->ctl;
            return status;
        }
    }
}

static int stop(struct run *r, pid_t pid, int signal_number)
{
    return pid > 0 && kill(pid, signal_number) == 0 ? await(r) : -1;
}

/* ---- memory and disk ---- */

struct memory {
    uint64_t data, max; /* in bytes */
};

/* Give the node the limit with which it will serve, and read its numbers. Only
 * a snapshot shows how well the data compress. If it fails, the node reports an
 * upper bound. */
static bool measure(const struct run *r, struct private_import *p,
                    const char *maxmemory, struct memory *out)
{
    struct timeval wait = {REPLY_WAIT_S, 0};
    struct sockaddr_in a;
    socklen_t size = sizeof a;
    char line[LINE_BYTES];
    int n_found = 0, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    FILE *replies = fd >= 0 ? fdopen(fd, "r") : NULL;

    if (replies == NULL) {
        return false;
    }
    if (getsockname(r->port, (struct sockaddr *)&a, &size) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) == 0 &&
        connect(fd, (struct sockaddr *)&a, size) == 0 &&
        dprintf(fd,
                "AUTH %s\r\n%sCONFIG SET memory-max \"%.60s\"\r\n"
                "INFO memory\r\nINFO persistence\r\nQUIT\r\n",
                r->password, p->is_restore ? "CONCORDKV COMPACT\r\n" : "",
                maxmemory) > 0) {
        while (fgets(line, sizeof line, replies) != NULL) {
            n_found +=
                sscanf(line, "used_memory_dataset:%" SCNu64, &out->data) == 1 ||
                sscanf(line, "maxmemory:%" SCNu64, &out->max) == 1 ||
                sscanf(line, "compaction_reserve_bytes:%" SCNu64,
                       &p->base_bytes) == 1;
        }
    }
    (void)fclose(replies);
    return n_found == 3;
}

static uint64_t mib(uint64_t bytes)
{
    return (bytes + (1 << 20) - 1) >> 20;
}

/* Redis packs small collections, so its data may not fit into its own limit. */
static int check_memory(const struct run *r, struct private_import *p,
                        struct err_info *info)
{
    const char *variable = getenv("CONCORDKV_MEMORY_MAX");
    const char *given = p->maxmemory != NULL && strcmp(p->maxmemory, "0") != 0
                            ? p->maxmemory
                        : variable != NULL && variable[0] != '\0' ? variable
                                                                  : "0";
    struct memory m = {0, 0};

    if (!measure(r, p, given, &m)) {
        return err_set(info, ERR_IO,
                       "cannot import %s: the node has stopped answering; "
                       "start again",
                       p->path);
    }
    if (m.data < m.max - m.max / 10) {
        return 0;
    }
    err_set(info, ERR_NOMEM,
            "the data of %s take %" PRIu64 " MiB here, and writes get -OOM "
            "above %" PRIu64 " MiB: set %smaxmemory %" PRIu64 "mb or more, and "
            "give the container at least %" PRIu64 " MiB",
            p->path, mib(m.data), mib(m.max), p->is_restore ? "--" : "",
            mib(m.data / 4 * 5), mib(m.data * 2) + 16);
    if (m.data < m.max) {
        fprintf(stderr, "concordkv-dropin: warning: %s\n", info->message);
        return 0;
    }
    return ERR_NOMEM;
}

/* ---- the import ---- */

static bool start(struct run *r, const struct private_import *p)
{
    uint64_t random[2];
    /* The directory keeps the advertised address, so it is that of launch.c.
     * Only the memory of the container limits the data, so that check_memory
     * can say how much they need. */
    const char *node[] = {"concordkv",
                          "--id=1",
                          "--log-level=warn",
                          "--listen-peer=",
                          "--advertise-peer=127.0.0.1:7379",
                          "--memory-max=1024g",
                          "--data-dir",
                          p->data_dir,
                          "--listen-client",
                          r->client,
                          NULL};
    const char *ctl[] = {"concordctl",
                         "import",
                         p->path,
                         "--endpoints",
                         r->client,
                         "--strict",
                         p->is_aof ? "--format=aof" : "--format=rdb",
                         p->may_be_truncated ? "--whole-aof=no" : "--whole-aof",
                         NULL};

    return (r->port = reserve_port(r->client)) >= 0 &&
           pipe2(r->output, O_CLOEXEC) == 0 &&
           getentropy(random, sizeof random) == 0 &&
           sprintf(r->password, "%016" PRIx64 "%016" PRIx64, random[0],
                   random[1]) > 0 &&
           (r->node = child_start(node, prepare_child, r)) > 0 &&
           (r->ctl = child_start(ctl, prepare_child, r)) > 0;
}

static int fail(const struct run *r, const struct private_import *p, int status,
                struct err_info *info)
{
    const char *remedy =
        r->was_full ? "its data do not fit; give the container more memory"
        : WIFSIGNALED(status)
            ? "the import was killed; give the container more memory"
        : p->is_aof && !p->may_be_truncated
            ? "correct the cause above, or set aof-load-truncated yes for an "
              "end that is cut off"
        : p->is_restore ? "correct the cause above"
                        : "correct the cause above, and start again";

    return err_set(
        info, r->was_full ? ERR_NOMEM : ERR_IO, "cannot import %s: %s; %s",
        p->path, remedy,
        p->is_restore ? "the data are unchanged"
                      : "to start without its data, move it out of the volume");
}

int private_node_import(struct private_import *p, struct err_info *info)
{
    struct run r = {.port = -1, .output = {-1, -1}};
    char protection[FILE_PATH_MAX];
    int rc, status;

    if (!start(&r, p)) {
        rc = err_set(info, ERR_IO, "cannot start the import of %s: %s", p->path,
                     strerror(errno));
    } else if ((status = await(&r)) != 0 || r.node == 0) {
        rc = fail(&r, p, status, info);
    } else if ((rc = check_memory(&r, p, info)) == 0 &&
               (status = stop(&r, r.node, SIGTERM)) != 0) {
        rc = fail(&r, p, status, info);
    }
    (void)stop(&r, r.ctl, SIGKILL);
    (void)stop(&r, r.node, SIGKILL);
    close(r.port);
    close(r.output[0]);
    close(r.output[1]);
    /* The next start would warn that the random password is gone. */
    if (rc == 0 && file_path(protection, p->data_dir, "protection") == 0) {
        (void)file_unlink(protection);
    }
    return rc;
}
