/* Turns the text of a syntax into the tree of arguments of COMMAND DOCS. The
 * texts are constants, so an invalid one fails an assertion. */
#include "node/command/syntax.h"

#include <assert.h>

#include "node/resp/resp.h"

enum { ARGUMENTS_MAX = 64 };

struct argument {
    enum { VALUE, TOKEN, BLOCK, ONE_OF } kind;
    struct bytes name; /* the name of a VALUE, such as "seconds" */
    /* The literal word before it, such as "EX"; empty if there is none. */
    struct bytes token;
    bool is_optional, is_multiple, repeats_token;
    const char *start; /* where the argument begins in the syntax text */
    struct argument *first, *next;
};

struct parser {
    const char *at;
    struct argument arguments[ARGUMENTS_MAX];
    unsigned n;
};

/* ---- parsing ---- */

static struct argument *add(struct parser *p, struct argument a)
{
    assert(p->n < ARGUMENTS_MAX);
    p->arguments[p->n] = a;
    return &p->arguments[p->n++];
}

static bool is_name(char first)
{
    return first >= 'a' && first <= 'z';
}

static struct bytes take_word(struct parser *p)
{
    struct bytes word = {(const uint8_t *)p->at, strcspn(p->at, " ]>")};

    assert(word.size > 0);
    p->at += word.size;
    return word;
}

/* Parse "name", "WORD" or "WORD name". */
static struct argument *parse_words(struct parser *p)
{
    struct argument a = {.kind = TOKEN, .start = p->at};

    if (!is_name(*p->at)) {
        a.token = take_word(p);
        p->at += *p->at == ' ';
    }
    if (is_name(*p->at)) {
        a.kind = VALUE;
        a.name = take_word(p);
    }
    return add(p, a);
}

/* Combine a list of arguments into one ONE_OF or BLOCK argument. A list of one
 * argument is returned as it is. */
static struct argument *join(struct parser *p, struct argument *first,
                             bool are_choices)
{
    assert(first != NULL);
    return first->next == NULL
               ? first
               : add(p, (struct argument){.kind = are_choices ? ONE_OF : BLOCK,
                                          .start = first->start,
                                          .first = first});
}

/* If a repetition such as "[field value ...]" comes next, skip it and return
 * true. The list already ends with the same words, "field value"; join these
 * and mark them as repeatable. */
static bool parse_repetition(struct parser *p, struct argument **list)
{
    static const char ending[] = " ...]";
    const char *end = p->at + 1 + strcspn(p->at + 1, "[]") + 1;
    size_t size = (size_t)(end - p->at - 1);
    const char *start;

    if (*p->at != '[' || size < sizeof ending ||
        strncmp(end - strlen(ending), ending, strlen(ending)) != 0) {
        return false;
    }
    size -= strlen(ending);
    assert(*list != NULL && (size_t)(p->at - (*list)->start) > size);
    start = p->at - 1 - size;
    assert(memcmp(start, p->at + 1, size) == 0);
    while ((*list)->next != NULL && (*list)->next->start <= start) {
        list = &(*list)->next;
    }
    *list = join(p, *list, false);
    (*list)->is_multiple = true;
    (*list)->repeats_token = (*list)->token.size > 0 && (*list)->start == start;
    p->at = end;
    return true;
}

static struct argument *parse_list(struct parser *p);

/* Parse "[a | b]" or "<a | b>". */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the brackets of a constant */
static struct argument *parse_group(struct parser *p)
{
    const char *start = p->at;
    struct argument *first = NULL, **end = &first, *group;

    do {
        p->at++;
        *end = join(p, parse_list(p), false);
        end = &(*end)->next;
    } while (*p->at == '|');
    assert(*p->at == (*start == '[' ? ']' : '>'));
    p->at++;
    group = join(p, first, true);
    group->is_optional = *start == '[';
    group->start = start;
    if (*p->at == '.') {
        group->is_multiple = true;
        (void)take_word(p);
    }
    return group;
}

/* Parse arguments up to the end of the text, or to the next "]", ">" or "|".
 * Returns NULL if there are none. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static struct argument *parse_list(struct parser *p)
{
    struct argument *first = NULL;

    while (p->at += *p->at == ' ', strchr("]>|", *p->at) == NULL) {
        struct argument **end = &first;

        if (parse_repetition(p, &first)) {
            continue;
        }
        while (*end != NULL) {
            end = &(*end)->next;
        }
        *end = *p->at == '[' || *p->at == '<' ? parse_group(p) : parse_words(p);
    }
    return first;
}

static const struct argument *parse(struct parser *p, const char *text)
{
    const struct argument *first;

    p->at = text;
    p->n = 0;
    first = parse_list(p);
    assert(*p->at == '\0');
    return first;
}

/* ---- counting ---- */

