/* Sorted sets: unions, intersections and differences. An input may also be a
 * plain set, whose members then have the score 1.
 *
 * The result is first collected outside the store, with names that point into
 * the inputs. Each member takes MEMBER_BYTES while the result is sorted. Only
 * then is the result sent or stored.
 *
 * A sum of doubles depends on the order of its terms. As in Redis, the smallest
 * input is first; inputs of equal size keep the order of the arguments. */
#include <math.h>
#include <stdlib.h>

#include "node/command/elements.h"
#include "node/command/score.h"
#include "util/checksum.h"

enum { /* these decide the results of log entries, so never change them */
       /* The most members of a result in a log entry of format version 1 or
        * 2. */
       MEMBERS_MAX = 1 << 20,
       MEMBER_BYTES = 56,
       WORK_TABLE = 4, /* the work of finding a member in the hash table */
       /* Sorting is assumed to read each name this many times. */
       WORK_SORTED_BYTES = 8
};

enum operation { UNION, INTERSECTION, DIFFERENCE };
enum output { TO_REPLY, TO_KEY, TO_COUNT };
enum aggregate { SUM, MINIMUM, MAXIMUM };

struct input {
    struct collection set;
    double weight;
    uint32_t position; /* the index among the input keys */
};

struct member {
    struct bytes name;
    double score; /* NaN marks a member that ZDIFF has removed */
};

struct combination {
    struct command_env *env;
    struct buffer *reply;
    enum operation operation;
    enum output output;
    enum aggregate aggregate;
    bool with_scores;
    int64_t limit; /* stop when n_members reaches this; 0: no limit */
    struct input *inputs;
    uint32_t n_inputs;
    /* NULL if only the number of members is wanted (TO_COUNT). */
    struct member *members;
    uint64_t n_members;
    uint32_t *slots; /* a hash table of 1 + the index of a member; 0: free */
    uint64_t n_slots;
};

/* Functions that return bool return false after writing an error reply. */

static bool take_work(struct combination *k, uint64_t work)
{
    return command_may_work(k->env, work, k->reply);
}

static bool is_allocated(struct combination *k, const void *memory)
{
    if (memory == NULL) {
        command_out_of_memory(k->env, k->reply);
    }
    return memory != NULL;
}

/* ---- arguments ---- */

static bool parse_n_keys(uint32_t argc, const struct bytes *argv, uint32_t at,
                         uint32_t *n_keys, struct buffer *reply)
{
    char name[COMMAND_NAME_MAX];
    int64_t n;

    if (!command_parse_integer(argv[at], &n, reply)) {
        return false;
    }
    if (n < 1) {
        (void)command_name_lower(command_find(argv[0])->name, name);
        resp_errorf(
            reply, "ERR at least 1 input key is needed for '%s' command", name);
        return false;
    }
    *n_keys = (uint32_t)n;
    return command_accept(n >= argc - at ? command_error_syntax : NULL, reply);
}

static bool open_inputs(struct combination *k, const struct bytes *keys)
{
    if (!take_work(k, (uint64_t)k->n_inputs * COMMAND_WORK_SEARCH)) {
        return false;
    }
    k->inputs = calloc(k->n_inputs, sizeof *k->inputs);
    if (!is_allocated(k, k->inputs)) {
        return false;
    }
    for (uint32_t i = 0; i < k->n_inputs; i++) {
        const struct store_item *item = command_lookup(k->env, keys[i]);
        uint8_t type = item != NULL ? store_item_kind(item) : STORE_ZSET;

        if (type != STORE_ZSET && type != STORE_SET) {
            return command_accept(command_error_type, k->reply);
        }
        store_pace(k->env->store, STORE_WORK_SEARCH);
        collection_open(&k->inputs[i].set, k->env->store, k->env->db, keys[i],
                        type, item);
        k->inputs[i].weight = 1;
        k->inputs[i].position = i;
    }
    return true;
}

static bool parse_weights(struct combination *k, const struct bytes *texts)
{
    for (uint32_t i = 0; i < k->n_inputs; i++) {
        if (!take_work(k, score_parse_work(texts[i]))) {
            return false;
        }
        store_pace(k->env->store, score_parse_work(texts[i]));
        if (!score_parse(texts[i], &k->inputs[i].weight)) {
            return command_accept("ERR weight value is not a float", k->reply);
        }
    }
    return true;
}

