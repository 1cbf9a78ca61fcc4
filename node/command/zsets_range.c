/* Sorted sets: commands on a range of ranks, scores or names. Each range is
 * first converted into ranks, so counting members or skipping to an offset does
 * not visit them. */
#include "node/command/elements.h"
#include "node/command/score.h"
#include "node/resp/number.h"
#include "node/store/place.h"

enum range_by { BY_RANK, BY_SCORE, BY_NAME };

struct bound {
    int64_t index;     /* the bound of a range BY_RANK */
    double score;      /* the bound of a range BY_SCORE */
    struct bytes name; /* the bound of a range BY_NAME */
    /* The first character: '(' excludes the bound; '-' and '+' are below and
     * above all names. */
    int mark;
};

struct range {
    enum range_by by;
    bool reverse, with_scores;
    struct bound min, max;
    /* The LIMIT option; a negative limit means no limit. */
    int64_t offset, limit;
};

/* The n members from rank `first` on, in ascending order. */
struct span {
    uint64_t first, n;
};

/* ---- arguments ---- */

static const struct syntax {
    const char *name;
    enum range_by by;
    bool reverse;
    bool chooses; /* the options BYSCORE, BYLEX and REV are allowed */
    bool stores;  /* argv[1] is a destination */
} syntaxes[] = {
    {"ZRANGE", BY_RANK, .chooses = true},
    {"ZRANGEBYSCORE", BY_SCORE, .reverse = false},
    {"ZREVRANGE", BY_RANK, .reverse = true},
    {"ZREVRANGEBYSCORE", BY_SCORE, .reverse = true},
    {"ZREMRANGEBYSCORE", BY_SCORE, .reverse = false},
    {"ZREMRANGEBYRANK", BY_RANK, .reverse = false},
    {"ZCOUNT", BY_SCORE, .reverse = false},
    {"ZRANGEBYLEX", BY_NAME, .reverse = false},
    {"ZREVRANGEBYLEX", BY_NAME, .reverse = true},
    {"ZREMRANGEBYLEX", BY_NAME, .reverse = false},
    {"ZLEXCOUNT", BY_NAME, .reverse = false},
    {"ZRANGESTORE", BY_RANK, .chooses = true, .stores = true},
};

static const struct syntax *syntax_of(struct bytes name)
{
    size_t i = 0;

    while (i + 1 < sizeof syntaxes / sizeof *syntaxes &&
           !command_is(name, syntaxes[i].name)) {
        i++;
    }
    return &syntaxes[i];
}

static bool parse_bound(struct bytes text, enum range_by by, struct bound *b)
{
    b->mark = text.size > 0 ? text.data[0] : 0;
    if (by == BY_RANK) {
        return number_parse(text, &b->index);
    }
    if (by == BY_SCORE) {
        return score_parse_bound(b->mark == '(' ? bytes_after(text, 1) : text,
                                 &b->score);
    }
    if (b->mark == '(' || b->mark == '[') {
        b->name = bytes_after(text, 1);
        return true;
    }
    return (b->mark == '-' || b->mark == '+') &&
           (text.size == 1 || text.data[1] == '\0');
}

/* Returns an error, or NULL. */
static const char *parse_options(const struct syntax *s, uint32_t argc,
                                 const struct bytes *argv, struct range *r)
{
    for (uint32_t i = s->stores ? 5 : 4; i < argc; i++) {
        bool may_choose = s->chooses && r->by == BY_RANK;

        if (!s->stores && command_is(argv[i], "WITHSCORES")) {
            r->with_scores = true;
        } else if (i + 2 < argc && command_is(argv[i], "LIMIT")) {
            if (!number_parse(argv[i + 1], &r->offset) ||
                !number_parse(argv[i + 2], &r->limit)) {
                return command_error_integer;
            }
            i += 2;
        } else if (s->chooses && !r->reverse && command_is(argv[i], "REV")) {
            r->reverse = true;
        } else if (may_choose && command_is(argv[i], "BYSCORE")) {
            r->by = BY_SCORE;
        } else if (may_choose && command_is(argv[i], "BYLEX")) {
            r->by = BY_NAME;
        } else {
            return command_error_syntax;
        }
    }
    if (r->by == BY_RANK && r->limit != -1) {
        return "ERR syntax error, LIMIT is only supported in combination with "
               "either BYSCORE or BYLEX";
    }
    if (r->by == BY_NAME && r->with_scores) {
        return "ERR syntax error, WITHSCORES not supported in combination with "
               "BYLEX";
    }
    return NULL;
}

