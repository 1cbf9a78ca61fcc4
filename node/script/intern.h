/* Finds or creates the strings of Lua, with a hash of all their bytes.
 *
 * Lua hashes at most 31 bytes of a string, so similar long strings collide in
 * its list of strings and in every table. All strings come from one function,
 * and the linker redirects its calls to intern_string (node/layers.cmake). */
#ifndef NODE_SCRIPT_INTERN_H
#define NODE_SCRIPT_INTERN_H

#include "node/script/internals.h"

/* The state must belong to a struct vm. May pause, or leave. */
struct internal_string *
intern_string(lua_State *lua, const char *text,
              size_t size) __asm__("__wrap_luaS_newlstr");
/* Assert that a new state has the layout of internals.h, and that its strings
 * come from intern_string. */
void intern_check(lua_State *lua);

#endif
