/* Lists: the commands that work at their ends. lists_inner.c has the others. */
#include "node/command/pop.h"
#include "node/resp/number.h"

enum lists_end { LISTS_LEFT, LISTS_RIGHT };

/* The end of a list that a word names by its first letter: left for LPUSH or
 * LEFT, right for RPOP or RIGHT. */
static enum lists_end end_of_name(struct bytes name)
{
    return (name.data[0] | 0x20) == 'l' ? LISTS_LEFT : LISTS_RIGHT;
}

static bool is_end(struct bytes text)
{
    return command_is(text, "LEFT") || command_is(text, "RIGHT");
}

/* The position of the leftmost of the n elements at this end of the list. */
static uint64_t rank_at(const struct collection *c, enum lists_end end,
                        uint64_t n)
{
    return end == LISTS_LEFT ? 0 : c->count - n;
}

static const char *const push_events[] = {
    [LISTS_LEFT] = "lpush", [LISTS_RIGHT] = "rpush"};
static const char *const pop_events[] = {
    [LISTS_LEFT] = "lpop", [LISTS_RIGHT] = "rpop"};

/* ---- pushing ---- */

static void push(struct command_env *env, bool may_create, uint32_t argc,
                 const struct bytes *argv, struct buffer *reply)
{
    enum lists_end end = end_of_name(argv[0]);
    struct collection c;

    if (!command_open(env, argv[1], STORE_LIST, &c, reply)) {
        return;
    }
    if (c.count == 0 && !may_create) {
        resp_integer(reply, 0);
        return;
    }
    if (!command_may_add_arguments(env, argc - 2, 2, argc, argv, reply)) {
        return;
    }
    collection_push(&c, end == LISTS_RIGHT, argv + 2, argc - 2);
    if (command_save(env, &c, push_events[end], reply)) {
        resp_integer(reply, (int64_t)c.count);
    }
}

/* Also RPUSH. */
void command_lpush(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    push(env, true, argc, argv, reply);
}

/* Also RPUSHX. */
void command_lpushx(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    push(env, false, argc, argv, reply);
}

/* ---- popping ---- */

/* Append the elements to pop to the reply that began at the offset `start`.
 * Remove them from the list only if that reply is within the limits. A `count`
 * of 0 pops one element, without an array. */
static void pop_from(struct command_env *env, struct collection *c,
                     enum lists_end end, uint64_t count, struct buffer *reply,
                     size_t start)
{
    uint64_t n = count == 0 ? 1 : count < c->count ? count : c->count;
    uint64_t rank = rank_at(c, end, 1);

    if (count == 0 ? command_reply_at(env, c, rank, reply, start)
                   : command_reply_range(env, c, rank, n, end == LISTS_RIGHT,
                                         &element_form_value, reply, start)) {
        command_remove_range(env, c, rank_at(c, end, n), n);
        command_save_replied(env, c, pop_events[end], reply, start);
    }
}

bool command_check_lpop(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    int64_t count;

    if (argc > 3) {
        command_reply_arity(reply, end_of_name(argv[0]) == LISTS_LEFT ? "LPOP"
                                                                      : "RPOP");
        return false;
    }
    return argc == 2 || command_parse_at_least(
                            argv[2], 0, command_error_positive, &count, reply);
}

/* Also RPOP. */
void command_lpop(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    int64_t count = 0;

    if (!command_open(env, argv[1], STORE_LIST, &c, reply)) {
        return;
    }
    if (c.count == 0) {
        (argc == 3 ? resp_null_array : resp_null)(reply);
    } else if (argc == 3 && number_parse(argv[2], &count) && count == 0) {
        resp_array(reply, 0);
    } else {
        pop_from(env, &c, end_of_name(argv[0]), (uint64_t)count, reply,
                 buffer_size(reply));
    }
}

void lists_pop(struct command_env *env, struct collection *c,
               const struct pop *pop, struct buffer *reply, size_t start)
{
    pop_from(env, c, pop->from_end ? LISTS_RIGHT : LISTS_LEFT, pop->count,
             reply, start);
}

bool command_check_lmpop(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    struct pop pop;

    return pop_parse(STORE_LIST, argc, argv, &pop, reply);
}

void command_lmpop(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    struct pop pop;

    if (pop_parse(STORE_LIST, argc, argv, &pop, reply)) {
        pop_first(env, &pop, reply);
    }
}

/* ---- moving ---- */

/* Move one element between lists, which may be the same, and reply with it or
 * with an error. False, without a reply or a change, if the source is absent.
 */
static bool move_element(struct command_env *env, struct bytes source,
                         enum lists_end from, struct bytes destination,
                         enum lists_end to, struct buffer *reply)
{
    bool is_same = command_same_bytes(source, destination);
    size_t start = buffer_size(reply);
    struct collection c, other;
    struct collection *target = is_same ? &c : &other;
    struct bytes value;

    if (!command_open(env, source, STORE_LIST, &c, reply)) {
        return true;
    }
    if (c.count == 0) {
        return false;
    }
    value = collection_at(&c, rank_at(&c, from, 1)).value;
    if ((!is_same &&
         !command_open(env, destination, STORE_LIST, &other, reply)) ||
        !command_may_add(env, 1, value.size, reply) ||
        !command_reply_at(env, &c, rank_at(&c, from, 1), reply, start)) {
        return true;
    }
    /* Insert before removing, because `value` points into the source
     * element. */
    collection_insert(target, rank_at(target, to, 0), value);
    command_remove_range(env, &c, rank_at(&c, from, 1), 1);
    if (is_same) {
        command_notify(env, NOTIFY_LIST, push_events[to], source);
    } else {
        command_save_replied(env, &other, push_events[to], reply, start);
    }
    command_save_replied(env, &c, pop_events[from], reply, start);
    return true;
}

bool command_check_lmove(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    (void)argc;
    return command_accept(
        is_end(argv[3]) && is_end(argv[4]) ? NULL : command_error_syntax,
        reply);
}

/* Predict, before the command runs, that its reply has one element. Also for
 * the blocking pops of one element. */
void command_effects_lmove(uint32_t argc, const struct bytes *argv,
                           struct command_effects *effects)
{
    (void)argc;
    (void)argv;
    effects->n_elements = 1;
}

/* Also RPOPLPUSH. */
void command_lmove(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    if (!move_element(env, argv[1],
                      argc > 3 ? end_of_name(argv[3]) : LISTS_RIGHT, argv[2],
                      argc > 3 ? end_of_name(argv[4]) : LISTS_LEFT, reply)) {
        resp_null(reply);
    }
}
