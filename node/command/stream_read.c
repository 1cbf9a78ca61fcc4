/* Reading entries: XLEN, XRANGE, XREVRANGE, XREAD and XREADGROUP. */
#include "node/command/stream_read.h"

#include "node/command/level.h"
#include "node/command/stream_command.h"

void command_xlen(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct stream s;

    (void)argc;
    if (command_open_stream(env, argv[1], &s, reply)) {
        resp_integer(reply, (int64_t)s.length);
    }
}

/* ---- XRANGE, XREVRANGE ---- */

void command_effects_xrange(uint32_t argc, const struct bytes *argv,
                            struct command_effects *effects)
{
    if (argc > 5) {
        effects->reply = COMMAND_REPLY_ELEMENTS;
        command_counted_reply(argc, argv, argc - 1, effects);
    }
}

void command_xrange(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    bool reverse = command_is(argv[0], "XREVRANGE");
    struct stream_id first, last;
    int64_t count = INT64_MAX;
    struct stream s;

    if (!stream_parse_bound(argv[reverse ? 3 : 2], false, &first, reply) ||
        !stream_parse_bound(argv[reverse ? 2 : 3], true, &last, reply)) {
        return;
    }
    for (uint32_t i = 4; i < argc; i += 2) {
        if (i + 1 == argc || !command_is(argv[i], "COUNT")) {
            resp_error(reply, command_error_syntax);
            return;
        }
        if (!command_parse_integer(argv[i + 1], &count, reply)) {
            return;
        }
    }
    if (!command_open_stream(env, argv[1], &s, reply)) {
        return;
    }
    if (count <= 0 && collection_exists(&s.c)) {
        resp_null_array(reply);
        return;
    }
    (void)stream_reply_entries(
        env, &s,
        stream_limit(stream_entries(&s, first, last), (uint64_t)count, reverse),
        reverse, reply, buffer_size(reply));
}

/* ---- the arguments of XREAD and XREADGROUP ---- */

static bool only_for_groups(const struct stream_read *r, const char *option,
                            struct buffer *reply)
{
    if (!r->has_group) {
        resp_errorf(reply,
                    "ERR The %s option is only supported by XREADGROUP. You "
                    "called XREAD instead.",
                    option);
    }
    return r->has_group;
}

static bool parse_block(struct bytes text, int64_t *out, struct buffer *reply)
{
    if (!command_parse_at_least(text, INT64_MIN,
                                "ERR timeout is not an integer or out of range",
                                out, reply)) {
        return false;
    }
    if (*out < 0) {
        resp_error(reply, "ERR timeout is negative");
    }
    return *out >= 0;
}

bool stream_read_parse(uint32_t argc, const struct bytes *argv,
                       struct stream_read *out, struct buffer *reply)
{
    bool ok = true, names_group = false;
    int64_t count = 0;
    uint32_t i = 1;

    *out = (struct stream_read){.block_ms = -1,
                                .has_group = command_is(argv[0], "XREADGROUP")};
    for (; ok && !(i + 1 < argc && command_is(argv[i], "STREAMS")); i++) {
        if (i + 1 < argc && command_is(argv[i], "BLOCK")) {
            ok = parse_block(argv[++i], &out->block_ms, reply);
        } else if (i + 1 < argc && command_is(argv[i], "COUNT")) {
            ok = command_parse_integer(argv[++i], &count, reply);
        } else if (i + 2 < argc && command_is(argv[i], "GROUP")) {
            ok = names_group = only_for_groups(out, "GROUP", reply);
            out->group = argv[++i];
            out->consumer = argv[++i];
        } else if (i < argc && command_is(argv[i], "NOACK")) {
            ok = out->no_ack = only_for_groups(out, "NOACK", reply);
        } else {
            resp_error(reply, command_error_syntax);
            ok = false;
        }
    }
    if (!ok) {
        return false;
    }
    if ((argc - i - 1) % 2 != 0) {
        resp_error(reply, "ERR Unbalanced XREAD list of streams: for each "
                          "stream key an ID or '$' must be specified.");
        return false;
    }
    if (out->has_group && !names_group) {
        resp_error(reply, "ERR Missing GROUP option for XREADGROUP");
        return false;
    }
    out->count = count > 0 ? (uint64_t)count : 0;
    out->n_keys = (argc - i - 1) / 2;
    out->keys = argv + i + 1;
    out->ids = out->keys + out->n_keys;
    return true;
}

