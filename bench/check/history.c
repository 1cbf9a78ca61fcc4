/* Reading of histories; see history.h. */
#include "bench/check/history.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "bench/check/names.h"
#include "util/array.h"
#include "util/value.h"

/* ---- one line of JSON: an object of strings, numbers, true, false, null ----
 */

struct token {
    const char *at; /* a string is decoded */
    size_t size;
    bool string;
};

struct line {
    struct token op, key, value, expected, result, outcome, client, start, end;
    struct token fault, node;
};

struct reader {
    struct history *h;
    struct err_info *info;
    size_t number;
};

static int fail(const struct reader *r, const char *problem)
{
    return err_set(r->info, ERR_INVALID, "line %zu: %s", r->number, problem);
}

static char *skip_spaces(char *at)
{
    return at + strspn(at, " \t\r\n");
}

/* The number of "\\uXXXX"; -1: the text is not of this form. */
static long code_unit(const char *at)
{
    char digits[5] = "";

    if (at[0] != '\\' || at[1] != 'u') {
        return -1;
    }
    for (int i = 0; i < 4; i++) {
        digits[i] = at[2 + i];
        if (!isxdigit((unsigned char)digits[i])) {
            return -1;
        }
    }
    return strtol(digits, NULL, 16);
}

/* Write UTF-8. Zero gets two bytes, since a zero byte ends a name. */
static char *put_code(char *to, long code)
{
    static const unsigned char leads[] = {0, 0xc0, 0xe0, 0xf0};
    int n = code > 0xffff ? 3 : code > 0x7ff ? 2 : code > 0x7f || code == 0;

    *to++ = (char)(leads[n] | code >> 6 * n);
    while (n-- > 0) {
        *to++ = (char)(0x80 | (code >> 6 * n & 0x3f));
    }
    return to;
}

/* Decode an escape (RFC 8259, section 7), and return its end. NULL: invalid. */
static char *take_escape(char *at, char **to)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    const char *letter = memchr(letters, at[1], sizeof letters - 1);
    long code = code_unit(at), low;

    if (letter != NULL) {
        *(*to)++ = meanings[letter - letters];
        return at + 2;
    }
    if (code < 0) {
        return NULL;
    }
    at += 6;
    low = code_unit(at);
    if (code >= 0xd800 && code < 0xdc00 && low >= 0xdc00 && low < 0xe000) {
        code = 0x10000 + (code - 0xd800) * 0x400 + (low - 0xdc00);
        at += 6;
    }
    *to = put_code(*to, code);
    return at;
}

/* Take a bare word, or decode a string in place; NULL: there is none. */
static char *take_token(char *at, struct token *out)
{
    char *to;

    at = skip_spaces(at);
    out->string = *at == '"';
    out->at = to = at + out->string;
    if (!out->string) {
        out->size = strspn(at, "-+.0123456789abcdefghijklmnopqrstuvwxyzE");
        return out->size == 0 ? NULL : at + out->size;
    }
    for (at++; *at != '"';) {
        if (*at == '\\') {
            at = take_escape(at, &to);
        } else if (*at != '\0') {
            *to++ = *at++;
        }
        if (at == NULL || *at == '\0') {
            return NULL;
        }
    }
    out->size = (size_t)(to - out->at);
    return at + 1;
}

static bool is(const struct token *t, const char *text)
{
    return t->size == strlen(text) && memcmp(t->at, text, t->size) == 0;
}

