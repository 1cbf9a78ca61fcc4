/* COMMAND, and the subcommands of CONFIG. */
#include "tests/unit/node/command/command_fixture.h"

#include "node/command/syntax.h"

static void test_command_info_and_docs_succeed(void **state)
{
    struct fixture *f = *state;
    unsigned n;
    char want[64];

    (void)command_table(&n);
    (void)snprintf(want, sizeof want, ":%u\r\n", n);
    check(f, "COMMAND COUNT", want);
    check(f, "COMMAND INFO get",
          "*1\r\n*10\r\n$3\r\nget\r\n:2\r\n*2\r\n+readonly\r\n+fast\r\n:1\r\n"
          ":1\r\n:1\r\n*3\r\n+@read\r\n+@string\r\n+@fast\r\n*0\r\n*1\r\n*6\r\n"
          "$5\r\nflags\r\n*2\r\n+RO\r\n+access\r\n$12\r\nbegin_search\r\n*4\r\n"
          "$4\r\ntype\r\n$5\r\nindex\r\n$4\r\nspec\r\n*2\r\n$5\r\nindex\r\n"
          ":1\r\n$9\r\nfind_keys\r\n*4\r\n$4\r\ntype\r\n$5\r\nrange\r\n"
          "$4\r\nspec\r\n*6\r\n$7\r\nlastkey\r\n:0\r\n$7\r\nkeystep\r\n:1\r\n"
          "$5\r\nlimit\r\n:0\r\n*0\r\n");
    check(f, "COMMAND INFO none", "*1\r\n$-1\r\n");
    check(f, "COMMAND DOCS none", "*0\r\n");
    check(f, "COMMAND DOCS GET none",
          "*2\r\n$3\r\nget\r\n*8\r\n$7\r\nsummary\r\n"
          "$13\r\nRead a string\r\n$5\r\nsince\r\n$5\r\n1.0.0\r\n"
          "$5\r\ngroup\r\n$6\r\nstring\r\n$9\r\narguments\r\n*1\r\n"
          "*4\r\n$4\r\nname\r\n$3\r\nkey\r\n$4\r\ntype\r\n$3\r\nkey\r\n");
    check(f, "COMMAND LIST FILTERBY PATTERN get*",
          "*6\r\n$3\r\nget\r\n$6\r\ngetbit\r\n$6\r\ngetdel\r\n$5\r\ngetex\r\n"
          "$8\r\ngetrange\r\n$6\r\ngetset\r\n");
    check(f, "COMMAND LIST FILTERBY MODULE x", "*0\r\n");
    check(f, "COMMAND LIST FILTERBY ACLCAT dangerous",
          "*20\r\n$6\r\nbgsave\r\n"
          "$9\r\nconcordkv\r\n$8\r\nflushall\r\n$7\r\nflushdb\r\n"
          "$6\r\nimport\r\n"
          "$4\r\ninfo\r\n$4\r\nkeys\r\n$8\r\nlastsave\r\n$7\r\nmonitor\r\n"
          "$7\r\npfdebug\r\n"
          "$10\r\npfselftest\r\n$7\r\nrestore\r\n$14\r\nrestore-asking\r\n"
          "$4\r\nrole\r\n$4\r\nsave\r\n$8\r\nsentinel\r\n$8\r\nshutdown\r\n"
          "$4\r\nsort\r\n$7\r\nsort_ro\r\n$6\r\nswapdb\r\n");
    check(f, "COMMAND GETKEYS mset a 1 b 2", "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
    check(f, "COMMAND GETKEYS get k", "*1\r\n$1\r\nk\r\n");
}

static void test_command_list_is_complete(void **state)
{
    static const char *const lines[] = {"COMMAND", "COMMAND INFO",
                                        "COMMAND LIST", "COMMAND DOCS"};
    struct fixture *f = *state;
    unsigned n;
    char want[32];

    (void)command_table(&n);
    for (unsigned i = 0; i < 4; i++) {
        (void)snprintf(want, sizeof want, "*%u\r\n", i == 3 ? 2 * n : n);
        run(f, lines[i]);
        assert_reply_prefix(f, want);
    }
}

static void test_command_syntax_agrees_with_arity(void **state)
{
    unsigned n;
    const struct command *table = command_table(&n);

    (void)state;
    for (const struct command *c = table; c < table + n; c++) {
        const struct command_subcommand *sub = command_subcommands(c);
        const struct syntax *s = syntax_find(c, NULL);

        if (s == NULL || (sub->name == NULL &&
                          (int)syntax_count_required(s) != abs(c->arity))) {
            fail_msg("syntax_table.c: %s is missing or wrong", c->name);
        }
        for (; sub->name != NULL; sub++) {
            s = syntax_find(c, sub);
            if (s == NULL || s->summary == NULL ||
                !command_arity_fits(sub->arity, syntax_count_required(s))) {
                fail_msg("syntax_table.c: %s %s is missing or wrong", c->name,
                         sub->name);
            }
        }
    }
}

/* The reply, without the lengths of strings, and with spaces between lines. */
static void check_arguments(struct fixture *f, const char *text,
                            const char *want)
{
    struct buffer found = {0};

    buffer_clear(&f->reply);
    syntax_reply(&(struct syntax){"X", text, NULL}, true, &f->reply);
    buffer_append(&f->reply, "", 1);
    for (const char *at = (const char *)buffer_data(&f->reply); *at != '\0';
         at += strcspn(at, "\r") + 2) {
        if (*at != '$') {
            buffer_printf(&found, "%.*s ", (int)strcspn(at, "\r"), at);
        }
    }
    buffer_append(&found, "", 1);
    assert_string_equal((const char *)buffer_data(&found), want);
    buffer_close(&found);
}

static void test_command_syntax_becomes_a_tree(void **state)
{
    check_arguments(*state, "[NX | EX seconds]",
                    "*1 %4 name nx type oneof flags ~1 +optional arguments *2 "
                    "%3 name nx type pure-token token NX "
                    "%3 name seconds type integer token EX ");
    check_arguments(*state, "key score a [score a ...]",
                    "*2 %2 name key type key "
                    "%4 name score type block flags ~1 +multiple arguments *2 "
                    "%2 name score type double %2 name a type string ");
    check_arguments(*state, "ID a [a ...] [GET b [GET b ...]]",
                    "*2 %4 name a type string token ID flags ~1 +multiple "
                    "%4 name b type string token GET "
                    "flags ~3 +optional +multiple +multiple_token ");
}

static void test_command_left_out_is_explained(void **state)
{
    check(*state, "fcall f 0",
          "-ERR unknown command 'fcall': functions are not supported; use "
          "EVAL\r\n");
}

static void test_command_too_many_names_are_rejected(void **state)
{
    static const char *const words[] = {"DOCS", "INFO"};
    static struct bytes argv[2 + 1025];
    struct bytes list[5] = {{(const uint8_t *)"COMMAND", 7},
                            {(const uint8_t *)"LIST", 4},
                            {(const uint8_t *)"FILTERBY", 8},
                            {(const uint8_t *)"PATTERN", 7}};
    struct fixture *f = *state;

    for (size_t i = 0; i < 2; i++) {
        argv[0] = (struct bytes){(const uint8_t *)"COMMAND", 7};
        argv[1] = (struct bytes){(const uint8_t *)words[i], 4};
        for (size_t k = 2; k < 2 + 1025; k++) {
            argv[k] = (struct bytes){(const uint8_t *)"get", 3};
        }
        run_args(f, 2 + 1025, argv);
        assert_reply(f, words[i], "-ERR more than 1024 command names\r\n");
        run_args(f, 2 + 1024, argv);
        assert_int_equal(buffer_data(&f->reply)[0], '*');
    }
    check_pattern_limit(f, 5, list, "*0\r\n");
}

static void test_command_invalid_subcommand_is_rejected(void **state)
{
    struct fixture *f = *state;

    check(f, "COMMAND FOO",
          "-ERR unknown subcommand 'FOO'. Try COMMAND HELP.\r\n");
    check(f, "COMMAND COUNT 1", ARITY("command|count"));
    check(f, "COMMAND GETKEYS get", ARITY("command|getkeys"));
    check(f, "COMMAND GETKEYS foo bar", "-ERR Invalid command specified\r\n");
    check(f, "COMMAND GETKEYS ping a",
          "-ERR The command has no key arguments\r\n");
    check(f, "COMMAND GETKEYS get a b",
          "-ERR Invalid number of arguments specified for command\r\n");
    check(f, "COMMAND LIST FILTERBY x", SYNTAX);
    check(f, "COMMAND LIST FILTERBY x y", SYNTAX);
    check(f, "CONFIG", ARITY("config"));
    check(f, "CONFIG FOO",
          "-ERR unknown subcommand 'FOO'. Try CONFIG HELP.\r\n");
    check(f, "CONFIG GET", ARITY("config|get"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_command_info_and_docs_succeed),
        TEST(test_command_list_is_complete),
        TEST(test_command_syntax_agrees_with_arity),
        TEST(test_command_syntax_becomes_a_tree),
        TEST(test_command_left_out_is_explained),
        TEST(test_command_too_many_names_are_rejected),
        TEST(test_command_invalid_subcommand_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
