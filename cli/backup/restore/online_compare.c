/* Compares keys of a backup with those of the cluster; see online.h.
 *
 * A probe is a read command for the expiry, the size or one element of a key.
 * It runs on the loaded backup and on the cluster, and the replies must be
 * equal. Elements are asked for by name or position, so their encoding and the
 * order of a hash do not matter. Probes are sent in batches of limited size. */
#include "cli/backup/restore/online.h"

#include <inttypes.h>

#include "cli/output/clock.h"
#include "cli/verb/moment.h"
#include "node/command/stream.h"
#include "node/resp/limit.h"
#include "node/resp/resp.h"

enum { PROBES_MAX = 1024, WORDS_MAX = 6, NUMBER_SIZE = 48 };

struct probe {
    size_t key;        /* an index of `items` */
    size_t start, end; /* of its command in `text` */
    bool has_idle_time;
    redisReply *expected; /* owned */
};

struct compare {
    struct online *online;
    int code;
    const struct store_item *const *items;
    bool differs[ONLINE_GROUP_MAX];
    size_t key; /* the one that gets probes */
    redisReader *reader;
    struct buffer text, reply;
    size_t n_probes, reply_bytes;
    struct probe probes[PROBES_MAX];
};

/* ---- batches ---- */

static bool is_equal(const redisReply *a, const redisReply *b)
{
    bool same = a->type == b->type && a->integer == b->integer &&
                a->elements == b->elements && a->len == b->len &&
                (a->len == 0 || memcmp(a->str, b->str, a->len) == 0);
    for (size_t i = 0; same && i < a->elements; i++) {
        same = is_equal(a->element[i], b->element[i]);
    }
    return same;
}

/* A row of XPENDING has an id, a consumer, an idle time and a count. */
static void clear_idle_time(const redisReply *rows)
{
    if (rows->elements == 1 && rows->element[0]->elements == 4) {
        rows->element[0]->element[2]->integer = 0;
    }
}

/* Run probes on the cluster. Returns false if their replies were too long. */
static bool send_probes(struct compare *c, const struct probe *p, size_t n)
{
    struct transfer *t = &c->online->move.transfer;
    struct bytes text = {buffer_data(&c->text) + p->start,
                         p[n - 1].end - p->start};
    int64_t deadline = verb_deadline_ms(c->online->move.in);
    redisReply *reply = NULL;
    bool used_once = t->client.uses_once;

    /* A token would keep the replies in the cluster; reads can be repeated. */
    t->client.uses_once = false;
    do {
        c->code = client_call_transaction(&t->client, text, n, deadline, &reply,
                                          &t->info);
    } while (c->code == EXIT_CODE_UNKNOWN && clock_now_ms() < deadline &&
             !clock_interrupted());
    t->client.uses_once = used_once;
    bool is_too_long = c->code == EXIT_CODE_REFUSED &&
                       strstr(t->info.message, LIMIT_SUFFIX_REPLY) != NULL;
    for (size_t i = 0; c->code == EXIT_CODE_OK && i < n; i++) {
        const redisReply *r = i < reply->elements ? reply->element[i] : reply;
        if (p[i].has_idle_time) {
            clear_idle_time(r);
            clear_idle_time(p[i].expected);
        }
        is_too_long |= r->type == REDIS_REPLY_ERROR &&
                       strstr(r->str, LIMIT_SUFFIX_REPLY) != NULL;
        c->differs[p[i].key] |= !is_too_long && !is_equal(r, p[i].expected);
    }
    c->code = is_too_long ? EXIT_CODE_OK : c->code;
    freeReplyObject(reply);
    progress_update(&t->progress, clock_now_ms());
    return !is_too_long;
}

static void flush(struct compare *c)
{
    /* A large element of one key can push the replies of the others over the
     * limit of the node. Each probe is then sent alone. */
    bool is_done = c->code != EXIT_CODE_OK || c->n_probes == 0 ||
                   send_probes(c, c->probes, c->n_probes);
    for (size_t i = 0; i < c->n_probes; i++) {
        if (!is_done && c->code == EXIT_CODE_OK &&
            !c->differs[c->probes[i].key]) {
            bool fits = send_probes(c, &c->probes[i], 1);
            c->differs[c->probes[i].key] |= !fits;
        }
        freeReplyObject(c->probes[i].expected);
    }
    buffer_truncate(&c->text, 0);
    c->n_probes = c->reply_bytes = 0;
}

static bool is_undecided(const struct compare *c)
{
    return c->code == EXIT_CODE_OK && !c->differs[c->key];
}

