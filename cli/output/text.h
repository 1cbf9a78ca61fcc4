/* Text forms of bytes (UTF-8, TSV escapes, base64) and of numbers. Pure. */
#ifndef CLI_OUTPUT_TEXT_H
#define CLI_OUTPUT_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* Length (1..4) of the UTF-8 sequence at data; 0 if it is not well-formed
 * (Unicode 15, table 3-7). */
size_t text_utf8_size(const void *data, size_t size);
bool text_is_utf8(const void *data, size_t size);

/* Whether the text begins with U+0080 to U+009F, which control a terminal. */
static inline bool text_begins_c1(const char *data, size_t size)
{
    return size >= 2 && (uint8_t)data[0] == 0xc2 &&
           ((uint8_t)data[1] & 0xe0) == 0x80;
}

/* Decode \t \n \r \\ \xNN in place; *size shrinks.
 * Errors: ERR_INVALID, with the offset of the invalid escape. */
int text_unescape(char *data, size_t *size, size_t *bad_offset);

/* Escape control characters (C0, DEL, C1), backslashes and bytes that are not
 * UTF-8. text_unescape is the inverse. */
void text_print_escaped(FILE *out, const void *data, size_t size);
/* The same as a string (caller frees). NULL: out of memory. */
char *text_escape(const void *data, size_t size);

/* Base64 with padding (RFC 4648, section 4). */
void text_print_base64(FILE *out, const void *data, size_t size);
/* Decode in place; *size shrinks. Errors: ERR_INVALID, also for unused bits
 * that are not zero. */
int text_decode_base64(char *data, size_t *size);

enum { TEXT_NUMBER_MAX = 32 };

/* "12,345"; "1.4 MiB"; "0.8 s" or "2m 05s". out has TEXT_NUMBER_MAX bytes. */
char *text_count(char *out, uint64_t n);
char *text_bytes(char *out, uint64_t n);
char *text_duration(char *out, int64_t ms);

/* Parse a decimal integer in min..max. Errors: ERR_INVALID, ERR_RANGE. */
int text_parse_count(const char *text, uint64_t min, uint64_t max,
                     uint64_t *out);

#endif
