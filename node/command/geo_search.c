/* GEO commands that find the members in a circle or a box. Members at the same
 * distance keep the order in which they were found, on all nodes. */
#include <stdlib.h>

#include "node/command/geo.h"
#include "node/command/score.h"
#include "node/resp/number.h"

/* More arguments are a syntax error. A call with every option once has far
 * fewer. */
enum { ARGS_MAX = 64 };

/* How a search command takes its center, and whether it can store its
 * result. */
struct form {
    enum { CENTER_POINT, CENTER_MEMBER, CENTER_OPTION } center;
    enum { STORES_NEVER, STORES_BY_OPTION, STORES_ALWAYS } stores;
};

struct query {
    struct form form;
    const struct bytes *key;
    /* The member at the center; NULL if `shape` already has the center. */
    const struct bytes *member;
    struct globe_shape shape;
    double unit_m;
    bool has_point, has_size;
    bool with_distance, with_hash, with_point;
    int direction; /* 1: the nearest first; -1: the farthest; 0: any order */
    int64_t count; /* the COUNT option; 0: all matches */
    bool any;
    uint32_t store; /* the index in argv of the destination key; 0: none */
    bool stores_distance;
};

struct match {
    struct bytes name;
    double score, distance_m;
    /* Counts the matches in the order of finding; breaks ties in the sort. */
    uint64_t number;
};

/* ---- arguments. Each function returns false after an error, as in geo.h. ----
 */

struct cursor {
    const struct bytes *argv;
    uint32_t argc, at;
    struct buffer *reply;
};

/* If the next argument is `word` and at least n_values arguments follow it,
 * skip the word and return true. */
static bool take_word(struct cursor *c, const char *word, uint32_t n_values)
{
    bool is_next =
        c->at + n_values < c->argc && command_is(c->argv[c->at], word);

    c->at += is_next;
    return is_next;
}

static const struct bytes *take(struct cursor *c, uint32_t n)
{
    c->at += n;
    return &c->argv[c->at - n];
}

static bool take_point(struct cursor *c, struct query *q)
{
    q->has_point = true;
    return geo_parse_point(take(c, 2), &q->shape.center, c->reply);
}

/* Parse "radius unit", or for a box "width height unit". */
static bool take_size(struct cursor *c, bool is_box, struct query *q)
{
    double width, height;

    if (!score_parse(*take(c, 1), &width)) {
        return geo_accept(is_box ? "ERR need numeric width"
                                 : "ERR need numeric radius",
                          c->reply);
    }
    height = width;
    if (is_box && !score_parse(*take(c, 1), &height)) {
        return geo_accept("ERR need numeric height", c->reply);
    }
    if (width < 0 || height < 0) {
        return geo_accept(is_box ? "ERR height or width cannot be negative"
                                 : "ERR radius cannot be negative",
                          c->reply);
    }
    if (!geo_parse_unit(*take(c, 1), &q->unit_m, c->reply)) {
        return false;
    }
    q->has_size = true;
    q->shape.is_box = is_box;
    q->shape.half_width_m = width * q->unit_m / (is_box ? 2 : 1);
    q->shape.half_height_m = height * q->unit_m / (is_box ? 2 : 1);
    return true;
}

static bool take_count(struct cursor *c, struct query *q)
{
    return geo_accept(!number_parse(*take(c, 1), &q->count)
                          ? command_error_integer
                      : q->count <= 0 ? "ERR COUNT must be > 0"
                                      : NULL,
                      c->reply);
}

/* Parse an option that only GEOSEARCH and GEOSEARCHSTORE have. */
static bool take_search_option(struct cursor *c, struct query *q)
{
    if (!q->has_point && take_word(c, "FROMMEMBER", 1)) {
        q->member = take(c, 1);
        return true;
    }
    if (q->member == NULL && take_word(c, "FROMLONLAT", 2)) {
        return take_point(c, q);
    }
    if (!q->shape.is_box && take_word(c, "BYRADIUS", 2)) {
        return take_size(c, false, q);
    }
    if ((q->shape.is_box || !q->has_size) && take_word(c, "BYBOX", 3)) {
        return take_size(c, true, q);
    }
    if (q->form.stores == STORES_ALWAYS && take_word(c, "STOREDIST", 0)) {
        q->stores_distance = true;
        return true;
    }
    return geo_accept(command_error_syntax, c->reply);
}

