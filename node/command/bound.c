#include "node/command/bound.h"

#include "node/command/category.h"
#include "node/command/stream.h"

enum {
    SMALL_REPLY_BYTES = 128,
    /* Allowance for the length before each field of a stream entry. */
    LENGTH_BYTES = 4,
    /* The most bytes that a reply adds around one element; the worst case is a
     * stream entry. */
    FRAME_BYTES = 512,
    /* A collection that RESTORE creates is at most this many times as large as
     * the payload. */
    DUMP_RATIO_MAX = 4096,
    /* Converts visited bytes into units of work. Visiting an element costs one
     * unit, and every element counts as more than 8 bytes. Searching for an
     * element costs 16 units. */
    BYTES_PER_WORK = 8
};

/* Upper bounds in bytes, accumulated over all commands of a request. */
struct bound {
    /* The size of the largest key and of the largest value. */
    uint64_t key_bytes, value_bytes;
    uint64_t all_bytes;
    uint64_t reply, created, visited;
    uint64_t arguments;
    /* The number of commands whose cost depends on the stored data. */
    unsigned n_dependent;
    bool extends_value;
    /* The name of a channel, group or consumer may be too long. */
    bool has_long_name;
    /* The cost cannot be bounded without running the request, as for matching a
     * pattern. */
    bool needs_to_run;
};

static uint64_t times(uint64_t a, uint64_t b)
{
    /* Low enough that sums of such products cannot overflow. */
    const uint64_t max = UINT64_C(1) << 40;
    uint64_t product;

    return __builtin_mul_overflow(a, b, &product) || product > max ? max
                                                                   : product;
}

static uint64_t reply_bytes(struct bound *b, const struct command *c,
                            const struct command_effects *e, uint64_t keys)
{
    uint64_t elements;

    switch (e->reply) {
    case COMMAND_REPLY_SMALL:
        break;
    case COMMAND_REPLY_KEY:
        return STORE_KEY_MAX;
    case COMMAND_REPLY_VALUES:
        return keys;
    case COMMAND_REPLY_ELEMENTS:
        elements = times(times(e->n_elements, e->keys.n),
                         b->value_bytes + FRAME_BYTES);
        /* A write returns each element at most once, so the size of its keys
         * bounds its reply. A read can repeat elements, as SRANDMEMBER with a
         * negative count does. */
        return (c->flags & COMMAND_WRITE) != 0 && keys < elements ? keys
                                                                  : elements;
    case COMMAND_REPLY_UNBOUNDED:
        b->needs_to_run = true;
        return b->all_bytes;
    }
    return 0;
}

/* The most bytes that a command can add to the data. Pending entries and
 * consumers of stream groups count as 0, because they have a separate memory
 * reserve (COMMAND_DRAINS). */
static uint64_t created_bytes(const struct command *c,
                              const struct command_effects *e, uint64_t keys,
                              uint64_t arguments)
{
    if ((c->flags & COMMAND_DRAINS) != 0) {
        return 0;
    }
    if ((c->flags & COMMAND_DUMPED) != 0 && e->is_long) {
        return times(arguments, DUMP_RATIO_MAX);
    }
    if ((c->flags & COMMAND_BUILDS) != 0) {
        return keys;
    }
    if (e->growth.n_copies > 0 && e->keys.n > 0) {
        return keys / e->keys.n;
    }
    return e->growth.bytes + times(e->growth.n_elements, STORE_ELEMENT_BYTES);
}

