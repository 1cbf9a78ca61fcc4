/* Reads a collection from JSON; see gather.h, and "Collections" in
 * docs/reference/IMPORT.md. An object's members may have any order, so the
 * object is first parsed into tokens.
 *
 * A large collection spans several objects, which are numbered in "part". A
 * struct rdb_part is something else: one element, or one item of a stream. */
#include <stdlib.h>

#include "cli/data/gather.h"
#include "cli/data/record_json.h"
#include "cli/output/text.h"
#include "node/command/score.h"
#include "node/resp/number.h"
#include "node/store/store.h"
#include "util/array.h"

enum { DEPTH_MAX = 8 };

struct token {
    char kind; /* '[', '{', 's' string or other scalar, '0' null */
    /* For the name of a member: `member` has found it, so it is not unknown. */
    bool is_used;
    uint32_t offset; /* where the token's text is in the line */
    /* Bytes of a scalar; for an array or object, the number of tokens inside
     * it. */
    uint32_t size;
};

struct parsing {
    char *line;
    size_t n_decoded; /* bytes of the line that hold the texts of tokens */
    struct token *tokens;
    size_t n_tokens, capacity;
    size_t open[DEPTH_MAX], depth;
    struct bytes *pairs;
    size_t pairs_capacity;
    struct gather *gather;
    struct err_info *info;
    int status;
};

static bool fail(struct parsing *p, const char *name, const char *problem)
{
    if (p->status == 0) {
        p->status = err_set(p->info, ERR_INVALID, "\"%s\" %s", name, problem);
    }
    return false;
}

static bool reserve(struct parsing *p, void *array, size_t *capacity, size_t n,
                    size_t element_bytes)
{
    if (array_reserve(array, capacity, n, element_bytes) != 0) {
        p->status = err_set(p->info, ERR_NOMEM, "out of memory");
    }
    return p->status == 0;
}

/* ---- tokens. The callbacks return 0 to stop. ---- */

static int add_token(struct parsing *p, char kind, const void *text,
                     size_t size)
{
    if (!reserve(p, &p->tokens, &p->capacity, p->n_tokens + 1,
                 sizeof *p->tokens)) {
        return 0;
    }
    p->tokens[p->n_tokens++] =
        (struct token){kind, false, (uint32_t)p->n_decoded, (uint32_t)size};
    /* Store the decoded text in the line itself. This overwrites only text that
     * was already parsed. */
    memmove(p->line + p->n_decoded, text, size);
    p->n_decoded += size;
    return 1;
}

static int take_string(void *ctx, const unsigned char *text, size_t size)
{
    return text_is_utf8(text, size)
               ? add_token(ctx, 's', text, size)
               : fail(ctx, "value", "is not UTF-8; use --encoding, or base64");
}

static int take_number(void *ctx, const char *text, size_t size)
{
    return add_token(ctx, 's', text, size);
}

static int take_boolean(void *ctx, int value)
{
    return add_token(ctx, 's', value ? "true" : "false", value ? 4 : 5);
}

static int take_null(void *ctx)
{
    return add_token(ctx, '0', "", 0);
}

static int take_open(struct parsing *p, char kind)
{
    if (p->depth == DEPTH_MAX) {
        return fail(p, "value", "is nested too deeply; write it as a string");
    }
    p->open[p->depth++] = p->n_tokens;
    return add_token(p, kind, "", 0);
}

static int take_object(void *ctx)
{
    return take_open(ctx, '{');
}

static int take_array(void *ctx)
{
    return take_open(ctx, '[');
}

static int take_close(void *ctx)
{
    struct parsing *p = ctx;
    size_t at = p->open[--p->depth];

    p->tokens[at].size = (uint32_t)(p->n_tokens - at - 1);
    return 1;
}

/* Return the token that follows t and everything inside t. */
static struct token *after(struct token *t)
{
    return t + 1 + (t->kind == '[' || t->kind == '{' ? t->size : 0);
}

static struct bytes text_of(const struct parsing *p, const struct token *t)
{
    return (struct bytes){(const uint8_t *)p->line + t->offset,
                          t->kind == 's' ? t->size : 0};
}

/* ---- members ---- */

/* Return the value of a member of the object; NULL if it is absent or null. */
static struct token *member(struct parsing *p, struct token *object,
                            const char *name)
{
    for (struct token *t = object + 1; t < after(object); t = after(t + 1)) {
        if (bytes_is(text_of(p, t), name)) {
            t->is_used = true;
            return t[1].kind != '0' ? t + 1 : NULL;
        }
    }
    return NULL;
}

static bool check_members(struct parsing *p, struct token *object)
{
    for (struct token *t = object + 1; t < after(object); t = after(t + 1)) {
        char shown[64];
        if (!t->is_used) {
            err_escape(shown, sizeof shown, text_of(p, t).data, t->size);
            return fail(p, shown, "is unknown here, or given twice");
        }
    }
    return p->status == 0;
}

static struct bytes decode(struct parsing *p, const struct token *t)
{
    struct bytes text = text_of(p, t);

