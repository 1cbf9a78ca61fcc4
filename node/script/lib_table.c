/* Replacements for the functions of Lua's library `table` that could loop too
 * long without a pause. Even a table with 30 elements can have the length 2^29,
 * so each step counts as work. */
#include <limits.h>
#include <math.h>
#include <stdlib.h>

#include "node/script/libraries.h"

static int length_of(lua_State *lua)
{
    size_t n;

    luaL_checktype(lua, 1, LUA_TTABLE);
    n = lua_objlen(lua, 1);
    luaL_argcheck(lua, n < INT_MAX, 1, "array is too long");
    return (int)n;
}

static void move(lua_State *lua, int from, int to)
{
    vm_work(vm_of(lua), 2);
    lua_rawgeti(lua, 1, from);
    lua_rawseti(lua, 1, to);
}

static int table_insert(lua_State *lua)
{
    int end = length_of(lua) + 1;
    int position = end;

    sandbox_check_writable(lua, 1);
    if (lua_gettop(lua) == 3) {
        position = vm_check_int(lua, 2);
    } else if (lua_gettop(lua) != 2) {
        vm_error(lua, "wrong number of arguments to 'insert'");
    }
    luaL_argcheck(lua, position > INT_MIN, 2, "position out of bounds");
    for (int i = end; i > position; i--) {
        move(lua, i - 1, i);
    }
    lua_rawseti(lua, 1, position);
    return 0;
}

static int table_remove(lua_State *lua)
{
    int last = length_of(lua);
    int position = vm_optional_int(lua, 2, last);

    if (position < 1 || position > last) {
        return 0;
    }
    lua_rawgeti(lua, 1, position);
    for (int i = position; i < last; i++) {
        move(lua, i + 1, i);
    }
    lua_pushnil(lua);
    lua_rawseti(lua, 1, last);
    return 1;
}

int lib_table_unpack(lua_State *lua)
{
    int length = length_of(lua);
    int64_t first = vm_optional_int(lua, 2, 1);
    int64_t n = vm_optional_int(lua, 3, length) - first + 1;

    if (n <= 0) {
        return 0;
    }
    if (n > LUAI_MAXCSTACK || !lua_checkstack(lua, (int)n)) {
        vm_error(lua, "too many results to unpack");
    }
    vm_work(vm_of(lua), (size_t)n);
    for (int64_t i = first; i < first + n; i++) {
        lua_pushnumber(lua, (lua_Number)i);
        lua_rawget(lua, 1);
    }
    return (int)n;
}

/* Replaces Lua's table.concat, which joins partial results again and again, and
 * keeps several copies of a long result in memory. */
static int table_concat(lua_State *lua)
{
    size_t separator_size;
    const char *separator = luaL_optlstring(lua, 2, "", &separator_size);
    int length = length_of(lua);
    int first = vm_optional_int(lua, 3, 1);
    int last = vm_optional_int(lua, 4, length);
    struct vm_text out;

    vm_text_init(&out, lua);
    for (int64_t i = first; i <= last; i++) {
        vm_work(vm_of(lua), 4);
        lua_rawgeti(lua, 1, (int)i);
        if (!lua_isstring(lua, -1)) {
            vm_error(lua,
                     "invalid value (%s) at index %d in table for 'concat'",
                     luaL_typename(lua, -1), (int)i);
        }
        vm_text_add_top(&out);
        vm_text_add(&out, separator, i < last ? separator_size : 0);
    }
    vm_text_push(&out);
    return 1;
}

/* Count work, and call the script's function, which is the upvalue, with two
 * arguments. If the upvalue is nil, as for table.sort without a function,
 * compare the arguments with `<`. */
static int counted_callback(lua_State *lua)
{
    struct vm *v = vm_of(lua);

    vm_work_call(v);
    if (vm_stack_is_full(v)) {
        vm_error(lua, "C stack overflow");
    }
    if (lua_isnil(lua, lua_upvalueindex(1))) {
        lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    } else {
        lua_pushvalue(lua, lua_upvalueindex(1));
        lua_insert(lua, 1);
        lua_call(lua, 2, 1);
    }
    return 1;
}

/* Run Lua's original function, which is the upvalue, after wrapping its
 * callback argument in counted_callback. */
static int with_callback(lua_State *lua)
{
    (void)length_of(lua);
    lua_settop(lua, 2);
    lua_pushcclosure(lua, counted_callback, 1);
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

static int table_foreach(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    luaL_checktype(lua, 2, LUA_TFUNCTION);
    return with_callback(lua);
}

static int compare_numbers(const void *a, const void *b)
{
    lua_Number x = *(const lua_Number *)a, y = *(const lua_Number *)b;

    return (x > y) - (x < y);
}

/* Sort a short array of numbers without a callback. Returns false for any other
 * table, and for NaN and -0, whose places depend on the algorithm. */
static bool sort_numbers(lua_State *lua)
{
    enum { NUMBERS_MAX = 8192 }; /* about 1 ms without a pause */
    int n = length_of(lua), i = 0;
    lua_Number *numbers;

    if (n < 2 || n > NUMBERS_MAX) {
        return false;
    }
    vm_work(vm_of(lua), 16 * (size_t)n);
    /* Nothing below can leave by longjmp, so this may be outside the arena. */
    numbers = malloc((size_t)n * sizeof *numbers);
    for (; numbers != NULL && i < n; i++) {
        lua_rawgeti(lua, 1, i + 1);
        numbers[i] =
            lua_type(lua, -1) == LUA_TNUMBER ? lua_tonumber(lua, -1) : NAN;
        lua_pop(lua, 1);
        if (isnan(numbers[i]) || (numbers[i] == 0 && signbit(numbers[i]))) {
            break;
        }
    }
    if (i == n) {
        qsort(numbers, (size_t)n, sizeof *numbers, compare_numbers);
        for (int k = 0; k < n; k++) {
            lua_pushnumber(lua, numbers[k]);
            lua_rawseti(lua, 1, k + 1);
        }
    }
    free(numbers);
    return i == n;
}

static int table_sort(lua_State *lua)
{
    if (!lua_isnoneornil(lua, 2)) {
        return table_foreach(lua);
    }
    return sort_numbers(lua) ? 0 : with_callback(lua);
}

void lib_table_replace(lua_State *lua)
{
    static const luaL_Reg replaced[] = {
        {"concat", table_concat},   {"insert", table_insert},
        {"remove", table_remove},   {"sort", table_sort},
        {"foreach", table_foreach}, {"foreachi", table_foreach}};

    for (size_t i = 0; i < sizeof replaced / sizeof *replaced; i++) {
        lua_getfield(lua, -1, replaced[i].name);
        lua_pushcclosure(lua, replaced[i].func, 1);
        lua_setfield(lua, -2, replaced[i].name);
    }
}
