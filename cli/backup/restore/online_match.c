/* Brings matching keys back into a cluster that is in use; see online.h.
 *
 * Each key appears by one command, which without --replace refuses to
 * overwrite. An EXISTS before it in the same transaction counts the key. A
 * large collection is first uploaded under a name that only this run uses. */
#include "cli/backup/restore/online.h"

#include <inttypes.h>

#include "cli/cluster/scan.h"
#include "cli/data/upload.h"
#include "cli/output/clock.h"
#include "cli/verb/match.h"
#include "cli/verb/moment.h"
#include "node/resp/resp.h"

/* The keys of the next transaction. Each has the same number of commands. */
struct group {
    struct buffer text;
    size_t n_keys, n_commands;
    const struct store_item *items[ONLINE_GROUP_MAX];
};

/* Return the client, which then uses the present database. */
static struct client *select_database(struct online *o)
{
    struct client *c = &o->move.transfer.client;

    if (c->db != o->db) {
        client_disconnect(c);
        c->db = o->db;
    }
    return c;
}

static bool has_expired(const struct store_item *item)
{
    uint64_t end_ms = store_item_end_ms(item);

    return end_ms != 0 && end_ms <= moment_now_ms();
}

/* Run a transaction. The caller frees *reply, also after a failure. */
static int transact(struct online *o, struct bytes commands, size_t n,
                    redisReply **reply)
{
    struct transfer *t = &o->move.transfer;

    progress_update(&t->progress, clock_now_ms());
    int code =
        client_call_transaction(select_database(o), commands, n,
                                verb_deadline_ms(o->move.in), reply, &t->info);
    for (size_t i = 0; code == EXIT_CODE_OK && i < (*reply)->elements; i++) {
        const redisReply *r = (*reply)->element[i];
        if (r->type == REDIS_REPLY_ERROR &&
            !bytes_starts(bytes_of(r->str), bytes_of("BUSYKEY "))) {
            code = move_fail(&o->move, EXIT_CODE_REFUSED, "%.300s", r->str);
        }
    }
    return code;
}

static int count_existing(struct online *o,
                          const struct store_item *const *items, size_t n)
{
    o->n_existing += n;
    return o->move.in->options.replace ? EXIT_CODE_OK
                                       : online_compare(o, items, n);
}

static int flush(struct online *o, struct group *g)
{
    redisReply *reply = NULL;

    if (g->n_keys == 0) {
        return EXIT_CODE_OK;
    }
    int code = g->text.failed
                   ? move_fail(&o->move, EXIT_CODE_REFUSED, "out of memory")
                   : transact(o, buffer_bytes(&g->text), g->n_commands, &reply);
    size_t n_existing = 0;
    for (size_t i = 0, k = 0;
         code == EXIT_CODE_OK && i < reply->elements && k < g->n_keys;
         i += g->n_commands / g->n_keys, k++) {
        if (reply->element[i]->integer != 0) {
            g->items[n_existing++] = g->items[k];
        } else {
            o->n_missing++;
        }
    }
    freeReplyObject(reply);
    buffer_truncate(&g->text, 0);
    g->n_keys = g->n_commands = 0;
    return code == EXIT_CODE_OK ? count_existing(o, g->items, n_existing)
                                : code;
}

/* Send the commands in o->spool, which build a collection under the expiring
 * key u->temporary. */
static int upload(struct online *o, struct upload *u)
{
    const size_t multi = strlen("*1\r\n$5\r\nMULTI\r\n"),
                 exec = strlen("*1\r\n$4\r\nEXEC\r\n");
    struct record collection = {.spool = &o->spool}, piece;
    int code;

    do {
        redisReply *reply = NULL;
        code = upload_next(u, &collection, &piece) != 0
                   ? EXIT_CODE_REFUSED
                   : transact(o,
                              (struct bytes){buffer_data(&u->text) + multi,
                                             piece.command_size - multi - exec},
                              piece.n_replies - 2, &reply);
        if (code == EXIT_CODE_OK) {
            (void)upload_take_reply(u, reply);
        }
        freeReplyObject(reply);
    } while (code == EXIT_CODE_OK && u->is_active);
    return code;
}

/* Upload a large collection, and rename it into place. g must be empty. */
static int send_large(struct online *o, struct group *g,
                      const struct store_item *item)
{
    bool replaces = o->move.in->options.replace;
    struct upload u = {&o->move.transfer, .is_staged = true};
    struct bytes key = store_item_key(item);
    int code = online_spool_collection(o, item);

    code = code == EXIT_CODE_OK ? upload(o, &u) : code;
    if (code == EXIT_CODE_OK) {
        struct bytes staged = buffer_bytes(&u.temporary);
        online_put(&g->text, 2, "EXISTS", key);
        online_put_expiry(&g->text, staged, item);
        online_put(&g->text, 3, replaces ? "RENAME" : "RENAMENX", staged);
        resp_bulk(&g->text, key.data, key.size);
        online_put(&g->text, 2, "DEL", staged);
        g->items[g->n_keys++] = item;
        g->n_commands = 4;
        code = flush(o, g);
    }
    upload_close(&u);
    return code;
}

