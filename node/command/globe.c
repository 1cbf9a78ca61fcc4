#include "node/command/globe.h"

#include <math.h>
#include <stddef.h>

enum { GRID_BITS = 26 };

static const double EARTH_RADIUS_M = 6372797.560856;
static const double HALF_EQUATOR_M = 20037726.37;
static const double LONGITUDE_MAX = 180, LATITUDE_MAX = 85.05112878;
static const double DEGREE = M_PI / 180;
/* The rounding error of M_PI_2: pi / 2 - M_PI_2. */
static const double HALF_PI_REST = 6.123233995736766e-17;

/* ---- trigonometry, by Taylor series ---- */

/* For |x| <= pi / 4: the sine if is_odd, else the cosine. */
static double series(double x, bool is_odd)
{
    /* 1 / n!, from n = 2 on. The divisors are exact. */
    /* clang-format off */
    static const double factors[] = {
        1 / 2., 1 / 6., 1 / 24., 1 / 120., 1 / 720., 1 / 5040., 1 / 40320.,
        1 / 362880., 1 / 3628800., 1 / 39916800., 1 / 479001600.,
        1 / 6227020800., 1 / 87178291200., 1 / 1307674368000.,
        1 / 20922789888000., 1 / 355687428096000.};
    /* clang-format on */
    double first = is_odd ? x : 1, square = x * x, sum = 0;

    for (size_t i = sizeof factors / sizeof *factors; i > 0; i -= 2) {
        sum = factors[i - 2 + is_odd] - square * sum;
    }
    return first - first * square * sum;
}

/* The absolute value of the sine of x, for |x| <= pi. */
static double sine(double x)
{
    x = fabs(x);
    if (x <= M_PI_4) {
        return series(x, true);
    }
    return x <= 3 * M_PI_4 ? series(M_PI_2 - x + HALF_PI_REST, false)
                           : series(M_PI - x + 2 * HALF_PI_REST, true);
}

/* For |x| <= pi / 2. */
static double cosine(double x)
{
    x = fabs(x);
    return x <= M_PI_4 ? series(x, false)
                       : series(M_PI_2 - x + HALF_PI_REST, true);
}

/* For 0 <= x <= 0.5. */
static double small_arc_sine(double x)
{
    double term = x, rest = 0;

    for (unsigned n = 1; term > x * 0x1p-56; n += 2) {
        term *= x * x * (n * n) / ((n + 1) * (n + 2));
        rest += term;
    }
    return x + rest;
}

/* The arc sine of x >= 0. An x above 1 is treated as 1. */
static double arc_sine(double x)
{
    if (x <= 0.5) {
        return small_arc_sine(x);
    }
    return x < 1
               ? M_PI_2 - (2 * small_arc_sine(sqrt((1 - x) / 2)) - HALF_PI_REST)
               : M_PI_2;
}

/* ---- the grid ---- */

/* Move bit i to bit 2 * i. */
static uint64_t spread(uint64_t bits)
{
    bits = (bits | bits << 16) & UINT64_C(0x0000ffff0000ffff);
    bits = (bits | bits << 8) & UINT64_C(0x00ff00ff00ff00ff);
    bits = (bits | bits << 4) & UINT64_C(0x0f0f0f0f0f0f0f0f);
    bits = (bits | bits << 2) & UINT64_C(0x3333333333333333);
    return (bits | bits << 1) & UINT64_C(0x5555555555555555);
}

/* Move bit 2 * i to bit i, and drop the others. */
static uint32_t gather(uint64_t bits)
{
    bits &= UINT64_C(0x5555555555555555);
    bits = (bits | bits >> 1) & UINT64_C(0x3333333333333333);
    bits = (bits | bits >> 2) & UINT64_C(0x0f0f0f0f0f0f0f0f);
    bits = (bits | bits >> 4) & UINT64_C(0x00ff00ff00ff00ff);
    bits = (bits | bits >> 8) & UINT64_C(0x0000ffff0000ffff);
    return (uint32_t)(bits | bits >> 16);
}

