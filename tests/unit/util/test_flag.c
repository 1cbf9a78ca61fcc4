/* The parser of options, with a table that has every kind of row. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "util/flag.h"

struct options {
    uint64_t size;
    uint32_t count;
    char name[8], color[8];
    const char *path;
    bool verbose;
};

#define FIELD(field) .name = #field, FLAG_FIELD(struct options, field)

static const struct flag rows[] = {
    {FIELD(size), .unit = "size", .value = "1", .number = VALUE_SIZE,
     .max = UINT64_MAX},
    {FIELD(count), .unit = "n", .value = "2", .max = 9, .letter = 'c'},
    {FIELD(name), .unit = "text", .value = "node", .kind = FLAG_TEXT, .min = 1},
    {FIELD(color), .unit = "red|blue", .value = "red", .kind = FLAG_CHOICE},
    {FIELD(path), .unit = "path", .kind = FLAG_POINTER},
    {FIELD(verbose), .kind = FLAG_BOOL, .letter = 'v'},
    {0}};

static int set_pairs(const struct flag *f, void *target, struct bytes text,
                     struct err_info *info)
{
    int rc = flag_store(f, target, text, info);

    ((struct options *)target)->count *= 2;
    return rc;
}

static const struct flag pairs[] = {{.name = "n-pairs",
                                     .unit = "n",
                                     FLAG_FIELD(struct options, count),
                                     .max = 4,
                                     .set = set_pairs},
                                    {0}};
static const struct flag_table with_setter = {.rows = pairs, .prefix = "KV_"};
static const struct flag_table strict = {.rows = rows, .prefix = "KV_"};
static const struct flag_table lenient = {
    .rows = rows, .prefix = "KV_", .skips_empty = true, .is_like_getopt = true};

enum { WORDS_MAX = 16 };
static char *words[WORDS_MAX];
static int n_variables; /* the first words */

static int split(const char *line)
{
    static char copy[256];
    char *rest = copy;
    int n = 0;

    (void)snprintf(copy, sizeof copy, "%s", line);
    while (rest != NULL && n < WORDS_MAX) {
        words[n++] = strsep(&rest, " ");
    }
    return n;
}

static const char *get_variable(const char *name)
{
    size_t size = strlen(name);

    for (int i = 0; i < n_variables; i++) {
        if (strncmp(words[i], name, size) == 0 && words[i][size] == '=') {
            return words[i] + size + 1;
        }
    }
    return NULL;
}

/* Load a line as a shell would pass it to the program "kv". Returns the values
 * of all rows, or the error message. */
static const char *load(const struct flag_table *t, const char *line)
{
    static struct err_info info;
    struct options o = {.path = "/"};
    int n = split(line), rc;
    char value[32];

    n_variables = 0;
    while (n_variables < n && strcmp(words[n_variables], "kv") != 0) {
        n_variables++;
    }
    rc = flag_load(t, &o, n - n_variables, words + n_variables,
                   n_variables > 0 ? get_variable : NULL, &info);
    if (rc != 0) {
        assert_int_equal(rc, ERR_INVALID);
        return info.message;
    }
    info.message[0] = '\0';
    for (const struct flag *f = rows; f->name != NULL; f++) {
        flag_print(f, &o, value, sizeof value);
        err_add(&info, f == rows ? "" : ",");
        err_add(&info, value);
    }
    return info.message;
}

static void assert_begins(const char *text, const char *prefix)
{
    assert_memory_equal(text, prefix, strlen(prefix));
}

static void test_flag_each_kind_is_stored_and_printed(void **state)
{

    (void)state;
    assert_string_equal(load(&strict, "kv --size 8GiB --count=9 --name 1234567 "
                                      "--color BLUE --path=a=b --verbose"),
                        "8589934592,9,1234567,blue,a=b,yes");
    assert_string_equal(load(&strict, "kv -v --verbose=off --name x"),
                        "1,2,x,red,/,no");
}

static void test_flag_letter_takes_an_attached_or_separate_value(void **state)
{

    (void)state;
    assert_string_equal(load(&strict, "kv -c3 -v"), "1,3,node,red,/,yes");
    assert_string_equal(load(&strict, "kv -c 4"), "1,4,node,red,/,no");
}

static void test_flag_later_source_overrides_earlier_source(void **state)
{

    (void)state;
    assert_string_equal(load(&strict, "kv"), "1,2,node,red,/,no");
    assert_string_equal(load(&with_setter, "KV_N_PAIRS=3 kv"), "0,6,,,/,no");
    assert_string_equal(load(&with_setter, "KV_N_PAIRS=3 kv --n-pairs 4"),
                        "0,8,,,/,no");
}

static void test_flag_empty_variable_is_skipped_only_on_request(void **state)
{

    (void)state;
    assert_string_equal(load(&lenient, "KV_NAME= KV_PATH= kv"),
                        "1,2,node,red,,no");
    assert_string_equal(load(&strict, "KV_NAME= kv"),
                        "KV_NAME: must not be empty");
}

