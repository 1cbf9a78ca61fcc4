/* LCS: the longest common subsequence of two strings.
 *
 * Let L(i, j) be its length for the first i bytes of a and the first j of b.
 * From one column j to the next, L grows by 0 or 1. One bit for each of these
 * steps is enough to find the length and the subsequence, and 64 columns are
 * computed at once (H. Hyyro, "Bit-parallel LCS-length computation revisited",
 * 2004). Which of several subsequences is found, and how it is divided into
 * ranges, is as in Redis. */
#include <stdlib.h>
#include <string.h>

#include "node/command/internal.h"
#include "node/resp/number.h"

enum {
    COLUMNS = 64, /* in a word */
    /* Redis refuses tables of more bytes than a string may have by default. It
     * stores 4 bytes for each pair (i, j), and this file a bit. */
    REDIS_TABLE_MAX = 512 * 1024 * 1024,
    REDIS_CELL = 4
};

struct options {
    bool length_only, ranges, with_length;
    int64_t length_min; /* of ranges */
};

/* False after writing an error reply. */
static bool parse_options(uint32_t argc, const struct bytes *argv,
                          struct options *o, struct buffer *reply)
{
    memset(o, 0, sizeof *o);
    for (uint32_t i = 3; i < argc; i++) {
        if (command_is(argv[i], "IDX")) {
            o->ranges = true;
        } else if (command_is(argv[i], "LEN")) {
            o->length_only = true;
        } else if (command_is(argv[i], "WITHMATCHLEN")) {
            o->with_length = true;
        } else if (command_is(argv[i], "MINMATCHLEN") && i + 1 < argc) {
            if (!number_parse(argv[++i], &o->length_min)) {
                resp_error(reply, command_error_integer);
                return false;
            }
        } else {
            resp_error(reply, command_error_syntax);
            return false;
        }
    }
    if (o->length_only && o->ranges) {
        resp_error(reply, "ERR If you want both the length and indexes, please "
                          "just use IDX.");
        return false;
    }
    return true;
}

bool command_check_lcs(uint32_t argc, const struct bytes *argv,
                       struct buffer *reply)
{
    struct options o;

    return parse_options(argc, argv, &o, reply);
}

struct lcs {
    struct bytes a, b;
    size_t length;
    /* Bit j % 64 of steps[j / 64 * a.size + i]: L(i + 1, j + 1) is greater than
     * L(i + 1, j). NULL if only the length is wanted. */
    uint64_t *steps;
};

/* Compute 64 columns from the top to the bottom. carry[i] is the carry of the
 * addition in row i, from the columns on the left to those on the right. */
static void compute_columns(struct lcs *l, size_t column, uint8_t *carry,
                            uint64_t matches[256])
{
    size_t n = l->b.size - column < COLUMNS ? l->b.size - column : COLUMNS;
    uint64_t *steps =
        l->steps != NULL ? l->steps + column / COLUMNS * l->a.size : NULL;
    uint64_t level = UINT64_MAX; /* bit 0: a step */

    for (size_t j = 0; j < n; j++) {
        matches[l->b.data[column + j]] |= UINT64_C(1) << j;
    }
    for (size_t i = 0; i < l->a.size; i++) {
        uint64_t common = level & matches[l->a.data[i]];
        uint64_t sum;
        bool over = __builtin_add_overflow(level, common, &sum);
        over |= __builtin_add_overflow(sum, (uint64_t)carry[i], &sum);
        carry[i] = over;
        level = sum | (level ^ common);
        if (steps != NULL) {
            steps[i] = ~level;
        }
    }
    l->length += (size_t)__builtin_popcountll(~level);
    for (size_t j = 0; j < n; j++) {
        matches[l->b.data[column + j]] = 0;
    }
}

static size_t n_words(const struct lcs *l)
{
    return (l->b.size + COLUMNS - 1) / COLUMNS * l->a.size;
}

/* The bytes of the table. However small it is, each byte of the longer value
 * costs as much as a word. */
static uint64_t cost_bytes(const struct lcs *l)
{
    size_t longer = l->a.size > l->b.size ? l->a.size : l->b.size;

    return (n_words(l) > longer ? n_words(l) : longer) * sizeof(uint64_t);
}

/* False after writing an error reply. The caller frees l->steps. */
static bool compute(struct lcs *l, bool length_only, struct buffer *reply)
{
    uint64_t matches[256] = {0};
    uint8_t *carry = calloc(l->a.size + 1, 1);

    l->length = 0;
    l->steps = length_only ? NULL : malloc((n_words(l) + 1) * sizeof(uint64_t));
    if (carry == NULL || (!length_only && l->steps == NULL)) {
        free(carry);
        resp_error(reply,
                   "ERR Insufficient memory, failed allocating transient "
                   "memory for LCS");
        return false;
    }
    for (size_t j = 0; j < l->b.size; j += COLUMNS) {
        compute_columns(l, j, carry, matches);
    }
    free(carry);
    return true;
}

