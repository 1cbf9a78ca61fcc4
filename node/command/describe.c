/* COMMAND: describes the commands. */
#include "node/command/category.h"
#include "node/command/glob.h"
#include "node/command/internal.h"
#include "node/command/syntax.h"

enum { NAMES_MAX = 1024 };

/* The start of a set of n elements, in RESP2 an array. */
static void reply_set(const struct command_env *env, struct buffer *reply,
                      size_t n)
{
    if (env->resp3) {
        resp_set(reply, n);
    } else {
        resp_array(reply, n);
    }
}

static void reply_name(struct buffer *reply, const struct command *c)
{
    char name[COMMAND_NAME_MAX];

    resp_bulk(reply, name, command_name_lower(c->name, name));
}

/* ---- COMMAND INFO ---- */

/* A flag of a command. */
struct word {
    bool applies;
    const char *text;
};

static void reply_words(const struct command_env *env, struct buffer *reply,
                        const struct word *words, size_t n)
{
    size_t n_applying = 0;

    for (size_t i = 0; i < n; i++) {
        n_applying += words[i].applies;
    }
    reply_set(env, reply, n_applying);
    for (size_t i = 0; i < n; i++) {
        if (words[i].applies) {
            resp_simple(reply, words[i].text);
        }
    }
}

static void reply_flags(const struct command_env *env, struct buffer *reply,
                        const struct command *c)
{
    /* Redis refuses these above its limit, and clients get its flags. */
    bool moves_in_lists =
        (c->flags & COMMAND_MOVES) != 0 && (c->categories & CATEGORY_LIST) != 0;
    const struct word words[] = {
        {command_changes_keys(c), "write"},
        {(c->flags & COMMAND_READ) != 0, "readonly"},
        {(c->flags & COMMAND_DENYOOM) != 0 || moves_in_lists, "denyoom"},
        {(c->flags & COMMAND_TRIAL) != 0, "noscript"},
        {(c->categories & CATEGORY_BLOCKING) != 0, "blocking"},
        {(c->categories & CATEGORY_FAST) != 0, "fast"},
        {(c->flags & COMMAND_NO_MULTI) != 0, "no_multi"},
        {(c->flags & COMMAND_MOVABLE_KEYS) != 0, "movablekeys"},
    };

    reply_words(env, reply, words, sizeof words / sizeof words[0]);
}

static void reply_categories(const struct command_env *env,
                             struct buffer *reply, const struct command *c)
{
    uint32_t bits = category_of(c, NULL);

    reply_set(env, reply, (size_t)__builtin_popcount(bits));
    for (unsigned i = 0; i < N_CATEGORIES; i++) {
        if ((bits >> i & 1) != 0) {
            buffer_printf(reply, "+@%s\r\n", category_names[i]);
        }
    }
}

/* The positions of the keys: one range that starts at a fixed position. */
static void reply_key_specs(const struct command_env *env, struct buffer *reply,
                            const struct command *c)
{
    bool reads = (c->flags & COMMAND_READ) != 0;

    if (c->first_key == 0) {
        reply_set(env, reply, 0);
        return;
    }
    reply_set(env, reply, 1);
    resp_pairs(reply, env->resp3, 3);
    resp_text(reply, "flags");
    reply_set(env, reply, 2);
    resp_simple(reply, reads ? "RO" : "RW");
    resp_simple(reply, reads ? "access" : "update");
    resp_text(reply, "begin_search");
    resp_pairs(reply, env->resp3, 2);
    resp_text(reply, "type");
    resp_text(reply, "index");
    resp_text(reply, "spec");
    resp_pairs(reply, env->resp3, 1);
    resp_text(reply, "index");
    resp_integer(reply, c->first_key);
    resp_text(reply, "find_keys");
    resp_pairs(reply, env->resp3, 2);
    resp_text(reply, "type");
    resp_text(reply, "range");
    resp_text(reply, "spec");
    resp_pairs(reply, env->resp3, 3);
    resp_text(reply, "lastkey");
    resp_integer(reply,
                 c->last_key < 0 ? c->last_key : c->last_key - c->first_key);
    resp_text(reply, "keystep");
    resp_integer(reply, c->key_step);
    resp_text(reply, "limit");
    resp_integer(reply, 0);
}

static void describe_info_one(const struct command_env *env,
                              const struct command *c, struct buffer *reply)
{
    if (c == NULL) {
        resp_null(reply);
        return;
    }
    resp_array(reply, 10);
    reply_name(reply, c);
    resp_integer(reply, c->arity);
    reply_flags(env, reply, c);
    resp_integer(reply, c->first_key);
    resp_integer(reply, c->last_key);
    resp_integer(reply, c->key_step);
    reply_categories(env, reply, c);
    reply_set(env, reply, 0); /* tips */
    reply_key_specs(env, reply, c);
    reply_set(env, reply, 0); /* subcommands */
}