static bool parse_aggregate(struct combination *k, struct bytes word)
{
    k->aggregate = command_is(word, "MIN")   ? MINIMUM
                   : command_is(word, "MAX") ? MAXIMUM
                                             : SUM;
    return k->aggregate != SUM || command_is(word, "SUM") ||
           command_accept(command_error_syntax, k->reply);
}

static bool parse_options(struct combination *k, uint32_t argc,
                          const struct bytes *argv, uint32_t i)
{
    bool weighs = k->operation != DIFFERENCE && k->output != TO_COUNT;
    bool valid = true;

    for (; valid && i < argc; i++) {
        uint32_t n_left = argc - i - 1;

        store_pace(k->env->store, STORE_WORK_VISIT);
        if (weighs && n_left >= k->n_inputs && command_is(argv[i], "WEIGHTS")) {
            valid = parse_weights(k, argv + i + 1);
            i += k->n_inputs;
        } else if (weighs && n_left > 0 && command_is(argv[i], "AGGREGATE")) {
            valid = parse_aggregate(k, argv[++i]);
        } else if (k->output == TO_REPLY && command_is(argv[i], "WITHSCORES")) {
            k->with_scores = true;
        } else if (k->output == TO_COUNT && n_left > 0 &&
                   command_is(argv[i], "LIMIT")) {
            valid = command_parse_at_least(argv[++i], 0,
                                           "ERR LIMIT can't be negative",
                                           &k->limit, k->reply);
        } else {
            valid = command_accept(command_error_syntax, k->reply);
        }
    }
    return valid;
}

/* ---- the result ---- */

/* Allocate space for up to n members of the result and, if with_table is set, a
 * hash table to find them by name. */
static bool reserve(struct combination *k, uint64_t n, bool with_table)
{
    if (!command_may_allocate(k->env, n * MEMBER_BYTES, k->reply)) {
        return false;
    }
    n = n < MEMBERS_MAX || command_since(k->env, LEVEL_4) ? n : MEMBERS_MAX;
    k->members = malloc((n + 1) * sizeof *k->members);
    if (k->members == NULL || !with_table) {
        return is_allocated(k, k->members);
    }
    k->n_slots = 2 * n + 1;
    k->slots = calloc(k->n_slots, sizeof *k->slots);
    return is_allocated(k, k->slots);
}

static bool append(struct combination *k, struct bytes name, double score)
{
    if (k->output != TO_COUNT) {
        if (k->n_members == MEMBERS_MAX && !command_since(k->env, LEVEL_4)) {
            resp_errorf(k->reply,
                        "ERR result has more than %d members; combine smaller "
                        "sets" LIMIT_SUFFIX_MEMORY,
                        MEMBERS_MAX);
            return false;
        }
        k->members[k->n_members] = (struct member){name, score};
    }
    k->n_members++;
    return true;
}

/* Return the slot that holds `name`, or the free slot where it belongs. The
 * hash is seeded with the table's address, which a client cannot predict. The
 * seed may differ between nodes, because no result depends on the order of the
 * slots. */
static uint32_t *find_slot(const struct combination *k, struct bytes name)
{
    uint64_t at =
        checksum(name.data, name.size, (uintptr_t)k->slots) % k->n_slots;

    store_pace(k->env->store, WORK_TABLE);
    while (k->slots[at] != 0 &&
           !command_same_bytes(k->members[k->slots[at] - 1].name, name)) {
        at = (at + 1) % k->n_slots;
    }
    return &k->slots[at];
}

/* ---- scores ---- */

static double weighted(const struct input *in, struct bytes value)
{
    return in->weight *
           (in->set.type == STORE_ZSET ? score_decode(value.data) : 1);
}

static double zero_if_nan(double score)
{
    return isnan(score) ? 0 : score;
}

/* Combine two scores by the AGGREGATE option. `next` may be NaN, but the result
 * never is. */
static double aggregated(const struct combination *k, double score, double next)
{
    if (k->aggregate == SUM) {
        return zero_if_nan(score + next);
    }
    return (k->aggregate == MINIMUM ? next < score : next > score) ? next
                                                                   : score;
}

/* ---- operations ---- */

typedef bool visit_cb(struct combination *k, const struct input *in,
                      const struct element *e);

static bool visit_to_unite(struct combination *k, const struct input *in,
                           const struct element *e)
{
    double score = zero_if_nan(weighted(in, e->value));
    uint32_t *slot = find_slot(k, e->name);

    if (*slot != 0) {
        struct member *m = &k->members[*slot - 1];
        m->score = aggregated(k, m->score, score);
        return true;
    }
    *slot = (uint32_t)k->n_members + 1;
    return append(k, e->name, score);
}

