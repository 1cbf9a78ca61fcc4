/* What the commands on collections share; see elements.h. */
#include "node/command/elements.h"

#include "node/command/score.h"
#include "node/resp/number.h"

/* The bytes that command_may_add counts for each element, in addition to its
 * name and value. */
enum { ELEMENT_OVERHEAD = 96 };

static inline void hide(struct command_env *env, struct collection *c)
{
    if (c->head.first_ms != 0 && command_has_passed(env, c->head.first_ms)) {
        collection_hide_expired(c, env->now_ms);
        /* The reply now reveals that the replicated clock has passed an
         * expiry. */
        env->shows_clock = true;
    }
}

void command_hide_expired(struct command_env *env, struct collection *c)
{
    if (c->head.first_ms != 0) {
        hide(env, c);
        /* Have a read repeated if the next field has already expired by the
         * leader's clock. */
        (void)command_is_before(env, collection_next_expiry(c));
    }
}

static inline bool open_stored(struct command_env *env, struct bytes key,
                               uint8_t type, struct collection *c,
                               struct buffer *reply)
{
    const struct store_item *item = command_lookup(env, key);

    if (item != NULL && store_item_kind(item) != type) {
        resp_error(reply, command_error_type);
        return false;
    }
    collection_open(c, env->store, env->db, key, type, item);
    return true;
}

bool command_open(struct command_env *env, struct bytes key, uint8_t type,
                  struct collection *c, struct buffer *reply)
{
    if (!open_stored(env, key, type, c, reply)) {
        return false;
    }
    command_hide_expired(env, c);
    return true;
}

bool command_open_fields(struct command_env *env, struct bytes key,
                         struct collection *c, struct buffer *reply)
{
    if (!open_stored(env, key, STORE_HASH, c, reply)) {
        return false;
    }
    hide(env, c);
    return true;
}

bool command_get_field(struct command_env *env, const struct collection *c,
                       struct bytes name, struct bytes *value)
{
    if (c->head.first_ms != 0 && c->head.first_ms <= env->leader_ms) {
        (void)command_is_before(env, collection_field_expiry(c, name));
    }
    return collection_get(c, name, value);
}

static void notify_saving(struct command_env *env, const struct collection *c,
                          const char *event)
{
    static const enum notify_flag classes[] = {[STORE_HASH] = NOTIFY_HASH,
                                               [STORE_LIST] = NOTIFY_LIST,
                                               [STORE_SET] = NOTIFY_SET,
                                               [STORE_ZSET] = NOTIFY_ZSET};

    if (!c->changed) {
        return;
    }
    /* Report the expired fields that this write removes, because the periodic
     * deletion of expired data will not find them. */
    if (c->replaced_hidden || (c->count == 0 && c->n_hidden > 0)) {
        notify_expired(env, c->key, STORE_EXPIRED_SOME_FIELDS);
    }
    if (c->count > 0) {
        command_notify_change(env, c->key, COMMAND_SETS);
    }
    if (event != NULL) {
        command_notify(env, classes[c->type], event, c->key);
    }
    if (c->count == 0) {
        command_notify_change(env, c->key, COMMAND_DELETES);
    }
}

bool command_save(struct command_env *env, struct collection *c,
                  const char *event, struct buffer *reply)
{
    notify_saving(env, c, event);
    return command_stored(env, collection_save(c), reply);
}

void command_save_replied(struct command_env *env, struct collection *c,
                          const char *event, struct buffer *reply, size_t start)
{
    notify_saving(env, c, event);
    if (collection_save(c) != 0) {
        buffer_truncate(reply, start);
        command_out_of_memory(env, reply);
    }
}

void command_save_result(struct command_env *env, struct collection *c,
                         const char *event, struct buffer *reply)
{
    if (command_save(env, c, c->count > 0 ? event : NULL, reply)) {
        resp_integer(reply, (int64_t)c->count);
    }
}