bool command_check_xread(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    struct stream_read r;

    return stream_read_parse(argc, argv, &r, reply);
}

/* Only ">" creates pending entries; another id reads those that exist. */
static bool adds_pending(const struct stream_read *r)
{
    for (uint32_t i = 0; r->has_group && !r->no_ack && i < r->n_keys; i++) {
        if (bytes_is(r->ids[i], ">")) {
            return true;
        }
    }
    return false;
}

/* If the arguments are invalid, report no keys, because the command then fails
 * before it accesses any. */
void command_effects_xread(uint32_t argc, const struct bytes *argv,
                           struct command_effects *effects)
{
    struct buffer ignored;
    struct stream_read r;

    buffer_init(&ignored);
    if (stream_read_parse(argc, argv, &r, &ignored)) {
        uint32_t first = (uint32_t)(r.keys - argv);
        uint8_t access = r.has_group
                             ? COMMAND_ACCESS_READ | COMMAND_ACCESS_WRITE
                             : COMMAND_ACCESS_READ;
        bool is_counted = r.count > 0 && r.count <= COMMAND_ARGS_MAX;

        effects->keys = (struct command_keys){r.n_keys, first,  first + 1,
                                              1,        access, access};
        effects->reply =
            is_counted ? COMMAND_REPLY_ELEMENTS : COMMAND_REPLY_VALUES;
        effects->n_elements = r.count;
        effects->is_long = r.count != 1 || r.n_keys > 1;
        if (adds_pending(&r)) {
            effects->growth.n_elements = is_counted ? r.count * r.n_keys : 0;
            effects->growth.bytes = is_counted ? 0 : COMMAND_PROCESSED_MAX;
        }
    }
    buffer_close(&ignored);
}

/* ---- one stream of XREAD or XREADGROUP ---- */

/* One of the streams that the command reads, with the range that it returns. */
struct source {
    struct stream s;
    struct stream_group group;
    struct stream_consumer consumer;
    /* True if `range` holds the consumer's pending entries, which XREADGROUP
     * with an explicit id reads again. False if it holds entries of the
     * stream. */
    bool is_history;
    struct stream_range range;
};

/* Parse the id after which to read. ">", which asks for a group's new entries,
 * gives STREAM_ID_MAX. */
static bool parse_position(const struct stream_read *r, struct bytes text,
                           const struct stream *s, struct stream_id *out,
                           struct buffer *reply)
{
    if (bytes_is(text, r->has_group ? ">" : "$")) {
        *out = r->has_group ? STREAM_ID_MAX : s->last_id;
        return true;
    }
    if (bytes_is(text, "$")) {
        resp_error(reply,
                   "ERR The $ ID is meaningless in the context of XREADGROUP: "
                   "you want to read the history of this consumer by "
                   "specifying a proper ID, or use the > ID to get new "
                   "messages. The $ ID would just return an empty result set.");
        return false;
    }
    if (bytes_is(text, ">")) {
        resp_error(reply, "ERR The > ID can be specified only when calling "
                          "XREADGROUP using the GROUP <group> <consumer> "
                          "option.");
        return false;
    }
    return stream_parse_id(text, out, reply);
}

/* Open key i, and find what there is to read. */
static bool open_source(struct command_env *env, const struct stream_read *r,
                        uint32_t i, struct source *out, struct buffer *reply)
{
    struct stream *s = &out->s;
    struct stream_id id = STREAM_ID_MIN;
    /* "+" reads the last entry, except in a log entry below level 6. */
    bool wants_last = !r->has_group && bytes_is(r->ids[i], "+") &&
                      (env->is_unlogged || level_get(env->store) >= LEVEL_6);

    if (!(r->has_group ? command_open_group(env, r->keys[i], r->group,
                                            " in XREADGROUP with GROUP option",
                                            s, &out->group, reply)
                       : command_open_stream(env, r->keys[i], s, reply)) ||
        (!wants_last && !parse_position(r, r->ids[i], s, &id, reply)) ||
        !command_may_work(env, 2ULL * COMMAND_WORK_SEARCH, reply)) {
        return false;
    }
    out->is_history = r->has_group && stream_id_compare(id, STREAM_ID_MAX) != 0;
    out->range = (struct stream_range){0, 0, false};
    if (r->has_group) {
        (void)stream_get_consumer(s, &out->group, r->consumer, &out->consumer);
        id = out->is_history ? id : out->group.last_id;
    }
    if (!stream_id_advance(&id)) {
        return true;
    }
    if (!out->is_history) {
        out->range = stream_entries(s, id, STREAM_ID_MAX);
    } else if (out->consumer.number != 0) {
        out->range = stream_pendings(s, &out->group, out->consumer.number, id,
                                     STREAM_ID_MAX);
    }
    out->range =
        stream_limit(out->range, wants_last ? 1 : r->count, wants_last);
    return true;
}

