/* Computes upper bounds of the reply size, memory and work of a write; see
 * bound.h. */
#include "node/command/bound.h"

#include <string.h>

#include "node/command/category.h"
#include "node/command/elements.h"
#include "node/command/part.h"
#include "node/command/stream.h"
#include "node/rdb/rdb_value.h"
#include "util/number.h"

enum {
    SMALL_REPLY_BYTES = 128,
    /* The longest result of INCRBYFLOAT, or text of a subcommand such as HELP.
     */
    TEXT_BYTES = 5 * 1024,
    /* Allowance for the length before each field of a stream entry. */
    LENGTH_BYTES = 4,
    /* The most bytes that a reply adds around one element; the worst case is a
     * stream entry. */
    FRAME_BYTES = 512,
    /* An empty field of a stream entry takes 1 byte, but 6 in a reply. */
    STREAM_REPLY_RATIO = 6,
    /* What any request can add in nodes of the store's trees. */
    STRUCTURE_BYTES = 16 * 1024,
    /* What a small hash, set or sorted set can grow by when one more element
     * converts it from one packed string to a tree. */
    UNPACKED_BYTES = 24 * 1024,
    /* A collection that RESTORE creates is at most this many times as large as
     * the payload. */
    DUMP_RATIO_MAX = 4096,
    /* Measuring a payload cannot pause, so it ends after the time that copying
     * this many times its size takes. */
    DUMP_READ_RATIO = 128,
    /* Added to the size of a key for the fixed parts of its replies. */
    KEY_SPARE_BYTES = 64 * 1024,
    /* Converts visited bytes into units of work. Visiting an element costs one
     * unit, and every element counts as more than 8 bytes. Searching for an
     * element costs 16 units. */
    BYTES_PER_WORK = 8,
    /* The work for an element that an argument names, and for a HyperLogLog. */
    ARGUMENT_WORK = 4 * COMMAND_WORK_SEARCH,
    HLL_WORK = 256
};

/* Upper bounds, accumulated over all commands of a request. */
struct bound {
    /* The size of the largest key and of the largest value. */
    uint64_t key_bytes, value_bytes;
    uint64_t all_bytes;
    uint64_t named_bytes; /* the sources of a single command together */
    uint64_t reply, work, arguments;
    /* The memory for arguments and moved data, and for all other new data. */
    uint64_t stored, created;
    uint64_t processed; /* the most bytes of strings that one command reads */
    /* A reply from a long queue is cut at PART_BYTES (part.h). */
    bool returns_parts;
    bool depends_on_data;
    /* Commands such as LMOVE can gather the elements of copies in one key. */
    bool has_moves;
    bool extends_value;
    /* The name of a channel, group or consumer may be too long. */
    bool has_long_name;
    /* The cost cannot be bounded without running the request, as for matching a
     * pattern. */
    bool needs_to_run;
};

static bool is_for_strings(const struct command *c)
{
    return (c->categories &
            (CATEGORY_STRING | CATEGORY_BITMAP | CATEGORY_HYPERLOGLOG)) != 0;
}

static uint64_t float_bytes(const struct command *c)
{
    return c->code == COMMAND_CODE_INCRBYFLOAT ||
                   c->code == COMMAND_CODE_HINCRBYFLOAT
               ? TEXT_BYTES
               : 0;
}

/* The most bytes of stored data that a command returns. */
static uint64_t returned_bytes(struct bound *b, const struct command *c,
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
        elements = bound_times(bound_times(e->n_elements, e->keys.n),
                               b->value_bytes + FRAME_BYTES);
        /* A write returns each element at most once, so the size of its keys
         * bounds its reply. XCLAIM and HGETEX can repeat elements, and so can a
         * read, such as SRANDMEMBER with a negative count. */
        return (c->flags & COMMAND_WRITE) != 0 &&
                       c->code != COMMAND_CODE_XCLAIM &&
                       (c->categories & CATEGORY_HASH) == 0 && keys < elements
                   ? keys
                   : elements;
    case COMMAND_REPLY_UNBOUNDED:
        b->needs_to_run = true;
        return b->all_bytes;
    }
    return 0;
}

