/* Converts a reply to the notation of the transcript and compares the texts. */
#include "tests/lib/transcript.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "node/resp/buffer.h"
#include "node/resp/number.h"

void transcript_open(struct transcript *t, const char *name, bool resp3)
{
    const char *end = strstr(__FILE__, "tests/lib/");
    char path[1024];

    assert_non_null(end);
    memset(t, 0, sizeof *t);
    t->resp3 = resp3;
    (void)snprintf(t->name, sizeof t->name, "%s.txt", name);
    (void)snprintf(path, sizeof path, "%.*stests/conformance/%s",
                   (int)(end - __FILE__), __FILE__, t->name);
    t->file = fopen(path, "r");
    if (t->file == NULL) {
        fail_msg("cannot read %s", path);
    }
}

/* Cut text at the separator. Returns what follows it, NULL if there is none. */
static char *cut(char *text, const char *separator)
{
    char *at = strstr(text, separator);

    if (at != NULL) {
        *at = '\0';
        at += strlen(separator);
    }
    return at;
}

bool transcript_next(struct transcript *t)
{
    while (t->rest == NULL) {
        if (fgets(t->line, sizeof t->line, t->file) == NULL) {
            return false;
        }
        t->line_number++;
        assert_non_null(cut(t->line, "\n"));
        if (t->line[0] != '\0' && t->line[0] != '#') {
            t->rest = t->line;
        }
    }
    t->command = t->rest;
    t->rest = cut(t->rest, " | ");
    t->reply = cut((char *)t->command, " -> ");
    if (t->reply == NULL) {
        t->reply = "+OK";
    } else if (strstr(t->reply, " => ") != NULL) {
        const char *in_resp3 = cut((char *)t->reply, " => ");
        t->reply = t->resp3 ? in_resp3 : t->reply;
    }
    t->client = 'a';
    if (strncmp(t->command, "b: ", 3) == 0) {
        t->client = 'b';
        t->command += 3;
    }
    t->n_commands++;
    return true;
}

/* ---- replies as text ---- */

static void print_bytes(struct buffer *out, const uint8_t *at, size_t size,
                        const char *escaped)
{
    for (; size > 0; size--, at++) {
        if (*at == '\r' || *at == '\n') {
            buffer_printf(out, "\\%c", *at == '\r' ? 'r' : 'n');
        } else if (*at < ' ' || *at > '~') {
            buffer_printf(out, "\\x%02x", *at);
        } else {
            buffer_printf(out, strchr(escaped, *at) ? "\\%c" : "%c", *at);
        }
    }
}

/* The text after the type of a simple string, error or integer. */
static void print_line(struct buffer *out, const uint8_t *at, size_t size)
{
    bool space = size > 0 && at[size - 1] == ' ';

    print_bytes(out, at, size - space, "");
    if (space) {
        buffer_printf(out, "\\x20");
    }
}

static const uint8_t *print_reply(struct buffer *out, const uint8_t *at,
                                  const uint8_t *end, bool resp3);

/* The n elements of an array, set or map. Returns their end. */
static const uint8_t *print_elements(struct buffer *out, const uint8_t *at,
                                     const uint8_t *end, int64_t n, bool resp3)
{
    buffer_append(out, "[", 1);
    for (int64_t i = 0; i < n && at != NULL; i++) {
        if (i > 0) {
            buffer_append(out, ", ", 2);
        }
        at = print_reply(out, at, end, resp3);
    }
    buffer_append(out, "]", 1);
    return at;
}

static const uint8_t *print_bulk(struct buffer *out, const uint8_t *at,
                                 const uint8_t *end, int64_t size)
{
    if (end - at < size + 2 || memcmp(at + size, "\r\n", 2) != 0) {
        return NULL;
    }
    buffer_append(out, "\"", 1);
    print_bytes(out, at, (size_t)size, "\"\\");
    buffer_append(out, "\"", 1);
    return at + size + 2;
}

/* Write one reply. Returns its end, NULL if it is malformed. */
static const uint8_t *print_reply(struct buffer *out, const uint8_t *at,
                                  const uint8_t *end, bool resp3)
{
    const uint8_t *eol = at < end ? memchr(at, '\r', (size_t)(end - at)) : NULL;
    struct bytes text = {at + 1, 0};
    const uint8_t *next;
    int64_t n = 0;

    if (eol == NULL || eol == at || end - eol < 2 || eol[1] != '\n') {
        return NULL;
    }
    next = eol + 2;
    text.size = (size_t)(eol - text.data);
    if (*at == '+' || *at == '-' || *at == ':' || (*at == ',' && resp3)) {
        buffer_append(out, at, 1);
        print_line(out, text.data, text.size);
        return next;
    }
    if (*at == '_' && resp3 && text.size == 0) {
        buffer_printf(out, "null");
        return next;
    }
    if (!number_parse(text, &n) || n < (resp3 ? 0 : -1)) {
        return NULL;
    }
    if (*at == '$') {
        return n >= 0 ? print_bulk(out, next, end, n)
                      : (buffer_printf(out, "null"), next);
    }
    if (*at == '*') {
        return n >= 0 ? print_elements(out, next, end, n, resp3)
                      : (buffer_printf(out, "null-array"), next);
    }
    if (!resp3 || (*at != '~' && *at != '%')) {
        return NULL;
    }
    buffer_append(out, at, 1);
    return print_elements(out, next, end, *at == '%' ? 2 * n : n, resp3);
}

/* Write the expected reply as it is in this version of the protocol. */
static void print_expected(struct buffer *out, const struct transcript *t)
{
    for (const char *at = t->reply; *at != '\0'; at++) {
        if (t->resp3 && strncmp(at, "null-array", 10) == 0) {
            buffer_printf(out, "null");
            at += 9;
        } else if (t->resp3 ||
                   (strncmp(at, "~[", 2) != 0 && strncmp(at, "%[", 2) != 0)) {
            buffer_append(out, at, 1);
        }
    }
}

void transcript_check(struct transcript *t, const uint8_t *reply, size_t size)
{
    struct buffer want;
    struct buffer got;

    buffer_init(&want);
    buffer_init(&got);
    print_expected(&want, t);
    if (print_reply(&got, reply, reply + size, t->resp3) != reply + size) {
        buffer_printf(&got, " and malformed or surplus bytes");
    }
    if (buffer_size(&got) != buffer_size(&want) ||
        memcmp(buffer_data(&got), buffer_data(&want), buffer_size(&got)) != 0) {
        t->n_wrong++;
        print_error("%s:%u: %s\n  want %.*s\n  got  %.*s\n", t->name,
                    t->line_number, t->command, (int)buffer_size(&want),
                    (const char *)buffer_data(&want), (int)buffer_size(&got),
                    (const char *)buffer_data(&got));
    }
    buffer_close(&want);
    buffer_close(&got);
}

void transcript_close(struct transcript *t)
{
    (void)fclose(t->file);
    assert_int_equal(t->n_wrong, 0);
    assert_true(t->n_commands > 0);
}
