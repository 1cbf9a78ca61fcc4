/* Computes the options of the layers node/service and node/replica from the
 * configuration and from the size of the memory; see layers.h. */
#include "node/config/layers.h"

#include <assert.h>
#include <string.h>

#include "node/config/private.h"
#include "node/session/forward_leader.h"
#include "util/number.h"

/* Shares of --client-memory-bytes, named in its help. */
enum { INPUT_SHARE = 2, PENDING_SHARE = 8 };

/* The default of --memory-max, in percent of the memory. The rest is for
 * clients, the log, the copies of a snapshot, and fragmentation. */
enum { DATA_PERCENT = 60 };

static uint64_t client_memory(const struct config *c, uint64_t memory)
{
    return number_min(c->client_memory_bytes, memory / 4);
}

/* A value above the default was chosen for this machine, so each of its shares
 * may take half of the memory. */
static uint64_t client_share(const struct config *c, uint64_t memory,
                             unsigned share)
{
    return c->client_memory_bytes > CONFIG_CLIENT_MEMORY_DEFAULT
               ? number_min(c->client_memory_bytes / share, memory / 2)
               : client_memory(c, memory) / share;
}

/* The memory for the input of all clients. One client may take half of it, so
 * it is raised to hold two of the largest requests, unless
 * --client-memory-bytes is too low for that. A request above HELD_MAX needs a
 * higher --client-memory-bytes. */
static uint64_t input_bytes(const struct config *c, uint64_t memory,
                            uint64_t request_bytes)
{
    enum { HELD_MAX = 272 * 1024 * 1024 }; /* 256 MiB, plus protocol overhead */
    uint64_t bytes = client_share(c, memory, INPUT_SHARE);
    uint64_t least = 2 * number_min(request_bytes, HELD_MAX);

    return bytes < least && 2 * least <= c->client_memory_bytes ? least : bytes;
}

struct sentinel_port config_sentinel_port(const struct config *c, bool external)
{
    int number = config_port(external ? c->listen_external_sentinel
                                      : c->listen_sentinel);

    return (struct sentinel_port){
        number,
        number - config_port(external ? c->listen_external : c->listen_client)};
}

/* Replace the limits of 0 by shares of the memory. */
static void size_writes(struct leader_options *o, uint64_t memory)
{
    if (o->memory_max == 0) {
        o->memory_max = memory / 100 * DATA_PERCENT;
    }
    if (o->script_memory_max == 0) {
        o->script_memory_max = memory / 8;
        o->lua_may_grow = true;
    }
    if (o->request_bytes_max == 0) {
        o->request_bytes_max = number_min(GIB, memory / 15);
        o->entry_may_grow = true;
    }
    if (o->request_bytes_max < COMMAND_OLD_REPLY_MAX) {
        o->request_bytes_max = COMMAND_OLD_REPLY_MAX;
    }
}

struct service_options config_service_options(const struct config *c,
                                              uint64_t memory)
{
    struct service_options o = c->service;

    size_writes(&o.writes, memory);
    o.writes.worker_keys = (struct worker_keys){
        c->worker_record_keys, c->worker_queue_keys, c->worker_schedule_keys};
    o.reply_bytes_max = o.writes.request_bytes_max;
    o.session_bytes_max = o.writes.request_bytes_max + 64 * MIB;
    o.queued_bytes_max = forward_request_max(o.writes.request_bytes_max);
    o.total_output_bytes = client_share(c, memory, 1);
    o.total_pending_bytes = client_memory(c, memory) / PENDING_SHARE;
    o.total_input_bytes = input_bytes(c, memory, o.writes.request_bytes_max);
    o.input_uses_free_memory =
        c->client_memory_bytes >= CONFIG_CLIENT_MEMORY_DEFAULT;
    o.changes_bytes = number_min(o.changes_bytes, memory / 16);
    o.face = strcmp(c->present_as, "standalone") == 0 ? FACE_STANDALONE
                                                      : FACE_DEFAULT;
    o.sentinel[0] = config_sentinel_port(c, false);
    o.sentinel[1] = config_sentinel_port(c, true);
    o.redirect = strcmp(c->redirect, "moved") == 0;
    o.cluster_name = c->cluster_name;
    return o;
}

/* The sizes of compressed packets can reveal what TLS hides. */
static bool compresses(const struct config *c, bool has_tls)
{
    return strcmp(c->compression, "yes") == 0 ||
           (strcmp(c->compression, "auto") == 0 && !has_tls);
}

struct replica_options config_replica_options(const struct config *c,
                                              uint64_t memory)
{
    struct replica_options o = c->replica;

    o.id = c->id;
    o.data_dir = c->data_dir;
    o.cache_bytes = number_min(o.cache_bytes, memory / 16);
    while (strcmp(raftlog_sync_name(o.sync.policy), c->sync) != 0) {
        assert(o.sync.policy < RAFTLOG_SYNC_INTERVAL);
        o.sync.policy++;
    }
    o.compresses_log = compresses(c, false);
    o.compresses_links = compresses(c, c->cluster_secret_file[0] != '\0');
    o.compresses_backups = compresses(c, c->tls_cert_file[0] != '\0');
    o.snapshots.log_retention_ms = c->log_retention_s * 1000;
    return o;
}
