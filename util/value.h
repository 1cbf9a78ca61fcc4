/*
 * Parses values as people type them in options, variables and CONFIG SET:
 * numbers, sizes, times, choices and lists. docs/CONFIGURATION.md lists the
 * forms. Letter case and surrounding spaces never matter.
 *
 * An error message begins with the quoted text, so that the caller can put the
 * name of the option before it.
 */
#ifndef UTIL_VALUE_H
#define UTIL_VALUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"
#include "util/err.h"

/* The kind of a value. It gives the unit of the result, which is also assumed
 * for a number that is typed without a unit. */
enum value_kind {
    VALUE_NUMBER,
    VALUE_SIZE, /* bytes, rounded down */
    VALUE_RATE, /* bytes per second; the text may end in "/s" */
    /* The next three are times in microseconds, milliseconds and seconds. A
     * time that is not a whole number of that unit is an error. */
    VALUE_US,
    VALUE_MS,
    VALUE_S,
    /* Milliseconds, rounded down; a number without a unit is in seconds. */
    VALUE_TIME
};

#define VALUE_TIME_MAX (UINT64_C(36500) * 86400000) /* 100 years */

/* Parse a quantity in min..max. Errors: ERR_INVALID. */
int value_parse(struct bytes text, enum value_kind kind, uint64_t min,
                uint64_t max, uint64_t *out, struct err_info *info);

/* Print v in a short form that value_parse accepts; returns out. */
enum { VALUE_TEXT_MAX = 32 };
char *value_print(char out[VALUE_TEXT_MAX], enum value_kind kind, uint64_t v);

/* Find the text among the choices, such as "a|b|c", and return its index.
 * Unless word is NULL, *word is set to the matching part of `choices`. The
 * choice "yes" also matches true, on and 1, and "no" matches false, off and 0.
 * Errors: ERR_INVALID. */
int value_choose(struct bytes text, const char *choices, struct bytes *word,
                 struct err_info *info);

struct bytes value_trim(struct bytes text);

/* Move the text before the first separator from *rest to *item, trimmed.
 * Returns false if only spaces are left, so a list may end with a separator. */
bool value_next(struct bytes *rest, char separator, struct bytes *item);

/* The size of the UTF-8 byte order mark at the start of a text, or 0. */
#define VALUE_BOM "\xef\xbb\xbf"
size_t value_bom_size(const void *text, size_t size);

#endif
