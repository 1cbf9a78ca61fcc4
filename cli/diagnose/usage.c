/* Measures the keys of a cluster or backup; see usage.h. */
#include "cli/diagnose/usage.h"

#include <stdlib.h>

#include "cli/backup/load/load.h"
#include "cli/cluster/race.h"
#include "cli/cluster/scan.h"
#include "cli/cluster/view.h"
#include "cli/data/prefix.h"
#include "cli/data/survey.h"
#include "cli/diagnose/report.h"
#include "cli/output/clock.h"
#include "node/command/command.h"
#include "node/command/level.h"
#include "node/resp/resp.h"

/* MEMORY USAGE omits the share of a key in the tree of its database, which is
 * 17 to 28 bytes depending on the order of the writes. It also omits the index
 * of expiry times, which has an item with the time and the key. */
enum { TREE_BYTES = 22, EXPIRY_ITEM_BYTES = 24, ITEM_ALIGNMENT = 16 };

/* A node answers the requests for a page in a fraction of a millisecond. */
#define PAGE_KEYS "400"

static void end_group(struct usage *u)
{
    if (u->group_sums[USAGE_KEYS] > 0) {
        tally_offer(&u->groups, u->db, buffer_bytes(&u->group), u->group_sums);
        u->n_groups++;
    }
    u->groups.failed |= u->group.failed;
    memset(u->group_sums, 0, sizeof(u->group_sums));
    buffer_truncate(&u->group, 0);
}

/* item_bytes is the reply to MEMORY USAGE. */
static void count_key(struct usage *u, struct bytes key, uint64_t item_bytes,
                      bool expires)
{
    struct bytes group = report_group(key, report_prefix(u->in).size);
    size_t index_bytes =
        TREE_BYTES + (EXPIRY_ITEM_BYTES + key.size + ITEM_ALIGNMENT - 1) /
                         ITEM_ALIGNMENT * ITEM_ALIGNMENT;
    double bytes =
        (double)(item_bytes + TREE_BYTES + (expires ? index_bytes : 0));
    const double sums[TALLY_SUMS] = {bytes, 1, expires ? bytes : 0};
    struct progress *p = &u->transfer.progress;

    if (bytes_compare(group, buffer_bytes(&u->group)) != 0) {
        end_group(u);
        buffer_append(&u->group, group.data, group.size);
    }
    for (size_t i = 0; i < TALLY_SUMS; i++) {
        u->group_sums[i] += sums[i];
        u->total[i] += sums[i];
    }
    tally_offer(&u->keys, u->db, key, sums);
    p->done = ++p->n_items;
    if (p->n_items % 256 == 0) {
        progress_update(p, clock_now_ms());
    }
}

static uint32_t wanted_dbs(const struct usage *u)
{
    return transfer_has_db(u->in) ? UINT32_C(1) << u->in->options.db
                                  : SURVEY_ALL;
}

static void fail(struct usage *u, int rc, const char *message)
{
    err_set(&u->transfer.info, rc, "%s", message);
    u->transfer.code =
        rc == ERR_STOPPED ? EXIT_CODE_INTERRUPTED : EXIT_CODE_REFUSED;
}

static void finish(struct usage *u)
{
    progress_finish(&u->transfer.progress);
    tally_sort(&u->groups);
    tally_sort(&u->keys);
    if (clock_interrupted()) {
        fail(u, ERR_STOPPED, "interrupted");
    } else if (u->groups.failed || u->keys.failed) {
        fail(u, ERR_NOMEM, "out of memory");
    }
}

/* ---- a cluster ---- */

/* Send a command with one argument. The caller frees the reply, which is NULL
 * after a failure. */
static redisReply *call(struct transfer *t, const char *name, struct bytes arg)
{
    const char *args[] = {name, (const char *)arg.data};
    const size_t sizes[] = {strlen(name), arg.size};
    redisReply *reply = NULL;

    if (t->code == EXIT_CODE_OK) {
        t->code = client_call(&t->client, CLIENT_READ,
                              &(struct request){2, args, sizes},
                              clock_now_ms() + t->timeout_ms, &reply, &t->info);
    }
    return reply;
}

static void select_db(struct transfer *t, unsigned db)
{
    char number[TEXT_NUMBER_MAX];

    if (db != t->client.db) {
        freeReplyObject(call(t, "SELECT", bytes_of(text_count(number, db))));
    }
}

/* Name the nodes that are down, and connect to a follower if one is up to date.
 * Its reads are linearizable too, and its time is not taken from the writes. */