/* Add a probe. In `words`, @ stands for the key, and $ for `name`. */
static void probe(struct compare *c, const char *words, struct bytes name)
{
    struct command_env env =
        command_env_for(c->online->state.store, LEVEL_MAX, moment_now_ms());
    struct probe *p = &c->probes[c->n_probes];
    struct bytes argv[WORDS_MAX];
    uint32_t argc = 0;
    void *expected = NULL;

    for (size_t size; *words != '\0'; words += size + (words[size] == ' ')) {
        size = strcspn(words, " ");
        argv[argc++] = *words == '@' ? store_item_key(c->items[c->key])
                       : *words == '$'
                           ? name
                           : (struct bytes){(const uint8_t *)words, size};
    }
    *p = (struct probe){.key = c->key, .start = buffer_size(&c->text)};
    resp_array(&c->text, argc);
    for (uint32_t i = 0; i < argc; i++) {
        resp_bulk(&c->text, argv[i].data, argv[i].size);
    }
    env.db = c->online->db;
    buffer_truncate(&c->reply, 0);
    const struct command *command = command_find(argv[0]);
    command_run(command, &env, argc, argv, &c->reply);
    if (c->text.failed || c->reply.failed || c->reader == NULL ||
        redisReaderFeed(c->reader, (const char *)buffer_data(&c->reply),
                        buffer_size(&c->reply)) != REDIS_OK ||
        redisReaderGetReply(c->reader, &expected) != REDIS_OK ||
        expected == NULL) {
        c->code =
            move_fail(&c->online->move, EXIT_CODE_REFUSED, "out of memory");
        return;
    }
    p->end = buffer_size(&c->text);
    p->has_idle_time = command->code == COMMAND_CODE_XPENDING;
    p->expected = expected;
    c->reply_bytes += buffer_size(&c->reply);
    if (++c->n_probes == PROBES_MAX ||
        p->end + c->reply_bytes > COMMAND_SPOOL_PIECE_BYTES) {
        flush(c);
    }
}

/* ---- the probes of each type ---- */

#define NO_NAME bytes_of("")

static void probe_string(struct compare *c, size_t size)
{
    char words[2 * NUMBER_SIZE];

    for (size_t at = 0; at < size && is_undecided(c);
         at += COMMAND_SPOOL_PIECE_BYTES) {
        (void)snprintf(words, sizeof words, "GETRANGE @ %zu %zu", at,
                       at + COMMAND_SPOOL_PIECE_BYTES - 1);
        probe(c, words, NO_NAME);
    }
}

static void probe_elements(struct compare *c, const struct collection *value)
{
    char words[2 * NUMBER_SIZE];
    struct collection_iter it;
    struct element e;

    collection_seek(&it, value, 0, false);
    for (uint64_t i = 0; is_undecided(c) && collection_next(&it, &e); i++) {
        if (value->type == STORE_LIST) {
            (void)snprintf(words, sizeof words, "LINDEX @ %" PRIu64, i);
            probe(c, words, NO_NAME);
        } else if (value->type != STORE_HASH) {
            probe(c, value->type == STORE_SET ? "SISMEMBER @ $" : "ZSCORE @ $",
                  e.name);
        } else {
            probe(c, "HGET @ $", e.name);
            /* A Redis reports no level, and may lack this command. */
            if (c->online->move.transfer.client.info.level != 0) {
                probe(c, "HPEXPIRETIME @ FIELDS 1 $", e.name);
            }
        }
    }
}

/* Probe the range that has only this id, in a stream or in its group. */
static void probe_id(struct compare *c, struct stream_id id,
                     const struct stream_group *group)
{
    char text[NUMBER_SIZE], words[3 * NUMBER_SIZE];

    (void)snprintf(text, sizeof text, "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
    (void)snprintf(words, sizeof words,
                   group != NULL ? "XPENDING @ $ %s %s 1" : "XRANGE @ %s %s",
                   text, text);
    probe(c, words, group != NULL ? group->name : NO_NAME);
}

static void probe_stream(struct compare *c, const struct collection *value)
{
    struct stream s = {.c = *value};
    struct stream_iter it, groups;
    struct stream_entry entry;
    struct stream_group group;
    struct stream_pending pending;

    stream_load(&s);
    probe(c, "XINFO GROUPS @", NO_NAME);
    stream_seek(&it, &s, stream_entries(&s, STREAM_ID_MIN, STREAM_ID_MAX),
                false);
    while (is_undecided(c) && stream_next_entry(&it, &entry)) {
        probe_id(c, entry.id, NULL);
    }
    stream_seek(&groups, &s, stream_groups(&s), false);
    while (is_undecided(c) && stream_next_group(&groups, &group)) {
        stream_seek(&it, &s, stream_all_pendings(&s, &group, 0), false);
        while (is_undecided(c) && stream_next_pending(&it, &pending)) {
            probe_id(c, pending.id, &group);
        }
    }
}

static void probe_key(struct compare *c, const struct store_item *item)
{
    /* These also find another type. */
    static const char *const sizes[] = {
        [STORE_STRING] = "STRLEN @", [STORE_HASH] = "HLEN @",
        [STORE_LIST] = "LLEN @",     [STORE_SET] = "SCARD @",
        [STORE_ZSET] = "ZCARD @",    [STORE_STREAM] = "XLEN @"};
    uint8_t type = store_item_kind(item);
    struct collection value;

    probe(c, sizes[type], NO_NAME);
    probe(c, "PEXPIRETIME @", NO_NAME);
    if (type == STORE_STRING) {
        probe_string(c, store_item_value(item).size);
        return;
    }
    collection_open(&value, c->online->state.store, c->online->db,
                    store_item_key(item), type, item);
    (type == STORE_STREAM ? probe_stream : probe_elements)(c, &value);
}

int online_compare(struct online *o, const struct store_item *const *items,
                   size_t n_items)
{
    struct compare c = {
        .online = o, .items = items, .reader = redisReaderCreate()};

    for (; c.key < n_items && c.code == EXIT_CODE_OK; c.key++) {
        probe_key(&c, items[c.key]);
    }
    flush(&c);
    for (size_t i = 0; i < n_items; i++) {
        if (c.differs[i]) {
            online_keys_add(o, &o->different, store_item_key(items[i]));
        }
    }
    redisReaderFree(c.reader);
    buffer_close(&c.text);
    buffer_close(&c.reply);
    return c.code;
}
