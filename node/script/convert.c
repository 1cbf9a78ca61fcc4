/* Converts between RESP replies and Lua values. */
#include "node/script/convert.h"

#include <stdlib.h>

#include "node/resp/number.h"
#include "node/resp/resp.h"

enum { DEPTH_MAX = 1000, STACK_SLOTS_PER_DEPTH = 6 };

/* ---- from a reply ---- */

struct reader {
    lua_State *lua;
    struct vm *vm;
    struct bytes rest;
};

static void __attribute__((noreturn)) malformed(const struct reader *r)
{
    vm_error(r->lua, "cannot convert the reply of the command");
}

/* Take `size` bytes and the line end after them. */
static struct bytes take(struct reader *r, uint64_t size)
{
    struct bytes text = {r->rest.data, (size_t)size};

    if (r->rest.size < 2 || size > r->rest.size - 2) {
        malformed(r);
    }
    r->rest = bytes_after(r->rest, text.size + 2);
    return text;
}

static int64_t number_of(const struct reader *r, struct bytes text)
{
    int64_t n;

    if (!number_parse(text, &n)) {
        malformed(r);
    }
    return n;
}

/* Replace the value on top by {name = value}. */
static void wrap(lua_State *lua, const char *name)
{
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, name);
}

void convert_push_field(lua_State *lua, const char *name, struct bytes text)
{
    vm_push_bytes(lua, text);
    wrap(lua, name);
}

static void push_value(struct reader *r);

static void push_aggregate(struct reader *r, uint8_t type_byte, int64_t n)
{
    lua_State *lua = r->lua;

    if ((uint64_t)n > r->rest.size || n > INT32_MAX) {
        malformed(r);
    }
    lua_createtable(lua, type_byte == '*' ? (int)n : 0, 0);
    for (int i = 0; i < n; i++) {
        push_value(r);
        if (type_byte == '*') {
            lua_rawseti(lua, -2, i + 1);
            continue;
        }
        if (type_byte == '%') {
            push_value(r);
        } else {
            lua_pushboolean(lua, true);
        }
        lua_rawset(lua, -3);
    }
    if (type_byte != '*') {
        wrap(lua, type_byte == '%' ? "map" : "set");
    }
}

static void push_counted(struct reader *r, uint8_t type_byte, int64_t n)
{
    struct bytes text;

    if (n < 0 && r->vm->resp3) {
        lua_pushnil(r->lua);
    } else if (n < 0) {
        lua_pushboolean(r->lua, false);
    } else if (type_byte == '$') {
        vm_push_bytes(r->lua, take(r, (uint64_t)n));
    } else if (type_byte == '*' || type_byte == '%' || type_byte == '~') {
        push_aggregate(r, type_byte, n);
    } else if (type_byte == '=' && n >= 4) {
        text = take(r, (uint64_t)n);
        convert_push_field(r->lua, "string", bytes_after(text, 4));
        vm_push_bytes(r->lua, (struct bytes){text.data, 3});
        lua_setfield(r->lua, -2, "format");
        wrap(r->lua, "verbatim_string");
    } else {
        malformed(r);
    }
}

static void push_value(struct reader *r)
{
    lua_State *lua = r->lua;
    const uint8_t *end =
        r->rest.size > 0 ? memchr(r->rest.data, '\r', r->rest.size) : NULL;
    struct bytes line;
    uint8_t type_byte;

    if (end == NULL || end == r->rest.data) {
        malformed(r);
    }
    if (vm_stack_is_full(r->vm) ||
        !lua_checkstack(lua, STACK_SLOTS_PER_DEPTH)) {
        vm_error(lua, "C stack overflow");
    }
    vm_work(r->vm, 4);
    type_byte = r->rest.data[0];
    line = bytes_after(take(r, (uint64_t)(end - r->rest.data)), 1);
    switch (type_byte) {
    case '+':
        convert_push_field(lua, "ok", line);
        break;
    case '-':
        convert_push_field(lua, "err", line);
        break;
    case '(':
        convert_push_field(lua, "big_number", line);
        break;
    case ':':
        lua_pushnumber(lua, (lua_Number)number_of(r, line));
        break;
    case ',':
        vm_push_bytes(lua, line);
        lua_pushnumber(lua, strtod(lua_tostring(lua, -1), NULL));
        lua_remove(lua, -2);
        wrap(lua, "double");
        break;
    case '#':
        lua_pushboolean(lua, bytes_is(line, "t"));
        break;
    case '_':
        lua_pushnil(lua);
        break;
    default:
        push_counted(r, type_byte, number_of(r, line));
    }
}

