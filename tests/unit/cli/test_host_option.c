/* The two meanings of -h, with the verbs of concordctl. */
#include "tests/unit/cli/printed.h"

#include "cli/verb/command_line.h"
#include "cli/verb_table.h"
#include "node/command/command.h"

static struct invocation in;

/* Parse a line in which `host` replaces the word HOST. */
static int parse(const char *format, const char *host)
{
    static char text[200];
    static char *argv[16];
    const char *mark = strstr(format, "HOST");
    struct err_info info;
    int argc = 0;
    (void)snprintf(text, sizeof text, "concordctl %.*s%s%s",
                   (int)(mark - format), format, host, mark + strlen("HOST"));
    for (char *word = strtok(text, " "); word != NULL;
         word = strtok(NULL, " ")) {
        argv[argc++] = word;
    }
    argv[argc] = NULL;
    in.table = verb_table;
    return command_line_parse(&in, argc, argv, &info);
}

static void check_host(const char *name)
{
    static const char *const lines[] = {"-h HOST set k v",
                                        "-h HOST SET k v",
                                        "-h HOST del k",
                                        "-h HOST flushall",
                                        "-h HOST member remove 3",
                                        "-h HOST --db 3 set k v",
                                        "-h HOST --direct set k v",
                                        "-h HOST set -- k -v",
                                        "-h HOST -p 6379 info",
                                        "-p 6379 -h HOST info"};
    char host[64], address[80];
    (void)snprintf(host, sizeof host, "%.*s", (int)strcspn(name, " "), name);
    (void)snprintf(address, sizeof address, "%s:6379", host);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        if (parse(lines[i], host) != 0) {
            fail_msg("'%s' does not run for the host %s", lines[i], host);
        }
        assert_string_equal(in.options.endpoints, address);
    }
}

static void test_host_option_name_of_any_verb_or_command_is_a_host(void **state)
{
    (void)state;
    for (size_t i = 0; i < verb_table.n_rows; i++) {
        check_host(verb_table.rows[i].name);
    }
    unsigned n_commands;
    const struct command *commands = command_table(&n_commands);
    for (unsigned i = 0; i < n_commands; i++) {
        check_host(commands[i].name);
    }
    check_host("help");
    check_host("kv1");
}

static void test_host_option_mistyped_command_is_rejected(void **state)
{
    (void)state;
    static const char *const hosts[] = {"cluster", "gateway", "backup",
                                        "leader", "monitor"};
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        assert_int_equal(parse("-h HOST sett k v", hosts[i]), ERR_INVALID);
    }
}

static void test_host_option_before_only_a_verb_asks_for_help(void **state)
{
    (void)state;
    for (size_t i = 0; i < verb_table.n_rows; i++) {
        assert_int_equal(parse("-h HOST", verb_table.rows[i].name), ERR_EXISTS);
        assert_ptr_equal(in.verb, &verb_table.rows[i]);
    }
    assert_int_equal(parse("-h HOST", "local"), ERR_EXISTS);
    assert_int_equal(parse("-h HOST info", "cluster"), 0);
    assert_string_equal(in.options.endpoints, "cluster:6379");
}

/* As from "-h $UNSET set k v". */
static void test_host_option_before_arguments_is_rejected(void **state)
{
    (void)state;
    static const char *const calls[] = {"get k", "set k v", "client kill id 1",
                                        "gateway end 1"};
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        assert_int_equal(parse("-h HOST", calls[i]), ERR_INVALID);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(
            test_host_option_name_of_any_verb_or_command_is_a_host),
        cmocka_unit_test(test_host_option_mistyped_command_is_rejected),
        cmocka_unit_test(test_host_option_before_only_a_verb_asks_for_help),
        cmocka_unit_test(test_host_option_before_arguments_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