static int parse(const struct reader *r, char *at, struct line *out)
{
    const struct {
        const char *name;
        struct token *to;
    } members[] = {
        {"op", &out->op},         {"key", &out->key},
        {"value", &out->value},   {"expected", &out->expected},
        {"result", &out->result}, {"outcome", &out->outcome},
        {"client", &out->client}, {"start", &out->start},
        {"end", &out->end},       {"fault", &out->fault},
        {"node", &out->node},
    };
    struct token name, value;

    *out = (struct line){0};
    at = skip_spaces(at);
    if (*at != '{') {
        return fail(r, "expected a JSON object");
    }
    do {
        at = take_token(at + 1, &name);
        at = at == NULL ? NULL : skip_spaces(at);
        if (at == NULL || !name.string || *at != ':') {
            return fail(r, "expected \"name\":value; is the line complete?");
        }
        at = take_token(at + 1, &value);
        if (at == NULL) {
            return fail(r, "expected a string, a number, true, false or null");
        }
        for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
            if (is(&name, members[i].name)) {
                *members[i].to = value;
            }
        }
        at = skip_spaces(at);
    } while (*at == ',');
    if (*at != '}' || *skip_spaces(at + 1) != '\0') {
        return fail(r, "',' or '}' is missing; is the line complete?");
    }
    return 0;
}

static bool take_number(const struct token *t, int64_t min, int64_t *out)
{
    char text[32] = "", *end;

    if (t->size == 0 || t->size >= sizeof text) {
        return false;
    }
    memcpy(text, t->at, t->size);
    *out = strtoll(text, &end, 10);
    return *end == '\0' && *out >= min;
}

/* ---- operations ---- */

static int take_times(const struct reader *r, const struct line *line,
                      uint64_t *start, uint64_t *end)
{
    int64_t a, b;

    if (!take_number(&line->start, 0, &a) || !take_number(&line->end, 0, &b) ||
        b < a) {
        return fail(r, "start and end must be nanoseconds, in this order");
    }
    *start = (uint64_t)a;
    *end = (uint64_t)b;
    return 0;
}

static int take_name(const struct reader *r, const struct token *t,
                     const char *what, int64_t *out)
{
    if (t->at == NULL || (!t->string && is(t, "null"))) {
        return err_set(r->info, ERR_INVALID, "line %zu: %s is missing",
                       r->number, what);
    }
    *out = names_number(r->h->names, t->at, t->size);
    return *out < 0 ? err_set(r->info, ERR_NOMEM, "out of memory") : 0;
}

static int take_result(const struct reader *r, const struct line *line,
                       struct linear_op *op)
{
    const struct token *t = &line->result;

    if (op->kind == LINEAR_GET) {
        op->absent = t->at != NULL && !t->string && is(t, "null");
        return op->absent ? 0 : take_name(r, t, "the result", &op->result);
    }
    if (op->kind == LINEAR_ADD) {
        return take_number(t, INT64_MIN + 1, &op->result)
                   ? 0
                   : fail(r, "the result of incr must be a number");
    }
    op->result = is(t, "true") || is(t, "1") ? 1 : 0;
    if (op->kind == LINEAR_DEL && (t->at == NULL || is(t, "null"))) {
        op->result = LINEAR_ANY;
    } else if (op->kind != LINEAR_SET && op->result == 0 && !is(t, "false") &&
               !is(t, "0")) {
        return fail(r, "the result must be true or false");
    }
    return 0;
}

static int take_op(const struct reader *r, const struct line *line,
                   struct history_op *out)
{
    static const struct {
        const char *name;
        enum linear_kind kind;
    } kinds[] = {
        {"get", LINEAR_GET},  {"set", LINEAR_SET}, {"cas", LINEAR_CAS},
        {"incr", LINEAR_ADD}, {"del", LINEAR_DEL},
    };
    size_t i = 0;
    int rc = 0;

    while (i < sizeof kinds / sizeof *kinds && !is(&line->op, kinds[i].name)) {
        i++;
    }
    if (i == sizeof kinds / sizeof *kinds) {
        return fail(r, "op must be set, get, cas, incr or del");
    }
    out->op.kind = kinds[i].kind;
    out->op.argument = out->op.kind == LINEAR_ADD;
    if (out->op.kind == LINEAR_SET || out->op.kind == LINEAR_CAS) {
        rc = take_name(r, &line->value, "the value", &out->op.argument);
    }
    if (rc == 0 && out->op.kind == LINEAR_CAS) {
        rc = take_name(r, &line->expected, "the expected value",
                       &out->op.expected);
    }
    return rc;
}

