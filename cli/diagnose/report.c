/* What usage and top share; see report.h. */
#include "cli/diagnose/report.h"

#include <string.h>

struct bytes report_group(struct bytes key, size_t prefix_size)
{
    struct bytes rest = bytes_after(key, prefix_size);
    const uint8_t *colon =
        rest.size > 0 ? memchr(rest.data, ':', rest.size) : NULL;

    key.size = colon != NULL ? (size_t)(colon + 1 - key.data) : key.size;
    return key;
}

void report_rights(const struct err_info *error, const char *rules)
{
    if (strstr(error->message, "NOPERM ") != NULL) {
        verb_fail(0,
                  "an administrator can grant all that this verb needs:\n"
                  "  concordctl exec -- ACL SETUSER NAME %s",
                  rules);
    }
}
