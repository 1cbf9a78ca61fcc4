/* Lists: the commands that find elements by their index or by their value. */
#include "node/command/elements.h"
#include "node/resp/number.h"

/* ---- by index ---- */

void command_llen(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    command_reply_count(env, argv[1], STORE_LIST, reply);
}

/* Convert an index, which counts from the end if negative, into a position.
 * Returns false if the list has no such element. */
static bool find_rank(const struct collection *c, int64_t index, uint64_t *rank)
{
    *rank = (uint64_t)index + (index < 0 ? c->count : 0);
    return *rank < c->count;
}

void command_lindex(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    int64_t index = 0;
    uint64_t rank;

    (void)argc;
    if (!command_open(env, argv[1], STORE_LIST, &c, reply) ||
        (c.count > 0 && !command_parse_integer(argv[2], &index, reply))) {
        return;
    }
    if (find_rank(&c, index, &rank)) {
        (void)command_reply_at(env, &c, rank, reply, buffer_size(reply));
    } else {
        resp_null(reply);
    }
}

void command_lset(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    int64_t index = 0;
    uint64_t rank;

    (void)argc;
    if (!command_open(env, argv[1], STORE_LIST, &c, reply) ||
        (c.count > 0 && !command_parse_integer(argv[2], &index, reply))) {
        return;
    }
    if (!find_rank(&c, index, &rank)) {
        resp_error(reply,
                   c.count == 0 ? "ERR no such key" : "ERR index out of range");
    } else if (command_may_add(env, 1, argv[3].size, reply)) {
        collection_replace(&c, rank, argv[3]);
        if (command_save(env, &c, "lset", reply)) {
            resp_simple(reply, "OK");
        }
    }
}

/* Also LTRIM. */
bool command_check_lrange(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    int64_t index;

    (void)argc;
    return command_parse_integer(argv[2], &index, reply) &&
           command_parse_integer(argv[3], &index, reply);
}

/* Convert the indexes in argv[2] and argv[3] into a range. Sets *rank to the
 * position of its first element, and returns its length. */
static uint64_t find_range(const struct collection *c, const struct bytes *argv,
                           uint64_t *rank)
{
    int64_t start = 0, stop = 0;

    (void)number_parse(argv[2], &start);
    (void)number_parse(argv[3], &stop);
    return command_clamp_range(start, stop, c->count, rank);
}

/* If both indexes count from the same end, as in "0 9" or "-10 -1", their
 * difference bounds the number of elements in the reply. */
void command_effects_lrange(uint32_t argc, const struct bytes *argv,
                            struct command_effects *effects)
{
    int64_t start, stop;

    (void)argc;
    if (number_parse(argv[2], &start) && number_parse(argv[3], &stop) &&
        (start < 0) == (stop < 0)) {
        effects->reply = COMMAND_REPLY_ELEMENTS;
        effects->n_elements = start <= stop ? (uint64_t)(stop - start) + 1 : 0;
    }
}

void command_lrange(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    uint64_t rank, n;

    (void)argc;
    if (command_open(env, argv[1], STORE_LIST, &c, reply)) {
        n = find_range(&c, argv, &rank);
        (void)command_reply_range(env, &c, rank, n, false, &element_form_value,
                                  reply, buffer_size(reply));
    }
}

/* Whether LTRIM should copy the n elements that stay into a new list and drop
 * the old list in O(1), instead of removing the other elements. All nodes and
 * releases must make the same choice. */
static bool is_better_copied(const struct collection *c, uint64_t n)
{
    enum { REMOVED_MIN = 4096, RATIO = 4, COPIED_BYTES_MAX = 4 << 20 };

    return c->count - n >= REMOVED_MIN + RATIO * n &&
           n <= COPIED_BYTES_MAX / (collection_element_max(c) + 1);
}

/* Count the work of copying n elements. In log entries of format version 1 and
 * 2, the bytes of each element count too. */
