#include "node/command/category.h"

#include <strings.h>

enum {
    KEYSPACE = 1 << 0,
    READ = 1 << 1,
    WRITE = 1 << 2,
    STRING = 1 << 3,
    BITMAP = 1 << 4,
    PUBSUB = 1 << 5,
    ADMIN = 1 << 6,
    FAST = 1 << 7,
    SLOW = 1 << 8,
    DANGEROUS = 1 << 9,
    CONNECTION = 1 << 10,
    TRANSACTION = 1 << 11
};

const char *const category_names[N_CATEGORIES] = {
    "keyspace", "read", "write", "string", "bitmap", "pubsub", "admin", "fast",
    "slow", "dangerous", "connection", "transaction",
    /* Empty. */
    "set", "sortedset", "list", "hash", "hyperloglog", "geo", "stream",
    "blocking", "scripting"};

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
    unsigned flags = c->flags | (sub != NULL ? sub->flags : 0u);
    uint32_t bits = (flags & COMMAND_FAST) != 0 ? FAST : SLOW;

    bits |= (flags & COMMAND_KEYSPACE) != 0 ? KEYSPACE : 0;
    bits |= (flags & COMMAND_READ) != 0 ? READ : 0;
    bits |= (flags & COMMAND_WRITE) != 0 ? WRITE : 0;
    bits |= (flags & COMMAND_ADMIN) != 0 ? ADMIN | DANGEROUS : 0;
    bits |= (flags & COMMAND_DANGEROUS) != 0 ? DANGEROUS : 0;
    bits |= (flags & COMMAND_TRANSACTION) != 0 ? TRANSACTION : 0;
    bits |= strcmp(c->group, "string") == 0 ? STRING : 0;
    bits |= strcmp(c->group, "bitmap") == 0 ? BITMAP : 0;
    bits |= strcmp(c->group, "pubsub") == 0 ? PUBSUB : 0;
    if (strcmp(c->group, "connection") == 0 ||
        c->code == COMMAND_CODE_COMMAND || c->code == COMMAND_CODE_WAIT ||
        c->code == COMMAND_CODE_READONLY || c->code == COMMAND_CODE_READWRITE) {
        bits |= CONNECTION;
    }
    return bits;
}