static void describe_info_all(const struct command_env *env,
                              struct buffer *reply)
{
    unsigned n;
    const struct command *table = command_table(&n);

    resp_array(reply, n);
    for (unsigned i = 0; i < n; i++) {
        describe_info_one(env, &table[i], reply);
    }
}

/* The same name may be given often, and the reply must be bounded. */
static bool names_fit(uint32_t argc, struct buffer *reply)
{
    if (argc > 2 + NAMES_MAX) {
        resp_errorf(reply, "ERR more than %d command names" LIMIT_SUFFIX_COUNT,
                    NAMES_MAX);
        return false;
    }
    return true;
}

static void describe_info(struct command_env *env, uint32_t argc,
                          const struct bytes *argv, struct buffer *reply)
{
    if (!names_fit(argc, reply)) {
        return;
    }
    if (argc == 2) {
        describe_info_all(env, reply);
        return;
    }
    resp_array(reply, argc - 2);
    for (uint32_t i = 2; i < argc; i++) {
        describe_info_one(env, command_find(argv[i]), reply);
    }
}

/* ---- the other subcommands ---- */

static void describe_count(struct buffer *reply)
{
    unsigned n;

    (void)command_table(&n);
    resp_integer(reply, n);
}

/* The version of Redis that introduced a command or subcommand. The table has
 * the subcommands that differ from their command; conformance.py reads it. */
static const char *since_of(const struct command *c, const char *full_name)
{
    static const char *const rows[][2] = {
        {"2.6.9", "client|getname client|setname "},
        {"2.8.0", "config|rewrite sentinel|slaves "},
        {"2.9.50", "client|pause "},
        {"3.2.0", "client|reply "},
        {"4.0.0", "object|freq "},
        {"5.0.0", "client|help client|id client|unblock cluster|help "
                  "command|help config|help script|help sentinel|replicas "},
        {"6.0.0", "client|caching client|getredir client|tracking "},
        {"6.2.0", "client|info client|trackinginfo client|unpause object|help "
                  "pubsub|help sentinel|help sentinel|myid slowlog|help "
                  "xgroup|createconsumer "},
        {"7.0.0", "acl|dryrun client|no-evict cluster|shards command|docs "
                  "command|list pubsub|shardchannels pubsub|shardnumsub "},
        {"7.2.0", "client|no-touch client|setinfo "}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (command_is_among(bytes_of(full_name), rows[i][1])) {
            return rows[i][0];
        }
    }
    return c->since;
}

/* The name and the fields of a command or of its subcommand. The caller writes
 * n_more fields. */
static void reply_docs(const struct command_env *env, const struct command *c,
                       const struct command_subcommand *sub, size_t n_more,
                       struct buffer *reply)
{
    const struct syntax *syntax = syntax_find(c, sub);
    bool has_arguments = syntax != NULL && syntax->arguments[0] != '\0';
    char name[COMMAND_FULL_NAME_MAX];

    resp_text(reply, command_full_name(c, sub, name));
    resp_pairs(reply, env->resp3, 3 + has_arguments + n_more);
    resp_text(reply, "summary");
    resp_text(reply,
              sub != NULL && syntax != NULL ? syntax->summary : c->summary);
    resp_text(reply, "since");
    resp_text(reply, since_of(c, name));
    resp_text(reply, "group");
    resp_text(reply, c->group);
    if (has_arguments) {
        resp_text(reply, "arguments");
        syntax_reply(syntax, env->resp3, reply);
    }
}

static void describe_docs_one(const struct command_env *env,
                              const struct command *c, struct buffer *reply)
{
    const struct command_subcommand *subs = command_subcommands(c);
    size_t n = 0;

    while (subs[n].name != NULL) {
        n++;
    }
    reply_docs(env, c, NULL, n > 0, reply);
    if (n > 0) {
        resp_text(reply, "subcommands");
        resp_pairs(reply, env->resp3, n);
    }
    for (size_t i = 0; i < n; i++) {
        reply_docs(env, c, &subs[i], 0, reply);
    }
}

