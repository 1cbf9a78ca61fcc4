/* Sorted sets: commands on named members, on the lowest or highest members, and
 * on random members. */
#include <math.h>

#include "node/command/pop.h"
#include "node/command/score.h"

/* ---- ZADD and ZINCRBY ---- */

/* command_check_zadd validates only calls with up to this many arguments,
 * because it cannot pause for heartbeats. Longer calls are validated when they
 * run. */
enum { CHECKED_ARGS_MAX = 256 };

struct addition {
    bool nx, xx, gt, lt, ch, incr;
    uint32_t first; /* the index in argv of the first score */
};

enum outcome { SKIPPED, UNCHANGED, UPDATED, ADDED, NOT_A_NUMBER };

static bool *find_option(struct addition *a, struct bytes word)
{
    if (word.size == 2) {
        return command_is(word, "NX")   ? &a->nx
               : command_is(word, "XX") ? &a->xx
               : command_is(word, "GT") ? &a->gt
               : command_is(word, "LT") ? &a->lt
               : command_is(word, "CH") ? &a->ch
                                        : NULL;
    }
    return command_is(word, "INCR") ? &a->incr : NULL;
}

static struct addition parse_options(uint32_t argc, const struct bytes *argv)
{
    struct addition a = {.incr = !command_is(argv[0], "ZADD"), .first = 2};
    bool *option;

    while (a.first < argc &&
           (option = find_option(&a, argv[a.first])) != NULL) {
        *option = true;
        a.first++;
    }
    return a;
}

/* Return the error for invalid arguments of ZADD, or NULL. If `store` is not
 * NULL, the function may pause for heartbeats. */
static const char *find_error(const struct addition *a, uint32_t argc,
                              const struct bytes *argv, struct store *store)
{
    double score;

    if (a->first == argc || (argc - a->first) % 2 != 0) {
        return command_error_syntax;
    }
    if (a->nx && a->xx) {
        return "ERR XX and NX options at the same time are not compatible";
    }
    if (a->nx + a->gt + a->lt > 1) {
        return "ERR GT, LT, and/or NX options at the same time are not "
               "compatible";
    }
    if (a->incr && argc - a->first > 2) {
        return "ERR INCR option supports a single increment-element pair";
    }
    for (uint32_t i = a->first; i < argc; i += 2) {
        if (store != NULL) {
            store_pace(store, score_parse_work(argv[i]));
        }
        if (!score_parse(argv[i], &score)) {
            return command_error_float;
        }
    }
    return NULL;
}

bool command_check_zadd(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    struct addition a;

    if (argc > CHECKED_ARGS_MAX) {
        return true;
    }
    a = parse_options(argc, argv);
    return command_accept(find_error(&a, argc, argv, NULL), reply);
}

/* Add or update one member, as the options allow. With INCR, *score is the
 * increment, and is replaced by the new score. */
static enum outcome add_member(struct collection *c, const struct addition *a,
                               struct bytes member, double *score)
{
    uint8_t number[SCORE_SIZE];
    struct bytes value;
    bool exists = collection_get(c, member, &value);

    if (exists ? a->nx : a->xx) {
        return SKIPPED;
    }
    if (exists) {
        double old = score_decode(value.data);

        *score = a->incr ? *score + old : *score;
        if (isnan(*score)) {
            return NOT_A_NUMBER;
        }
        if ((a->gt && *score <= old) || (a->lt && *score >= old)) {
            return SKIPPED;
        }
        if (*score == old) {
            return UNCHANGED;
        }
    }
    (void)collection_put(c, member, score_encode(*score, number));
    return exists ? UPDATED : ADDED;
}

/* Also ZINCRBY. */
void command_zadd(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct addition a = parse_options(argc, argv);
    enum outcome outcome = SKIPPED;
    struct collection c;
    double score = 0;
    int64_t n = 0;

    if ((argc > CHECKED_ARGS_MAX &&
         !command_accept(find_error(&a, argc, argv, env->store), reply)) ||
        !command_open(env, argv[1], STORE_ZSET, &c, reply) ||
        !command_may_add_arguments(env, (argc - a.first) / 2, a.first, argc,
                                   argv, reply)) {
        return;
    }
    for (uint32_t i = a.first; i < argc; i += 2) {
        store_pace(env->store, score_parse_work(argv[i]));
        (void)score_parse(argv[i], &score);
        outcome = add_member(&c, &a, argv[i + 1], &score);
        n += outcome == ADDED || (outcome == UPDATED && a.ch);
    }
    if (!command_save(env, &c, a.incr ? "zincr" : "zadd", reply)) {
        return;
    }
    if (!a.incr) {
        resp_integer(reply, n);
    } else if (outcome == NOT_A_NUMBER) {
        resp_error(reply, "ERR resulting score is not a number (NaN)");
    } else if (outcome == SKIPPED) {
        resp_null(reply);
    } else {
        command_reply_score(env, score, reply);
    }
}

/* ---- removing ---- */

