/* Conversions between replies and Lua values, by the rules of Redis 7.0. */
#ifndef NODE_SCRIPT_CONVERT_H
#define NODE_SCRIPT_CONVERT_H

#include "node/script/vm.h"

/* Convert a command's reply to a Lua value, and push it. Raises a Lua error if
 * the reply is malformed. */
void convert_from_reply(lua_State *lua, struct bytes reply);
/* Pop the top value of the Lua stack, and append it as a reply. resp3 is set if
 * the client uses RESP3. Runs no Lua code, and raises no Lua error. */
void convert_to_reply(lua_State *lua, bool resp3, struct buffer *reply);
/* Push a table with one field, such as {ok = text}. */
void convert_push_field(lua_State *lua, const char *name, struct bytes text);

#endif
