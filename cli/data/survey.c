/* Finds the databases that have keys for an export; see survey.h. */
#include "cli/data/survey.h"

#include <inttypes.h>
#include <string.h>

#include "cli/cluster/scan.h"
#include "cli/output/clock.h"
#include "node/store/store.h"

/* Returns the reply, which the caller frees; NULL after a failure. */
static redisReply *call(struct transfer *t, struct request command)
{
    redisReply *reply = NULL;

    if (t->code == EXIT_CODE_OK) {
        t->code = client_call(&t->client, CLIENT_READ, &command,
                              clock_now_ms() + t->timeout_ms, &reply, &t->info);
    }
    return reply;
}

/* If the last call got an error reply with these words, go on, and return true.
 */
static bool take_refusal(struct transfer *t, const char *words)
{
    bool found =
        t->code == EXIT_CODE_REFUSED && strstr(t->info.message, words) != NULL;

    if (found) {
        t->code = EXIT_CODE_OK;
        t->info = (struct err_info){0, ""};
    }
    return found;
}

static bool has_any_key(struct transfer *t)
{
    const char *args[] = {"DBSIZE"};
    redisReply *reply = call(t, (struct request){1, args, NULL});
    uint64_t n = reply != NULL ? (uint64_t)reply->integer : 0;

    t->progress.total += n;
    freeReplyObject(reply);
    return n > 0;
}

static bool has_match(struct transfer *t, const struct option_list *patterns)
{
    struct scan scan;
    bool found = false;

    scan_init(&scan, patterns);
    while (t->code == EXIT_CODE_OK && !scan.done && !found) {
        const redisReply *keys = NULL;
        struct request command;

        scan_command(&scan, &command);
        redisReply *reply = call(t, command);
        if (reply != NULL) {
            scan.is_ordered = t->client.info.node_id != 0;
            int rc = scan_take(&scan, reply, &keys, &t->info);
            found = rc > 0 && keys->elements > 0;
            t->code = rc < 0 ? EXIT_CODE_REFUSED : EXIT_CODE_OK;
        } else if (t->code == EXIT_CODE_REFUSED &&
                   scan_refused(&scan, &t->info) == 0) {
            t->code = EXIT_CODE_OK;
        }
        freeReplyObject(reply);
    }
    scan_close(&scan);
    return found;
}

/* Read the lines "db3:keys=1,.." of INFO. */
static void count_unread(struct survey *s, struct transfer *t, uint32_t denied)
{
    const char *args[] = {"INFO", "keyspace"};
    redisReply *reply = call(t, (struct request){2, args, NULL});

    if (take_refusal(t, "NOPERM") || take_refusal(t, "unknown command")) {
        s->is_incomplete = denied != 0;
    }
    for (const char *at = reply != NULL ? reply->str : NULL; at != NULL;
         at = strchr(at, '\n')) {
        uint64_t db, n_keys;

        at += *at == '\n';
        if (sscanf(at, "db%" SCNu64 ":keys=%" SCNu64, &db, &n_keys) != 2) {
            continue;
        }
        if (db >= STORE_DATABASES) {
            s->n_beyond += n_keys;
        } else {
            s->is_incomplete |= n_keys > 0 && (denied >> db & 1) != 0;
        }
    }
    freeReplyObject(reply);
}

/* As call, but any error reply only gives NULL. */
static redisReply *probe(struct transfer *t, const char *name, const char *word)
{
    const char *args[] = {name, word};
    bool has_failed = t->code != EXIT_CODE_OK;
    redisReply *reply = call(t, (struct request){2, args, NULL});

    (void)(has_failed || take_refusal(t, ""));
    return reply;
}

/* Whether the server is part of a Redis Cluster, unless one master has all
 * slots. A user who may not list them can still call HELLO. */
static bool is_shard(struct transfer *t)
{
    redisReply *reply = probe(t, "CLUSTER", "NODES");
    bool found = false;

    if (reply != NULL && reply->str != NULL) {
        found = strstr(reply->str, " 0-16383") == NULL;
    } else {
        freeReplyObject(reply);
        reply = probe(t, "HELLO", "2");
        for (size_t i = 0; reply != NULL && i < reply->elements; i++) {
            const char *word = reply->element[i]->str;
            found |= word != NULL && strcmp(word, "cluster") == 0;
        }
    }
    freeReplyObject(reply);
    return found;
}

void survey_run(struct survey *s, struct transfer *t,
                const struct option_list *patterns, uint32_t wanted)
{
    const uint64_t first = t->client.db;
    uint32_t denied = 0;

    *s = (struct survey){0};
    for (unsigned i = 0; i < STORE_DATABASES && t->code == EXIT_CODE_OK; i++) {
        unsigned db = (unsigned)(first + i) % STORE_DATABASES;
        char number[TEXT_NUMBER_MAX];
        const char *args[] = {"SELECT", number};

        if ((wanted >> db & 1) == 0) {
            continue;
        }
        if (i > 0) {
            (void)snprintf(number, sizeof(number), "%u", db);
            freeReplyObject(call(t, (struct request){2, args, NULL}));
        }
        if (take_refusal(t, "out of range") ||
            take_refusal(t, "cluster mode")) {
            continue; /* this Redis has fewer databases */
        }
        if (take_refusal(t, "NOPERM") || take_refusal(t, "unknown command")) {
            denied |= UINT32_C(1) << db;
        } else if (patterns->n_items > 0 ? has_match(t, patterns)
                                         : has_any_key(t)) {
            s->filled |= UINT32_C(1) << db;
        }
    }
    s->is_shard = t->client.info.node_id == 0 && is_shard(t);
    if (wanted == SURVEY_ALL && t->code == EXIT_CODE_OK) {
        count_unread(s, t, denied);
    }
}