/* Unknown names are omitted. */
static void describe_docs(struct command_env *env, uint32_t argc,
                          const struct bytes *argv, struct buffer *reply)
{
    unsigned n;
    const struct command *table = command_table(&n);
    size_t n_known = 0;

    if (!names_fit(argc, reply)) {
        return;
    }
    if (argc == 2) {
        resp_pairs(reply, env->resp3, n);
        for (unsigned i = 0; i < n; i++) {
            describe_docs_one(env, &table[i], reply);
        }
        return;
    }
    for (uint32_t i = 2; i < argc; i++) {
        n_known += command_find(argv[i]) != NULL;
    }
    resp_pairs(reply, env->resp3, n_known);
    for (uint32_t i = 2; i < argc; i++) {
        const struct command *c = command_find(argv[i]);
        if (c != NULL) {
            describe_docs_one(env, c, reply);
        }
    }
}

struct list_filter {
    bool all;
    struct bytes pattern;  /* of the name, when data is not NULL */
    struct bytes category; /* without the @, when data is not NULL */
};

static bool list_shows(struct command_env *env, const struct list_filter *f,
                       const struct command *c)
{
    char name[COMMAND_NAME_MAX];
    struct bytes bytes = {(const uint8_t *)name,
                          command_name_lower(c->name, name)};

    if (f->pattern.data != NULL) {
        return glob_match(f->pattern, bytes, true, &env->n_steps);
    }
    if (f->category.data != NULL) {
        return (category_of(c, NULL) & category_find(f->category)) != 0;
    }
    return f->all;
}

static void describe_list(struct command_env *env, uint32_t argc,
                          const struct bytes *argv, struct buffer *reply)
{
    struct list_filter filter = {argc == 2, {NULL, 0}, {NULL, 0}};
    unsigned n;
    const struct command *table = command_table(&n);
    size_t n_shown = 0;

    if (argc == 5 && command_is(argv[2], "FILTERBY") &&
        command_is(argv[3], "PATTERN")) {
        if (!command_pattern_fits(argv[4], reply)) {
            return;
        }
        filter.pattern = argv[4];
    } else if (argc == 5 && command_is(argv[2], "FILTERBY") &&
               command_is(argv[3], "ACLCAT")) {
        filter.category = argv[4];
    } else if (argc != 2 && !(argc == 5 && command_is(argv[2], "FILTERBY") &&
                              command_is(argv[3], "MODULE"))) {
        resp_error(reply, command_error_syntax);
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        n_shown += list_shows(env, &filter, &table[i]);
    }
    resp_array(reply, n_shown);
    for (unsigned i = 0; i < n; i++) {
        if (list_shows(env, &filter, &table[i])) {
            reply_name(reply, &table[i]);
        }
    }
}

static void describe_getkeys(uint32_t argc, const struct bytes *argv,
                             struct buffer *reply)
{
    const struct command *c = command_find(argv[2]);
    uint32_t n_args = argc - 2;
    struct command_keys keys;

    if (c == NULL) {
        resp_error(reply, "ERR Invalid command specified");
        return;
    }
    if (c->first_key == 0 && c->effects == NULL) {
        resp_error(reply, "ERR The command has no key arguments");
        return;
    }
    if (!command_arity_fits(c->arity, n_args)) {
        resp_error(reply, "ERR Invalid number of arguments specified for "
                          "command");
        return;
    }
    keys = command_effects(c, n_args, argv + 2).keys;
    resp_array(reply, keys.n);
    for (uint32_t i = 0; i < keys.n; i++) {
        struct bytes key = argv[2 + command_key_at(&keys, i)];
        resp_bulk(reply, key.data, key.size);
    }
}

static void describe_help(struct buffer *reply)
{
    static const char *const lines[] = {
        "COMMAND <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "(no subcommand)",
        "    Return details about all commands.",
        "COUNT",
        "    Return the total number of commands in this server.",
        "DOCS [<command-name> ...]",
        "    Return documentation details about commands.",
        "GETKEYS <full-command>",
        "    Return the keys from a full command.",
        "INFO [<command-name> ...]",
        "    Return details about commands.",
        "LIST [FILTERBY (MODULE <name>|ACLCAT <cat>|PATTERN <pattern>)]",
        "    Return a list of command names.",
    };

    resp_lines(reply, lines, sizeof lines / sizeof *lines);
}

void command_command(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    if (argc == 1) {
        describe_info_all(env, reply);
    } else if (command_is(argv[1], "COUNT")) {
        describe_count(reply);
    } else if (command_is(argv[1], "DOCS")) {
        describe_docs(env, argc, argv, reply);
    } else if (command_is(argv[1], "GETKEYS")) {
        describe_getkeys(argc, argv, reply);
    } else if (command_is(argv[1], "INFO")) {
        describe_info(env, argc, argv, reply);
    } else if (command_is(argv[1], "LIST")) {
        describe_list(env, argc, argv, reply);
    } else {
        describe_help(reply);
    }
}
