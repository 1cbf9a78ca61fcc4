/* Positions on the earth as Redis has them: a sphere, and a grid of 2^26 by
 * 2^26 cells. The score of a position interleaves the bits of its column and
 * row, so a square of cells is a range of scores.
 *
 * All nodes must compute exactly the same results. The sine and arc sine of the
 * C library differ between versions and processors, so this module uses only
 * operations whose results IEEE 754 defines. The functions keep no state. */
#ifndef NODE_COMMAND_GLOBE_H
#define NODE_COMMAND_GLOBE_H

#include <stdbool.h>
#include <stdint.h>

enum { GLOBE_RANGES_MAX = 9, GLOBE_GEOHASH_SIZE = 11 };

struct globe_point {
    double longitude, latitude; /* degrees */
};

/* A box or a circle. For a circle, half_width_m and half_height_m are both the
 * radius. Sizes may be infinite. */
struct globe_shape {
    struct globe_point center;
    bool is_box;
    double half_width_m, half_height_m;
};

struct globe_range {
    uint64_t first, end; /* scores; `end` is excluded */
};

/* Whether a point is on the grid, which ends at about 85 degrees north and
 * south. The other functions accept only valid points. */
bool globe_is_valid(struct globe_point p);
uint64_t globe_score(struct globe_point p);
/* The center of the grid cell that a score stands for. Any score gives a valid
 * point. */
struct globe_point globe_point_of(double score);
/* Write the standard geohash of a point, without a NUL. Its last character is
 * always '0'. */
void globe_geohash(struct globe_point p, char out[GLOBE_GEOHASH_SIZE]);

double globe_distance_m(struct globe_point a, struct globe_point b);
/* Whether the shape contains p. If so, *distance_m is the distance of p from
 * the shape's center. */
bool globe_contains(const struct globe_shape *shape, struct globe_point p,
                    double *distance_m);
/* Find disjoint ranges of scores that together contain all points of a shape,
 * and usually more. Returns the number of ranges. */
unsigned globe_cover(const struct globe_shape *shape,
                     struct globe_range ranges[GLOBE_RANGES_MAX]);

#endif