void command_remove_range(struct command_env *env, struct collection *c,
                          uint64_t rank, uint64_t n)
{
    command_did_work(env,
                     (n > 0 && n == c->count ? 1 : n) * COMMAND_WORK_SEARCH);
    collection_remove_range(c, rank, n);
}

void command_remove_names(struct command_env *env, uint8_t type, uint32_t argc,
                          const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    int64_t n = 0;

    if (!command_open(env, argv[1], type, &c, reply)) {
        return;
    }
    for (uint32_t i = 2; i < argc; i++) {
        n += collection_remove(&c, argv[i]);
    }
    if (command_save(env, &c,
                     type == STORE_HASH  ? "hdel"
                     : type == STORE_SET ? "srem"
                                         : "zrem",
                     reply)) {
        resp_integer(reply, n);
    }
}

/* ---- limits ---- */

void command_did_work(struct command_env *env, uint64_t work)
{
    uint64_t max = env->limits->work_max;

    work = work <= max ? work : max + 1;
    env->n_work += work;
    env->n_steps += work * COMMAND_VISIT_STEPS;
}

static uint64_t work_max(const struct command_env *env)
{
    return env->is_unlogged && !env->may_pause ? COMMAND_READ_WORK_MAX
                                               : env->limits->work_max;
}

/* Count `work` if it is within the limit. Otherwise return false and count
 * nothing, because refused work is not done. */
static bool take_work(struct command_env *env, uint64_t work)
{
    if (env->n_work > work_max(env) || work > work_max(env) - env->n_work) {
        env->is_too_long = true;
        return false;
    }
    command_did_work(env, work);
    return true;
}

static void reply_too_much_work(struct buffer *reply)
{
    resp_error(reply, "ERR command or transaction visits too many elements; "
                      "use smaller ranges or a cursor" LIMIT_SUFFIX_TIME);
}

bool command_may_work(struct command_env *env, uint64_t work,
                      struct buffer *reply)
{
    if (!take_work(env, work)) {
        reply_too_much_work(reply);
        return false;
    }
    return true;
}

bool command_may_add(struct command_env *env, uint64_t n_elements,
                     uint64_t n_bytes, struct buffer *reply)
{
    uint64_t left = env->limits->processed_max - env->n_processed;

    if (n_bytes > left || n_elements > (left - n_bytes) / ELEMENT_OVERHEAD) {
        resp_error(reply, "ERR command or transaction creates too many "
                          "elements; add them in parts" LIMIT_SUFFIX_MEMORY);
        return false;
    }
    env->n_processed += n_bytes + n_elements * ELEMENT_OVERHEAD;
    return true;
}

bool command_may_allocate(const struct command_env *env, uint64_t n_bytes,
                          struct buffer *reply)
{
    /* Log entries below level 4 have no such limit. */
    if (command_since(env, LEVEL_4) && n_bytes > env->limits->processed_max) {
        resp_errorf(
            reply,
            "ERR command needs more than %llu bytes to combine its keys%s",
            (unsigned long long)env->limits->processed_max,
            env->is_unlogged ? LIMIT_SUFFIX_REQUEST : LIMIT_SUFFIX_MEMORY);
        return false;
    }
    return true;
}

bool command_may_add_arguments(struct command_env *env, uint64_t n_elements,
                               uint32_t first, uint32_t argc,
                               const struct bytes *argv, struct buffer *reply)
{
    uint64_t n_bytes = 0;

    for (uint32_t i = first; i < argc; i++) {
        n_bytes += argv[i].size;
    }
    return command_may_add(env, n_elements, n_bytes, reply);
}

