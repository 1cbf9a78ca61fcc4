/* Commands about the process: INFO, CONFIG, CLUSTER, ROLE, SENTINEL,
 * LASTSAVE, SHUTDOWN and CONCORDKV MEMBER FIND. */
#include "node/daemon/private.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/command/notify.h"
#include "node/report/sentinel.h"
#include "node/config/command.h"
#include "node/config/layers.h"
#include "node/daemon/file_system.h"
#include "node/net/memory_limit.h"
#include "node/net/server_log.h"
#include "node/report/info.h"
#include "node/resp/resp.h"
#include "util/file.h"
#include "util/memory.h"
#include "util/slab.h"

#if defined(__SANITIZE_ADDRESS__)
#define DAEMON_BUILD "address"
#elif defined(__SANITIZE_THREAD__)
#define DAEMON_BUILD "thread"
#elif defined(CONCORDKV_DEBUG)
#define DAEMON_BUILD "debug"
#else
#define DAEMON_BUILD "release"
#endif

static uint64_t time_us(const struct timeval *t)
{
    return (uint64_t)t->tv_sec * 1000000 + (uint64_t)t->tv_usec;
}

/* Renewing the statistics takes the locks of the allocator, and clients may
 * send INFO often. */
static uint64_t allocated_bytes(struct daemon *d)
{
    uint64_t epoch = 1;
    size_t bytes = 0, size = sizeof bytes;

    if (mallctl != NULL && daemon_now_ms() >= d->allocated_due_ms &&
        mallctl("epoch", NULL, NULL, &epoch, sizeof epoch) == 0 &&
        mallctl("stats.allocated", &bytes, &size, NULL, 0) == 0) {
        struct slab_stats heap = slab_get_stats();

        d->allocated_bytes = bytes + memory_mapped_bytes() +
                             (heap.uses_malloc ? 0 : heap.object_bytes);
        d->allocated_due_ms = daemon_now_ms() + DAEMON_TICK_MS;
    }
    return d->allocated_bytes;
}

void daemon_measure_traffic(struct daemon *d)
{
    uint64_t ms = daemon_now_ms() - d->traffic.at_ms;
    struct server_stats now;

    if (ms >= 1000) {
        server_get_stats(d->server, &now);
        d->traffic.in_per_s =
            (now.input_bytes - d->traffic.in_bytes) * 1000 / ms;
        d->traffic.out_per_s =
            (now.output_bytes - d->traffic.out_bytes) * 1000 / ms;
        d->traffic.in_bytes = now.input_bytes;
        d->traffic.out_bytes = now.output_bytes;
        d->traffic.at_ms += ms;
    }
}

static const char *os_of(struct daemon *d)
{
    uv_utsname_t name;

    if (d->os[0] == '\0' &&
        (uv_os_uname(&name) != 0 ||
         snprintf(d->os, sizeof d->os, "%s %s %s", name.sysname, name.release,
                  name.machine) < 0)) {
        return NULL;
    }
    return d->os;
}

static void describe_secrets(const struct daemon *d, struct info_process *p)
{
    const struct tls_stats clients = tls_get_stats(d->client_tls);
    const struct tls_stats peers = tls_get_stats(d->peer_tls);

    p->n_tls_refused_clients = clients.n_refused;
    p->n_tls_refused_peers = peers.n_refused;
    p->tls_expiry_s = clients.expiry_s;
    p->secret_id = peers.secret_id;
    p->has_unusable_secrets =
        clients.has_failed || peers.has_failed || d->password_failed;
}

static void fill_process(struct daemon *d, uint64_t leader,
                         struct info_process *p)
{
    static char boot_id[FILE_BOOT_ID_SIZE];
    const struct config *c = d->config;
    struct server_options options;
    struct server_stats clients;
    struct address address;
    struct rusage usage;
    size_t rss = 0;

