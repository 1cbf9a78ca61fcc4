/* Runs and describes the blocking commands; see blocking.h. */
#include "node/command/blocking.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/command/category.h"
#include "node/command/pop.h"
#include "node/command/score.h"
#include "node/command/stream_command.h"
#include "node/command/stream_read.h"
#include "node/command/undo.h"

/* The most entries that a stream read without COUNT returns after it has
 * waited, as in Redis. */
enum { STREAM_COUNT_DEFAULT = 1000 };

/* Parse a timeout in seconds and round it up to milliseconds. As in Redis, a
 * value that is too large gets the error "timeout is negative". */
static bool parse_timeout(struct bytes text, uint64_t *ms, struct buffer *reply)
{
    double value;

    if (!score_parse(text, &value)) {
        resp_error(reply, "ERR timeout is not a float or out of range");
        return false;
    }
    value *= 1000;
    if (value <= -1 || value >= (double)INT64_MAX) {
        resp_error(reply, "ERR timeout is negative");
        return false;
    }
    *ms = value > 0 ? (uint64_t)value : 0;
    *ms += (double)*ms < value;
    return true;
}

/* Open the collection of a key. If the key is absent or has another type, open
 * an empty collection instead. The `state` of the result says which case
 * applies. */
static struct blocking_supply open_key(struct command_env *env,
                                       struct bytes key, uint8_t type,
                                       struct collection *c)
{
    const struct store_item *item = command_lookup(env, key);
    struct blocking_supply supply = {.state = BLOCKING_PRESENT};

    if (item == NULL || store_item_kind(item) != type) {
        supply.state = item == NULL ? BLOCKING_NO_KEY : BLOCKING_OTHER_TYPE;
        item = NULL;
    }
    collection_open(c, env->store, env->db, key, type, item);
    return supply;
}

/* ---- BLPOP, BRPOP, BZPOPMIN and BZPOPMAX ---- */

/* Check the timeout of any command that has it as its last argument. */
bool command_check_blpop(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    uint64_t ms;

    return parse_timeout(argv[argc - 1], &ms, reply);
}

/* Also BRPOP. */
void command_blpop(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    struct pop pop = {STORE_LIST, argv + 1, argc - 2,
                      !command_is(argv[0], "BLPOP"), 0};

    pop_first(env, &pop, reply);
}

static void pop_member(struct command_env *env, struct collection *c,
                       bool highest, struct buffer *reply)
{
    const struct element_form *form = &element_form_scored_flat;
    uint64_t rank = highest ? c->count - 1 : 0;
    struct element e = collection_at(c, rank);
    size_t start = buffer_size(reply);

    resp_array(reply, 3);
    resp_bulk(reply, c->key.data, c->key.size);
    command_reply_element(env, form, &e, reply);
    if (command_reply_fits(env, command_shown_work(form, &e), reply, start)) {
        command_remove_range(env, c, rank, 1);
        command_save_replied(env, c, highest ? "zpopmax" : "zpopmin", reply,
                             start);
    }
}

/* Also BZPOPMAX. */
void command_bzpopmin(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    struct collection c;

    for (uint32_t i = 1; i < argc - 1; i++) {
        store_pace(env->store, STORE_WORK_SEARCH);
        if (!command_open(env, argv[i], STORE_ZSET, &c, reply)) {
            return;
        }
        if (c.count > 0) {
            pop_member(env, &c, command_is(argv[0], "BZPOPMAX"), reply);
            return;
        }
    }
    resp_null_array(reply);
}

/* ---- BLMOVE and BRPOPLPUSH: the plain commands with a timeout ---- */

bool command_check_blmove(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    return command_check_lmove(argc - 1, argv, reply) &&
           command_check_blpop(argc, argv, reply);
}

/* Also BRPOPLPUSH. */
void command_blmove(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    command_lmove(env, argc - 1, argv, reply);
}

/* ---- BLMPOP and BZMPOP: from the timeout on, like LMPOP and ZMPOP ---- */

