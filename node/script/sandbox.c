/* The globals of a script: which of Lua's functions it gets, and replacements
 * for those of the base and math libraries.
 *
 * The globals and libraries are read-only, as in Redis. Instead of each such
 * table, a script sees a guard: an empty table that forwards reads and refuses
 * writes. Guards exist only so that scripts fail as they would in Redis.
 * Scripts are isolated from each other because each call gets a fresh heap. */
#include <math.h>

#include <lualib.h>

#include "node/script/libraries.h"

#define READ_ONLY "Attempt to modify a readonly table"

/* ---- guards ---- */

static int refuse_write(lua_State *lua)
{
    vm_error(lua, READ_ONLY);
}

static int refuse_global(lua_State *lua)
{
    vm_error(lua, "Script attempted to access nonexistent global variable '%s'",
             lua_isstring(lua, 2) ? lua_tostring(lua, 2)
                                  : luaL_typename(lua, 2));
}

/* Replace the table on top of the stack by a guard for it. For the guard,
 * getmetatable returns the value at the stack index `shown`, or the guard
 * itself if `shown` is 0. */
static void guard(lua_State *lua, int shown)
{
    lua_newtable(lua);
    lua_createtable(lua, 0, 3);
    lua_pushvalue(lua, -3);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_write);
    lua_setfield(lua, -2, "__newindex");
    lua_pushvalue(lua, shown != 0 ? shown : -2);
    lua_setfield(lua, -2, "__metatable");
    (void)lua_setmetatable(lua, -2);
    lua_remove(lua, -2);
}

static bool is_guard(lua_State *lua, int arg)
{
    bool found = false;

    if (lua_istable(lua, arg) && luaL_getmetafield(lua, arg, "__newindex")) {
        found = lua_tocfunction(lua, -1) == refuse_write;
        lua_pop(lua, 1);
    }
    return found;
}

void sandbox_check_writable(lua_State *lua, int arg)
{
    if (is_guard(lua, arg)) {
        lua_pushliteral(lua, READ_ONLY);
        (void)lua_error(lua);
    }
}

/* Call Lua's original function, which `wrap_function` has saved as upvalue 2.
 */