    memset(p, 0, sizeof *p);
    p->version = CONCORDKV_VERSION;
    p->build = DAEMON_BUILD;
    p->os = os_of(d);
    p->io_uring = server_io_uring(d->server);
    p->data_dir = c->data_dir;
    p->listen_client = c->listen_client;
    p->listen_peer = c->listen_peer;
    p->client_address = d->self.client_address;
    p->leader_client_address =
        leader != 0 ? transport_client_address(d->transport, leader) : NULL;
    p->cluster_id = d->self.cluster_id;
    p->run_id = d->run_id;
    p->changed_options = d->changed_options;
    p->pid = (uint64_t)getpid();
    if (address_parse(c->listen_client, &address, NULL) == 0) {
        p->port = strtoull(address.port, NULL, 10);
    }
    p->started_ms = d->self.started_ms;
    p->clock_us = node_io_clock_us(&d->io);
    p->uptime_ms = daemon_now_ms() - d->start_ms;
    uv_resident_set_memory(&rss);
    p->rss_bytes = rss;
    p->allocated_bytes = allocated_bytes(d);
    p->n_defrag_moves = slab_get_stats().n_moved;
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        p->rss_peak_bytes = (uint64_t)usage.ru_maxrss * 1024;
        p->cpu_user_us = time_us(&usage.ru_utime);
        p->cpu_system_us = time_us(&usage.ru_stime);
    }
    if (getrusage(RUSAGE_CHILDREN, &usage) == 0) {
        p->children_user_us = time_us(&usage.ru_utime);
        p->children_system_us = time_us(&usage.ru_stime);
    }
    p->system_bytes = memory_limit_last().limit_bytes;
    p->machine_bytes = memory_limit_last().machine_bytes;
    if (boot_id[0] == '\0') {
        (void)file_boot_id(boot_id);
    }
    memcpy(p->boot_id, boot_id, sizeof boot_id);
    (void)file_free_bytes(c->data_dir, &p->disk_free_bytes);
    p->file_system_weakness = file_system_weakness();
    p->is_data_in_memory = file_system_is_memory();
    server_get_stats(d->server, &clients);
    p->redirect = strcmp(c->redirect, "moved") == 0;
    daemon_server_options(d, &options);
    p->clients_max = options.max_clients;
    p->n_clients_refused = clients.n_refused;
    p->n_clients_slow = clients.n_slow + clients.n_evicted;
    p->n_clients_partial = clients.n_partial + clients.n_query_refused;
    p->n_protocol_errors = clients.n_protocol_errors;
    describe_secrets(d, p);
    p->n_server_log_dropped = server_log_dropped();
    p->query_bytes = clients.query_bytes;
    p->waiting_bytes = clients.waiting_bytes;
    p->net_in_bytes = clients.input_bytes;
    p->net_out_bytes = clients.output_bytes;
    p->net_in_bytes_per_s = d->traffic.in_per_s;
    p->net_out_bytes_per_s = d->traffic.out_per_s;
    p->loop_stall_us_max = d->iteration_us_max;
    p->loop_cpu_us_max = d->iteration_cpu_us_max;
    p->loop_us = &d->iteration_us;
    p->source = d->source;
    p->n_log_backups = snapshots_backup_readers(replica_snapshots(d->replica));
    p->log_backup_ms =
        snapshots_backup_stored_ms(replica_snapshots(d->replica));
}

static void fill_membership(struct daemon *d, struct info_process *p)
{
    struct cluster_member founders[CLUSTER_MEMBERS_MAX];
    struct replica_status status;
    struct transport_peer peer;

    replica_status(d->replica, &status);
    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer); i++) {
        for (unsigned k = 0; k < status.n_servers; k++) {
            p->connected[k] |=
                status.servers[k].id == peer.id && peer.connected;
        }
    }
    daemon_status_assess(d, &status, p);
    daemon_standing_sync(d, &status);
    p->standing = d->standing.name;
    p->has_diverged = daemon_has_diverged(d);
    p->refusal = p->standing != NULL ? d->standing.text : NULL;
    p->has_joined = !handshake_is_empty(&d->self) &&
                    data_dir_founders(&d->dir, d->config, founders) == 0;
    p->is_replacement =
        (d->dir.identity.history.flags & IDENTITY_REPLACEMENT) != 0;
    p->n_waiting = daemon_waiting_list(d, &status, p->waiting);
}

