/* Makes the source of a move refuse writes by raising min-replicas-to-write,
 * and restores that setting; see gate.h. */
#include "cli/move/gate.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cli/output/clock.h"

enum { SHUT_REPLICAS = 1000, SHUT_LAG_S = 10, RETRY_MS = 100 };

static const char replicas_name[] = "min-replicas-to-write";
static const char lag_name[] = "min-replicas-max-lag";

/* ---- settings ---- */

static int get_setting(struct conn *c, const char *name, uint64_t *out,
                       struct err_info *info)
{
    const char *args[] = {"CONFIG", "GET", name};
    redisReply *reply;
    int rc = origin_call(c, &(struct request){3, args, NULL}, &reply, info);

    if (rc != 0) {
        return rc;
    }
    if (reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 &&
        reply->element[1]->type == REDIS_REPLY_STRING) {
        *out = strtoull(reply->element[1]->str, NULL, 10);
    } else {
        rc = conn_fail(c, ERR_INVALID, "a setting is missing on", name, info);
    }
    freeReplyObject(reply);
    return rc;
}

static int get_settings(struct conn *c, struct gate_settings *out,
                        struct err_info *info)
{
    int rc = get_setting(c, replicas_name, &out->n_replicas, info);

    return rc == 0 ? get_setting(c, lag_name, &out->lag_s, info) : rc;
}

static int set_settings(struct conn *c, struct gate_settings s,
                        struct err_info *info)
{
    char n[24], lag[24];
    const char *args[] = {"CONFIG", "SET", replicas_name, n, lag_name, lag};

    (void)snprintf(n, sizeof(n), "%" PRIu64, s.n_replicas);
    (void)snprintf(lag, sizeof(lag), "%" PRIu64, s.lag_s);
    return origin_call(c, &(struct request){6, args, NULL}, NULL, info);
}

static int save_settings(struct gate_server *s, struct err_info *info)
{
    const char *args[] = {"CONFIG", "REWRITE"};

    return s->facts.has_config_file
               ? origin_call(&s->conn, &(struct request){2, args, NULL}, NULL,
                             info)
               : conn_fail(&s->conn, ERR_NOTFOUND, "cannot save the setting on",
                           "it has no configuration file", info);
}

/* ---- the text `undo`, which records the earlier settings ---- */

/* Read a line, and advance *text. False at the end. */
static bool next_line(const char **text, struct endpoint *address,
                      struct gate_settings *settings)
{
    size_t size = strcspn(*text, " ");
    char *end;

    if (endpoint_parse(address, *text, size, NULL) != 0) {
        return false;
    }
    settings->n_replicas = strtoull(*text + size, &end, 10);
    settings->lag_s = strtoull(end, &end, 10);
    *text = end + (*end == '\n');
    return true;
}

void gate_record_settings(const struct gate *g, char undo[SOURCE_TEXT_MAX + 1])
{
    struct endpoint_list noted = {.n_items = 0};
    char address[ENDPOINT_TEXT_MAX];
    struct gate_settings ignored;
    const char *text = undo;

    while (noted.n_items < ENDPOINT_LIST_MAX &&
           next_line(&text, &noted.items[noted.n_items], &ignored)) {
        noted.n_items++;
    }
    for (size_t i = 0; i < g->n_servers; i++) {
        const struct gate_server *s = &g->servers[i];
        size_t size = strlen(undo);

        if (!endpoint_list_has(&noted, &s->conn.peer)) {
            (void)snprintf(undo + size, SOURCE_TEXT_MAX + 1 - size,
                           "%s %" PRIu64 " %" PRIu64 "\n",
                           endpoint_format(address, &s->conn.peer),
                           s->settings.n_replicas, s->settings.lag_s);
        }
    }
}

/* An address in `undo` is never contacted unless the user has named it too,
 * because it would receive the password of the source. */
int gate_check_undo_addresses(const struct origin *o, const char *undo,
                              struct err_info *info)
{
    char text[ENDPOINT_TEXT_MAX];
    struct gate_settings ignored;
    struct endpoint address;

    while (next_line(&undo, &address, &ignored)) {
        if (!endpoint_list_has(&o->addresses, &address)) {
            return err_set(info, ERR_INVALID,
                           "an earlier --finish has stopped the writes on %s; "
                           "name that address too",
                           endpoint_format(text, &address));
        }
    }
    return 0;
}

/* ---- all servers ---- */

/* Check that the servers are replicas of the master, and that they include the
 * n_connected replicas which are connected to a master. Addresses cannot show
 * that, because a server can have several. */
static int check_replicas(const struct gate *g, uint64_t n_connected,
                          struct err_info *info)
{
    const struct origin_facts *master = &g->master->facts;
    uint64_t n_named = 0;

    for (size_t i = 0; i < g->n_servers; i++) {
        const struct gate_server *s = &g->servers[i];

        if (strcmp(s->facts.id, master->id) != 0 &&
            (s->facts.is_linked || strcmp(s->facts.id, master->old_id) != 0)) {
            return conn_fail(
                &s->conn, ERR_INVALID, "cannot rely on",
                "its replication id is not that of the master; remove it from "
                "the URL, or wait until it has synchronized",
                info);
        }
        bool counts = s->facts.is_linked;
        for (size_t k = 0; k < i; k++) {
            counts &= strcmp(s->facts.process_id,
                             g->servers[k].facts.process_id) != 0;
        }
        n_named += counts;
    }
    if (n_named < n_connected) {
        return err_set(
            info, ERR_INVALID,
            "the URL lacks replicas of the source, which could accept writes "
            "after a failover; name all of them, as in redis://A,redis://B");
    }
    return 0;
}

