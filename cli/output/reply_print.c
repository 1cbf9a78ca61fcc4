/* Printing of replies; see reply_print.h. */
#include "cli/output/reply_print.h"

#include <string.h>
#include <strings.h>

#include "cli/output/text.h"

/* hiredis rejects deeper replies. */
enum { REPLY_DEPTH_MAX = 16 };

void reply_print_value(FILE *out, const char *data, size_t size, bool terminal)
{
    if (terminal) {
        text_print_escaped(out, data, size);
    } else {
        (void)fwrite(data, 1, size, out);
    }
    putc('\n', out);
}

static void print_text(FILE *out, const redisReply *reply, bool terminal,
                       int depth)
{
    fprintf(out, "%*s", depth * 2, "");
    switch (reply->type) {
    case REDIS_REPLY_INTEGER:
        fprintf(out, "%lld\n", reply->integer);
        break;
    case REDIS_REPLY_NIL:
        fputs("(nil)\n", out);
        break;
    case REDIS_REPLY_ARRAY:
        fprintf(out, "(%zu)\n", reply->elements);
        for (size_t i = 0; i < reply->elements && depth < REPLY_DEPTH_MAX;
             i++) {
            print_text(out, reply->element[i], terminal, depth + 1);
        }
        break;
    case REDIS_REPLY_ERROR:
        fputs("(error) ", out);
        reply_print_value(out, reply->str, reply->len, true);
        break;
    default:
        reply_print_value(out, reply->str, reply->len, terminal);
        break;
    }
}

void reply_print_text(FILE *out, const redisReply *reply, bool terminal)
{
    if (reply->type == REDIS_REPLY_ARRAY) {
        /* No count at the top. */
        for (size_t i = 0; i < reply->elements; i++) {
            print_text(out, reply->element[i], terminal, 0);
        }
        return;
    }
    print_text(out, reply, terminal, 0);
}

static bool is_report(char *const *words, int n_words)
{
    static const char *const rows[][2] = {
        {"INFO", NULL},     {"CLUSTER", "INFO"}, {"CLUSTER", "NODES"},
        {"CLIENT", "LIST"}, {"CLIENT", "INFO"},  {"CONCORDKV", NULL}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (strcasecmp(words[0], rows[i][0]) == 0 &&
            (rows[i][1] == NULL ||
             (n_words > 1 && strcasecmp(words[1], rows[i][1]) == 0))) {
            return true;
        }
    }
    return false;
}

bool reply_print_report(FILE *out, char *const *words, int n_words,
                        const redisReply *reply, bool terminal)
{
    if (reply->type != REDIS_REPLY_STRING || !is_report(words, n_words)) {
        return false;
    }
    for (size_t at = 0, size; at < reply->len; at += size + 1) {
        const char *line = reply->str + at;
        const char *end = memchr(line, '\n', reply->len - at);
        size = end != NULL ? (size_t)(end - line) : reply->len - at;
        bool hides_cr = terminal && size > 0 && line[size - 1] == '\r';
        reply_print_value(out, line, size - hides_cr, terminal);
    }
    return true;
}

static void print_json(struct json_writer *w, const char *name,
                       const redisReply *reply, int depth)
{
    switch (reply->type) {
    case REDIS_REPLY_INTEGER:
        json_int(w, name, reply->integer);
        break;
    case REDIS_REPLY_NIL:
        json_null(w, name);
        break;
    case REDIS_REPLY_ARRAY:
        json_open(w, name, '[');
        for (size_t i = 0; i < reply->elements && depth < REPLY_DEPTH_MAX;
             i++) {
            print_json(w, NULL, reply->element[i], depth + 1);
        }
        json_close(w, ']');
        break;
    case REDIS_REPLY_ERROR:
        json_open(w, name, '{');
        json_bytes(w, "error", reply->str, reply->len);
        json_close(w, '}');
        break;
    default:
        json_bytes(w, name, reply->str, reply->len);
        break;
    }
}

void reply_print_json(struct json_writer *w, const char *name,
                      const redisReply *reply)
{
    print_json(w, name, reply, 0);
}

/* Print "..." with the escapes that the shell reads. */
static void print_quoted(FILE *out, const char *data, size_t size)
{
    putc('"', out);
    while (size > 0) {
        const char *quote = memchr(data, '"', size);
        size_t n = quote == NULL ? size : (size_t)(quote - data);
        text_print_escaped(out, data, n);
        if (quote != NULL) {
            fputs("\\\"", out);
            n++;
        }
        data += n;
        size -= n;
    }
    putc('"', out);
}

static void print_typed(FILE *out, const redisReply *reply, int indent,
                        int depth)
{
    int width = 1;
    switch (reply->type) {
    case REDIS_REPLY_INTEGER:
        fprintf(out, "(integer) %lld\n", reply->integer);
        break;
    case REDIS_REPLY_NIL:
        fputs("(nil)\n", out);
        break;
    case REDIS_REPLY_STRING:
        print_quoted(out, reply->str, reply->len);
        putc('\n', out);
        break;
    case REDIS_REPLY_ERROR:
        fputs("(error) ", out);
        reply_print_value(out, reply->str, reply->len, true);
        break;
    case REDIS_REPLY_ARRAY:
        if (reply->elements == 0) {
            fputs("(empty array)\n", out);
        }
        for (size_t n = reply->elements; n >= 10; n /= 10) {
            width++;
        }
        for (size_t i = 0; i < reply->elements && depth < REPLY_DEPTH_MAX;
             i++) {
            /* The first element follows the number of its array. */
            fprintf(out, "%*s%*zu) ", i == 0 ? 0 : indent, "", width, i + 1);
            print_typed(out, reply->element[i], indent + width + 2, depth + 1);
        }
        break;
    default:
        reply_print_value(out, reply->str, reply->len, true);
        break;
    }
}

void reply_print_typed(FILE *out, const redisReply *reply)
{
    print_typed(out, reply, 0, 0);
}