static uint64_t reply_bytes(const struct bound *b, const struct command *c,
                            const struct command_effects *e, uint64_t returned)
{
    if ((c->categories & CATEGORY_STREAM) != 0) {
        uint64_t entry =
            bound_times(b->value_bytes + FRAME_BYTES, STREAM_REPLY_RATIO);

        returned = bound_times(returned, STREAM_REPLY_RATIO);
        if (b->returns_parts && (c->flags & COMMAND_DRAINS) != 0) {
            returned = number_min(returned,
                                  PART_BYTES + bound_times(entry, e->keys.n));
        }
    }
    return returned + (c->subcommands != NULL ? TEXT_BYTES : 0);
}

/* The most bytes of stored data that a command reads. A key counts as often as
 * it is named. */
static uint64_t visited_bytes(const struct command *c,
                              const struct command_effects *e, uint64_t keys,
                              uint64_t returned)
{
    if (c->code == COMMAND_CODE_COPY) {
        return keys / 2;
    }
    if ((c->flags & COMMAND_DUMPED) != 0) {
        return 0;
    }
    if ((c->flags & COMMAND_READ) != 0
            ? (c->categories & CATEGORY_FAST) == 0
            : e->is_long && e->reply != COMMAND_REPLY_ELEMENTS) {
        return keys > returned ? keys : returned;
    }
    return returned;
}

static uint64_t bytes_per_work(const struct command *c)
{
    if (is_for_strings(c) || c->code == COMMAND_CODE_COPY) {
        return COMMAND_WORK_BYTES;
    }
    if (c->code == COMMAND_CODE_DUMP) {
        return 1; /* a field of a stream entry costs a unit */
    }
    /* Sorting elements and formatting scores cost more than a search. */
    return (c->flags & COMMAND_BUILDS) != 0 ||
                   ((c->categories & CATEGORY_SORTEDSET) != 0 &&
                    c->reply != COMMAND_REPLY_SMALL)
               ? BYTES_PER_WORK / 4
               : BYTES_PER_WORK;
}

/* The memory for the arguments of a command. A sorted set stores each member
 * twice, and the indexes of expiries repeat a key or field. */
static uint64_t stored_bytes(const struct command *c,
                             const struct command_effects *e,
                             const struct bytes *argv, uint64_t arguments)
{
    uint64_t bytes = arguments;

    if (!command_changes_keys(c)) {
        return 0;
    }
    /* The hash commands of LEVEL_5 include all that set the expiry of a
     * field. */
    if ((c->categories & (CATEGORY_SORTEDSET | CATEGORY_GEO)) != 0 ||
        ((c->categories & CATEGORY_HASH) != 0 && c->level == LEVEL_5)) {
        bytes += arguments;
    }
    if ((c->flags & (COMMAND_ADDS_ELEMENTS | COMMAND_MOVES)) != 0 &&
        (c->categories & (CATEGORY_LIST | CATEGORY_STREAM)) == 0) {
        bytes += UNPACKED_BYTES;
    }
    for (uint32_t i = 0; i < e->keys.n; i++) {
        bytes += argv[command_key_at(&e->keys, i)].size + STORE_ELEMENT_BYTES;
    }
    return bytes;
}

struct measuring {
    struct byte_reader payload; /* first: the context of rdb_reader_of */
    uint64_t read_bytes, read_max;
    uint64_t created, work;
};

static bool may_measure(void *ctx, uint64_t n_bytes)
{
    struct measuring *m = ctx;

    m->work += COMMAND_WORK_VISIT + n_bytes / BYTES_PER_WORK;
    m->read_bytes += n_bytes;
    return m->read_bytes <= m->read_max;
}

/* rdb_part_cb. An index may repeat the bytes of a part. */
static bool measure_part(void *ctx, const struct rdb_part *part)
{
    struct measuring *m = ctx;
    uint64_t size = part->name.size + part->value.size + part->group.size;

    for (size_t i = 0; i < 2 * part->n_pairs; i++) {
        size += part->pairs[i].size + LENGTH_BYTES;
    }
    m->created +=
        2 * size +
        (part->kind == RDB_PART_ELEMENT ? STORE_ELEMENT_BYTES : FRAME_BYTES);
    return m->created <= COMMAND_PROCESSED_MAX;
}

