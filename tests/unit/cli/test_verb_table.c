/* Repeats each option of each verb: no value may be dropped in silence. */
#include "tests/unit/cli/printed.h"

#include "cli/verb/command_line.h"
#include "cli/verb_table.h"

static struct invocation in;
static struct err_info refusal;

/* Parse the verb with the option twice, and as many arguments as it needs. */
static int parse(const struct verb *verb, const char *name, const char *first,
                 const char *second)
{
    static char line[256];
    static char *argv[16];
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
    in.table = verb_table;
    return command_line_parse(&in, argc, argv, &refusal);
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
    snprintf(expected, sizeof expected, "--%s is given twice", name);
    assert_int_equal(parse(verb, name, a, a), 0);
    int rc = parse(verb, name, a, b);
    if (id != OPTION_MATCH && id != OPTION_COMMAND) {
        assert_int_equal(rc, ERR_INVALID);
        assert_non_null(strstr(refusal.message, expected));
        return;
    }
    const struct option_list *list =
        id == OPTION_MATCH ? &in.options.matches : &in.options.commands;
    assert_int_equal(rc, 0);
    assert_int_equal(list->n_items, 2);
    assert_string_equal(list->items[0], a);
    assert_string_equal(list->items[1], b);
}

static void test_verb_table_repeated_option_adds_up_or_is_rejected(void **state)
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

static void test_verb_table_second_endpoints_are_rejected(void **state)
{
    (void)state;
    assert_int_equal(parse(verb_find(&verb_table, "del"), "endpoints",
                           "redis://:secret@a", "b:1"),
                     ERR_INVALID);
    assert_non_null(strstr(refusal.message, "commas"));
    assert_null(strstr(refusal.message, "secret"));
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
            test_verb_table_repeated_option_adds_up_or_is_rejected),
        cmocka_unit_test(test_verb_table_second_endpoints_are_rejected),
        cmocka_unit_test(test_verb_table_too_many_patterns_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
