/* The private parts of Lua 5.1.5 that this folder uses. Debian installs no
 * header for them, and only its static library has the functions.
 *
 * The structs describe the first fields of Lua's objects. intern_check compares
 * them with the library that was linked. */
#ifndef NODE_SCRIPT_INTERNALS_H
#define NODE_SCRIPT_INTERNALS_H

#include <stddef.h>
#include <stdint.h>

#include <lua.h>

/* The two color bits that Lua's collector calls white. They take turns from
 * cycle to cycle: one means "not marked yet", and during a sweep the other
 * means "garbage". */
enum { INTERNAL_UNMARKED = 3 };

enum internal_phase { INTERNAL_IDLE = 0, INTERNAL_SWEEPING_STRINGS = 2 };

struct internal_string {
    struct internal_string *next; /* the next string in the same hash bucket */
    uint8_t type, color, keyword;
    /* Also decides the string's position as a key of a Lua table. */
    unsigned hash;
    size_t size;
    char text[]; /* with a NUL after it */
};

/* The first fields of Lua's global_State, which all coroutines share. */
struct internal_shared {
    struct internal_string **buckets;
    uint32_t n_strings;
    int n_buckets; /* a power of two */
    lua_Alloc allocate;
    void *ctx;
    uint8_t color; /* the color that new objects get */
    uint8_t phase; /* enum internal_phase */
};

struct internal_state {
    void *next;
    uint8_t type, color, status;
    void *top, *base;
    struct internal_shared *shared;
};

static inline struct internal_shared *internal_shared_of(lua_State *lua)
{
    return ((struct internal_state *)(void *)lua)->shared;
}

/* Allocate or resize a block like lua_Alloc, but so that the collector counts
 * its bytes. */
void *internal_resize(lua_State *lua, void *block, size_t old_size,
                      size_t size) __asm__("luaM_realloc_");
/* Run one short step of the collector. lua_gc is not used, because it would
 * catch up on all overdue steps without a pause. */
void internal_collect_step(lua_State *lua) __asm__("luaC_step");
/* Lua's own function that finds or creates a string. */
struct internal_string *
internal_intern(lua_State *lua, const char *text,
                size_t size) __asm__("__real_luaS_newlstr");

#endif
