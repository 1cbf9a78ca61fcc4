#include "tests/sim/sim_daemon.h"

#include <assert.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "node/daemon/private.h"
#include "node/net/server_log.h"
#include "tests/sim/sim_node_private.h"

struct sim_daemon {
    struct daemon daemon;
    struct config config;
    struct replica_options options;
    struct cluster_member founders[CLUSTER_MEMBERS_MAX];
    struct node_io io; /* of the replica */
    jmp_buf exit;      /* for a fatal error of the daemon */
};

static struct sim_node *running;

void sim_daemon_select(struct sim_node *n)
{
    running = n;
    sim_disk_select(&n->disk);
}

static struct daemon *select_daemon(struct sim_node *n)
{
    sim_daemon_select(n);
    return &n->daemon->daemon;
}

/* ---- the environment of node/daemon ---- */

uint64_t daemon_now_ms(void)
{
    return sim_node_now_ms(running);
}

ssize_t sim_getrandom(void *out, size_t size, unsigned flags)
{
    (void)flags;
    sim_random_fill(&running->random, out, size);
    return (ssize_t)size;
}

int sim_getentropy(void *out, size_t size)
{
    sim_random_fill(&running->random, out, size);
    return 0;
}

void server_log_event(enum event_level level, const char *format, ...)
{
    char line[SERVER_LOG_LINE_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    running->daemon->io.event(running, level, line);
}

char *server_log_quote(char *out, size_t out_size, const char *text)
{
    snprintf(out, out_size, "\"%s\"", text);
    return out;
}

/* There is no status page. */
void daemon_summary_send(struct daemon *d)
{
    (void)d;
}

const char *daemon_unready(struct daemon *d)
{
    return d->standing.name;
}

/* The daemon relies on the end of the process, so this does not return. An
 * empty node with a full disk may exit. */
static void exit_process(void *ctx, const struct err_info *info)
{
    struct sim_node *n = ctx;

    if (info->code == ERR_NOSPACE) {
        sim_node_crash(n, false, info->message);
    } else {
        n->daemon->io.fatal(n, info);
    }
    n->up = true;
    n->opening = false;
    longjmp(n->daemon->exit, 1);
}

/* ---- start ---- */

static const char *no_environment(const char *name)
{
    (void)name;
    return NULL;
}

static void list_machines(unsigned first, unsigned last, char *out, size_t size)
{
    size_t used = 0;

    for (unsigned id = first; id <= last; id++) {
        used += (size_t)snprintf(out + used, size - used, "%s%u=n%u:1",
                                 id > first ? "," : "", id, id);
    }
}

static void load_config(struct sim_node *n, const char *data_dir)
{
    char id[16], address[16], initial[128], all[128], dir[32];
    char *argv[] = {"concordkv", "--id",
                    id,          "--data-dir",
                    dir,         "--advertise-peer",
                    address,     "--initial-cluster",
                    initial,     "--join",
                    all};
    int argc = (int)(sizeof argv / sizeof *argv) - (n->life.joins ? 0 : 2);
    struct err_info info;

    snprintf(id, sizeof id, "%u", n->id);
    snprintf(address, sizeof address, "n%u:1", n->id);
    snprintf(dir, sizeof dir, "%s", data_dir);
    list_machines(n->life.founders.first, n->life.founders.last, initial,
                  sizeof initial);
    list_machines(1, n->sim->options.n_nodes, all, sizeof all);
    if (config_load(&n->daemon->config, argc, argv, no_environment, &info) !=
        FLAG_RUN) {
        sim_fail(n->sim, "node %u refuses its options: %s", n->id,
                 info.message);
    }
}

/* Complete the options of the replica, and report its identity. */
static const struct replica_options *identify(struct sim_node *n)
{
    struct sim_daemon *s = n->daemon;
    const struct daemon *d = &s->daemon;
    struct replica_options *o = &s->options;

    o->id = d->self.id;
    o->data_dir = s->config.data_dir;
    memcpy(o->cluster_id, d->self.cluster_id, sizeof o->cluster_id);
    o->initial = s->founders;
    o->n_initial = data_dir_founders(&d->dir, d->config, s->founders);
    o->must_exist = !handshake_is_empty(&d->self) &&
                    (d->dir.identity.history.flags & IDENTITY_NEW_LOG) == 0;
    sim_lives_identified(n, &d->self);
    return o;
}

static int confirm_log(struct daemon *d, struct err_info *info)
{
    return (d->dir.identity.history.flags & IDENTITY_NEW_LOG) != 0
               ? data_dir_change_flags(&d->dir, d->config, 0, IDENTITY_NEW_LOG,
                                       info)
               : 0;
}

int sim_daemon_open(struct sim_node *n, struct replica_options *options,
                    const struct node_io *io,
                    const struct replica_events *events, struct err_info *info)
{
    struct daemon *d;
    int rc;

    n->daemon = calloc(1, sizeof *n->daemon);
    assert(n->daemon != NULL);
    n->daemon->options = *options;
    n->daemon->io = *io;
    n->transport = sim_transport_new(n);
    d = select_daemon(n);
    d->config = &n->daemon->config;
    d->io = *io;
    d->io.fatal = exit_process;
    d->service = n->service;
    d->transport = n->transport;
    d->self.run = io->random(n) | 1;
    load_config(n, options->data_dir);
    rc = data_dir_open(&d->dir, d->config, info);
    rc = rc == 0 ? daemon_standing_open(d, info) : rc;
    rc = rc == 0 ? daemon_joining_open(d, info) : rc;
    rc =
        rc == 0 ? replica_open(identify(n), io, events, &n->replica, info) : rc;
    d->replica = n->replica;
    d->listening_ms = daemon_now_ms();
    return rc == 0 ? confirm_log(d, info) : rc;
}

/* Without a log, the node counts as one that is starting. */
int daemon_enter_cluster(struct daemon *d, struct err_info *info)
{
    struct sim_node *n = running;
    const struct replica_options *options = identify(n);
    int rc;

    n->up = false;
    n->opening = true;
    rc = replica_enter_cluster(d->replica, options, info);
    rc = rc == 0 ? confirm_log(d, info) : rc;
    if (n->dying) {
        COVER(life_crash_in_entering);
    }
    n->up = rc == 0;
    n->opening = rc != 0;
    return rc;
}

void sim_daemon_close(struct sim_node *n)
{
    if (n->daemon != NULL) {
        data_dir_close(&n->daemon->daemon.dir);
    }
    free(n->daemon);
    free(n->transport);
    n->daemon = NULL;
    n->transport = NULL;
}

/* ---- running ---- */

static void run(struct sim_node *n, void (*step)(struct daemon *d))
{
    if (setjmp(n->daemon->exit) == 0) {
        step(select_daemon(n));
    }
}

void sim_daemon_tick(struct sim_node *n)
{
    sim_node_schedule(n, DAEMON_TICK_MS * UINT64_C(1000), SIM_NODE_TICK, 0);
    run(n, daemon_peers_sync);
}

void sim_daemon_flush(struct sim_node *n)
{
    const struct daemon *d = &n->daemon->daemon;

    if (d->peers_changed ||
        d->peers_version != replica_members_version(d->replica)) {
        run(n, daemon_peers_update);
    }
    if (sim_daemon_has_halted(n) && !n->life.is_stray) {
        sim_fail(n->sim, "node %u halts although it has the right data: %s",
                 n->id, d->halt);
    }
}

void sim_daemon_refused(struct sim_node *n, const struct transport_refused *r)
{
    daemon_refused(select_daemon(n), r);
}

bool sim_daemon_has_halted(const struct sim_node *n)
{
    return n->daemon != NULL && n->daemon->daemon.halt[0] != '\0';
}