static void test_flag_invalid_value_is_reported_with_its_option(void **state)
{

    (void)state;
    assert_begins(load(&strict, "kv -c10 -c1"), "--count: ");
    assert_begins(load(&strict, "kv --color green"), "--color: ");
    assert_begins(load(&strict, "kv --verbose=maybe"), "--verbose: ");
    assert_begins(load(&with_setter, "KV_N_PAIRS=5 kv --n-pairs 1"),
                  "KV_N_PAIRS: ");
    assert_string_equal(load(&strict, "kv --name 12345678"),
                        "--name: longer than 7 bytes");
    assert_string_equal(load(&strict, "kv -c"), "--count needs a value: <n>");
    assert_begins(load(&lenient, "kv --path --verbose"), "--path needs a");
    assert_string_equal(load(&lenient, "kv --path=--verbose"),
                        "1,2,node,red,--verbose,no");
}

static void test_flag_getopt_forms_are_accepted_only_on_request(void **state)
{

    (void)state;
    assert_string_equal(load(&lenient, "kv --cou 3 --"), "1,3,node,red,/,no");
    assert_begins(load(&strict, "kv --cou 3"), "--cou is not an option");
    assert_begins(load(&strict, "kv --"), "-- is not an option");
    assert_begins(load(&lenient, "kv --co 3"), "--co is not an option");
    assert_begins(load(&lenient, "kv -- -v"), "-- is not an option");
}

static void test_flag_unknown_word_is_reported_without_its_value(void **state)
{

    (void)state;
    assert_string_equal(load(&strict, "kv --colour=secret"),
                        "--colour is not an option; did you mean --color?");
    assert_string_equal(load(&strict, "kv --column-width"),
                        "--column-width is not an option; see --help");
    assert_string_equal(load(&lenient, "kv -xsecret"),
                        "-x is not an option; see --help");
    assert_string_equal(load(&lenient, "kv word"),
                        "word is not an option; see --help");
    assert_string_equal(load(&lenient, "kv -"),
                        "- is not an option; see --help");
}

static void test_flag_first_request_is_found_among_invalid_options(void **state)
{

    (void)state;
    assert_int_equal(flag_request(split("kv --bad"), words), FLAG_RUN);
    assert_int_equal(flag_request(split("kv --bad --help"), words), FLAG_HELP);
    assert_int_equal(flag_request(split("kv -h --version"), words), FLAG_HELP);
    assert_int_equal(flag_request(split("kv --version -h"), words),
                     FLAG_VERSION);
}

static void
test_flag_variable_of_an_option_or_of_kubernetes_is_known(void **state)
{
    int n = split("HOME=/ KV_NAME=a-b KV_COUNT=1 KV_PORT=1 "
                  "KV_SERVICE_HOST=h KV_A_SERVICE_PORT_B=1 "
                  "KV_PORT_6379_TCP=t");
    char name[FLAG_NAME_MAX];

    (void)state;
    for (int i = 0; i < n; i++) {
        assert_false(flag_is_unknown_variable(&strict, words[i], name));
    }
}

static void test_flag_unknown_variable_is_reported(void **state)
{
    static const struct {
        const char *entry, *advice, *message;
    } cases[] = {
        {"KV_COLOUR=x", NULL,
         "KV_COLOUR is not an option; did you mean KV_COLOR?"},
        {"KV_name=x", NULL, "KV_name is not an option; did you mean KV_NAME?"},
        {"KV_NAMES=x", "unset it", "KV_NAMES is not an option; unset it"},
        {"KV_PORTS=x", NULL, "KV_PORTS is not an option"},
        {"KV_PORT_=x", NULL, "KV_PORT_ is not an option"},
        {"KV_PORT_A=x", NULL, "KV_PORT_A is not an option"},
    };
    char name[FLAG_NAME_MAX];
    struct err_info info;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_true(flag_is_unknown_variable(&strict, cases[i].entry, name));
        assert_int_equal(flag_fail_variable(&strict, cases[i].entry, name,
                                            cases[i].advice, &info),
                         ERR_INVALID);
        assert_string_equal(info.message, cases[i].message);
    }
}

static void test_flag_long_variable_name_is_truncated(void **state)
{
    char entry[2 * FLAG_NAME_MAX], name[FLAG_NAME_MAX];

    (void)state;
    (void)snprintf(entry, sizeof entry, "KV_%0*d=1", FLAG_NAME_MAX, 0);
    assert_true(flag_is_unknown_variable(&strict, entry, name));
    assert_int_equal(strlen(name), FLAG_NAME_MAX - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_flag_each_kind_is_stored_and_printed),
        cmocka_unit_test(test_flag_letter_takes_an_attached_or_separate_value),
        cmocka_unit_test(test_flag_later_source_overrides_earlier_source),
        cmocka_unit_test(test_flag_empty_variable_is_skipped_only_on_request),
        cmocka_unit_test(test_flag_invalid_value_is_reported_with_its_option),
        cmocka_unit_test(test_flag_getopt_forms_are_accepted_only_on_request),
        cmocka_unit_test(test_flag_unknown_word_is_reported_without_its_value),
        cmocka_unit_test(
            test_flag_first_request_is_found_among_invalid_options),
        cmocka_unit_test(
            test_flag_variable_of_an_option_or_of_kubernetes_is_known),
        cmocka_unit_test(test_flag_unknown_variable_is_reported),
        cmocka_unit_test(test_flag_long_variable_name_is_truncated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
