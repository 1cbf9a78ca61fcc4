/* Writing RESP2 replies, and converting them to RESP3. */
#include "node/resp/resp.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "node/resp/number.h"

void resp_simple(struct buffer *b, const char *text)
{
    buffer_append(b, "+", 1);
    buffer_append(b, text, strlen(text));
    buffer_append(b, "\r\n", 2);
}

void resp_error(struct buffer *b, const char *text)
{
    size_t size = strlen(text);
    uint8_t *space;

    buffer_append(b, "-", 1);
    space = buffer_reserve(b, size + 2);
    if (space == NULL) {
        b->failed = true;
        return;
    }
    /* A line break would start another reply. */
    for (size_t i = 0; i < size; i++) {
        space[i] =
            (uint8_t)(text[i] == '\r' || text[i] == '\n' ? ' ' : text[i]);
    }
    space[size] = '\r';
    space[size + 1] = '\n';
    buffer_commit(b, size + 2);
}

void resp_errorf(struct buffer *b, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    resp_error(b, text);
}

/* Append `<type><number>\r\n`, and n_after bytes that the caller fills. Returns
 * their address; NULL: out of memory. */
static inline uint8_t *put_line(struct buffer *b, char mark, int64_t v,
                                size_t n_after)
{
    uint64_t rest = v < 0 ? 0 - (uint64_t)v : (uint64_t)v;
    size_t size = strlen(":0\r\n") + (v < 0);
    uint8_t *line, *at;

    for (uint64_t high = rest; high >= 10; high /= 10) {
        size++;
    }
    line = buffer_reserve(b, size + n_after);
    if (line == NULL) {
        b->failed = true;
        return NULL;
    }
    buffer_commit(b, size + n_after);
    line[0] = (uint8_t)mark;
    line[1] = '-'; /* or else the first digit */
    at = memcpy(line + size - 2, "\r\n", 2);
    for (; rest >= 10; rest /= 10) {
        *--at = (uint8_t)('0' + rest % 10);
    }
    at[-1] = (uint8_t)('0' + rest);
    return line + size;
}

static void resp_number(struct buffer *b, char mark, int64_t v)
{
    (void)put_line(b, mark, v, 0);
}

void resp_integer(struct buffer *b, int64_t v)
{
    resp_number(b, ':', v);
}

void resp_bulk(struct buffer *b, const void *data, size_t size)
{
    uint8_t *space = put_line(b, '$', (int64_t)size, size + 2);

    if (space != NULL) {
        memcpy(space + size, "\r\n", 2);
    }
    if (space != NULL && size > 0) {
        memcpy(space, data, size);
    }
}

void resp_null(struct buffer *b)
{
    buffer_append(b, "$-1\r\n", 5);
}

void resp_null_array(struct buffer *b)
{
    buffer_append(b, "*-1\r\n", 5);
}

void resp_array(struct buffer *b, size_t n)
{
    resp_number(b, '*', (int64_t)n);
}

void resp_text(struct buffer *b, const char *text)
{
    resp_bulk(b, text, strlen(text));
}

void resp_lines(struct buffer *b, const char *const *lines, size_t n)
{
    resp_array(b, n);
    for (size_t i = 0; i < n; i++) {
        resp_simple(b, lines[i]);
    }
}

struct resp_shown resp_shown(struct bytes raw)
{
    struct resp_shown shown = {0, ""};

    if (raw.size > 0) {
        shown.size = raw.size < RESP_SHOWN_MAX ? (int)raw.size : RESP_SHOWN_MAX;
        shown.text = (const char *)raw.data;
    }
    return shown;
}

/* ---- RESP3 ---- */

void resp_map(struct buffer *b, size_t n)
{
    resp_number(b, '%', (int64_t)n);
}

void resp_pairs(struct buffer *b, bool resp3, size_t n)
{
    if (resp3) {
        resp_map(b, n);
    } else {
        resp_array(b, 2 * n);
    }
}

void resp_set(struct buffer *b, size_t n)
{
    resp_number(b, '~', (int64_t)n);
}

void resp_double(struct buffer *b, bool resp3, struct bytes text)
{
    if (resp3) {
        buffer_append(b, ",", 1);
        buffer_append(b, text.data, text.size);
        buffer_append(b, "\r\n", 2);
    } else {
        resp_bulk(b, text.data, text.size);
    }
}

static bool is_aggregate(uint8_t mark)
{
    return mark == '*' || mark == '%' || mark == '~' || mark == '>';
}

/* The size of the first element: a line, and the bytes of a bulk string. *null:
 * it is null. Malformed bytes count as one element. */
