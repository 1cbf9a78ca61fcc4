#include "node/command/category.h"

#include <strings.h>

const char *const category_names[N_CATEGORIES] = {
    "keyspace",   "read",        "write", "string",    "bitmap",
    "pubsub",     "admin",       "fast",  "slow",      "dangerous",
    "connection", "transaction", "set",   "sortedset", "list",
    "hash",       "hyperloglog", "geo",   "stream",    "blocking",
    "scripting"};

uint32_t category_find(struct bytes name)
{
    for (unsigned i = 0; i < N_CATEGORIES; i++) {
        if (name.size == strlen(category_names[i]) &&
            strncasecmp((const char *)name.data, category_names[i],
                        name.size) == 0) {
            return 1u << i;
        }
    }
    return 0;
}

uint32_t category_of(const struct command *c,
                     const struct command_subcommand *sub)
{
    uint64_t flags = c->flags | (sub != NULL ? sub->flags : 0u);
    uint32_t bits = c->categories;

    bits |= (bits & CATEGORY_FAST) == 0 ? CATEGORY_SLOW : 0;
    bits |= (flags & COMMAND_READ) != 0 ? CATEGORY_READ : 0;
    bits |= command_changes_keys(c) ? CATEGORY_WRITE : 0;
    bits |=
        (flags & COMMAND_ADMIN) != 0 ? CATEGORY_ADMIN | CATEGORY_DANGEROUS : 0;
    bits |= (flags & COMMAND_TRANSACTION) != 0 ? CATEGORY_TRANSACTION : 0;
    return bits;
}