/* The most bytes that RESTORE makes of a payload, which need not be valid.
 * Counts the work of decoding it. */
static uint64_t restored_bytes(struct bound *b, const struct command_effects *e,
                               struct bytes payload)
{
    struct measuring m = {.read_max = DUMP_READ_RATIO * payload.size};
    struct rdb_reader reader = rdb_reader_of(&m.payload);
    struct rdb_value value = {.reader = &reader,
                              .element_bytes_max = STORE_VALUE_MAX,
                              .packed_bytes_max = STORE_VALUE_MAX,
                              .on_part = measure_part,
                              .ctx = &m};
    struct rdb_dump string;
    unsigned type;

    if (payload.size <= RDB_DUMP_TAIL) {
        return e->growth.bytes;
    }
    if (!e->is_long) {
        return rdb_reread_dump(payload, &string) == 0
                   ? number_min(string.size, BOUND_BYTES_MAX)
                   : e->growth.bytes;
    }
    m.payload = byte_reader(payload.data + 1, payload.size - RDB_DUMP_TAIL - 1);
    uint8_t version = payload.data[payload.size - RDB_DUMP_TAIL];
    type = version >= RDB_VALKEY_VERSION ? rdb_valkey_type(payload.data[0])
                                         : payload.data[0];
    reader.may_work = may_measure;
    int rv = rdb_value_read(&value, type);
    /* Only a trial refuses a short trailer, which an unread part may have. */
    b->needs_to_run |=
        reader.has_short_trailer ||
        (rv == ERR_STOPPED && version >= RDB_SHORT_TRAILER_VERSION);
    if (rv != 0 || value.excess != NULL) {
        return bound_times(payload.size, DUMP_RATIO_MAX);
    }
    b->work += m.work;
    return m.created;
}

/* The most bytes that a command can add to the data. Pending entries and
 * consumers of stream groups count as 0, because the leader checks them
 * separately. The commands that add them, such as XREADGROUP, have the flag
 * COMMAND_DRAINS. */
static uint64_t created_bytes(struct bound *b, const struct command *c,
                              const struct command_effects *e, uint64_t keys,
                              const struct bytes *argv)
{
    if ((c->flags & COMMAND_DRAINS) != 0) {
        return 0;
    }
    if ((c->flags & COMMAND_DUMPED) != 0) {
        return restored_bytes(b, e, argv[3]);
    }
    if ((c->flags & COMMAND_BUILDS) != 0) {
        /* A member of a set takes twice the space in a sorted set. */
        return number_min(c->code == COMMAND_CODE_ZUNIONSTORE ? 2 * keys : keys,
                          (c->categories & CATEGORY_SET) == 0
                              ? 2 * b->named_bytes
                              : b->named_bytes);
    }
    if (e->growth.n_copies > 0 && e->keys.n > 0) {
        return keys / e->keys.n;
    }
    return e->growth.bytes +
           bound_times(e->growth.n_elements, STORE_ELEMENT_BYTES);
}

