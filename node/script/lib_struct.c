/* The library `struct`: packs values into binary fields. Sizes and the default
 * byte order are those of Redis on x86-64, on every machine.
 *
 *     < >   byte order          b B h H l L T   integers of 1, 2 and 8 bytes
 *     !n    align up to n       in In           integers of n bytes
 *     x     a zero byte         f d             float, double
 *     s     string with a NUL   cn              n bytes; c0: a counted string
 */
#include <ctype.h>
#include <limits.h>

#include "node/script/libraries.h"

enum { INTEGER_BYTES_MAX = 32 };

struct format {
    lua_State *lua;
    const char *rest;
    bool is_big_endian;
    size_t alignment;
    /* Ignore unknown letters, as struct.size does in Redis. */
    bool skips_letters;
    /* The current field. */
    char letter;
    size_t size;
};

static struct format format_of(lua_State *lua)
{
    return (struct format){
        .lua = lua, .rest = luaL_checkstring(lua, 1), .alignment = 1};
}

static size_t take_count(struct format *f, size_t otherwise)
{
    uint64_t n = 0;

    if (!isdigit((uint8_t)*f->rest)) {
        return otherwise;
    }
    while (isdigit((uint8_t)*f->rest)) {
        n = n * 10 + (uint64_t)(*f->rest++ - '0');
        if (n > INT_MAX) {
            vm_error(f->lua, "integral size overflow");
        }
    }
    return (size_t)n;
}

static void apply_option(struct format *f)
{
    if (f->letter == '<' || f->letter == '>') {
        f->is_big_endian = f->letter == '>';
    } else if (f->letter == '!') {
        f->alignment = take_count(f, 8);
        if (f->alignment == 0 || (f->alignment & (f->alignment - 1)) != 0) {
            vm_error(f->lua, "alignment %d is not a power of 2",
                     (int)f->alignment);
        }
    } else if (f->letter != ' ' &&
               !(f->skips_letters && isalnum((uint8_t)f->letter))) {
        (void)luaL_argerror(
            f->lua, 1,
            lua_pushfstring(f->lua, "invalid format option '%c'", f->letter));
    }
}

/* Advance to the next field of the format, applying any options before it.
 * Returns false at the end of the format. */
static bool next_field(struct format *f)
{
    static const char letters[] = "bBxhHflLTdsciI";
    static const uint8_t sizes[] = {1, 1, 1, 2, 2, 4, 8, 8, 8, 8, 0, 1, 4, 4};

    while (*f->rest != '\0') {
        const char *known = strchr(letters, *f->rest);

        vm_work(vm_of(f->lua), 4);
        f->letter = *f->rest++;
        if (known == NULL) {
            apply_option(f);
            continue;
        }
        f->size = sizes[known - letters];
        if (strchr("ciI", f->letter) != NULL) {
            f->size = take_count(f, f->size);
        }
        if (f->letter != 'c' && f->size > INTEGER_BYTES_MAX) {
            vm_error(f->lua, "integral size %d is larger than limit of %d",
                     (int)f->size, INTEGER_BYTES_MAX);
        }
        return true;
    }
    return false;
}

/* The bytes of padding that align the current field if it would begin at
 * `offset`. */
static size_t padding(const struct format *f, uint64_t offset)
{
    size_t unit = f->size < f->alignment ? f->size : f->alignment;

    if (unit == 0 || f->letter == 'c') {
        return 0;
    }
    return (unit - ((size_t)offset & (unit - 1))) & (unit - 1);
}

/* The index in the current field of byte i of a number, where byte 0 is the
 * least significant. */
static size_t byte_index(const struct format *f, size_t i)
{
    return f->is_big_endian ? f->size - 1 - i : i;
}

static uint64_t bits_of(char letter, lua_Number n)
{
    uint64_t bits;

    if (letter == 'f') {
        float single = (float)n;
        uint32_t half;
        memcpy(&half, &single, sizeof half);
        return half;
    }
    if (letter == 'd') {
        memcpy(&bits, &n, sizeof bits);
        return bits;
    }
    if (n >= 0x1p63) {
        return n < 0x1p64 ? (uint64_t)n : 0;
    }
    return (uint64_t)vm_integer(n);
}

