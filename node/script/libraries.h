/* What a script can call. Only for this folder. */
#ifndef NODE_SCRIPT_LIBRARIES_H
#define NODE_SCRIPT_LIBRARIES_H

#include "node/script/vm.h"

/* Give a new state all its libraries and read-only globals. Pushes the writable
 * table behind these. */
void sandbox_open(lua_State *lua);
/* Raise an error if the argument is a library or the globals. */
void sandbox_check_writable(lua_State *lua, int arg);

/* Replace functions in Lua's library, which is on top of the stack. */
void lib_string_replace(lua_State *lua);
void lib_table_replace(lua_State *lua);
int lib_table_unpack(lua_State *lua);

/* Push a library. */
int lib_redis_open(lua_State *lua);
int lib_cjson_open(lua_State *lua);
int lib_cmsgpack_open(lua_State *lua);
int lib_struct_open(lua_State *lua);
int lib_bit_open(lua_State *lua);

#endif
