/* See setup.h. */
#include "bench/cluster/setup.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cluster/info.h"
#include "node/config/config.h"
#include "util/checksum.h"
#include "util/number.h"

enum { SYNC };

static const char hidden[] = "set", empty[] = "none";

static void shorten(char out[SETUP_VALUE_MAX], const char *value)
{
    enum { KEPT = SETUP_VALUE_MAX - 12 };
    char shown[4 * SETUP_VALUE_MAX];
    size_t size = strlen(value);
    err_escape(shown, sizeof shown, value, size);
    if (strlen(shown) < SETUP_VALUE_MAX) {
        (void)snprintf(out, SETUP_VALUE_MAX, "%.*s", SETUP_VALUE_MAX - 1,
                       size > 0 ? shown : empty);
    } else {
        (void)snprintf(out, SETUP_VALUE_MAX, "%.*s...%08" PRIx32, KEPT, shown,
                       (uint32_t)checksum(value, size, 0));
    }
}

/* NULL: ConcordKV has no such option. The result is valid until the next call.
 */
static const char *default_of(const char *option)
{
    static struct config defaults; /* large */
    static char value[CONFIG_VALUE_MAX], shown[SETUP_VALUE_MAX];
    const char *name;
    config_init(&defaults);
    for (unsigned i = 0; config_show(&defaults, i, &name, value); i++) {
        if (strcmp(name, option) == 0) {
            shorten(shown, value);
            return shown;
        }
    }
    return NULL;
}

