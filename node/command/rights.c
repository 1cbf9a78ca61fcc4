#include "node/command/rights.h"

#include <strings.h>

#include "node/command/absent.h"
#include "node/command/category.h"
#include "node/command/channels.h"
#include "node/command/glob.h"
#include "node/command/user.h"

enum {
    PATTERN_STEPS = 4, /* to find a pattern in the rules */
    RULE_STEPS = 16    /* to parse a rule about commands */
};

/* ---- commands ---- */

static uint32_t bit_of(const struct command *c,
                       const struct command_subcommand *sub)
{
    return sub != NULL ? 2u << (sub - command_subcommands(c)) : 1;
}

static void set_bits(struct rights *r, const struct command *c, uint32_t bits,
                     bool allow)
{
    uint32_t *word = &r->commands[c->code];

    *word = allow ? *word | bits : *word & ~bits;
}

/* The bits of the parts of a command that are in one of the categories. */
static uint32_t bits_in(const struct command *c, uint32_t categories)
{
    const struct command_subcommand *sub = command_subcommands(c);
    uint32_t bits = (category_of(c, NULL) & categories) != 0;

    for (; sub->name != NULL; sub++) {
        bits |= (category_of(c, sub) & categories) != 0 ? bit_of(c, sub) : 0;
    }
    return bits;
}

/* A rule such as +get, -@admin, +config|get or +select|0. */
struct command_rule {
    bool allow;
    uint32_t categories;           /* 0: it names no known category */
    const struct command *command; /* NULL: it names no known command */
    struct bytes name;             /* before the bar */
    struct bytes part;             /* after it; data NULL: there is no bar */
};

static struct command_rule parse_rule(struct bytes text)
{
    struct command_rule rule = {.allow = text.size > 0 && text.data[0] == '+',
                                .name = bytes_after(text, 1)};
    const uint8_t *bar = memchr(text.data, '|', text.size);

    if (rule.name.size > 0 && rule.name.data[0] == '@') {
        rule.categories = command_is(rule.name, "@ALL")
                              ? UINT32_MAX
                              : category_find(bytes_after(rule.name, 1));
        return rule;
    }
    if (bar != NULL) {
        rule.part = bytes_after(text, (size_t)(bar - text.data) + 1);
        rule.name.size -= rule.part.size + 1;
    }
    rule.command = command_find(rule.name);
    return rule;
}

/* The bits of a command that a rule sets or clears. */
static uint32_t bits_of_rule(const struct command_rule *rule,
                             const struct command *c)
{
    const struct command_subcommand *sub;

    if (rule->command != c) {
        return rule->categories != 0 ? bits_in(c, rule->categories) : 0;
    }
    if (rule->part.data == NULL) {
        return bits_in(c, UINT32_MAX);
    }
    sub = command_subcommand_find(c, rule->part);
    return sub != NULL ? bit_of(c, sub) : 0;
}

/* Does it allow a command without subcommands for one first argument? */
static bool is_argument_rule(const struct command_rule *rule)
{
    return rule->allow && rule->part.size > 0 && rule->command != NULL &&
           rule->command->subcommands == NULL;
}

/* Do the rules allow a command without subcommands with this first argument?
 * A later rule about the whole command overrides those about arguments. */
static bool allows_argument(const struct rights *r, const struct command *c,
                            struct bytes argument, uint64_t *n_steps)
{
    struct bytes rules = r->command_rules, text;
    bool allowed = false;

    while (user_next_rule(&rules, &text)) {
        struct command_rule rule = parse_rule(text);
        *n_steps += RULE_STEPS;
        if (bits_of_rule(&rule, c) != 0) {
            allowed = rule.allow;
        } else if (rule.command == c && is_argument_rule(&rule)) {
            allowed |=
                rule.part.size == argument.size &&
                strncasecmp((const char *)rule.part.data,
                            (const char *)argument.data, argument.size) == 0;
        }
    }
    return allowed;
}

void rights_init(struct rights *r, struct bytes rules)
{
    struct bytes commands = user_rules_of(rules, USER_COMMANDS), text;
    unsigned n;
    const struct command *table = command_table(&n);

    memset(r, 0, sizeof *r);
    r->command_rules = commands;
    while (user_next_rule(&commands, &text)) {
        struct command_rule rule = parse_rule(text);
        r->has_arguments |= is_argument_rule(&rule);
        for (const struct command *c = table; c < table + n; c++) {
            set_bits(r, c, bits_of_rule(&rule, c), rule.allow);
        }
    }
    r->keys = user_rules_of(rules, USER_KEYS);
    r->channels = user_rules_of(rules, USER_CHANNELS);
    r->all_keys = bytes_is(r->keys, "~*");
}

/* Can it be stored in a rule? Spaces separate the rules of a user. */
static bool is_argument(struct bytes part)
{
    for (size_t i = 0; i < part.size; i++) {
        if (part.data[i] <= ' ' || part.data[i] == '|') {
            return false;
        }
    }
    return part.size > 0;
}

bool rights_is_rule(struct bytes text)
{
    struct command_rule rule = parse_rule(text);

    if (rule.categories != 0 || absent_has(bytes_after(text, 1))) {
        return true;
    }
    if (rule.command == NULL) {
        return rule.allow && absent_has(rule.name) && is_argument(rule.part);
    }
    return bits_of_rule(&rule, rule.command) != 0 ||
           (is_argument_rule(&rule) && is_argument(rule.part));
}

