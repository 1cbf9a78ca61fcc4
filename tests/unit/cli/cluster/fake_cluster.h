/* Three fake nodes inside the test, for the client and the import. conn_open of
 * this file replaces cli/cluster/conn_open.c: it returns one end of a socket
 * pair. The nodes serve the other end whenever the client calls poll.
 *
 * The clock is simulated, so each run is the same: a poll takes FAKE_POLL_US,
 * and its whole timeout if nothing is ready. unit.cmake wraps both calls.
 *
 * The nodes share one store, as if replication were instant. Commands other
 * than INFO are counted over all nodes; a fault occurs once, at such a count.
 * A transaction counts as one, its EXEC.
 * Include it in one file of a program only. */
#ifndef TESTS_UNIT_CLI_CLUSTER_FAKE_CLUSTER_H
#define TESTS_UNIT_CLI_CLUSTER_FAKE_CLUSTER_H

#include <assert.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "cli/cluster/conn.h"
#include "util/array.h"

enum {
    FAKE_NODES = 3,
    FAKE_PORT = 7001,
    FAKE_KEYS = 20000, /* keys are "k0" .. */
    FAKE_FAULTS_MAX = 64,
    FAKE_REPLY_MAX = 16384,
    FAKE_TOKENS_MAX = 128,
    FAKE_CONNS_MAX = 4096,
    FAKE_POLL_US = 1500
};

enum fake_fault {
    FAKE_NO_FAULT,
    FAKE_DIE_BEFORE,      /* SIGKILL: the command is not executed */
    FAKE_DIE_AFTER,       /* executed, but no reply */
    FAKE_DIE_IN_REPLY,    /* executed, half a reply */
    FAKE_HANG,            /* no more replies from this node; another leads */
    FAKE_UNKNOWN_LOST,    /* -UNKNOWN, not executed */
    FAKE_UNKNOWN_APPLIED, /* -UNKNOWN, executed */
    FAKE_CLUSTERDOWN,
    FAKE_NOSPACE,
    FAKE_REFUSE,
    FAKE_NO_ONCE, /* the server lacks ONCE */
    FAKE_GARBAGE,
    FAKE_INTERRUPT /* Ctrl-C for the whole process */
};

struct fake_conn {
    int node;
    int fd; /* -1: closed */
    redisReader *reader;
    char *out; /* replies that are not sent yet */
    size_t out_size, out_capacity;
    redisReply **queue; /* from MULTI on */
    size_t n_queued, queue_capacity;
};

struct fake_cluster {
    int64_t elapsed_us;
    int64_t silent_until_us; /* requests wait for this value of elapsed_us */
    bool down[FAKE_NODES];
    bool hung[FAKE_NODES];
    int leader;          /* index, -1: none */
    int leaderless_asks; /* number of INFO replies until one is elected */
    uint64_t term;
    char values[FAKE_KEYS][24]; /* "": no such key */
    int64_t number;             /* what INCRBY adds to */
    int selected;               /* by the last SELECT */
    bool knows_expiry;          /* PEXPIRETIME is known */
    bool denies_mset;
    enum fake_fault lasting_fault; /* of each command without another */
    const char *once_error;        /* the reply to each ONCE; NULL: it works */
    struct {
        char text[40];
        long long keep_ms;
        char reply[FAKE_REPLY_MAX / 8];
    } tokens[FAKE_TOKENS_MAX];
    size_t n_tokens;
    /* Returns the reply to a command, or NULL for the usual one. May be NULL.
     */
    const char *(*answer)(const redisReply *command);
    uint64_t n_sets, n_msets; /* that were executed; n_sets counts keys */
    const struct fake_conn *serving;
    uint64_t n_lost_cursors;
    uint64_t n_commands;
    int n_uncommitted; /* entries */
    uint64_t n_infos;
    struct {
        uint64_t at;
        enum fake_fault fault;
    } faults[FAKE_FAULTS_MAX];
    size_t n_faults;
    struct fake_conn conns[FAKE_CONNS_MAX];
    size_t n_conns;
};