static bool visit_to_subtract(struct combination *k, const struct input *in,
                              const struct element *e)
{
    uint32_t slot = *find_slot(k, e->name);

    (void)in;
    if (slot != 0) {
        k->members[slot - 1].score = NAN;
    }
    return true;
}

/* Search the other inputs for a member of the first. An intersection keeps the
 * member if all of them have it, and a difference if none has it. */
static bool visit_to_search(struct combination *k, const struct input *in,
                            const struct element *e)
{
    double score = zero_if_nan(weighted(in, e->value));

    for (uint32_t i = 1; i < k->n_inputs; i++) {
        struct bytes value;
        bool found;

        if (!take_work(k, COMMAND_WORK_SEARCH +
                              e->name.size / COMMAND_WORK_BYTES)) {
            return false;
        }
        found = collection_get(&k->inputs[i].set, e->name, &value);
        if (found != (k->operation == INTERSECTION)) {
            return true;
        }
        if (found) {
            score = aggregated(k, score, weighted(&k->inputs[i], value));
        }
    }
    return append(k, e->name, score);
}

static bool visit(struct combination *k, const struct input *in, visit_cb *cb)
{
    struct collection_iter it;
    struct element e;

    collection_seek(&it, &in->set, 0, false);
    while ((k->limit == 0 || k->n_members < (uint64_t)k->limit) &&
           collection_next(&it, &e)) {
        if (!take_work(k, command_visit_work(&e)) || !cb(k, in, &e)) {
            return false;
        }
    }
    return true;
}

static uint64_t count_all(const struct combination *k)
{
    uint64_t n = 0;

    for (uint32_t i = 0; i < k->n_inputs; i++) {
        n += k->inputs[i].set.count;
    }
    return n;
}

/* Put the members of the first input into a hash table with space for n
 * members. Then call `cb` for each member of the other inputs. */
static bool visit_with_table(struct combination *k, uint64_t n, visit_cb *cb)
{
    bool valid = take_work(k, count_all(k) * WORK_TABLE) && reserve(k, n, true);

    for (uint32_t i = 0; valid && i < k->n_inputs; i++) {
        valid = visit(k, &k->inputs[i], i == 0 ? visit_to_unite : cb);
    }
    return valid;
}

static bool visit_with_searches(struct combination *k)
{
    return (k->output == TO_COUNT ||
            reserve(k, k->inputs[0].set.count, false)) &&
           visit(k, &k->inputs[0], visit_to_search);
}

/* Compute a difference in the cheaper of two ways: search every other input for
 * each member of the first, or put the first input into a hash table. */
static bool subtract(struct combination *k)
{
    uint64_t n = k->inputs[0].set.count, n_kept = 0;

    if (n > MEMBERS_MAX || n * (k->n_inputs - 1) * COMMAND_WORK_SEARCH <=
                               count_all(k) * WORK_TABLE) {
        return visit_with_searches(k);
    }
    if (!visit_with_table(k, n, visit_to_subtract)) {
        return false;
    }
    for (uint64_t i = 0; i < k->n_members; i++) {
        if (!isnan(k->members[i].score)) {
            k->members[n_kept++] = k->members[i];
        }
    }
    k->n_members = n_kept;
    return true;
}

static int compare_inputs(const void *a, const void *b)
{
    const struct input *x = a, *y = b;

    if (x->set.count != y->set.count) {
        return x->set.count < y->set.count ? -1 : 1;
    }
    return x->position < y->position ? -1 : x->position > y->position;
}

static bool compute(struct combination *k)
{
    if (k->operation == DIFFERENCE) {
        return subtract(k);
    }
    qsort(k->inputs, k->n_inputs, sizeof *k->inputs, compare_inputs);
    return k->operation == UNION
               ? visit_with_table(k, count_all(k), visit_to_unite)
               : visit_with_searches(k);
}

/* ---- output ---- */

static uint64_t bytes_of_names(const struct combination *k)
{
    uint64_t n = 0;

    for (uint64_t i = 0; i < k->n_members; i++) {
        n += k->members[i].name.size;
    }
    return n;
}