static uint64_t next_bytes(const struct command_env *env, struct source *from,
                           struct stream_iter *it)
{
    struct stream_pending p;
    struct stream_entry e;

    if (!from->is_history) {
        return stream_next_entry(it, &e) ? stream_part_bytes(env, &e) : 0;
    }
    return stream_next_pending(it, &p)
               ? stream_part_bytes_of(env, &from->s, p.id)
               : 0;
}

/* Count entries of the range against `part` for as long as they fit, and return
 * how many fit. The entries after the first may together use at most
 * share_bytes. */
static uint64_t take_entries(const struct command_env *env, struct source *from,
                             struct part *part, uint64_t share_bytes)
{
    struct stream_iter it;
    uint64_t n = 0, left_min = 0;

    stream_seek(&it, &from->s, from->range, false);
    for (; n < from->range.n; n++) {
        struct part next = *part;

        if (!part_take(&next, next_bytes(env, from, &it)) ||
            next.bytes_left < left_min) {
            break;
        }
        *part = next;
        if (n == 0 && next.bytes_left > share_bytes) {
            left_min = next.bytes_left - share_bytes;
        }
    }
    return n;
}

/* How the streams of one command divide the bytes that it may return
 * (part.h). */
struct plan {
    struct part part;
    /* The n_keys keys from index first_key on get entries. After the last key,
     * the count wraps around to key 0. */
    uint32_t first_key, n_keys;
    /* The bytes that each stream may use after its first entry. */
    uint64_t share_bytes;
};

/* Like open_source, but shorten the range to what the plan allows for key i. */
static bool open_planned(struct command_env *env, const struct stream_read *r,
                         uint32_t i, struct plan *plan, struct source *out,
                         struct buffer *reply)
{
    if (!open_source(env, r, i, out, reply)) {
        return false;
    }
    if (part_applies(env) && out->range.n > 0) {
        out->range.n =
            (i + r->n_keys - plan->first_key) % r->n_keys < plan->n_keys
                ? take_entries(env, out, &plan->part, plan->share_bytes)
                : 0;
        /* If no pending entry fits, omit the key from the reply. An empty list
         * would wrongly tell the client that nothing is pending. */
        out->is_history &= out->range.n > 0;
    }
    return true;
}

static bool has_reply(const struct source *from)
{
    return from->is_history || from->range.n > 0;
}

static bool reply_history(struct command_env *env, struct source *from,
                          struct buffer *reply, size_t start)
{
    struct stream_pending p;
    struct stream_iter it;
    bool fits;

    resp_array(reply, from->range.n);
    fits = command_reply_fits(env, from->range.n * 3 * COMMAND_WORK_SEARCH,
                              reply, start);
    stream_seek(&it, &from->s, from->range, false);
    while (fits && stream_next_pending(&it, &p)) {
        struct stream_entry e;
        uint64_t work = 0;

        if (stream_get_entry(&from->s, p.id, &e)) {
            work = stream_reply_entry(env, &e, reply);
        } else {
            resp_array(reply, 2);
            stream_reply_id(p.id, reply);
            resp_null_array(reply);
        }
        fits = command_reply_fits(env, work, reply, start);
    }
    return fits;
}

/* Write one stream's key and entries into the reply, and check all limits that
 * delivering them could reach. Does not change the store. */
