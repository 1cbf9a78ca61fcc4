/* The verbs on a local cluster except local up. The lock of its directory is
 * held while processes are found, started and signaled, but not during the wait
 * for a healthy cluster. With --output json each verb prints all nodes. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "cli/local/gateway.h"
#include "cli/local/nodes.h"
#include "cli/local/password.h"
#include "cli/output/clock.h"
#include "util/tree.h"

enum { PORT_WAIT_MS = 2000 };

/* Release the lock and print the nodes in JSON. */
static int finish(const struct invocation *in, struct local *l, int code)
{
    local_unlock(l);
    if (code == EXIT_CODE_OK && verb_wants_json(in)) {
        local_print_nodes(in, l);
    }
    return verb_finish(code);
}

static void print_done(const struct invocation *in, const char *done,
                       uint64_t node)
{
    if (!verb_wants_json(in)) {
        printf("%s node %" PRIu64 "\n", done, node);
        fflush(stdout);
    }
}

int verb_local_status(const struct invocation *in)
{
    static struct local l; /* large */
    int code = local_open(in, &l, false);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    local_print_nodes(in, &l);
    if (!verb_wants_json(in)) {
        printf("data and logs: %s/node-ID\n", l.dir);
    }
    return verb_finish(code);
}

static int stop_all(const struct invocation *in, const struct local *l)
{
    struct node_set running = local_running(l);
    int code = local_gateway_stop(in, l);
    return code == EXIT_CODE_OK ? local_stop(l, &running, verb_deadline_ms(in))
                                : code;
}

int verb_local_down(const struct invocation *in)
{
    static struct local l; /* large */
    int code = local_open(in, &l, true);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    code = stop_all(in, &l);
    if (code == EXIT_CODE_OK && !verb_wants_json(in)) {
        printf("all nodes are stopped; their data remain in %s\n", l.dir);
    }
    return finish(in, &l, code);
}

static int delete_tree(const char *path)
{
    return tree_delete(path, TREE_SKIP_MOUNTS) == 0 || errno == ENOENT
               ? EXIT_CODE_OK
               : verb_fail(EXIT_CODE_REFUSED, "cannot delete %s: %s", path,
                           strerror(errno));
}

int verb_local_delete(const struct invocation *in)
{
    /* With cluster.conf, an interrupted deletion can be repeated. */
    static const char *const names[] = {"password-file", "cluster.conf",
                                        "lock"};
    static struct local l; /* large */
    char path[LOCAL_PATH_MAX + 64];
    int code = local_open(in, &l, true);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    code = stop_all(in, &l);
    for (uint64_t node = l.config.gateway_port != 0 ? LOCAL_GATEWAY : 1;
         code == EXIT_CODE_OK && node <= l.config.n_nodes; node++) {
        code = delete_tree(local_path(&l, node, "", path));
    }
    for (size_t i = 0; code == EXIT_CODE_OK && i < sizeof names / sizeof *names;
         i++) {
        code = delete_tree(local_file(&l, names[i], path));
    }
    if (code == EXIT_CODE_OK) {
        (void)rmdir(l.dir); /* fails if it has other files */
        if (!verb_wants_json(in)) {
            printf("deleted the cluster in %s\n", l.dir);
        }
    }
    return finish(in, &l, code);
}

/* Send a signal to the node of the first argument. */
static int signal_node(const struct invocation *in, int number,
                       const char *done)
{
    static struct local l; /* large */
    uint64_t node = 0;
    int code = local_open(in, &l, true);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    code = local_choose_node(in, &l, &node);
    if (code == EXIT_CODE_OK) {
        code = local_signal(&l, node, number);
    }
    if (code == EXIT_CODE_OK) {
        print_done(in, done, node);
    }
    return finish(in, &l, code);
}

int verb_local_kill(const struct invocation *in)
{
    return signal_node(in, SIGKILL, "killed");
}

