/* Glob matching. Only the last `*` is ever extended, because it can match
 * everything that an earlier one could. This makes the time quadratic instead
 * of exponential. */
#include "node/command/glob.h"

#include <stddef.h>

#include "util/ascii.h"

static int fold(int c, bool ignore_case)
{
    return ignore_case ? ascii_lower(c) : c;
}

/* Match one byte with the bracket whose first byte after `[` is at *at. Sets
 * *at to the position after the bracket. */
static bool glob_class(struct bytes pattern, size_t *at, int c,
                       bool ignore_case)
{
    size_t i = *at;
    bool negated = i < pattern.size && pattern.data[i] == '^';
    bool found = false;

    c = fold(c, ignore_case);
    i += negated;
    for (; i < pattern.size && pattern.data[i] != ']'; i++) {
        int low;
        int high;
        if (pattern.data[i] == '\\' && i + 1 < pattern.size) {
            i++;
            found |= fold(pattern.data[i], ignore_case) == c;
            continue;
        }
        low = fold(pattern.data[i], ignore_case);
        high = low;
        if (i + 2 < pattern.size && pattern.data[i + 1] == '-') {
            i += 2;
            high = fold(pattern.data[i], ignore_case);
        }
        found |= low <= high ? c >= low && c <= high : c >= high && c <= low;
    }
    *at = i < pattern.size ? i + 1 : i;
    return found != negated;
}

/* Match one byte with the element at *at, which is not a `*`. Advances *at. */
static bool glob_one(struct bytes pattern, size_t *at, int c, bool ignore_case)
{
    int p = pattern.data[(*at)++];

    if (p == '?') {
        return true;
    }
    if (p == '[') {
        return glob_class(pattern, at, c, ignore_case);
    }
    if (p == '\\' && *at < pattern.size) {
        p = pattern.data[(*at)++];
    }
    return fold(p, ignore_case) == fold(c, ignore_case);
}

bool glob_match(struct bytes pattern, struct bytes text, bool ignore_case,
                uint64_t *steps)
{
    size_t p = 0;
    size_t t = 0;
    size_t star = SIZE_MAX; /* after the last star */
    size_t taken = 0;       /* the end of the text that this star matches */
    uint64_t n = 0;
    bool matches = true;

    while (t < text.size) {
        size_t before = p;
        if (n > GLOB_STEPS_MAX) {
            n += GLOB_GAVE_UP;
            matches = false;
            break;
        }
        if (p < pattern.size && pattern.data[p] == '*') {
            star = ++p;
            taken = t;
            n++;
            continue;
        }
        if (p < pattern.size &&
            glob_one(pattern, &p, text.data[t], ignore_case)) {
            n += p - before;
            t++;
            continue;
        }
        n += p - before + 1;
        if (star == SIZE_MAX || star == pattern.size) {
            matches = star != SIZE_MAX;
            p = pattern.size;
            break;
        }
        p = star;
        t = ++taken;
    }
    while (p < pattern.size && pattern.data[p] == '*') {
        p++;
        n++;
    }
    if (steps != NULL) {
        *steps += n;
    }
    return matches && p == pattern.size;
}

struct bytes glob_prefix(struct bytes pattern)
{
    size_t n = 0;

    while (n < pattern.size && pattern.data[n] != '*' &&
           pattern.data[n] != '?' && pattern.data[n] != '[' &&
           pattern.data[n] != '\\') {
        n++;
    }
    return (struct bytes){pattern.data, n};
}
