#include "util/value.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SECOND UINT64_C(1000000)

/* The longest text that is parsed, and the longest that an error message
 * quotes. */
enum { QUANTITY_MAX = 127, SHOWN_MAX = 64 };

/* A unit with its names. Tables of units begin with the largest unit.
 * value_print uses the first name. */
struct unit {
    const char *names;
    uint64_t factor; /* bytes or microseconds */
};

static const struct unit no_units[] = {{NULL, 0}};
static const struct unit sizes[] = {{"t|tb|ti|tib", UINT64_C(1) << 40},
                                    {"g|gb|gi|gib", 1 << 30},
                                    {"m|mb|mi|mib", 1 << 20},
                                    {"k|kb|ki|kib", 1 << 10},
                                    {"b|byte|bytes", 1},
                                    {NULL, 0}};
static const struct unit times[] = {{"w|week|weeks", 604800 * SECOND},
                                    {"d|day|days", 86400 * SECOND},
                                    {"h|hr|hour|hours", 3600 * SECOND},
                                    {"m|min|minute|minutes", 60 * SECOND},
                                    {"s|sec|second|seconds", SECOND},
                                    {"ms", 1000},
                                    {"us", 1},
                                    {NULL, 0}};

static const struct kind {
    const struct unit *units;
    /* The unit of a number that is typed without one, and the unit of the
     * result, in bytes or microseconds. */
    uint64_t bare, result;
    const char *noun, *hint;
} kinds[] = {
    [VALUE_NUMBER] = {no_units, 1, 1, "a number", ""},
    [VALUE_SIZE] = {sizes, 1, 1, "a size", "; units: KiB, MiB, GiB"},
    [VALUE_RATE] = {sizes, 1, 1, "a rate", "; units: KiB/s, MiB/s, GiB/s"},
    [VALUE_US] = {times, 1, 1, "a time", " in whole us; units: us, ms, s, m"},
    [VALUE_MS] = {times, 1000, 1000, "a time",
                  " in whole ms; units: ms, s, m, h, d"},
    [VALUE_S] = {times, SECOND, SECOND, "a time",
                 " in whole s; units: s, m, h, d"},
    [VALUE_TIME] = {times, SECOND, 1000, "a time", "; units: ms, s, m, h, d"},
};