static void choose_node(struct transfer *t)
{
    enum { LAG_MAX = 10000 };
    static struct cluster_view view; /* large */
    struct client *c = &t->client;

    cluster_view_ask(&view, &c->endpoints, CLUSTER_NODE_MS);
    for (size_t i = 0; view.leader >= 0 && i < view.n_nodes; i++) {
        const struct cluster_node *node = &view.nodes[i];
        struct conn conn = {0};

        if (!node->reachable &&
            (!node->is_up || cluster_node_is_silent(node))) {
            verb_fail(0, "warning: %s", node->error.message);
        } else if (node->reachable && !conn_is_open(&c->conn) &&
                   node->info.role == INFO_ROLE_FOLLOWER &&
                   cluster_view_agrees(&view, NULL) &&
                   cluster_view_lag(&view, node) < LAG_MAX &&
                   conn_open(&conn, &node->endpoint,
                             clock_now_ms() + CLUSTER_NODE_MS, NULL) == 0) {
            client_adopt(c, &conn, &node->info);
            c->db = 0;
        }
        conn_close(&conn);
    }
}

/* One pipeline: SCAN for the next page unless the scan is done, then MEMORY
 * USAGE and PTTL for each key of the present page. */
struct turn {
    const redisReply *keys; /* NULL: none */
    bool asks_ttl;          /* else there is no PTTL */
    struct buffer requests;
    redisReply **replies;
    size_t n_requests, n_replies;
};

static struct bytes bytes_of_reply(const redisReply *reply)
{
    return (struct bytes){(const uint8_t *)reply->str, reply->len};
}

static void write_requests(struct turn *turn, struct scan *scan)
{
    static const char memory[] = "*3\r\n$6\r\nMEMORY\r\n$5\r\nUSAGE\r\n";
    static const char ttl[] = "*2\r\n$4\r\nPTTL\r\n";
    struct buffer *b = &turn->requests;
    struct request command;

    if (!scan->done) {
        scan_command(scan, &command);
        resp_array(b, (size_t)command.n_args);
        for (int i = 0; i < command.n_args; i++) {
            resp_bulk(b, command.args[i], command.sizes[i]);
        }
        turn->n_requests++;
    }
    for (size_t i = 0; turn->keys != NULL && i < turn->keys->elements; i++) {
        const redisReply *key = turn->keys->element[i];

        buffer_append(b, memory, sizeof(memory) - 1);
        resp_bulk(b, key->str, key->len);
        if (turn->asks_ttl) {
            buffer_append(b, ttl, sizeof(ttl) - 1);
            resp_bulk(b, key->str, key->len);
        }
        turn->n_requests += turn->asks_ttl ? 2 : 1;
    }
}

static void drop_replies(struct turn *turn)
{
    while (turn->n_replies > 0) {
        freeReplyObject(turn->replies[--turn->n_replies]);
    }
}

/* Errors: those of conn_call; ERR_AGAIN a reply asks for a retry. */
static int exchange(struct conn *c, struct turn *turn, struct err_info *info)
{
    struct iovec rest = {(void *)buffer_data(&turn->requests),
                         buffer_size(&turn->requests)};
    int64_t deadline_ms = clock_now_ms() + CLIENT_READ_TRY_MS;
    int rc = 0;

    while (rc == 0 && turn->n_replies < turn->n_requests) {
        redisReply *reply = NULL;
        size_t n = 0;

        rc = conn_take_reply(c, &reply, info);
        if (reply != NULL) {
            enum reply_class class = client_classify(reply);

            turn->replies[turn->n_replies++] = reply;
            if (class != REPLY_FINE && class != REPLY_REFUSED) {
                rc = conn_fail_reply(c, ERR_AGAIN, "rejected by", reply, info);
            }
            continue;
        }
        if (rc == 0 && (race_is_over() || clock_now_ms() >= deadline_ms)) {
            rc = conn_fail(c, ERR_AGAIN, "no reply from", "timed out", info);
        }
        if (rc == 0 && rest.iov_len > 0) {
            rc = conn_write(c, &rest, 1, &n, info);
            rest = (struct iovec){(char *)rest.iov_base + n, rest.iov_len - n};
        }
        short events = rest.iov_len > 0 ? POLLIN | POLLOUT : POLLIN;
        if (rc == 0 &&
            (race_poll(c->redis->fd, events, deadline_ms) & ~POLLOUT) != 0) {
            rc = conn_fill(c, info);
            deadline_ms = clock_now_ms() + CLIENT_READ_TRY_MS;
        }
    }
    return rc;
}

/* Get all replies from one node. Nothing is counted before, so a repetition on
 * another node neither skips nor repeats a key. */
