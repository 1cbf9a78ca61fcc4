/* SORT and SORT_RO. All nodes must produce the same order, so ties are always
 * broken, and ALPHA compares bytes and ignores the locale. */
#include <stdlib.h>

#include "node/command/elements.h"
#include "node/command/score.h"
#include "node/resp/number.h"

/* The options of SORT. `by` and `store` are the index in argv of the option's
 * value, or 0 if the option is not given. */
struct options {
    bool descending, alpha;
    bool keeps_order; /* the BY pattern has no "*", which means: do not sort */
    bool reads_any_key; /* a BY or GET pattern has a "*" */
    int64_t offset, limit;
    uint32_t by, store;
    uint32_t n_gets;
};

struct entry {
    struct bytes element;
    /* The text to sort by; its `data` is NULL if the BY pattern found
     * nothing. */
    struct bytes text;
    double number;
    uint64_t rank;
};

struct sort {
    struct command_env *env;
    struct buffer *reply;
    const struct bytes *argv;
    struct options options;
    uint32_t *gets; /* the indexes in argv of the GET patterns */
    struct entry *entries;
    struct buffer key; /* space for the key name that a pattern gives */
};

/* ---- arguments ---- */

static const uint8_t *find_star(struct bytes pattern)
{
    return pattern.size > 0 ? memchr(pattern.data, '*', pattern.size) : NULL;
}

/* Parse the options. Unless `gets` is NULL, it receives the indexes of the GET
 * patterns, and needs space for argc / 2 of them. Returns the text of an error,
 * or NULL. */
static const char *parse(uint32_t argc, const struct bytes *argv,
                         struct options *o, uint32_t *gets)
{
    *o = (struct options){.limit = -1};
    for (uint32_t i = 2; i < argc; i++) {
        bool has_value = i + 1 < argc;

        if (command_is(argv[i], "ASC") || command_is(argv[i], "DESC")) {
            o->descending = command_is(argv[i], "DESC");
        } else if (command_is(argv[i], "ALPHA")) {
            o->alpha = true;
        } else if (i + 2 < argc && command_is(argv[i], "LIMIT")) {
            if (!number_parse(argv[i + 1], &o->offset) ||
                !number_parse(argv[i + 2], &o->limit)) {
                return command_error_integer;
            }
            i += 2;
        } else if (has_value && command_is(argv[i], "STORE") &&
                   command_is(argv[0], "SORT")) {
            o->store = ++i;
        } else if (has_value && command_is(argv[i], "BY")) {
            o->by = ++i;
            o->keeps_order |= find_star(argv[i]) == NULL;
            o->reads_any_key |= find_star(argv[i]) != NULL;
        } else if (has_value && command_is(argv[i], "GET")) {
            o->reads_any_key |= find_star(argv[++i]) != NULL;
            if (gets != NULL) {
                gets[o->n_gets] = i;
            }
            o->n_gets++;
        } else {
            return command_error_syntax;
        }
    }
    return NULL;
}

void command_effects_sort(uint32_t argc, const struct bytes *argv,
                          struct command_effects *effects)
{
    struct options o;
    bool is_valid = parse(argc, argv, &o, NULL) == NULL;

    command_optional_destination(is_valid ? o.store : 0, effects);
    effects->n_patterns = o.n_gets + (o.by != 0 && !o.keeps_order);
    effects->reads_any_key = o.reads_any_key;
}

/* ---- patterns ---- */

/* Split "text->field": shorten *text to the part before the arrow, and return
 * the field. Without an arrow, the result is empty. */
static struct bytes take_field(struct bytes *text)
{
    const uint8_t *arrow =
        text->size > 2 ? memmem(text->data, text->size - 1, "->", 2) : NULL;
    struct bytes field = {NULL, 0};

    if (arrow != NULL) {
        field = bytes_after(*text, (size_t)(arrow - text->data) + 2);
        text->size -= field.size + 2;
    }
    return field;
}

/* Give an empty value a `data` pointer that is not NULL, because NULL means
 * "not found" in this file. */
static struct bytes present(struct bytes value)
{
    return value.size > 0 ? value : bytes_of("");
}

/* Return the string value of a key or, if `field` is not empty, the value of
 * that field in a hash. The result's `data` is NULL if there is no such
 * value. */
static struct bytes read_key(struct command_env *env, struct bytes key,
                             struct bytes field)
{
    const struct store_item *item = command_lookup(env, key);
    struct bytes value = {NULL, 0};
    struct collection hash;

    env->n_hits += !env->is_reading && item != NULL; /* also with STORE */
    env->n_misses += !env->is_reading && item == NULL;
    if (item == NULL ||
        store_item_kind(item) != (field.size > 0 ? STORE_HASH : STORE_STRING)) {
        return value;
    }
    if (field.size == 0) {
        return present(store_item_value(item));
    }
    collection_open(&hash, env->store, env->db, key, STORE_HASH, item);
    command_hide_expired(env, &hash);
    return collection_get(&hash, field, &value) ? present(value)
                                                : (struct bytes){NULL, 0};
}