static int compare_members(const void *a, const void *b, void *store)
{
    const struct member *x = a, *y = b;
    size_t size = x->name.size < y->name.size ? x->name.size : y->name.size;

    store_pace(store, STORE_WORK_VISIT + size / STORE_WORK_BYTES);
    if (x->score != y->score) {
        return x->score < y->score ? -1 : 1;
    }
    return bytes_compare(x->name, y->name);
}

static void reply_members(struct combination *k)
{
    const struct element_form *form =
        k->with_scores ? &element_form_scored : &element_form_name;
    size_t start = buffer_size(k->reply);

    if (!take_work(k, k->n_members * COMMAND_WORK_SEARCH +
                          bytes_of_names(k) / COMMAND_WORK_BYTES *
                              WORK_SORTED_BYTES)) {
        return;
    }
    qsort_r(k->members, k->n_members, sizeof *k->members, compare_members,
            k->env->store);
    command_reply_head(k->env, form, k->n_members, k->reply);
    for (uint64_t i = 0; i < k->n_members; i++) {
        uint8_t number[SCORE_SIZE];
        struct element e = {k->members[i].name,
                            score_encode(k->members[i].score, number)};

        store_pace(k->env->store, command_visit_work(&e));
        command_reply_element(k->env, form, &e, k->reply);
        if (!command_reply_fits(k->env, command_shown_work(form, &e), k->reply,
                                start)) {
            return;
        }
    }
}

static void store_members(struct combination *k, struct bytes key)
{
    static const char *const events[] = {[UNION] = "zunionstore",
                                         [INTERSECTION] = "zinterstore",
                                         [DIFFERENCE] = "zdiffstore"};
    struct collection c;

    if (!take_work(k, k->n_members * COMMAND_WORK_SEARCH) ||
        !command_may_add(k->env, k->n_members,
                         bytes_of_names(k) + k->n_members * SCORE_SIZE,
                         k->reply)) {
        return;
    }
    collection_create(&c, k->env->store, k->env->db, key, STORE_ZSET);
    for (uint64_t i = 0; i < k->n_members; i++) {
        uint8_t number[SCORE_SIZE];
        (void)collection_put(&c, k->members[i].name,
                             score_encode(k->members[i].score, number));
    }
    command_save_result(k->env, &c, events[k->operation], k->reply);
}

/* ---- commands ---- */

static void combine(struct command_env *env, enum output output, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    /* The first two letters of the command. */
    struct bytes start = {argv[0].data, 2};
    struct combination k = {.env = env,
                            .reply = reply,
                            .operation = command_is(start, "ZU") ? UNION
                                         : command_is(start, "ZI")
                                             ? INTERSECTION
                                             : DIFFERENCE,
                            .output = output};
    uint32_t at = output == TO_KEY ? 2 : 1;

    if (parse_n_keys(argc, argv, at, &k.n_inputs, reply) &&
        open_inputs(&k, argv + at + 1) &&
        parse_options(&k, argc, argv, at + 1 + k.n_inputs) && compute(&k)) {
        if (output == TO_REPLY) {
            reply_members(&k);
        } else if (output == TO_KEY) {
            store_members(&k, argv[1]);
        } else {
            resp_integer(reply, (int64_t)k.n_members);
        }
    }
    free(k.slots);
    free(k.members);
    free(k.inputs);
}

void command_effects_zunion(uint32_t argc, const struct bytes *argv,
                            struct command_effects *effects)
{
    command_counted_keys(argc, argv, 1, COMMAND_ACCESS_READ, effects);
}

/* Also ZINTER and ZDIFF. */
void command_zunion(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    combine(env, TO_REPLY, argc, argv, reply);
}

void command_zintercard(struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct buffer *reply)
{
    combine(env, TO_COUNT, argc, argv, reply);
}

/* Check only numkeys here. Redis reports a key of the wrong type before an
 * invalid option, so the options are checked when the command runs. */
bool command_check_zunionstore(uint32_t argc, const struct bytes *argv,
                               struct buffer *reply)
{
    uint32_t n_keys;

    return parse_n_keys(argc, argv, 2, &n_keys, reply);
}

void command_effects_zunionstore(uint32_t argc, const struct bytes *argv,
                                 struct command_effects *effects)
{
    command_counted_keys(argc, argv, 2, COMMAND_ACCESS_READ, effects);
}

/* Also ZINTERSTORE and ZDIFFSTORE. */
void command_zunionstore(struct command_env *env, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    combine(env, TO_KEY, argc, argv, reply);
}
