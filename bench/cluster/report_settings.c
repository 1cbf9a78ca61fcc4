/* The parts of a report that say what was measured. They have no
 * credentials, so a report can be published. See report.h. */
#include <inttypes.h>

#include "bench/cluster/options.h"
#include "bench/cluster/report.h"
#include "bench/cluster/variables.h"
#include "cli/cluster/credentials.h"

static void print_clients(const struct load_options *o, FILE *out)
{
    if (o->rate > 0) {
        (void)fprintf(out, "%.0f requests/s", o->rate);
    } else if (o->pause_ns > 0) {
        (void)fprintf(out, "a think time of %" PRIu64 " ms",
                      o->pause_ns / NS_PER_MS);
    } else {
        (void)fputs("full speed", out);
    }
    (void)fprintf(out, " on %u connection%s to %s", o->n_connections,
                  o->n_connections == 1 ? "" : "s",
                  o->has_gateway   ? "a gateway"
                  : o->leader_only ? "the leader"
                                   : "all endpoints");
    if (o->pipeline > 1) {
        (void)fprintf(out, ", pipeline %u", o->pipeline);
    }
    if (o->retry != LOAD_RETRY_NONE) {
        (void)fprintf(out, ", retry %s",
                      o->retry == LOAD_RETRY_ONCE ? "once" : "plain");
    }
}

void report_print_heading(const struct report *r, FILE *out)
{
    const struct load_options *o = &r->options->load;
    const char *separator = "; ";
    setup_print(&r->setup, out);
    (void)fputs("Load: ", out);
    print_clients(o, out);
    for (int i = 0; i < OP_KINDS; i++) {
        if (o->mix[i] > 0) {
            (void)fprintf(out, "%s%s=%u", separator, op_names[i], o->mix[i]);
            separator = ",";
        }
    }
    (void)fprintf(out, ".\nValues: %zu bytes (%s)", o->value_bytes,
                  o->has_random_values ? "random" : "records");
    if (o->n_keys > 0) {
        (void)fprintf(out, ", in %" PRIu32 " keys", o->n_keys);
    }
    if (load_has_jobs(o)) {
        (void)fprintf(out, "%s %d lists", o->n_keys > 0 ? " and" : ", in",
                      LOAD_LISTS);
    }
    (void)fputs(".\n", out);
}

static void json_load(struct json_writer *w, const struct load_options *o)
{
    static const char *const retries[] = {"none", "once", "plain"};
    json_uint(w, "rate", (uint64_t)o->rate);
    json_uint(w, "setup_rate", o->setup_rate);
    json_uint(w, "think_time_ms", o->pause_ns / NS_PER_MS);
    json_uint(w, "connections", o->n_connections);
    json_uint(w, "pipeline", o->pipeline);
    json_bool(w, "leader_only", o->leader_only);
    json_bool(w, "gateway", o->has_gateway);
    json_open(w, "mix", '{');
    for (int i = 0; i < OP_KINDS; i++) {
        json_uint(w, op_names[i], o->mix[i]);
    }
    json_close(w, '}');
    json_uint(w, "keys", o->n_keys);
    json_uint(w, "idle_keys", o->n_idle_keys);
    json_real(w, "skew", o->skew);
    json_uint(w, "value_bytes", o->value_bytes);
    json_text(w, "values", o->has_random_values ? "random" : "records");
    json_uint(w, "timeout_ms", o->timeout_ns / NS_PER_MS);
    json_text(w, "retry", retries[o->retry]);
    json_uint(w, "seed", o->seed);
}

void report_json_settings(const struct report *r, struct json_writer *w)
{
    const struct run_options *o = r->options;
    json_text(w, "release", CONCORDKV_VERSION);
    json_open(w, "settings", '{');
    if (o->cluster != NULL) {
        json_text(w, "cluster", o->cluster);
        json_uint(w, "port", o->port);
        variables_json(o->cluster, w);
    }
    json_uint(w, "nodes", o->nodes.n_items);
    json_bool(w, "tls", credentials_get()->tls != NULL);
    json_text(w, "prefix", o->prefix != NULL ? o->prefix : "");
    json_uint(w, "db", o->db);
    json_bool(w, "no_watch", o->no_watch);
    json_load(w, &o->load);
    json_uint(w, "warm_up_ms", o->warm_up_ns / NS_PER_MS);
    json_uint(w, "duration_ms", o->duration_ns / NS_PER_MS);
    json_bool(w, "until_stopped", o->until_stopped);
    json_open(w, "faults", '[');
    for (unsigned i = 0; i < o->n_fault_words; i++) {
        json_text(w, NULL, o->fault_words[i]);
    }
    json_close(w, ']');
    json_bool(w, "at_follower", o->faults.at_follower);
    json_uint(w, "hold_ms", o->faults.hold_ns / NS_PER_MS);
    json_uint(w, "gap_ms", o->faults.gap_ns / NS_PER_MS);
    json_close(w, '}');
}
