/* The library `cmsgpack`. As in Redis, it does not support the types `bin` and
 * `ext`. Source: MessagePack specification. */
#include "node/script/libraries.h"

enum {
    /* Deeper tables are packed as nil, so a table that contains itself does not
     * loop. */
    PACK_DEPTH_MAX = 16,
    /* The format byte, with which each encoded value begins. */
    FORMAT_SMALL_MAP = 0x80,
    FORMAT_SMALL_ARRAY = 0x90,
    FORMAT_SMALL_STRING = 0xa0,
    FORMAT_NIL = 0xc0,
    FORMAT_FALSE = 0xc2,
    FORMAT_TRUE = 0xc3,
    FORMAT_FLOAT = 0xca,
    FORMAT_DOUBLE = 0xcb,
    /* Each of these is the first of a series of format bytes. Each next byte of
     * a series is followed by a number of twice the size: uint8, uint16, uint32
     * and so on. */
    FORMAT_UINT8 = 0xcc,
    FORMAT_INT8 = 0xd0,
    FORMAT_STRING8 = 0xd9,
    FORMAT_ARRAY16 = 0xdc,
    FORMAT_MAP16 = 0xde,
    FORMAT_SMALL_NEGATIVE = 0xe0
};

/* ---- packing ---- */

static void put(struct vm_text *out, int format_byte, uint64_t bits,
                size_t size)
{
    uint8_t *to = vm_text_extend(out, 1 + size);

    to[0] = (uint8_t)format_byte;
    for (; size > 0; size--, bits >>= 8) {
        to[size] = (uint8_t)bits;
    }
}

/* Write `bits` in the shortest form. Starting with `format_byte` and `size`
 * bytes, take the next format byte and twice the size until `magnitude` fits.
 */
static void put_shortest(struct vm_text *out, int format_byte, size_t size,
                         uint64_t magnitude, uint64_t bits)
{
    for (; size < 8 && magnitude >> 8 * size != 0; size *= 2) {
        format_byte++;
    }
    put(out, format_byte, bits, size);
}

static void pack_number(struct vm_text *out, lua_Number n)
{
    int64_t integer = vm_integer(n);
    uint64_t bits = (uint64_t)integer;
    float single = (float)n;
    uint32_t half;

    if ((lua_Number)integer != n && single == n) {
        memcpy(&half, &single, sizeof half);
        put(out, FORMAT_FLOAT, half, sizeof half);
    } else if ((lua_Number)integer != n) {
        memcpy(&bits, &n, sizeof bits);
        put(out, FORMAT_DOUBLE, bits, sizeof bits);
    } else if (integer >= -32 && integer < 128) {
        vm_text_byte(out, (int)integer);
    } else if (integer > 0) {
        put_shortest(out, FORMAT_UINT8, 1, bits, bits);
    } else {
        put_shortest(out, FORMAT_INT8, 1, ~bits << 1, bits);
    }
}

static void pack_value(struct vm_text *out, int depth);

/* Count the keys of the table on top of the stack. Sets *is_array if they are
 * exactly 1 to n. */
static size_t count_keys(lua_State *lua, bool *is_array)
{
    size_t n = 0;
    int64_t largest = 0;

    *is_array = true;
    for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1), n++) {
        lua_Number key =
            lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        int64_t index = vm_integer(key);

        vm_work(vm_of(lua), 4);
        *is_array = *is_array && index > 0 && (lua_Number)index == key;
        largest = index > largest ? index : largest;
    }
    *is_array = *is_array && (uint64_t)largest == n;
    return n;
}

static void pack_table(struct vm_text *out, int depth)
{
    lua_State *lua = out->lua;
    bool is_array;
    size_t n;

    luaL_checkstack(lua, 4, "too many arguments");
    vm_work_call(vm_of(lua));
    n = count_keys(lua, &is_array);
    if (n < 16) {
        vm_text_byte(out, (is_array ? FORMAT_SMALL_ARRAY : FORMAT_SMALL_MAP) |
                              (int)n);
    } else {
        put_shortest(out, is_array ? FORMAT_ARRAY16 : FORMAT_MAP16, 2, n, n);
    }
    if (is_array) {
        for (int i = 1; i <= (int)n; i++) {
            lua_rawgeti(lua, -1, i);
            pack_value(out, depth + 1);
        }
        return;
    }
    for (lua_pushnil(lua); lua_next(lua, -2);) {
        lua_pushvalue(lua, -2);
        pack_value(out, depth + 1);
        pack_value(out, depth + 1);
    }
}

