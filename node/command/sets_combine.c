/* Intersections, unions and differences of sets.
 *
 * Each operation visits the members of one or all sets, and passes those that
 * belong to the result to a reply, a new set or a count. All nodes and releases
 * must visit in the same order and count the same work, because that decides
 * whether a logged command reaches a limit. */
#include <stdlib.h>

#include "node/command/elements.h"
#include "util/checksum.h"

enum operation { INTERSECTION, UNION, DIFFERENCE };
enum output { TO_REPLY, TO_KEY, TO_COUNT };

/* A hash table of the members that were already visited; the names are
 * borrowed. A read cannot use a temporary collection instead, because creating
 * one changes the store. */
struct seen {
    struct bytes *slots; /* a slot whose `data` is NULL is free */
    uint64_t n_slots;
};

struct combination {
    struct command_env *env;
    enum operation operation;
    enum output output;
    uint64_t limit; /* stop when n_found reaches this; 0: no limit */
    struct buffer *reply;

    size_t start;            /* the offset at which the reply begins */
    struct collection *sets; /* the input sets that can affect the result */
    uint32_t n_sets;
    struct seen seen; /* has no slots if the operation does not need it */
    struct collection result;
    uint64_t n_found;
    bool failed; /* the reply is an error */
};

static bool take_work(struct combination *k, uint64_t work)
{
    k->failed =
        k->failed || !command_reply_fits(k->env, work, k->reply, k->start);
    return !k->failed;
}

/* ---- members that were seen ---- */

/* The work of adding one member to the table `seen`. In a log entry the cost is
 * higher, so that COMMAND_WORK_MAX also limits the table to 48 MiB. */
static uint64_t seen_work(const struct command_env *env)
{
    return env->is_unlogged ? 3 * COMMAND_WORK_VISIT : COMMAND_WORK_SEARCH;
}

static uint64_t count_members(const struct combination *k, uint32_t first)
{
    uint64_t n = 0;

    /* Stop adding once the sum exceeds the work limit. The same set may be
     * named many times, so the sum can be far larger than the data in
     * memory. */
    for (uint32_t i = first; i < k->n_sets && n <= k->env->limits->work_max;
         i++) {
        n += k->sets[i].count;
    }
    return n;
}

static void seen_init(struct combination *k, uint64_t n_members)
{
    if (!take_work(k, n_members * seen_work(k->env))) {
        return;
    }
    k->seen.n_slots = n_members + n_members / 2 + 1;
    if (!command_may_allocate(k->env, k->seen.n_slots * sizeof *k->seen.slots,
                              k->reply)) {
        k->failed = true;
        return;
    }
    k->seen.slots = calloc(k->seen.n_slots, sizeof *k->seen.slots);
    if (k->seen.slots == NULL) {
        command_out_of_memory(k->env, k->reply);
        k->failed = true;
    }
}

/* Return the slot that holds `name`, or the free slot where it belongs. The
 * hash is seeded with the table's address, which a client cannot predict. The
 * seed may differ between nodes, because no result depends on the order of the
 * slots. */
static struct bytes *seen_find(const struct combination *k, struct bytes name)
{
    const struct seen *s = &k->seen;
    uint64_t at =
        checksum(name.data, name.size, (uintptr_t)s->slots) % s->n_slots;

    store_pace(k->env->store, 2 * (uint64_t)STORE_WORK_VISIT);
    while (s->slots[at].data != NULL &&
           !command_same_bytes(s->slots[at], name)) {
        at = (at + 1) % s->n_slots;
    }
    return &s->slots[at];
}

/* Add a name to the table, and return true if it is new. */
static bool seen_add(struct combination *k, struct bytes name)
{
    struct bytes *slot = seen_find(k, name);
    bool is_new = slot->data == NULL;

    *slot = name.size > 0 ? name : bytes_of("");
    return is_new;
}

/* ---- visits ---- */

static bool take_search(struct combination *k, struct bytes name)
{
    return take_work(k, COMMAND_WORK_SEARCH + name.size / COMMAND_WORK_BYTES);
}

static void emit(struct combination *k, struct bytes name)
{
    if (k->output == TO_REPLY) {
        command_reply_bytes(k->env, name, k->reply);
        (void)take_work(k, 0);
    } else if (k->output == TO_KEY && take_search(k, name) &&
               collection_put(&k->result, name, (struct bytes){NULL, 0})) {
        k->failed = !command_may_add(k->env, 1, name.size, k->reply);
    }
    k->n_found++;
}

