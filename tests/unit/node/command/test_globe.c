/* Distances and searches on the sphere. */
#include "tests/unit/node/command/command_fixture.h"

#include <math.h>

#include "node/command/globe.h"

/* From -max to max. */
static double draw(uint64_t *seed, double max)
{
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return ((double)(*seed >> 11) * 0x1p-52 - 1) * max;
}

static struct globe_point draw_point(uint64_t *seed)
{
    double longitude = draw(seed, 180);

    return (struct globe_point){longitude, draw(seed, 85.05)};
}

static double distance_by_libm(struct globe_point a, struct globe_point b)
{
    const double degree = M_PI / 180;
    double east = sin((b.longitude - a.longitude) * degree / 2);
    double north = sin((b.latitude - a.latitude) * degree / 2);

    return 2 * 6372797.560856 *
           asin(sqrt(north * north + cos(a.latitude * degree) *
                                         cos(b.latitude * degree) * east *
                                         east));
}

/* The distances are stored by STOREDIST, so their bits must never change. */
static void test_globe_distances_are_accurate_and_fixed(void **state)
{
    uint64_t seed = 1, digest = 0, bits;

    (void)state;
    for (unsigned i = 0; i < 20000; i++) {
        struct globe_point a = globe_point_of(floor(fabs(draw(&seed, 0x1p52))));
        struct globe_point b = globe_point_of(floor(fabs(draw(&seed, 0x1p52))));
        double distance_m = globe_distance_m(a, b);

        assert_true(fabs(distance_m - distance_by_libm(a, b)) < 1e-5);
        memcpy(&bits, &distance_m, sizeof bits);
        digest = digest * 31 + bits;
    }
    assert_int_equal(digest, UINT64_C(0xac4c55256b5afcd9));
}

static unsigned count_ranges_with(const struct globe_shape *shape,
                                  uint64_t score)
{
    struct globe_range ranges[GLOBE_RANGES_MAX];
    unsigned n_ranges = globe_cover(shape, ranges), n = 0;

    for (unsigned i = 0; i < n_ranges; i++) {
        n += ranges[i].first <= score && score < ranges[i].end;
    }
    return n;
}

/* Each shape just reaches its point, also across a pole or the 180th meridian.
 */
static void test_globe_cover_has_each_point_once(void **state)
{
    uint64_t seed = 2;

    (void)state;
    for (unsigned i = 0; i < 100000; i++) {
        struct globe_shape s = {draw_point(&seed), i % 2 == 0, 0, 0};
        struct globe_point c = s.center, p;
        double distance_m;
        uint64_t score;

        p.longitude = remainder(
            c.longitude + draw(&seed, ldexp(360, -(int)(i % 23))), 360);
        p.latitude = c.latitude + draw(&seed, ldexp(170, -(int)(i % 19)));
        score = globe_score(globe_is_valid(p) ? p : c);
        p = globe_point_of((double)score);
        s.half_width_m = s.half_height_m = globe_distance_m(c, p);
        if (s.is_box) {
            struct globe_point corner = {c.longitude, p.latitude};
            s.half_width_m = globe_distance_m(p, corner);
            s.half_height_m = globe_distance_m(corner, c);
        }
        assert_true(globe_contains(&s, p, &distance_m));
        assert_int_equal(count_ranges_with(&s, score), 1);
    }
}

static void test_globe_edges_of_the_grid_are_found(void **state)
{
    struct fixture *f = *state;

    check(f, "GEOADD g 180 85.05112878 a -180 -85.05112878 b", ":2\r\n");
    check(f, "GEORADIUS g -180 85.05112878 1 m", "*1\r\n$1\r\na\r\n");
    check(f, "GEORADIUS g 180 -85.05112878 1 m", "*1\r\n$1\r\nb\r\n");
    check(f, "ZADD g -inf c inf d 1e19 e 0.5 f", ":4\r\n");
    run(f, "GEOPOS g c d e f");
    assert_reply_prefix(f, "*4\r\n*2\r\n");
    check(f, "GEOSEARCHSTORE d g FROMMEMBER e BYBOX inf inf m", ":3\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_globe_distances_are_accurate_and_fixed),
        cmocka_unit_test(test_globe_cover_has_each_point_once),
        TEST(test_globe_edges_of_the_grid_are_found),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
