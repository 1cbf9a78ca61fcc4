/* Letters and numbers in ASCII text. All arguments are borrowed, and no result
 * depends on the locale. Thread: any. */
#ifndef UTIL_ASCII_H
#define UTIL_ASCII_H

#include "util/byte.h"

static inline int ascii_lower(int c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

/* Parse one or more decimal digits. False, with *out unchanged, for any other
 * text and for a number above UINT64_MAX. */
bool ascii_parse_digits(struct bytes text, uint64_t *out);

/* The value of the n hexadecimal digits at `text`, for n up to 7. Returns -1 at
 * the first other character, so it does not read beyond a NUL. */
int ascii_parse_hex(const void *text, size_t n);

#endif