static void count_copied(struct command_env *env, const struct collection *c,
                         uint64_t rank, uint64_t n)
{
    struct collection_iter it;
    struct element e;

    if (command_since(env, LEVEL_4)) {
        command_did_work(env, n * (COMMAND_WORK_SEARCH + COMMAND_WORK_VISIT));
        return;
    }
    collection_seek(&it, c, rank, false);
    for (uint64_t i = 0; i < n && collection_next(&it, &e); i++) {
        command_did_work(env, COMMAND_WORK_SEARCH + command_visit_work(&e));
    }
}

void command_ltrim(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    struct collection c, copy, *result = &c;
    uint64_t rank, n;

    (void)argc;
    if (!command_open(env, argv[1], STORE_LIST, &c, reply)) {
        return;
    }
    n = find_range(&c, argv, &rank);
    /* Nothing is removed, but Redis still sends the event. */
    if (n > 0 && n == c.count) {
        command_notify(env, NOTIFY_LIST, "ltrim", argv[1]);
    } else if (is_better_copied(&c, n)) {
        result = &copy;
        collection_create(&copy, env->store, env->db, argv[1], STORE_LIST);
        copy.expire_ms = c.expire_ms;
        count_copied(env, &c, rank, n);
        collection_append(&copy, &c, rank, n);
    } else {
        command_remove_range(env, &c, rank + n, c.count - rank - n);
        command_remove_range(env, &c, 0, rank);
    }
    if (command_save(env, result, "ltrim", reply)) {
        resp_simple(reply, "OK");
    }
}

/* ---- by value ---- */

/* The work of comparing a and b. Their bytes count only if their sizes are
 * equal, because otherwise they are not read. */
static uint64_t comparison_work(struct bytes a, struct bytes b)
{
    return COMMAND_WORK_VISIT +
           (a.size == b.size ? a.size / COMMAND_WORK_BYTES : 0);
}

/* The position of the element that a scan reaches after passing n others. With
 * `reverse`, the scan starts at the end of the list. */
static uint64_t rank_after(const struct collection *c, uint64_t n, bool reverse)
{
    return reverse ? c->count - 1 - n : n;
}

bool command_check_linsert(uint32_t argc, const struct bytes *argv,
                           struct buffer *reply)
{
    (void)argc;
    if (!command_is(argv[2], "BEFORE") && !command_is(argv[2], "AFTER")) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    return true;
}

void command_linsert(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct collection_iter it;
    struct collection c;
    struct element e;
    uint64_t rank = 0;
    bool found = false;

    (void)argc;
    if (!command_open(env, argv[1], STORE_LIST, &c, reply)) {
        return;
    }
    collection_seek(&it, &c, 0, false);
    for (; !found && collection_next(&it, &e); rank++) {
        if (!command_may_work(env, comparison_work(e.value, argv[3]), reply)) {
            return;
        }
        found = command_same_bytes(e.value, argv[3]);
    }
    if (!found) {
        resp_integer(reply, c.count == 0 ? 0 : -1);
    } else if (command_may_add(env, 1, argv[4].size, reply)) {
        collection_insert(&c, rank - command_is(argv[2], "BEFORE"), argv[4]);
        if (command_save(env, &c, "linsert", reply)) {
            resp_integer(reply, (int64_t)c.count);
        }
    }
}

bool command_check_lrem(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    int64_t count;

    (void)argc;
    return command_parse_integer(argv[2], &count, reply);
}

/* Remove the next run of consecutive elements that equal `value`, at most
 * n_max, and return how many were removed. The search starts after the first
 * *n_kept elements, and adds each element that it skips to *n_kept. */
static uint64_t remove_run(struct command_env *env, struct collection *c,
                           struct bytes value, bool reverse, uint64_t n_max,
                           uint64_t *n_kept)
{
    struct collection_iter it;
    struct element e;
    uint64_t n = 0;

    collection_seek(&it, c, rank_after(c, *n_kept, reverse), reverse);
    while (n < n_max && collection_next(&it, &e)) {
        command_did_work(env, comparison_work(e.value, value));
        if (command_same_bytes(e.value, value)) {
            n++;
        } else if (n == 0) {
            ++*n_kept;
        } else {
            break;
        }
    }
    command_remove_range(env, c, reverse ? c->count - *n_kept - n : *n_kept, n);
    return n;
}