bool command_reply_fits(struct command_env *env, uint64_t work,
                        struct buffer *reply, size_t start)
{
    if (env->reply_max > 0 && buffer_size(reply) - start > env->reply_max) {
        buffer_truncate(reply, start);
        command_reply_too_long(env, reply);
        return false;
    }
    if (!take_work(env, work)) {
        buffer_truncate(reply, start);
        reply_too_much_work(reply);
        return false;
    }
    /* A short read builds its reply without a pause, and any reply moves to
     * new memory as it grows. One notice is enough for many small elements. */
    if (env->n_work % STORE_WORK_PACE < work) {
        store_expect(env->store, buffer_size(reply));
    }
    /* If the reply buffer could not grow, the true size of the reply is
     * unknown, and this node might decide about the limit differently from the
     * others. So report a lack of memory. */
    if (reply->failed) {
        command_out_of_memory(env, reply);
    }
    return !reply->failed;
}

/* ---- arguments ---- */

const char command_error_positive[] =
    "ERR value is out of range, must be positive";
const char command_error_numkeys[] = "ERR numkeys should be greater than 0";

bool command_parse_integer(struct bytes text, int64_t *out,
                           struct buffer *reply)
{
    return command_parse_at_least(text, INT64_MIN, command_error_integer, out,
                                  reply);
}

bool command_parse_at_least(struct bytes text, int64_t min, const char *error,
                            int64_t *out, struct buffer *reply)
{
    if (!number_parse(text, out) || *out < min) {
        resp_error(reply, error);
        return false;
    }
    return true;
}

uint64_t command_clamp_range(int64_t start, int64_t stop, uint64_t count,
                             uint64_t *rank)
{
    int64_t n = (int64_t)count;

    start = start < 0 ? start + n : start;
    stop = stop < 0 ? stop + n : stop;
    start = start < 0 ? 0 : start;
    stop = stop >= n ? n - 1 : stop;
    *rank = start <= stop ? (uint64_t)start : 0;
    return start <= stop ? (uint64_t)(stop - start) + 1 : 0;
}

void command_counted_keys(uint32_t argc, const struct bytes *argv, uint32_t at,
                          uint8_t access, struct command_effects *effects)
{
    int64_t n;

    if (!number_parse(argv[at], &n) || n < 1 || n > argc - at - 1) {
        n = 0;
    }
    effects->keys =
        at == 1 ? (struct command_keys){(uint32_t)n, 2, 3, 1, access, access}
                : (struct command_keys){(uint32_t)n + 1,      1,     3, 1,
                                        COMMAND_ACCESS_WRITE, access};
}

void command_counted_reply(uint32_t argc, const struct bytes *argv, uint32_t at,
                           struct command_effects *effects)
{
    int64_t n = 1;

    if (at < argc && !number_parse(argv[at], &n)) {
        n = 1;
    }
    effects->n_elements = n < 0 ? 0 - (uint64_t)n : (uint64_t)n;
    effects->is_long = effects->n_elements > 1;
}

void command_optional_destination(uint32_t at, struct command_effects *effects)
{
    if (at == 0) {
        effects->growth.bytes = 0;
        return;
    }
    effects->keys = (struct command_keys){
        2, 1, at, 1, COMMAND_ACCESS_READ, COMMAND_ACCESS_WRITE};
    effects->reply = COMMAND_REPLY_SMALL;
}

void command_effects_mpop(uint32_t argc, const struct bytes *argv,
                          struct command_effects *effects)
{
    command_counted_keys(argc, argv, 1,
                         COMMAND_ACCESS_READ | COMMAND_ACCESS_WRITE, effects);
    command_counted_reply(argc, argv, effects->keys.n + 4, effects);
}

/* ---- replies ---- */

static void write_name(const struct command_env *env, const struct element *e,
                       struct buffer *reply)
{
    command_reply_bytes(env, e->name, reply);
}

static void write_value(const struct command_env *env, const struct element *e,
                        struct buffer *reply)
{
    command_reply_bytes(env, e->value, reply);
}

const struct element_form element_form_name = {write_name, 1, FORM_ARRAY};
const struct element_form element_form_member = {write_name, 1, FORM_SET};
const struct element_form element_form_value = {write_value, 1, FORM_ARRAY};

void command_reply_score(const struct command_env *env, double score,
                         struct buffer *reply)
{
    char text[SCORE_TEXT_MAX];

