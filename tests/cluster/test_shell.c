/* The interactive shell and the progress bar on a pseudo terminal of 80 and 40
 * columns, also while the leader is killed. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/cluster.h"
#include "tests/lib/screen.h"

static struct cluster c;
static struct temp_dir state;
static struct screen s;

static int set_up(void **unused)
{
    struct cluster_options options = {.election_timeout_ms = CLUSTER_STEADY_MS};
    char endpoints[CLUSTER_NODES_MAX * 32] = "";
    (void)unused;
    temp_dir_make(&state);
    setenv("XDG_STATE_HOME", state.path, 1);
    cluster_open(&c, &options);
    cluster_start(&c);
    for (unsigned i = 0; i < c.n_nodes; i++) {
        size_t at = strlen(endpoints);
        snprintf(endpoints + at, sizeof(endpoints) - at, "%s127.0.0.1:%u",
                 i > 0 ? "," : "", (unsigned)c.nodes[i].client_port);
    }
    setenv("CONCORDKV_ENDPOINTS", endpoints, 1);
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    cluster_close(&c);
    temp_dir_remove(&state);
    return 0;
}

/* Start concordctl with up to two words. */
static void start(int columns, const char *verb, const char *argument)
{
    char *args[] = {(char *)CTL_PROGRAM, (char *)verb, (char *)argument, NULL};
    screen_start(&s, columns, args);
}

/* "leader N> " and what is typed. */
static const char *prompt_with(const char *typed)
{
    static char line[200];
    unsigned leader = cluster_wait_leader(&c);
    snprintf(line, sizeof(line), "leader %u>%s%s", leader + 1,
             typed[0] == '\0' ? "" : " ", typed);
    return line;
}

/* The shell looks for the leader only briefly, and again after each line. */
static void expect_prompt(void)
{
    for (int i = 0; !screen_expect_either(&s, prompt_with(""), "no leader>");
         i++) {
        assert_true(i < 60);
        screen_type(&s, " ping");
        screen_expect_line(&s, "no leader>  ping");
        screen_type(&s, "\r");
    }
}

/* Wait for the prompt: before it, the terminal itself handles Ctrl-D. */
static void leave(void)
{
    expect_prompt();
    screen_type(&s, "\004");
    assert_int_equal(screen_wait(&s), 0);
}

static void test_shell_replies_are_shown_as_by_redis_cli(void **unused)
{
    (void)unused;
    start(80, NULL, NULL);
    screen_expect(&s, "type help, or Ctrl-D to exit");
    expect_prompt();
    screen_type(&s, "set greeting \"h\303\251llo w\"\r");
    screen_expect(&s, "OK");
    screen_type(&s, "get greeting\r");
    screen_expect(&s, "\"h\303\251llo w\"");
    screen_type(&s, "mget greeting none\r");
    screen_expect(&s, "2) (nil)");
    screen_type(&s, "incr greeting\r");
    screen_expect(&s, "(error) ERR value is not an integer");
    screen_type(&s, "get \"x\r");
    screen_expect(&s, "concordctl: missing closing quote \"");
    screen_type(&s, "help get\r");
    screen_expect(&s, "GET: Read a string");
    expect_prompt();
    screen_type(&s, "exit\r");
    assert_int_equal(screen_wait(&s), 0);
}

static void test_shell_line_that_is_not_utf8_is_rejected(void **unused)
{
    (void)unused;
    start(80, NULL, NULL);
    expect_prompt();
    screen_type(&s, "set latin a\351b\r");
    screen_expect(&s, "the line is not UTF-8");
    screen_type(&s, "set latin a\351\r"); /* Enter is not part of it */
    screen_type(&s, "exists latin\r");
    screen_expect(&s, "(integer) 0");
    screen_type(&s, "append latin \"a\\xe9b\"\377\177\r"); /* deleted again */
    screen_expect(&s, "(integer) 3");
    leave();
}