static bool take_option(struct cursor *c, struct query *q)
{
    if (take_word(c, "WITHDIST", 0)) {
        q->with_distance = true;
    } else if (take_word(c, "WITHHASH", 0)) {
        q->with_hash = true;
    } else if (take_word(c, "WITHCOORD", 0)) {
        q->with_point = true;
    } else if (take_word(c, "ANY", 0)) {
        q->any = true;
    } else if (take_word(c, "ASC", 0)) {
        q->direction = 1;
    } else if (take_word(c, "DESC", 0)) {
        q->direction = -1;
    } else if (take_word(c, "COUNT", 1)) {
        return take_count(c, q);
    } else if (q->form.stores == STORES_BY_OPTION &&
               (take_word(c, "STORE", 1) || take_word(c, "STOREDIST", 1))) {
        q->stores_distance = command_is(c->argv[c->at - 1], "STOREDIST");
        q->store = c->at++;
    } else {
        return q->form.center == CENTER_OPTION
                   ? take_search_option(c, q)
                   : geo_accept(command_error_syntax, c->reply);
    }
    return true;
}

/* Return the error for options that conflict or are missing, or NULL if there
 * is none. */
static const char *find_conflict(const struct query *q)
{
#define NOT_WITH                                                               \
    " is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
#define NO_CENTER "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified"
#define NO_SIZE "ERR exactly one of BYRADIUS and BYBOX can be specified"
    bool is_store = q->form.stores == STORES_ALWAYS;

    if (q->store != 0 && (q->with_distance || q->with_hash || q->with_point)) {
        return is_store ? "ERR GEOSEARCHSTORE" NOT_WITH
                        : "ERR STORE option in GEORADIUS" NOT_WITH;
    }
    if (q->member == NULL && !q->has_point) {
        return is_store ? NO_CENTER " for GEOSEARCHSTORE"
                        : NO_CENTER " for GEOSEARCH";
    }
    if (!q->has_size) {
        return is_store ? NO_SIZE " for GEOSEARCHSTORE"
                        : NO_SIZE " for GEOSEARCH";
    }
    return q->any && q->count == 0
               ? "ERR the ANY argument requires COUNT argument"
               : NULL;
}

static bool parse(struct form form, uint32_t argc, const struct bytes *argv,
                  struct query *q, struct buffer *reply)
{
    struct cursor c = {argv, argc, 1, reply};

    *q = (struct query){.form = form};
    q->store = form.stores == STORES_ALWAYS ? c.at++ : 0;
    q->key = take(&c, 1);
    q->member = form.center == CENTER_MEMBER ? take(&c, 1) : NULL;
    if (!geo_accept(argc > ARGS_MAX ? command_error_syntax : NULL, reply) ||
        (form.center == CENTER_POINT && !take_point(&c, q)) ||
        (form.center != CENTER_OPTION && !take_size(&c, false, q))) {
        return false;
    }
    while (c.at < argc) {
        if (!take_option(&c, q)) {
            return false;
        }
    }
    if (q->count > 0 && !q->any && q->direction == 0) {
        q->direction = 1;
    }
    return geo_accept(find_conflict(q), reply);
}

/* The form of GEORADIUS, GEORADIUSBYMEMBER or their _RO variants, by name. */
static struct form radius_form(struct bytes name)
{
    bool by_point =
        command_is(name, "GEORADIUS") || command_is(name, "GEORADIUS_RO");
    bool may_store =
        command_is(name, "GEORADIUS") || command_is(name, "GEORADIUSBYMEMBER");

    return (struct form){by_point ? CENTER_POINT : CENTER_MEMBER,
                         may_store ? STORES_BY_OPTION : STORES_NEVER};
}