/* Look up the value that a pattern gives for an element: "w_*" and the element
 * "7" read the key "w_7". value->data is NULL if nothing is found. Returns
 * false after writing an error reply. */
static bool resolve(struct sort *s, struct bytes pattern, struct bytes element,
                    struct bytes *value)
{
    const uint8_t *star = find_star(pattern);
    uint64_t work = (star != NULL ? COMMAND_WORK_SEARCH : COMMAND_WORK_VISIT) +
                    (pattern.size + element.size) / COMMAND_WORK_BYTES;
    struct bytes suffix, field;
    size_t n_before;

    store_pace(s->env->store, work);
    if (!command_may_work(s->env, work, s->reply)) {
        return false;
    }
    *value = bytes_is(pattern, "#") ? element : (struct bytes){NULL, 0};
    if (star == NULL) {
        return true;
    }
    n_before = (size_t)(star - pattern.data);
    suffix = bytes_after(pattern, n_before + 1);
    field = take_field(&suffix);
    if (n_before + element.size + suffix.size > STORE_KEY_MAX) {
        return true;
    }
    buffer_truncate(&s->key, 0);
    buffer_append(&s->key, pattern.data, n_before);
    buffer_append(&s->key, element.data, element.size);
    buffer_append(&s->key, suffix.data, suffix.size);
    if (s->key.failed) {
        command_out_of_memory(s->env, s->reply);
        return false;
    }
    *value = read_key(s->env, present(buffer_bytes(&s->key)), field);
    return true;
}

/* ---- sorting ---- */

static int compare_entries(const void *left, const void *right, void *ctx)
{
    const struct entry *a = left, *b = right;
    const struct sort *s = ctx;
    struct bytes x = s->options.alpha ? a->text : a->element;
    struct bytes y = s->options.alpha ? b->text : b->element;
    int order = s->options.alpha
                    ? (x.data != NULL) - (y.data != NULL)
                    : (a->number > b->number) - (a->number < b->number);

    store_pace(s->env->store,
               1 + (x.size < y.size ? x.size : y.size) / STORE_WORK_BYTES);
    order = order != 0 ? order : bytes_compare(x, y);
    if (order == 0) {
        return (a->rank > b->rank) - (a->rank < b->rank);
    }
    return (order > 0) != s->options.descending ? 1 : -1;
}

/* Parse a number to sort by. Unlike a score, the text may be empty or begin
 * with spaces. */
static bool parse_number(struct bytes text, double *number)
{
    return text.size > 0 && text.data[0] > ' '
               ? score_parse(text, number)
               : score_parse_bound(text, number);
}

/* Find the text or number by which an entry is sorted, and count the work of
 * comparing it n_rounds times. */
static bool weigh(struct sort *s, struct entry *e, uint64_t n_rounds)
{
    const struct options *o = &s->options;
    uint64_t work;

    e->text = e->element;
    if (o->by != 0 && !resolve(s, s->argv[o->by], e->element, &e->text)) {
        return false;
    }
    work = o->alpha ? 0 : score_parse_work(e->text);
    store_pace(s->env->store, work);
    work += n_rounds *
            (1 + (o->alpha ? e->text : e->element).size / COMMAND_WORK_BYTES);
    return command_may_work(s->env, work, s->reply) &&
           (o->alpha || parse_number(e->text, &e->number) ||
            command_accept("ERR One or more scores can't be converted into "
                           "double",
                           s->reply));
}

/* Fill `entries` with n elements from a rank on. */
static bool load(struct sort *s, const struct collection *c, uint64_t rank,
                 uint64_t n, bool reverse)
{
    struct collection_iter it;
    struct element e;

    if (!command_may_work(s->env, n * COMMAND_WORK_VISIT, s->reply) ||
        !command_may_allocate(s->env, n * sizeof *s->entries, s->reply)) {
        return false;
    }
    s->entries = calloc(n + 1, sizeof *s->entries);
    if (s->entries == NULL) {
        command_out_of_memory(s->env, s->reply);
        return false;
    }
    collection_seek(&it, c, n > 0 ? rank : c->count, reverse);
    for (uint64_t i = 0; i < n && collection_next(&it, &e); i++) {
        s->entries[i].element =
            present(c->type == STORE_LIST ? e.value : e.name);
        s->entries[i].rank = i;
    }
    return true;
}

/* Sort the collection, and return the n entries from position `first` of the
 * sorted order. Returns NULL after an error reply. */
static const struct entry *arrange(struct sort *s, const struct collection *c,
                                   uint64_t first, uint64_t n)
{
    struct options *o = &s->options;
    uint64_t n_rounds = 64 - (uint64_t)__builtin_clzll(c->count | 1);

    if (o->keeps_order && c->type != STORE_SET) {
        return load(s, c, o->descending ? c->count - 1 - first : first, n,
                    o->descending)
                   ? s->entries
                   : NULL;
    }
    /* A set has no order to keep, so sort it as with ALPHA. Redis does the same
     * for SORT with STORE. */
    if (o->keeps_order) {
        o->alpha = true;
        o->by = 0;
    }
    if (!load(s, c, 0, c->count, false)) {
        return NULL;
    }
    for (uint64_t i = 0; i < c->count; i++) {
        if (!weigh(s, &s->entries[i], n_rounds)) {
            return NULL;
        }
    }
    qsort_r(s->entries, c->count, sizeof *s->entries, compare_entries, s);
    return s->entries + first;
}