static int add_fault(const struct reader *r, const struct line *line)
{
    struct history *h = r->h;
    struct history_fault f = {.node = -1};
    int64_t name;
    int rc = take_name(r, &line->fault, "the fault", &name);

    if (rc == 0) {
        rc = take_times(r, line, &f.start, &f.end);
    }
    if (rc == 0 && h->n_faults >= HISTORY_FAULTS_MAX) {
        rc = fail(r, "more than 10,000 faults");
    }
    if (rc == 0 && array_reserve(&h->faults, &h->faults_capacity,
                                 h->n_faults + 1, sizeof f) != 0) {
        rc = err_set(r->info, ERR_NOMEM, "out of memory");
    }
    if (rc == 0) {
        f.name = (uint32_t)name;
        if (!take_number(&line->node, 0, &f.node)) {
            f.node = -1;
        }
        h->faults[h->n_faults++] = f;
    }
    return rc;
}

static int add_op(const struct reader *r, const struct line *line)
{
    struct history *h = r->h;
    struct history_op op = {.line = r->number};
    int64_t key, client = 0;
    int rc = take_op(r, line, &op);

    rc = rc != 0 ? rc : take_name(r, &line->key, "the key", &key);
    rc = rc != 0 ? rc : take_times(r, line, &op.start, &op.end);
    if (rc != 0) {
        return rc;
    }
    op.key = (uint32_t)key;
    op.client = take_number(&line->client, 0, &client) ? (uint32_t)client : 0;
    if (is(&line->outcome, "error")) {
        h->n_error++;
        return 0;
    }
    if (is(&line->outcome, "unknown")) {
        h->n_unknown++;
        if (op.op.kind == LINEAR_GET) {
            return 0;
        }
    } else if (is(&line->outcome, "ok")) {
        h->n_ok++;
        op.op.returned = 1; /* its place is not known yet */
        rc = take_result(r, line, &op.op);
    } else {
        rc = fail(r, "outcome must be ok, error or unknown");
    }
    if (rc != 0) {
        return rc;
    }
    if (h->n_ops >= HISTORY_OPS_MAX) {
        return err_set(r->info, ERR_TOOBIG, "more than 50,000,000 operations");
    }
    if (array_reserve(&h->ops, &h->capacity, h->n_ops + 1, sizeof op) != 0) {
        return err_set(r->info, ERR_NOMEM, "out of memory");
    }
    h->ops[h->n_ops++] = op;
    return 0;
}

/* ---- order ---- */

static int by_key(const void *x, const void *y)
{
    const struct history_op *a = x, *b = y;

    if (a->key != b->key) {
        return a->key < b->key ? -1 : 1;
    }
    if (a->start != b->start) {
        return a->start < b->start ? -1 : 1;
    }
    return a->line < b->line ? -1 : a->line > b->line;
}

struct moment {
    uint64_t time;
    bool is_end;
    size_t op;
};

/* At the same time, starts come first: the operations overlap. */
static int by_moment(const void *x, const void *y)
{
    const struct moment *a = x, *b = y;

    if (a->time != b->time) {
        return a->time < b->time ? -1 : 1;
    }
    if (a->is_end != b->is_end) {
        return a->is_end ? 1 : -1;
    }
    return a->op < b->op ? -1 : a->op > b->op;
}

static void set_places(struct history_op *ops, size_t n, struct moment *moments)
{
    size_t n_moments = 0;

    for (size_t i = 0; i < n; i++) {
        moments[n_moments++] = (struct moment){ops[i].start, false, i};
        if (ops[i].op.returned != LINEAR_NEVER) {
            moments[n_moments++] = (struct moment){ops[i].end, true, i};
        }
    }
    qsort(moments, n_moments, sizeof *moments, by_moment);
    for (size_t i = 0; i < n_moments; i++) {
        struct linear_op *op = &ops[moments[i].op].op;
        *(moments[i].is_end ? &op->returned : &op->invoked) = i + 1;
    }
}

bool history_is_counter(const struct history_op *ops, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (ops[i].op.kind == LINEAR_ADD) {
            return true;
        }
    }
    return false;
}

