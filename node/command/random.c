/* Random elements. They are chosen by position, with the random number
 * generator in struct command_env, so all nodes choose the same elements. */
#include <stdlib.h>

#include "node/command/elements.h"

/* Return a random number below n, from the generator splitmix64. The bias from
 * taking the remainder is below 2^-24. */
uint64_t command_random(struct command_env *env, uint64_t n)
{
    uint64_t v = env->random += 0x9e3779b97f4a7c15U;

    v = (v ^ (v >> 30)) * 0xbf58476d1ce4e5b9U;
    v = (v ^ (v >> 27)) * 0x94d049bb133111ebU;
    return (v ^ (v >> 31)) % n;
}

/* Add `rank` to a hash table, or return false if the table already has it. A
 * slot stores rank + 1, so that 0 marks a free slot. */
static bool add_rank(uint64_t *table, uint64_t size, uint64_t rank)
{
    uint64_t at = (rank * 0x9e3779b97f4a7c15U >> 20) % size;

    while (table[at] != 0 && table[at] != rank + 1) {
        at = (at + 1) % size;
    }
    if (table[at] != 0) {
        return false;
    }
    table[at] = rank + 1;
    return true;
}

static int compare_ranks(const void *a, const void *b, void *store)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    store_pace(store, STORE_WORK_VISIT);
    return x < y ? -1 : x > y;
}

/* Floyd's algorithm: Bentley, "A Sample of Brilliance", CACM 30(9). */
uint64_t *command_sample(struct command_env *env, uint64_t count, uint64_t n,
                         struct buffer *reply)
{
    uint64_t size = 2 * n + 1, n_found = 0;
    uint64_t *table;

    if (!command_may_work(env, n * COMMAND_WORK_SEARCH, reply)) {
        return NULL;
    }
    table = calloc(size, sizeof *table);
    if (table == NULL) {
        command_out_of_memory(env, reply);
        return NULL;
    }
    for (uint64_t last = count - n; last < count; last++) {
        store_pace(env->store, STORE_WORK_VISIT);
        if (!add_rank(table, size, command_random(env, last + 1))) {
            (void)add_rank(table, size, last);
        }
    }
    for (uint64_t i = 0; i < size; i++) {
        if (table[i] != 0) {
            table[n_found++] = table[i] - 1;
        }
    }
    qsort_r(table, n, sizeof *table, compare_ranks, env->store);
    return table;
}

/* Count the work of skipping a hash's expired but undeleted fields (n_hidden)
 * in n random draws. If one visit of all fields costs less, set *all to an
 * array of the live fields, which the caller frees. */
static bool account_for_expired(struct command_env *env,
                                const struct collection *c, uint64_t n,
                                struct element **all, struct buffer *reply)
{
    uint64_t visits = c->count + c->n_hidden;
    uint64_t each = c->n_hidden * 4 * COMMAND_WORK_SEARCH / c->count;
    struct collection_iter it;

    if (each <= visits / n) {
        return command_may_work(env, each * n, reply);
    }
    if (!command_may_work(env, visits, reply)) {
        return false;
    }
    *all = calloc(c->count, sizeof **all);
    if (*all == NULL) {
        command_out_of_memory(env, reply);
        return false;
    }
    collection_seek(&it, c, 0, false);
    for (uint64_t i = 0; i < c->count; i++) {
        (void)collection_next(&it, &(*all)[i]);
    }
    return true;
}

static struct element element_at(struct command_env *env,
                                 const struct collection *c,
                                 const struct element *all, uint64_t rank)
{
    if (all == NULL) {
        return collection_at(c, rank);
    }
    store_pace(env->store, command_visit_work(&all[rank]));
    return all[rank];
}

bool command_reply_ranks(struct command_env *env, const struct collection *c,
                         const uint64_t *ranks, uint64_t n,
                         const struct element_form *form, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct element *all = NULL;
    bool fits = true;

    if (c->n_hidden > 0 && n > 0 &&
        !account_for_expired(env, c, n, &all, reply)) {
        return false;
    }
    command_reply_head(env, form, n, reply);
    for (uint64_t i = 0; i < n && fits; i++) {
        struct element e = element_at(
            env, c, all,
            ranks != NULL ? ranks[i] : command_random(env, c->count));
        command_reply_element(env, form, &e, reply);
        fits =
            command_reply_fits(env, command_shown_work(form, &e), reply, start);
    }
    free(all);
    return fits;
}

/* A negative count allows repetitions. */
static void reply_counted(struct command_env *env, const struct collection *c,
                          int64_t count, const struct element_form *form,
                          struct buffer *reply)
{
    uint64_t n = (uint64_t)(count < 0 ? -count : count);
    uint64_t *ranks;

    if (c->count == 0 || n == 0) {
        resp_array(reply, 0);
    } else if (count < 0) {
        uint64_t max = env->limits->work_max, work = n < max ? n : max;
        if (command_may_work(env, work * COMMAND_WORK_SEARCH, reply)) {
            (void)command_reply_ranks(env, c, NULL, n, form, reply);
        }
    } else if (n >= c->count) {
        (void)command_reply_range(env, c, 0, c->count, false, form, reply,
                                  buffer_size(reply));
    } else if ((ranks = command_sample(env, c->count, n, reply)) != NULL) {
        (void)command_reply_ranks(env, c, ranks, n, form, reply);
        free(ranks);
    }
}

static bool parse_count(const char *option, uint32_t argc,
                        const struct bytes *argv, int64_t *count,
                        struct buffer *reply)
{
    if (option == NULL && argc > 3) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    if (!command_parse_integer(argv[2], count, reply)) {
        return false;
    }
    if (*count == INT64_MIN) {
        resp_errorf(reply,
                    "ERR value is out of range, value must between %lld and "
                    "%lld",
                    -(long long)INT64_MAX, (long long)INT64_MAX);
        return false;
    }
    if (argc > 4 || (argc == 4 && !command_is(argv[3], option))) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    if (argc == 4 && (*count < -INT64_MAX / 2 || *count > INT64_MAX / 2)) {
        resp_error(reply, "ERR value is out of range");
        return false;
    }
    return true;
}

void command_reply_random(struct command_env *env, uint8_t type,
                          const char *option, const struct element_form *with,
                          uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    struct collection c;
    struct element *all = NULL;
    int64_t count = 0;

    if ((argc > 2 && !parse_count(option, argc, argv, &count, reply)) ||
        !command_open(env, argv[1], type, &c, reply)) {
        return;
    }
    if (argc > 2) {
        reply_counted(env, &c, count, argc == 4 ? with : &element_form_name,
                      reply);
    } else if (c.count == 0) {
        resp_null(reply);
    } else if (c.n_hidden == 0 ||
               account_for_expired(env, &c, 1, &all, reply)) {
        command_reply_value(
            env, element_at(env, &c, all, command_random(env, c.count)).name,
            reply);
        free(all);
    }
}

void command_effects_counted(uint32_t argc, const struct bytes *argv,
                             struct command_effects *effects)
{
    command_counted_reply(argc, argv, 2, effects);
}
