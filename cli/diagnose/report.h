/* What the verbs usage and top share: groups of keys, and the advice on
 * rights. */
#ifndef CLI_DIAGNOSE_REPORT_H
#define CLI_DIAGNOSE_REPORT_H

#include "cli/verb/verb.h"
#include "util/byte.h"

/* The argument PREFIX; empty if there is none. */
static inline struct bytes report_prefix(const struct invocation *in)
{
    return bytes_of(in->n_args > 0 ? in->args[0] : "");
}

/* The group of a key: its bytes through the first colon after the prefix, or
 * all of them if there is no such colon. */
struct bytes report_group(struct bytes key, size_t prefix_size);

/* If the error is a missing right, print how to grant these rules of ACL. */
void report_rights(const struct err_info *error, const char *rules);

#endif