void convert_from_reply(lua_State *lua, struct bytes reply)
{
    struct reader r = {lua, vm_of(lua), reply};

    push_value(&r);
}

/* ---- to a reply ---- */

struct writer {
    lua_State *lua;
    struct vm *vm;
    bool resp3;
    struct buffer *reply;
    size_t start;
};

/* Count the work of appending `more` bytes, and end the script if they would
 * make the reply exceed its limit. */
static void make_space(const struct writer *w, size_t more)
{
    uint64_t limit = w->vm->host->reply_max;

    if (limit != 0 && buffer_size(w->reply) - w->start + more > limit) {
        vm_leave(w->vm, SCRIPT_LIMIT_REPLY);
    }
    if (w->reply->failed) {
        vm_leave(w->vm, SCRIPT_NO_MEMORY);
    }
    vm_work(w->vm, 2 + more / VM_WORK_BYTES);
}

static void write_bulk(const struct writer *w, struct bytes text)
{
    make_space(w, text.size);
    resp_bulk(w->reply, text.data, text.size);
}

/* Append the text and a final CRLF. Any CR or LF in the text becomes a space,
 * because the client would take it for the end of the reply. */
static void write_line(const struct writer *w, struct bytes text)
{
    uint8_t *to;

    make_space(w, text.size);
    to = buffer_reserve(w->reply, text.size + 2);
    if (to == NULL) {
        vm_leave(w->vm, SCRIPT_NO_MEMORY);
    }
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        to[i] = c == '\r' || c == '\n' ? (uint8_t)' ' : c;
    }
    to[text.size] = '\r';
    to[text.size + 1] = '\n';
    buffer_commit(w->reply, text.size + 2);
}

/* Push a field of the table on top, if it has this type. */
static bool push_field(lua_State *lua, const char *name, int type)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    if (lua_type(lua, -1) == type) {
        return true;
    }
    lua_pop(lua, 1);
    return false;
}

static bool write_verbatim(const struct writer *w)
{
    lua_State *lua = w->lua;
    const char *format;
    struct bytes text;

    if (!push_field(lua, "format", LUA_TSTRING)) {
        return false;
    }
    format = lua_tostring(lua, -1);
    /* `format` stays valid, because the table still refers to the string. */
    lua_pop(lua, 1);
    if (!push_field(lua, "string", LUA_TSTRING)) {
        return false;
    }
    text = vm_bytes(lua, -1);
    if (!w->resp3) {
        write_bulk(w, text);
        return true;
    }
    make_space(w, text.size);
    buffer_printf(w->reply, "=%zu\r\n%-3.3s:", text.size + 4, format);
    buffer_append(w->reply, text.data, text.size);
    buffer_append(w->reply, "\r\n", 2);
    return true;
}

/* Write a table that stands for a single value, such as {ok = text}. Returns
 * false for any other table. May leave values on the Lua stack. Not inlined, so
 * that the stack frames of the recursive callers stay small. */
static bool __attribute__((noinline)) write_scalar(const struct writer *w)
{
    lua_State *lua = w->lua;
    char number[VM_NUMBER_MAX];
    struct bytes text;

    if (push_field(lua, "err", LUA_TSTRING)) {
        text = bytes_of(lua_tostring(lua, -1));
        vm_work(w->vm, text.size / VM_WORK_BYTES);
        while (text.size > 0 && (text.data[text.size - 1] == '\r' ||
                                 text.data[text.size - 1] == '\n')) {
            text.size--;
        }
        buffer_append(w->reply, "-", 1);
        write_line(w, text);
    } else if (push_field(lua, "ok", LUA_TSTRING)) {
        buffer_append(w->reply, "+", 1);
        write_line(w, bytes_of(lua_tostring(lua, -1)));
    } else if (push_field(lua, "double", LUA_TNUMBER)) {
        text.data = (const uint8_t *)number;
        text.size = vm_format_number(number, lua_tonumber(lua, -1), 17);
        resp_double(w->reply, w->resp3, text);
    } else if (push_field(lua, "big_number", LUA_TSTRING)) {
        text = vm_bytes(lua, -1);
        if (w->resp3) {
            buffer_append(w->reply, "(", 1);
        } else {
            buffer_printf(w->reply, "$%zu\r\n", text.size);
        }
        write_line(w, text);
    } else {
        return push_field(lua, "verbatim_string", LUA_TTABLE) &&
               write_verbatim(w);
    }
    return true;
}