static size_t element_size(const uint8_t *at, size_t size, bool *null,
                           int64_t *number)
{
    const uint8_t *end = memchr(at, '\n', size);
    struct bytes text = {at + 1, 0};
    size_t line;

    *null = false;
    if (end == NULL || end - at < 2) {
        return size;
    }
    line = (size_t)(end - at) + 1;
    if (at[0] != '$' && at[0] != '=' && !is_aggregate(at[0])) {
        return line;
    }
    text.size = line - 3;
    if (!number_parse(text, number)) {
        return size;
    }
    if (*number < 0) {
        *null = true;
        return line;
    }
    if (is_aggregate(at[0])) {
        return line;
    }
    if (size - line < 2 || (uint64_t)*number > size - line - 2) {
        return size;
    }
    return line + (size_t)*number + 2;
}

size_t resp_skip(struct bytes replies, uint64_t n)
{
    size_t at = 0;

    for (; n > 0 && at < replies.size; n--) {
        uint8_t mark = replies.data[at];
        bool null;
        int64_t number = 0;
        at +=
            element_size(replies.data + at, replies.size - at, &null, &number);
        if (is_aggregate(mark) && !null) {
            n += (uint64_t)number * (mark == '%' ? 2 : 1);
        }
    }
    return at;
}

struct bytes resp_elements(struct bytes reply)
{
    const uint8_t *end = reply.size > 0 && reply.data[0] == '*'
                             ? memchr(reply.data, '\n', reply.size)
                             : NULL;

    return bytes_after(reply, end != NULL ? (size_t)(end + 1 - reply.data)
                                          : reply.size);
}

bool resp_next_string(struct bytes *rest, struct bytes *out)
{
    while (rest->size > 0) {
        const uint8_t *at = rest->data;
        bool null;
        int64_t number = -1;
        size_t size = element_size(at, rest->size, &null, &number);
        *rest = bytes_after(*rest, size);
        if (at[0] == '$' && number >= 0 && (uint64_t)number + 2 < size) {
            *out = (struct bytes){at + size - 2 - number, (size_t)number};
            return true;
        }
    }
    return false;
}

void resp3_convert(struct buffer *b, size_t from)
{
    size_t end = buffer_size(b);
    uint8_t *base;
    uint8_t *to;
    int64_t number;

    if (b->failed || end <= from) {
        return;
    }
    base = b->base + b->start;
    to = base + from;
    while (from < end) {
        bool null;
        size_t n = element_size(base + from, end - from, &null, &number);
        if (null) {
            memcpy(to, "_\r\n", 3);
            to += 3;
        } else {
            if (to != base + from) {
                memmove(to, base + from, n);
            }
            to += n;
        }
        from += n;
    }
    buffer_truncate(b, (size_t)(to - base));
}

/* Replace the first line of a reply. */
static void replace_line(struct buffer *b, size_t from, const char *line,
                         size_t size)
{
    uint8_t *base = b->base + b->start;
    size_t end = buffer_size(b);
    const uint8_t *eol = memchr(base + from, '\n', end - from);
    size_t old = (size_t)(eol - (base + from)) + 1;

    if (size > old && buffer_reserve(b, size - old) == NULL) {
        b->failed = true;
        return;
    }
    base = b->base + b->start; /* buffer_reserve may have moved it */
    memmove(base + from + size, base + from + old, end - from - old);
    memcpy(base + from, line, size);
    if (size > old) {
        buffer_commit(b, size - old);
    } else {
        buffer_truncate(b, end - old + size);
    }
}

/* The number in the first line. False if the type differs or the reply is null.
 */
static bool first_number(const struct buffer *b, size_t from, uint8_t mark,
                         int64_t *number)
{
    const uint8_t *at = buffer_data(b);
    bool null;

    if (b->failed || buffer_size(b) <= from || at[from] != mark) {
        return false;
    }
    *number = -1;
    (void)element_size(at + from, buffer_size(b) - from, &null, number);
    return *number >= 0;
}

void resp3_convert_map(struct buffer *b, size_t from)
{
    char line[NUMBER_TEXT_MAX + 3];
    int64_t n;

    if (first_number(b, from, '*', &n)) {
        size_t size = 1 + number_format(line + 1, n / 2);
        line[0] = '%';
        line[size] = '\r';
        line[size + 1] = '\n';
        replace_line(b, from, line, size + 2);
        resp3_convert(b, from);
    }
}

void resp3_convert_text(struct buffer *b, size_t from)
{
    char line[NUMBER_TEXT_MAX + 8];
    int64_t n;

    if (first_number(b, from, '$', &n)) {
        int size =
            snprintf(line, sizeof line, "=%lld\r\ntxt:", (long long)n + 4);
        replace_line(b, from, line, (size_t)size);
    }
}
