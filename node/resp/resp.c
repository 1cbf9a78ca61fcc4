/* Parsing requests.
 *
 * A request is `*<n>\r\n`, followed by n times `$<size>\r\n<bytes>\r\n`, or one
 * line of words (inline). `scanned` is the offset up to which the request has
 * been read or searched for a line break; earlier bytes are not read again.
 * Checks and error texts are those of Redis. */
#include "node/resp/resp.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/resp/limit.h"
#include "node/resp/number.h"
#include "util/array.h"
#include "util/ascii.h"
#include "util/number.h"

enum {
    STATE_START = 0, /* no byte read */
    STATE_INLINE,    /* searching the end of the line */
    STATE_COUNT,     /* in `*<n>` */
    STATE_SIZE,      /* in `$<size>` */
    STATE_BULK,      /* in the bytes of an argument */
    STATE_DONE,      /* argv belongs to the last request */
    STATE_FAILED
};

enum {
    LINE_MAX_BYTES = 64 * 1024, /* of a count or size, as in Redis */
    ARGS_KEPT = 1024,           /* larger arrays are freed after the request */
    /* A longer argument is taken for garbage. Redis accepts half of this. */
    BULK_MAX = 1024 * 1024 * 1024
};

const struct resp_limits resp_login_limits = {
    .n_args_max = 64,
    .inline_max = 16 * 1024,
    .bulk_max = 16 * 1024,
    .request_max = 16 * 1024,
};

const struct resp_limits resp_client_limits = {
    .n_args_max = 2 * 1024 * 1024,
    .inline_max = 64 * 1024,
    .bulk_max = BULK_MAX,            /* each command checks its arguments */
    .request_max = 32 * 1024 * 1024, /* the server sets its own */
    .discards = true,
};

void resp_parser_init(struct resp_parser *p, const struct resp_limits *limits)
{
    memset(p, 0, sizeof *p);
    p->limits = *limits;
}

void resp_parser_close(struct resp_parser *p)
{
    free(p->argv);
    free(p->inline_copy);
    p->argv = NULL;
    p->inline_copy = NULL;
    p->n_argv_cap = 0;
    p->inline_cap = 0;
}

static enum resp_status resp_fail(struct resp_parser *p, const char *format,
                                  ...) __attribute__((format(printf, 2, 3)));

static enum resp_status resp_fail(struct resp_parser *p, const char *format,
                                  ...)
{
    static const char head[] = "ERR Protocol error: ";
    va_list args;

    memcpy(p->error, head, sizeof head);
    va_start(args, format);
    (void)vsnprintf(p->error + sizeof head - 1,
                    sizeof p->error - sizeof head + 1, format, args);
    va_end(args);
    p->state = STATE_FAILED;
    return RESP_ERROR;
}

bool resp_discard(struct resp_parser *p)
{
    if (p->is_discarding ||
        (p->state != STATE_SIZE && p->state != STATE_BULK)) {
        return false;
    }
    p->is_discarding = true;
    resp_parser_close(p);
    return true;
}

static enum resp_status refuse_size(struct resp_parser *p)
{
    if (!p->limits.discards) {
        return resp_fail(p, "too big request");
    }
    (void)snprintf(p->error, sizeof p->error,
                   "ERR request is larger than %llu bytes" LIMIT_SUFFIX_REQUEST,
                   (unsigned long long)p->limits.request_max);
    (void)resp_discard(p);
    return RESP_REFUSED;
}

static enum resp_status refuse_count(struct resp_parser *p)
{
    (void)snprintf(p->error, sizeof p->error,
                   "ERR request has more than %u arguments" LIMIT_SUFFIX_COUNT,
                   p->limits.n_args_max);
    (void)resp_discard(p);
    return RESP_REFUSED;
}

static void resp_reset(struct resp_parser *p)
{
    p->state = STATE_START;
    p->is_discarding = false;
    p->scanned = 0;
    p->n_args = 0;
    p->n_done = 0;
    p->line = 0;
    if (p->n_argv_cap > ARGS_KEPT) {
        resp_parser_close(p);
    }
}

void resp_release(struct resp_parser *p)
{
    if (p->state == STATE_DONE) {
        resp_reset(p);
    }
}