typedef void visit_cb(struct combination *k, struct bytes name);

static void visit_for_union(struct combination *k, struct bytes name)
{
    if (k->output == TO_KEY || seen_add(k, name)) {
        emit(k, name);
    }
}

static void visit_to_remember(struct combination *k, struct bytes name)
{
    (void)seen_add(k, name);
}

static void visit_unless_seen(struct combination *k, struct bytes name)
{
    if (take_work(k, seen_work(k->env)) && seen_find(k, name)->data == NULL) {
        emit(k, name);
    }
}

/* Search the other sets for a member of the first set. An intersection emits
 * the member if all of them have it, and a difference if none has it. */
static void visit_with_searches(struct combination *k, struct bytes name)
{
    for (uint32_t i = 1; i < k->n_sets; i++) {
        if (!take_search(k, name) ||
            (i == 1 && k->seen.slots != NULL
                 ? seen_find(k, name)->data != NULL
                 : collection_get(&k->sets[i], name, NULL)) !=
                (k->operation == INTERSECTION)) {
            return;
        }
    }
    emit(k, name);
}

static bool is_done(const struct combination *k)
{
    return k->failed || (k->limit > 0 && k->n_found == k->limit);
}

/* Call `cb` for each member of a set. Members are read in batches, because `cb`
 * may change the result collection, which invalidates the iterator. */
static void visit(struct combination *k, const struct collection *set,
                  visit_cb *cb)
{
    enum { BATCH = 64 };

    for (uint64_t rank = 0; rank < set->count && !is_done(k); rank += BATCH) {
        struct element batch[BATCH];
        struct collection_iter it;
        unsigned n = 0;

        collection_seek(&it, set, rank, false);
        while (n < BATCH && collection_next(&it, &batch[n])) {
            n++;
        }
        for (unsigned i = 0; i < n && !is_done(k); i++) {
            if (take_work(k, command_visit_work(&batch[i]))) {
                cb(k, batch[i].name);
            }
        }
    }
}

/* ---- operations ---- */

/* A search reads all of a packed set, so `seen` stands in for the second set if
 * that is packed. The counted work stays that of the searches. */
static void search_others(struct combination *k)
{
    enum { SEARCHES_MIN = 16 };
    struct bytes slots[3 * PACKED_COUNT_MAX + 1];
    struct collection_iter it;
    struct element e;

    if (k->n_sets > 1 && k->sets[1].head.id == 0 &&
        k->sets[0].count >= SEARCHES_MIN) {
        k->seen = (struct seen){slots, 3 * k->sets[1].count + 1};
        memset(slots, 0, k->seen.n_slots * sizeof *slots);
        collection_seek(&it, &k->sets[1], 0, false);
        while (collection_next(&it, &e)) {
            (void)seen_add(k, e.name);
        }
    }
    visit(k, &k->sets[0], visit_with_searches);
    k->seen.slots = NULL;
}

static void intersect(struct combination *k)
{
    struct collection first = k->sets[0];
    uint32_t smallest = 0;

    for (uint32_t i = 1; i < k->n_sets; i++) {
        smallest = k->sets[i].count < k->sets[smallest].count ? i : smallest;
    }
    k->sets[0] = k->sets[smallest];
    k->sets[smallest] = first;
    search_others(k);
}

static void unite(struct combination *k)
{
    if (k->output == TO_REPLY) {
        seen_init(k, count_members(k, 0));
    }
    for (uint32_t i = 0; i < k->n_sets; i++) {
        visit(k, &k->sets[i], visit_for_union);
    }
}

/* Compute a difference in the cheaper of two ways: search every other set for
 * each member of the first, or build one hash table of the other sets'
 * members. */
static void subtract(struct combination *k)
{
    uint64_t n_first = k->sets[0].count, n_others = count_members(k, 1);

    if (n_first * (k->n_sets - 1) * COMMAND_WORK_SEARCH <=
        (n_first + n_others) * (seen_work(k->env) + COMMAND_WORK_VISIT)) {
        search_others(k);
        return;
    }
    seen_init(k, n_others);
    for (uint32_t i = 1; i < k->n_sets; i++) {
        visit(k, &k->sets[i], visit_to_remember);
    }
    visit(k, &k->sets[0], visit_unless_seen);
}