void daemon_describe(struct daemon *d, struct info_process *out)
{
    fill_process(d, replica_leader(d->replica), out);
    fill_membership(d, out);
    out->ready = daemon_unready(d) == NULL;
    saver_describe(d, &out->rdb);
}

static void reset_stats(void *ctx)
{
    struct daemon *d = ctx;

    service_reset_stats(d->service);
    server_reset_stats(d->server);
    d->traffic.in_bytes = d->traffic.out_bytes = 0;
    d->iteration_us_max = 0;
    d->iteration_cpu_us_max = 0;
    histogram_reset(&d->iteration_us);
}

static void put_last_save(void *reply, const struct info_facts *facts)
{
    resp_integer(reply, (int64_t)info_last_save_s(facts));
}

static void last_save(struct daemon *d, struct buffer *reply)
{
    struct info_process process;

    daemon_describe(d, &process);
    service_describe(d->service, &process, put_last_save, reply);
}

/* CONCORDKV MEMBER FIND. */
static void find_member(struct daemon *d, struct bytes address,
                        struct buffer *reply)
{
    struct err_info info;

    if (daemon_waiting_search(d, address, &info) == 0) {
        resp_simple(reply, "OK");
    } else {
        resp_errorf(reply, "ERR %s", info.message);
    }
}

/* A new leader lags until it has applied its first entry. Requests wait for
 * that, and no other node could answer them sooner. The same holds while its
 * commits are stalled. */
static bool is_ready(struct daemon *d, const struct replica_status *st)
{
    const char *reason = daemon_unready(d);

    return reason == NULL ||
           (st->role == REPLICA_LEADER &&
            (strncmp(reason, "lagging", strlen("lagging")) == 0 ||
             strncmp(reason, "stalled", strlen("stalled")) == 0));
}

static void cluster_nodes(struct daemon *d, const struct replica_status *st,
                          bool external, struct cluster_facts *f)
{
    struct transport_peer peer;

    for (unsigned i = 0; i < st->n_servers; i++) {
        struct cluster_node *node = &f->nodes[f->n++];
        node->id = st->servers[i].id;
        node->peer_address = st->servers[i].address;
        node->client_address = daemon_client_address(d, node->id, external);
        node->connected = node->id == st->id;
        node->ready = node->connected && is_ready(d, st);
        node->voter = st->servers[i].role == RAFT_VOTER;
        if (st->role == REPLICA_LEADER && node->id != st->id) {
            node->match = st->match[i];
        }
    }
    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer); i++) {
        f->n_sent += peer.n_sent;
        f->n_received += peer.n_received;
        for (unsigned k = 0; k < f->n; k++) {
            if (f->nodes[k].id == peer.id) {
                f->nodes[k].connected = peer.connected;
                f->nodes[k].ready = replica_peer_is_ready(d->replica, peer.id);
            }
        }
    }
}

/* Move the other learners after the nodes that clients see. */
static void hide_learners(struct cluster_facts *f)
{
    for (unsigned i = f->n; i-- > 0;) {
        struct cluster_node node = f->nodes[i];
        if (!node.voter && node.id != f->self_id && node.id != f->leader_id) {
            memmove(&f->nodes[i], &f->nodes[i + 1],
                    (f->n - i - 1) * sizeof node);
            f->nodes[--f->n] = node;
            f->n_hidden++;
        }
    }
}