static uint64_t interleave(int64_t column, int64_t row)
{
    return spread((uint64_t)column) << 1 | spread((uint64_t)row);
}

/* Map `degrees` from the axis -max..max to the axis 0..2^bits, on which a grid
 * cell has the width 1. */
static double scale(double degrees, double max, unsigned bits)
{
    return (degrees + max) / (2 * max) * (double)(1 << bits);
}

/* The index of the cell that contains `degrees`, as in `scale`. Beyond the
 * axis, it is the first or the last cell. */
static int64_t cell_of(double degrees, double max, unsigned bits)
{
    double at = scale(degrees, max, bits);
    int64_t last = (1 << bits) - 1;

    return at <= 0 ? 0 : at < (double)last ? (int64_t)at : last;
}

static double center_of(uint32_t cell, double max)
{
    const double n_cells = 1 << GRID_BITS;
    double low = -max + cell / n_cells * (2 * max);
    double high = -max + (cell + 1.0) / n_cells * (2 * max);
    double center = (low + high) / 2;

    return center < max ? center : max;
}

bool globe_is_valid(struct globe_point p)
{
    return fabs(p.longitude) <= LONGITUDE_MAX &&
           fabs(p.latitude) <= LATITUDE_MAX;
}

uint64_t globe_score(struct globe_point p)
{
    return interleave(cell_of(p.longitude, LONGITUDE_MAX, GRID_BITS),
                      cell_of(p.latitude, LATITUDE_MAX, GRID_BITS));
}

struct globe_point globe_point_of(double score)
{
    uint64_t bits = score > 0 && score < 0x1p64 ? (uint64_t)score : 0;

    return (struct globe_point){center_of(gather(bits >> 1), LONGITUDE_MAX),
                                center_of(gather(bits), LATITUDE_MAX)};
}

void globe_geohash(struct globe_point p, char out[GLOBE_GEOHASH_SIZE])
{
    static const char digits[] = "0123456789bcdefghjkmnpqrstuvwxyz";
    uint64_t bits = interleave(cell_of(p.longitude, LONGITUDE_MAX, GRID_BITS),
                               cell_of(p.latitude, 90, GRID_BITS));

    for (unsigned i = 0; i + 1 < GLOBE_GEOHASH_SIZE; i++) {
        out[i] = digits[bits >> (2 * GRID_BITS - 5 * (i + 1)) & 31];
    }
    out[GLOBE_GEOHASH_SIZE - 1] = digits[0];
}

/* ---- distances ---- */

static double meridian_distance_m(struct globe_point a, struct globe_point b)
{
    return EARTH_RADIUS_M * fabs(b.latitude * DEGREE - a.latitude * DEGREE);
}

/* By the haversine formula. */
double globe_distance_m(struct globe_point a, struct globe_point b)
{
    double from = a.latitude * DEGREE, to = b.latitude * DEGREE;
    double east = sine((b.longitude * DEGREE - a.longitude * DEGREE) / 2);
    double north = sine((to - from) / 2);

    if (east == 0) {
        return meridian_distance_m(a, b);
    }
    return 2 * EARTH_RADIUS_M *
           arc_sine(
               sqrt(north * north + cosine(from) * cosine(to) * east * east));
}

/* The width of a box is measured at the latitude of the point. */
bool globe_contains(const struct globe_shape *shape, struct globe_point p,
                    double *distance_m)
{
    struct globe_point on_center_meridian = {shape->center.longitude,
                                             p.latitude};

    if (shape->is_box &&
        (meridian_distance_m(p, shape->center) > shape->half_height_m ||
         globe_distance_m(p, on_center_meridian) > shape->half_width_m)) {
        return false;
    }
    *distance_m = globe_distance_m(shape->center, p);
    return shape->is_box || *distance_m <= shape->half_width_m;
}

/* ---- searches ---- */