int verb_local_pause(const struct invocation *in)
{
    return signal_node(in, SIGSTOP, "paused");
}

int verb_local_resume(const struct invocation *in)
{
    static struct local l; /* large */
    struct process p;
    uint64_t n_resumed = 0;
    if (in->n_args > 0) {
        return signal_node(in, SIGCONT, "resumed");
    }
    int code = local_open(in, &l, true);
    for (uint64_t node = 1; code == EXIT_CODE_OK && node <= l.config.n_nodes;
         node++) {
        if (local_find(&l, node, &p, NULL) == 0 && process_is_paused(&p)) {
            code = local_signal(&l, node, SIGCONT);
            print_done(in, "resumed", node);
            n_resumed++;
        }
    }
    if (code == EXIT_CODE_OK && n_resumed == 0) {
        code = verb_fail(EXIT_CODE_NOT_FOUND, "no node is paused");
    }
    return finish(in, &l, code);
}

/* ---- restart --------------------------------------------------------------*/

/* Stop a node if it is running, and start it. */
static int restart_node(const struct invocation *in, const struct local *l,
                        uint64_t node)
{
    struct node_set one = {{0, 0}};
    struct err_info info;
    node_set_add(&one, node);
    int code = local_stop(l, &one, verb_deadline_ms(in));
    /* The kernel may close the sockets of a dead process with a delay. */
    int64_t deadline = clock_now_ms() + PORT_WAIT_MS;
    while (code == EXIT_CODE_OK && local_check_ports(l, node, &info) != 0) {
        if (clock_now_ms() >= deadline || clock_interrupted()) {
            code = verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
        }
        clock_pause(LOCAL_PROCESS_POLL_MS, deadline);
    }
    if (code == EXIT_CODE_OK && local_start(l, node, &info) != 0) {
        code = verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    if (code == EXIT_CODE_OK) {
        print_done(in, "restarted", node);
    }
    return code;
}

/* Restart one node and, if requested, wait for a healthy cluster. */
static int restart_and_wait(const struct invocation *in, struct local *l,
                            uint64_t node, bool wait)
{
    struct node_set one = {{0, 0}};
    struct err_info info;
    uint64_t leader_id;
    int code = restart_node(in, l, node);
    if (code != EXIT_CODE_OK || !wait || in->options.no_wait) {
        return code;
    }
    node_set_add(&one, node);
    local_unlock(l);
    code = local_wait_up(in, l, &one, &leader_id);
    if (code == EXIT_CODE_OK && local_lock(l, &info) != 0) {
        code = verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    return code;
}

/* Start the stopped nodes first: the cluster cannot be healthy without them.
 * Then restart the others one by one, so that the cluster remains available. */
static int restart_all(const struct invocation *in, struct local *l)
{
    struct node_set running = local_running(l);
    uint64_t n_stopped = 0;
    int code = EXIT_CODE_OK;
    for (uint64_t node = 1; node <= l->config.n_nodes; node++) {
        n_stopped += !node_set_has(&running, node);
    }
    for (int pass = 0; pass < 2; pass++) {
        for (uint64_t node = 1;
             code == EXIT_CODE_OK && node <= l->config.n_nodes; node++) {
            if (node_set_has(&running, node) == (pass == 1)) {
                n_stopped -= pass == 0;
                code = restart_and_wait(in, l, node, n_stopped == 0);
            }
        }
    }
    return code;
}

int verb_local_restart(const struct invocation *in)
{
    static struct local l; /* large */
    uint64_t node = 0;
    int code = local_open(in, &l, true);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    code = local_password_prepare(in, &l);
    if (code != EXIT_CODE_OK) {
        return finish(in, &l, code);
    }
    if (in->n_args == 0) {
        code = restart_all(in, &l);
    } else {
        code = local_choose_node(in, &l, &node);
        if (code == EXIT_CODE_OK) {
            code = restart_and_wait(in, &l, node, true);
        }
    }
    return finish(in, &l, code);
}
