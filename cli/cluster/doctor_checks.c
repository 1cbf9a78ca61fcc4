/* The checks of `concordctl doctor`; each problem that they report is a
 * finding. To add one, write its function, add it to `checks`, and add a case
 * that triggers it to tests/cluster/test_doctor.py. */
#include "cli/cluster/doctor_private.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/cluster/members.h"
#include "node/command/stamp.h"

/* The same thresholds as in monitoring/alerts.yml. */
enum {
    CLOCK_OFFSET_MS_MAX = 500,
    CERTIFICATE_LEFT_S_MIN = 14 * 86400,
    BACKUP_AGE_S_MAX = 26 * 3600,
    LOG_BACKUP_AGE_S_MAX = 600
};

/* Read a number of INFO. Returns false after a finding. */
static bool read_field(struct doctor *d, const char *name, double *out)
{
    char text[INFO_TEXT_MAX], *end;

    *out = strtod(info_text(d->info->str, name, text, sizeof text), &end);
    if (end == text) {
        doctor_report(d, "upgrade the node, or check this by hand",
                      "not checked, because INFO lacks %s", name);
    }
    return end != text;
}

/* Return a value of a reply to CONFIG GET, or `absent`. */
static const char *option_of(const redisReply *config, const char *name,
                             const char *absent)
{
    for (size_t i = 0; i + 1 < config->elements; i += 2) {
        if (strcmp(config->element[i]->str, name) == 0) {
            return config->element[i + 1]->str;
        }
    }
    return absent;
}

static bool require_option(struct doctor *d, const char *name,
                           const char *advice)
{
    bool is_set = option_of(d->config, name, "")[0] != '\0';

    if (!is_set) {
        doctor_report(d, advice, "--%s is not set", name);
    }
    return is_set;
}

static double mib(double bytes)
{
    return bytes / (1 << 20);
}

static bool is_voter(const struct member *m)
{
    return strcmp(m->role, "voter") == 0;
}

static bool have_same_host(const struct member *a, const struct member *b)
{
    const char *colon = strrchr(a->address, ':');

    return colon != NULL && strncmp(a->address, b->address,
                                    (size_t)(colon - a->address) + 1) == 0;
}

static void check_voters(struct doctor *d)
{
    struct members all = {0};
    unsigned n = 0;

    members_parse(&all, d->info->str, true);
    for (const struct member *m = all.items; m < all.items + all.n_items; m++) {
        n += is_voter(m);
        for (const struct member *other = all.items; other < m; other++) {
            if (is_voter(m) && is_voter(other) && have_same_host(m, other)) {
                doctor_report(
                    d, "move one to another machine; see docs/RECOVERY.md",
                    "voters %" PRIu64 " and %" PRIu64 " share a host",
                    other->id, m->id);
                break;
            }
        }
    }
    if (n < 3 || n % 2 == 0) {
        doctor_report(
            d,
            d->is_dropin_node
                ? "run three: use 'concordctl grow'; see docs/IMAGE.md"
                : "run three or five: use 'concordctl member add', 'member "
                  "promote' or 'member demote'",
            "the number of voters is %u, so %s", n,
            n < 3 ? "one failure stops the cluster"
                  : "one of them adds no tolerance of failures");
    }
}

/* Clients usually get the host of this address too. */
static void check_address(struct doctor *d)
{
    const char *own = option_of(d->config, "advertise-peer", "");
    char advice[ERR_MESSAGE_MAX];
    struct members all = {0};
    const struct member *m;

    members_parse(&all, d->info->str, true);
    m = members_find(&all, d->node->info.node_id);
    if (m != NULL && strcmp(own, m->address) != 0) {
        (void)snprintf(advice, sizeof advice,
                       "restart it with --advertise-peer %.300s", m->address);
        doctor_report(d, advice,
                      "the node advertises %.300s, but is a member at %.300s",
                      own, m->address);
    }
}