size_t resp_memory(const struct resp_parser *p)
{
    return p->n_argv_cap * sizeof *p->argv + p->inline_cap;
}

/* ---- arrays: grow with received, not with announced arguments ---- */

static bool resp_reserve_argv(struct resp_parser *p, size_t n)
{
    return array_reserve(&p->argv, &p->n_argv_cap, n, sizeof *p->argv) == 0;
}

static bool resp_add_span(struct resp_parser *p, size_t offset, size_t size)
{
    if (!resp_reserve_argv(p, (size_t)p->n_done + 1)) {
        return false;
    }
    p->argv[p->n_done] =
        (struct bytes){(const uint8_t *)(uintptr_t)offset, size};
    p->n_done++;
    return true;
}

/* ---- inline ---- */

/* Decode an escape sequence in double quotes; at is after the backslash.
 * Returns its length. */
static size_t inline_escape(const uint8_t *at, const uint8_t *end, char *out)
{
    static const char names[] = "nrtba";
    const char *name = memchr(names, at[0], sizeof names - 1);
    int byte = at[0] == 'x' && end - at >= 3 ? ascii_parse_hex(at + 1, 2) : -1;

    if (byte >= 0) {
        *out = (char)byte;
        return 3;
    }
    *out = (char)(name != NULL ? "\n\r\t\b\a"[name - names] : at[0]);
    return 1;
}

const uint8_t *resp_unquote(const uint8_t *at, const uint8_t *end, char **out,
                            uint8_t *quote)
{
    *quote = 0;
    for (; at < end; at++) {
        if (*quote == 0) {
            if (*at == ' ' || *at == '\t' || *at == '\n' || *at == '\r') {
                return at;
            }
            if (*at == '"' || *at == '\'') {
                *quote = *at;
            } else {
                *(*out)++ = (char)*at;
            }
        } else if (*at == *quote) {
            return at + 1;
        } else if (*quote == '"' && *at == '\\' && end - at >= 2) {
            at += inline_escape(at + 1, end, (*out)++);
        } else if (*quote == '\'' && *at == '\\' && end - at >= 2 &&
                   at[1] == '\'') {
            *(*out)++ = '\'';
            at++;
        } else {
            *(*out)++ = (char)*at;
        }
    }
    return *quote == 0 ? at : NULL;
}

static enum resp_status inline_split(struct resp_parser *p, const uint8_t *at,
                                     const uint8_t *end)
{
    size_t size = (size_t)(end - at);
    char *out;

    if (array_reserve(&p->inline_copy, &p->inline_cap, size, 1) != 0) {
        return resp_fail(p, "out of memory");
    }
    out = p->inline_copy;
    for (;;) {
        char *word = out;
        uint8_t quote;
        while (at < end && isspace(*at)) {
            at++;
        }
        if (at == end) {
            return RESP_REQUEST;
        }
        if (!resp_reserve_argv(p, (size_t)p->n_done + 1)) {
            return resp_fail(p, "out of memory");
        }
        at = resp_unquote(at, end, &out, &quote);
        if (at == NULL || (at < end && !isspace(*at))) {
            return resp_fail(p, "unbalanced quotes in request");
        }
        if (p->n_done == p->limits.n_args_max) {
            return resp_fail(p, "too many arguments in inline request");
        }
        p->argv[p->n_done].data = (const uint8_t *)word;
        p->argv[p->n_done].size = (size_t)(out - word);
        p->n_done++;
    }
}

static enum resp_status resp_parse_inline(struct resp_parser *p,
                                          const uint8_t *data, size_t size)
{
    const uint8_t *end = memchr(data + p->scanned, '\n', size - p->scanned);
    size_t line = end != NULL ? (size_t)(end - data) : size;

    p->scanned = line + (end != NULL);
    if (line > p->limits.inline_max) {
        return resp_fail(p, "too big inline request");
    }
    if (end == NULL) {
        return RESP_MORE;
    }
    if (end > data && end[-1] == '\r') {
        end--;
    }
    return inline_split(p, data, end);
}

/* ---- arrays of bulk strings ---- */

/* Read the line that starts at p->line. *text excludes its first byte. As in
 * Redis, the \n is not checked. */