static int call_original(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

static int raw_reader(lua_State *lua)
{
    if (is_guard(lua, 1) && luaL_getmetafield(lua, 1, "__index")) {
        lua_replace(lua, 1);
    }
    return call_original(lua);
}

static int raw_writer(lua_State *lua)
{
    sandbox_check_writable(lua, 1);
    return call_original(lua);
}

static int variadic(lua_State *lua)
{
    vm_work_arguments(lua);
    return call_original(lua);
}

/* Replace the function `name` in the table on top of the stack by the wrapper
 * `first`, which continues with call_original. The wrapper gets the original's
 * first upvalue, because the original `pairs` reads it. */
static void wrap_function(lua_State *lua, const char *name, lua_CFunction first)
{
    lua_getfield(lua, -1, name);
    if (lua_getupvalue(lua, -1, 1) == NULL) {
        lua_pushnil(lua);
    }
    lua_insert(lua, -2);
    lua_pushcclosure(lua, first, 2);
    lua_setfield(lua, -2, name);
}

/* ---- the base library ---- */

/* Like Lua's pcall. As in Redis 7, an error table {err = text} from redis.call
 * is returned as the string `text`. */
static int base_pcall(lua_State *lua)
{
    bool ok;

    luaL_checkany(lua, 1);
    lua_pushboolean(lua, true);
    lua_insert(lua, 1);
    ok = lua_pcall(lua, lua_gettop(lua) - 2, LUA_MULTRET, 0) == 0;
    if (ok) {
        return lua_gettop(lua);
    }
    lua_pushboolean(lua, false);
    lua_replace(lua, 1);
    if (lua_istable(lua, 2)) {
        lua_getfield(lua, 2, "err");
        lua_remove(lua, lua_isstring(lua, 3) ? 2 : 3);
    }
    return 2;
}

/* Unlike in Lua's xpcall, the handler runs after the stack is unwound.
 * Otherwise handlers that fail repeatedly could nest 200 deep and overflow the
 * C stack, each with an 8 KiB buffer of Lua's library. */
static int base_xpcall(lua_State *lua)
{
    bool ok;

    luaL_checkany(lua, 2);
    lua_settop(lua, 2);
    lua_insert(lua, 1);
    ok = lua_pcall(lua, 0, LUA_MULTRET, 0) == 0;
    if (!ok) {
        lua_pushvalue(lua, 1);
        lua_insert(lua, 2);
        if (lua_pcall(lua, 1, 1, 0) != 0) {
            lua_pushliteral(lua, "error in error handling");
            lua_replace(lua, 2);
        }
    }
    luaL_checkstack(lua, 1, "too many results");
    lua_pushboolean(lua, ok);
    lua_replace(lua, 1);
    return lua_gettop(lua);
}

/* Only the option "count" works. The others are accepted without effect, so
 * that a script cannot control the collector. */
static int base_collectgarbage(lua_State *lua)
{
    static const char *const options[] = {"count",      "step",    "collect",
                                          "stop",       "restart", "setpause",
                                          "setstepmul", NULL};
    int option = luaL_checkoption(lua, 1, "collect", options);

    if (option == 0) {
        lua_pushnumber(lua, lua_gc(lua, LUA_GCCOUNT, 0) +
                                lua_gc(lua, LUA_GCCOUNTB, 0) / 1024.0);
    } else if (option == 1) {
        /* "step" reports a finished cycle, so that a loop that waits for one
         * ends. */
        lua_pushboolean(lua, true);
    } else {
        lua_pushnumber(lua, 0);
    }
    return 1;
}

/* ---- math and os ---- */

/* The generator of lrand48 (POSIX), which Redis uses too. */
static int math_random(lua_State *lua)
{
    struct vm *v = vm_of(lua);
    int n = lua_gettop(lua);
    lua_Number fraction, low, high;

    v->random = (v->random * 0x5deece66d + 11) & 0xffffffffffff;
    fraction = (lua_Number)((v->random >> 17) % INT32_MAX) / INT32_MAX;
    if (n == 0) {
        lua_pushnumber(lua, fraction);
        return 1;
    }
    if (n > 2) {
        vm_error(lua, "wrong number of arguments");
    }
    low = n == 2 ? vm_check_int(lua, 1) : 1;
    high = vm_check_int(lua, n);
    luaL_argcheck(lua, low <= high, n, "interval is empty");
    lua_pushnumber(lua, floor(fraction * (high - low + 1)) + low);
    return 1;
}

static int math_randomseed(lua_State *lua)
{
    uint32_t seed = (uint32_t)luaL_checkinteger(lua, 1);

    vm_of(lua)->random = (uint64_t)seed << 16 | 0x330e;
    return 0;
}

static int os_clock(lua_State *lua)
{
    const struct script_host *host = vm_of(lua)->host;

    lua_pushnumber(lua, (lua_Number)host->now_us(host->ctx) / 1e6);
    return 1;
}

/* ---- the globals ---- */

/* Indexes on the Lua stack during sandbox_open. SHOWN is the empty, read-only
 * table that getmetatable returns for a guard. */
enum { GLOBALS = 1, SHOWN = 2 };

static void open_library(lua_State *lua, lua_CFunction open)
{
    lua_pushcfunction(lua, open);
    lua_call(lua, 0, 1);
}

/* Pop the library on top of the stack, and make it a read-only global. */
static void publish(lua_State *lua, const char *name)
{
    guard(lua, SHOWN);
    lua_setfield(lua, GLOBALS, name);
}

static void open_base(lua_State *lua)
{
    /* The globals of Lua's base library that scripts get. All others, such as
     * `load` and `print`, are left out. */
    static const char *const kept[] = {
        "_VERSION",     "assert",   "error",    "gcinfo",
        "getmetatable", "ipairs",   "next",     "pairs",
        "rawequal",     "rawget",   "rawset",   "select",
        "setmetatable", "tonumber", "tostring", "type"};
    static const luaL_Reg replaced[] = {{"collectgarbage", base_collectgarbage},
                                        {"pcall", base_pcall},
                                        {"unpack", lib_table_unpack},
                                        {"xpcall", base_xpcall},
                                        {NULL, NULL}};

    open_library(lua, luaopen_base);
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++) {
        lua_getfield(lua, -1, kept[i]);
        lua_setfield(lua, GLOBALS, kept[i]);
    }
    lua_getfield(lua, -1, "coroutine");
    publish(lua, "coroutine");
    lua_pushvalue(lua, GLOBALS);
    vm_set_functions(lua, replaced);
    wrap_function(lua, "next", raw_reader);
    wrap_function(lua, "pairs", raw_reader);
    wrap_function(lua, "rawget", raw_reader);
    wrap_function(lua, "rawset", raw_writer);
    wrap_function(lua, "setmetatable", raw_writer);
    lua_pop(lua, 2);
}