static struct fake_cluster fake;

static void fake_init(void)
{
    memset(&fake, 0, sizeof(fake));
    fake.leader = 1;
    fake.term = 1;
}

static void fake_clear_queue(struct fake_conn *conn)
{
    while (conn->n_queued > 0) {
        freeReplyObject(conn->queue[--conn->n_queued]);
    }
}

static void fake_disconnect(struct fake_conn *conn)
{
    if (conn->fd >= 0) {
        close(conn->fd);
        conn->fd = -1;
        redisReaderFree(conn->reader);
        free(conn->out);
        fake_clear_queue(conn);
        free(conn->queue);
    }
}

static void fake_close(void)
{
    for (size_t i = 0; i < fake.n_conns; i++) {
        fake_disconnect(&fake.conns[i]);
    }
}

static void fake_add_fault(uint64_t at, enum fake_fault fault)
{
    assert(fake.n_faults < FAKE_FAULTS_MAX);
    fake.faults[fake.n_faults].at = at;
    fake.faults[fake.n_faults++].fault = fault;
}

static struct endpoint_list fake_endpoints(void)
{
    struct endpoint_list list;
    endpoint_list_parse(&list, "node:7001,node:7002,node:7003", NULL);
    return list;
}

/* Another node becomes leader after a few INFO requests. */
static void fake_depose(int node)
{
    fake.leader = -1;
    fake.leaderless_asks = 5;
    fake.term++;
    (void)node;
}

static void fake_elect(void)
{
    if (fake.leader >= 0 || --fake.leaderless_asks > 0) {
        return;
    }
    for (int i = 0; i < FAKE_NODES && fake.leader < 0; i++) {
        int node = (int)(fake.term + (uint64_t)i) % FAKE_NODES;
        if (!fake.down[node] && !fake.hung[node]) {
            fake.leader = node;
        }
    }
}

static void fake_kill(int node)
{
    fake.down[node] = true;
    fake_depose(node);
}

static int fake_info(int node, char *out, size_t size)
{
    char body[400];
    char address[40] = "";
    fake.n_infos++;
    fake_elect();
    if (fake.leader >= 0) {
        snprintf(address, sizeof(address), "node:%d", FAKE_PORT + fake.leader);
    }
    int n = snprintf(
        body, sizeof(body),
        "# Replication\r\nnode_id:%d\r\nraft_role:%s\r\n"
        "raft_leader_id:%d\r\nraft_leader_address:%s\r\n"
        "raft_term:%d\r\nraft_commit_index:%d\r\n"
        "raft_applied_index:%d\r\nraft_last_index:%d\r\n"
        "raft_voter0:id=1\r\nraft_voter1:id=2\r\nraft_voter2:id=3\r\n",
        node + 1, node == fake.leader ? "leader" : "follower", fake.leader + 1,
        address, (int)fake.term, (int)fake.n_commands, (int)fake.n_commands,
        (int)fake.n_commands + fake.n_uncommitted);
    return snprintf(out, size, "$%d\r\n%s\r\n", n, body);
}

/* SCAN cursor COUNT n [AFTER key]: keys in the order of their numbers. As with
 * a real node, only the node that returned a cursor accepts it. */