bool command_check_blmpop(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    return command_check_lmpop(argc - 1, argv + 1, reply) &&
           command_check_blpop(2, argv, reply);
}

bool command_check_bzmpop(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    return command_check_zmpop(argc - 1, argv + 1, reply) &&
           command_check_blpop(2, argv, reply);
}

void command_effects_bmpop(uint32_t argc, const struct bytes *argv,
                           struct command_effects *effects)
{
    command_effects_mpop(argc - 1, argv + 1, effects);
    effects->keys.first++;
    effects->keys.second++;
}

/* Return `count`, reduced so that the popped elements fit into PART_BYTES
 * (part.h). The elements are measured in the first key that has any. */
static uint64_t count_of_part(struct command_env *env, uint8_t type,
                              const struct bytes *keys, uint32_t n_keys,
                              bool from_end, uint64_t count)
{
    struct part part = PART_EMPTY;
    struct collection c = {.count = 0};

    if (!part_applies(env) || count < 2) {
        return count;
    }
    for (uint32_t i = 0; i < n_keys && c.count == 0; i++) {
        store_pace(env->store, STORE_WORK_SEARCH);
        (void)open_key(env, keys[i], type, &c);
    }
    for (uint64_t n = 0; n < count && n < c.count; n++) {
        struct element e = collection_at(&c, from_end ? c.count - 1 - n : n);

        store_pace(env->store, STORE_WORK_SEARCH);
        if (!part_take(&part, (type == STORE_LIST ? e.value : e.name).size)) {
            return n;
        }
    }
    return count;
}

static void pop_part(struct command_env *env, uint8_t type, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct pop pop;

    if (pop_parse(type, argc - 1, argv + 1, &pop, reply)) {
        pop.count = count_of_part(env, type, pop.keys, pop.n_keys, pop.from_end,
                                  pop.count);
        pop_first(env, &pop, reply);
    }
}

void command_blmpop(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    pop_part(env, STORE_LIST, argc, argv, reply);
}

void command_bzmpop(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    pop_part(env, STORE_ZSET, argc, argv, reply);
}

/* ---- calls ---- */

static bool describe_stream(uint32_t argc, const struct bytes *argv,
                            struct blocking_call *out, struct buffer *error)
{
    struct stream_read r;

    if (!stream_read_parse(argc, argv, &r, error) || r.block_ms < 0) {
        return false;
    }
    for (uint32_t i = 0; r.has_group && i < r.n_keys; i++) {
        if (!bytes_is(r.ids[i], ">")) {
            /* An id other than ">" reads pending entries or is invalid. Neither
             * waits. */
            return false;
        }
    }
    *out = (struct blocking_call){
        .kind = r.has_group ? BLOCKING_GROUP : BLOCKING_READ,
        .keys = r.keys,
        .n_keys = r.n_keys,
        .count = r.count > 0 ? r.count : STREAM_COUNT_DEFAULT,
        .timeout_ms = (uint64_t)r.block_ms,
        .group = r.group,
        .consumer = r.consumer,
        .no_ack = r.no_ack};
    return true;
}

static bool describe_pop(const struct command *c, uint32_t argc,
                         const struct bytes *argv, struct blocking_call *out,
                         struct buffer *error)
{
    struct command_effects e = command_effects(c, argc, argv);
    bool is_counted = (c->flags & COMMAND_MOVABLE_KEYS) != 0;

    *out = (struct blocking_call){.kind = BLOCKING_LIST,
                                  .keys = argv + e.keys.first,
                                  .n_keys = e.keys.n,
                                  .count = e.n_elements};
    if ((c->categories & CATEGORY_SORTEDSET) != 0) {
        out->kind = BLOCKING_ZSET;
    } else if (c->run == command_blmove) {
        out->n_keys = 1;
    }
    out->undo_code = undo_code_of(c, argc, argv);
    return parse_timeout(argv[is_counted ? 1 : argc - 1], &out->timeout_ms,
                         error);
}