static void check_versions(struct doctor *d)
{
    const struct node_info *own = &d->node->info, *first = &d->first->info;

    if (strcmp(own->version, first->version) != 0) {
        doctor_report(d, "finish the upgrade; see docs/UPGRADING.md",
                      "the release is %s, but %s on node %" PRIu64,
                      own->version, first->version, first->node_id);
    }
}

static void check_level(struct doctor *d)
{
    const struct node_info *info = &d->node->info;
    double supported;

    if (read_field(d, "feature_level_supported", &supported) &&
        (double)info->level < supported) {
        doctor_report(d,
                      "upgrade all nodes; when you need no downgrade, remove "
                      "--feature-level-max",
                      "the feature level is %" PRIu64 " of %.0f", info->level,
                      supported);
    }
}

/* Whether an option belongs to one machine, has a check of its own, or is the
 * name that Redis has for another option. */
static bool may_differ(const char *name)
{
    static const char *const names[] = {"id",
                                        "data-dir",
                                        "initial-cluster",
                                        "join",
                                        "bootstrap-wait-ms",
                                        "io-uring",
                                        "log-level",
                                        "leader-priority",
                                        "sync",
                                        "appendfsync",
                                        "maxmemory",
                                        "maxclients",
                                        "timeout",
                                        "password-file",
                                        "cluster-secret-file",
                                        "tls-cert-file",
                                        "tls-key-file"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return strstr(name, "advertise-") == name;
}

static void check_options(struct doctor *d)
{
    /* Mixed releases are a finding already, and their defaults differ. */
    bool can_compare =
        strcmp(d->node->info.version, d->first->info.version) == 0;

    info_text(d->info->str, "changed_options",
              d->changed_options[d->node - d->view.nodes],
              sizeof d->changed_options[0]);
    for (size_t i = 0; can_compare && i + 1 < d->config->elements; i += 2) {
        const char *name = d->config->element[i]->str;
        const char *own = d->config->element[i + 1]->str;
        const char *other = option_of(d->first_config, name, own);
        /* Addresses and paths may differ; only their presence must agree. */
        bool is_place =
            strstr(name, "listen-") == name || strstr(name, "-file") != NULL;

        if (!may_differ(name) && (is_place ? (*own == '\0') != (*other == '\0')
                                           : strcmp(own, other) != 0)) {
            doctor_report(
                d,
                "give all nodes the same value, so that a failover changes "
                "nothing",
                "--%s is '%.450s', but '%.450s' on node %" PRIu64, name, own,
                other, d->first->info.node_id);
        }
    }
    if (strcmp(option_of(d->config, "allow-unprotected", ""), "yes") == 0 &&
        !d->is_dropin_node) {
        doctor_report(
            d, "restart the node without that option",
            "--allow-unprotected lets the node start without its secrets");
    }
}

static void check_sync(struct doctor *d)
{
    const char *policy = option_of(d->config, "sync", "unknown");

    if (strcmp(policy, "always") != 0) {
        doctor_report(
            d,
            "run 'concordctl config set sync always', and "
            "remove --sync from the options of each node",
            "--sync is %s, so a power failure can lose acknowledged writes",
            policy);
    }
}

static void check_memory(struct doctor *d)
{
    double data, limit, total;

    if (!read_field(d, "used_memory_dataset", &data) ||
        !read_field(d, "maxmemory", &limit) ||
        !read_field(d, "total_system_memory", &total)) {
        return;
    }
    if (100 * data > DOCTOR_MEMORY_PERCENT_MAX * limit) {
        doctor_report(d, "delete keys, or add memory and raise --memory-max",
                      "the data take %.1f of %.1f MiB", mib(data), mib(limit));
    }
    if (100 * limit > DOCTOR_MEMORY_PERCENT_MAX * total) {
        doctor_report(
            d, "lower --memory-max; 0 leaves enough for buffers and snapshots",
            "the data may take %.0f MiB, and the machine has %.0f MiB",
            mib(limit), mib(total));
    }
}

/* Return a number of INFO that a node can omit; then it is 0. */
static double optional_field(const struct doctor *d, const char *name)
{
    char text[INFO_TEXT_MAX];

    return strtod(info_text(d->info->str, name, text, sizeof text), NULL);
}

/* Add the node to the totals of the host that it runs on. */
static void count_on_machine(struct doctor *d)
{
    char id[INFO_TEXT_MAX] = "";

    info_text(d->info->str, "machine_boot_id", id, sizeof id);
    for (size_t i = 0; id[0] != '\0' && i < ENDPOINT_LIST_MAX; i++) {
        struct doctor_machine *m = &d->machines[i];

        if (m->n_nodes == 0 || strcmp(m->boot_id, id) == 0) {
            memcpy(m->boot_id, id, sizeof id);
            m->n_nodes++;
            m->memory_bytes = optional_field(d, "machine_memory");
            m->data_bytes_max += optional_field(d, "maxmemory");
            return;
        }
    }
}

/* Snapshots need four times the data. The log adapts to what is left. */
static void check_disk(struct doctor *d)
{
    double left, data, snapshots;

    if (!read_field(d, "disk_free_bytes", &left) ||
        !read_field(d, "used_memory_dataset", &data) ||
        !read_field(d, "snapshot_bytes", &snapshots)) {
        return;
    }
    double space = left + snapshots + (double)d->node->info.log_size_bytes;
    double need = 4 * data;
    if (d->node->info.no_space == 0 && space < need) {
        doctor_report(d, "free or add disk space",
                      "log and snapshots can need %.0f MiB, but have %.0f MiB",
                      mib(need), mib(space));
    }
}

static void check_file_system(struct doctor *d)
{
    char reason[INFO_TEXT_MAX] = "";

    info_text(d->info->str, "file_system_weakness", reason, sizeof reason);
    if (reason[0] != '\0' && strcmp(reason, "none") != 0) {
        doctor_report(
            d,
            "move the data directory to a local disk with ext4 or XFS; see "
            "docs/GUARANTEES.md",
            "on this file system (%s), a power failure can lose new files, "
            "and so acknowledged writes",
            reason);
    }
}

static void check_damage(struct doctor *d)
{
    if (d->node->info.files_damaged == 0 &&
        optional_field(d, "damage_found") > 0) {
        doctor_report(d,
                      "check the disk, and jobs that delete old files; see "
                      "damage_found in the server log",
                      "since its start, the node had to replace damaged or "
                      "missing log, snapshot or other files");
    }
}

static void check_clock(struct doctor *d)
{
    double ms = optional_field(d, "clock_dispute_ms");

    if (ms > CLOCK_OFFSET_MS_MAX) {
        doctor_report(
            d, "start all voters, and synchronize their clocks with NTP",
            "no majority agrees on the time; the clocks differ by %.1f s",
            ms / 1000);
    }
    if (read_field(d, "clock_offset_ms", &ms) &&
        (ms > CLOCK_OFFSET_MS_MAX || ms < -CLOCK_OFFSET_MS_MAX)) {
        doctor_report(d, "synchronize the clocks of all machines with NTP",
                      "the clock differs from that of the cluster by %+.1f s",
                      ms / 1000);
    }
}

/* The default user belongs to each node, and the others to the cluster. */
static void check_logins(struct doctor *d)
{
    redisReply *users =
        doctor_ask(d, REDIS_REPLY_ARRAY, 2, (const char *[]){"ACL", "LIST"});
    bool has_other = false;

    for (size_t i = 0; users != NULL && i < users->elements; i++) {
        const char *line = users->element[i]->str; /* user NAME on RULE... */
        const char *rules = strstr(line, " on ");
        bool is_default = strstr(line, "user default ") == line;

        has_other |= rules != NULL && !is_default;
        if (is_default && rules != NULL && strstr(rules, " nopass") != NULL) {
            doctor_report(d, "restart with --password-file; see docs/ACCESS.md",
                          "user default needs no password");
        }
    }
    if (users != NULL && !has_other && d->node == d->first) {
        doctor_report(
            d, "add a user with ACL SETUSER; see docs/ACCESS.md",
            "applications must use the default user, which has all rights");
    }
    freeReplyObject(users);
}

/* A node usually lacks the CA of its certificate; only its clients have it. */
static void check_tls(struct doctor *d)
{
    double end, ca_end = (double)d->ca_expiry_s, now = (double)time(NULL);

    if (!require_option(d, "tls-cert-file",
                        "encrypt the traffic of clients; see docs/TLS.md")) {
        return;
    }
    if (ca_end > 0 && ca_end - now < CERTIFICATE_LEFT_S_MIN) {
        doctor_report(d,
                      "replace the CA, and renew the certificate; see 'Change "
                      "the secrets' in docs/DEPLOYMENT.md",
                      "a CA of the certificate expires in %.1f days",
                      (ca_end - now) / 86400);
    }
    if (read_field(d, "tls_certificate_expiry_time", &end) &&
        (ca_end <= 0 || end < ca_end) && end - now < CERTIFICATE_LEFT_S_MIN) {
        doctor_report(d, "renew it; see docs/TLS.md",
                      "a certificate expires in %.1f days",
                      (end - now) / 86400);
    }
}

static bool has_peer_port(const struct doctor *d)
{
    return option_of(d->config, "listen-peer", "unknown")[0] != '\0';
}

/* Open connections outlive a change of the secret, and so hide a difference. */
static void check_secret(struct doctor *d)
{
    double id;

    if (!has_peer_port(d) ||
        !require_option(d, "cluster-secret-file",
                        "give all nodes one secret; see docs/TLS.md") ||
        !read_field(d, "cluster_secret_id", &id)) {
        return;
    }
    if (d->node == d->first) {
        d->first_secret_id = id;
    } else if (d->first_secret_id != 0 && id != d->first_secret_id) {
        doctor_report(
            d, "give all nodes the same file before any of them restarts",
            "the cluster secret differs from that of node %" PRIu64,
            d->first->info.node_id);
    }
}

static void check_files(struct doctor *d)
{
    double is_unusable;

    if (read_field(d, "secret_files_unusable", &is_unusable) &&
        is_unusable > 0) {
        doctor_report(
            d,
            "find reload_failed in its server log, and repair that file "
            "before the next restart",
            "a password, secret or TLS file has become unusable");
    }
}

static void check_join(struct doctor *d)
{
    if (d->view.n_nodes > 1) {
        require_option(d, "join",
                       "restart with it, so that empty nodes never begin a "
                       "second cluster; see docs/RECOVERY.md");
    }
}

static void check_metrics(struct doctor *d)
{
    require_option(d, "listen-http",
                   "set it, and load the alerts; see docs/MONITORING.md");
}

/* Whether a gateway's session is from a backup, or was last renewed before any
 * of the nodes started. */
static bool is_inherited(const struct doctor *d, const char *line)
{
    /* Both times are rounded, and the expiry is by the node's own clock. */
    uint64_t error_s =
        2 + (uint64_t)llabs(d->node->info.clock_offset_ms) / 1000;
    const char *field = strstr(line, " expires_in_s=");
    bool is_older = field != NULL && strstr(line, "id= ") != line;

    for (size_t i = 0; is_older && i < d->view.n_nodes; i++) {
        is_older = strtoull(strchr(field, '=') + 1, NULL, 10) +
                       d->view.nodes[i].info.uptime_s + error_s <
                   STAMP_KEEP_MS / 1000;
    }
    return is_older || strstr(line, " restored=1 ") != NULL;
}

/* The ids of the sessions are secrets, so they are not printed. */
static void check_gateways(struct doctor *d)
{
    redisReply *lines =
        doctor_ask(d, REDIS_REPLY_ARRAY, 3,
                   (const char *[]){"CONCORDKV", "GATEWAY", "LIST"});
    size_t n = 0;

    for (size_t i = 0; lines != NULL && i < lines->elements; i++) {
        const char *line = lines->element[i]->str;
        bool is_connected = strstr(line, " state=connected ") != NULL;

        if (!is_connected && is_inherited(d, line)) {
            d->gateway_note = "gateway sessions from before the restore or "
                              "restart expire within 10 minutes";
        } else {
            n += !is_connected;
        }
    }
    if (n > 0) {
        doctor_report(
            d,
            "see 'concordctl gateway list'; if a gateway has died, use "
            "'concordctl gateway end ID'",
            "%zu of %zu sessions have no connected gateway", n,
            lines->elements);
    }
    freeReplyObject(lines);
}

static void collect_backup_times(struct doctor *d)
{
    double at;

    d->has_log_backup |= optional_field(d, "log_backups") > 0;
    d->is_backup_doubtful |= optional_field(d, "backup_doubtful") > 0;
    if (read_field(d, "last_backup_time", &at) && at > d->backup_time) {
        d->backup_time = at;
    }
    if (read_field(d, "last_log_backup_time", &at) && at > d->log_backup_time) {
        d->log_backup_time = at;
    }
}

/* A restart of a node resets the times of both the last snapshot backup and the
 * last log backup. A continuous backup sets the second long before it copies
 * its next snapshot. */
void doctor_check_backup(struct doctor *d)
{
    const char *advice = "keep 'concordctl backup DIRECTORY --follow' running; "
                         "see docs/BACKUP.md";
    double now = (double)time(NULL);

    if (d->is_backup_doubtful) {
        doctor_report(
            d,
            "restore the earlier data, or keep this cluster with "
            "'concordctl backup DIRECTORY --confirm'",
            "the backup has an earlier cluster, whose data this one may lack");
    }
    if (d->log_backup_time > 0 &&
        now - d->log_backup_time > LOG_BACKUP_AGE_S_MAX) {
        doctor_report(d, advice, "the continuous backup is %.0f minutes behind",
                      (now - d->log_backup_time) / 60);
    } else if (d->backup_time > 0 && now - d->backup_time > BACKUP_AGE_S_MAX) {
        doctor_report(d, advice, "the last backup is %.0f hours old",
                      (now - d->backup_time) / 3600);
    } else if (d->has_log_backup && d->log_backup_time <= 0) {
        doctor_report(d, "read the output of 'concordctl backup --follow'",
                      "the continuous backup has not completed a copy yet");
    } else if (d->backup_time + d->log_backup_time <= 0) {
        doctor_report(d, advice, "no node reports a backup since its start");
    } else if (d->log_backup_time <= 0) {
        d->backup_note = "no continuous backup has completed a copy; if one "
                         "should run, read the output of its service";
    }
}

static const struct {
    const char *name;
    void (*run)(struct doctor *d);
    bool is_for_each_node; /* else only for the first */
} checks[] = {
    {"voters", check_voters, false},     {"versions", check_versions, true},
    {"level", check_level, false},       {"options", check_options, true},
    {"sync", check_sync, true},          {"memory", check_memory, true},
    {"disk", check_disk, true},          {"clock", check_clock, true},
    {"logins", check_logins, true},      {"tls", check_tls, true},
    {"secret", check_secret, true},      {"metrics", check_metrics, true},
    {"gateways", check_gateways, false}, {"backup", collect_backup_times, true},
    {"join", check_join, true},          {"files", check_files, true},
    {"address", check_address, true},    {"machine", count_on_machine, true},
    {"volume", check_file_system, true}, {"damage", check_damage, true}};

void doctor_check_node(struct doctor *d)
{
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        if (checks[i].is_for_each_node || d->node == d->first) {
            d->check = checks[i].name;
            checks[i].run(d);
        }
    }
}