static int fake_scan(int node, const redisReply *command, char *out,
                     size_t size)
{
    enum { CURSOR_OF_NODE = 1000000 };
    char keys[FAKE_REPLY_MAX / 2];
    int cursor = atoi(command->element[1]->str);
    int count = atoi(command->element[3]->str);
    int at = cursor % CURSOR_OF_NODE;
    int n = 0;
    int used = 0;
    if (cursor != 0 && cursor / CURSOR_OF_NODE != node + 1) {
        fake.n_lost_cursors++;
        return snprintf(out, size, "-ERR unknown cursor: of another node\r\n");
    }
    if (command->elements > 5) {
        at = atoi(command->element[5]->str + 1) + 1;
    }
    for (; at < FAKE_KEYS && n < count && used < (int)sizeof(keys) - 40; at++) {
        if (fake.values[at][0] != '\0') {
            char key[24];
            int key_size = snprintf(key, sizeof(key), "k%d", at);
            used += snprintf(keys + used, sizeof(keys) - (size_t)used,
                             "$%d\r\n%s\r\n", key_size, key);
            n++;
        }
    }
    char next[24];
    int next_size =
        snprintf(next, sizeof(next), "%d",
                 at < FAKE_KEYS ? (node + 1) * CURSOR_OF_NODE + at : 0);
    return snprintf(out, size, "*2\r\n$%d\r\n%s\r\n*%d\r\n%.*s", next_size,
                    next, n, used, keys);
}

static int fake_dbsize(char *out, size_t size)
{
    int n = 0;
    for (int i = 0; i < FAKE_KEYS; i++) {
        n += fake.values[i][0] != '\0';
    }
    return snprintf(out, size, ":%d\r\n", n);
}

static int fake_run(int node, const redisReply *command, char *out, size_t size)
{
    const char *name = command->element[0]->str;
    if (strcmp(name, "DBSIZE") == 0) {
        return fake_dbsize(out, size);
    }
    if (strcmp(name, "SCAN") == 0) {
        return fake_scan(node, command, out, size);
    }
    const char *key = command->element[1]->str;
    if (strcmp(name, "SELECT") == 0) {
        fake.selected = atoi(key);
        return snprintf(out, size,
                        fake.selected < 16
                            ? "+OK\r\n"
                            : "-ERR DB index is out of range\r\n");
    }
    int at = atoi(key + 1);
    assert(at >= 0 && at < FAKE_KEYS);
    if (strcmp(name, "SET") == 0 || strcmp(name, "MSET") == 0) {
        fake.n_msets += name[0] == 'M';
        for (size_t i = 1; i < (name[0] == 'M' ? command->elements : 2);
             i += 2) {
            fake.n_sets++;
            snprintf(fake.values[atoi(command->element[i]->str + 1)],
                     sizeof(fake.values[0]), "%s",
                     command->element[i + 1]->str);
        }
        return snprintf(out, size, "+OK\r\n");
    }
    if (strcmp(name, "GET") == 0) {
        return fake.values[at][0] == '\0'
                   ? snprintf(out, size, "$-1\r\n")
                   : snprintf(out, size, "$%zu\r\n%s\r\n",
                              strlen(fake.values[at]), fake.values[at]);
    }
    if (strcmp(name, "INCRBY") == 0) {
        fake.number += atoi(command->element[2]->str);
        return snprintf(out, size, ":%d\r\n", (int)fake.number);
    }
    if (strcmp(name, fake.knows_expiry ? "PEXPIRETIME" : "PTTL") == 0) {
        /* Every third key has a TTL. */
        return snprintf(out, size, ":%d\r\n", at % 3 == 0 ? 1000 + at : -1);
    }
    return snprintf(out, size, "-ERR unknown command\r\n");
}

/* Execute a command and write the reply to out. A transaction must begin with
 * ONCE token PX ms. */