/* Returns an error, or NULL. */
static const char *parse_range(uint32_t argc, const struct bytes *argv,
                               struct range *r)
{
    static const char *const errors[] = {
        [BY_RANK] = command_error_integer,
        [BY_SCORE] = "ERR min or max is not a float",
        [BY_NAME] = "ERR min or max not valid string range item"};
    const struct syntax *s = syntax_of(argv[0]);
    const struct bytes *ends = argv + (s->stores ? 3 : 2);
    const char *error;
    bool max_is_first;

    *r = (struct range){.by = s->by, .reverse = s->reverse, .limit = -1};
    error = parse_options(s, argc, argv, r);
    max_is_first = r->reverse && r->by != BY_RANK;
    if (error == NULL && !(parse_bound(ends[max_is_first], r->by, &r->min) &&
                           parse_bound(ends[!max_is_first], r->by, &r->max))) {
        return errors[r->by];
    }
    return error;
}

bool command_check_zrange(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    struct range r;

    return command_accept(parse_range(argc, argv, &r), reply);
}

/* Bound the reply by the indexes or the LIMIT, so that reading a few members of
 * a large sorted set does not count as reading all of them. */
void command_effects_zrange(uint32_t argc, const struct bytes *argv,
                            struct command_effects *effects)
{
    enum { ARGS_MAX = 10 /* enough for each option once */, PAGE_MAX = 4096 };
    uint64_t n = UINT64_MAX;
    struct range r;

    if (argc > ARGS_MAX || parse_range(argc, argv, &r) != NULL) {
        return;
    }
    if (r.by != BY_RANK) {
        n = (uint64_t)r.limit;
    } else if ((r.min.index < 0) == (r.max.index < 0)) {
        n = (uint64_t)r.max.index - (uint64_t)r.min.index + 1;
    } else if (r.min.index < 0) {
        n = (uint64_t)r.max.index + 1;
    }
    if (n <= PAGE_MAX) {
        effects->reply = COMMAND_REPLY_ELEMENTS;
        effects->n_elements = n;
    }
}

/* ---- from bounds to ranks ---- */

/* Count the members whose score is below `score` or, with or_equal, at most
 * `score`. */
static uint64_t rank_of_score(const struct collection *c, double score,
                              bool or_equal)
{
    uint8_t number[SCORE_SIZE];

    (void)score_encode(score, number);
    /* For or_equal, search for the next higher encoded score. Adding 1 cannot
     * overflow, because even infinity is not encoded as the highest number. */
    place_put_number(number, place_get_number(number) + or_equal);
    return collection_rank_of_number(c, number, bytes_of(""));
}

/* Like rank_of_score, but compares names. The collection must not be empty. If
 * the members have different scores, the result is meaningful only if the order
 * by score is also the order by name. */