void command_effects_georadius(uint32_t argc, const struct bytes *argv,
                               struct command_effects *effects)
{
    struct query q;
    bool is_valid = parse(radius_form(argv[0]), argc, argv, &q, NULL);

    command_optional_destination(is_valid ? q.store : 0, effects);
}

/* ---- searching. Each function returns false after an error reply. ---- */

struct search {
    struct command_env *env;
    struct buffer *reply;
    struct query query;
    struct match *matches;
    uint64_t n, capacity;
};

static bool add_match(struct search *s, struct match m)
{
    if (s->n == s->capacity) {
        uint64_t capacity = s->capacity + s->capacity / 2 + 64;
        struct match *matches;

        if (!command_may_allocate(s->env, capacity * sizeof m, s->reply)) {
            return false;
        }
        matches = realloc(s->matches, capacity * sizeof m);
        if (matches == NULL) {
            command_out_of_memory(s->env, s->reply);
            return false;
        }
        s->matches = matches;
        s->capacity = capacity;
    }
    s->matches[s->n++] = m;
    return true;
}

static bool has_enough(const struct search *s)
{
    return s->query.any && s->n >= (uint64_t)s->query.count;
}

static bool search_range(struct search *s, const struct collection *c,
                         struct globe_range range)
{
    uint8_t number[SCORE_SIZE];
    struct collection_iter it;
    struct element e;

    (void)score_encode((double)range.first, number);
    collection_seek(&it, c, collection_rank_of_number(c, number, bytes_of("")),
                    false);
    while (!has_enough(s) && collection_next(&it, &e)) {
        struct match m = {e.name, score_decode(e.value.data), 0, s->n};

        if (m.score >= (double)range.end) {
            break;
        }
        store_pace(s->env->store, GEO_NUMBER_WORK);
        if (!command_may_work(s->env, GEO_NUMBER_WORK, s->reply) ||
            (globe_contains(&s->query.shape, globe_point_of(m.score),
                            &m.distance_m) &&
             !add_match(s, m))) {
            return false;
        }
    }
    return true;
}

static int compare_matches(const void *left, const void *right, void *ctx)
{
    const struct match *a = left, *b = right;
    const struct search *s = ctx;

    store_pace(s->env->store, STORE_WORK_VISIT);
    if (a->distance_m == b->distance_m) {
        return (a->number > b->number) - (a->number < b->number);
    }
    return a->distance_m > b->distance_m ? s->query.direction
                                         : -s->query.direction;
}

/* Search a collection that is not empty, and leave the result in s->matches,
 * sorted and shortened as the query asks. */
static bool find_matches(struct search *s, const struct collection *c)
{
    struct globe_range ranges[GLOBE_RANGES_MAX];
    struct query *q = &s->query;
    unsigned n_ranges;

    if (q->member != NULL && !geo_find(c, *q->member, &q->shape.center)) {
        return command_accept("ERR could not decode requested zset member",
                              s->reply);
    }
    n_ranges = globe_cover(&q->shape, ranges);
    for (unsigned i = 0; i < n_ranges; i++) {
        if (!command_may_work(s->env, COMMAND_WORK_SEARCH, s->reply) ||
            !search_range(s, c, ranges[i])) {
            return false;
        }
    }
    if (q->direction != 0 && s->n > 1) {
        uint64_t n_rounds = 64 - (uint64_t)__builtin_clzll(s->n);

        if (!command_may_work(s->env, s->n * n_rounds, s->reply)) {
            return false;
        }
        qsort_r(s->matches, s->n, sizeof *s->matches, compare_matches, s);
    }
    if (q->count > 0 && s->n > (uint64_t)q->count) {
        s->n = (uint64_t)q->count;
    }
    return true;
}

/* ---- the result ---- */

