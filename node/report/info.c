/*
 * The table of the sections of INFO, and the sections that describe the
 * process. Each section is a function that writes either its lines of INFO or
 * its metrics.
 */
#include "node/report/info_private.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "node/resp/resp.h"
#include "node/report/sentinel.h"

static void put_server(struct report *r, const struct info_facts *f)
{
    const struct info_process *p = f->process;
    char metric[REPORT_METRIC_MAX];
    report_text(r, "redis_version", INFO_REDIS_VERSION);
    report_text(r, "server_name", "concordkv");
    if (p == NULL) {
        return;
    }
    report_text(r, "redis_mode",
                p->face == FACE_SENTINEL                    ? "sentinel"
                : p->redirect && p->face != FACE_STANDALONE ? "cluster"
                                                            : "standalone");
    report_field(r, "arch_bits", sizeof(void *) * CHAR_BIT);
    report_text(r, "os", p->os);
    report_text(r, "io_uring", p->io_uring);
    report_text(r, "version", p->version);
    report_text(r, "build", p->build);
    snprintf(metric, sizeof metric, "build_info{version=\"%s\"}",
             p->version != NULL ? p->version : "");
    report_number(r, NULL, 1, metric, "Always 1.");
    report_number(r, NULL, p->ready, "ready", "1 if /readyz succeeds.");
    report_text(r, "closed_by", info_closed_by(p->source));
    report_number(r, NULL, p->source >= STORE_SOURCE_COPYING, "closed",
                  "1 while an online restore or a move from Redis makes the "
                  "cluster refuse writes.");
    report_field(r, "process_id", p->pid);
    report_hex(r, "run_id", p->run_id, INFO_RUN_ID_SIZE);
    report_field(r, "tcp_port", p->port);
    report_text(r, "listen_client", p->listen_client);
    report_text(r, "listen_peer", p->listen_peer);
    report_text(r, "advertise_client", p->client_address);
    report_text(r, "data_address", p->data_address);
    report_text(r, "data_dir", p->data_dir);
    report_field(r, "server_time_usec", p->clock_us);
    report_number(r, "uptime_in_seconds", p->uptime_ms / 1000, "uptime_seconds",
                  "Time since the start.");
    report_field(r, "uptime_in_days", p->uptime_ms / 86400000);
    report_text(r, "changed_options", p->changed_options);
}

static void put_clients(struct report *r, const struct info_facts *f)
{
    report_number(r, "connected_clients", f->service->n_sessions, "clients",
                  "Connected clients.");
    report_number(r, "blocked_clients",
                  f->service->n_blocked + f->service->n_operating,
                  "blocked_clients", "Clients in BLPOP, WAIT or the like.");
    report_number(r, "pending_requests", f->n_pending, "pending_requests",
                  "Requests that wait for their reply.");
    report_number(r, "pending_bytes", f->service->pending_bytes,
                  "pending_request_bytes", "Memory of pending requests.");
    report_number(r, "pubsub_clients", f->service->n_subscribers, "subscribers",
                  "Clients with a subscription.");
    report_field(r, "watching_clients", f->service->n_watching);
    report_field(r, "total_watched_keys", f->service->n_watched);
    report_text(r, "paused_actions", f->service->paused_actions);
    report_field(r, "tracking_clients", f->service->n_tracking);
    report_field(r, "tracking_total_items", f->service->n_tracked);
    report_field(r, "tracking_evicted_items", f->service->n_tracking_evictions);
    report_number(r, "transaction_bytes", f->service->transaction_bytes,
                  "transaction_bytes",
                  "Memory of queued commands and watched keys.");
    if (f->process != NULL) {
        report_number(r, "maxclients", f->process->clients_max, "clients_max",
                      "Limit of connected clients.");
        report_number(r, "query_bytes", f->process->query_bytes,
                      "client_input_bytes",
                      "Memory of input that was not parsed yet.");
        report_number(r, "output_bytes", f->process->waiting_bytes,
                      "client_output_bytes", "Memory of unread replies.");
    }
}

