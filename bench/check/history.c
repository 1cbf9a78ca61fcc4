/* Reading of histories; see history.h. */
#include "bench/check/history.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <yajl/yajl_parse.h>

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
    char *decoded; /* HISTORY_LINE_MAX bytes, for the tokens of a line */
};

static int fail(const struct reader *r, const char *problem)
{
    return err_set(r->info, ERR_INVALID, "line %zu: %s", r->number, problem);
}

static char *skip_spaces(char *at)
{
    return at + strspn(at, " \t\r\n");
}

/* Whether the text begins with "\\ud" and one of these digits. */
static bool is_surrogate(const char *at, const char *digits)
{
    return strncasecmp(at, "\\ud", 3) == 0 && strspn(at + 3, digits) > 0;
}

/* Different strings must stay different. But yajl replaces the first half of a
 * surrogate pair that lacks the second, and a zero byte would end a name. So
 * these escapes stay as text, after a byte that UTF-8 does not use. */
static void keep_lossy_escapes(char *at)
{
    for (; (at = strchr(at, '\\')) != NULL && at[1] != '\0'; at += 2) {
        if (at[1] == 'u' && strspn(at + 2, "0123456789abcdefABCDEF") >= 4 &&
            (strncmp(at + 2, "0000", 4) == 0 ||
             (is_surrogate(at, "89abAB") &&
              !is_surrogate(at + 6, "cdefCDEF")))) {
            at[0] = '\xff';
            for (int i = 2; i < 6; i++) {
                at[i] = (char)tolower((unsigned char)at[i]);
            }
        }
    }
}

static bool is(const struct token *t, const char *text)
{
    return t->size == strlen(text) && memcmp(t->at, text, t->size) == 0;
}

/* The context of yajl's callbacks, which return 0 to refuse the line. */
struct parser {
    struct line *line;
    struct token *member; /* takes the next value; NULL: it is ignored */
    char *unused;         /* in reader.decoded */
    bool is_open;
};

static int on_key(void *ctx, const unsigned char *text, size_t size)
{
    struct parser *p = ctx;
    struct line *out = p->line;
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
    const struct token name = {(const char *)text, size, true};

    p->member = NULL;
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        if (is(&name, members[i].name)) {
            p->member = members[i].to;
        }
    }
    return 1;
}

/* No value is longer than its JSON, so all values of a line fit. */
static int keep(struct parser *p, const void *text, size_t size, bool string)
{
    if (p->member != NULL) {
        *p->member =
            (struct token){memcpy(p->unused, text, size), size, string};
        p->unused += size;
    }
    return 1;
}

static int on_string(void *ctx, const unsigned char *text, size_t size)
{
    return keep(ctx, text, size, true);
}

static int on_number(void *ctx, const char *text, size_t size)
{
    return keep(ctx, text, size, false);
}

static int on_boolean(void *ctx, int value)
{
    return keep(ctx, value ? "true" : "false", value ? 4 : 5, false);
}

static int on_null(void *ctx)
{
    return keep(ctx, "null", 4, false);
}

/* An array or object begins: only the line itself may be one. */
static int on_start(void *ctx)
{
    struct parser *p = ctx;
    bool is_nested = p->is_open;

    p->is_open = true;
    return !is_nested;
}

