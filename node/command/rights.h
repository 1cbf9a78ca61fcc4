/* What the rules of a user (user.h) allow: commands, channels, and reading and
 * writing keys. As in Redis 7.0, later rules override earlier ones, and one
 * pattern must allow all that a command does with a key. Pure. */
#ifndef NODE_COMMAND_RIGHTS_H
#define NODE_COMMAND_RIGHTS_H

#include "node/command/command.h"

struct rights {
    /* By code. Bit 0: the command without a known subcommand; bit 1 + i: its
     * subcommand i. */
    uint32_t commands[COMMAND_CODES];
    struct bytes keys; /* the rules with patterns */
    bool all_keys;
    struct bytes channels; /* the rules with their patterns */
    struct bytes command_rules;
    bool has_arguments; /* one of them is like +select|0 */
};

enum rights_result {
    RIGHTS_ALLOWED,
    RIGHTS_NO_COMMAND,
    RIGHTS_NO_KEY,
    RIGHTS_NO_CHANNEL,
    RIGHTS_TOO_SLOW /* matching the keys takes over GLOB_STEPS_MAX steps */
};

/* rules is retained. Rules about unknown commands have no effect. */
void rights_init(struct rights *r, struct bytes rules);
/* Whether a text that begins with + or - is a valid rule. It may name a command
 * that only Redis has (absent.h). */
bool rights_is_rule(struct bytes text);
/* Check a command that has passed command_check_form. *key: the key or channel
 * that is denied, borrowed. Adds its work to *n_steps. */
enum rights_result rights_check(const struct rights *r, const struct command *c,
                                uint32_t argc, const struct bytes *argv,
                                struct bytes *key, uint64_t *n_steps);
/* access: enum command_access. *n_steps must start at 0 for each command. */
bool rights_allow_key(const struct rights *r, struct bytes key, unsigned access,
                      uint64_t *n_steps);
/* As in Redis, a pattern must be equal to that of a rule, unless that is *. */
bool rights_allow_channel(const struct rights *r, struct bytes name,
                          bool is_pattern, uint64_t *n_steps);
/* Whether r may allow any command that changes keys. */
bool rights_allow_writes(const struct rights *r);
/* Whether r has each command and each pattern that `other` has. */
bool rights_include(const struct rights *r, const struct rights *other);

#endif
