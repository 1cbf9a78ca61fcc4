/* GEOADD, GEODIST, GEOHASH and GEOPOS. geo_search.c has the commands that
 * search an area. */
#include "node/command/geo.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/command/score.h"

enum { TEXT_MAX = 32 }; /* bytes of a coordinate or a distance as text */

bool geo_parse_point(const struct bytes *argv, struct globe_point *p,
                     struct buffer *reply)
{
    if (!score_parse(argv[0], &p->longitude) ||
        !score_parse(argv[1], &p->latitude)) {
        return geo_accept(command_error_float, reply);
    }
    if (!globe_is_valid(*p) && reply != NULL) {
        resp_errorf(reply, "ERR invalid longitude,latitude pair %f,%f",
                    p->longitude, p->latitude);
    }
    return globe_is_valid(*p);
}

bool geo_parse_unit(struct bytes text, double *unit_m, struct buffer *reply)
{
    static const struct {
        const char *name;
        double m;
    } units[] = {{"M", 1}, {"KM", 1000}, {"FT", 0.3048}, {"MI", 1609.34}};

    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (command_is(text, units[i].name)) {
            *unit_m = units[i].m;
            return true;
        }
    }
    return geo_accept("ERR unsupported unit provided. please use M, KM, FT, MI",
                      reply);
}

bool geo_find(const struct collection *c, struct bytes member,
              struct globe_point *p)
{
    struct bytes value;

    if (!collection_get(c, member, &value)) {
        return false;
    }
    *p = globe_point_of(score_decode(value.data));
    return true;
}

/* Reply with a coordinate, printed with 17 decimals and without trailing
 * zeros. */
static void reply_degrees(const struct command_env *env, double degrees,
                          struct buffer *reply)
{
    char text[TEXT_MAX];
    size_t size = (size_t)snprintf(text, sizeof text, "%.17f", degrees);

    while (text[size - 1] == '0') {
        size--;
    }
    size -= text[size - 1] == '.';
    resp_double(reply, env->resp3, (struct bytes){(const uint8_t *)text, size});
}

void geo_reply_point(const struct command_env *env, struct globe_point p,
                     struct buffer *reply)
{
    resp_array(reply, 2);
    reply_degrees(env, p.longitude, reply);
    reply_degrees(env, p.latitude, reply);
}

void geo_reply_distance(double distance, struct buffer *reply)
{
    char text[TEXT_MAX];

    (void)snprintf(text, sizeof text, "%.4f", distance);
    resp_text(reply, text);
}

/* ---- GEOADD ---- */

struct addition {
    bool nx, xx, ch;
    const struct bytes *triples; /* longitude, latitude and member */
    size_t n;
};

static bool parse_addition(uint32_t argc, const struct bytes *argv,
                           struct addition *a, struct buffer *reply)
{
    uint32_t i = 2;

    for (; i < argc; i++) {
        bool *option = command_is(argv[i], "NX")   ? &a->nx
                       : command_is(argv[i], "XX") ? &a->xx
                       : command_is(argv[i], "CH") ? &a->ch
                                                   : NULL;
        if (option == NULL) {
            break;
        }
        *option = true;
    }
    a->triples = argv + i;
    a->n = (argc - i) / 3;
    if (a->n == 0 || (argc - i) % 3 != 0 || (a->nx && a->xx)) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    return true;
}

static bool parse_scores(struct command_env *env, const struct addition *a,
                         double *scores, struct buffer *reply)
{
    for (size_t i = 0; i < a->n; i++) {
        const struct bytes *triple = a->triples + 3 * i;
        struct globe_point p;

        store_pace(env->store,
                   score_parse_work(triple[0]) + score_parse_work(triple[1]));
        if (!geo_parse_point(triple, &p, reply)) {
            return false;
        }
        scores[i] = (double)globe_score(p);
    }
    return true;
}

/* Add or update the members. Returns how many were added, or with CH how many
 * were added or changed. */
static int64_t add_members(struct collection *c, const struct addition *a,
                           const double *scores)
{
    int64_t n = 0;

    for (size_t i = 0; i < a->n; i++) {
        struct bytes member = a->triples[3 * i + 2], old;
        bool exists = collection_get(c, member, &old);
        uint8_t number[SCORE_SIZE];

        if (exists ? !a->nx && score_decode(old.data) != scores[i] : !a->xx) {
            (void)collection_put(c, member, score_encode(scores[i], number));
            n += !exists || a->ch;
        }
    }
    return n;
}

/* GEOADD key [NX | XX] [CH] longitude latitude member
 *     [longitude latitude member ...] */
void command_geoadd(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct addition a = {0};
    struct collection c;
    double *scores;

    if (!parse_addition(argc, argv, &a, reply)) {
        return;
    }
    scores = calloc(a.n, sizeof *scores);
    if (scores == NULL) {
        command_out_of_memory(env, reply);
    } else if (parse_scores(env, &a, scores, reply) &&
               command_open(env, argv[1], STORE_ZSET, &c, reply) &&
               command_may_add_arguments(env, a.n, 2, argc, argv, reply)) {
        int64_t n = add_members(&c, &a, scores);

        if (command_save(env, &c, "zadd", reply)) {
            resp_integer(reply, n);
        }
    }
    free(scores);
}

/* ---- reads ---- */

/* GEODIST key member1 member2 [M | KM | FT | MI] */
void command_geodist(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct globe_point a, b;
    struct collection c;
    double unit_m = 1;

    if (!command_accept(argc > 5 ? command_error_syntax : NULL, reply) ||
        (argc == 5 && !geo_parse_unit(argv[4], &unit_m, reply)) ||
        !command_open(env, argv[1], STORE_ZSET, &c, reply)) {
        return;
    }
    if (geo_find(&c, argv[2], &a) && geo_find(&c, argv[3], &b)) {
        geo_reply_distance(globe_distance_m(a, b) / unit_m, reply);
    } else {
        resp_null(reply);
    }
}

/* Reply with the position of each member, or with its geohash. */
static void reply_members(struct command_env *env, uint32_t argc,
                          const struct bytes *argv, bool as_geohash,
                          struct buffer *reply)
{
    enum { WORK = COMMAND_WORK_SEARCH + 2 * GEO_NUMBER_WORK };
    size_t start = buffer_size(reply);
    struct collection c;

    if (!command_open(env, argv[1], STORE_ZSET, &c, reply)) {
        return;
    }
    resp_array(reply, argc - 2);
    for (uint32_t i = 2; i < argc; i++) {
        char geohash[GLOBE_GEOHASH_SIZE];
        struct globe_point p;

        if (!geo_find(&c, argv[i], &p)) {
            (as_geohash ? resp_null : resp_null_array)(reply);
        } else if (as_geohash) {
            globe_geohash(p, geohash);
            resp_bulk(reply, geohash, sizeof geohash);
        } else {
            geo_reply_point(env, p, reply);
        }
        store_pace(env->store, WORK - COMMAND_WORK_SEARCH);
        if (!command_reply_fits(env, WORK, reply, start)) {
            return;
        }
    }
}

/* GEOHASH key [member [member ...]] */
void command_geohash(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    reply_members(env, argc, argv, true, reply);
}

/* GEOPOS key [member [member ...]] */
void command_geopos(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    reply_members(env, argc, argv, false, reply);
}
