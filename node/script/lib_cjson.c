/* The library `cjson`, with the interface of Lua CJSON 2.1.0. Each function has
 * the settings as its upvalue. They are in the Lua heap, so a change lasts only
 * until the script ends. */
#include <limits.h>

#include "node/script/json.h"
#include "node/script/libraries.h"

static const char *const off_on[] = {"off", "on", NULL};
static const char *const off_on_null[] = {"off", "on", "null", NULL};

static struct json_settings *settings_of(lua_State *lua)
{
    return lua_touserdata(lua, lua_upvalueindex(1));
}

/* Check that a function that changes settings got at most n arguments, fill in
 * nil for missing ones, and return the settings. */
static struct json_settings *configure(lua_State *lua, int n)
{
    luaL_argcheck(lua, lua_gettop(lua) <= n, n + 1, "found too many arguments");
    lua_settop(lua, n);
    return settings_of(lua);
}

/* number_option and word_option set *value from an argument unless that is nil,
 * and push the resulting value. */
static int number_option(lua_State *lua, int arg, int *value, int low, int high)
{
    if (!lua_isnil(lua, arg)) {
        int n = vm_check_int(lua, arg);

        luaL_argcheck(lua, n >= low && n <= high, 1,
                      lua_pushfstring(lua, "expected integer between %d and %d",
                                      low, high));
        *value = n;
    }
    lua_pushinteger(lua, *value);
    return 1;
}

static int word_option(lua_State *lua, int *value, const char *const *words)
{
    if (lua_isboolean(lua, 1)) {
        *value = lua_toboolean(lua, 1);
    } else if (!lua_isnil(lua, 1)) {
        *value = luaL_checkoption(lua, 1, NULL, words);
    }
    if (*value > 1) {
        lua_pushstring(lua, words[*value]);
    } else {
        lua_pushboolean(lua, *value);
    }
    return 1;
}

static int encode_sparse_array(lua_State *lua)
{
    struct json_settings *s = configure(lua, 3);

    (void)word_option(lua, &s->sparse_convert, off_on);
    (void)number_option(lua, 2, &s->sparse_ratio, 0, INT_MAX);
    (void)number_option(lua, 3, &s->sparse_safe, 0, INT_MAX);
    return 3;
}

static int encode_max_depth(lua_State *lua)
{
    return number_option(lua, 1, &configure(lua, 1)->encode_depth_max, 1,
                         INT_MAX);
}

static int decode_max_depth(lua_State *lua)
{
    return number_option(lua, 1, &configure(lua, 1)->decode_depth_max, 1,
                         INT_MAX);
}

static int encode_number_precision(lua_State *lua)
{
    return number_option(lua, 1, &configure(lua, 1)->precision, 1, 14);
}

static int encode_keep_buffer(lua_State *lua)
{
    return word_option(lua, &configure(lua, 1)->keep_buffer, off_on);
}

static int encode_invalid_numbers(lua_State *lua)
{
    return word_option(lua, &configure(lua, 1)->encode_invalid, off_on_null);
}

static int decode_invalid_numbers(lua_State *lua)
{
    return word_option(lua, &configure(lua, 1)->decode_invalid, off_on);
}

static int encode(lua_State *lua)
{
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    json_encode(lua, settings_of(lua));
    return 1;
}

static int decode(lua_State *lua)
{
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    json_decode(lua, settings_of(lua));
    return 1;
}

int lib_cjson_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"encode", encode},
        {"decode", decode},
        {"encode_sparse_array", encode_sparse_array},
        {"encode_max_depth", encode_max_depth},
        {"decode_max_depth", decode_max_depth},
        {"encode_number_precision", encode_number_precision},
        {"encode_keep_buffer", encode_keep_buffer},
        {"encode_invalid_numbers", encode_invalid_numbers},
        {"decode_invalid_numbers", decode_invalid_numbers},
        {"new", lib_cjson_open}};
    struct json_settings *s = lua_newuserdata(lua, sizeof *s);

    *s = (struct json_settings){.sparse_ratio = 2,
                                .sparse_safe = 10,
                                .encode_depth_max = 1000,
                                .decode_depth_max = 1000,
                                .precision = 14,
                                .encode_invalid = JSON_REFUSE,
                                .decode_invalid = JSON_ALLOW,
                                .keep_buffer = 1};
    lua_createtable(lua, 0, 13);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        lua_pushvalue(lua, -2);
        lua_pushcclosure(lua, functions[i].func, 1);
        lua_setfield(lua, -2, functions[i].name);
    }
    lua_remove(lua, -2);
    lua_pushlightuserdata(lua, NULL);
    lua_setfield(lua, -2, "null");
    lua_pushliteral(lua, "cjson");
    lua_setfield(lua, -2, "_NAME");
    lua_pushliteral(lua, "2.1.0");
    lua_setfield(lua, -2, "_VERSION");
    return 1;
}