static int add_key(struct online *o, struct group *g,
                   const struct store_item *item)
{
    const struct options *options = &o->move.in->options;
    size_t start = buffer_size(&g->text);
    redisReply *reply = NULL;

    online_put(&g->text, 2, "EXISTS", store_item_key(item));
    if (options->dry_run || online_put_key(o, item, &g->text) ||
        g->text.failed) {
        g->n_commands += options->dry_run ? 1 : 2;
        g->items[g->n_keys] = item;
        return ++g->n_keys == ONLINE_GROUP_MAX ||
                       buffer_size(&g->text) > COMMAND_SPOOL_PIECE_BYTES
                   ? flush(o, g)
                   : EXIT_CODE_OK;
    }
    /* A needless upload could fill the memory of the cluster. */
    int code =
        transact(o, bytes_after(buffer_bytes(&g->text), start), 1, &reply);
    bool stays = code == EXIT_CODE_OK && !options->replace &&
                 reply->elements == 1 && reply->element[0]->integer != 0;
    freeReplyObject(reply);
    buffer_truncate(&g->text, start);
    code = code == EXIT_CODE_OK ? flush(o, g) : code;
    return code != EXIT_CODE_OK ? code
           : stays              ? count_existing(o, &item, 1)
                                : send_large(o, g, item);
}

static int send_database(struct online *o)
{
    const struct option_list *patterns = &o->move.in->options.matches;
    struct progress *progress = &o->move.transfer.progress;
    struct group g = {.n_keys = 0};
    const struct store_item *item;
    int code = EXIT_CODE_OK;

    for (uint64_t i = 0; code == EXIT_CODE_OK &&
                         (item = store_at(o->state.store, o->db, i)) != NULL;
         i++) {
        uint64_t n_steps = 0;
        bool matches = match_key(patterns, store_item_key(item), &n_steps);
        progress->done = ++progress->n_items;
        if (n_steps >= GLOB_GAVE_UP) {
            code = move_fail(&o->move, EXIT_CODE_USAGE,
                             "--match takes too long for a key; simplify it");
        } else if (matches && has_expired(item)) {
            o->n_expired++;
        } else if (matches) {
            code = add_key(o, &g, item);
        }
    }
    if (code != EXIT_CODE_OK) {
        struct bytes key = store_item_key(item);
        char shown[80];
        move_fail(&o->move, code, "at key '%s': %.300s",
                  err_escape(shown, sizeof shown, key.data, key.size),
                  o->move.transfer.info.message);
    }
    code = code == EXIT_CODE_OK ? flush(o, &g) : code;
    buffer_close(&g.text);
    return code;
}

/* Find the matching keys of the present database that only the cluster has. */
static int find_extra(struct online *o)
{
    struct transfer *t = &o->move.transfer;
    int code = EXIT_CODE_OK;
    struct scan scan;

    scan_init(&scan, &o->move.in->options.matches);
    while (code == EXIT_CODE_OK && !scan.done) {
        struct request command;
        redisReply *reply = NULL;
        const redisReply *keys = NULL;
        int rc = 0;

        scan_command(&scan, &command);
        code = client_call(select_database(o), CLIENT_READ, &command,
                           verb_deadline_ms(o->move.in), &reply, &t->info);
        scan.is_ordered = t->client.info.node_id != 0;
        if (code == EXIT_CODE_OK || code == EXIT_CODE_REFUSED) {
            rc = code == EXIT_CODE_OK ? scan_take(&scan, reply, &keys, &t->info)
                                      : scan_refused(&scan, &t->info);
            code = rc < 0 ? EXIT_CODE_REFUSED : EXIT_CODE_OK;
        }
        for (size_t i = 0; rc > 0 && i < keys->elements; i++) {
            struct bytes key = {(const uint8_t *)keys->element[i]->str,
                                keys->element[i]->len};
            if (store_get(o->state.store, o->db, key) == NULL) {
                online_keys_add(o, &o->extra, key);
            }
        }
        freeReplyObject(reply);
    }
    scan_close(&scan);
    return code;
}

/* Call a function for each database of the restore, until it fails. */
static int visit_databases(struct online *o, int (*visit)(struct online *o))
{
    const struct options *options = &o->move.in->options;
    int code = EXIT_CODE_OK;

    for (o->db = 0; code == EXIT_CODE_OK && o->db < STORE_DATABASES; o->db++) {
        if (!options->seen.has[OPTION_DB] || options->db == o->db) {
            code = visit(o);
        }
    }
    return code;
}

int online_match(struct online *o)
{
    struct transfer *t = &o->move.transfer;

    t->client.uses_once = !o->move.in->options.dry_run;
    int code = visit_databases(o, send_database);
    if (code != EXIT_CODE_OK) {
        return move_fail(&o->move, code,
                         "stopped after %" PRIu64
                         " keys, and can be run again: %.400s",
                         o->n_missing + o->n_existing, t->info.message);
    }
    if (o->n_missing + o->n_existing + o->n_expired == 0) {
        return move_fail(&o->move, EXIT_CODE_NOT_FOUND,
                         "no key matches in the state at index %" PRIu64 "; %s",
                         o->state.index, online_advise_at(o));
    }
    /* The restore is complete even if this search fails. */
    if (visit_databases(o, find_extra) != EXIT_CODE_OK) {
        progress_finish(&t->progress);
        verb_fail(0,
                  "warning: cannot count the matching keys that this state "
                  "lacks, which stay: %s",
                  transfer_printable(&t->info));
    }
    return EXIT_CODE_OK;
}