/* Add the worst case of one command to the bounds. A proposal_visit_cb. */
static void add_command(void *ctx, const struct command *c, uint32_t argc,
                        const struct bytes *argv)
{
    struct bound *b = ctx;
    struct command_effects e = command_effects(c, argc, argv);
    bool is_string = (c->categories & (CATEGORY_STRING | CATEGORY_BITMAP |
                                       CATEGORY_HYPERLOGLOG)) != 0;
    bool is_stream = (c->categories & CATEGORY_STREAM) != 0;
    bool visits = e.is_long || ((c->flags & COMMAND_READ) != 0 &&
                                (c->categories & CATEGORY_FAST) == 0);
    uint64_t keys = times(e.keys.n, is_string ? b->value_bytes + FRAME_BYTES
                                              : b->key_bytes);
    uint64_t arguments = 0, reply, created;

    for (uint32_t i = 1; i < argc; i++) {
        arguments += argv[i].size;
        /* Any argument of a stream command other than XADD may be the name of a
         * group or consumer. */
        b->has_long_name |= is_stream && c->code != COMMAND_CODE_XADD &&
                            argv[i].size > STREAM_NAME_MAX;
    }
    b->has_long_name |=
        (c->flags & COMMAND_PUBLISHES) != 0 && argv[1].size > STORE_KEY_MAX;
    b->needs_to_run |= c->code == COMMAND_CODE_LCS ||
                       (argc > 3 && (c->code == COMMAND_CODE_HSCAN ||
                                     c->code == COMMAND_CODE_SSCAN ||
                                     c->code == COMMAND_CODE_ZSCAN));
    /* With the patterns of SORT, each element may refer to a key that has the
     * largest value. */
    if (e.n_patterns > 0) {
        uint64_t found = times(times(e.n_patterns, keys / BYTES_PER_WORK),
                               b->value_bytes + FRAME_BYTES);
        keys += found;
        b->all_bytes += found;
    }
    reply = reply_bytes(b, c, &e, keys);
    created = created_bytes(c, &e, keys, arguments);
    b->reply += reply + times(argc, SMALL_REPLY_BYTES / 4) + SMALL_REPLY_BYTES;
    b->created += created;
    b->visited += visits ? keys : 0;
    b->arguments += arguments + (uint64_t)argc * LENGTH_BYTES;
    b->n_dependent += reply > 0 || visits || e.growth.n_copies > 0;
    b->extends_value |= e.growth.bytes > 0 || c->code == COMMAND_CODE_APPEND;
    /* Raise the size bounds, because later commands of the same transaction see
     * the data that this command creates. */
    b->all_bytes += arguments + times(e.growth.n_elements, FRAME_BYTES) +
                    (is_string ? e.growth.bytes : 0) +
                    ((c->flags & COMMAND_DUMPED) != 0 ? created : 0);
    b->key_bytes += created + arguments;
    arguments += is_string ? e.growth.bytes : 0;
    b->value_bytes = c->code == COMMAND_CODE_APPEND ? b->value_bytes + arguments
                     : arguments > b->value_bytes   ? arguments
                                                    : b->value_bytes;
    b->key_bytes = b->key_bytes < b->all_bytes ? b->key_bytes : b->all_bytes;
}

/* Test quickly whether a write is too small to reach any limit. A write that
 * returns one element passes even if that element is large, because the limit
 * on replies always allows a single value. */
bool bound_is_small(const struct proposal *p, uint32_t size,
                    struct command_growth *growth)
{
    enum { BYTES_MAX = 64 * 1024, ELEMENTS_MAX = 256 };
    struct command_effects e;

    if (p->kind != PROPOSAL_COMMAND || p->needs_trial || size > BYTES_MAX ||
        p->code == COMMAND_CODE_APPEND) {
        return false;
    }
    e = command_effects(command_by_code(p->code), p->argc, p->argv);
    *growth = e.growth;
    return e.growth.bytes + e.growth.n_copies == 0 &&
           e.growth.n_elements <= ELEMENTS_MAX &&
           (e.reply == COMMAND_REPLY_SMALL ||
            (e.reply == COMMAND_REPLY_ELEMENTS && e.n_elements == 1 &&
             e.keys.n == 1));
}

bool bound_may_exceed(const struct proposal *p, const struct bound_state *state,
                      const struct command_limits *limits)
{
    struct bound b = {.key_bytes = state->largest.key_bytes,
                      .value_bytes = state->largest.value_bytes,
                      .all_bytes = state->all_bytes};
    bool is_single = p->kind == PROPOSAL_COMMAND;
    uint64_t created_max = COMMAND_PROCESSED_MAX;

    if (p->restores ||
        (is_single ? (command_by_code(p->code)->flags & COMMAND_NO_TRIAL) != 0
                   : p->kind != PROPOSAL_TRANSACTION)) {
        return false;
    }
    proposal_visit(p, add_command, &b);
    if (b.needs_to_run || (state->is_unknown && b.n_dependent > 1)) {
        return true;
    }
    /* The leader assumes that a write which is not applied yet creates at most
     * COMMAND_PROCESSED_MAX. One COPY at a time may create more. */
    if (is_single && p->code == COMMAND_CODE_COPY && !state->is_unknown &&
        !state->has_copies) {
        created_max = limits->processed_max;
    }
    /* The work limit is checked only for transactions, because a single command
     * never takes longer than a few passes over the data. */
    return b.has_long_name || b.reply > limits->reply_max ||
           b.arguments > limits->reply_max || b.created > created_max ||
           (b.created + b.arguments > state->free_bytes) ||
           ((b.extends_value ? b.value_bytes : b.arguments) >=
            limits->value_max) ||
           (!is_single && b.visited / BYTES_PER_WORK > limits->work_max);
}