static void run_turn(struct transfer *t, struct turn *turn)
{
    int64_t begin_ms = clock_now_ms(), end_ms = begin_ms + t->timeout_ms;

    while ((t->code = client_connect(&t->client, end_ms, &t->info)) == 0) {
        if (exchange(&t->client.conn, turn, &t->info) == 0) {
            transfer_end_outage(t);
            return;
        }
        drop_replies(turn);
        client_disconnect(&t->client);
        if (!clock_interrupted()) {
            transfer_begin_outage(t, begin_ms, t->info.message);
        }
        clock_back_off(begin_ms, CLIENT_PAUSE_MS, end_ms);
        if (clock_now_ms() >= end_ms) {
            t->code = EXIT_CODE_UNREACHABLE;
            return;
        }
    }
}

/* A key that has been deleted since SCAN is left out. */
static void count_page(struct usage *u, const struct turn *turn,
                       redisReply *const *facts)
{
    static const redisReply never = {.type = REDIS_REPLY_INTEGER,
                                     .integer = -1};
    const redisReply *keys = turn->keys;
    struct transfer *t = &u->transfer;

    for (size_t i = 0; t->code == EXIT_CODE_OK && i < keys->elements; i++) {
        const redisReply *memory = *facts++;
        const redisReply *ttl = turn->asks_ttl ? *facts++ : &never;
        bool has_memory = memory->type == REDIS_REPLY_INTEGER;

        if (memory->type == REDIS_REPLY_NIL) {
            continue;
        }
        if (!has_memory || ttl->type != REDIS_REPLY_INTEGER) {
            conn_fail_reply(&t->client.conn, ERR_PROTOCOL, "rejected by",
                            has_memory ? ttl : memory, &t->info);
            t->code = EXIT_CODE_REFUSED;
        } else if (ttl->integer >= -1) {
            count_key(u, bytes_of_reply(keys->element[i]),
                      (uint64_t)memory->integer, ttl->integer >= 0);
        }
    }
}

/* False if INFO shows that no key of the database expires. */
static bool may_expire(struct transfer *t, unsigned db)
{
    char name[TEXT_NUMBER_MAX], line[INFO_TEXT_MAX] = "";
    redisReply *reply = t->client.conn.lacks_info
                            ? NULL
                            : call(t, "INFO", bytes_of("keyspace"));

    snprintf(name, sizeof(name), "db%u", db);
    if (reply != NULL && reply->str != NULL) {
        info_text(reply->str, name, line, sizeof(line));
    }
    freeReplyObject(reply);
    return strstr(line, ",expires=0,") == NULL;
}

static void read_db(struct usage *u, const struct option_list *patterns)
{
    struct transfer *t = &u->transfer;
    redisReply *page = NULL; /* owns `keys` */
    const redisReply *keys = NULL;
    bool asks_ttl = may_expire(t, u->db);
    struct scan scan;

    scan_init(&scan, patterns);
    scan.count = PAGE_KEYS;
    scan.is_ordered = true;
    while (t->code == EXIT_CODE_OK && (!scan.done || keys != NULL)) {
        struct turn turn = {.keys = keys, .asks_ttl = asks_ttl};
        bool scans = !scan.done;

        write_requests(&turn, &scan);
        turn.replies = calloc(turn.n_requests + 1, sizeof(redisReply *));
        if (turn.replies == NULL || turn.requests.failed) {
            fail(u, ERR_NOMEM, "out of memory");
        } else {
            run_turn(t, &turn);
        }
        if (t->code == EXIT_CODE_OK && keys != NULL) {
            count_page(u, &turn, turn.replies + scans);
        }
        freeReplyObject(page);
        keys = page = NULL;
        if (t->code == EXIT_CODE_OK && scans) {
            page = turn.replies[0];
            turn.replies[0] = NULL;
            if (scan_take(&scan, page, &keys, &t->info) < 0) {
                t->code = EXIT_CODE_REFUSED;
            }
        }
        drop_replies(&turn);
        free(turn.replies);
        buffer_close(&turn.requests);
    }
    freeReplyObject(page);
    scan_close(&scan);
    end_group(u);
}

void usage_read_cluster(struct usage *u)
{
    const struct invocation *in = u->in;
    struct transfer *t = &u->transfer;
    char *pattern = prefix_pattern(in->n_args > 0 ? in->args[0] : "", false);
    const struct option_list patterns = {{pattern}, in->n_args > 0};
    struct survey survey;

    if (!in->options.direct) {
        choose_node(t);
    }
    t->code = client_connect(&t->client, verb_deadline_ms(in), &t->info);
    if (pattern == NULL) {
        fail(u, ERR_NOMEM, "out of memory");
    } else if (t->code == EXIT_CODE_OK && t->client.info.node_id == 0 &&
               !t->client.conn.lacks_info) {
        fail(u, ERR_INVALID,
             "the server is no node of ConcordKV; for a Redis, use "
             "'redis-cli --memkeys'");
    }
    select_db(t, (unsigned)in->options.db);
    survey_run(&survey, t, &patterns, wanted_dbs(u));
    u->is_incomplete = survey.is_incomplete;
    for (u->db = 0; u->db < STORE_DATABASES; u->db++) {
        if ((survey.filled >> u->db & 1) != 0) {
            select_db(t, u->db);
            read_db(u, &patterns);
        }
    }
    if (in->n_args == 0 && !transfer_has_db(in)) {
        redisReply *stats = call(t, "MEMORY", bytes_of("STATS"));

        if (stats != NULL && stats->elements > 1) { /* total.allocated */
            u->node_bytes = (uint64_t)stats->element[1]->integer;
        }
        freeReplyObject(stats);
    }
    free(pattern);
    finish(u);
}