/* How many degrees a shape extends from its center, at most. */
static struct globe_point find_reach(const struct globe_shape *shape)
{
    const double rounding = 1e-9;
    double north = shape->half_height_m / EARTH_RADIUS_M;
    double east = shape->half_width_m / EARTH_RADIUS_M;
    double top = fabs(shape->center.latitude) * DEGREE + north;

    if (top >= M_PI_2 || east >= M_PI) {
        east = M_PI;
    } else if (shape->is_box) {
        east = 2 * arc_sine(sine(east / 2) / cosine(top));
    } else {
        east /= cosine(top);
    }
    return (struct globe_point){east / DEGREE + rounding,
                                north / DEGREE + rounding};
}

/* Choose a coarser grid of 2^bits by 2^bits cells that are about as large as
 * the shape, and return `bits`. Redis makes the same choice, so unsorted
 * results mostly have the same order as in Redis. */
static unsigned estimate_bits(const struct globe_shape *shape)
{
    double w = shape->half_width_m, h = shape->half_height_m;
    double radius_m = shape->is_box ? sqrt(w * w + h * h) : w;
    double latitude = fabs(shape->center.latitude);
    int bits = -1 - (latitude > 66) - (latitude > 80);

    for (; radius_m < HALF_EQUATOR_M && bits < GRID_BITS; bits++) {
        radius_m *= 2;
    }
    return bits > 1 ? (unsigned)bits : 1;
}

/* A cell, and how far a shape extends from it in each direction, in cells. */
struct block {
    int64_t column, row;
    /* Positive if the shape extends beyond the cell on that side. */
    double west, east;
    int64_t south, north;
};

static struct block find_block(struct globe_point center,
                               struct globe_point reach, unsigned bits)
{
    double x = center.longitude, y = center.latitude;
    struct block b = {.column = cell_of(x, LONGITUDE_MAX, bits),
                      .row = cell_of(y, LATITUDE_MAX, bits)};

    b.west = (double)b.column - scale(x - reach.longitude, LONGITUDE_MAX, bits);
    b.east = scale(x + reach.longitude, LONGITUDE_MAX, bits) -
             (double)(b.column + 1);
    b.south = b.row - cell_of(y - reach.latitude, LATITUDE_MAX, bits);
    b.north = cell_of(y + reach.latitude, LATITUDE_MAX, bits) - b.row;
    return b;
}

unsigned globe_cover(const struct globe_shape *shape,
                     struct globe_range ranges[GLOBE_RANGES_MAX])
{
    static const struct {
        int east, north;
    } steps[GLOBE_RANGES_MAX] = {{0, 0}, {0, 1},  {0, -1}, {1, 0},  {-1, 0},
                                 {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
    struct globe_point reach = find_reach(shape);
    unsigned bits = estimate_bits(shape), n = 0;
    struct block b = find_block(shape->center, reach, bits);
    bool has_east, has_west;

    /* Use larger cells until the center cell and its eight neighbors cover the
     * shape. With bits == 1, they cover the whole grid. */
    while (bits > 1 &&
           (b.west > 1 || b.east > 1 || b.south > 1 || b.north > 1)) {
        b = find_block(shape->center, reach, --bits);
    }
    has_east = b.east > 0;
    /* With only two columns, the western neighbor is also the eastern one, and
     * must not be searched twice. */
    has_west = b.west > 0 && !(bits == 1 && has_east);
    for (unsigned i = 0; i < GLOBE_RANGES_MAX; i++) {
        int east = steps[i].east, north = steps[i].north;
        int64_t n_columns = 1 << bits;
        unsigned shift = 2 * (GRID_BITS - bits);

        if ((east == 0 || (east > 0 ? has_east : has_west)) &&
            north <= b.north && -north <= b.south) {
            uint64_t cell = interleave(
                (b.column + east + n_columns) % n_columns, b.row + north);
            ranges[n++] =
                (struct globe_range){cell << shift, (cell + 1) << shift};
        }
    }
    return n;
}