static bool reply_source(struct command_env *env, const struct stream_read *r,
                         struct source *from, struct buffer *reply,
                         size_t start)
{
    uint64_t n_pending = from->is_history || r->no_ack ? 0 : from->range.n;
    size_t end = buffer_size(reply);

    if (r->has_group &&
        ((from->consumer.number == 0 &&
          !stream_may_add_name(env, r->consumer, reply)) ||
         !command_may_add(env, n_pending, 0, reply) ||
         !command_may_work(env, n_pending * COMMAND_WORK_SEARCH, reply))) {
        stream_reply_only_error(start, end, reply);
        return false;
    }
    if (!env->resp3) {
        resp_array(reply, 2);
    }
    resp_bulk(reply, from->s.c.key.data, from->s.c.key.size);
    return from->is_history ? reply_history(env, from, reply, start)
                            : stream_reply_entries(env, &from->s, from->range,
                                                   false, reply, start);
}

enum { BATCH = 32 };

/* Position the iterator on element i of the range. Updating a pending entry
 * invalidates the iterator, so callers read a batch before they update it. Such
 * updates do not shift the ranks of the range. */
static void seek_batch(struct stream_iter *it, struct source *from, uint64_t i)
{
    struct stream_range rest = {from->range.rank + i, from->range.n - i,
                                from->range.by_owner};

    stream_seek(it, &from->s, stream_limit(rest, BATCH, false), false);
}

static void deliver_again(const struct command_env *env, struct source *from)
{
    for (uint64_t i = 0; i < from->range.n; i += BATCH) {
        struct stream_pending batch[BATCH];
        struct stream_iter it;
        size_t n = 0;

        seek_batch(&it, from, i);
        while (n < BATCH && stream_next_pending(&it, &batch[n])) {
            n += stream_get_entry(&from->s, batch[n].id, NULL);
        }
        for (struct stream_pending *p = batch; p < batch + n; p++) {
            p->delivered_ms = command_record_ms(env);
            p->n_deliveries++;
            (void)stream_put_pending(&from->s, &from->group, p);
        }
    }
}

static void deliver_new(const struct command_env *env, struct source *from,
                        bool no_ack)
{
    struct stream_id first_id = stream_end_id(&from->s, false);
    struct stream_group *g = &from->group;

    for (uint64_t i = 0; i < from->range.n; i += BATCH) {
        struct stream_id ids[BATCH];
        struct stream_iter it;
        struct stream_entry e;
        size_t n = 0;

        seek_batch(&it, from, i);
        while (n < BATCH && stream_next_entry(&it, &e)) {
            ids[n++] = e.id;
            g->last_id = e.id;
            g->n_read =
                stream_count_through(&from->s, first_id, e.id,
                                     g->n_read == STREAM_READ_UNKNOWN
                                         ? STREAM_READ_UNKNOWN
                                         : (int64_t)((uint64_t)g->n_read + 1));
        }
        for (size_t k = 0; k < n && !no_ack; k++) {
            (void)stream_put_pending(
                &from->s, g,
                &(struct stream_pending){ids[k], from->consumer.number,
                                         command_record_ms(env), 1});
        }
    }
    stream_put_group(&from->s, g);
}

/* Record in the consumer group that the entries which reply_source has written
 * are delivered. */
static bool deliver(struct command_env *env, const struct stream_read *r,
                    struct source *from, struct buffer *reply)
{
    stream_touch_consumer(env, &from->s, &from->group, &from->consumer,
                          !from->is_history);
    if (from->is_history) {
        deliver_again(env, from);
    } else {
        deliver_new(env, from, r->no_ack);
    }
    return command_save_stream(env, &from->s, reply);
}

/* ---- all streams ---- */

/* Reset the counters of env to `before`, so that work is not counted twice when
 * another pass over the streams follows. */
static void reset_counters(struct command_env *env,
                           const struct command_env *before)
{
    env->n_work = before->n_work;
    env->n_processed = before->n_processed;
    env->n_steps = before->n_steps;
    env->n_hits = before->n_hits;
    env->n_misses = before->n_misses;
}

/* Divide PART_BYTES among the streams. If not all entries fit, each stream gets
 * one entry and an equal share of the remaining bytes. If not even one entry of
 * each stream fits, the clock selects the stream to begin with, so that no
 * stream is always left out. An error only ends the planning; reply_sources
 * reports it. */