void command_zrem(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    command_remove_names(env, STORE_ZSET, argc, argv, reply);
}

/* Reply with up to `count` of the lowest or highest members, and remove them.
 * If the reply, which began at the offset `start`, exceeds a limit, nothing is
 * removed. */
static void pop_members(struct command_env *env, struct collection *c,
                        bool highest, uint64_t count,
                        const struct element_form *form, struct buffer *reply,
                        size_t start)
{
    uint64_t n = count < c->count ? count : c->count;

    if (command_reply_range(env, c, highest ? c->count - 1 : 0, n, highest,
                            form, reply, start)) {
        command_remove_range(env, c, highest ? c->count - n : 0, n);
        command_save_replied(env, c, highest ? "zpopmax" : "zpopmin", reply,
                             start);
    }
}

static bool parse_count(uint32_t argc, const struct bytes *argv, int64_t *count,
                        struct buffer *reply)
{
    *count = 1;
    return command_accept(argc > 3 ? command_error_syntax : NULL, reply) &&
           (argc == 2 || command_parse_at_least(
                             argv[2], 0, command_error_positive, count, reply));
}

bool command_check_zpopmin(uint32_t argc, const struct bytes *argv,
                           struct buffer *reply)
{
    int64_t count;

    return parse_count(argc, argv, &count, reply);
}

/* Also ZPOPMAX. */
void command_zpopmin(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    int64_t count;

    if (parse_count(argc, argv, &count, reply) &&
        command_open(env, argv[1], STORE_ZSET, &c, reply)) {
        pop_members(env, &c, command_is(argv[0], "ZPOPMAX"), (uint64_t)count,
                    argc == 2 ? &element_form_scored_flat
                              : &element_form_scored,
                    reply, buffer_size(reply));
    }
}

void zsets_pop(struct command_env *env, struct collection *c,
               const struct pop *pop, struct buffer *reply, size_t start)
{
    pop_members(env, c, pop->from_end, pop->count, &element_form_scored_pair,
                reply, start);
}

bool command_check_zmpop(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    struct pop pop;

    return pop_parse(STORE_ZSET, argc, argv, &pop, reply);
}

void command_zmpop(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    struct pop pop;

    if (pop_parse(STORE_ZSET, argc, argv, &pop, reply)) {
        pop_first(env, &pop, reply);
    }
}

/* ---- reads ---- */

void command_zcard(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    command_reply_count(env, argv[1], STORE_ZSET, reply);
}

/* Reply with the score of a member, or with null. Returns the work of
 * formatting the score. */
static uint64_t reply_score_of(struct command_env *env,
                               const struct collection *c, struct bytes member,
                               struct buffer *reply)
{
    struct bytes value;

    if (!collection_get(c, member, &value)) {
        resp_null(reply);
        return 0;
    }
    command_reply_score(env, score_decode(value.data), reply);
    return score_format_work(score_decode(value.data));
}

void command_zscore(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct collection c;

    (void)argc;
    if (command_open(env, argv[1], STORE_ZSET, &c, reply)) {
        (void)reply_score_of(env, &c, argv[2], reply);
    }
}

void command_zmscore(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct collection c;

    if (!command_open(env, argv[1], STORE_ZSET, &c, reply) ||
        !command_may_work(env, (uint64_t)(argc - 2) * COMMAND_WORK_SEARCH,
                          reply)) {
        return;
    }
    resp_array(reply, argc - 2);
    for (uint32_t i = 2; i < argc; i++) {
        if (!command_reply_fits(env, reply_score_of(env, &c, argv[i], reply),
                                reply, start)) {
            return;
        }
    }
}

/* ZRANK key member [WITHSCORE], and ZREVRANK likewise */
void command_zrank(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    struct bytes value;
    bool with_score = argc > 3;
    uint64_t rank;

    if (argc > 4) {
        command_reply_arity(reply, command_find(argv[0])->name);
        return;
    }
    if (with_score && !command_is(argv[3], "WITHSCORE")) {
        resp_error(reply, command_error_syntax);
        return;
    }
    if (!command_open(env, argv[1], STORE_ZSET, &c, reply)) {
        return;
    }
    if (!collection_get(&c, argv[2], &value)) {
        (with_score ? resp_null_array : resp_null)(reply);
        return;
    }
    rank = collection_rank_of_number(&c, value.data, argv[2]);
    if (with_score) {
        resp_array(reply, 2);
    }
    resp_integer(
        reply,
        (int64_t)(command_is(argv[0], "ZRANK") ? rank : c.count - 1 - rank));
    if (with_score) {
        command_reply_score(env, score_decode(value.data), reply);
    }
}

void command_zrandmember(struct command_env *env, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    command_reply_random(env, STORE_ZSET, "WITHSCORES", &element_form_scored,
                         argc, argv, reply);
}

void command_zscan(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    command_scan_elements(env, STORE_ZSET, &element_form_scored_flat, argc,
                          argv, reply);
}
