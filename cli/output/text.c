/* Text forms; see text.h. */
#include "cli/output/text.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/evp.h>

#include "util/ascii.h"
#include "util/err.h"

size_t text_utf8_size(const void *data, size_t size)
{
    const uint8_t *p = data;
    uint8_t low = 0x80;
    uint8_t high = 0xbf;
    size_t n;
    if (size == 0 || p[0] < 0x80) {
        return size == 0 ? 0 : 1;
    }
    if (p[0] >= 0xc2 && p[0] <= 0xdf) {
        n = 2;
    } else if (p[0] >= 0xe0 && p[0] <= 0xef) {
        n = 3;
        low = p[0] == 0xe0 ? 0xa0 : low;
        high = p[0] == 0xed ? 0x9f : high;
    } else if (p[0] >= 0xf0 && p[0] <= 0xf4) {
        n = 4;
        low = p[0] == 0xf0 ? 0x90 : low;
        high = p[0] == 0xf4 ? 0x8f : high;
    } else {
        return 0;
    }
    /* Only the first continuation byte has a narrower range. */
    if (size < n || p[1] < low || p[1] > high) {
        return 0;
    }
    for (size_t i = 2; i < n; i++) {
        if ((p[i] & 0xc0) != 0x80) {
            return 0;
        }
    }
    return n;
}

bool text_is_utf8(const void *data, size_t size)
{
    const uint8_t *p = data;
    while (size > 0) {
        uint64_t eight;
        /* Most data is ASCII: check eight bytes at a time. */
        while (size >= sizeof(eight)) {
            memcpy(&eight, p, sizeof(eight));
            if ((eight & 0x8080808080808080u) != 0) {
                break;
            }
            p += sizeof(eight);
            size -= sizeof(eight);
        }
        size_t n = size > 0 && *p < 0x80 ? 1 : text_utf8_size(p, size);
        if (size > 0 && n == 0) {
            return false;
        }
        p += n;
        size -= n;
    }
    return true;
}

/* The bytes that are escaped by a name instead of \xNN. */
static const char escaped_bytes[] = "\t\n\r\\";
static const char escape_names[] = "tnr\\";
enum { N_ESCAPES = sizeof(escape_names) - 1 };

/* Decode the escape at data, which begins with the backslash. Returns its
 * length; 0 if it is invalid. */
static size_t unescape_one(const char *data, size_t size, char *out)
{
    int byte = size >= 4 && data[1] == 'x' ? ascii_parse_hex(data + 2, 2) : -1;
    const char *name =
        size >= 2 ? memchr(escape_names, data[1], N_ESCAPES) : NULL;
    if (name != NULL) {
        *out = escaped_bytes[name - escape_names];
        return 2;
    }
    *out = (char)byte;
    return byte >= 0 ? 4 : 0;
}

int text_unescape(char *data, size_t *size, size_t *bad_offset)
{
    size_t from = 0;
    size_t to = 0;
    while (from < *size) {
        const char *next = memchr(data + from, '\\', *size - from);
        size_t plain =
            next == NULL ? *size - from : (size_t)(next - (data + from));
        memmove(data + to, data + from, plain);
        from += plain;
        to += plain;
        if (next != NULL) {
            char c = 0;
            size_t n = unescape_one(data + from, *size - from, &c);
            if (n == 0) {
                *bad_offset = from;
                return ERR_INVALID;
            }
            data[to++] = c;
            from += n;
        }
    }
    *size = to;
    return 0;
}

void text_print_escaped(FILE *out, const void *data, size_t size)
{
    const uint8_t *p = data;
    while (size > 0) {
        size_t n = 0; /* first a run of plain ASCII, else one character */
        while (n < size && p[n] >= 0x20 && p[n] < 0x7f && p[n] != '\\') {
            n++;
        }
        n = n > 0 ? n : text_utf8_size(p, size);
        bool c1 = n == 2 && p[0] == 0xc2 && p[1] < 0xa0;
        if (n == 0 || c1 || p[0] < 0x20 || p[0] == 0x7f || p[0] == '\\') {
            const char *named = memchr(escaped_bytes, p[0], N_ESCAPES);
            if (named != NULL) {
                fprintf(out, "\\%c", escape_names[named - escaped_bytes]);
            } else {
                fprintf(out, "\\x%02x", p[0]);
            }
            n = 1;
            if (c1) {
                fprintf(out, "\\x%02x", p[1]);
                n = 2;
            }
        } else {
            (void)fwrite(p, 1, n, out);
        }
        p += n;
        size -= n;
    }
}

