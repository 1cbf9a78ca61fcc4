/* Repeats each option of each verb: no value may be dropped in silence. */
#include "tests/unit/cli/printed.h"

#include <sys/mman.h>
#include <unistd.h>

#include "cli/verb/command_line.h"
#include "cli/verb_table.h"

static struct invocation in;
static char warnings[4096];

/* Parse the verb with the option twice, and as many arguments as it needs. */
static void parse(const struct verb *verb, const char *name, const char *first,
                  const char *second)
{
    static char line[256];
    static char *argv[16];
    struct err_info info = {0, ""};
    int argc = 0;
    snprintf(line, sizeof line, "concordctl --%s=%s %s --%s=%s", name, first,
             verb->name, name, second);
    for (char *w = strtok(line, " "); w != NULL; w = strtok(NULL, " ")) {
        argv[argc++] = w;
    }
    bool has_keys = verb->match_replaces_args && strcmp(name, "match") == 0;
    for (int n = 0; !has_keys && !command_line_fits(verb, n); n++) {
        argv[argc++] = (char *)"x";
    }
    if (verb->usage != NULL && strstr(verb->usage, " -- ") != NULL) {
        argv[argc++] = (char *)"--";
        argv[argc++] = (char *)"x";
    }
    int saved = dup(STDERR_FILENO), fd = memfd_create("stderr", 0);
    dup2(fd, STDERR_FILENO);
    in.table = verb_table;
    int rc = command_line_parse(&in, argc, argv, &info);
    dup2(saved, STDERR_FILENO);
    memset(warnings, 0, sizeof warnings);
    assert_true(pread(fd, warnings, sizeof warnings - 1, 0) >= 0);
    close(saved);
    close(fd);
    if (rc != 0) {
        fail_msg("%s --%s: %s", verb->name, name, info.message);
    }
}

static void check_option(const struct verb *verb, enum option_id id)
{
    const char *name = option_name(id), *value = option_value(id);
    char a[32] = "1", b[32] = "2", expected[80];
    if (value == NULL || option_is_choice(id)) {
        assert_int_equal(
            sscanf(value == NULL ? "no|yes" : value, "%31[^|]|%31[^|]", a, b),
            2);
    }
    snprintf(expected, sizeof expected, "--%s has different values", name);
    parse(verb, name, a, a);
    assert_null(strstr(warnings, expected));
    parse(verb, name, a, b);
    if (id != OPTION_MATCH && id != OPTION_COMMAND) {
        assert_non_null(strstr(warnings, expected));
        return;
    }
    const struct option_list *list =
        id == OPTION_MATCH ? &in.options.matches : &in.options.commands;
    assert_null(strstr(warnings, expected));
    assert_int_equal(list->n_items, 2);
    assert_string_equal(list->items[0], a);
    assert_string_equal(list->items[1], b);
}

static void test_verb_table_repeated_option_adds_up_or_is_reported(void **state)
{
    (void)state;
    unsigned n_checked = 0;
    for (size_t i = 0; i < verb_table.n_rows; i++) {
        struct option_set taken = command_line_options(&verb_table.rows[i]);
        for (int id = 0; id < OPTION_N; id++) {
            if (taken.has[id] && id != OPTION_HELP) {
                check_option(&verb_table.rows[i], (enum option_id)id);
                n_checked++;
            }
        }
    }
    assert_true(n_checked > 400);
}

static void
test_verb_table_last_endpoints_replace_those_of_an_alias(void **state)
{
    (void)state;
    parse(verb_find(&verb_table, "del"), "endpoints", "redis://:secret@a",
          "b:1");
    assert_string_equal(in.options.endpoints, "b:1");
    assert_non_null(strstr(warnings, "commas"));
    assert_null(strstr(warnings, "secret"));
}

static void test_verb_table_too_many_patterns_are_rejected(void **state)
{
    (void)state;
    static struct options o;
    char *word = (char *)"--match=a";
    struct err_info info;
    for (int i = 0; i < OPTION_VALUES_MAX; i++) {
        assert_int_equal(option_take(&o, &word, 1, 0, &info), 1);
    }
    assert_int_equal(option_take(&o, &word, 1, 0, &info), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(
            test_verb_table_repeated_option_adds_up_or_is_reported),
        cmocka_unit_test(
            test_verb_table_last_endpoints_replace_those_of_an_alias),
        cmocka_unit_test(test_verb_table_too_many_patterns_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