struct bytes value_trim(struct bytes text)
{
    while (text.size > 0 && isspace(text.data[0])) {
        text.data++;
        text.size--;
    }
    while (text.size > 0 && isspace(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

bool value_next(struct bytes *rest, char separator, struct bytes *item)
{
    const uint8_t *end;
    size_t size;

    *item = *rest = value_trim(*rest);
    if (rest->size == 0) {
        return false;
    }
    end = memchr(rest->data, separator, rest->size);
    size = end != NULL ? (size_t)(end - rest->data) : rest->size;
    *item = value_trim((struct bytes){rest->data, size});
    size += end != NULL;
    rest->data += size;
    rest->size -= size;
    return true;
}

/* The position of text in "a|b|c", or -1. */
static int find(struct bytes text, const char *words, struct bytes *word)
{
    struct bytes rest = bytes_of(words);

    for (int i = 0; value_next(&rest, '|', word); i++) {
        if (word->size == text.size &&
            strncasecmp((const char *)word->data, (const char *)text.data,
                        text.size) == 0) {
            return i;
        }
    }
    return -1;
}

int value_choose(struct bytes text, const char *choices, struct bytes *word,
                 struct err_info *info)
{
    struct bytes found, wanted = value_trim(text);
    char shown[SHOWN_MAX];
    int i = find(wanted, choices, &found);

    if (i < 0 && find(wanted, "true|on|1", &found) >= 0) {
        i = find(bytes_of("yes"), choices, &found);
    } else if (i < 0 && find(wanted, "false|off|0", &found) >= 0) {
        i = find(bytes_of("no"), choices, &found);
    }
    if (i < 0) {
        return err_set(info, ERR_INVALID, "\"%s\" is not one of %s",
                       err_escape(shown, sizeof shown, text.data, text.size),
                       choices);
    }
    if (word != NULL) {
        *word = found;
    }
    return i;
}

/* Read the name of a unit at *at, advance *at, and return the factor of the
 * unit; 0 if the unit is unknown. */
static uint64_t take_unit(const char **at, const struct unit *units)
{
    struct bytes name, word;

    *at += strspn(*at, " ");
    name = (struct bytes){(const uint8_t *)*at, 0};
    while (isalpha(name.data[name.size])) {
        name.size++;
    }
    *at += name.size;
    *at += strspn(*at, " ");
    while (units->names != NULL && find(name, units->names, &word) < 0) {
        units++;
    }
    return units->factor;
}

/* Multiply the decimal number from text to end by a factor, in integers. Clear
 * *exact if a fraction is dropped. Returns false on overflow. */
static bool multiply(const char *text, const char *end, uint64_t factor,
                     uint64_t *out, bool *exact)
{
    uint64_t whole = 0, part = 0;

    for (; text < end && *text != '.'; text++) {
        if (__builtin_mul_overflow(whole, 10, &whole) ||
            __builtin_add_overflow(whole, *text - '0', &whole)) {
            return false;
        }
    }
    while (--end > text) {
        part += (uint64_t)(*end - '0') * factor;
        *exact = *exact && part % 10 == 0;
        part /= 10;
    }
    return !__builtin_mul_overflow(whole, factor, out) &&
           !__builtin_add_overflow(*out, part, out);
}

/* Read one number with its unit, such as "30m" in "1h30m", and convert it to
 * bytes or microseconds. *factor is the unit of the previous term, or 0 for the
 * first term; each further term must have a smaller unit. */
static bool take_term(const char **at, enum value_kind kind, uint64_t *factor,
                      uint64_t *out, bool *exact)
{
    static const char digits[] = "0123456789";
    const char *number = *at, *end = number + strspn(number, digits);
    uint64_t before = *factor;
    char *real_end;
    double real = strtod(number, &real_end);

    end += *end == '.' ? 1 + strspn(end + 1, digits) : 0;
    if (end == number || real_end < end) {
        return false;
    }
    /* A VALUE_TIME may have any form that strtod accepts, such as 1e-2, because
     * scripts compute such times. */
    *at = kind == VALUE_TIME ? real_end : end;
    *factor = **at == '\0' && before == 0 ? kinds[kind].bare
                                          : take_unit(at, kinds[kind].units);
    if (*factor == 0 || (before != 0 && *factor >= before)) {
        return false;
    }
    if (kind == VALUE_TIME && real_end > end) {
        real = real * (double)*factor + 0.5;
        *out = real < 1e19 ? (uint64_t)real : UINT64_MAX;
        return true;
    }
    return multiply(number, end, *factor, out, exact);
}

static bool parse(struct bytes text, enum value_kind kind, uint64_t *out)
{
    const struct kind *k = &kinds[kind];
    char copy[QUANTITY_MAX + 1] = "";
    const char *at = copy;
    uint64_t sum = 0, factor = 0, term;
    bool exact = true;

    if (text.size == 0 || text.size > QUANTITY_MAX ||
        memchr(text.data, 0, text.size) != NULL) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    if (kind == VALUE_RATE && text.size > 2 &&
        strcasecmp(copy + text.size - 2, "/s") == 0) {
        copy[text.size - 2] = '\0';
    }
    at += *at == '+';
    do {
        if (!take_term(&at, kind, &factor, &term, &exact) ||
            __builtin_add_overflow(sum, term, &sum)) {
            return false;
        }
    } while (*at != '\0' && k->units == times);
    *out = sum / k->result;
    if (*at != '\0' || kind == VALUE_TIME) {
        /* Rounded down to 0, a time would mean none, or the default. */
        return *at == '\0' && (*out > 0 || (sum == 0 && exact));
    }
    /* In many countries, 10.000 is ten thousand. */
    if (k->units != times && at - copy > 4 && strcmp(at - 4, ".000") == 0) {
        return false;
    }
    /* Accept an inexact value only if it is a size with a unit, such as the 1.4
     * MiB that the programs print. Refuse a size that would be rounded down to
     * 0, because 0 would disable its limit. */
    return (exact && sum % k->result == 0) ||
           (k->units == sizes && factor > 1 && sum > 0);
}

int value_parse(struct bytes text, enum value_kind kind, uint64_t min,
                uint64_t max, uint64_t *out, struct err_info *info)
{
    char shown[SHOWN_MAX], low[VALUE_TEXT_MAX], high[VALUE_TEXT_MAX];
    uint64_t v;

    if (parse(value_trim(text), kind, &v) && v >= min && v <= max) {
        *out = v;
        return 0;
    }
    return err_set(info, ERR_INVALID, "\"%s\" is not %s from %s to %s%s",
                   err_escape(shown, sizeof shown, text.data, text.size),
                   kinds[kind].noun, value_print(low, kind, min),
                   value_print(high, kind, max), kinds[kind].hint);
}

char *value_print(char out[VALUE_TEXT_MAX], enum value_kind kind, uint64_t v)
{
    const struct kind *k = &kinds[kind];
    const char *name = "";

    for (const struct unit *u = k->units; v > 0 && u->factor >= k->result;
         u++) {
        if (v % (u->factor / k->result) == 0) {
            v /= u->factor / k->result;
            name = u->names;
            break;
        }
    }
    snprintf(out, VALUE_TEXT_MAX, "%" PRIu64 "%.*s", v, (int)strcspn(name, "|"),
             name);
    return out;
}

size_t value_bom_size(const void *text, size_t size)
{
    enum { SIZE = sizeof VALUE_BOM - 1 };

    return size >= SIZE && memcmp(text, VALUE_BOM, SIZE) == 0 ? SIZE : 0;
}
