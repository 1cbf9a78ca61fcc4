/* The categories of commands, as in Redis 7.0. Pure. */
#ifndef NODE_COMMAND_CATEGORY_H
#define NODE_COMMAND_CATEGORY_H

#include "node/command/command.h"

/* Those of Redis that have no command here are included, so that its rules are
 * valid. */
enum category {
    CATEGORY_KEYSPACE = 1 << 0,
    CATEGORY_READ = 1 << 1,
    CATEGORY_WRITE = 1 << 2,
    CATEGORY_STRING = 1 << 3,
    CATEGORY_BITMAP = 1 << 4,
    CATEGORY_PUBSUB = 1 << 5,
    CATEGORY_ADMIN = 1 << 6,
    CATEGORY_FAST = 1 << 7,
    CATEGORY_SLOW = 1 << 8,
    CATEGORY_DANGEROUS = 1 << 9,
    CATEGORY_CONNECTION = 1 << 10,
    CATEGORY_TRANSACTION = 1 << 11,
    CATEGORY_SET = 1 << 12,
    CATEGORY_SORTEDSET = 1 << 13,
    CATEGORY_LIST = 1 << 14,
    CATEGORY_HASH = 1 << 15,
    CATEGORY_HYPERLOGLOG = 1 << 16,
    CATEGORY_GEO = 1 << 17,
    CATEGORY_STREAM = 1 << 18,
    CATEGORY_BLOCKING = 1 << 19,
    CATEGORY_SCRIPTING = 1 << 20
};

/* Names without "@". Category i has the bit 1 << i. */
enum { N_CATEGORIES = 21 };
extern const char *const category_names[N_CATEGORIES];

/* The bit of a category, named in any case; 0 if there is none. */
uint32_t category_find(struct bytes name);
/* The bits of a command, or of its subcommand unless that is NULL: those of
 * its row, and READ, WRITE, ADMIN, TRANSACTION and SLOW as they apply. */
uint32_t category_of(const struct command *c,
                     const struct command_subcommand *sub);

#endif