/* Add the worst case of one command to the bounds. A proposal_visit_cb. */
static void add_command(void *ctx, const struct command *c, uint32_t argc,
                        const struct bytes *argv)
{
    struct bound *b = ctx;
    struct command_effects e = command_effects(c, argc, argv);
    bool is_string = is_for_strings(c);
    bool is_dumped = (c->flags & COMMAND_DUMPED) != 0;
    bool is_stream = (c->categories & CATEGORY_STREAM) != 0;
    uint64_t keys = bound_times(
        e.keys.n, is_string ? b->value_bytes + FRAME_BYTES : b->key_bytes);
    uint64_t arguments = float_bytes(c), returned, visited, created;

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
        uint64_t found =
            bound_times(bound_times(e.n_patterns, keys / BYTES_PER_WORK),
                        b->value_bytes + FRAME_BYTES);
        keys += found;
        b->all_bytes += found;
    }
    returned = returned_bytes(b, c, &e, keys);
    visited = visited_bytes(c, &e, keys, returned);
    created = created_bytes(b, c, &e, keys, argv);
    b->reply += reply_bytes(b, c, &e, returned) +
                bound_times(argc, SMALL_REPLY_BYTES / 4) + SMALL_REPLY_BYTES;
    b->needs_to_run |= visited >= BOUND_BYTES_MAX;
    b->created += created;
    b->stored += stored_bytes(c, &e, argv, arguments);
    /* The original of a moved element may be freed only after the entry. So may
     * a collection that is not movable, which MOVE must copy. */
    if ((c->flags & COMMAND_MOVES) != 0 || c->code == COMMAND_CODE_MOVE) {
        b->stored += visited;
    }
    b->work += (visited > created ? visited : created) / bytes_per_work(c) +
               arguments / COMMAND_WORK_BYTES +
               bound_times(argc, ARGUMENT_WORK);
    if ((c->categories & CATEGORY_HYPERLOGLOG) != 0) {
        b->work += bound_times(e.keys.n, HLL_WORK);
    }
    if ((c->categories & CATEGORY_BITMAP) != 0 && visited > b->processed) {
        b->processed = visited;
    }
    b->arguments += arguments + (uint64_t)argc * LENGTH_BYTES;
    b->depends_on_data |= visited > 0 || c->code == COMMAND_CODE_APPEND;
    b->extends_value |=
        (e.growth.bytes > 0 && !is_dumped) || c->code == COMMAND_CODE_APPEND;
    /* Raise the size bounds, because later commands of the same transaction see
     * the data that this command creates. */
    b->all_bytes += arguments + bound_times(e.growth.n_elements, FRAME_BYTES) +
                    (is_string ? e.growth.bytes : 0) +
                    (is_dumped ? created : 0);
    b->all_bytes +=
        (c->flags & (COMMAND_COPIES | COMMAND_BUILDS)) != 0 && b->has_moves
            ? created
            : 0;
    b->key_bytes +=
        created + arguments +
        ((c->flags & COMMAND_MOVES) != 0 ? returned + STORE_ELEMENT_BYTES : 0);
    arguments += is_string ? e.growth.bytes : is_dumped ? created : 0;
    b->value_bytes = c->code == COMMAND_CODE_APPEND ? b->value_bytes + arguments
                     : arguments > b->value_bytes   ? arguments
                                                    : b->value_bytes;
    b->key_bytes = number_min(b->key_bytes, b->all_bytes);
}

struct bound_state bound_state_of(struct store_largest largest,
                                  const struct store_size *size)
{
    /* An element takes more bytes in a reply than in the store. */
    return (struct bound_state){.largest = largest,
                                .all_bytes =
                                    largest.key_bytes + 8 * size->memory +
                                    FRAME_BYTES * size->counts.n_elements,
                                .free_bytes = UINT64_MAX};
}

struct narrowing {
    bound_key_cb *cb;
    void *ctx;
    unsigned db;
    bool is_known;
    uint64_t n_keys, sum;
    struct store_largest largest;
};

/* proposal_visit_cb */
static void add_keys(void *ctx, const struct command *c, uint32_t argc,
                     const struct bytes *argv)
{
    struct command_effects e = command_effects(c, argc, argv);
    bool replaces =
        (c->flags & (COMMAND_BUILDS | COMMAND_COPIES | COMMAND_DUMPED)) != 0;
    struct narrowing *n = ctx;

    n->n_keys += e.keys.n;
    n->is_known &= n->n_keys <= COMMAND_SHORT_KEYS_MAX && e.n_patterns == 0 &&
                   c->code != COMMAND_CODE_SELECT &&
                   (c->flags & COMMAND_NO_TRIAL) == 0;
    for (uint32_t i = 0; n->is_known && i < e.keys.n; i++) {
        uint8_t access = i == 0 ? e.keys.first_access : e.keys.other_access;
        struct store_largest key = {0, 0};

        /* The old value of a destination costs nothing. */
        if (!replaces || access != COMMAND_ACCESS_WRITE) {
            n->is_known =
                n->cb(n->ctx, n->db, argv[command_key_at(&e.keys, i)], &key);
        }
        n->sum += key.key_bytes + FRAME_BYTES;
        n->largest.key_bytes = number_max(n->largest.key_bytes, key.key_bytes);
        n->largest.value_bytes =
            number_max(n->largest.value_bytes, key.value_bytes);
    }
}

bool bound_narrow(const struct proposal *p, bound_key_cb *cb, void *ctx,
                  struct bound_state *state)
{
    struct narrowing n = {.cb = cb, .ctx = ctx, .db = p->db, .is_known = true};