/* Pack the value on top, and pop it. */
static void pack_value(struct vm_text *out, int depth)
{
    lua_State *lua = out->lua;
    int type = lua_type(lua, -1);

    vm_work(vm_of(lua), 4);
    if (type == LUA_TSTRING) {
        struct bytes text = vm_bytes(lua, -1);

        if (text.size < 32) {
            vm_text_byte(out, FORMAT_SMALL_STRING | (int)text.size);
        } else {
            put_shortest(out, FORMAT_STRING8, 1, text.size, text.size);
        }
        vm_text_add(out, text.data, text.size);
    } else if (type == LUA_TNUMBER) {
        pack_number(out, lua_tonumber(lua, -1));
    } else if (type == LUA_TBOOLEAN) {
        vm_text_byte(out, lua_toboolean(lua, -1) ? FORMAT_TRUE : FORMAT_FALSE);
    } else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX) {
        pack_table(out, depth);
    } else {
        vm_text_byte(out, FORMAT_NIL);
    }
    lua_pop(lua, 1);
}

static int cmsgpack_pack(lua_State *lua)
{
    int n = lua_gettop(lua);
    struct vm_text out;

    luaL_argcheck(lua, n > 0, 0, "MessagePack pack needs input.");
    vm_text_init(&out, lua);
    for (int i = 1; i <= n; i++) {
        lua_pushvalue(lua, i);
        pack_value(&out, 0);
    }
    vm_text_push(&out);
    return 1;
}

/* ---- unpacking ---- */

struct input {
    lua_State *lua;
    struct vm *vm;
    struct bytes rest;
};

static struct bytes take(struct input *in, uint64_t size)
{
    struct bytes taken = {in->rest.data, (size_t)size};

    if (size > in->rest.size) {
        vm_error(in->lua, "Missing bytes in input.");
    }
    in->rest = bytes_after(in->rest, taken.size);
    return taken;
}

static uint64_t take_number(struct input *in, unsigned size)
{
    const uint8_t *data = take(in, size).data;
    uint64_t n = 0;

    for (unsigned i = 0; i < size; i++) {
        n = n << 8 | data[i];
    }
    return n;
}

/* Read a float, a double or an integer whose format byte is from FORMAT_FLOAT
 * through that of int64. */
static lua_Number __attribute__((noinline)) unpack_number(struct input *in,
                                                          int format_byte)
{
    unsigned size = 1u << (format_byte & 3);
    uint64_t bits = take_number(in, size);
    uint32_t half = (uint32_t)bits;
    float single;
    double n;

    if (format_byte == FORMAT_FLOAT) {
        memcpy(&single, &half, sizeof single);
        return single;
    }
    if (format_byte == FORMAT_DOUBLE) {
        memcpy(&n, &bits, sizeof n);
        return n;
    }
    if (format_byte >= FORMAT_INT8 && size < 8 && bits >> (8 * size - 1) != 0) {
        bits |= UINT64_MAX << 8 * size;
    }
    /* As in Redis, a uint64 above INT64_MAX becomes negative. */
    return (lua_Number)(int64_t)bits;
}

static void unpack_value(struct input *in);

/* The table is not allocated in advance for n elements, because n comes from
 * the input and may be huge. */
static void unpack_table(struct input *in, uint64_t n, bool is_map)
{
    lua_newtable(in->lua);
    for (uint64_t i = 1; i <= n; i++) {
        if (is_map) {
            unpack_value(in);
        } else {
            lua_pushnumber(in->lua, (lua_Number)i);
        }
        unpack_value(in);
        lua_rawset(in->lua, -3);
    }
}

