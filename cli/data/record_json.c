/* Parsing of a JSON object by YAJL; see record.h. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/data/record.h"
#include "cli/data/record_json.h"
#include "cli/output/text.h"
#include "util/ascii.h"

enum member { KEY, VALUE, EXPIRY, TYPE, DB, N_MEMBERS };

struct parsing {
    struct record *record;
    /* Where the next decoded string is stored: in the line itself, in the part
     * that the parser has already passed. */
    char *to;
    bool in_object;
    enum member member; /* the member whose value comes next */
    bool base64;
    bool seen[N_MEMBERS];
    struct err_info *info;
};

static const char *const member_names[] = {"key", "value", "expire_at_ms",
                                           "type", "db"};

/* The callbacks return 0 to stop, after setting the message. */
static int fail(const struct parsing *p, const char *problem)
{
    if (p->in_object) {
        err_set(p->info, ERR_INVALID, "\"%s\" %s", member_names[p->member],
                problem);
    } else {
        err_set(p->info, ERR_INVALID,
                "expected a JSON object {\"key\":..., \"value\":...}");
    }
    return 0;
}

static int take_name(void *ctx, const unsigned char *name, size_t size)
{
    static const char *const names[] = {"key",         "value", "expire_at_ms",
                                        "type",        "db",    "key_base64",
                                        "value_base64"};
    struct parsing *p = ctx;
    char shown[64];
    for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (size == strlen(names[i]) &&
            strncasecmp((const char *)name, names[i], size) == 0) {
            p->member = (enum member)(i % N_MEMBERS);
            p->base64 = i >= N_MEMBERS;
            if (p->seen[p->member]) {
                return fail(p, "is given twice");
            }
            p->seen[p->member] = true;
            return 1;
        }
    }
    err_set(p->info, ERR_INVALID,
            "unknown member \"%s\"; use key, value, key_base64, value_base64, "
            "expire_at_ms, type or db",
            err_escape(shown, sizeof(shown), name, size));
    return 0;
}

/* Take the value of a member: a string, or a number in the form in which it is
 * written. */
static int take_text(void *ctx, const char *text, size_t size)
{
    struct parsing *p = ctx;
    struct record *r = p->record;
    if (!p->in_object) {
        return fail(p, "");
    }
    if (p->member == EXPIRY) {
        return record_parse_expiry(r, text, size, p->info) == 0;
    }
    if (p->member == DB) {
        return record_parse_db(r, text, size, p->info) == 0;
    }
    if (p->member == TYPE) {
        return bytes_is((struct bytes){(const uint8_t *)text, size},
                        "string") ||
               fail(p, "must be \"string\" unless \"value\" is an array");
    }
    char *data = memmove(p->to, text, size);
    p->to += size;
    if (!text_is_utf8(data, size)) {
        return fail(p, "is not UTF-8; use --encoding, or key_base64 and "
                       "value_base64");
    }
    if (p->base64 && text_decode_base64(data, &size) != 0) {
        return fail(p, "is not base64");
    }
    *(p->member == KEY ? &r->key : &r->value) = data;
    *(p->member == KEY ? &r->key_size : &r->value_size) = size;
    return 1;
}

static int take_string(void *ctx, const unsigned char *text, size_t size)
{
    return take_text(ctx, (const char *)text, size);
}

static int take_boolean(void *ctx, int value)
{
    return value ? take_text(ctx, "true", 4) : take_text(ctx, "false", 5);
}

static int take_null(void *ctx)
{
    const struct parsing *p = ctx;
    return p->in_object && p->member == EXPIRY
               ? 1
               : fail(p, "is null; write a string");
}

static int take_array(void *ctx)
{
    return fail(ctx, "is an array; write it as a string");
}

static int take_object(void *ctx)
{
    struct parsing *p = ctx;
    if (p->in_object) {
        return fail(p, "is an object; write it as a string");
    }
    p->in_object = true;
    return 1;
}

/* The code unit of the escape \uXXXX at text; -1 if there is none. */
static int32_t code_unit(const char *text, const char *end)
{
    return end - text >= 6 && text[0] == '\\' && text[1] == 'u'
               ? ascii_parse_hex(text + 2, 4)
               : -1;
}

/* Whether a \u escape is only half of a surrogate pair. Such input is refused,
 * because YAJL would silently replace it with other characters. */
static bool has_lone_surrogate(const char *text, const char *end)
{
    enum { MASK = 0xfc00, HIGH = 0xd800, LOW = 0xdc00 };
    while ((text = memchr(text, '\\', (size_t)(end - text))) != NULL &&
           end - text >= 6) {
        int32_t kind = code_unit(text, end) & MASK;
        if (kind == LOW ||
            (kind == HIGH && (code_unit(text + 6, end) & MASK) != LOW)) {
            return true;
        }
        text += kind == HIGH ? 12 : 2;
    }
    return false;
}

static int fail_syntax(yajl_handle parser, struct err_info *info)
{
    unsigned char *error = yajl_get_error(parser, 0, NULL, 0);
    const char *text = error != NULL ? (const char *)error : "";
    const char *colon = strstr(text, ": ");
    text = colon != NULL ? colon + 2 : text;
    err_set(info, ERR_INVALID, "invalid JSON: %.*s", (int)strcspn(text, ".\n"),
            text);
    yajl_free_error(parser, error);
    return ERR_INVALID;
}

int record_json_run(const yajl_callbacks *callbacks, void *ctx, char *text,
                    size_t size, struct err_info *info)
{
    if (has_lone_surrogate(text, text + size)) {
        return err_set(info, ERR_INVALID,
                       "a \\u escape is half of a surrogate pair");
    }
    yajl_handle parser = yajl_alloc(callbacks, NULL, ctx);
    if (parser == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    (void)yajl_config(parser, yajl_dont_validate_strings, 1);
    yajl_status status = yajl_parse(parser, (unsigned char *)text, size);
    if (status == yajl_status_ok) {
        status = yajl_complete_parse(parser);
    }
    int rc = status == yajl_status_ok      ? 0
             : status == yajl_status_error ? fail_syntax(parser, info)
                                           : ERR_INVALID;
    yajl_free(parser);
    return rc;
}

int record_parse_json(struct record *r, char *line, size_t size,
                      struct err_info *info)
{
    static const yajl_callbacks callbacks = {.yajl_null = take_null,
                                             .yajl_boolean = take_boolean,
                                             .yajl_number = take_text,
                                             .yajl_string = take_string,
                                             .yajl_start_map = take_object,
                                             .yajl_map_key = take_name,
                                             .yajl_start_array = take_array};
    struct parsing p = {.record = r, .to = line, .info = info};
    memset(r, 0, sizeof(*r));
    int rc = record_json_run(&callbacks, &p, line, size, info);
    if (rc == 0 && (r->key == NULL || r->value == NULL)) {
        return err_set(info, ERR_INVALID, "the object has no \"%s\"",
                       r->key == NULL ? "key" : "value");
    }
    return rc;
}