/* Open the input sets. A union or difference omits empty sets, except the
 * first. Returns false after an error reply. */
static bool open_sets(struct combination *k, const struct bytes *keys,
                      uint32_t n_keys)
{
    if (!take_work(k, (uint64_t)n_keys * COMMAND_WORK_SEARCH)) {
        return false;
    }
    k->sets = calloc(n_keys, sizeof *k->sets);
    if (k->sets == NULL) {
        command_out_of_memory(k->env, k->reply);
        return false;
    }
    for (uint32_t i = 0; i < n_keys; i++) {
        struct collection *set = &k->sets[k->n_sets];
        store_pace(k->env->store, STORE_WORK_SEARCH);
        if (!command_open(k->env, keys[i], STORE_SET, set, k->reply)) {
            return false;
        }
        k->n_sets += i == 0 || set->count > 0 || k->operation == INTERSECTION;
    }
    return true;
}

static void combine(struct combination *k, const struct bytes *keys,
                    uint32_t n_keys)
{
    k->start = buffer_size(k->reply);
    if (!open_sets(k, keys, n_keys)) {
        k->failed = true;
    } else if (k->operation == INTERSECTION) {
        intersect(k);
    } else if (k->operation == UNION) {
        unite(k);
    } else {
        subtract(k);
    }
    free(k->seen.slots);
    free(k->sets);
}

/* ---- commands ---- */

/* The operation of SINTER, SUNION, SDIFF or their STORE forms, found by the
 * second letter of the command's name. */
static enum operation operation_of(struct bytes name)
{
    int letter = name.data[1] | 0x20;

    return letter == 'i' ? INTERSECTION : letter == 'u' ? UNION : DIFFERENCE;
}

/* Also SUNION and SDIFF. */
void command_sinter(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct combination k = {.env = env,
                            .operation = operation_of(argv[0]),
                            .output = TO_REPLY,
                            .reply = reply};

    combine(&k, argv + 1, argc - 1);
    if (!k.failed) {
        command_insert_head(env, &element_form_member, k.n_found, reply,
                            k.start);
    }
}

/* Also SUNIONSTORE and SDIFFSTORE. */
void command_sinterstore(struct command_env *env, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    static const char *const events[] = {[INTERSECTION] = "sinterstore",
                                         [UNION] = "sunionstore",
                                         [DIFFERENCE] = "sdiffstore"};
    struct combination k = {.env = env,
                            .operation = operation_of(argv[0]),
                            .output = TO_KEY,
                            .reply = reply};

    collection_create(&k.result, env->store, env->db, argv[1], STORE_SET);
    combine(&k, argv + 2, argc - 2);
    if (k.failed) {
        collection_discard(&k.result);
    } else {
        command_save_result(env, &k.result, events[k.operation], reply);
    }
}

void command_effects_sintercard(uint32_t argc, const struct bytes *argv,
                                struct command_effects *effects)
{
    command_counted_keys(argc, argv, 1, COMMAND_ACCESS_READ, effects);
}

void command_sintercard(struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct buffer *reply)
{
    struct combination k = {.env = env,
                            .operation = INTERSECTION,
                            .output = TO_COUNT,
                            .reply = reply};
    int64_t n_keys, limit = 0;

    if (!command_parse_at_least(argv[1], 1, command_error_numkeys, &n_keys,
                                reply)) {
        return;
    }
    if (n_keys > argc - 2) {
        resp_error(reply,
                   "ERR Number of keys can't be greater than number of args");
        return;
    }
    for (uint32_t i = 2 + (uint32_t)n_keys; i < argc; i += 2) {
        if (i + 1 == argc || !command_is(argv[i], "LIMIT")) {
            resp_error(reply, command_error_syntax);
            return;
        }
        if (!command_parse_at_least(
                argv[i + 1], 0, "ERR LIMIT can't be negative", &limit, reply)) {
            return;
        }
    }
    k.limit = (uint64_t)limit;
    combine(&k, argv + 2, (uint32_t)n_keys);
    if (!k.failed) {
        resp_integer(reply, (int64_t)k.n_found);
    }
}