void command_lrem(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    uint64_t n_max, n_removed = 0, n_kept = 0, n = 1;
    struct collection c;
    int64_t count = 0;

    (void)argc;
    (void)number_parse(argv[2], &count);
    if (!command_open(env, argv[1], STORE_LIST, &c, reply)) {
        return;
    }
    n_max = count == 0  ? c.count
            : count < 0 ? 0 - (uint64_t)count
                        : (uint64_t)count;
    while (n > 0 && n_removed < n_max) {
        n = remove_run(env, &c, argv[3], count < 0, n_max - n_removed, &n_kept);
        n_removed += n;
    }
    if (command_save(env, &c, "lrem", reply)) {
        resp_integer(reply, (int64_t)n_removed);
    }
}

/* The options of LPOS. */
struct search {
    int64_t rank;
    int64_t count;  /* matches to return; -1: no COUNT option; 0: all */
    int64_t maxlen; /* elements to compare; 0: all */
};

static bool parse_rank(struct bytes text, int64_t *rank, struct buffer *reply)
{
    if (!command_parse_integer(text, rank, reply)) {
        return false;
    }
    if (*rank == 0) {
        resp_error(reply, "ERR RANK can't be zero: use 1 to start from the "
                          "first match, 2 from the second ... or use negative "
                          "to start from the end of the list");
    }
    return *rank != 0;
}

static bool parse_search(uint32_t argc, const struct bytes *argv,
                         struct search *s, struct buffer *reply)
{
    bool valid = true;

    *s = (struct search){1, -1, 0};
    for (uint32_t i = 3; valid && i < argc; i += 2) {
        if (i + 1 < argc && command_is(argv[i], "RANK")) {
            valid = parse_rank(argv[i + 1], &s->rank, reply);
        } else if (i + 1 < argc && command_is(argv[i], "COUNT")) {
            valid = command_parse_at_least(argv[i + 1], 0,
                                           "ERR COUNT can't be negative",
                                           &s->count, reply);
        } else if (i + 1 < argc && command_is(argv[i], "MAXLEN")) {
            valid = command_parse_at_least(argv[i + 1], 0,
                                           "ERR MAXLEN can't be negative",
                                           &s->maxlen, reply);
        } else {
            resp_error(reply, command_error_syntax);
            valid = false;
        }
    }
    return valid;
}

/* With COUNT, the reply can have an index for each element. */
void command_effects_lpos(uint32_t argc, const struct bytes *argv,
                          struct command_effects *effects)
{
    for (uint32_t i = 3; i < argc; i += 2) {
        if (command_is(argv[i], "COUNT")) {
            effects->reply = COMMAND_REPLY_VALUES;
        }
    }
}

void command_lpos(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    uint64_t n_skip, n_max, n_visits_max, n = 0;
    struct collection_iter it;
    struct collection c;
    struct element e;
    struct search s;

    if (!parse_search(argc, argv, &s, reply) ||
        !command_open(env, argv[1], STORE_LIST, &c, reply)) {
        return;
    }
    n_skip = (uint64_t)(s.rank < 0 ? -(s.rank + 1) : s.rank - 1);
    n_max = s.count < 0 ? 1 : s.count == 0 ? c.count : (uint64_t)s.count;
    n_visits_max = s.maxlen == 0 ? c.count : (uint64_t)s.maxlen;
    collection_seek(&it, &c, rank_after(&c, 0, s.rank < 0), s.rank < 0);
    for (uint64_t i = 0;
         n < n_max && i < n_visits_max && collection_next(&it, &e); i++) {
        bool matches = command_same_bytes(e.value, argv[2]);
        if (matches && n_skip > 0) {
            n_skip--;
        } else if (matches) {
            resp_integer(reply, (int64_t)rank_after(&c, i, s.rank < 0));
            n++;
        }
        if (!command_reply_fits(env, comparison_work(e.value, argv[2]), reply,
                                start)) {
            return;
        }
    }
    if (s.count >= 0) {
        command_insert_head(env, &element_form_value, n, reply, start);
    } else if (n == 0) {
        resp_null(reply);
    }
}
