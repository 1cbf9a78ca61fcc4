/* XINFO: describes a stream, its groups and their consumers. */
#include "node/command/stream_command.h"

enum { FULL_DEFAULT_COUNT = 10, BLOCK_ENTRIES = 100 };

struct info {
    struct command_env *env;
    struct stream s;
    struct stream_id first_id;
    /* The most items in each list of XINFO STREAM FULL; 0: all. */
    uint64_t count;
    struct buffer *reply;
    size_t start;
};

static bool fits(struct info *in, uint64_t work)
{
    return command_reply_fits(in->env, work, in->reply, in->start);
}

static void put_number(struct info *in, const char *label, uint64_t number)
{
    resp_text(in->reply, label);
    resp_integer(in->reply, (int64_t)number);
}

static void put_id(struct info *in, const char *label, struct stream_id id)
{
    resp_text(in->reply, label);
    stream_reply_id(id, in->reply);
}

/* Begin a map of n pairs, and write its first pair, "name". */
static void put_name(struct info *in, size_t n, struct bytes name)
{
    resp_pairs(in->reply, in->env->resp3, n);
    resp_text(in->reply, "name");
    resp_bulk(in->reply, name.data, name.size);
}

static void put_if_known(struct info *in, const char *label, bool is_known,
                         uint64_t number)
{
    if (is_known) {
        put_number(in, label, number);
    } else {
        resp_text(in->reply, label);
        resp_null(in->reply);
    }
}

/* Write the three pairs that show how far a group has read. */
static void put_progress(struct info *in, const struct stream_group *g)
{
    int64_t n_read =
        in->s.n_added == 0
            ? 0
            : stream_count_through(&in->s, in->first_id, g->last_id, g->n_read);

    put_id(in, "last-delivered-id", g->last_id);
    put_if_known(in, "entries-read", g->n_read != STREAM_READ_UNKNOWN,
                 (uint64_t)g->n_read);
    put_if_known(in, "lag", n_read != STREAM_READ_UNKNOWN,
                 in->s.n_added - (uint64_t)n_read);
}

/* Begin an array with the elements of a range. */
static void begin_array(struct info *in, struct stream_iter *it,
                        struct stream_range range)
{
    resp_array(in->reply, range.n);
    stream_seek(it, &in->s, range, false);
}

/* Write the pairs "pel-count" and "pending" of XINFO STREAM FULL, for the
 * consumer with this number, or for the whole group if `consumer` is 0. */
static bool put_pendings(struct info *in, const struct stream_group *g,
                         uint64_t consumer)
{
    struct stream_range all = stream_all_pendings(&in->s, g, consumer);
    struct stream_pending p;
    struct stream_iter it;

    put_number(in, "pel-count", all.n);
    resp_text(in->reply, "pending");
    begin_array(in, &it, stream_limit(all, in->count, false));
    while (stream_next_pending(&it, &p)) {
        struct bytes name = {NULL, 0};

        if (consumer == 0) {
            name = stream_consumer_name(&in->s, g, p.consumer);
        }
        stream_reply_pending(&p, consumer == 0 ? &name : NULL,
                             (int64_t)p.delivered_ms, in->reply);
        if (!fits(in, stream_name_work(name))) {
            return false;
        }
    }
    return true;
}

/* Write when a consumer last got an entry: as a time if `full`, else as the
 * milliseconds since then. -1 means never. */
static void put_activity(struct info *in, const struct stream_consumer *c,
                         bool full)
{
    resp_text(in->reply, full ? "active-time" : "inactive");
    resp_integer(in->reply, c->active_ms == 0 ? -1
                            : full            ? (int64_t)c->active_ms
                                   : stream_idle_ms(in->env, c->active_ms));
}

static bool reply_consumers(struct info *in, const struct stream_group *g,
                            bool full)
{
    /* Omit "active-time" and "inactive" in log entries of format version 1 and
     * 2. There, a longer reply could make a later command of the transaction
     * exceed the reply limit, and so change the result of a replay. */
    bool has_activity = command_since(in->env, LEVEL_4);
    struct stream_consumer consumer;
    struct stream_iter it;
    bool ok = true;

    begin_array(in, &it, stream_consumers(&in->s, g));
    while (ok && stream_next_consumer(&it, &consumer)) {
        put_name(in, (full ? 4U : 3U) + has_activity, consumer.name);
        if (full) {
            put_number(in, "seen-time", consumer.seen_ms);
        } else {
            put_number(in, "pending",
                       collection_count_owned(&in->s.c, consumer.number));
            put_number(in, "idle",
                       (uint64_t)stream_idle_ms(in->env, consumer.seen_ms));
        }
        if (has_activity) {
            put_activity(in, &consumer, full);
        }
        ok = (!full || put_pendings(in, g, consumer.number)) &&
             fits(in, stream_name_work(consumer.name));
    }
    return ok;
}