/* ---- the result ---- */

static uint32_t values_per_entry(const struct sort *s)
{
    return s->options.n_gets > 0 ? s->options.n_gets : 1;
}

/* Get value number i of the result, in which each entry has one value for each
 * GET pattern. Returns false after writing an error reply. */
static bool value_at(struct sort *s, const struct entry *entries, uint64_t i,
                     struct bytes *value)
{
    *value = entries[i / values_per_entry(s)].element;
    return s->options.n_gets == 0 ||
           resolve(s, s->argv[s->gets[i % s->options.n_gets]], *value, value);
}

static void reply_values(struct sort *s, const struct entry *entries,
                         uint64_t n)
{
    struct buffer *reply = s->reply, error = {0};
    size_t start = buffer_size(reply);
    struct bytes value;

    resp_array(reply, n);
    /* Collect an error separately, because it must replace the values that are
     * already in the reply. */
    s->reply = &error;
    for (uint64_t i = 0; i < n && value_at(s, entries, i, &value); i++) {
        uint64_t work = COMMAND_WORK_VISIT + value.size / COMMAND_WORK_BYTES;

        if (value.data != NULL) {
            command_reply_bytes(s->env, value, reply);
        } else {
            resp_null(reply);
        }
        store_pace(s->env->store, work);
        if (!command_reply_fits(s->env, work, reply, start)) {
            break;
        }
    }
    s->reply = reply;
    if (buffer_size(&error) > 0 || error.failed) {
        buffer_truncate(reply, start);
        buffer_append(reply, buffer_data(&error), buffer_size(&error));
        reply->failed |= error.failed;
    }
    buffer_close(&error);
}

/* Append a struct bytes to `values` for each value of the result, and check the
 * limits for storing them. Returns false after writing an error reply. */
static bool collect_values(struct sort *s, const struct entry *entries,
                           uint64_t n, struct buffer *values)
{
    struct bytes value;

    for (uint64_t i = 0; i < n; i++) {
        if (!value_at(s, entries, i, &value) ||
            !command_may_work(s->env, COMMAND_WORK_SEARCH, s->reply) ||
            !command_may_add(s->env, 1, value.size, s->reply)) {
            return false;
        }
        value = present(value);
        buffer_append(values, &value, sizeof value);
    }
    if (values->failed) {
        command_out_of_memory(s->env, s->reply);
    }
    return !values->failed;
}

static void store_values(struct sort *s, const struct entry *entries,
                         uint64_t n)
{
    struct command_env *env = s->env;
    struct buffer values = {0};
    struct collection list;

    if (collect_values(s, entries, n, &values)) {
        collection_create(&list, env->store, env->db, s->argv[s->options.store],
                          STORE_LIST);
        collection_push(&list, true, (const void *)buffer_data(&values), n);
        command_save_result(env, &list, "sortstore", s->reply);
    }
    buffer_close(&values);
}

static void sort_key(struct sort *s, struct bytes key)
{
    const struct store_item *item = command_lookup(s->env, key);
    uint8_t type = item != NULL ? store_item_kind(item) : STORE_LIST;
    const struct options *o = &s->options;
    const struct entry *entries;
    struct collection c;
    uint64_t first, n;

    if (type != STORE_LIST && type != STORE_SET && type != STORE_ZSET) {
        resp_error(s->reply, command_error_type);
        return;
    }
    collection_open(&c, s->env->store, s->env->db, key, type, item);
    first = o->offset > 0 ? (uint64_t)o->offset : 0;
    first = first < c.count ? first : c.count;
    /* The cast turns a negative limit into a huge one, which selects all
     * remaining elements. */
    n = (uint64_t)o->limit < c.count - first ? (uint64_t)o->limit
                                             : c.count - first;
    entries = arrange(s, &c, first, n);
    if (entries != NULL) {
        (o->store != 0 ? store_values : reply_values)(s, entries,
                                                      n * values_per_entry(s));
    }
}

/* SORT key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]]
 *     [ASC | DESC] [ALPHA] [STORE destination]
 * SORT_RO is the same without STORE. */
void command_sort(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct sort s = {.env = env, .reply = reply, .argv = argv};

    s.gets = calloc(argc / 2, sizeof *s.gets);
    if (s.gets == NULL) {
        command_out_of_memory(env, reply);
    } else if (command_accept(parse(argc, argv, &s.options, s.gets), reply)) {
        sort_key(&s, argv[1]);
    }
    buffer_close(&s.key);
    free(s.entries);
    free(s.gets);
}
