/* Writes a Lua value as JSON. */
#include <limits.h>
#include <math.h>

#include "node/script/json.h"

struct encoder {
    lua_State *lua;
    struct vm *vm;
    const struct json_settings *settings;
    struct vm_text out;
};

static void __attribute__((noreturn)) refuse(const struct encoder *e, int index,
                                             const char *reason)
{
    vm_error(e->lua, "Cannot serialise %s: %s", luaL_typename(e->lua, index),
             reason);
}

static void add_word(struct encoder *e, const char *word)
{
    vm_text_add(&e->out, word, strlen(word));
}

static void add_escape(struct encoder *e, uint8_t c)
{
    static const char plain[] = "\"\\/\b\f\n\r\t";
    static const char digits[] = "0123456789abcdef";
    const char *known = memchr(plain, c, sizeof plain - 1);

    vm_text_byte(&e->out, '\\');
    if (known != NULL) {
        vm_text_byte(&e->out, "\"\\/bfnrt"[known - plain]);
    } else {
        add_word(e, "u00");
        vm_text_byte(&e->out, digits[c >> 4]);
        vm_text_byte(&e->out, digits[c & 15]);
    }
}

static void add_string(struct encoder *e, int index)
{
    struct bytes text = vm_bytes(e->lua, index);
    size_t copied = 0;

    vm_text_byte(&e->out, '"');
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];

        if (c < ' ' || c == '"' || c == '\\' || c == '/' || c == 0x7f) {
            vm_work(e->vm, 4);
            vm_text_add(&e->out, text.data + copied, i - copied);
            add_escape(e, c);
            copied = i + 1;
        } else if (i % VM_PIECE_BYTES == 0) {
            (void)vm_work_piece(e->vm, text.size - i);
        }
    }
    vm_text_add(&e->out, text.data + copied, text.size - copied);
    vm_text_byte(&e->out, '"');
}

/* Not inlined, so that the stack frames of the recursive callers stay small. */
static void __attribute__((noinline)) add_number(struct encoder *e, int index)
{
    lua_Number n = lua_tonumber(e->lua, index);
    int invalid = e->settings->encode_invalid;
    char text[VM_NUMBER_MAX];

    if (!isfinite(n) && invalid == JSON_REFUSE) {
        refuse(e, index, "must not be NaN or Inf");
    } else if (!isfinite(n) && invalid == JSON_AS_NULL) {
        add_word(e, "null");
    } else if (isnan(n)) {
        add_word(e, "nan");
    } else {
        vm_text_add(&e->out, text,
                    vm_format_number(text, n, e->settings->precision));
    }
}

/* The length of the table on top of the stack, if it is encoded as a JSON
 * array. Returns 0 if it is encoded as an object. */
static int array_length(const struct encoder *e)
{
    lua_State *lua = e->lua;
    const struct json_settings *s = e->settings;
    int64_t largest = 0, n = 0;

    for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1), n++) {
        lua_Number key =
            lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

        vm_work(e->vm, 4);
        if (key < 1 || key > INT_MAX || key != floor(key)) {
            lua_pop(lua, 2);
            return 0;
        }
        largest = (int64_t)key > largest ? (int64_t)key : largest;
    }
    if (s->sparse_ratio > 0 && largest > n * s->sparse_ratio &&
        largest > s->sparse_safe) {
        if (!s->sparse_convert) {
            refuse(e, -1, "excessively sparse array");
        }
        return 0;
    }
    return (int)largest;
}

static void add_value(struct encoder *e, int depth);

static void add_object(struct encoder *e, int depth)
{
    lua_State *lua = e->lua;
    const char *separator = "";

    vm_text_byte(&e->out, '{');
    for (lua_pushnil(lua); lua_next(lua, -2); separator = ",") {
        add_word(e, separator);
        if (lua_type(lua, -2) == LUA_TSTRING) {
            add_string(e, -2);
        } else if (lua_type(lua, -2) == LUA_TNUMBER) {
            vm_text_byte(&e->out, '"');
            add_number(e, -2);
            vm_text_byte(&e->out, '"');
        } else {
            refuse(e, -2, "table key must be a number or string");
        }
        vm_text_byte(&e->out, ':');
        add_value(e, depth);
    }
    vm_text_byte(&e->out, '}');
}

static void add_table(struct encoder *e, int depth)
{
    int length;

    if (depth > e->settings->encode_depth_max || vm_stack_is_full(e->vm) ||
        !lua_checkstack(e->lua, 6)) {
        vm_error(e->lua, "Cannot serialise, excessive nesting (%d)", depth);
    }
    vm_work_call(e->vm);
    length = array_length(e);
    if (length == 0) {
        add_object(e, depth);
        return;
    }
    for (int i = 0; i < length; i++) {
        vm_text_byte(&e->out, i == 0 ? '[' : ',');
        lua_rawgeti(e->lua, -1, i + 1);
        add_value(e, depth);
    }
    vm_text_byte(&e->out, ']');
}

/* Write the value on top, and pop it. */
static void add_value(struct encoder *e, int depth)
{
    vm_work(e->vm, 4);
    switch (lua_type(e->lua, -1)) {
    case LUA_TSTRING:
        add_string(e, -1);
        break;
    case LUA_TNUMBER:
        add_number(e, -1);
        break;
    case LUA_TBOOLEAN:
        add_word(e, lua_toboolean(e->lua, -1) ? "true" : "false");
        break;
    case LUA_TTABLE:
        add_table(e, depth + 1);
        break;
    case LUA_TNIL:
    case LUA_TLIGHTUSERDATA: /* cjson.null is the only light userdata */
        add_word(e, "null");
        break;
    default:
        refuse(e, -1, "type not supported");
    }
    lua_pop(e->lua, 1);
}

void json_encode(lua_State *lua, const struct json_settings *settings)
{
    struct encoder e = {.lua = lua, .vm = vm_of(lua), .settings = settings};

    vm_text_init(&e.out, lua);
    lua_pushvalue(lua, 1);
    add_value(&e, 0);
    vm_text_push(&e.out);
}