    store_pace(env->store, score_format_work(score));
    resp_double(reply, env->resp3, score_format(score, text));
}

static void write_scored(const struct command_env *env, const struct element *e,
                         struct buffer *reply)
{
    write_name(env, e, reply);
    command_reply_score(env, score_decode(e->value.data), reply);
}

static void write_scored_pair(const struct command_env *env,
                              const struct element *e, struct buffer *reply)
{
    resp_array(reply, 2);
    write_scored(env, e, reply);
}

const struct element_form element_form_scored = {write_scored, 2, FORM_NESTED};
const struct element_form element_form_scored_flat = {write_scored, 2,
                                                      FORM_ARRAY};
const struct element_form element_form_scored_pair = {write_scored_pair, 1,
                                                      FORM_ARRAY};

uint64_t command_shown_work(const struct element_form *form,
                            const struct element *e)
{
    bool has_score =
        form->write == write_scored || form->write == write_scored_pair;

    return command_visit_work(e) +
           (has_score ? score_format_work(score_decode(e->value.data)) : 0);
}

void command_reply_count(struct command_env *env, struct bytes key,
                         uint8_t type, struct buffer *reply)
{
    struct collection c;

    if (command_open(env, key, type, &c, reply)) {
        resp_integer(reply, (int64_t)c.count);
    }
}

void command_reply_head(const struct command_env *env,
                        const struct element_form *form, uint64_t n,
                        struct buffer *reply)
{
    if (!env->resp3 || form->resp3 == FORM_ARRAY) {
        resp_array(reply, n * form->n_parts);
    } else if (form->resp3 == FORM_MAP) {
        resp_map(reply, n);
    } else if (form->resp3 == FORM_SET) {
        resp_set(reply, n);
    } else {
        resp_array(reply, n);
    }
}

void command_reply_element(const struct command_env *env,
                           const struct element_form *form,
                           const struct element *e, struct buffer *reply)
{
    if (env->resp3 && form->resp3 == FORM_NESTED) {
        resp_array(reply, form->n_parts);
    }
    form->write(env, e, reply);
}

bool command_reply_at(struct command_env *env, const struct collection *c,
                      uint64_t rank, struct buffer *reply, size_t start)
{
    struct element e = collection_at(c, rank);

    (c->type == STORE_LIST ? write_value : write_name)(env, &e, reply);
    return command_reply_fits(env, command_visit_work(&e), reply, start);
}

void command_insert_head(struct command_env *env,
                         const struct element_form *form, uint64_t n,
                         struct buffer *reply, size_t start)
{
    size_t end = buffer_size(reply);

    command_reply_head(env, form, n, reply);
    if (command_reply_fits(env, 0, reply, start)) {
        uint8_t head[NUMBER_TEXT_MAX + 3];
        uint8_t *data = reply->base + reply->start;
        size_t size = buffer_size(reply) - end;

        memcpy(head, data + end, size);
        memmove(data + start + size, data + start, end - start);
        memcpy(data + start, head, size);
    }
}

bool command_reply_range(struct command_env *env, const struct collection *c,
                         uint64_t rank, uint64_t n, bool reverse,
                         const struct element_form *form, struct buffer *reply,
                         size_t start)
{
    struct collection_iter it;
    struct element e;

    command_reply_head(env, form, n, reply);
    /* Count the work for all elements in advance, so that a range that is too
     * long fails before it is written. */
    if (!command_reply_fits(
            env, (n * form->n_parts + c->n_hidden) * COMMAND_WORK_VISIT, reply,
            start)) {
        return false;
    }
    collection_seek(&it, c, n > 0 ? rank : c->count, reverse);
    for (uint64_t i = 0; i < n && collection_next(&it, &e); i++) {
        command_reply_element(env, form, &e, reply);
        if (!command_reply_fits(
                env, command_shown_work(form, &e) - COMMAND_WORK_VISIT, reply,
                start)) {
            return false;
        }
    }
    return true;
}