static void reply_groups(struct info *in, bool full)
{
    struct stream_group g;
    struct stream_iter it;
    bool ok = true;

    begin_array(in, &it, stream_groups(&in->s));
    while (ok && stream_next_group(&it, &g)) {
        put_name(in, full ? 7 : 6, g.name);
        if (!full) {
            put_number(in, "consumers", stream_consumers(&in->s, &g).n);
            put_number(in, "pending", stream_all_pendings(&in->s, &g, 0).n);
        }
        put_progress(in, &g);
        if (full) {
            if (!put_pendings(in, &g, 0)) {
                return;
            }
            resp_text(in->reply, "consumers");
            ok = reply_consumers(in, &g, true);
        }
        ok = ok && fits(in, 2 * stream_name_work(g.name));
    }
}

static bool put_end(struct info *in, const char *label, bool last)
{
    struct stream_iter it;
    struct stream_entry e;

    resp_text(in->reply, label);
    stream_seek(&it, &in->s, (struct stream_range){0, in->s.length, false},
                last);
    if (stream_next_entry(&it, &e)) {
        return fits(in, stream_reply_entry(in->env, &e, in->reply));
    }
    resp_null(in->reply);
    return true;
}

static void reply_stream(struct info *in, bool full)
{
    struct stream *s = &in->s;
    uint64_t n_blocks = (s->length + BLOCK_ENTRIES - 1) / BLOCK_ENTRIES;

    resp_pairs(in->reply, in->env->resp3, full ? 9 : 10);
    put_number(in, "length", s->length);
    /* ConcordKV has no radix tree. It reports numbers that grow with the
     * stream, because clients expect that. */
    put_number(in, "radix-tree-keys", n_blocks);
    put_number(in, "radix-tree-nodes", n_blocks + 1);
    put_id(in, "last-generated-id", s->last_id);
    put_id(in, "max-deleted-entry-id", s->max_deleted_id);
    put_number(in, "entries-added", s->n_added);
    put_id(in, "recorded-first-entry-id", in->first_id);
    if (!full) {
        put_number(in, "groups", stream_groups(s).n);
        (void)(put_end(in, "first-entry", false) &&
               put_end(in, "last-entry", true));
        return;
    }
    resp_text(in->reply, "entries");
    if (stream_reply_entries(
            in->env, s,
            stream_limit((struct stream_range){0, s->length, false}, in->count,
                         false),
            false, in->reply, in->start)) {
        resp_text(in->reply, "groups");
        reply_groups(in, true);
    }
}

/* Parse the options "[FULL [COUNT count]]" of XINFO STREAM. */
static bool parse_full(struct info *in, uint32_t argc, const struct bytes *argv)
{
    int64_t count = -1;

    if (argc == 5 || argc > 6 || (argc > 3 && !command_is(argv[3], "FULL")) ||
        (argc == 6 && !command_is(argv[4], "COUNT"))) {
        command_reply_bad_subcommand("XINFO", argv[1], in->reply);
        return false;
    }
    if (argc == 6 && !command_parse_integer(argv[5], &count, in->reply)) {
        return false;
    }
    in->count = count >= 0 ? (uint64_t)count : FULL_DEFAULT_COUNT;
    return true;
}

void command_xinfo(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    static const char *const help[] = {
        "XINFO <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CONSUMERS <key> <group>",
        "    List the consumers of a group.",
        "GROUPS <key>",
        "    List the groups of a stream, with their progress.",
        "STREAM <key> [FULL [COUNT <count>]]",
        "    Describe a stream. FULL adds its entries and groups.",
    };
    struct info in = {.env = env, .reply = reply, .start = buffer_size(reply)};
    struct stream_group g;

    if (command_is(argv[1], "HELP")) {
        resp_lines(reply, help, sizeof help / sizeof *help);
        return;
    }
    if (!command_open_stream(env, argv[2], &in.s, reply)) {
        return;
    }
    in.first_id = stream_end_id(&in.s, false);
    if (!collection_exists(&in.s.c)) {
        resp_error(reply, "ERR no such key");
    } else if (command_is(argv[1], "GROUPS")) {
        reply_groups(&in, false);
    } else if (command_is(argv[1], "CONSUMERS")) {
        (void)(stream_require_group(&in.s, argv[3], &g, reply) &&
               reply_consumers(&in, &g, false));
    } else if (parse_full(&in, argc, argv)) {
        reply_stream(&in, argc > 3);
    }
}