static enum resp_status resp_line(struct resp_parser *p, const uint8_t *data,
                                  size_t size, const char *what,
                                  struct bytes *text)
{
    const uint8_t *end = memchr(data + p->scanned, '\r', size - p->scanned);
    size_t at = end != NULL ? (size_t)(end - data) : size;

    p->scanned = at;
    if (at - p->line > LINE_MAX_BYTES) {
        return resp_fail(p, "too big %s count string", what);
    }
    if (at > p->limits.request_max && !p->limits.discards) {
        return resp_fail(p, "too big request");
    }
    if (end == NULL || size - at < 2) {
        return RESP_MORE;
    }
    text->data = data + p->line + 1;
    text->size = at - p->line - 1;
    p->scanned = at + 2;
    return RESP_REQUEST;
}

/* Read the line at offset `line` if it is complete and holds a number of 1 to 6
 * digits, as nearly all lines do. Returns the offset after it; else 0. */
static inline size_t resp_short_number(const uint8_t *data, size_t line,
                                       size_t size, int64_t *n)
{
    enum { DIGITS_MAX = 6 };
    size_t first = line + 1, at = first + 1;
    unsigned v, digit;

    if (size < line + strlen("$0\r\n") ||
        (v = (unsigned)(data[first] - '0')) > 9) {
        return 0;
    }
    while ((digit = (unsigned)(data[at] - '0')) <= 9) {
        v = v * 10 + digit;
        if (data[first] == '0' || ++at > first + DIGITS_MAX || size - at < 2) {
            return 0;
        }
    }
    *n = v;
    return data[at] == '\r' ? at + 2 : 0;
}

/* Take the next arguments, as long as they are complete, have a short size and
 * fit in argv. All others need the steps of STATE_SIZE and STATE_BULK. */
static inline enum resp_status resp_take_args(struct resp_parser *p,
                                              const uint8_t *data, size_t size)
{
    size_t end = number_min(size, p->limits.request_max), line = p->line, at;
    size_t n_max = number_min(p->n_args, p->n_argv_cap), i = p->n_done;
    int64_t n = 0;

    for (; i < n_max && (at = resp_short_number(data, line, end, &n)) != 0 &&
           data[line] == '$' && (uint64_t)n <= p->limits.bulk_max &&
           (size_t)n + 2 <= end - at;
         i++) {
        p->argv[i] = (struct bytes){(const uint8_t *)(uintptr_t)at, (size_t)n};
        line = at + (size_t)n + 2;
    }
    p->n_done = (uint32_t)i;
    p->line = p->scanned = line;
    return i == p->n_args ? RESP_REQUEST : RESP_MORE;
}

static enum resp_status resp_parse_count(struct resp_parser *p,
                                         const uint8_t *data, size_t size)
{
    struct bytes text;
    int64_t n = 0;
    size_t end = resp_short_number(data, p->line, size, &n);

    if (end != 0) {
        p->scanned = end;
    } else {
        enum resp_status rc = resp_line(p, data, size, "mbulk", &text);
        if (rc != RESP_REQUEST) {
            return rc;
        }
        if (!number_parse(text, &n)) {
            return resp_fail(p, "invalid multibulk length");
        }
    }
    if (n > (p->limits.discards ? INT32_MAX : (int64_t)p->limits.n_args_max)) {
        return resp_fail(p, "invalid multibulk length");
    }
    if (n <= 0) {
        return RESP_REQUEST;
    }
    p->n_args = (uint32_t)n;
    p->line = p->scanned;
    p->state = STATE_SIZE;
    return p->n_args > p->limits.n_args_max ? refuse_count(p)
                                            : resp_take_args(p, data, size);
}

