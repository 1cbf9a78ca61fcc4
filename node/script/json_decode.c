/* Parses JSON into a Lua value. The text ends at its first NUL, which every
 * string of Lua has after its last byte. Source: RFC 8259. */
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "node/script/json.h"
#include "util/ascii.h"

/* The first six are in the order of PUNCTUATION. */
enum token {
    OBJECT_BEGIN,
    OBJECT_END,
    ARRAY_BEGIN,
    ARRAY_END,
    COLON,
    COMMA,
    END,
    INVALID,
    /* The tokens from here on have already pushed their value onto the Lua
     * stack. */
    STRING,
    NUMBER,
    BOOLEAN,
    NULL_VALUE
};

#define PUNCTUATION "{}[]:,"

struct decoder {
    lua_State *lua;
    struct vm *vm;
    const struct json_settings *settings;
    const char *start, *at;
    enum token token;
    const char *token_start; /* for INVALID, the place of the error */
    const char *problem;     /* the error text of an INVALID token */
    struct vm_text scratch;
};

static void __attribute__((noreturn)) unexpected(const struct decoder *d,
                                                 const char *expected)
{
    static const char *const names[] = {
        "T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END",
        "T_COLON",     "T_COMMA",   "T_END",       NULL,
        "T_STRING",    "T_NUMBER",  "T_BOOLEAN",   "T_NULL"};

    vm_error(d->lua, "Expected %s but found %s at character %d", expected,
             d->token == INVALID ? d->problem : names[d->token],
             (int)(d->token_start - d->start) + 1);
}

static enum token invalid(struct decoder *d, const char *problem)
{
    d->token_start = d->at;
    d->problem = problem;
    return INVALID;
}

/* The value of an escape \uXXXX at the start of `text`; -1 if there is no such
 * escape. */
static int32_t code_unit(const char *text)
{
    return text[0] == '\\' && text[1] == 'u' ? ascii_parse_hex(text + 2, 4)
                                             : -1;
}

/* Convert one escape, or a pair of surrogates, to UTF-8. */
static bool take_unicode(struct decoder *d)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    int32_t code = code_unit(d->at);
    int n_more;

    if (code < 0 || (code >= 0xdc00 && code < 0xe000)) {
        return false;
    }
    if (code >= 0xd800 && code < 0xdc00) {
        int32_t low = code_unit(d->at + 6);

        if (low < 0xdc00 || low >= 0xe000) {
            return false;
        }
        code = 0x10000 + (code - 0xd800) * 0x400 + (low - 0xdc00);
        d->at += 6;
    }
    d->at += 6;
    n_more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    vm_text_byte(&d->scratch, leads[n_more] | code >> 6 * n_more);
    while (n_more-- > 0) {
        vm_text_byte(&d->scratch, 0x80 | (code >> 6 * n_more & 0x3f));
    }
    return true;
}

static enum token take_string(struct decoder *d)
{
    static const char letters[] = "\"\\/bfnrt";

    d->scratch.size = 0;
    for (d->at++; *d->at != '"';) {
        size_t n = strcspn(d->at, "\"\\");
        const char *known;

        vm_work(d->vm, 4 + n / VM_WORK_BYTES);
        if (n > 0) {
            vm_text_add(&d->scratch, d->at, n);
            d->at += n;
            continue;
        }
        if (*d->at == '\0') {
            return invalid(d, "unexpected end of string");
        }
        known = memchr(letters, d->at[1], sizeof letters - 1);
        if (known != NULL) {
            vm_text_byte(&d->scratch, "\"\\/\b\f\n\r\t"[known - letters]);
            d->at += 2;
        } else if (d->at[1] != 'u') {
            return invalid(d, "invalid escape code");
        } else if (!take_unicode(d)) {
            return invalid(d, "invalid unicode escape code");
        }
    }
    d->at++;
    vm_text_push(&d->scratch);
    return STRING;
}

/* Whether the text begins like a number that strtod accepts but JSON does not:
 * +1, 0x1, 01, inf or nan. */
static bool is_non_json_number(const char *text)
{
    if (*text == '+') {
        return true;
    }
    text += *text == '-';
    if (text[0] == '0') {
        return (text[1] | 0x20) == 'x' || isdigit((uint8_t)text[1]);
    }
    return !isdigit((uint8_t)*text) && (strncasecmp(text, "inf", 3) == 0 ||
                                        strncasecmp(text, "nan", 3) == 0);
}

