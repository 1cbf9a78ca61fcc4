/* Finds or creates the strings of Lua, with a hash of all their bytes.
 *
 * Lua itself hashes at most 31 bytes of a string, so similar long strings
 * collide in its string table and in every Lua table. Lua creates all strings
 * in luaS_newlstr, and the linker redirects the calls of that function to
 * intern_string (node/layers.cmake). */
#ifndef NODE_SCRIPT_INTERN_H
#define NODE_SCRIPT_INTERN_H

#include "node/script/internals.h"

/* Find or create a string. `lua` must belong to a struct vm. Like vm_work, this
 * may pause, or end the script by longjmp. */
struct internal_string *
intern_string(lua_State *lua, const char *text,
              size_t size) __asm__("__wrap_luaS_newlstr");
/* Assert that a new state has the layout of internals.h, and that its strings
 * come from intern_string. */
void intern_check(lua_State *lua);

#endif