static int fake_apply(int node, const redisReply *command, char *out,
                      size_t size)
{
    const struct fake_conn *conn = fake.serving;
    const redisReply *once = conn->n_queued > 0 ? conn->queue[1] : command;
    size_t at = 0;
    int n;
    if (strcmp(once->element[0]->str, "ONCE") != 0) {
        return fake_run(node, command, out, size);
    }
    if (fake.once_error != NULL) {
        return snprintf(out, size, "-%s\r\n", fake.once_error);
    }
    for (; at < fake.n_tokens; at++) {
        if (strcmp(fake.tokens[at].text, once->element[1]->str) == 0) {
            return snprintf(out, size, "%s", fake.tokens[at].reply);
        }
    }
    if (fake.denies_mset && conn->n_queued > 2 &&
        strcmp(conn->queue[2]->element[0]->str, "MSET") == 0) {
        return snprintf(out, size, "-NOPERM this user may not run 'mset'\r\n");
    }
    if (conn->n_queued == 0) {
        redisReply inner = {.elements = once->elements - 4,
                            .element = once->element + 4};
        n = fake_run(node, &inner, out, size);
    } else {
        n = snprintf(out, size, "*%zu\r\n+OK\r\n", conn->n_queued - 1);
    }
    for (size_t i = 2; i < conn->n_queued; i++) {
        n += fake_run(node, conn->queue[i], out + n, size - (size_t)n);
    }
    assert(at < FAKE_TOKENS_MAX && (size_t)n < sizeof(fake.tokens[at].reply));
    snprintf(fake.tokens[at].text, sizeof(fake.tokens[at].text), "%s",
             once->element[1]->str);
    fake.tokens[at].keep_ms = atoll(once->element[3]->str);
    memcpy(fake.tokens[at].reply, out, (size_t)n);
    fake.n_tokens++;
    return n;
}

static enum fake_fault fake_take_fault(void)
{
    for (size_t i = 0; i < fake.n_faults; i++) {
        if (fake.faults[i].at == fake.n_commands) {
            return fake.faults[i].fault;
        }
    }
    return fake.lasting_fault;
}

/* The reply's size in out; 0: none. */
static int fake_command(int node, const redisReply *command, char *out,
                        size_t size)
{
    int n = 0;
    if (fake.leader < 0) {
        return snprintf(out, size, "-CLUSTERDOWN no leader\r\n");
    }
    fake.n_commands++;
    switch (fake_take_fault()) {
    case FAKE_NO_FAULT:
        n = fake_apply(node, command, out, size);
        break;
    case FAKE_DIE_AFTER:
        fake_apply(node, command, out, size);
        fake_kill(node);
        break;
    case FAKE_DIE_BEFORE:
        fake_kill(node);
        break;
    case FAKE_DIE_IN_REPLY:
        fake_apply(node, command, out, size);
        n = snprintf(out, size, "+O");
        fake_kill(node);
        break;
    case FAKE_HANG:
        fake.hung[node] = true;
        fake_depose(node);
        break;
    case FAKE_UNKNOWN_APPLIED:
        fake_apply(node, command, out, size);
        n = snprintf(out, size, "-UNKNOWN it may have happened\r\n");
        break;
    case FAKE_UNKNOWN_LOST:
        n = snprintf(out, size, "-UNKNOWN it may have happened\r\n");
        break;
    case FAKE_CLUSTERDOWN:
        n = snprintf(out, size, "-CLUSTERDOWN no leader\r\n");
        break;
    case FAKE_NOSPACE:
        n = snprintf(out, size, "-NOSPACE the disk is full\r\n");
        break;
    case FAKE_REFUSE:
        n = snprintf(out, size, "-ERR value too large\r\n");
        break;
    case FAKE_NO_ONCE:
        n = snprintf(out, size, "-ERR unknown command 'ONCE'\r\n");
        break;
    case FAKE_GARBAGE:
        n = snprintf(out, size, "nonsense\r\n");
        break;
    case FAKE_INTERRUPT:
        n = fake_apply(node, command, out, size);
        kill(getpid(), SIGINT);
        break;
    }
    return n;
}

