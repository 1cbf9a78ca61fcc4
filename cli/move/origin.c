/* Connects to the origin, and parses its INFO into struct origin_facts; see
 * origin.h. */
#include "cli/move/origin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/output/clock.h"

enum { OPEN_MS = 2000, VERSION_MIN = 7, VALUE_MAX = 4096 };

static int load_login(struct origin *o, const struct options *options,
                      struct err_info *info)
{
    const char *path = options->source_password_file;
    const char *user =
        options->source_user != NULL ? options->source_user : o->login.user;
    const char *password = o->login.password;

    if (path != NULL && path[0] != '\0') {
        int rc = password_read(path, &o->passwords, info);
        if (rc != 0) {
            return rc;
        }
        password = o->passwords.first;
    }
    o->credentials.user = user[0] != '\0' ? user : "default";
    o->credentials.password = password[0] != '\0' ? password : NULL;
    return user[0] != '\0' && password[0] == '\0'
               ? err_set(info, ERR_INVALID,
                         "a user of the source needs --source-password-file")
               : 0;
}

int origin_init(struct origin *o, const char *urls,
                const struct options *options, struct err_info *info)
{
    memset(o, 0, sizeof(*o));
    int rc = endpoint_list_parse_urls(&o->addresses, &o->login, urls, info);
    if (rc == 0 && o->login.db != 0) {
        rc = err_set(info, ERR_INVALID,
                     "a move takes all databases; remove the number from the "
                     "URL");
    }
    rc = rc == 0 ? load_login(o, options, info) : rc;
    if (rc != 0 ||
        (!o->login.tls && options->source_cacert == NULL &&
         options->source_cert == NULL && options->source_key == NULL)) {
        return rc;
    }
    return credentials_use_tls(&o->credentials, "source-",
                               options->source_cacert, options->source_cert,
                               options->source_key, info);
}

/* Correct the advice in a login or TLS error: it must name the --source-
 * options, not the options for the cluster. */
static int fail_access(int rc, struct err_info *info)
{
    static const char *const remedies[] = {" (set --",    " (check --",
                                           " (use an",    "; use a name",
                                           "; renew the", "; check "};

    if (rc != ERR_ACCESS) {
        return rc;
    }
    for (size_t i = 0; i < sizeof(remedies) / sizeof(remedies[0]); i++) {
        char *at = strstr(info->message, remedies[i]);
        if (at != NULL) {
            *at = '\0';
        }
    }
    err_add(info, strstr(info->message, "NOPERM") != NULL
                      ? "; allow it on the source, or use another --source-user"
                  : strstr(info->message, "TLS") != NULL ||
                          strstr(info->message, "trust") != NULL
                      ? "; check the URL, --source-cacert, --source-cert and "
                        "--source-key"
                      : "; check --source-user and --source-password-file");
    return rc;
}

bool origin_is_busy(const char *error)
{
    static const char *const codes[] = {"LOADING ", "BUSY ", "NOMASTERLINK ",
                                        "MASTERDOWN ", "ERR BGSAVE failed"};

    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        if (strncmp(error, codes[i], strlen(codes[i])) == 0) {
            return true;
        }
    }
    return false;
}

int origin_call(struct conn *c, const struct request *command,
                redisReply **reply, struct err_info *info)
{
    redisReply *got = NULL;
    char what[80];
    bool sent;
    int rc = conn_call(c, command, clock_now_ms() + ORIGIN_CALL_MS, &got, &sent,
                       info);

    if (rc == 0 && got->type == REDIS_REPLY_ERROR) {
        (void)snprintf(what, sizeof(what), "%s is refused by",
                       command->args[0]);
        rc = conn_fail_reply(c,
                             origin_is_busy(got->str) ? ERR_BUSY : ERR_INVALID,
                             what, got, info);
    }
    if (rc != 0 || reply == NULL) {
        freeReplyObject(got);
    } else {
        *reply = got;
    }
    return fail_access(rc, info);
}

