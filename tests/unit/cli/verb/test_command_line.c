/* Parsing of the command line, and its error messages. */
#include "tests/unit/cli/printed.h"

#include "cli/verb/command_line.h"

static const struct verb verbs[] = {
    {.name = "get",
     .group = "keys",
     .usage = "KEY",
     .summary = "print a value",
     .example = "get k",
     .options = {OPTION(RAW), OPTION(ENDPOINTS)},
     .timeout_ms = 1000},
    {.name = "incr", .group = "keys", .usage = "KEY [BY]", .summary = "s"},
    {.name = "del", .group = "keys", .usage = "KEY...", .summary = "s"},
    {.name = "exec",
     .group = "keys",
     .usage = "COMMAND [ARGUMENT...]",
     .summary = "s",
     .verbatim = true,
     .options = {OPTION(DIRECT)}},
    {.name = "leader", .group = "cluster", .summary = "s"},
    {.name = "leader transfer",
     .group = "cluster",
     .usage = "[NODE]",
     .summary = "s"},
    {.name = "local up",
     .group = "local",
     .usage = "[-- OPTION...]",
     .summary = "s",
     .options = {OPTION(NODES)}},
    {.name = "local status", .group = "local", .summary = "s"},
};

enum { WORDS_MAX = 16 };

static struct invocation in;
static struct err_info info;
static char *argv_copy[WORDS_MAX];

/* Parse words separated by spaces. */
static int parse(const char *line)
{
    static char text[200];
    int argc = 0;
    snprintf(text, sizeof(text), "%s", line);
    memset(argv_copy, 0, sizeof(argv_copy));
    info.message[0] = '\0';
    argv_copy[argc++] = (char *)"concordctl";
    for (char *word = strtok(text, " "); word != NULL;
         word = strtok(NULL, " ")) {
        argv_copy[argc++] = word;
    }
    in.table.rows = verbs;
    in.table.n_rows = sizeof(verbs) / sizeof(verbs[0]);
    return command_line_parse(&in, argc, argv_copy, &info);
}

static void check_rejected(const char *line, const char *words)
{
    assert_int_equal(parse(line), ERR_INVALID);
    if (strstr(info.message, words) == NULL) {
        fail_msg("'%s': '%s' does not say '%s'", line, info.message, words);
    }
}

static void test_command_line_option_at_any_place_succeeds(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "--output json get k --raw --timeout 2",
        "get -o json --raw --timeout=2s k", "-o=json get k --raw --timeout 2",
        "get --raw=True --timeout 2000MS -o JSON -- k"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (parse(lines[i]) != 0) {
            fail_msg("%s: %s", lines[i], info.message);
        }
        assert_string_equal(in.verb->name, "get");
        assert_int_equal(in.n_args, 1);
        assert_string_equal(in.args[0], "k");
        assert_int_equal(in.options.output, OUTPUT_JSON);
        assert_true(in.options.raw);
        assert_int_equal(in.options.timeout_ms, 2000);
    }
}

static void test_command_line_negative_number_is_an_argument(void **state)
{
    (void)state;
    assert_int_equal(parse("incr k -5"), 0);
    assert_string_equal(in.args[1], "-5");
    assert_int_equal(parse("incr -- --raw"), 0);
    assert_string_equal(in.args[0], "--raw");
}

static void test_command_line_exec_passes_all_words(void **state)
{
    (void)state;
    assert_int_equal(parse("exec --direct SET k --raw -x"), 0);
    assert_true(in.options.direct);
    assert_int_equal(in.n_args, 4);
    assert_string_equal(in.args[2], "--raw");
    assert_false(in.options.raw);
}

static void test_command_line_verb_of_two_words_succeeds(void **state)
{
    (void)state;
    assert_int_equal(parse("local --nodes 5 up -- --log-level debug"), 0);
    assert_string_equal(in.verb->name, "local up");
    assert_int_equal(in.options.nodes, 5);
    assert_int_equal(in.n_extra, 2);
    assert_string_equal(in.extra[0], "--log-level");
    check_rejected("local status -- x", "unexpected argument 'x'");
    check_rejected("local", "one of: up, status");
}

static void test_command_line_verb_that_begins_another_succeeds(void **state)
{
    (void)state;
    assert_int_equal(parse("leader"), 0);
    assert_string_equal(in.verb->name, "leader");
    assert_int_equal(parse("leader -o json transfer 3"), 0);
    assert_string_equal(in.verb->name, "leader transfer");
    assert_int_equal(in.n_args, 1);
    assert_string_equal(in.args[0], "3");
    assert_int_equal(parse("help leader transfer"), ERR_EXISTS);
    assert_string_equal(in.verb->name, "leader transfer");
    check_rejected("leader trasnfer", "'concordctl leader transfer'");
    /* A key may have the name of a second word. */
    assert_int_equal(parse("get up"), 0);
    assert_string_equal(in.args[0], "up");
}