static struct plan make_plan(struct command_env *env,
                             const struct stream_read *r)
{
    const struct plan whole = {PART_EMPTY, 0, r->n_keys, PART_BYTES};
    const struct command_env before = *env;
    struct part all = PART_EMPTY, firsts = PART_EMPTY;
    uint32_t first, n, n_served = 0;
    struct buffer ignored;
    struct source from;
    bool fits = true;

    if (!part_applies(env) || r->n_keys < 2) {
        return whole;
    }
    first = (uint32_t)(env->now_ms % r->n_keys);
    buffer_init(&ignored);
    for (n = 0; n < r->n_keys &&
                open_source(env, r, (first + n) % r->n_keys, &from, &ignored);
         n++) {
        if (from.range.n == 0) {
            continue;
        }
        fits =
            fits && take_entries(env, &from, &all, PART_BYTES) == from.range.n;
        from.range.n = 1;
        if (take_entries(env, &from, &firsts, 0) == 0) {
            break;
        }
        n_served++;
    }
    buffer_close(&ignored);
    reset_counters(env, &before);
    return fits || n_served == 0 ? whole
                                 : (struct plan){PART_EMPTY, first, n,
                                                 firsts.bytes_left / n_served};
}

/* Write the replies of all streams without changing the store, and add the
 * number of streams with a reply to *n. Returns false after an error, which
 * replaces those replies. */
static bool reply_sources(struct command_env *env, const struct stream_read *r,
                          struct plan plan, struct source *last, uint64_t *n,
                          struct buffer *reply)
{
    size_t start = buffer_size(reply);

    for (uint32_t i = 0; i < r->n_keys; i++) {
        size_t end = buffer_size(reply);

        if (!open_planned(env, r, i, &plan, last, reply)) {
            stream_reply_only_error(start, end, reply);
            return false;
        }
        if (has_reply(last) && !reply_source(env, r, last, reply, start)) {
            return false;
        }
        *n += has_reply(last);
    }
    return true;
}

/* For each stream in turn, write its reply and record the delivery. Returns the
 * number of streams in the reply. reply_sources has already succeeded, so only
 * a key that is named twice can exceed a limit. The reply then ends before that
 * key, and is not an error, because the client must get every entry that was
 * recorded as delivered. */
static uint64_t deliver_sources(struct command_env *env,
                                const struct stream_read *r, struct plan plan,
                                struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct source from;
    uint64_t n = 0;

    for (uint32_t i = 0; i < r->n_keys; i++) {
        size_t end = buffer_size(reply);

        if (!open_planned(env, r, i, &plan, &from, reply) ||
            (has_reply(&from) &&
             (!reply_source(env, r, &from, reply, end) ||
              (!part_applies(env) && env->reply_max > 0 &&
               buffer_size(reply) - start > env->reply_max) ||
              !deliver(env, r, &from, reply)))) {
            buffer_truncate(reply, end);
            break;
        }
        n += has_reply(&from);
    }
    return n;
}

/* Reply with entries or an error. False if there is nothing to read; neither
 * the reply nor the store has changed then. */
static bool read_sources(struct command_env *env, const struct stream_read *r,
                         struct buffer *reply)
{
    const struct command_env before = *env;
    const struct plan plan = make_plan(env, r);
    size_t start = buffer_size(reply);
    struct source last;
    uint64_t n = 0;

    if (!reply_sources(env, r, plan, &last, &n, reply)) {
        return true;
    }
    if (n == 0) {
        return false;
    }
    if (r->has_group && r->n_keys > 1) {
        reset_counters(env, &before);
        buffer_truncate(reply, start);
        n = deliver_sources(env, r, plan, reply);
    } else if (r->has_group && !deliver(env, r, &last, reply)) {
        return true;
    }
    stream_reply_head(start, n, env->resp3, reply);
    return true;
}

/* Also XREADGROUP. */
void command_xread(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    uint64_t n_hits = env->n_hits, n_misses = env->n_misses;
    size_t start = buffer_size(reply);
    struct stream_read r;

    env->is_reading = true;
    if (stream_read_parse(argc, argv, &r, reply) &&
        !read_sources(env, &r, reply)) {
        resp_null_array(reply);
    }
    /* Redis counts each key when it checks it, and again when it reads it. */
    if (buffer_size(reply) > start && buffer_data(reply)[start] != '-') {
        env->n_hits += env->n_hits - n_hits;
        env->n_misses += env->n_misses - n_misses;
    }
}