static uint64_t rank_of_name(struct command_env *env,
                             const struct collection *c, const struct bound *b,
                             bool or_equal)
{
    uint64_t low = 0, high = c->count;
    struct bytes score;

    if (b->mark == '-' || b->mark == '+') {
        return b->mark == '-' ? 0 : c->count;
    }
    score = collection_at(c, 0).value;
    if (bytes_compare(score, collection_at(c, c->count - 1).value) == 0) {
        return collection_rank_of_number(c, score.data, b->name) +
               (or_equal && collection_get(c, b->name, NULL));
    }
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        int order = bytes_compare(collection_at(c, middle).name, b->name);

        command_did_work(env, COMMAND_WORK_SEARCH +
                                  b->name.size / COMMAND_WORK_BYTES);
        if (order < 0 || (order == 0 && or_equal)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static uint64_t rank_of(struct command_env *env, const struct collection *c,
                        enum range_by by, const struct bound *b, bool or_equal)
{
    return by == BY_SCORE ? rank_of_score(c, b->score, or_equal)
                          : rank_of_name(env, c, b, or_equal);
}

static struct span find_span(struct command_env *env,
                             const struct collection *c, const struct range *r)
{
    /* The casts make negative values huge. So a negative offset selects
     * nothing, and a negative limit selects all remaining members. */
    uint64_t offset = (uint64_t)r->offset, limit = (uint64_t)r->limit;
    uint64_t first = 0, end = c->count, n;

    if (r->by == BY_RANK) {
        n = command_clamp_range(r->min.index, r->max.index, c->count, &offset);
    } else if (c->count == 0) {
        return (struct span){0, 0};
    } else {
        first = rank_of(env, c, r->by, &r->min, r->min.mark == '(');
        end = rank_of(env, c, r->by, &r->max, r->max.mark != '(');
        if (first >= end || offset >= end - first) {
            return (struct span){0, 0};
        }
        n = end - first - offset < limit ? end - first - offset : limit;
    }
    return (struct span){r->reverse ? end - offset - n : first + offset, n};
}

/* ---- commands ---- */

/* False after writing an error reply. */
static bool open_range(struct command_env *env, uint32_t argc,
                       const struct bytes *argv, struct bytes key,
                       struct collection *c, struct range *r,
                       struct buffer *reply)
{
    return command_accept(parse_range(argc, argv, r), reply) &&
           command_open(env, key, STORE_ZSET, c, reply);
}

/* Also ZREVRANGE, and the forms of both with BYSCORE and BYLEX. */
void command_zrange(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    struct range r;

    if (open_range(env, argc, argv, argv[1], &c, &r, reply)) {
        struct span s = find_span(env, &c, &r);
        (void)command_reply_range(
            env, &c, r.reverse ? s.first + s.n - 1 : s.first, s.n, r.reverse,
            r.with_scores ? &element_form_scored : &element_form_name, reply,
            buffer_size(reply));
    }
}

/* Also ZLEXCOUNT. */
void command_zcount(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    struct range r;

    if (open_range(env, argc, argv, argv[1], &c, &r, reply)) {
        resp_integer(reply, (int64_t)find_span(env, &c, &r).n);
    }
}

/* ZREMRANGEBYLEX, ZREMRANGEBYRANK and ZREMRANGEBYSCORE. */
void command_zremrange(struct command_env *env, uint32_t argc,
                       const struct bytes *argv, struct buffer *reply)
{
    static const char *const events[] = {[BY_RANK] = "zremrangebyrank",
                                         [BY_SCORE] = "zremrangebyscore",
                                         [BY_NAME] = "zremrangebylex"};
    struct collection c;
    struct range r;
    struct span s;

    if (!open_range(env, argc, argv, argv[1], &c, &r, reply)) {
        return;
    }
    s = find_span(env, &c, &r);
    command_remove_range(env, &c, s.first, s.n);
    if (command_save(env, &c, events[r.by], reply)) {
        resp_integer(reply, (int64_t)s.n);
    }
}

static bool may_copy(struct command_env *env, const struct collection *c,
                     struct span s, struct buffer *reply)
{
    struct collection_iter it;
    uint64_t n_bytes = 0;
    struct element e;

    if (!command_may_work(env, s.n * (COMMAND_WORK_VISIT + COMMAND_WORK_SEARCH),
                          reply)) {
        return false;
    }
    collection_seek(&it, c, s.first, false);
    for (uint64_t i = 0; i < s.n && collection_next(&it, &e); i++) {
        n_bytes += e.name.size + e.value.size;
    }
    return command_may_add(env, s.n, n_bytes, reply);
}

/* Copy the members of a span. They are read in batches, because changing `to`
 * invalidates the iterator. */
static void copy_span(struct collection *to, const struct collection *from,
                      struct span s)
{
    enum { BATCH = 64 };

    for (uint64_t done = 0; done < s.n; done += BATCH) {
        struct element batch[BATCH];
        struct collection_iter it;
        unsigned n = 0;

        collection_seek(&it, from, s.first + done, false);
        while (n < BATCH && done + n < s.n && collection_next(&it, &batch[n])) {
            n++;
        }
        for (unsigned i = 0; i < n; i++) {
            (void)collection_put(to, batch[i].name, batch[i].value);
        }
    }
}

void command_zrangestore(struct command_env *env, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    struct collection from, to;
    struct range r;
    struct span s;

    if (!open_range(env, argc, argv, argv[2], &from, &r, reply)) {
        return;
    }
    s = find_span(env, &from, &r);
    if (!may_copy(env, &from, s, reply)) {
        return;
    }
    collection_create(&to, env->store, env->db, argv[1], STORE_ZSET);
    copy_span(&to, &from, s);
    command_save_result(env, &to, "zrangestore", reply);
}