    if (t->kind != 's' ||
        text_decode_base64(p->line + t->offset, &text.size) != 0) {
        fail(p, "base64", "is not base64");
    }
    return text;
}

/* Return the bytes of a string or of {"base64": string}. Call it only once for
 * a token, because it decodes in place. */
static struct bytes get_bytes(struct parsing *p, struct token *t)
{
    struct token *encoded =
        t->kind == '{' && t->size == 2 ? member(p, t, "base64") : NULL;
    struct bytes text = encoded != NULL ? decode(p, encoded) : text_of(p, t);

    if (encoded == NULL && t->kind != 's') {
        fail(p, "value", "has an element that is not a string");
    } else if (text.size > STORE_VALUE_MAX) {
        fail(p, "value", "has an element above 64 MiB");
    }
    return text;
}

/* Return the bytes of the member `name` or `name`_base64. data is NULL if the
 * object has neither. */
static struct bytes get_named(struct parsing *p, struct token *object,
                              const char *name)
{
    struct token *t = member(p, object, name);
    char encoded[32];

    if (t != NULL) {
        return get_bytes(p, t);
    }
    (void)snprintf(encoded, sizeof encoded, "%s_base64", name);
    t = member(p, object, encoded);
    return t != NULL ? decode(p, t) : (struct bytes){NULL, 0};
}

static int64_t get_count(struct parsing *p, struct token *object,
                         const char *name, int64_t absent)
{
    const struct token *t = member(p, object, name);
    int64_t n = absent;

    if (t != NULL && (!number_parse(text_of(p, t), &n) || n < 0)) {
        fail(p, name, "is not a whole number of at least 0");
    }
    return n;
}

/* Parse the member `name` as a stream id. Returns false if it is absent. */
static bool get_id(struct parsing *p, struct token *object, const char *name,
                   struct rdb_id *out)
{
    const struct token *t = member(p, object, name);

    if (t != NULL && !part_id_parse(text_of(p, t), out)) {
        fail(p, name, "is not an id such as \"1700000000000-0\"");
    }
    return t != NULL;
}

/* ---- parts ---- */

static void read_entry(struct parsing *p, struct token *object,
                       struct rdb_part *part)
{
    struct token *fields = member(p, object, "fields");
    size_t n = 0;

    if (fields != NULL) {
        for (struct token *t = fields + 1;
             t < after(fields) &&
             reserve(p, &p->pairs, &p->pairs_capacity, n + 1, sizeof *p->pairs);
             t = after(t)) {
            p->pairs[n++] = get_bytes(p, t);
        }
    }
    if (n == 0 || n % 2 != 0) {
        fail(p, "fields", "needs a field, its value, and so on");
    } else if (!rdb_id_less(p->gather->spool.commands.entry_id, part->id)) {
        fail(p, "id", "is not larger than the one before");
    }
    part->kind = RDB_PART_ENTRY;
    part->pairs = p->pairs;
    part->n_pairs = n / 2;
}

static void read_of_stream(struct parsing *p, struct token *object,
                           struct rdb_part *part)
{
    if (get_id(p, object, "id", &part->id)) {
        read_entry(p, object, part);
        return;
    }
    part->group = get_named(p, object, "group");
    if (part->group.data != NULL) {
        part->name = get_named(p, object, "consumer");
    }
    if (part->name.data != NULL) {
        part->kind = RDB_PART_CONSUMER;
        if (get_id(p, object, "pending", &part->id)) {
            part->kind = RDB_PART_PENDING;
            part->time_ms = (uint64_t)get_count(p, object, "delivered_ms", 0);
            part->count = get_count(p, object, "deliveries", 1);
        }
    } else if (!get_id(p, object, "last_id", &part->id)) {
        fail(p, "value", "has an object without \"id\" or \"last_id\"");
    } else if (part->group.data != NULL) {
        part->kind = RDB_PART_GROUP;
        part->count = get_count(p, object, "entries_read", -1);
    } else {
        part->kind = RDB_PART_STATE;
        part->count = get_count(p, object, "entries_added", -1);
        (void)get_id(p, object, "max_deleted_id", &part->max_deleted_id);
        if (part->count < 0) {
            fail(p, "entries_added", "is missing");
        }
    }
}

/* Read a field and its value, or a member and its score. t is the first of the
 * two tokens. */
static void read_pair(struct parsing *p, struct token *t, struct rdb_part *part)
{
    part->name = get_bytes(p, t);
    if (p->gather->spool.kind == RDB_HASH) {
        part->value = get_bytes(p, after(t));
    } else if (!score_parse(text_of(p, after(t)), &part->score)) {
        fail(p, "value", "has a score that is not a number");
    }
}

/* Read the array of a pair. A field can have its expiry as a third element. */
static void read_row(struct parsing *p, struct token *row,
                     struct rdb_part *part)
{
    struct token *t = after(after(row + 1));
    struct record time = {0};