static void put_cpu(struct report *r, const struct info_facts *f)
{
    if (f->process != NULL) {
        report_seconds(r, "used_cpu_user", f->process->cpu_user_us,
                       "cpu_seconds_total{mode=\"user\"}", "Processor time.");
        report_seconds(r, "used_cpu_sys", f->process->cpu_system_us,
                       "cpu_seconds_total{mode=\"system\"}", "");
        report_field(r, "used_cpu_user_ms", f->process->cpu_user_us / 1000);
        report_field(r, "used_cpu_sys_ms", f->process->cpu_system_us / 1000);
        report_seconds(r, "used_cpu_user_children",
                       f->process->children_user_us, NULL, NULL);
        report_seconds(r, "used_cpu_sys_children",
                       f->process->children_system_us, NULL, NULL);
    }
}

static void put_cluster(struct report *r, const struct info_facts *f)
{
    report_field(r, "cluster_enabled", info_face(f) == FACE_DEFAULT);
}

static void put_sentinel(struct report *r, const struct info_facts *f)
{
    if (info_face(f) == FACE_SENTINEL) {
        sentinel_info(f->process->cluster, r->text);
    }
}

/* The kinds of port on which INFO shows a section. */
enum { DATA = 1, SENTINEL = 2 };

static const struct {
    const char *name;
    void (*put)(struct report *r, const struct info_facts *f);
    unsigned ports;
    /* Shown only if INFO names the section, or asks for all sections. */
    bool asked;
} sections[] = {
    {"Server", put_server, DATA | SENTINEL, false},
    {"Clients", put_clients, DATA | SENTINEL, false},
    {"Memory", info_put_memory, DATA, false},
    {"Persistence", info_put_persistence, DATA, false},
    {"Stats", info_put_stats, DATA | SENTINEL, false},
    {"Replication", info_put_replication, DATA, false},
    {"CPU", put_cpu, DATA | SENTINEL, false},
    {"Commandstats", info_put_calls, DATA, true},
    {"Errorstats", info_put_errors, DATA, false},
    {"Latencystats", info_put_latency, DATA, true},
    {"Cluster", put_cluster, DATA, false},
    {"Keyspace", info_put_keyspace, DATA, false},
    {"Sentinel", put_sentinel, SENTINEL, false},
};

static bool is_word(struct bytes b, const char *word)
{
    return b.size == strlen(word) &&
           strncasecmp((const char *)b.data, word, b.size) == 0;
}

static bool is_wanted(const char *name, bool asked, uint32_t argc,
                      const struct bytes *argv)
{
    for (uint32_t i = 1; i < argc; i++) {
        if (is_word(argv[i], name) || is_word(argv[i], "all") ||
            is_word(argv[i], "everything") ||
            (!asked && is_word(argv[i], "default"))) {
            return true;
        }
        /* INFO raft also selects the section Replication, whose fields begin
         * with "raft_". */
        if (is_word(argv[i], "raft") && strcmp(name, "Replication") == 0) {
            return true;
        }
    }
    return argc <= 1 && !asked;
}

void info_reply(const struct info_facts *facts, uint32_t argc,
                const struct bytes *argv, struct buffer *reply)
{
    struct buffer text;
    struct report report = {.text = &text};
    unsigned port = info_face(facts) == FACE_SENTINEL ? SENTINEL : DATA;
    buffer_init(&text);
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        if ((sections[i].ports & port) != 0 &&
            is_wanted(sections[i].name, sections[i].asked, argc, argv)) {
            buffer_printf(&text, "%s# %s\r\n",
                          buffer_size(&text) == 0 ? "" : "\r\n",
                          sections[i].name);
            sections[i].put(&report, facts);
        }
    }
    if (text.failed) {
        resp_error(reply, "ERR out of memory");
    } else {
        resp_bulk(reply, buffer_data(&text), buffer_size(&text));
    }
    buffer_close(&text);
}

void info_metrics(const struct info_facts *facts, struct buffer *text)
{
    struct report report = {.text = text, .metrics = true};
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        sections[i].put(&report, facts);
    }
}