/* Whether the value of an option can be a secret, or identify a machine. */
static bool is_private(const char *name)
{
    static const char *const parts[] = {
        "pass",    "auth", "secret",   "user",   "-key-",     "file",
        "dir-",    "name", "socket",   "-id-",   "-listen-",  "-advertise-",
        "-port-",  "bind", "announce", "-join-", "-initial-", "replicaof",
        "slaveof", "host", "url"};
    char word[SETUP_NAME_MAX + 2];
    (void)snprintf(word, sizeof word, "-%s-", name);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        if (strstr(word, parts[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static void take_value(struct setup *s, struct setup_node *n, const char *name,
                       const char *value)
{
    char shown[SETUP_NAME_MAX];
    unsigned i = 0;
    err_escape(shown, sizeof shown, name, strlen(name));
    while (i < s->n_names && strcmp(s->names[i], shown) != 0) {
        i++;
    }
    if (i == SETUP_OPTIONS) {
        return;
    }
    memcpy(s->names[i], shown, sizeof shown);
    s->n_names += i == s->n_names;
    if (value[0] != '\0' && (is_private(shown) || strpbrk(value, "/@"))) {
        value = hidden;
    } else if (strcmp(value, "auto") == 0 && default_of(name) != NULL) {
        value = default_of(name); /* "auto" returns an option to its default */
    }
    shorten(n->values[i], value);
}

/* Whether an option belongs into the heading and the warnings. Of another
 * server, the defaults are unknown, and replicas differ from the primary. */
static bool is_notable(const struct setup *s, unsigned option)
{
    return option == SYNC ||
           (s->is_concordkv && !is_private(s->names[option]) &&
            default_of(s->names[option]) != NULL);
}

/* Valkey and ConcordKV have a redis_version too, so that field comes last. */
static void take_server(struct setup_node *n, const char *info)
{
    static const struct {
        const char *field, *name;
    } servers[] = {{"version", "ConcordKV"},
                   {"valkey_version", "Valkey"},
                   {"redis_version", "Redis"}};
    char release[SETUP_VALUE_MAX], shown[SETUP_VALUE_MAX];
    for (size_t i = 0; i < sizeof servers / sizeof *servers; i++) {
        if (info_text(info, servers[i].field, release, sizeof release)[0] !=
            '\0') {
            (void)snprintf(
                n->server, sizeof n->server, "%s %s", servers[i].name,
                err_escape(shown, sizeof shown, release, strlen(release)));
            return;
        }
    }
}

static unsigned number_in(const char *info, const char *field)
{
    char text[SETUP_VALUE_MAX];
    return (unsigned)strtoul(info_text(info, field, text, sizeof text), NULL,
                             10);
}

void setup_take(struct setup *s, struct setup_node *n, const char *info,
                const redisReply *config)
{
    char text[SETUP_VALUE_MAX];
    char *policy = n->values[SYNC];
    (void)snprintf(s->names[SYNC], SETUP_NAME_MAX, "sync");
    s->n_names += s->n_names == 0;
    n->id = strtoull(info_text(info, "node_id", text, sizeof text), NULL, 10);
    s->is_concordkv |= n->id != 0;
    n->is_in_memory =
        info_text(info, "data_dir_in_memory", text, sizeof text)[0] == '1';
    take_server(n, info);
    n->n_voters = number_in(info, "raft_voters");
    n->n_members = n->id != 0 ? number_in(info, "raft_servers")
                              : number_in(info, "connected_slaves") + 1;
    if (info_text(info, "sync_policy", text, sizeof text)[0] != '\0') {
        shorten(policy, text);
    } else if (info_text(info, "aof_enabled", text, sizeof text)[0] == '0') {
        shorten(policy, "off (no AOF)");
    }
    n->has_config = config != NULL;
    for (size_t i = 0; n->has_config && i + 1 < config->elements; i += 2) {
        const char *name = config->element[i]->str;
        const char *value = config->element[i + 1]->str;
        if (name == NULL || value == NULL) {
            continue;
        }
        if (strcmp(name, "appendfsync") != 0) {
            take_value(s, n, name, value);
        } else if (policy[0] == '\0') {
            shorten(policy, value);
        }
    }
}

/* The answers of the start, then those of the end; NULL after the last. */
static const struct setup_node *answer_at(const struct setup *s, size_t i)
{
    return i < SETUP_TIMES * s->n_nodes
               ? &s->nodes[i / s->n_nodes][i % s->n_nodes]
               : NULL;
}

/* Find the different values of an option in all answers; returns their number.
 */
static size_t find_values(const struct setup *s, unsigned option,
                          const char *values[SETUP_TIMES * ENDPOINT_LIST_MAX])
{
    const struct setup_node *n;
    size_t n_values = 0;
    for (size_t i = 0; (n = answer_at(s, i)) != NULL; i++) {
        bool is_new = n->values[option][0] != '\0';
        for (size_t k = 0; k < n_values; k++) {
            is_new &= strcmp(values[k], n->values[option]) != 0;
        }
        if (is_new) {
            values[n_values++] = n->values[option];
        }
    }
    return n_values;
}

static void print_options(const struct setup *s, FILE *out)
{
    const char *values[SETUP_TIMES * ENDPOINT_LIST_MAX];
    if (find_values(s, SYNC, values) == 0) {
        (void)fputs(" sync unknown", out);
    }
    for (unsigned i = 0; i < s->n_names; i++) {
        size_t n = is_notable(s, i) ? find_values(s, i, values) : 0;
        if (n == 0 || (n == 1 && i != SYNC &&
                       strcmp(values[0], default_of(s->names[i])) == 0)) {
            continue;
        }
        (void)fprintf(out, "%s %s", i == SYNC ? "" : ",", s->names[i]);
        for (size_t k = 0; k < n; k++) {
            (void)fprintf(out, "%s %s", k > 0 ? " or" : "", values[k]);
        }
    }
}

const char *setup_servers(const struct setup *s, char out[SETUP_TEXT_MAX])
{
    const struct setup_node *n;
    out[0] = '\0';
    for (size_t i = 0; (n = answer_at(s, i)) != NULL; i++) {
        size_t used = strlen(out);
        bool is_new = n->server[0] != '\0';
        for (size_t k = 0; k < i; k++) {
            is_new &= strcmp(answer_at(s, k)->server, n->server) != 0;
        }
        if (is_new) {
            (void)snprintf(out + used, SETUP_TEXT_MAX - used, "%s%s",
                           used > 0 ? " or " : "", n->server);
        }
    }
    return out;
}

/* The most that a node has reported: a replica of Redis sees no other replica.
 */
static uint64_t count_members(const struct setup *s, bool only_voters)
{
    const struct setup_node *n;
    uint64_t most = 0;
    for (size_t i = 0; (n = answer_at(s, i)) != NULL; i++) {
        most = number_max(most, only_voters ? n->n_voters : n->n_members);
    }
    return most;
}

void setup_print(const struct setup *s, FILE *out)
{
    char servers[SETUP_TEXT_MAX];
    const struct setup_node *n;
    uint64_t n_nodes = number_max(s->n_nodes, count_members(s, false));
    bool has_config = false;
    for (size_t i = 0; (n = answer_at(s, i)) != NULL; i++) {
        has_config |= n->has_config;
    }
    (void)fprintf(out, "%s on %" PRIu64 " node%s:",
                  setup_servers(s, servers)[0] != '\0' ? servers
                                                       : "An unknown server",
                  n_nodes, n_nodes == 1 ? "" : "s");
    print_options(s, out);
    (void)fputs(has_config ? ".\n"
                           : "; the others are unknown without CONFIG GET.\n",
                out);
}

void setup_print_risks(const struct setup *s, FILE *out)
{
    const char *policies[SETUP_TIMES * ENDPOINT_LIST_MAX];
    size_t n_policies = find_values(s, SYNC, policies);
    const struct setup_node *n;
    bool is_in_memory = false;
    for (size_t i = 0; (n = answer_at(s, i)) != NULL; i++) {
        is_in_memory |= n->is_in_memory;
    }
    if (n_policies > 1 ||
        (n_policies == 1 && strcmp(policies[0], "always") != 0)) {
        (void)fputs("Without sync always, a power failure can lose "
                    "acknowledged writes; the benchmark has not tried one.\n",
                    out);
    }
    if (is_in_memory) {
        (void)fputs("A data directory is in memory, so its writes have not "
                    "waited for a disk.\n",
                    out);
    }
}

static void print_change(const struct setup *s, size_t position,
                         unsigned option, FILE *out)
{
    const struct setup_node *start = &s->nodes[SETUP_START][position];
    const struct setup_node *end = &s->nodes[SETUP_END][position];
    const char *from = start->values[option], *to = end->values[option];
    if (from[0] != '\0' && to[0] != '\0' && strcmp(from, to) != 0) {
        (void)fprintf(out, "; node %" PRIu64 " changed from %s to %s", end->id,
                      from, to);
    } else if (from[0] != '\0' || to[0] != '\0') {
        const struct setup_node *n = from[0] != '\0' ? start : end;
        (void)fprintf(out, "; node %" PRIu64 " had %s", n->id,
                      n->values[option]);
    }
}

static bool has_changed(const struct setup *s, unsigned option)
{
    for (size_t k = 0; k < s->n_nodes; k++) {
        const char *from = s->nodes[SETUP_START][k].values[option];
        const char *to = s->nodes[SETUP_END][k].values[option];
        if (from[0] != '\0' && to[0] != '\0' && strcmp(from, to) != 0) {
            return true;
        }
    }
    return false;
}

/* Nodes may differ on purpose, as in their priority. The heading shows that. */
void setup_warn(const struct setup *s, FILE *out)
{
    const char *values[SETUP_TIMES * ENDPOINT_LIST_MAX];
    for (unsigned i = 0; i < s->n_names; i++) {
        if (i == SYNC ? find_values(s, i, values) > 1
                      : is_notable(s, i) && has_changed(s, i)) {
            (void)fprintf(out, "Warning: the run mixes values of %s",
                          s->names[i]);
            for (size_t k = 0; k < s->n_nodes; k++) {
                print_change(s, k, i, out);
            }
            (void)fputs(". A restart undoes CONFIG SET.\n", out);
        }
    }
}

static void json_node(const struct setup *s, const struct setup_node *n,
                      struct json_writer *w)
{
    json_open(w, NULL, '{');
    json_uint(w, "node", n->id);
    if (n->is_in_memory) {
        json_text(w, "data_directory", "in memory");
    }
    for (unsigned i = 0; i < s->n_names; i++) {
        if (n->values[i][0] != '\0') {
            json_text(w, s->names[i], n->values[i]);
        }
    }
    json_close(w, '}');
}

void setup_json(const struct setup *s, struct json_writer *w)
{
    char servers[SETUP_TEXT_MAX];
    if (setup_servers(s, servers)[0] != '\0') {
        json_text(w, "server", servers);
    }
    if (count_members(s, false) > 0) {
        json_uint(w, "members", count_members(s, false));
    }
    if (count_members(s, true) > 0) {
        json_uint(w, "voters", count_members(s, true));
    }
    json_open(w, "node_options", '{');
    for (int time = 0; time < SETUP_TIMES; time++) {
        json_open(w, time == SETUP_START ? "start" : "end", '[');
        for (size_t i = 0; i < s->n_nodes; i++) {
            if (s->nodes[time][i].id != 0) {
                json_node(s, &s->nodes[time][i], w);
            }
        }
        json_close(w, ']');
    }
    json_close(w, '}');
}