static void reply_matches(const struct search *s)
{
    const struct query *q = &s->query;
    unsigned n_extras =
        (unsigned)(q->with_distance + q->with_hash + q->with_point);
    struct buffer *reply = s->reply;
    size_t start = buffer_size(reply);

    resp_array(reply, s->n);
    for (uint64_t i = 0; i < s->n; i++) {
        const struct match *m = &s->matches[i];
        uint64_t work = COMMAND_WORK_VISIT + m->name.size / COMMAND_WORK_BYTES +
                        (uint64_t)(n_extras + q->with_point) * GEO_NUMBER_WORK;

        if (n_extras > 0) {
            resp_array(reply, 1 + n_extras);
        }
        command_reply_bytes(s->env, m->name, reply);
        if (q->with_distance) {
            geo_reply_distance(m->distance_m / q->unit_m, reply);
        }
        if (q->with_hash) {
            resp_integer(reply, (int64_t)m->score);
        }
        if (q->with_point) {
            geo_reply_point(s->env, globe_point_of(m->score), reply);
        }
        store_pace(s->env->store, work);
        if (!command_reply_fits(s->env, work, reply, start)) {
            return;
        }
    }
}

static void store_matches(const struct search *s, struct bytes key)
{
    const struct query *q = &s->query;
    struct command_env *env = s->env;
    struct collection result;
    uint64_t n_bytes = 0;

    for (uint64_t i = 0; i < s->n; i++) {
        n_bytes += s->matches[i].name.size + SCORE_SIZE;
    }
    if (!command_may_work(env, s->n * COMMAND_WORK_SEARCH, s->reply) ||
        !command_may_add(env, s->n, n_bytes, s->reply)) {
        return;
    }
    collection_create(&result, env->store, env->db, key, STORE_ZSET);
    for (uint64_t i = 0; i < s->n; i++) {
        const struct match *m = &s->matches[i];
        double score =
            q->stores_distance ? m->distance_m / q->unit_m : m->score;
        uint8_t number[SCORE_SIZE];

        (void)collection_put(&result, m->name, score_encode(score, number));
    }
    command_save_result(env, &result,
                        q->form.stores == STORES_ALWAYS ? "geosearchstore"
                                                        : "georadiusstore",
                        s->reply);
}

static void run(struct form form, struct command_env *env, uint32_t argc,
                const struct bytes *argv, struct buffer *reply)
{
    struct search s = {.env = env, .reply = reply};
    struct collection c;

    if (parse(form, argc, argv, &s.query, reply) &&
        command_open(env, *s.query.key, STORE_ZSET, &c, reply) &&
        (c.count == 0 || find_matches(&s, &c))) {
        if (s.query.store != 0) {
            store_matches(&s, argv[s.query.store]);
        } else {
            reply_matches(&s);
        }
    }
    free(s.matches);
}

/* GEORADIUS key longitude latitude radius unit [WITHCOORD] [WITHDIST]
 *     [WITHHASH] [COUNT count [ANY]] [ASC | DESC] [STORE key | STOREDIST key]
 * GEORADIUSBYMEMBER has a member instead of longitude and latitude. With _RO,
 * both lack STORE and STOREDIST. */
void command_georadius(struct command_env *env, uint32_t argc,
                       const struct bytes *argv, struct buffer *reply)
{
    run(radius_form(argv[0]), env, argc, argv, reply);
}

/* GEOSEARCH key <FROMMEMBER member | FROMLONLAT longitude latitude>
 *     <BYRADIUS radius unit | BYBOX width height unit> [ASC | DESC]
 *     [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH] */
void command_geosearch(struct command_env *env, uint32_t argc,
                       const struct bytes *argv, struct buffer *reply)
{
    run((struct form){CENTER_OPTION, STORES_NEVER}, env, argc, argv, reply);
}

/* GEOSEARCHSTORE destination source, then as GEOSEARCH, with [STOREDIST]
 * instead of the options that begin with WITH */
void command_geosearchstore(struct command_env *env, uint32_t argc,
                            const struct bytes *argv, struct buffer *reply)
{
    run((struct form){CENTER_OPTION, STORES_ALWAYS}, env, argc, argv, reply);
}