static bool includes_arguments(const struct rights *r,
                               const struct rights *other)
{
    struct bytes rules = other->command_rules, text;
    uint64_t n_steps = 0;

    while (other->has_arguments && user_next_rule(&rules, &text)) {
        struct command_rule rule = parse_rule(text);
        if (is_argument_rule(&rule) &&
            allows_argument(other, rule.command, rule.part, &n_steps) &&
            !allows_argument(r, rule.command, rule.part, &n_steps)) {
            return false;
        }
    }
    return true;
}

/* all: the rule that allows everything. */
static bool includes_patterns(struct bytes rules, struct bytes other,
                              const char *all)
{
    struct bytes rule;

    while (!bytes_is(rules, all) && user_next_rule(&other, &rule)) {
        if (!user_has_rule(rules, rule)) {
            return false;
        }
    }
    return true;
}

bool rights_include(const struct rights *r, const struct rights *other)
{
    for (unsigned i = 0; i < COMMAND_CODES; i++) {
        if ((other->commands[i] & ~r->commands[i]) != 0) {
            return false;
        }
    }
    return includes_patterns(r->keys, other->keys, "~*") &&
           includes_patterns(r->channels, other->channels, "&*") &&
           includes_arguments(r, other);
}

/* ---- channels ---- */

bool rights_allow_channel(const struct rights *r, struct bytes name,
                          bool is_pattern, uint64_t *n_steps)
{
    struct bytes rules = r->channels, rule;

    if (bytes_is(rules, "&*")) {
        return true;
    }
    while (*n_steps < GLOB_STEPS_MAX && user_next_rule(&rules, &rule)) {
        rule = bytes_after(rule, 1);
        *n_steps += PATTERN_STEPS;
        if (is_pattern ? bytes_compare(rule, name) == 0
                       : glob_match(rule, name, false, n_steps)) {
            return true;
        }
    }
    return false;
}

static enum rights_result check_channels(const struct rights *r,
                                         const struct command *c, uint32_t argc,
                                         const struct bytes *argv,
                                         struct bytes *name, uint64_t *n_steps)
{
    bool is_pattern = channels_kind(c) == CHANNEL_PATTERN;
    uint64_t steps = 0;
    bool allowed = true;

    if (channels_are_for_sentinel(c, argc, argv, r->channels.size > 0)) {
        return RIGHTS_ALLOWED;
    }
    for (uint32_t i = 1; allowed && i <= channels_count(c, argc); i++) {
        *name = argv[i];
        allowed = rights_allow_channel(r, *name, is_pattern, &steps);
    }
    *n_steps += steps;
    return allowed                  ? RIGHTS_ALLOWED
           : steps < GLOB_STEPS_MAX ? RIGHTS_NO_CHANNEL
                                    : RIGHTS_TOO_SLOW;
}

/* ---- keys ---- */

bool rights_allow_key(const struct rights *r, struct bytes key, unsigned access,
                      uint64_t *n_steps)
{
    struct bytes rules = r->keys, rule;

    while (*n_steps < GLOB_STEPS_MAX && user_next_rule(&rules, &rule)) {
        bool limited = rule.size >= 3 && rule.data[0] == '%';
        unsigned allowed = !limited ? COMMAND_ACCESS_READ | COMMAND_ACCESS_WRITE
                           : rule.data[1] == 'R' ? COMMAND_ACCESS_READ
                                                 : COMMAND_ACCESS_WRITE;
        *n_steps += PATTERN_STEPS;
        if ((access & ~allowed) == 0 &&
            glob_match(bytes_after(rule, limited ? 3 : 1), key, false,
                       n_steps)) {
            return true;
        }
    }
    return false;
}

enum rights_result rights_check(const struct rights *r, const struct command *c,
                                uint32_t argc, const struct bytes *argv,
                                struct bytes *key, uint64_t *n_steps)
{
    const struct command_subcommand *sub =
        argc > 1 ? command_subcommand_find(c, argv[1]) : NULL;
    uint64_t flags = c->flags | (sub != NULL ? sub->flags : 0);
    struct command_effects effects;
    struct command_keys keys;
    uint64_t steps = 0;
    bool allowed = true;

    if (c->code == COMMAND_CODE_ONCE) {
        return RIGHTS_ALLOWED; /* its commands are checked */
    }
    if ((r->commands[c->code] & bit_of(c, sub)) == 0 &&
        (c->flags & COMMAND_NO_AUTH) == 0 &&
        !(r->has_arguments && argc > 1 && c->subcommands == NULL &&
          allows_argument(r, c, argv[1], n_steps))) {
        return RIGHTS_NO_COMMAND;
    }
    if (channels_count(c, argc) > 0) {
        return check_channels(r, c, argc, argv, key, n_steps);
    }
    if (r->all_keys) {
        return RIGHTS_ALLOWED;
    }
    effects = command_effects(c, argc, argv);
    if ((flags & COMMAND_READS_ALL) != 0 || effects.reads_any_key) {
        *key = bytes_of("*");
        allowed = user_has_rule(r->keys, bytes_of("%R~*"));
    }
    keys = effects.keys;
    for (uint32_t i = 0; allowed && i < keys.n; i++) {
        *key = argv[command_key_at(&keys, i)];
        allowed = rights_allow_key(
            r, *key, i == 0 ? keys.first_access : keys.other_access, &steps);
    }
    *n_steps += steps;
    return allowed                  ? RIGHTS_ALLOWED
           : steps < GLOB_STEPS_MAX ? RIGHTS_NO_KEY
                                    : RIGHTS_TOO_SLOW;
}

bool rights_allow_writes(const struct rights *r)
{
    unsigned n;
    const struct command *table = command_table(&n);

    for (unsigned i = 0; i < n; i++) {
        if (r->commands[table[i].code] != 0 &&
            command_changes_keys(&table[i])) {
            return true;
        }
    }
    return r->has_arguments;
}