    read_pair(p, row + 1, part);
    if (t == after(row) || p->status != 0) {
        return;
    }
    if (p->gather->spool.kind != RDB_HASH || t->kind != 's' ||
        after(t) != after(row)) {
        fail(p, "value", "needs arrays of two elements");
        return;
    }
    p->status =
        record_parse_expiry(&time, p->line + t->offset, t->size, p->info);
    part->time_ms = time.expire_at_ms;
}

static void read_parts(struct parsing *p, struct token *value)
{
    enum rdb_kind kind = p->gather->spool.kind;
    bool has_pairs = kind == RDB_HASH || kind == RDB_ZSET;

    if (value->kind != '[' && (value->kind != '{' || !has_pairs)) {
        fail(p, "value", "is not an array");
    }
    for (struct token *t = value + 1; p->status == 0 && t < after(value);
         t = after(t)) {
        struct rdb_part part = {.kind = RDB_PART_ELEMENT};
        if (value->kind == '{') {
            read_pair(p, t++, &part);
        } else if (kind == RDB_LIST || kind == RDB_SET) {
            part.name = get_bytes(p, t);
        } else if (kind == RDB_STREAM && t->kind == '{') {
            read_of_stream(p, t, &part);
            (void)check_members(p, t);
        } else if (has_pairs && t->kind == '[' && t->size >= 2 &&
                   after(t + 1) < after(t)) {
            read_row(p, t, &part);
        } else {
            fail(p, "value",
                 has_pairs ? "needs arrays of two elements" : "needs objects");
        }
        if (p->status == 0) {
            command_spool_add(&p->gather->spool, &part);
        }
    }
}

/* ---- the object ---- */

static enum rdb_kind get_kind(struct parsing *p, struct token *value)
{
    const struct token *type = member(p, p->tokens, "type");

    for (uint8_t kind = RDB_HASH; type != NULL && kind <= RDB_STREAM; kind++) {
        if (bytes_is(text_of(p, type), store_type_name(kind))) {
            return (enum rdb_kind)kind;
        }
    }
    if (type != NULL) {
        fail(p, "type", "is not hash, list, set, zset or stream");
    }
    fail(p, "value",
         value == NULL || value->kind == 's' ? "and \"key\" must be strings"
         : value->kind == '['
             ? "is an array; write it as a string, or add \"type\""
             : "is an object; write it as a string, or add \"type\"");
    return RDB_NONE;
}

static void read_object(struct parsing *p, uint64_t line)
{
    struct gather *g = p->gather;
    struct token *object = p->tokens;
    struct token *value = member(p, object, "value");
    enum rdb_kind kind = get_kind(p, value);
    struct bytes key = get_named(p, object, "key");
    const struct token *more = member(p, object, "more");
    const struct token *expiry = member(p, object, "expire_at_ms");
    const struct token *db = member(p, object, "db");
    uint64_t part = (uint64_t)get_count(p, object, "part", 1);
    struct record parsed = {.expire_at_ms = 0};

    if (key.data == NULL || value == NULL) {
        fail(p, key.data == NULL ? "key" : "value", "is missing");
        return;
    }
    if (db != NULL && p->status == 0) {
        p->status = record_parse_db(&parsed, p->line + db->offset,
                                    text_of(p, db).size, p->info);
    }
    if (part != g->n_parts + 1 ||
        (g->is_open &&
         (kind != g->spool.kind || parsed.db != g->db ||
          bytes_compare(key, command_spool_key(&g->spool)) != 0))) {
        fail(p, "part", "does not follow the part before it of the same key");
    }
    if (check_members(p, object) && expiry != NULL) {
        p->status = record_parse_expiry(&parsed, p->line + expiry->offset,
                                        text_of(p, expiry).size, p->info);
    }
    if (p->status != 0) {
        return;
    }
    if (!g->is_open) {
        g->is_open = true;
        g->first_line = line;
        g->expire_at_ms = 0;
        g->has_db = parsed.has_db;
        g->db = parsed.db;
        command_spool_begin(&g->spool, key, kind);
    }
    g->last_line = line;
    g->expire_at_ms = expiry != NULL ? parsed.expire_at_ms : g->expire_at_ms;
    g->n_parts =
        more != NULL && !bytes_is(text_of(p, more), "false") ? part : 0;
    read_parts(p, value);
}

int gather_json(struct gather *g, char *text, size_t size, uint64_t line,
                struct record *record, struct err_info *info)
{
    static const yajl_callbacks callbacks = {.yajl_null = take_null,
                                             .yajl_boolean = take_boolean,
                                             .yajl_number = take_number,
                                             .yajl_string = take_string,
                                             .yajl_start_map = take_object,
                                             .yajl_map_key = take_string,
                                             .yajl_end_map = take_close,
                                             .yajl_start_array = take_array,
                                             .yajl_end_array = take_close};
    struct parsing p = {.line = text, .gather = g, .info = info};
    int rc = record_json_run(&callbacks, &p, text, size, info);

    if (rc == 0) {
        read_object(&p, line);
    }
    free(p.tokens);
    free(p.pairs);
    if (p.status != 0 || rc != 0) {
        return p.status != 0 ? p.status : rc;
    }
    return g->n_parts > 0 ? GATHER_MORE : gather_end(g, record, info);
}
