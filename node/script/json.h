/* JSON for the library `cjson`, with the results and error texts of Redis 7.0.
 * Both functions take argument 1, push their result, and raise Lua errors. */
#ifndef NODE_SCRIPT_JSON_H
#define NODE_SCRIPT_JSON_H

#include "node/script/vm.h"

/* How NaN and infinity are treated. In decoding, this also covers numbers that
 * JSON does not allow, such as 0x1, 01 and +1. */
enum json_invalid { JSON_REFUSE, JSON_ALLOW, JSON_AS_NULL };

struct json_settings {
    /* An array is too sparse if its largest index exceeds both sparse_safe and
     * sparse_ratio times the number of its elements. It is then encoded as an
     * object if sparse_convert is set, and is an error otherwise. */
    int sparse_convert, sparse_ratio, sparse_safe;
    int encode_depth_max, decode_depth_max;
    int precision;
    int encode_invalid, decode_invalid; /* enum json_invalid */
    int keep_buffer;                    /* has no effect */
};

void json_encode(lua_State *lua, const struct json_settings *settings);
void json_decode(lua_State *lua, const struct json_settings *settings);

#endif
