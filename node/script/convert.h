/* Conversions between replies and Lua values, by the rules of Redis 7.0. */
#ifndef NODE_SCRIPT_CONVERT_H
#define NODE_SCRIPT_CONVERT_H

#include "node/script/vm.h"

/* Push the value of a command's reply. Raises an error if it is malformed. */
void convert_from_reply(lua_State *lua, struct bytes reply);
/* Append the value on top as a reply, and pop it. resp3: the protocol of the
 * client. Runs no Lua code, and raises no error. */
void convert_to_reply(lua_State *lua, bool resp3, struct buffer *reply);
/* Push a table with one field, such as {ok = text}. */
void convert_push_field(lua_State *lua, const char *name, struct bytes text);

#endif