/* NOLINTNEXTLINE(misc-no-recursion) */
static unsigned count_required(const struct argument *a, bool are_choices)
{
    unsigned total = are_choices ? ARGUMENTS_MAX : 0;

    for (; a != NULL; a = a->next) {
        unsigned n = a->is_optional
                         ? 0
                         : count_required(a->first, a->kind == ONE_OF) +
                               (a->token.size > 0) + (a->kind == VALUE);
        total = !are_choices ? total + n : n < total ? n : total;
    }
    return total;
}

unsigned syntax_count_required(const struct syntax *syntax)
{
    struct parser p;

    return (strchr(syntax->name, ' ') != NULL ? 2 : 1) +
           count_required(parse(&p, syntax->arguments), false);
}

/* ---- the reply ---- */

/* A space precedes and follows each name of the list. */
static bool is_among(struct bytes name, const char *list)
{
    for (const char *at = list + 1; *at != '\0'; at += strcspn(at, " ") + 1) {
        if (strncmp(at, (const char *)name.data, name.size) == 0 &&
            at[name.size] == ' ') {
            return true;
        }
    }
    return false;
}

/* The type of an argument in COMMAND DOCS. For a value, it follows from the
 * name. redis-cli stops giving hints after a word that does not match its type,
 * so a value that is not always a number has the type "string". */
static const char *type_of(const struct argument *a)
{
    static const char *const kinds[] = {
        [TOKEN] = "pure-token", [BLOCK] = "block", [ONE_OF] = "oneof"};

    if (a->kind != VALUE) {
        return kinds[a->kind];
    }
    if (is_among(a->name, " key key1 key2 newkey source destination destkey "
                          "sourcekey ")) {
        return "key";
    }
    if (is_among(a->name, " bit count cursor db decrement index index1 index2 "
                          "len limit milliseconds numkeys numreplicas offset "
                          "protover rank revision seconds slot ttl ")) {
        return "integer";
    }
    if (is_among(a->name, " height latitude longitude radius score weight "
                          "width ")) {
        return "double";
    }
    if (is_among(a->name, " unix-time-seconds unix-time-milliseconds ")) {
        return "unix-time";
    }
    return bytes_is(a->name, "pattern") ? "pattern" : "string";
}

/* Reply with the name of an argument, in lower case. A group of arguments takes
 * the name of its first. */
static void reply_name(const struct argument *a, struct buffer *reply)
{
    char lower[COMMAND_NAME_MAX];
    struct bytes name;

    while (a->first != NULL) {
        a = a->first;
    }
    name = a->kind == VALUE ? a->name : a->token;
    assert(name.size <= sizeof lower);
    for (size_t i = 0; i < name.size; i++) {
        bool is_upper = name.data[i] >= 'A' && name.data[i] <= 'Z';
        lower[i] = (char)(name.data[i] + (is_upper ? 'a' - 'A' : 0));
    }
    resp_bulk(reply, lower, name.size);
}

static void reply_flags(const struct argument *a, bool resp3,
                        struct buffer *reply)
{
    (resp3 ? resp_set : resp_array)(
        reply, (size_t)a->is_optional + a->is_multiple + a->repeats_token);
    if (a->is_optional) {
        resp_simple(reply, "optional");
    }
    if (a->is_multiple) {
        resp_simple(reply, "multiple");
    }
    if (a->repeats_token) {
        resp_simple(reply, "multiple_token");
    }
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void reply_list(const struct argument *first, bool resp3,
                       struct buffer *reply)
{
    size_t n = 0;

    for (const struct argument *a = first; a != NULL; a = a->next) {
        n++;
    }
    resp_array(reply, n);
    for (const struct argument *a = first; a != NULL; a = a->next) {
        bool has_flags = a->is_optional || a->is_multiple;

        resp_pairs(reply, resp3,
                   (size_t)2 + (a->token.size > 0) + has_flags +
                       (a->first != NULL));
        resp_text(reply, "name");
        reply_name(a, reply);
        resp_text(reply, "type");
        resp_text(reply, type_of(a));
        if (a->token.size > 0) {
            resp_text(reply, "token");
            resp_bulk(reply, a->token.data, a->token.size);
        }
        if (has_flags) {
            resp_text(reply, "flags");
            reply_flags(a, resp3, reply);
        }
        if (a->first != NULL) {
            resp_text(reply, "arguments");
            reply_list(a->first, resp3, reply);
        }
    }
}

void syntax_reply(const struct syntax *syntax, bool resp3, struct buffer *reply)
{
    struct parser p;

    reply_list(parse(&p, syntax->arguments), resp3, reply);
}