static void unpack_value(struct input *in)
{
    lua_State *lua = in->lua;
    int format_byte = (int)take_number(in, 1);

    vm_work(in->vm, 4);
    luaL_checkstack(lua, 3,
                    "too many return values at once; use unpack_one or "
                    "unpack_limit instead.");
    if (vm_stack_is_full(in->vm)) {
        vm_error(lua, "C stack overflow");
    }
    if (format_byte < FORMAT_SMALL_MAP ||
        format_byte >= FORMAT_SMALL_NEGATIVE) {
        lua_pushnumber(lua, (int8_t)format_byte);
    } else if (format_byte < FORMAT_SMALL_STRING) {
        unpack_table(in, format_byte & 15, format_byte < FORMAT_SMALL_ARRAY);
    } else if (format_byte < FORMAT_NIL) {
        vm_push_bytes(lua, take(in, format_byte & 31));
    } else if (format_byte == FORMAT_NIL) {
        lua_pushnil(lua);
    } else if (format_byte == FORMAT_FALSE || format_byte == FORMAT_TRUE) {
        lua_pushboolean(lua, format_byte == FORMAT_TRUE);
    } else if (format_byte >= FORMAT_FLOAT && format_byte < FORMAT_INT8 + 4) {
        lua_pushnumber(lua, unpack_number(in, format_byte));
    } else if (format_byte >= FORMAT_ARRAY16) {
        unpack_table(in, take_number(in, 2u << (format_byte & 1)),
                     format_byte >= FORMAT_MAP16);
    } else if (format_byte >= FORMAT_STRING8) {
        vm_push_bytes(lua, take(in, take_number(in, 1u << (format_byte -
                                                           FORMAT_STRING8))));
    } else {
        vm_error(lua, "Bad data format in input.");
    }
}

/* Unpack up to `limit` values from the byte `offset` on, or all values if both
 * are 0. Unless both are 0, the first result is the offset of the next value,
 * or -1 at the end of the input. */
static int unpack_from(lua_State *lua, int limit, int offset)
{
    struct bytes data = vm_check_bytes(lua, 1);
    struct input in = {lua, vm_of(lua), data};
    bool takes_all = limit == 0 && offset == 0;
    int n = 0;

    if (offset < 0 || limit < 0) {
        vm_error(lua,
                 "Invalid request to unpack with offset of %d and limit of %d.",
                 offset, (int)data.size);
    }
    if ((size_t)offset > data.size) {
        vm_error(lua, "Start offset %d greater than input length %d.", offset,
                 (int)data.size);
    }
    lua_settop(lua, 1);
    (void)take(&in, (uint64_t)offset);
    for (; in.rest.size > 0 && (takes_all || n < limit); n++) {
        unpack_value(&in);
    }
    if (takes_all) {
        return n;
    }
    lua_pushinteger(lua, in.rest.size > 0 ? in.rest.data - data.data : -1);
    lua_replace(lua, 1);
    return n + 1;
}

static int cmsgpack_unpack(lua_State *lua)
{
    return unpack_from(lua, 0, 0);
}

static int cmsgpack_unpack_one(lua_State *lua)
{
    return unpack_from(lua, 1, vm_optional_int(lua, 2, 0));
}

static int cmsgpack_unpack_limit(lua_State *lua)
{
    int limit = vm_check_int(lua, 2);

    return unpack_from(lua, limit, vm_optional_int(lua, 3, 0));
}

int lib_cmsgpack_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", cmsgpack_pack},
        {"unpack", cmsgpack_unpack},
        {"unpack_one", cmsgpack_unpack_one},
        {"unpack_limit", cmsgpack_unpack_limit},
        {NULL, NULL}};

    lua_createtable(lua, 0, 6);
    vm_set_functions(lua, functions);
    lua_pushliteral(lua, "cmsgpack");
    lua_setfield(lua, -2, "_NAME");
    /* The version whose interface this library implements. */
    lua_pushliteral(lua, "lua-cmsgpack 0.4.0");
    lua_setfield(lua, -2, "_VERSION");
    return 1;
}
