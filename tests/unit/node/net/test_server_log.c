/* Format of event lines, and a reader that is too slow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/net/server_log.h"

static void test_server_log_line_names_time_level_and_node(void **state)
{
    char out[SERVER_LOG_LINE_MAX];
    size_t size = server_log_format(out, UINT64_C(1767225600123), EVENT_WARN, 3,
                                    "peer_disconnected peer=2");

    (void)state;
    out[size] = '\0';
    assert_string_equal(
        out, "2026-01-01T00:00:00.123Z warn node=3 peer_disconnected "
             "peer=2\n");
    size = server_log_format(out, 7, EVENT_DEBUG, 0, "x");
    out[size] = '\0';
    assert_string_equal(out, "1970-01-01T00:00:00.007Z debug x\n");
}

static void test_server_log_line_with_newlines_stays_one_line(void **state)
{
    char out[SERVER_LOG_LINE_MAX];
    char line[2 * SERVER_LOG_LINE_MAX];
    size_t size;

    (void)state;
    memset(line, '\n', sizeof line - 1);
    line[sizeof line - 1] = '\0';
    size = server_log_format(out, 0, EVENT_INFO, 1, line);
    assert_true(size < SERVER_LOG_LINE_MAX);
    assert_ptr_equal(memchr(out, '\n', size), out + size - 1);
}

static void test_server_log_quoted_text_has_no_inner_quotes(void **state)
{
    char out[16];

    (void)state;
    assert_string_equal(server_log_quote(out, sizeof out, "a \"b\""),
                        "\"a 'b'\"");
    assert_string_equal(server_log_quote(out, sizeof out, "a\nb"),
                        "\"a\\x0ab\"");
    server_log_quote(out, sizeof out, "much longer than the room");
    assert_int_equal(strlen(out), sizeof out - 1);
    assert_string_equal(out + sizeof out - 5, "...\"");
}

static size_t read_all(int fd, char *out, size_t size)
{
    size_t n = 0;
    ssize_t got;

    while (n + 1 < size && (got = read(fd, out + n, size - 1 - n)) > 0) {
        n += (size_t)got;
    }
    out[n] = '\0';
    return n;
}

static void test_server_log_line_dropped_at_full_pipe_is_reported(void **state)
{
    static char text[1 << 20];
    char expected[64];
    uint64_t n_dropped;
    int stderr_was = dup(STDERR_FILENO);
    int ends[2];

    (void)state;
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(fcntl(ends[0], F_SETFL, O_NONBLOCK), 0);
    dup2(ends[1], STDERR_FILENO);
    server_log_open();
    alarm(20); /* the test hangs if a write waits for the reader */
    for (int i = 0; i < 5000; i++) {
        server_log_event(EVENT_WARN, "event_with_a_number i=%d", i);
    }
    alarm(0);
    n_dropped = server_log_dropped();
    read_all(ends[0], text, sizeof text);
    server_log_event(EVENT_WARN, "last");
    read_all(ends[0], text, sizeof text);
    dup2(stderr_was, STDERR_FILENO);
    server_log_open();
    close(stderr_was);
    close(ends[0]);
    close(ends[1]);
    assert_in_range(n_dropped, 1, 4999);
    snprintf(expected, sizeof expected, "server_log_dropped lines=%llu\n",
             (unsigned long long)n_dropped);
    assert_non_null(strstr(text, expected));
    assert_non_null(strstr(text, "warn last\n"));
}

/* A program can inherit the variable, but have another stderr. */
static void test_server_log_only_journal_gets_priorities(void **state)
{
    char text[256], stream[48];
    int stderr_was = dup(STDERR_FILENO);
    struct stat st;
    int ends[2];

    (void)state;
    assert_int_equal(pipe2(ends, O_NONBLOCK), 0);
    assert_int_equal(fstat(ends[1], &st), 0);
    dup2(ends[1], STDERR_FILENO);
    for (unsigned other = 0; other < 2; other++) {
        snprintf(stream, sizeof stream, "%llu:%llu",
                 (unsigned long long)st.st_dev,
                 (unsigned long long)st.st_ino + other);
        setenv("JOURNAL_STREAM", stream, 1);
        server_log_open();
        server_log_event(EVENT_WARN, "event");
    }
    read_all(ends[0], text, sizeof text);
    dup2(stderr_was, STDERR_FILENO);
    server_log_open();
    close(stderr_was);
    close(ends[0]);
    close(ends[1]);
    assert_memory_equal(text, "<4>2", 4);
    assert_non_null(strstr(text, "Z warn event\n2"));
}

static void test_server_log_level_named_succeeds(void **state)
{
    (void)state;
    assert_int_equal(event_level_named("error"), EVENT_ERROR);
    assert_int_equal(event_level_named("warn"), EVENT_WARN);
    assert_int_equal(event_level_named("info"), EVENT_INFO);
    assert_int_equal(event_level_named("debug"), EVENT_DEBUG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_server_log_line_names_time_level_and_node),
        cmocka_unit_test(test_server_log_line_with_newlines_stays_one_line),
        cmocka_unit_test(test_server_log_quoted_text_has_no_inner_quotes),
        cmocka_unit_test(test_server_log_line_dropped_at_full_pipe_is_reported),
        cmocka_unit_test(test_server_log_only_journal_gets_priorities),
        cmocka_unit_test(test_server_log_level_named_succeeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
