/* The library `bit`: operations on 32 bits, with the interface of LuaBitOp. */
#include "node/script/libraries.h"

/* The argument rounded to an integer, with ties to even, modulo 2^32. Adding
 * 1.5 * 2^52 leaves that integer in the low bits of the double, for any
 * argument within +-2^51. */
static uint32_t bits_of(lua_State *lua, int arg)
{
    double sum = luaL_checknumber(lua, arg) + 0x1.8p52;
    uint64_t bits;

    memcpy(&bits, &sum, sizeof bits);
    return (uint32_t)bits;
}

static int result(lua_State *lua, uint32_t bits)
{
    lua_pushnumber(lua, (int32_t)bits);
    return 1;
}

static int combine(lua_State *lua, char operation)
{
    uint32_t bits = bits_of(lua, 1);

    vm_work_arguments(lua);
    for (int i = lua_gettop(lua); i > 1; i--) {
        uint32_t other = bits_of(lua, i);

        if (operation == '&') {
            bits &= other;
        } else {
            bits = operation == '|' ? bits | other : bits ^ other;
        }
    }
    return result(lua, bits);
}

static int bit_band(lua_State *lua)
{
    return combine(lua, '&');
}

static int bit_bor(lua_State *lua)
{
    return combine(lua, '|');
}

static int bit_bxor(lua_State *lua)
{
    return combine(lua, '^');
}

static int bit_tobit(lua_State *lua)
{
    return result(lua, bits_of(lua, 1));
}

static int bit_bnot(lua_State *lua)
{
    return result(lua, ~bits_of(lua, 1));
}

static int bit_bswap(lua_State *lua)
{
    return result(lua, __builtin_bswap32(bits_of(lua, 1)));
}

/* Shift the 64-bit word that consists of `high` and `low` by argument 2, and
 * return 32 bits of it. All shifts and rotations are built from these two
 * functions. */
static int shift_right(lua_State *lua, uint64_t high, uint32_t low)
{
    return result(lua,
                  (uint32_t)((high << 32 | low) >> (bits_of(lua, 2) & 31)));
}

static int shift_left(lua_State *lua, uint64_t high, uint32_t low)
{
    return result(
        lua, (uint32_t)((high << 32 | low) << (bits_of(lua, 2) & 31) >> 32));
}

static int bit_lshift(lua_State *lua)
{
    return shift_left(lua, bits_of(lua, 1), 0);
}

static int bit_rshift(lua_State *lua)
{
    return shift_right(lua, 0, bits_of(lua, 1));
}

static int bit_arshift(lua_State *lua)
{
    uint32_t bits = bits_of(lua, 1);

    return shift_right(lua, bits >> 31 ? UINT32_MAX : 0, bits);
}

static int bit_rol(lua_State *lua)
{
    uint32_t bits = bits_of(lua, 1);

    return shift_left(lua, bits, bits);
}

static int bit_ror(lua_State *lua)
{
    uint32_t bits = bits_of(lua, 1);

    return shift_right(lua, bits, bits);
}

/* A negative number of digits asks for upper case. */
static int bit_tohex(lua_State *lua)
{
    uint32_t bits = bits_of(lua, 1);
    int64_t wanted = lua_isnone(lua, 2) ? 8 : (int32_t)bits_of(lua, 2);
    const char *digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
    size_t n = (size_t)(wanted < 0 ? -wanted : wanted);
    char text[8];

    n = n < sizeof text ? n : sizeof text;
    for (size_t i = 0; i < n; i++) {
        text[i] = digits[bits >> 4 * (n - 1 - i) & 15];
    }
    lua_pushlstring(lua, text, n);
    return 1;
}

int lib_bit_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"tobit", bit_tobit},
                                         {"tohex", bit_tohex},
                                         {"bnot", bit_bnot},
                                         {"band", bit_band},
                                         {"bor", bit_bor},
                                         {"bxor", bit_bxor},
                                         {"lshift", bit_lshift},
                                         {"rshift", bit_rshift},
                                         {"rol", bit_rol},
                                         {"ror", bit_ror},
                                         {"arshift", bit_arshift},
                                         {"bswap", bit_bswap},
                                         {NULL, NULL}};

    lua_createtable(lua, 0, 12);
    vm_set_functions(lua, functions);
    return 1;
}