/* ---- a backup ---- */

/* Run a command whose reply is a number, as a node would at the time of the
 * backup. Any other reply gives 0. */
static uint64_t ask_backup(struct usage *u, unsigned db, uint32_t argc,
                           const struct bytes *argv)
{
    struct store *store = u->backup.store;
    struct command_env env =
        command_env_for(store, level_get(store), u->backup.clock_ms);
    struct buffer reply = {0};

    env.db = db;
    env.is_unlogged = true;
    command_run(command_find(argv[0]), &env, argc, argv, &reply);
    u->keys.failed |= reply.failed;
    uint64_t n = !reply.failed && buffer_data(&reply)[0] == ':'
                     ? strtoull((const char *)buffer_data(&reply) + 1, NULL, 10)
                     : 0;
    buffer_close(&reply);
    return n;
}

/* store_visit_cb */
static bool count_item(void *ctx, struct store_item *item)
{
    struct usage *u = ctx;
    const struct bytes argv[] = {bytes_of("MEMORY"), bytes_of("USAGE"),
                                 store_item_key(item)};
    uint64_t bytes = ask_backup(u, u->db, 3, argv);

    if (bytes > 0) {
        count_key(u, argv[2], bytes, store_item_expire_ms(item) != 0);
    }
    return !clock_interrupted();
}

void usage_read_backup(struct usage *u)
{
    const struct options *o = &u->in->options;
    struct state_limit limit;

    u->transfer.code = load_moment(o->from_backup, o, &limit, &u->backup);
    if (u->transfer.code != EXIT_CODE_OK) {
        return;
    }
    for (u->db = 0; u->db < STORE_DATABASES; u->db++) {
        if ((wanted_dbs(u) >> u->db & 1) != 0) {
            store_visit_prefix(u->backup.store, u->db, report_prefix(u->in),
                               (struct bytes){NULL, 0}, count_item, u);
            end_group(u);
        }
    }
    finish(u);
}

/* ---- both ---- */

/* NULL for the type "none". */
static const char *length_command(const char *type)
{
    static const char *const names[] = {
        [STORE_STRING] = "STRLEN", [STORE_HASH] = "HLEN",
        [STORE_LIST] = "LLEN",     [STORE_SET] = "SCARD",
        [STORE_ZSET] = "ZCARD",    [STORE_STREAM] = "XLEN"};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(type, store_type_name((uint8_t)i)) == 0) {
            return names[i];
        }
    }
    return NULL;
}

uint64_t usage_describe(struct usage *u, const struct tally_row *key,
                        char type[USAGE_TYPE_MAX])
{
    struct transfer *t = &u->transfer;
    struct bytes name = tally_name(key);

    if (u->backup.store != NULL) {
        const struct store_item *item =
            store_get(u->backup.store, key->db, name);

        snprintf(type, USAGE_TYPE_MAX, "%s",
                 store_type_name(store_item_kind(item)));
        const struct bytes argv[] = {bytes_of(length_command(type)), name};
        return ask_backup(u, key->db, 2, argv);
    }
    select_db(t, key->db);
    redisReply *reply = call(t, "TYPE", name);
    snprintf(type, USAGE_TYPE_MAX, "%s",
             reply != NULL && reply->str != NULL ? reply->str : "none");
    freeReplyObject(reply);
    const char *command = length_command(type);
    reply = command != NULL ? call(t, command, name) : NULL;
    if (t->code == EXIT_CODE_REFUSED &&
        bytes_starts(bytes_of(t->info.message), bytes_of("WRONGTYPE"))) {
        t->code = EXIT_CODE_OK;
        snprintf(type, USAGE_TYPE_MAX, "none");
    }
    uint64_t length = reply != NULL ? (uint64_t)reply->integer : 0;
    freeReplyObject(reply);
    return length;
}

void usage_close(struct usage *u)
{
    client_close(&u->transfer.client);
    state_close(&u->backup);
    tally_clear(&u->groups);
    tally_clear(&u->keys);
    buffer_close(&u->group);
}