static void test_shell_escape_sequences_are_not_inserted(void **unused)
{
    static const char *const rows[][2] = {
        {"echo one\033[1;5Dx\r", "\"xone\""},                /* Ctrl-Left */
        {"echo two\033[D\033OD\033[1;3Cx\r", "\"twox\""},    /* Alt-Right */
        {"cho six\033[1~e\033OF!\r", "\"six!\""},            /* Home, End */
        {"echo txen\033[D\033[D\033[D\033[3~\r", "\"ten\""}, /* Delete */
        /* Page Up, F1 of two terminals, and a long sequence. */
        {"echo a\033[5~b\033OPc\033[[Ad\033[1;2;3;4;5;6;7;8;9;0me\r",
         "\"abcde\""},
        {"echo cut\033[1\r", "\"cut\""},
        {"\022six\033[F?\r", "\"six!?\""}, /* End after Ctrl-R */
        {"\033[A\033[A\033[B.\r", "\"six!?.\""},
        {"echo \026\033[m\r", "\"\\x1b[m\""}}; /* Ctrl-V */
    (void)unused;
    start(80, NULL, NULL);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        expect_prompt();
        screen_type(&s, rows[i][0]);
        screen_expect(&s, rows[i][1]);
    }
    leave();
}

static void test_shell_line_survives_signals_of_the_terminal(void **unused)
{
    char typed[] = "echo ....";
    (void)unused;
    start(80, NULL, NULL);
    expect_prompt();
    screen_type(&s, "echo ");
    screen_expect_line(&s, prompt_with("echo")); /* libedit has drawn it */
    for (int i = 0; i < 4; i++) {
        assert_int_equal(kill(s.pid, i % 2 == 0 ? SIGWINCH : SIGCONT), 0);
        screen_type(&s, "x");
        memcpy(typed + 5 + i, "x", 2);
        screen_expect_line(&s, prompt_with(typed));
    }
    screen_type(&s, "\r");
    screen_expect(&s, "\"xxxx\"");
    leave();
}

static void test_shell_editing_completion_and_history_succeed(void **unused)
{
    (void)unused;
    start(80, NULL, NULL);
    expect_prompt();
    /* One candidate: completed with a space. */
    screen_type(&s, "strl\tgreeting");
    screen_expect_line(&s, prompt_with("strlen greeting"));
    screen_type(&s, "\003"); /* Ctrl-C drops the line */
    expect_prompt();
    /* Several: their common part; another Tab lists them. */
    screen_type(&s, "getr\t\t");
    screen_expect_line(&s, prompt_with("getrange"));
    screen_type(&s, "\025inspect \t");
    screen_expect(&s, "hardstate  log        snapshot");
    screen_expect_line(&s, prompt_with("inspect"));
    screen_type(&s, "\025get one\r");
    screen_expect(&s, "(nil)");
    screen_type(&s, " get secret\r");
    expect_prompt();
    screen_type(&s, "\020"); /* Ctrl-P: the previous line */
    screen_expect_line(&s, prompt_with("get one"));
    screen_type(&s, "\001\033d\013set one 1\r"); /* begin, word, rest */
    screen_expect(&s, "OK");
    expect_prompt();
    leave();

    /* The history is saved, without lines that begin with a space. */
    start(80, "shell", NULL);
    expect_prompt();
    screen_type(&s, "\020\020");
    screen_expect_line(&s, prompt_with("get one"));
    screen_type(&s, "\025");
    expect_prompt();
    leave();
}

static void test_shell_command_after_failover_succeeds(void **unused)
{
    char ready[200];
    unsigned leader = cluster_wait_leader(&c);
    (void)unused;
    start(80, NULL, NULL);
    expect_prompt();
    screen_type(&s, "set before 1\r");
    screen_expect(&s, "OK");
    expect_prompt();
    cluster_node_kill(&c, leader);
    screen_type(&s, "get before\r");
    screen_expect(&s, "\"1\"");
    expect_prompt();
    snprintf(ready, sizeof(ready), "%s", prompt_with("incr n"));
    screen_type(&s, "incr n");
    screen_expect_line(&s, ready);
    screen_type(&s, "\r");
    screen_expect(&s, "(integer) 1");
    leave();
    cluster_node_start(&c, leader);
    cluster_wait_leader(&c);
}

/* "leader N (multi)> " */
static const char *multi_prompt(unsigned leader)
{
    static char line[64];
    snprintf(line, sizeof(line), "leader %u (multi)>", leader + 1);
    return line;
}