static enum resp_status resp_parse_size(struct resp_parser *p,
                                        const uint8_t *data, size_t size)
{
    struct bytes text = {NULL, 0};
    int64_t n = 0;
    enum resp_status rc = resp_line(p, data, size, "bulk", &text);

    if (rc != RESP_REQUEST) {
        return rc;
    }
    if (data[p->line] != '$') {
        char got[8];
        unsigned char c = data[p->line];
        if (c == '\r' || c == '\n') {
            c = ' ';
        }
        (void)snprintf(got, sizeof got, c >= 32 && c < 127 ? "%c" : "\\x%02x",
                       c);
        return resp_fail(p, "expected '$', got '%s'", got);
    }
    if (!number_parse(text, &n) || n < 0 || (uint64_t)n > p->limits.bulk_max) {
        return resp_fail(p, "invalid bulk length");
    }
    p->bulk_size = (uint64_t)n;
    p->state = STATE_BULK;
    return p->scanned + p->bulk_size + 2 > p->limits.request_max &&
                   !p->is_discarding
               ? refuse_size(p)
               : RESP_MORE;
}

static enum resp_status resp_parse_bulk(struct resp_parser *p,
                                        const uint8_t *data, size_t size)
{
    if (size - p->scanned < p->bulk_size + 2) {
        return RESP_MORE;
    }
    if (p->is_discarding) {
        p->n_done++;
    } else if (!resp_add_span(p, p->scanned, (size_t)p->bulk_size)) {
        return resp_fail(p, "out of memory");
    }
    p->scanned += (size_t)p->bulk_size + 2;
    p->line = p->scanned;
    p->state = STATE_SIZE;
    return resp_take_args(p, data, size);
}

/* Set argv to the arguments, whose data may have moved. */
static void resp_point(struct resp_parser *p, const uint8_t *data)
{
    for (uint32_t i = 0; i < p->n_args; i++) {
        p->argv[i].data = data + (uintptr_t)p->argv[i].data;
    }
}

/* One step. RESP_MORE with a new state means that the next step can follow. */
static enum resp_status resp_step(struct resp_parser *p, const uint8_t *data,
                                  size_t size)
{
    switch (p->state) {
    case STATE_START:
        p->state = data[0] == '*' ? STATE_COUNT : STATE_INLINE;
        return RESP_MORE;
    case STATE_INLINE:
        return resp_parse_inline(p, data, size);
    case STATE_COUNT:
        return resp_parse_count(p, data, size);
    case STATE_SIZE:
        return resp_parse_size(p, data, size);
    case STATE_BULK:
        return resp_parse_bulk(p, data, size);
    default:
        return RESP_ERROR;
    }
}

/* Return the bytes of a refused request that are no longer needed. Only an
 * incomplete line remains. */
static enum resp_status resp_drop(struct resp_parser *p, enum resp_status rc,
                                  size_t size, size_t *used, uint32_t *argc)
{
    size_t n = p->line;

    if (rc == RESP_REQUEST) {
        p->state = STATE_DONE;
    } else if (p->state == STATE_BULK) {
        uint64_t have = size - p->scanned;

        have = have < p->bulk_size ? have : p->bulk_size;
        p->bulk_size -= have;
        n = p->line = p->scanned += (size_t)have;
    }
    if (n == 0) {
        return RESP_MORE;
    }
    p->scanned -= n;
    p->line = 0;
    *used = n;
    *argc = 0;
    return RESP_REQUEST;
}

enum resp_status resp_parse(struct resp_parser *p, const uint8_t *data,
                            size_t size, size_t *used, uint32_t *argc,
                            const struct bytes **argv)
{
    enum resp_status rc;
    bool multi;

    resp_release(p);
    if (size == 0 && p->state != STATE_FAILED) {
        return RESP_MORE;
    }
    for (;;) {
        int state = p->state;
        multi = state != STATE_INLINE;
        rc = resp_step(p, data, size);
        if (rc != RESP_MORE || p->state == state) {
            break;
        }
    }
    if (p->is_discarding && (rc == RESP_MORE || rc == RESP_REQUEST)) {
        return resp_drop(p, rc, size, used, argc);
    }
    if (rc == RESP_REQUEST && multi) {
        resp_point(p, data);
    }
    if (rc == RESP_REQUEST) {
        p->state = STATE_DONE;
        *used = p->scanned;
        *argc = p->n_done;
        *argv = p->argv;
    }
    return rc;
}

size_t resp_wanted(const struct resp_parser *p)
{
    return p->state == STATE_BULK && !p->is_discarding
               ? p->scanned + (size_t)p->bulk_size + 2
               : 0;
}
