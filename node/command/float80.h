/* The numbers of INCRBYFLOAT, computed with integers.
 *
 * Every node computes the result of a log entry, so all must get the same
 * digits on any processor and with any C library. They are the digits of Redis
 * on x86-64: numbers have the 64-bit significand and the range of the x87
 * format, and each step rounds to the nearest, a tie to even (IEEE 754).
 *
 * Subnormal numbers keep all 64 bits, unlike in the x87 format. This changes no
 * printed result, because they differ only more than 4,900 decimal places after
 * the last printed one.
 *
 * Results must never change, because log entries are replayed. No function
 * keeps state or allocates memory, and the longest numbers take about a
 * millisecond. */
#ifndef NODE_COMMAND_FLOAT80_H
#define NODE_COMMAND_FLOAT80_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

/* Every parsed or formatted number is shorter than this. */
enum { FLOAT80_TEXT_MAX = 5 * 1024 };

/* The value is significand * 2^exponent. Zero has 0 in all fields. */
struct float80 {
    uint64_t significand; /* 0, or its highest bit is set */
    int32_t exponent;
    bool negative, infinite;
};

/* Parse a decimal or hexadecimal number of C, "inf" or "infinity". False for
 * any other text, such as spaces or "nan", and for a number that would be
 * rounded to infinity or to zero. */
bool float80_parse(struct bytes text, struct float80 *out);
/* False if the sum is not finite. */
bool float80_add(struct float80 a, struct float80 b, struct float80 *sum);
/* Write a finite number rounded to 17 decimal places, without exponent,
 * trailing zeros or NUL. Zero has no sign. Returns the size. */
size_t float80_format(struct float80 v, char text[FLOAT80_TEXT_MAX]);

#endif