/* Replace the number of a name by the number that it says. */
static bool to_counter(const struct history *h, int64_t *value)
{
    const char *text = names_text(h->names, *value);
    const struct token t = {.at = text, .size = strlen(text)};

    return take_number(&t, INT64_MIN + 1, value);
}

static int use_numbers(const struct history *h, struct history_op *ops,
                       size_t n, struct err_info *info)
{
    for (size_t i = 0; i < n; i++) {
        struct linear_op *op = &ops[i].op;
        bool sees = op->kind == LINEAR_GET && !op->absent;
        bool writes = op->kind == LINEAR_SET || op->kind == LINEAR_CAS;
        if ((sees && !to_counter(h, &op->result)) ||
            (writes && !to_counter(h, &op->argument)) ||
            (op->kind == LINEAR_CAS && !to_counter(h, &op->expected))) {
            char key[HISTORY_SHOWN_MAX];
            return err_set(info, ERR_INVALID,
                           "line %zu: key %s has incr operations, so its "
                           "values must be numbers",
                           ops[i].line, history_show(h, ops[i].key, key));
        }
    }
    return 0;
}

size_t history_key_size(const struct history *h, size_t first)
{
    size_t end = first;

    while (end < h->n_ops && h->ops[end].key == h->ops[first].key) {
        end++;
    }
    return end - first;
}

static int arrange(struct history *h, struct err_info *info)
{
    struct moment *moments = calloc(2 * h->n_ops + 1, sizeof *moments);
    int rc = 0;

    if (moments == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    if (h->n_ops > 0) {
        qsort(h->ops, h->n_ops, sizeof *h->ops, by_key);
    }
    for (size_t i = 0; i < h->n_ops && rc == 0;) {
        size_t n = history_key_size(h, i);
        set_places(&h->ops[i], n, moments);
        if (history_is_counter(&h->ops[i], n)) {
            rc = use_numbers(h, &h->ops[i], n, info);
        }
        i += n;
    }
    free(moments);
    return rc;
}

/* Read the next line, with its end. Returns its size, 0 at the end of the file,
 * or an error. */
static int read_line(struct reader *r, FILE *in, char text[HISTORY_LINE_MAX])
{
    int size = 0, c = 0;

    r->number++;
    while (c != '\n' && (c = getc_unlocked(in)) != EOF) {
        if (c == 0) {
            return fail(r, "has a zero byte; a history is JSON lines in UTF-8");
        }
        if (size == HISTORY_LINE_MAX - 1) {
            return err_set(r->info, ERR_TOOBIG, "line %zu is longer than 1 MiB",
                           r->number);
        }
        text[size++] = (char)c;
    }
    text[size] = '\0';
    return ferror(in) ? err_set(r->info, ERR_IO, "cannot read the history")
                      : size;
}

int history_read(struct history *h, FILE *in, struct err_info *info)
{
    struct reader r = {h, info, 0};
    char *text = malloc(HISTORY_LINE_MAX);
    int rc = 0;

    *h = (struct history){.names = names_new()};
    if (text == NULL || h->names == NULL) {
        free(text);
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    while (rc == 0 && (rc = read_line(&r, in, text)) > 0) {
        char *at = skip_spaces(text + value_bom_size(text, (size_t)rc));
        struct line line;
        rc = 0;
        if (*at != '\0') {
            rc = parse(&r, at, &line);
            rc = rc != 0                 ? rc
                 : line.fault.at != NULL ? add_fault(&r, &line)
                                         : add_op(&r, &line);
        }
    }
    if (rc == 0 && h->n_ok + h->n_error + h->n_unknown == 0) {
        rc = err_set(info, ERR_INVALID, "the history has no operations");
    }
    free(text);
    return rc != 0 ? rc : arrange(h, info);
}

void history_free(struct history *h)
{
    free(h->ops);
    free(h->faults);
    names_free(h->names);
}

char *history_show(const struct history *h, int64_t name,
                   char out[HISTORY_SHOWN_MAX])
{
    const char *text = names_text(h->names, name);

    return err_escape(out, HISTORY_SHOWN_MAX, text, strlen(text));
}