    proposal_visit(p, add_keys, &n);
    if (n.is_known) {
        state->largest = n.largest;
        state->largest.key_bytes += KEY_SPARE_BYTES;
        state->named_bytes = n.sum;
    }
    return n.is_known;
}

/* One command may take long, or return one element even if that is large: the
 * limit on replies always allows a single value. */
static bool is_small_command(const struct proposal *p)
{
    const struct outline *o = &p->outline;
    /* A pop serves only one of its keys. */
    bool is_short_pop =
        (o->flags & COMMAND_TAKES) != 0 && (o->traits & OUTLINE_IS_LARGE) == 0;
    struct command_effects e;

    if (o->growth.bytes + o->growth.n_copies > 0 ||
        (o->flags & COMMAND_REWRITES) != 0) {
        return false;
    }
    if ((o->traits & OUTLINE_RETURNS) == 0) {
        return true;
    }
    e = command_effects(command_by_code(p->code), p->argc, p->argv);
    return e.reply == COMMAND_REPLY_ELEMENTS && e.n_elements == 1 &&
           (e.keys.n == 1 || is_short_pop);
}

/* Many such commands together could reach a limit. A name in a stream that is
 * too long fails one request of a batch, but all of a transaction. */
static bool is_small_transaction(const struct proposal *p, uint32_t size)
{
    enum { COMMANDS_MAX = 16 };

    return outline_is_plain(&p->outline) &&
           (p->transaction.is_batch ||
            (p->transaction.n_commands <= COMMANDS_MAX &&
             (size <= STREAM_NAME_MAX ||
              (p->outline.categories & CATEGORY_STREAM) == 0)));
}

bool bound_is_small(const struct proposal *p, uint32_t size)
{
    enum { BYTES_MAX = 64 * 1024, ELEMENTS_MAX = 256 };

    if (p->needs_trial || size > BYTES_MAX ||
        p->outline.growth.n_elements > ELEMENTS_MAX) {
        return false;
    }
    return p->kind == PROPOSAL_COMMAND ? is_small_command(p)
                                       : p->kind == PROPOSAL_TRANSACTION &&
                                             is_small_transaction(p, size);
}

bool bound_may_exceed(const struct proposal *p, const struct bound_state *state,
                      const struct command_limits *limits)
{
    struct bound b = {.key_bytes = state->largest.key_bytes,
                      .value_bytes = state->largest.value_bytes,
                      .all_bytes = state->all_bytes,
                      .returns_parts = p->level >= LEVEL_4,
                      .has_moves = (p->transaction.flags & COMMAND_MOVES) != 0};
    bool is_single = p->kind == PROPOSAL_COMMAND;
    uint64_t created_max = COMMAND_PROCESSED_MAX, memory;

    /* A write that undoes a pop may exceed the memory limit. */
    if (p->restores ||
        (is_single ? (command_by_code(p->code)->flags & COMMAND_NO_TRIAL) != 0
                   : p->kind != PROPOSAL_TRANSACTION)) {
        return false;
    }
    b.reply = is_single ? 0 : strlen("*0\r\n"); /* also without a command */
    b.named_bytes = is_single && state->named_bytes > 0 ? state->named_bytes
                                                        : BOUND_BYTES_MAX;
    proposal_visit(p, add_command, &b);
    if (b.needs_to_run || (state->is_unknown && b.depends_on_data)) {
        return true;
    }
    /* The leader assumes that a write which is not applied yet creates at most
     * COMMAND_PROCESSED_MAX. One COPY at a time may create more. */
    if (is_single && p->code == COMMAND_CODE_COPY && !state->has_copies) {
        created_max = limits->processed_max;
    }
    /* A reply can repeat arguments, and an allocation is rounded up. */
    memory = b.created + b.stored;
    return b.has_long_name || b.reply + b.arguments > limits->reply_max ||
           b.created > created_max ||
           memory + memory / 4 + STRUCTURE_BYTES > state->free_bytes ||
           ((b.extends_value ? b.value_bytes : b.arguments) >=
            limits->value_max) ||
           b.processed > limits->processed_max || b.work > limits->work_max;
}