static void test_shell_transaction_after_failover_is_rejected(void **unused)
{
    unsigned leader = cluster_wait_leader(&c);
    (void)unused;
    start(80, NULL, NULL);
    expect_prompt();
    screen_type(&s, "multi\r");
    screen_expect_line(&s, multi_prompt(leader));
    screen_type(&s, "append tx once\r");
    screen_expect(&s, "QUEUED");
    screen_expect_line(&s, multi_prompt(leader));
    screen_type(&s, "exec\r");
    screen_expect(&s, "1) (integer) 4");
    expect_prompt();

    screen_type(&s, "clear\r");
    expect_prompt();
    screen_type(&s, "multi\r");
    screen_expect_line(&s, multi_prompt(leader));
    screen_type(&s, "append tx twice\r");
    screen_expect(&s, "QUEUED");
    screen_expect_line(&s, multi_prompt(leader));
    cluster_node_kill(&c, leader);
    /* It must not be sent to another node as a single command. */
    screen_type(&s, "append tx thrice\r");
    screen_expect(&s, "is aborted");
    screen_expect_line(&s, "transaction aborted>");
    screen_type(&s, "append tx again\r");
    screen_expect(&s, "not sent");
    screen_expect_line(&s, "transaction aborted>");
    screen_type(&s, "exec\r");
    screen_expect(&s, "the transaction was not executed; begin it again");
    screen_type(&s, "get tx\r");
    screen_expect(&s, "\"once\"");
    leave();
    cluster_node_start(&c, leader);
    cluster_wait_leader(&c);
}

static void test_shell_40_columns_omit_table_columns(void **unused)
{
    (void)unused;
    start(40, NULL, NULL);
    expect_prompt();
    /* 10 columns of prompt and 50 typed need two rows. */
    screen_type(&s, "set key "
                    "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqr");
    screen_expect_line(&s, "wxyzabcdefghijklmnopqr");
    screen_type(&s, "\025");
    expect_prompt();
    screen_type(&s, "leader\r");
    screen_expect(&s, "ID  ADDRESS");
    screen_type(&s, "status\r");
    screen_expect(&s, "ROLE     TERM");
    assert_false(screen_has(&s, "KEYS"));
    expect_prompt();
    leave();
}

static void write_records(const char *path, int n)
{
    FILE *out = fopen(path, "w");
    assert_non_null(out);
    for (int i = 0; i < n; i++) {
        fprintf(out, "key%d\tvalue\n", i);
    }
    assert_int_equal(fclose(out), 0);
}

/* The leader alone commits nothing, so that the bar stays on the screen. With
 * --direct, the import also begins if that node has stepped down. */
static void test_shell_progress_bar_is_removed_at_the_end(void **unused)
{
    static const int widths[] = {80, 40};
    char path[TEMP_DIR_MAX + 32];
    char *args[] = {(char *)CTL_PROGRAM, (char *)"import", (char *)"--direct",
                    path, NULL};
    (void)unused;
    snprintf(path, sizeof(path), "%s/records.tsv", state.path);
    write_records(path, 5000);
    for (size_t i = 0; i < 2; i++) {
        unsigned leader = cluster_wait_leader(&c);
        for (unsigned node = 0; node < c.n_nodes; node++) {
            if (node != leader) {
                cluster_node_pause(&c, node);
            }
        }
        screen_start(&s, widths[i], args);
        screen_expect(&s, "import   0% [>");
        for (unsigned node = 0; node < c.n_nodes; node++) {
            if (node != leader) {
                cluster_node_resume(&c, node);
            }
        }
        assert_int_equal(screen_wait(&s), 0);
        assert_true(screen_has(&s, "imported 5,000 records"));
        assert_false(screen_has(&s, "["));
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test(name)
    const struct CMUnitTest tests[] = {
        TEST(test_shell_replies_are_shown_as_by_redis_cli),
        TEST(test_shell_line_that_is_not_utf8_is_rejected),
        TEST(test_shell_escape_sequences_are_not_inserted),
        TEST(test_shell_line_survives_signals_of_the_terminal),
        TEST(test_shell_editing_completion_and_history_succeed),
        TEST(test_shell_command_after_failover_succeeds),
        TEST(test_shell_transaction_after_failover_is_rejected),
        TEST(test_shell_40_columns_omit_table_columns),
        TEST(test_shell_progress_bar_is_removed_at_the_end),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