/* Takes ownership of the command. */
static void fake_serve_one(struct fake_conn *conn, redisReply *command)
{
    const char *name = command->element[0]->str;
    int rc = array_reserve(&conn->out, &conn->out_capacity,
                           conn->out_size + FAKE_REPLY_MAX, 1);
    assert(rc == 0);
    char *out = conn->out + conn->out_size;
    bool serves = !fake.down[conn->node] && !fake.hung[conn->node];
    const char *answer = fake.answer != NULL ? fake.answer(command) : NULL;
    fake.serving = conn;
    if (answer != NULL) {
        conn->out_size += (size_t)snprintf(out, FAKE_REPLY_MAX, "%s", answer);
        serves = false;
    }
    if (serves && strcmp(name, "EXEC") != 0 &&
        (conn->n_queued > 0 || strcmp(name, "MULTI") == 0)) {
        rc = array_reserve(&conn->queue, &conn->queue_capacity,
                           conn->n_queued + 1, sizeof(redisReply *));
        assert(rc == 0);
        conn->queue[conn->n_queued++] = command;
        conn->out_size += (size_t)snprintf(out, FAKE_REPLY_MAX, "+QUEUED\r\n");
        return;
    }
    if (serves) {
        conn->out_size +=
            (size_t)(strcmp(name, "INFO") == 0
                         ? fake_info(conn->node, out, FAKE_REPLY_MAX)
                         : fake_command(conn->node, command, out,
                                        FAKE_REPLY_MAX));
    }
    fake_clear_queue(conn);
    freeReplyObject(command);
}

/* Answer the commands that have arrived. */
static void fake_serve(struct fake_conn *conn)
{
    char in[16384];
    void *command = NULL;
    ssize_t n_read;
    while ((n_read = read(conn->fd, in, sizeof(in))) > 0) {
        redisReaderFeed(conn->reader, in, (size_t)n_read);
    }
    while (redisReaderGetReply(conn->reader, &command) == REDIS_OK &&
           command != NULL) {
        fake_serve_one(conn, command);
    }
    ssize_t n_sent = conn->out_size == 0 ? 0
                                         : send(conn->fd, conn->out,
                                                conn->out_size, MSG_NOSIGNAL);
    if (n_sent > 0) {
        conn->out_size -= (size_t)n_sent;
        memmove(conn->out, conn->out + n_sent, conn->out_size);
    }
    if (n_read == 0 || fake.down[conn->node]) {
        fake_disconnect(conn);
    }
}

int __real_poll(struct pollfd *fds, nfds_t n, int timeout_ms);
int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout_ms);
int __wrap___poll_chk(struct pollfd *fds, nfds_t n, int timeout_ms,
                      size_t size);
int __wrap_clock_gettime(clockid_t id, struct timespec *now);

int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout_ms)
{
    for (size_t i = 0; i < fake.n_conns; i++) {
        if (fake.conns[i].fd >= 0 && fake.elapsed_us >= fake.silent_until_us) {
            fake_serve(&fake.conns[i]);
        }
    }
    int n_ready = __real_poll(fds, n, 0);
    fake.elapsed_us += FAKE_POLL_US + (n_ready == 0 ? timeout_ms * 1000 : 0);
    return n_ready;
}

/* What poll becomes with _FORTIFY_SOURCE. */
int __wrap___poll_chk(struct pollfd *fds, nfds_t n, int timeout_ms, size_t size)
{
    (void)size;
    return __wrap_poll(fds, n, timeout_ms);
}

int __wrap_clock_gettime(clockid_t id, struct timespec *now)
{
    (void)id;
    now->tv_sec = 1000 + fake.elapsed_us / 1000000;
    now->tv_nsec = fake.elapsed_us % 1000000 * 1000;
    return 0;
}

int conn_open(struct conn *c, const struct endpoint *peer, int64_t deadline_ms,
              struct err_info *info)
{
    int fds[2];
    int node = peer->port - FAKE_PORT;
    (void)deadline_ms;
    assert(node >= 0 && node < FAKE_NODES);
    *c = (struct conn){.peer = *peer};
    if (fake.down[node]) {
        return conn_fail(c, ERR_IO, "cannot connect to", "refused", info);
    }
    assert(fake.n_conns < FAKE_CONNS_MAX);
    int rc =
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds);
    assert(rc == 0);
    fake.conns[fake.n_conns++] = (struct fake_conn){
        .node = node, .fd = fds[1], .reader = redisReaderCreate()};
    c->redis = redisConnectFd(fds[0]);
    c->redis->flags &= ~REDIS_BLOCK;
    return 0;
}

#endif