static enum token __attribute__((noinline)) take_number(struct decoder *d)
{
    bool is_non_json = is_non_json_number(d->at);
    bool is_refused = is_non_json && d->settings->decode_invalid == JSON_REFUSE;
    char *end;
    double n;

    if (*d->at != '-' && !isdigit((uint8_t)*d->at) &&
        (!is_non_json || is_refused)) {
        return invalid(d, "invalid token");
    }
    n = strtod(d->at, &end);
    if (is_refused || end == d->at) {
        return invalid(d, "invalid number");
    }
    d->at = end;
    lua_pushnumber(d->lua, n);
    return NUMBER;
}

static bool take_word(struct decoder *d, const char *word)
{
    size_t size = strlen(word);
    bool found = *d->at == *word && strncmp(d->at, word, size) == 0;

    d->at += found ? size : 0;
    return found;
}

static void advance(struct decoder *d)
{
    static const char punctuation[] = PUNCTUATION;
    const char *symbol;

    vm_work(d->vm, 8);
    d->at += strspn(d->at, " \t\r\n");
    d->token_start = d->at;
    symbol = strchr(punctuation, *d->at);
    /* Strchr also finds the final NUL, whose position is END. */
    if (symbol != NULL) {
        d->token = (enum token)(symbol - punctuation);
        d->at += d->token != END;
    } else if (*d->at == '"') {
        d->token = take_string(d);
    } else if (take_word(d, "true") || take_word(d, "false")) {
        lua_pushboolean(d->lua, *d->token_start == 't');
        d->token = BOOLEAN;
    } else if (take_word(d, "null")) {
        lua_pushlightuserdata(d->lua, NULL);
        d->token = NULL_VALUE;
    } else {
        d->token = take_number(d);
    }
}

static void parse_value(struct decoder *d, int depth);

static void parse_member(struct decoder *d, int depth)
{
    if (d->token != STRING) {
        unexpected(d, "object key string");
    }
    advance(d);
    if (d->token != COLON) {
        unexpected(d, "colon");
    }
    advance(d);
    parse_value(d, depth);
    lua_rawset(d->lua, -3);
}

static void parse_table(struct decoder *d, int depth)
{
    enum token close = d->token == OBJECT_BEGIN ? OBJECT_END : ARRAY_END;

    if (depth > d->settings->decode_depth_max || vm_stack_is_full(d->vm) ||
        !lua_checkstack(d->lua, 6)) {
        vm_error(d->lua,
                 "Found too many nested data structures (%d) at character %d",
                 depth, (int)(d->at - d->start));
    }
    lua_newtable(d->lua);
    advance(d);
    if (d->token == close) {
        return;
    }
    for (int i = 1;; i++) {
        if (close == OBJECT_END) {
            parse_member(d, depth);
        } else {
            parse_value(d, depth);
            lua_rawseti(d->lua, -2, i);
        }
        advance(d);
        if (d->token == close) {
            return;
        }
        if (d->token != COMMA) {
            unexpected(d, close == OBJECT_END ? "comma or object end"
                                              : "comma or array end");
        }
        advance(d);
    }
}

/* Parse the value that begins with the current token. A token that is a whole
 * value has already pushed that value. */
static void parse_value(struct decoder *d, int depth)
{
    if (d->token == OBJECT_BEGIN || d->token == ARRAY_BEGIN) {
        parse_table(d, depth + 1);
    } else if (d->token < STRING) {
        unexpected(d, "value");
    }
}

void json_decode(lua_State *lua, const struct json_settings *settings)
{
    struct bytes text = vm_check_bytes(lua, 1);
    struct decoder d = {.lua = lua, .vm = vm_of(lua), .settings = settings};

    if (text.size >= 2 && (text.data[0] == 0 || text.data[1] == 0)) {
        vm_error(lua, "JSON parser does not support UTF-16 or UTF-32");
    }
    d.start = d.at = (const char *)text.data;
    vm_text_init(&d.scratch, lua);
    advance(&d);
    parse_value(&d, 0);
    advance(&d);
    if (d.token != END) {
        unexpected(&d, "the end");
    }
}