int origin_probe(struct conn *c, const struct request *command,
                 struct err_info *info)
{
    int rc = origin_call(c, command, NULL, info);

    return rc == ERR_INVALID && strstr(info->message, "unknown command") == NULL
               ? 0
               : rc;
}

/* ---- INFO ---- */

/* Return a number of INFO; 0 if it is missing or negative. */
static uint64_t number_of(const char *text, const char *name)
{
    char value[INFO_TEXT_MAX];
    long long n =
        strtoll(info_text(text, name, value, sizeof(value)), NULL, 10);

    return n > 0 ? (uint64_t)n : 0;
}

/* Return the number after `prefix` in a value such as "keys=1,expires=2". */
static uint64_t member_of(const char *value, const char *prefix)
{
    const char *at = strstr(value, prefix);

    return at != NULL ? strtoull(at + strlen(prefix), NULL, 10) : 0;
}

void key_counts_parse(struct key_counts *out, const char *text)
{
    char name[16], value[INFO_TEXT_MAX];

    out->has_field_expiry = false;
    for (unsigned db = 0; db < STORE_DATABASES; db++) {
        out->has_field_expiry |= info_has_field_expiry(text, db);
        (void)snprintf(name, sizeof(name), "db%u", db);
        info_text(text, name, value, sizeof(value));
        out->all[db] = member_of(value, "keys=");
        /* The keys without an expiry. */
        out->lasting[db] = out->all[db] - member_of(value, ",expires=");
    }
}

/* The backlog is allocated as it fills, and counts toward maxmemory; see
 * freeMemoryGetNotCountedMemory in evict.c of Redis. */
static void parse_memory(struct origin_facts *f, const char *text)
{
    char policy[INFO_TEXT_MAX];

    f->used_bytes = number_of(text, "used_memory");
    f->n_functions = number_of(text, "number_of_functions");
    f->rss_bytes = number_of(text, "used_memory_rss");
    f->maxmemory = number_of(text, "maxmemory");
    f->ram_bytes = number_of(text, "total_system_memory");
    info_text(text, "maxmemory_policy", policy, sizeof(policy));
    f->may_evict = f->maxmemory != 0 && strcmp(policy, "noeviction") != 0;
    f->has_evicted = f->may_evict && number_of(text, "evicted_keys") != 0;
    /* Redis and Valkey have different names for this counter. */
    f->n_expired_fields =
        number_of(text, "expired_subkeys") + number_of(text, "expired_fields");

    uint64_t limit = f->maxmemory != 0   ? f->maxmemory
                     : f->ram_bytes != 0 ? f->ram_bytes
                                         : INT64_MAX;
    f->backlog_bytes_max = number_of(text, "repl_backlog_histlen") +
                           (limit > f->used_bytes ? limit - f->used_bytes : 0);
}

static void parse_facts(struct origin_facts *f, const char *text)
{
    char name[32], value[VALUE_MAX];

    memset(f, 0, sizeof(*f));
    f->is_master =
        strcmp(info_text(text, "role", value, sizeof(value)), "master") == 0;
    f->has_config_file =
        *info_text(text, "config_file", value, sizeof(value)) != '\0';
    f->is_stopping = *info_text(text, "shutdown_in_milliseconds", value,
                                sizeof(value)) != '\0';
    f->is_linked =
        strcmp(info_text(text, "master_link_status", value, sizeof(value)),
               "up") == 0;
    f->clock_offset_ms =
        (int64_t)number_of(text, "server_time_usec") / 1000 - clock_now_ms();
    parse_memory(f, text);
    info_text(text, "run_id", f->process_id, sizeof(f->process_id));
    info_text(text, "master_replid", f->id, sizeof(f->id));
    info_text(text, "master_replid2", f->old_id, sizeof(f->old_id));
    f->offset = number_of(text, "master_repl_offset");
    f->old_end = number_of(text, "second_repl_offset");
    f->backlog_first = number_of(text, "repl_backlog_first_byte_offset");
    f->backlog_bytes = number_of(text, "repl_backlog_size");
    key_counts_parse(&f->counts, text);
    /* Count the links, the replication connections of concordctl, separately
     * from real replicas. They are recognized by port 0: a link announces no
     * port, so that no Sentinel can promote it. */
    for (unsigned i = 0;; i++) {
        (void)snprintf(name, sizeof(name), "slave%u", i);
        if (*info_text(text, name, value, sizeof(value)) == '\0') {
            break;
        }
        ++*(member_of(value, ",port=") != 0 ? &f->n_replicas : &f->n_links);
    }
}