/* *f borrows the peer addresses from *status. */
static void describe_cluster(struct daemon *d, struct audience to,
                             struct replica_status *status,
                             struct cluster_facts *f)
{
    replica_status(d->replica, status);
    memset(f, 0, sizeof *f);
    f->name = d->config->cluster_name;
    f->cluster_id = d->self.cluster_id;
    f->self_id = status->id;
    f->leader_id = status->leader_id;
    f->term = status->term;
    f->applied_index = status->applied_index;
    f->election_timeout_ms = d->config->replica.election_timeout_ms;
    f->resp3 = to.resp3;
    f->face = to.face;
    if (to.face == FACE_SENTINEL) {
        f->sentinel_distance =
            config_sentinel_port(d->config, to.external).distance;
    }
    cluster_nodes(d, status, to.external, f);
    if (d->config->hide_learners) {
        hide_learners(f);
    }
}

void daemon_observe(struct daemon *d)
{
    struct replica_status status;
    struct cluster_facts facts;

    describe_cluster(d, (struct audience){.face = FACE_DEFAULT}, &status,
                     &facts);
    service_observe(d->service, &facts);
}

static void info_command(struct daemon *d, struct audience to, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    struct info_process process;
    struct replica_status status;
    struct cluster_facts facts;

    daemon_describe(d, &process);
    describe_cluster(d, to, &status, &facts);
    process.face = to.face;
    process.cluster = &facts;
    if (facts.leader_id != 0) {
        process.leader_client_address =
            daemon_client_address(d, facts.leader_id, to.external);
    }
    if (to.face == FACE_SENTINEL) {
        process.port =
            (uint64_t)config_sentinel_port(d->config, to.external).number;
        process.data_address =
            daemon_client_address(d, d->self.id, to.external);
    }
    service_info(d->service, &process, argc, argv, reply);
}

/* Execute CLUSTER, ROLE or SENTINEL. */
static void cluster(struct daemon *d, const struct command *command,
                    struct audience to, uint32_t argc, const struct bytes *argv,
                    struct buffer *reply)
{
    struct replica_status status;
    struct cluster_facts facts;

    describe_cluster(d, to, &status, &facts);
    if (command->code == COMMAND_CODE_ROLE) {
        role_command(&facts, reply);
    } else if (command->code == COMMAND_CODE_SENTINEL) {
        sentinel_command(&facts, argv, reply);
    } else {
        cluster_command(&facts, argc, argv, reply);
    }
}

const char *daemon_client_address(void *ctx, uint64_t id, bool external)
{
    struct daemon *d = ctx;
    const struct config *c = d->config;

    for (unsigned i = 0; external && i < c->n_external; i++) {
        if (member_number(c->external[i].id) == member_number(id)) {
            return c->external[i].address;
        }
    }
    if (id == d->self.id) {
        return d->self.client_address;
    }
    return d->transport != NULL ? transport_client_address(d->transport, id)
                                : "";
}

void daemon_local(void *ctx, const struct command *command, struct audience to,
                  uint32_t argc, const struct bytes *argv, struct buffer *reply)
{
    struct daemon *d = ctx;
    const struct config_hooks hooks = {
        d, daemon_configure, reset_stats,
        d->replica != NULL ? machine_notify_flags(replica_machine(d->replica))
                           : 0};

    switch (command->code) {
    case COMMAND_CODE_INFO:
        info_command(d, to, argc, argv, reply);
        break;
    case COMMAND_CODE_CONFIG:
        config_command(d->config, &hooks, argc, argv, reply);
        break;
    case COMMAND_CODE_CLUSTER:
    case COMMAND_CODE_ROLE:
    case COMMAND_CODE_SENTINEL:
        cluster(d, command, to, argc, argv, reply);
        break;
    case COMMAND_CODE_CONCORDKV:
        find_member(d, argv[3], reply);
        break;
    case COMMAND_CODE_LASTSAVE:
        last_save(d, reply);
        break;
    case COMMAND_CODE_SHUTDOWN:
        saver_take_shutdown(d, argc, argv);
        d->shutdown_requested = true;
        break;
    default:
        resp_errorf(reply, "ERR '%s' is not supported by this node",
                    command->name);
        break;
    }
}