/* Find the last common range before positions *i of a and *j of b, and move
 * both to its start. Returns its length; 0: there is none. */
static size_t previous_range(const struct lcs *l, size_t *i, size_t *j)
{
    size_t n = 0;

    while (*i > 0 && *j > 0) {
        size_t column = *j - 1;
        if (l->a.data[*i - 1] == l->b.data[column]) {
            --*i;
            --*j;
            n++;
        } else if (n > 0) {
            break;
        } else if (l->steps[column / COLUMNS * l->a.size + *i - 1] >>
                       column % COLUMNS &
                   1) {
            --*i;
        } else {
            --*j;
        }
    }
    return n;
}

static void reply_string(const struct lcs *l, struct buffer *reply)
{
    uint8_t *text = malloc(l->length + 1);
    size_t left = l->length;
    size_t i = l->a.size;
    size_t j = l->b.size;
    size_t n;

    if (text == NULL) {
        reply->failed = true;
        return;
    }
    while ((n = previous_range(l, &i, &j)) > 0) {
        left -= n;
        memcpy(text + left, l->a.data + i, n);
    }
    resp_bulk(reply, text, l->length);
    free(text);
}

static void reply_range(size_t start, size_t n, struct buffer *reply)
{
    resp_array(reply, 2);
    resp_integer(reply, (int64_t)start);
    resp_integer(reply, (int64_t)(start + n - 1));
}

/* The ranges, from the last to the first. */
static void reply_ranges(const struct command_env *env, const struct lcs *l,
                         const struct options *o, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct buffer ranges;
    size_t n_ranges = 0;
    size_t i = l->a.size;
    size_t j = l->b.size;
    size_t n;

    buffer_init(&ranges);
    while ((n = previous_range(l, &i, &j)) > 0) {
        if ((int64_t)n < o->length_min) {
            continue;
        }
        n_ranges++;
        resp_array(&ranges, o->with_length ? 3 : 2);
        reply_range(i, n, &ranges);
        reply_range(j, n, &ranges);
        if (o->with_length) {
            resp_integer(&ranges, (int64_t)n);
        }
    }
    resp_pairs(reply, env->resp3, 2);
    resp_text(reply, "matches");
    resp_array(reply, n_ranges);
    buffer_append(reply, buffer_data(&ranges), buffer_size(&ranges));
    reply->failed |= ranges.failed;
    resp_text(reply, "len");
    resp_integer(reply, (int64_t)l->length);
    if (env->reply_max > 0 && buffer_size(reply) - start > env->reply_max) {
        buffer_truncate(reply, start);
        command_reply_too_long(env, reply);
    }
    buffer_close(&ranges);
}

static struct bytes value_of(const struct store_item *item)
{
    struct bytes none = {NULL, 0};

    return item != NULL ? store_item_value(item) : none;
}

void command_lcs(struct command_env *env, uint32_t argc,
                 const struct bytes *argv, struct buffer *reply)
{
    struct store_item *a, *b;
    struct options o;
    struct lcs l;
    size_t start = buffer_size(reply);

    (void)parse_options(argc, argv, &o, reply);
    if (!command_lookup_string(env, argv[1], &a, reply) ||
        !command_lookup_string(env, argv[2], &b, reply)) {
        /* In an old entry, the size of an error counts for later commands. */
        if (command_since(env, LEVEL_4)) {
            buffer_truncate(reply, start);
            resp_error(reply,
                       "ERR The specified keys must contain string values");
        }
        return;
    }
    l.a = value_of(a);
    l.b = value_of(b);
    if ((uint64_t)(l.a.size + 1) * (l.b.size + 1) >
        REDIS_TABLE_MAX / REDIS_CELL) {
        resp_error(reply, "ERR Insufficient memory, transient memory for LCS "
                          "exceeds proto-max-bulk-len");
        return;
    }
    /* It cannot pause, so its limit does not grow with the memory. */
    if (command_since(env, LEVEL_4) && cost_bytes(&l) > COMMAND_PROCESSED_MAX) {
        resp_error(reply,
                   "ERR strings are too long for LCS" LIMIT_SUFFIX_COUNT);
        return;
    }
    if (!command_may_process(env, cost_bytes(&l), reply) ||
        !compute(&l, o.length_only, reply)) {
        return;
    }
    if (o.ranges) {
        reply_ranges(env, &l, &o, reply);
    } else if (o.length_only) {
        resp_integer(reply, (int64_t)l.length);
    } else {
        reply_string(&l, reply);
    }
    free(l.steps);
}