static void write_value(const struct writer *w, int depth);

static void write_keys(const struct writer *w, bool with_values, int depth)
{
    lua_State *lua = w->lua;
    size_t n = 0;

    for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1)) {
        vm_work_call(w->vm);
        n++;
    }
    if (with_values) {
        resp_pairs(w->reply, w->resp3, n);
    } else if (w->resp3) {
        resp_set(w->reply, n);
    } else {
        resp_array(w->reply, n);
    }
    vm_work_call(w->vm);
    for (lua_pushnil(lua); lua_next(lua, -2);) {
        lua_pushvalue(lua, -2);
        write_value(w, depth + 1);
        if (with_values) {
            write_value(w, depth + 1);
        } else {
            lua_pop(lua, 1);
        }
    }
}

/* An array ends before its first nil. */
static void write_array(const struct writer *w, int depth)
{
    lua_State *lua = w->lua;
    int n = 0;

    for (lua_rawgeti(lua, -1, 1); !lua_isnil(lua, -1);
         lua_rawgeti(lua, -1, ++n + 1)) {
        lua_pop(lua, 1);
        vm_work(w->vm, 1);
    }
    lua_pop(lua, 1);
    resp_array(w->reply, (size_t)n);
    for (int i = 1; i <= n; i++) {
        lua_rawgeti(lua, -1, i);
        write_value(w, depth + 1);
    }
}

static void write_table(const struct writer *w, int depth)
{
    lua_State *lua = w->lua;
    int table = lua_gettop(lua);

    if (write_scalar(w)) {
        return;
    }
    lua_settop(lua, table);
    if (push_field(lua, "map", LUA_TTABLE)) {
        write_keys(w, true, depth);
    } else if (push_field(lua, "set", LUA_TTABLE)) {
        write_keys(w, false, depth);
    } else {
        write_array(w, depth);
    }
}

static void write_boolean(const struct writer *w, bool value)
{
    if (w->vm->resp3 && w->resp3) {
        buffer_append(w->reply, value ? "#t\r\n" : "#f\r\n", 4);
    } else if (w->vm->resp3 || value) {
        resp_integer(w->reply, value);
    } else {
        resp_null(w->reply);
    }
}

static void write_value(const struct writer *w, int depth)
{
    lua_State *lua = w->lua;
    int top = lua_gettop(lua);
    int type = lua_type(lua, top);

    if (depth > DEPTH_MAX || vm_stack_is_full(w->vm) ||
        !lua_checkstack(lua, STACK_SLOTS_PER_DEPTH)) {
        resp_error(w->reply, "ERR reached lua stack limit");
    } else if (type == LUA_TSTRING) {
        write_bulk(w, vm_bytes(lua, top));
    } else if (type == LUA_TNUMBER) {
        resp_integer(w->reply, vm_integer(lua_tonumber(lua, top)));
    } else if (type == LUA_TBOOLEAN) {
        write_boolean(w, lua_toboolean(lua, top));
    } else if (type == LUA_TTABLE) {
        write_table(w, depth);
    } else {
        resp_null(w->reply);
    }
    make_space(w, 0);
    lua_settop(lua, top - 1);
}

void convert_to_reply(lua_State *lua, bool resp3, struct buffer *reply)
{
    struct writer w = {lua, vm_of(lua), resp3, reply, buffer_size(reply)};

    /* Stop the garbage collector. Otherwise a weak table could lose elements
     * after their number has been written into the reply. */
    vm_stop_collector(w.vm);
    write_value(&w, 0);
}