char *text_escape(const void *data, size_t size)
{
    char *text = NULL;
    size_t text_size;
    FILE *out = open_memstream(&text, &text_size);
    if (out == NULL) {
        return NULL;
    }
    text_print_escaped(out, data, size);
    return fclose(out) == 0 ? text : NULL;
}

/* Base64 is converted in pieces of this size, to need no allocation. */
enum { PIECE_BYTES = 3 * 256, PIECE_DIGITS = 4 * 256 };

void text_print_base64(FILE *out, const void *data, size_t size)
{
    uint8_t digits[PIECE_DIGITS + 1];
    for (size_t at = 0; at < size; at += PIECE_BYTES) {
        int n = size - at < PIECE_BYTES ? (int)(size - at) : PIECE_BYTES;
        n = EVP_EncodeBlock(digits, (const uint8_t *)data + at, n);
        (void)fwrite(digits, 1, (size_t)n, out);
    }
}

int text_decode_base64(char *data, size_t *size)
{
    uint8_t bytes[PIECE_BYTES], digits[PIECE_DIGITS + 1];
    size_t to = 0;
    for (size_t at = 0; at < *size; at += PIECE_DIGITS) {
        bool is_last = *size - at <= PIECE_DIGITS;
        int n_digits = is_last ? (int)(*size - at) : PIECE_DIGITS;
        int n = EVP_DecodeBlock(bytes, (const uint8_t *)data + at, n_digits);
        if (n > 0 && is_last) {
            n -= (data[*size - 1] == '=') + (data[*size - 2] == '=');
        }
        /* OpenSSL also takes spaces, stray bits, and '=' in any place. */
        if (n <= 0 || EVP_EncodeBlock(digits, bytes, n) != n_digits ||
            memcmp(digits, data + at, (size_t)n_digits) != 0) {
            return ERR_INVALID;
        }
        memcpy(data + to, bytes, (size_t)n);
        to += (size_t)n;
    }
    *size = to;
    return 0;
}

char *text_count(char *out, uint64_t n)
{
    char digits[24];
    int length = snprintf(digits, sizeof(digits), "%" PRIu64, n);
    size_t to = 0;
    for (int i = 0; i < length; i++) {
        if (i > 0 && (length - i) % 3 == 0) {
            out[to++] = ',';
        }
        out[to++] = digits[i];
    }
    out[to] = '\0';
    return out;
}

char *text_bytes(char *out, uint64_t n)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double v = (double)n;
    size_t unit = 0;
    while (v >= 1024 && unit < 4) {
        v /= 1024;
        unit++;
    }
    snprintf(out, TEXT_NUMBER_MAX, unit == 0 ? "%.0f %s" : "%.1f %s", v,
             units[unit]);
    return out;
}

char *text_duration(char *out, int64_t ms)
{
    if (ms < 0) {
        ms = 0;
    }
    if (ms < 1000) {
        snprintf(out, TEXT_NUMBER_MAX, "%" PRId64 " ms", ms);
    } else if (ms < 60000) {
        snprintf(out, TEXT_NUMBER_MAX, "%.1f s", (double)ms / 1000);
    } else if (ms < 3600000) {
        snprintf(out, TEXT_NUMBER_MAX, "%dm %02ds", (int)(ms / 60000),
                 (int)(ms / 1000 % 60));
    } else {
        snprintf(out, TEXT_NUMBER_MAX, "%" PRId64 "h %02dm", ms / 3600000,
                 (int)(ms / 60000 % 60));
    }
    return out;
}

int text_parse_count(const char *text, uint64_t min, uint64_t max,
                     uint64_t *out)
{
    uint64_t v;
    if (*text == '\0' || text[strspn(text, "0123456789")] != '\0') {
        return ERR_INVALID;
    }
    if (!ascii_parse_digits(bytes_of(text), &v) || v < min || v > max) {
        return ERR_RANGE;
    }
    *out = v;
    return 0;
}
