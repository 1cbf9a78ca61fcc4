/* Users in the replicated state: ACL SETUSER and DELUSER as log entries.
 *
 * A user is an entry of STORE_USERS. The key is its name, and the value its
 * rules as ACL LIST prints them, in the order of enum user_rule_kind:
 *
 *     on #<SHA-256 in hex> ~app:* %R~shared:* &news -@all +@read +config|get
 *
 * The node of the client checks the rules and hashes the passwords before it
 * proposes them (node/client/access/acl.c). Applying them only edits this text,
 * so the result does not depend on the commands that a version knows. */
#ifndef NODE_COMMAND_USER_H
#define NODE_COMMAND_USER_H

#include "node/command/command.h"
#include "util/checksum.h"

/* Part of the replicated behavior. */
enum {
    USERS_MAX = 1024,
    USER_NAME_MAX = 128,        /* bytes */
    USER_RULES_MAX = 128,       /* of a user, and of a command */
    USER_RULES_BYTES_MAX = 8192 /* of a user */
};

/* The reply to an invalid rule: its size and bytes, and the reason. */
#define USER_RULE_ERROR "ERR Error in ACL SETUSER modifier '%.*s': %s"

enum user_rule_kind {
    USER_STATE,     /* on, off */
    USER_PASSWORDS, /* nopass, #hash */
    USER_KEYS,      /* ~pattern, %R~pattern, %W~pattern */
    USER_CHANNELS,  /* &pattern */
    USER_COMMANDS   /* +name, -name, +@category, +name|subcommand */
};

enum { USER_GROUPS = 64 };

/* A small hash of a name. Nodes exchange it, so it must never change. */
static inline uint8_t user_group(struct bytes name)
{
    return (uint8_t)(checksum(name.data, name.size, 0) % USER_GROUPS);
}

/* The kind of a stored rule. */
enum user_rule_kind user_rule_kind(struct bytes rule);
/* Remove the first rule from a text; both borrow from it. False: none is left.
 */
bool user_next_rule(struct bytes *text, struct bytes *rule);
bool user_has_rule(struct bytes text, struct bytes rule);
/* The part of a text that has the rules of one kind. */
struct bytes user_rules_of(struct bytes text, enum user_rule_kind kind);

#endif