static int check_roles(struct gate *g, struct err_info *info)
{
    uint64_t n_masters = 0, n_replicas = 0;

    for (size_t i = 0; i < g->n_servers; i++) {
        struct gate_server *s = &g->servers[i];

        g->master = s->facts.is_master ? s : g->master;
        n_masters += s->facts.is_master;
        n_replicas += s->facts.n_replicas;
    }
    if (n_masters != 1) {
        return err_set(info, ERR_INVALID,
                       "the addresses of the source have %" PRIu64
                       " masters; name one master and its replicas",
                       n_masters);
    }
    return check_replicas(g, n_replicas, info);
}

int gate_connect(struct gate *g, const struct origin *o, struct err_info *info)
{
    const char *probe[] = {"CONFIG", "SET", "concordctl-probe", ""};
    int rc = 0;

    memset(g, 0, sizeof(*g));
    while (rc == 0 && g->n_servers < o->addresses.n_items) {
        struct gate_server *s = &g->servers[g->n_servers];

        rc = origin_open(o, &o->addresses.items[g->n_servers++], &s->conn,
                         &s->facts, info);
        rc = rc == 0 ? get_settings(&s->conn, &s->settings, info) : rc;
        rc = rc == 0 ? origin_probe(&s->conn, &(struct request){4, probe, NULL},
                                    info)
                     : rc;
    }
    if (rc != 0 && !origin_is_permanent(rc) && o->addresses.n_items > 1) {
        err_add(info, "; start it, or leave it out if it stays down");
    }
    return rc == 0 ? check_roles(g, info) : rc;
}

void gate_disconnect(struct gate *g)
{
    for (size_t i = 0; i < g->n_servers; i++) {
        conn_close(&g->servers[i].conn);
    }
}

/* Make one server refuse writes. min-replicas-max-lag must not be 0, because
 * that disables min-replicas-to-write. */
static int shut(struct gate_server *s, struct err_info *info)
{
    uint64_t lag_s = s->settings.lag_s != 0 ? s->settings.lag_s : SHUT_LAG_S;

    return set_settings(&s->conn, (struct gate_settings){SHUT_REPLICAS, lag_s},
                        info);
}

bool gate_was_shut(const struct gate *g)
{
    return g->master->settings.n_replicas == SHUT_REPLICAS;
}

int gate_shut(struct gate *g, struct err_info *info)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < g->n_servers; i++) {
        rc = &g->servers[i] != g->master ? shut(&g->servers[i], info) : 0;
    }
    return rc == 0 ? shut(g->master, info) : rc;
}

int gate_verify(struct gate *g, struct err_info *info)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < g->n_servers; i++) {
        struct gate_server *s = &g->servers[i];
        struct gate_settings now = {0, 0};

        rc = origin_ask(&s->conn, &s->facts, info);
        rc = rc == 0 ? get_settings(&s->conn, &now, info) : rc;
        if (rc == 0 && (now.n_replicas != SHUT_REPLICAS || now.lag_s == 0 ||
                        s->facts.is_master != (s == g->master))) {
            rc = conn_fail(&s->conn, ERR_INVALID, "cannot rely on",
                           "its role or its settings have changed", info);
        }
    }
    return rc;
}

int gate_save(struct gate *g, struct err_info *info)
{
    int first = 0;

    for (size_t i = 0; i < g->n_servers; i++) {
        struct err_info later;
        int rc = save_settings(&g->servers[i], first == 0 ? info : &later);

        first = first == 0 ? rc : first;
    }
    return first;
}

static int restore(const struct origin *o, const struct endpoint *address,
                   struct gate_settings was, bool saves, struct err_info *info)
{
    struct gate_server s;
    int rc = origin_open(o, address, &s.conn, &s.facts, info);

    rc = rc == 0 ? get_settings(&s.conn, &s.settings, info) : rc;
    if (rc == 0 && (s.settings.n_replicas != was.n_replicas ||
                    s.settings.lag_s != was.lag_s)) {
        rc = set_settings(&s.conn, was, info);
    }
    if (rc == 0 && saves) {
        /* Ignore a permanent refusal of CONFIG REWRITE. The server has then
         * refused it during --finish too, so its file still has the earlier
         * settings. */
        rc = save_settings(&s, info);
        rc = rc == ERR_NOTFOUND || origin_is_permanent(rc) ? 0 : rc;
    }
    conn_close(&s.conn);
    return rc;
}

int gate_restore(const struct origin *o, const char *undo, bool saves,
                 int64_t deadline_ms, struct err_info *info)
{
    int64_t begin_ms = clock_now_ms();

    for (;;) {
        struct gate_settings was;
        struct endpoint address;
        struct err_info why;
        int failure = 0;

        for (const char *text = undo; next_line(&text, &address, &was);) {
            int rc = restore(o, &address, was, saves, &why);

            if (rc != 0) {
                failure = rc;
                *info = why;
            }
        }
        if (failure == 0 || origin_is_permanent(failure) ||
            clock_interrupted() || clock_now_ms() >= deadline_ms) {
            return failure;
        }
        clock_back_off(begin_ms, RETRY_MS, deadline_ms);
    }
}
