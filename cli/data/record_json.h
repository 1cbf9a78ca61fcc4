/* What the two parsers of JSON objects share. */
#ifndef CLI_DATA_RECORD_JSON_H
#define CLI_DATA_RECORD_JSON_H

#include <yajl/yajl_parse.h>

#include "util/err.h"

/* Parse one JSON value with these callbacks. A callback that stops the parser
 * must set info. Strings are not checked to be UTF-8. Errors: ERR_INVALID,
 * ERR_NOMEM. */
int record_json_run(const yajl_callbacks *callbacks, void *ctx, char *text,
                    size_t size, struct err_info *info);

#endif