static lua_Number number_of(const struct format *f, const uint8_t *field)
{
    uint64_t bits = 0;

    for (size_t i = 0; i < f->size && i < 8; i++) {
        bits |= (uint64_t)field[byte_index(f, i)] << 8 * i;
    }
    if (f->letter == 'f') {
        uint32_t half = (uint32_t)bits;
        float single;
        memcpy(&single, &half, sizeof single);
        return single;
    }
    if (f->letter == 'd') {
        double n;
        memcpy(&n, &bits, sizeof n);
        return n;
    }
    if (isupper((uint8_t)f->letter)) {
        return (lua_Number)bits;
    }
    if (f->size > 0 && f->size < 8 && bits >> (8 * f->size - 1) != 0) {
        bits |= UINT64_MAX << 8 * f->size;
    }
    return (lua_Number)(int64_t)bits;
}

static int struct_pack(lua_State *lua)
{
    struct format f = format_of(lua);
    struct vm_text out;
    int arg = 2;

    vm_work_arguments(lua);
    /* Push a nil after the arguments, so that a missing argument is reported as
     * nil, and is not confused with the stack slot of `out`. */
    lua_pushnil(lua);
    vm_text_init(&out, lua);
    while (next_field(&f)) {
        size_t n = padding(&f, out.size) + (f.letter == 'x');

        memset(vm_text_extend(&out, n), 0, n);
        if (f.letter == 'c' || f.letter == 's') {
            struct bytes text = vm_check_bytes(lua, arg++);

            luaL_argcheck(lua, text.size >= f.size, arg, "string too short");
            /* For 's', copy one byte more: the NUL that ends every Lua
             * string. */
            vm_text_add(&out, text.data,
                        f.size > 0 ? f.size : text.size + (f.letter == 's'));
        } else if (f.letter != 'x') {
            uint64_t bits = bits_of(f.letter, luaL_checknumber(lua, arg++));
            uint8_t *field = vm_text_extend(&out, f.size);

            for (size_t i = 0; i < f.size; i++, bits >>= 8) {
                field[byte_index(&f, i)] = (uint8_t)bits;
            }
        }
    }
    vm_text_push(&out);
    return 1;
}

/* Pop the size for the format c0, which is the value that was unpacked just
 * before. That value is then not returned to the script. */
static size_t pop_size(lua_State *lua, int n_results)
{
    lua_Number size;

    if (n_results == 0 || !lua_isnumber(lua, -1)) {
        vm_error(lua, "format 'c0' needs a previous size");
    }
    size = lua_tonumber(lua, -1);
    lua_pop(lua, 1);
    return size > -1 && size < INT_MAX ? (size_t)size : INT_MAX;
}

static int struct_unpack(lua_State *lua)
{
    struct format f = format_of(lua);
    struct bytes data = vm_check_bytes(lua, 2);
    lua_Integer first = luaL_optinteger(lua, 3, 1);
    uint64_t offset = (uint64_t)first - 1;
    int top = lua_gettop(lua);

    luaL_argcheck(lua, first != 0, 3, "offset must be 1 or greater");
    luaL_argcheck(lua, *f.rest == '\0' || offset <= data.size, 2,
                  "data string too short");
    while (next_field(&f)) {
        struct bytes field;

        offset += padding(&f, offset);
        if (f.letter == 'c' && f.size == 0) {
            f.size = pop_size(lua, lua_gettop(lua) - top);
        }
        luaL_argcheck(lua, offset + f.size <= data.size, 2,
                      "data string too short");
        luaL_checkstack(lua, 2, "too many results");
        field = (struct bytes){data.data + offset, f.size};
        if (f.letter == 's') {
            field.size = strlen((const char *)field.data);
            if (offset + field.size == data.size) {
                vm_error(lua, "unfinished string in data");
            }
            offset++;
        }
        if (f.letter == 's' || f.letter == 'c') {
            vm_push_bytes(lua, field);
        } else if (f.letter != 'x') {
            lua_pushnumber(lua, number_of(&f, field.data));
        }
        offset += field.size;
    }
    lua_pushnumber(lua, (lua_Number)(int64_t)(offset + 1));
    return lua_gettop(lua) - top;
}

static int struct_size(lua_State *lua)
{
    struct format f = format_of(lua);
    uint64_t size = 0;

    f.skips_letters = true;
    while (next_field(&f)) {
        luaL_argcheck(lua, f.letter != 's', 1, "option 's' has no fixed size");
        luaL_argcheck(lua, f.letter != 'c' || f.size > 0, 1,
                      "option 'c0' has no fixed size");
        size += padding(&f, size) + f.size;
    }
    lua_pushnumber(lua, (lua_Number)size);
    return 1;
}

int lib_struct_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"pack", struct_pack},
                                         {"unpack", struct_unpack},
                                         {"size", struct_size},
                                         {NULL, NULL}};

    lua_createtable(lua, 0, 3);
    vm_set_functions(lua, functions);
    return 1;
}
