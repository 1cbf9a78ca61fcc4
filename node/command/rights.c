#include "node/command/rights.h"

#include "node/command/category.h"
#include "node/command/glob.h"
#include "node/command/user.h"

/* What a command does with a key. ANY: it reads only facts about the value. */
enum access { ANY = 0, READ = 1, WRITE = 2 };

enum { PATTERN_STEPS = 4 }; /* to find a pattern in the rules */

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

/* Allow or deny the parts of a command that are in one of the categories. */
static void set_categories(struct rights *r, const struct command *c,
                           uint32_t categories, bool allow)
{
    const struct command_subcommand *sub = command_subcommands(c);
    uint32_t bits = (category_of(c, NULL) & categories) != 0;

    for (; sub->name != NULL; sub++) {
        bits |= (category_of(c, sub) & categories) != 0 ? bit_of(c, sub) : 0;
    }
    set_bits(r, c, bits, allow);
}

/* Allow or deny a category, command or subcommand. False if it is unknown. */
static bool set_named(struct rights *r, struct bytes name, bool allow)
{
    const uint8_t *bar = memchr(name.data, '|', name.size);
    struct bytes first = {name.data,
                          bar != NULL ? (size_t)(bar - name.data) : name.size};
    const struct command_subcommand *sub;
    const struct command *c;
    unsigned n;

    if (name.size > 0 && name.data[0] == '@') {
        uint32_t categories = command_is(name, "@ALL")
                                  ? UINT32_MAX
                                  : category_find(bytes_after(name, 1));
        for (c = command_table(&n); n > 0; c++, n--) {
            set_categories(r, c, categories, allow);
        }
        return categories != 0;
    }
    c = command_find(first);
    if (c == NULL) {
        return false;
    }
    if (bar == NULL) {
        set_categories(r, c, UINT32_MAX, allow);
        return true;
    }
    sub = command_subcommand_find(c, bytes_after(name, first.size + 1));
    if (sub != NULL) {
        set_bits(r, c, bit_of(c, sub), allow);
    }
    return sub != NULL;
}

void rights_init(struct rights *r, struct bytes rules)
{
    struct bytes commands = user_rules_of(rules, USER_COMMANDS), rule;

    memset(r, 0, sizeof *r);
    while (user_next_rule(&commands, &rule)) {
        (void)set_named(r, bytes_after(rule, 1), rule.data[0] == '+');
    }
    r->keys = user_rules_of(rules, USER_KEYS);
    r->all_keys = bytes_is(r->keys, "~*");
}

bool rights_know(struct bytes name)
{
    struct rights unused = {0};

    return set_named(&unused, name, true);
}

bool rights_include(const struct rights *r, const struct rights *other)
{
    struct bytes keys = other->keys, rule;

    for (unsigned i = 0; i < COMMAND_CODES; i++) {
        if ((other->commands[i] & ~r->commands[i]) != 0) {
            return false;
        }
    }
    while (!r->all_keys && user_next_rule(&keys, &rule)) {
        if (!user_has_rule(r->keys, rule)) {
            return false;
        }
    }
    return true;
}

/* ---- keys ---- */

/* What a command does with the key argv[at]. One that is not listed needs the
 * most that its kind can need. */
static unsigned access_of(const struct command *c, uint32_t argc,
                          const struct bytes *argv, uint32_t at)
{
    switch (c->code) {
    case COMMAND_CODE_EXISTS:
    case COMMAND_CODE_MEMORY:
    case COMMAND_CODE_STRLEN:
    case COMMAND_CODE_TOUCH:
    case COMMAND_CODE_TYPE:
    case COMMAND_CODE_WATCH:
        return ANY;
    case COMMAND_CODE_SET:
        for (uint32_t i = 3; i < argc; i++) {
            if (command_is(argv[i], "GET") || command_is(argv[i], "IFEQ")) {
                return READ | WRITE;
            }
        }
        return WRITE;
    case COMMAND_CODE_APPEND:
    case COMMAND_CODE_DEL:
    case COMMAND_CODE_EXPIRE:
    case COMMAND_CODE_EXPIREAT:
    case COMMAND_CODE_MSET:
    case COMMAND_CODE_MSETNX:
    case COMMAND_CODE_PERSIST:
    case COMMAND_CODE_PEXPIRE:
    case COMMAND_CODE_PEXPIREAT:
    case COMMAND_CODE_PSETEX:
    case COMMAND_CODE_RESTORE:
    case COMMAND_CODE_SETEX:
    case COMMAND_CODE_SETNX:
    case COMMAND_CODE_SETRANGE:
    case COMMAND_CODE_UNLINK:
        return WRITE;
    case COMMAND_CODE_BITOP:
    case COMMAND_CODE_COPY:
        return at == 2 ? WRITE : READ;
    case COMMAND_CODE_RENAME:
    case COMMAND_CODE_RENAMENX:
        return at == 2 ? WRITE : READ | WRITE;
    default:
        return (c->flags & COMMAND_READ) != 0 ? READ : READ | WRITE;
    }
}

static bool allows_key(const struct rights *r, struct bytes key,
                       unsigned access, uint64_t *n_steps)
{
    struct bytes rules = r->keys, rule;

    while (*n_steps < GLOB_STEPS_MAX && user_next_rule(&rules, &rule)) {
        bool limited = rule.size >= 3 && rule.data[0] == '%';
        unsigned allowed = !limited              ? READ | WRITE
                           : rule.data[1] == 'R' ? READ
                                                 : WRITE;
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
    uint32_t step = (uint32_t)c->key_step;
    uint64_t steps = 0;
    bool allowed = true;

    if ((r->commands[c->code] & bit_of(c, sub)) == 0 &&
        (c->flags & COMMAND_NO_AUTH) == 0) {
        return RIGHTS_NO_COMMAND;
    }
    if (r->all_keys) {
        return RIGHTS_ALLOWED;
    }
    if (c->code == COMMAND_CODE_CONCORDKV && command_is(argv[1], "BACKUP")) {
        *key = bytes_of("*"); /* it returns all of them */
        allowed = user_has_rule(r->keys, bytes_of("%R~*"));
    }
    for (uint32_t i = (uint32_t)c->first_key;
         allowed && i > 0 && i <= command_last_key(c, argc); i += step) {
        *key = argv[i];
        allowed = allows_key(r, *key, access_of(c, argc, argv, i), &steps);
    }
    *n_steps += steps;
    return allowed                  ? RIGHTS_ALLOWED
           : steps < GLOB_STEPS_MAX ? RIGHTS_NO_KEY
                                    : RIGHTS_TOO_SLOW;
}