/* Return the reason why a move cannot follow the server with this INFO; NULL:
 * it can. */
static const char *obstacle(const char *text)
{
    char value[INFO_TEXT_MAX];

    if (*info_text(text, "raft_term", value, sizeof(value)) != '\0') {
        return "it is a node of ConcordKV; use export and import, or a backup";
    }
    if (*info_text(text, "sentinel_masters", value, sizeof(value)) != '\0') {
        return "it is a Sentinel; name the master and its replicas";
    }
    if (number_of(text, "cluster_enabled") != 0) {
        return "it is part of a Redis Cluster; import the RDB file of each "
               "master";
    }
    if (number_of(text, "redis_version") < VERSION_MIN) {
        return "it is older than Redis 7.0; upgrade it, or import its RDB file";
    }
    return NULL;
}

int origin_ask(struct conn *c, struct origin_facts *facts,
               struct err_info *info)
{
    const char *args[] = {"INFO"};
    redisReply *reply;
    int rc = origin_call(c, &(struct request){1, args, NULL}, &reply, info);

    if (rc != 0) {
        return rc;
    }
    const char *text = reply->type == REDIS_REPLY_STRING ? reply->str : "";
    if (obstacle(text) != NULL) {
        rc = conn_fail(c, ERR_INVALID, "cannot follow", obstacle(text), info);
    }
    parse_facts(facts, text);
    freeReplyObject(reply);
    return rc;
}

bool origin_contains(const struct origin_facts *facts,
                     const struct position *at)
{
    return at->id[0] != '\0' && at->offset <= facts->offset &&
           (strcmp(at->id, facts->id) == 0 ||
            (strcmp(at->id, facts->old_id) == 0 &&
             at->offset < facts->old_end));
}

bool origin_continues(const struct origin_facts *facts,
                      const struct position *from)
{
    return origin_contains(facts, from) &&
           from->offset + 1 >= facts->backlog_first;
}

/* ---- connecting ---- */

int origin_open(const struct origin *o, const struct endpoint *address,
                struct conn *c, struct origin_facts *facts,
                struct err_info *info)
{
    int rc = fail_access(conn_open_as(c, address, &o->credentials,
                                      clock_now_ms() + OPEN_MS, info),
                         info);

    rc = rc == 0 ? origin_ask(c, facts, info) : rc;
    if (rc != 0) {
        conn_close(c);
    }
    return rc;
}

int origin_open_master(const struct origin *o, const char *id, struct conn *c,
                       struct origin_facts *facts, struct err_info *info)
{
    int rc = ERR_AGAIN;

    c->redis = NULL;
    for (size_t i = 0; i < o->addresses.n_items && !origin_is_permanent(rc);
         i++) {
        struct origin_facts found;
        struct conn other;

        rc = origin_open(o, &o->addresses.items[i], &other, &found, info);
        if (rc == 0 && (!found.is_master || found.is_stopping)) {
            rc = conn_fail(&other, ERR_AGAIN, "cannot follow",
                           found.is_master
                               ? "it is shutting down"
                               : "it is a replica; name its master too",
                           info);
            conn_close(&other);
        }
        if (rc != 0) {
            continue;
        }
        conn_close(c);
        *c = other;
        *facts = found;
        if (id[0] == '\0' || strcmp(id, found.id) == 0 ||
            strcmp(id, found.old_id) == 0) {
            break;
        }
    }
    return conn_is_open(c) ? 0 : rc;
}