static void open_string(lua_State *lua)
{
    open_library(lua, luaopen_string);
    lua_pushnil(lua);
    lua_setfield(lua, -2, "dump");
    lib_string_replace(lua);
    wrap_function(lua, "char", variadic);
    wrap_function(lua, "format", variadic);
    publish(lua, "string");

    /* Make getmetatable("") return a read-only copy of {__index = string}, not
     * the real metatable of strings. */
    lua_pushliteral(lua, "");
    (void)lua_getmetatable(lua, -1);
    lua_createtable(lua, 0, 1);
    lua_getfield(lua, GLOBALS, "string");
    lua_setfield(lua, -2, "__index");
    guard(lua, SHOWN);
    lua_setfield(lua, -2, "__metatable");
    lua_pop(lua, 2);
}

void sandbox_open(lua_State *lua)
{
    static const luaL_Reg own[] = {{"redis", lib_redis_open},
                                   {"cjson", lib_cjson_open},
                                   {"cmsgpack", lib_cmsgpack_open},
                                   {"struct", lib_struct_open},
                                   {"bit", lib_bit_open}};
    static const luaL_Reg math[] = {
        {"random", math_random}, {"randomseed", math_randomseed}, {NULL, NULL}};

    lua_createtable(lua, 0, 32);
    lua_newtable(lua);
    guard(lua, 0);

    open_base(lua);
    open_string(lua);
    open_library(lua, luaopen_table);
    lib_table_replace(lua);
    publish(lua, "table");
    open_library(lua, luaopen_math);
    vm_set_functions(lua, math);
    wrap_function(lua, "max", variadic);
    wrap_function(lua, "min", variadic);
    publish(lua, "math");
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, os_clock);
    lua_setfield(lua, -2, "clock");
    publish(lua, "os");
    for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
        (void)own[i].func(lua);
        publish(lua, own[i].name);
    }
    lua_getfield(lua, GLOBALS, "redis");
    lua_setfield(lua, GLOBALS, "server"); /* its name in Valkey */
    /* Create KEYS and ARGV now, so that they are part of the saved image, and a
     * call need not grow the table of globals. */
    lua_pushboolean(lua, false);
    lua_setfield(lua, GLOBALS, "KEYS");
    lua_pushboolean(lua, false);
    lua_setfield(lua, GLOBALS, "ARGV");

    lua_pushvalue(lua, GLOBALS);
    guard(lua, SHOWN);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, GLOBALS, "_G");
    lua_replace(lua, LUA_GLOBALSINDEX);
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, refuse_global);
    lua_setfield(lua, -2, "__index");
    (void)lua_setmetatable(lua, GLOBALS);
    lua_settop(lua, GLOBALS);
}