static void test_command_line_unknown_verb_is_rejected(void **state)
{
    (void)state;
    assert_int_equal(parse(""), ERR_NOTFOUND);
    assert_non_null(strstr(info.message, "missing verb"));
    check_rejected("gte k", "'concordctl get'");
    check_rejected("rm k", "'concordctl del'");
    check_rejected("start", "'concordctl local up'");
    check_rejected("local statu", "'concordctl local status'");
    check_rejected("frobnicate", "--help");
}

static void test_command_line_unknown_option_is_rejected(void **state)
{
    (void)state;
    check_rejected("get k --rwa", "did you mean '--raw'");
    check_rejected("get k --ouput=json", "did you mean '--output'");
    check_rejected("get k --xyzzyxyzzy", "unknown option '--xyzzyxyzzy'");
    check_rejected("get k -q", "unknown option '-q'");
    check_rejected("get k -raw", "unknown option '-raw'");
}

static void test_command_line_invalid_value_is_rejected(void **state)
{
    (void)state;
    check_rejected("get k --output yaml", "table|json");
    check_rejected("get k --timeout never",
                   "--timeout: \"never\" is not a time");
    check_rejected("get k --timeout", "needs a value");
    check_rejected("local up --dir --no-wait", "--dir needs a value");
    check_rejected("get k --raw=2", "is not one of no|yes");
    check_rejected("local up --nodes 0", "from 1 to 64");
    check_rejected("local up --nodes 65", "from 1 to 64");
}

static void test_command_line_option_of_another_verb_is_rejected(void **state)
{
    (void)state;
    check_rejected("get k --nodes 3", "'get' has no option --nodes");
    check_rejected("incr k --timeout 1", "'incr' has no option --timeout");
}

static void
test_command_line_wrong_number_of_arguments_is_rejected(void **state)
{
    (void)state;
    check_rejected("get", "usage: concordctl get KEY");
    check_rejected("get a b", "'b'");
    check_rejected("exec", "missing argument");
    assert_int_equal(parse("del a b c d"), 0);
    assert_int_equal(in.n_args, 4);
}

static void test_command_line_help_in_any_form_succeeds(void **state)
{
    (void)state;
    assert_int_equal(parse("--help"), ERR_EXISTS);
    assert_null(in.verb);
    assert_int_equal(parse("help"), ERR_EXISTS);
    assert_null(in.verb);
    assert_int_equal(parse("get -h"), ERR_EXISTS);
    assert_string_equal(in.verb->name, "get");
    assert_int_equal(parse("help local up"), ERR_EXISTS);
    assert_string_equal(in.verb->name, "local up");
}

/* Compare the help that a command line prints. */
static void print_help(struct printed *p, const char *line)
{
    assert_int_equal(parse(line), ERR_EXISTS);
    printed_open(p);
    command_line_print_help(p->out, &in);
    printed_end(p);
}

static void test_command_line_help_lists_verbs_by_group(void **state)
{
    (void)state;
    struct printed p;
    print_help(&p, "--help");
    assert_non_null(strstr(p.text, "\nkeys:\n  get "));
    assert_non_null(strstr(p.text, "\nlocal:\n  local up "));
    assert_non_null(strstr(p.text, "--endpoints"));
    assert_non_null(strstr(p.text, "  130 "));
    for (char *line = strtok(p.text, "\n"); line != NULL;
         line = strtok(NULL, "\n")) {
        assert_true(strlen(line) <= 80);
    }
    printed_free(&p);
}

static void test_command_line_help_of_a_verb_has_an_example(void **state)
{
    (void)state;
    struct printed p;
    print_help(&p, "get --help");
    assert_non_null(strstr(p.text, "Print a value.\n"));
    assert_non_null(strstr(p.text, "usage: concordctl get KEY [OPTION...]"));
    assert_non_null(strstr(p.text, "example:\n  concordctl get k\n"));
    assert_non_null(strstr(p.text, "  --raw"));
    printed_free(&p);
}

static void test_command_line_version_is_printed(void **state)
{
    (void)state;
    struct printed p;
    print_help(&p, "--version");
    assert_string_equal(p.text, "concordctl " CONCORDKV_VERSION "\n");
    printed_free(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_command_line_option_at_any_place_succeeds),
        cmocka_unit_test(test_command_line_negative_number_is_an_argument),
        cmocka_unit_test(test_command_line_exec_passes_all_words),
        cmocka_unit_test(test_command_line_verb_of_two_words_succeeds),
        cmocka_unit_test(test_command_line_verb_that_begins_another_succeeds),
        cmocka_unit_test(test_command_line_unknown_verb_is_rejected),
        cmocka_unit_test(test_command_line_unknown_option_is_rejected),
        cmocka_unit_test(test_command_line_invalid_value_is_rejected),
        cmocka_unit_test(test_command_line_option_of_another_verb_is_rejected),
        cmocka_unit_test(
            test_command_line_wrong_number_of_arguments_is_rejected),
        cmocka_unit_test(test_command_line_help_in_any_form_succeeds),
        cmocka_unit_test(test_command_line_help_lists_verbs_by_group),
        cmocka_unit_test(test_command_line_help_of_a_verb_has_an_example),
        cmocka_unit_test(test_command_line_version_is_printed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
