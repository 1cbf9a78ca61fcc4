/* Parses values as people type them in options, variables and CONFIG SET:
 * numbers, sizes, times, choices and lists. docs/CONFIGURATION.md lists the
 * forms. Letter case and surrounding spaces never matter. Pure.
 *
 * A message begins with the quoted text, so that the caller can put the name of
 * the option before it. */
#ifndef UTIL_VALUE_H
#define UTIL_VALUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"
#include "util/err.h"

/* The unit of the result, and of a number without a unit. */
enum value_kind {
    VALUE_NUMBER,
    VALUE_SIZE, /* bytes, rounded down */
    VALUE_RATE, /* the same; "/s" may follow */
    VALUE_US,   /* these three convert exactly, or fail */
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

/* Find the text among the words of "a|b|c", and return its position. word (may
 * be NULL) is set to it within choices. "yes" also stands for true, on and 1,
 * and "no" for their opposites. Errors: ERR_INVALID. */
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