bool blocking_describe(const struct command *c, uint32_t argc,
                       const struct bytes *argv, struct blocking_call *out)
{
    struct buffer ignored;
    bool waits;

    if ((c->categories & CATEGORY_BLOCKING) == 0) {
        return false;
    }
    buffer_init(&ignored);
    waits = (c->categories & CATEGORY_STREAM) != 0
                ? describe_stream(argc, argv, out, &ignored)
                : describe_pop(c, argc, argv, out, &ignored);
    buffer_close(&ignored);
    return waits;
}

static void add_argument(struct blocking_narrowed *n, struct bytes argument)
{
    n->argv[n->argc++] = argument;
}

/* Append the arguments of an XREAD or XREADGROUP that reads only `key`. */
static void narrow_stream(const struct blocking_call *call, struct bytes key,
                          struct stream_id after, struct blocking_narrowed *out)
{
    if (call->kind == BLOCKING_GROUP) {
        add_argument(out, bytes_of("GROUP"));
        add_argument(out, call->group);
        add_argument(out, call->consumer);
    }
    if (call->no_ack) {
        add_argument(out, bytes_of("NOACK"));
    }
    (void)snprintf(out->count, sizeof out->count, "%" PRIu64, call->count);
    (void)snprintf(out->id, sizeof out->id, "%" PRIu64 "-%" PRIu64, after.ms,
                   after.seq);
    add_argument(out, bytes_of("COUNT"));
    add_argument(out, bytes_of(out->count));
    add_argument(out, bytes_of("STREAMS"));
    add_argument(out, key);
    add_argument(out, bytes_of(call->kind == BLOCKING_GROUP ? ">" : out->id));
}

void blocking_narrow(const struct blocking_call *call, uint32_t argc,
                     const struct bytes *argv, struct bytes key,
                     struct stream_id after, struct blocking_narrowed *out)
{
    uint32_t first = (uint32_t)(call->keys - argv);

    out->argc = 0;
    add_argument(out, argv[0]);
    if (call->kind == BLOCKING_GROUP || call->kind == BLOCKING_READ) {
        narrow_stream(call, key, after, out);
        return;
    }
    /* BLMPOP and BZMPOP have the timeout and the number of keys before the
     * keys. */
    if (first > 1) {
        add_argument(out, argv[1]);
        add_argument(out, bytes_of("1"));
    }
    add_argument(out, key);
    for (uint32_t i = first + call->n_keys; i < argc; i++) {
        add_argument(out, argv[i]);
    }
}

/* ---- the store ---- */

struct blocking_supply blocking_supply(struct command_env *env,
                                       enum blocking_kind kind,
                                       struct bytes key, struct bytes group)
{
    struct blocking_supply supply;
    struct stream_group g;
    struct stream s;

    if (kind == BLOCKING_LIST || kind == BLOCKING_ZSET) {
        supply = open_key(
            env, key, kind == BLOCKING_LIST ? STORE_LIST : STORE_ZSET, &s.c);
        supply.n = s.c.count;
        return supply;
    }
    supply = open_key(env, key, STORE_STREAM, &s.c);
    if (supply.state != BLOCKING_PRESENT) {
        return supply;
    }
    stream_load(&s);
    supply.stream = s.c.head.id;
    if (kind == BLOCKING_GROUP && !stream_get_group(&s, group, &g)) {
        supply.state = BLOCKING_NO_GROUP;
    } else if (kind == BLOCKING_GROUP) {
        supply.last_id = g.last_id;
        supply.n = stream_id_advance(&g.last_id)
                       ? stream_entries(&s, g.last_id, STREAM_ID_MAX).n
                       : 0;
    }
    if (kind == BLOCKING_READ || supply.n > 0) {
        supply.last_id = stream_end_id(&s, true);
    }
    return supply;
}

struct stream_id blocking_position(struct command_env *env,
                                   const struct blocking_call *call, uint32_t i)
{
    struct stream_id id;
    struct stream s;

    if (stream_scan_id(call->keys[call->n_keys + i], 0, &id)) {
        return id;
    }
    (void)open_key(env, call->keys[i], STORE_STREAM, &s.c);
    stream_load(&s);
    return s.last_id;
}
