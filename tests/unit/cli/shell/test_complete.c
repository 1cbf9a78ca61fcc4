/* Completion. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cli/shell/complete.h"

static const struct verb verbs[] = {
    {.name = "get", .usage = "KEY", .options = {OPTION(RAW)}},
    {.name = "exec", .usage = "COMMAND [ARGUMENT...]", .verbatim = true},
    {.name = "export", .usage = "[FILE]", .options = {OPTION(FORMAT)}},
    {.name = "status", .summary = "s", .options = {OPTION(HASH)}},
    {.name = "stats"},
    {.name = "leader"},
    {.name = "leader transfer", .options = {OPTION(ENDPOINTS)}},
    {.name = "local restart", .options = {OPTION(DIR)}},
    {.name = "local resume", .usage = "[NODE]", .options = {OPTION(DIR)}},
    {.name = "verify", .usage = "DIR"},
    {.name = "completion", .usage = "bash|zsh|fish [WORD...]"}};
static const struct verb_table table = {verbs, sizeof(verbs) / sizeof(*verbs)};
static struct completion c;

/* Compare the candidates, separated by spaces. */
static void check_items(const char *line, const char *wanted)
{
    char got[4096] = "";
    for (size_t i = 0; i < c.n_items; i++) {
        strcat(got, i > 0 ? " " : "");
        strcat(got, c.items[i].word);
    }
    if (strcmp(got, wanted) != 0) {
        fail_msg("'%s': '%s', not '%s'", line, got, wanted);
    }
}

/* Complete a command line of bash and alike. */
static void check(const char *line, const char *wanted)
{
    static char text[200];
    char *words[COMPLETE_WORDS_MAX];
    int n = 0;
    snprintf(text, sizeof(text), "%s", line);
    char *at = text;
    while (at != NULL) {
        words[n++] = strsep(&at, " ");
    }
    complete_words(&c, &table, words, n);
    check_items(line, wanted);
}

/* Complete a line of the interactive shell. */
static void check_line(const char *line, const char *wanted)
{
    complete_line(&c, &table, line);
    check_items(line, wanted);
}

static void test_complete_verb_succeeds(void **state)
{
    (void)state;
    check("sta", "stats status");
    check("l", "leader local");
    check("leader t", "transfer");
    check("leader ", "transfer");
    check("-o json local re", "restart resume");
    check("transfer", "");
    check("get leader ", "");
}

static void test_complete_option_succeeds(void **state)
{
    (void)state;
    check("--ver", "--version");
    check("status --ha", "--hash");
    check("status --format", "");
    check("leader transfer --en", "--endpoints");
    check("leader --en", "");
    check("status --output ", "json table");
    check("status -o j", "json");
    check("status --output = j", "json"); /* as bash splits it */
    check("status --output =", "json table");
    check("export --format=tsv --f", "--format");
    check("status -- --ha", "");
}

static void test_complete_argument_succeeds(void **state)
{
    (void)state;
    check("completion ", "bash fish zsh");
    check("exec pexpiret", "pexpiretime");
    check("hgeta", "hgetall");
    check("hgetall k --out", "--output");
    check("exec get k --out", "");
    check("acl who", "whoami");
    check("exec acl who", "whoami");
    check("help sta", "stats status");
    check("local resume ", "leader");
    check("local restart ", "");
    check("local resume l", "leader");
    check("verify ", "");
    assert_true(c.files);
    check("export x", "");
    assert_true(c.files);
    check("local restart --dir ", "");
    assert_true(c.files);
    check("get x", "");
    assert_false(c.files);
}

static void test_complete_line_prefers_redis_commands(void **state)
{
    (void)state;
    check_line("getra", "getrange");
    check_line("GETRA", "GETRANGE");
    check_line("  stat", "stats status");
    check_line("hel", "hello help");
    check_line("help local res", "restart resume");
    check_line("status --ha", "--hash");
    check_line("get --ra", "--raw");
    check_line("hgetall k --", ""); /* sent to the node */
    check_line("leader transfer --us", "");
    check_line("CONFIG RESETS", "RESETSTAT");
    check_line("xyzzy", "");
}

static void test_complete_any_line_is_valid(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "", " ", "-", "--", "help ", "help  ", "status -", "a b c d", "= ="};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        complete_line(&c, &table, lines[i]);
        for (size_t j = 0; j < c.n_items; j++) {
            assert_true(strlen(c.items[j].word) >= strlen(c.typed));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_complete_verb_succeeds),
        cmocka_unit_test(test_complete_option_succeeds),
        cmocka_unit_test(test_complete_argument_succeeds),
        cmocka_unit_test(test_complete_line_prefers_redis_commands),
        cmocka_unit_test(test_complete_any_line_is_valid),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