static int parse(const struct reader *r, char *at, struct line *out)
{
    static const yajl_callbacks callbacks = {.yajl_null = on_null,
                                             .yajl_boolean = on_boolean,
                                             .yajl_number = on_number,
                                             .yajl_string = on_string,
                                             .yajl_map_key = on_key,
                                             .yajl_start_map = on_start,
                                             .yajl_start_array = on_start};
    struct parser p = {.line = out, .unused = r->decoded};
    yajl_handle yajl = yajl_alloc(&callbacks, NULL, &p);
    bool is_valid;

    *out = (struct line){0};
    if (yajl == NULL) {
        return err_set(r->info, ERR_NOMEM, "out of memory");
    }
    keep_lossy_escapes(at);
    (void)yajl_config(yajl, yajl_dont_validate_strings, 1);
    is_valid =
        *at == '{' &&
        yajl_parse(yajl, (unsigned char *)at, strlen(at)) == yajl_status_ok &&
        yajl_complete_parse(yajl) == yajl_status_ok;
    yajl_free(yajl);
    return is_valid ? 0
                    : fail(r, "expected a JSON object of strings, numbers, "
                              "true, false and null; is the line complete?");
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

static bool is_null(const struct token *t)
{
    return t->at != NULL && !t->string && is(t, "null");
}

static int need(const struct reader *r, const struct token *t, const char *what)
{
    return t->at == NULL || is_null(t)
               ? err_set(r->info, ERR_INVALID, "line %zu: %s is missing",
                         r->number, what)
               : 0;
}

static int take_name(const struct reader *r, const struct token *t,
                     const char *what, int64_t *out)
{
    if (need(r, t, what) != 0) {
        return ERR_INVALID;
    }
    *out = names_number(r->h->names, t->at, t->size);
    return *out < 0 ? err_set(r->info, ERR_NOMEM, "out of memory") : 0;
}

static int take_result(const struct reader *r, const struct line *line,
                       struct linear_op *op)
{
    const struct token *t = &line->result;

    if (op->kind == LINEAR_GET) {
        op->absent = is_null(t);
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
        return fail(r, "op must be set, get, cas, incr, del, push or pop");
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

static int count_outcome(const struct reader *r, const struct line *line)
{
    struct history *h = r->h;
    size_t *n = is(&line->outcome, "ok")        ? &h->n_ok
                : is(&line->outcome, "error")   ? &h->n_error
                : is(&line->outcome, "unknown") ? &h->n_unknown
                                                : NULL;

    if (n == NULL) {
        return fail(r, "outcome must be ok, error or unknown");
    }
    if (h->n_ok + h->n_unknown >= HISTORY_OPS_MAX && n != &h->n_error) {
        return err_set(r->info, ERR_TOOBIG, "more than 50,000,000 operations");
    }
    ++*n;
    return 0;
}

static int add_job(const struct reader *r, const struct line *line)
{
    struct jobs_request q = {.is_push = is(&line->op, "push"),
                             .is_unknown = is(&line->outcome, "unknown"),
                             .list = line->key.at,
                             .list_size = line->key.size,
                             .line = r->number};
    const struct token *job = q.is_push ? &line->value : &line->result;
    int rc = need(r, &line->key, "the key");

    rc = rc != 0 ? rc : take_times(r, line, &q.start, &q.end);
    rc = rc != 0 ? rc : count_outcome(r, line);
    if (rc != 0 || is(&line->outcome, "error")) {
        return rc;
    }
    if (q.is_push || (!q.is_unknown && !is_null(job))) {
        rc = need(r, job, q.is_push ? "the value" : "the result");
        q.job = job->at;
        q.job_size = job->size;
    }
    if (rc == 0 && (rc = jobs_add(r->h->jobs, &q)) != 0) {
        return rc == ERR_INVALID ? fail(r, "another push has the same job")
                                 : err_set(r->info, rc, "out of memory");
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
    rc = rc != 0 ? rc : count_outcome(r, line);
    if (rc != 0) {
        return rc;
    }
    op.key = (uint32_t)key;
    op.client = take_number(&line->client, 0, &client) ? (uint32_t)client : 0;
    if (is(&line->outcome, "ok")) {
        op.op.returned = 1; /* its place is not known yet */
        rc = take_result(r, line, &op.op);
    } else if (is(&line->outcome, "error") || op.op.kind == LINEAR_GET) {
        return 0;
    }
    if (rc != 0) {
        return rc;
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
    struct reader r = {h, info, 0, NULL};
    char *text = malloc(2 * HISTORY_LINE_MAX);
    int rc = 0;

    *h = (struct history){.names = names_new(), .jobs = jobs_new()};
    if (text == NULL || h->names == NULL || h->jobs == NULL) {
        free(text);
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    r.decoded = text + HISTORY_LINE_MAX;
    while (rc == 0 && (rc = read_line(&r, in, text)) > 0) {
        char *at = skip_spaces(text + value_bom_size(text, (size_t)rc));
        struct line line;
        rc = 0;
        if (*at != '\0') {
            rc = parse(&r, at, &line);
            rc = rc != 0                 ? rc
                 : line.fault.at != NULL ? add_fault(&r, &line)
                 : is(&line.op, "push") || is(&line.op, "pop")
                     ? add_job(&r, &line)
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
    jobs_free(h->jobs);
}

char *history_show(const struct history *h, int64_t name,
                   char out[HISTORY_SHOWN_MAX])
{
    const char *text = names_text(h->names, name);

    return err_escape(out, HISTORY_SHOWN_MAX, text, strlen(text));
}
