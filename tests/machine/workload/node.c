/* The kinds node, node-unsynced and backup. With the last, the node's own files
 * are in memory. */
#include "tests/machine/workload/workload.h"

#include <fcntl.h>
#include <hiredis/hiredis.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PORT = 6379, COMPACT_OPS = 40, BACKUP_OPS = 120 };

static pid_t node;

static redisContext *dial(void)
{
    for (unsigned i = 0; i < 10000; i++) {
        redisContext *c = redisConnect("127.0.0.1", PORT);
        int status;

        if (c != NULL && c->err == 0) {
            return c;
        }
        redisFree(c);
        if (waitpid(node, &status, WNOHANG) == node) {
            die("the node has exited with status %#x", (unsigned)status);
        }
        usleep(30000);
    }
    die("the node does not listen");
}

static redisContext *start(const char *dir, const char *sync)
{
    node = fork();
    if (node == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        dup2(open(NODE_LOG, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600),
             STDERR_FILENO);
        execlp("concordkv", "concordkv", "--id", "1", "--data-dir", dir,
               "--segment-bytes", "1m", "--sync", sync, "--request-timeout-ms",
               "60000", "--bootstrap-wait-ms", "0", (char *)NULL);
        _exit(127);
    }
    if (node < 0) {
        die("cannot fork");
    }
    return dial();
}

static void stop(redisContext *c, int signal_number)
{
    kill(node, signal_number);
    waitpid(node, NULL, 0);
    redisFree(c);
}

static void flush(redisContext *c)
{
    for (int is_done = 0; !is_done;) {
        if (redisBufferWrite(c, &is_done) != REDIS_OK) {
            die("cannot send: %s", c->errstr);
        }
    }
}

/* The text of the next reply, valid until the next call; NULL: it has none. */
static const char *receive(redisContext *c)
{
    static redisReply *reply;

    freeReplyObject(reply);
    if (redisGetReply(c, (void **)&reply) != REDIS_OK) {
        die("no reply: %s", c->errstr);
    }
    if (reply->type == REDIS_REPLY_ERROR) {
        die("the node answers %s", reply->str);
    }
    return reply->str;
}

static void send_operations(redisContext *c, unsigned first, unsigned last)
{
    for (unsigned i = first; i <= last; i++) {
        const char *value = model_value(i);

        redisAppendCommand(c, value != NULL ? "SET %u %s" : "DEL %u",
                           model_key(i), value);
    }
    flush(c);
}

static void shell(const char *command)
{
    if (system(command) != 0) { /* NOLINT(cert-env33-c): a constant */
        die("this has failed: %s", command);
    }
}

static void write_backups(void)
{
    redisContext *c = start("/run/cuts/source", "always");

    for (unsigned last = BACKUP_OPS; last <= N_LIVES * LIFE_OPS;
         last += BACKUP_OPS) {
        send_operations(c, last - BACKUP_OPS + 1, last);
        for (unsigned i = 0; i < BACKUP_OPS; i++) {
            receive(c);
        }
        shell("concordctl backup /mnt/backup --keep 2 --quiet --timeout 120 "
              "--endpoints 127.0.0.1:6379 >/dev/null");
        mark("log", last);
    }
    stop(c, SIGTERM);
}

/* Snapshots are taken during the writes. A life ends with unanswered writes,
 * which the next life repeats. Returns the first of them. */
static unsigned live(const char *sync, unsigned life, unsigned first)
{
    redisContext *c = start("/mnt/data", sync), *side = dial();
    bool is_compacting = false;

    for (unsigned last;; first = last + 1) {
        uint64_t r = model_random(first);

        last = first + (r % 3 == 0 ? (unsigned)(r % 7) : 0);
        if (first / COMPACT_OPS != (last + 1) / COMPACT_OPS) {
            if (is_compacting) {
                receive(side);
            }
            redisAppendCommand(side, "CONCORDKV COMPACT");
            flush(side);
            is_compacting = true;
        }
        send_operations(c, first, last);
        if (first > life * LIFE_OPS) {
            usleep((unsigned)(r % 5000));
            stop(c, life % 3 != 0 ? SIGKILL : SIGTERM);
            redisFree(side);
            return first;
        }
        for (unsigned i = first; i <= last; i++) {
            receive(c);
        }
        mark("log", last);
    }
}

void node_write(const char *kind)
{
    if (strcmp(kind, "backup") == 0) {
        write_backups();
        return;
    }
    for (unsigned life = 1, first = 1; life <= N_LIVES; life++) {
        first = live(strcmp(kind, "node") == 0 ? "always" : "interval", life,
                     first);
    }
}

void node_check(const char *kind)
{
    bool is_backup = strcmp(kind, "backup") == 0;
    redisContext *c;

    if (is_backup) {
        shell("rm -rf /run/cuts/new && concordctl verify /mnt/backup "
              ">/dev/null && concordctl restore /mnt/backup --data-dir "
              "/run/cuts/new --cluster-name concordkv --initial-cluster "
              "1=127.0.0.1:7379 >/dev/null");
    }
    c = start(is_backup ? "/run/cuts/new" : "/mnt/data", "always");
    for (unsigned key = 0; key < N_KEYS; key++) {
        redisAppendCommand(c, "GET %u", key);
    }
    for (unsigned key = 0; key < N_KEYS; key++) {
        model_found(key, receive(c));
    }
    model_print_reach("log");
    redisAppendCommand(c, "SET after failure");
    redisAppendCommand(c, "CONCORDKV BACKUP CHECK");
    receive(c);
    receive(c);
    stop(c, SIGKILL);
}
