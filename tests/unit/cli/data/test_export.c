/* Export during failures: it has every key once, with value and expiry time,
 * and continues on another node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/output/clock.h"
#include "cli/data/export.h"
#include "tests/unit/cli/cluster/fake_cluster.h"

#define PAGE "20"
enum { N_KEYS = 500 };

static struct export ex;
static char *text;
static size_t text_size;

static void begin(int n, enum record_format format)
{
    struct endpoint_list list = fake_endpoints();
    fake_init();
    fake.knows_expiry = true;
    for (int i = 0; i < n; i++) {
        snprintf(fake.values[i], sizeof(fake.values[i]), "v\t%d", i);
    }
    memset(&ex, 0, sizeof(ex));
    ex.transfer.timeout_ms = 20000;
    ex.format = format;
    ex.out = open_memstream(&text, &text_size);
    client_init(&ex.transfer.client, &list, false);
    scan_init(&ex.scan, NULL);
    ex.scan.count = PAGE;
    progress_init(&ex.transfer.progress, fopen("/dev/null", "w"), "export",
                  "records", clock_now_ms());
}

static void end(void)
{
    fclose(ex.transfer.progress.out);
    export_close(&ex);
    free(text);
    text = NULL;
    fake_close();
}

/* The lines k0..k<n-1> of TSV, each once and in order. */
static void check_complete(int n)
{
    fclose(ex.out);
    if (ex.transfer.code != 0) {
        fail_msg("code %d: %s", ex.transfer.code, ex.transfer.info.message);
    }
    assert_int_equal(ex.transfer.n_records, n);
    const char *at = text;
    for (int i = 0; i < n; i++) {
        char line[64];
        size_t size =
            (size_t)snprintf(line, sizeof(line), "k%d\tv\\t%d\n", i, i);
        if (strncmp(at, line, size) != 0) {
            fail_msg("line %d is '%.40s'", i, at);
        }
        at += size;
    }
    assert_int_equal(at - text, text_size);
}

static void test_export_without_failures_has_each_key_once(void **state)
{
    (void)state;
    begin(N_KEYS, RECORD_TSV);
    export_run(&ex);
    check_complete(N_KEYS);
    assert_int_equal(ex.transfer.n_outages, 0);
    assert_int_equal(ex.n_expiring, (N_KEYS + 2) / 3);
    assert_int_equal(ex.transfer.progress.done, N_KEYS);
    end();
}

static void test_export_empty_store_is_empty(void **state)
{
    (void)state;
    begin(0, RECORD_TSV);
    export_run(&ex);
    check_complete(0);
    end();
}

static void test_export_includes_the_expiry_times(void **state)
{
    (void)state;
    begin(4, RECORD_JSONL);
    assert_int_equal(export_run(&ex), 0);
    fclose(ex.out);
    assert_string_equal(
        text, "{\"key\":\"k0\",\"value\":\"v\\t0\",\"expire_at_ms\":1000}\n"
              "{\"key\":\"k1\",\"value\":\"v\\t1\"}\n"
              "{\"key\":\"k2\",\"value\":\"v\\t2\"}\n"
              "{\"key\":\"k3\",\"value\":\"v\\t3\",\"expire_at_ms\":1003}\n");
    end();

    begin(2, RECORD_RESP);
    assert_int_equal(export_run(&ex), 0);
    fclose(ex.out);
    assert_string_equal(text, "*5\r\n$3\r\nSET\r\n$2\r\nk0\r\n$3\r\nv\t0\r\n"
                              "$4\r\nPXAT\r\n$4\r\n1000\r\n"
                              "*3\r\n$3\r\nSET\r\n$2\r\nk1\r\n$3\r\nv\t1\r\n");
    end();
}

static void test_export_node_without_pexpiretime_succeeds(void **state)
{
    (void)state;
    begin(N_KEYS, RECORD_TSV);
    fake.knows_expiry = false;
    export_run(&ex);
    check_complete(N_KEYS);
    assert_int_equal(ex.n_expiring, (N_KEYS + 2) / 3);
    end();
}

/* Each kind of failure, at any of the commands of a page and its SCAN. */
static void test_export_any_failure_is_retried(void **state)
{
    (void)state;
    static const enum fake_fault faults[] = {FAKE_DIE_BEFORE, FAKE_DIE_AFTER,
                                             FAKE_DIE_IN_REPLY,
                                             FAKE_CLUSTERDOWN, FAKE_GARBAGE};
    uint64_t n_lost_cursors = 0;
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        for (uint64_t at = 1; at < 200; at += 23) {
            begin(N_KEYS, RECORD_TSV);
            fake_add_fault(at, faults[i]);
            export_run(&ex);
            check_complete(N_KEYS);
            assert_int_equal(ex.transfer.n_outages, 1);
            n_lost_cursors += fake.n_lost_cursors;
            end();
        }
    }
    /* The fault has occurred. */
    assert_true(n_lost_cursors > 5);
}

static void test_export_hung_leader_is_replaced_by_the_next(void **state)
{
    (void)state;
    begin(N_KEYS, RECORD_TSV);
    fake_add_fault(100, FAKE_HANG);
    export_run(&ex);
    check_complete(N_KEYS);
    assert_int_equal(ex.transfer.n_outages, 1);
    assert_true(ex.transfer.outage_ms >= EXPORT_STALL_MS);
    end();
}

static void test_export_error_reply_ends_with_its_text(void **state)
{
    (void)state;
    begin(N_KEYS, RECORD_TSV);
    fake_add_fault(100, FAKE_REFUSE);
    assert_int_equal(export_run(&ex), EXIT_CODE_REFUSED);
    assert_non_null(strstr(ex.transfer.info.message, "value too large"));
    fclose(ex.out);
    end();
}

static void test_export_no_leader_for_too_long_ends(void **state)
{
    (void)state;
    begin(N_KEYS, RECORD_TSV);
    fake_add_fault(100, FAKE_DIE_BEFORE);
    fake.down[0] = fake.down[2] = true;
    ex.transfer.timeout_ms = 300;
    assert_int_equal(export_run(&ex), EXIT_CODE_UNREACHABLE);
    assert_non_null(strstr(ex.transfer.info.message, "node:700"));
    fclose(ex.out);
    end();
}

/* The deadline falls on each step of a retry. */
static void test_export_timeout_reports_the_cause(void **state)
{
    (void)state;
    for (int64_t ms = 300; ms < 420; ms++) {
        begin(1, RECORD_TSV);
        fake.lasting_fault = FAKE_CLUSTERDOWN;
        ex.transfer.timeout_ms = ms;
        assert_int_equal(export_run(&ex), EXIT_CODE_UNREACHABLE);
        assert_non_null(strstr(ex.transfer.info.message, "CLUSTERDOWN"));
        fclose(ex.out);
        end();
    }
}

static void test_export_full_disk_ends(void **state)
{
    (void)state;
    begin(N_KEYS, RECORD_TSV);
    fclose(ex.out);
    ex.out = fopen("/dev/full", "w");
    setvbuf(ex.out, NULL, _IONBF, 0);
    assert_int_equal(export_run(&ex), EXIT_CODE_REFUSED);
    assert_non_null(strstr(ex.transfer.info.message, "No space left"));
    fclose(ex.out);
    end();
}

/* A sorted set of three members that claims 1 GB. A range has at most two. */
static const char *answer_as_huge_zset(const redisReply *command)
{
#define MEMBER(name, score) "$1\r\n" name "\r\n$1\r\n" score "\r\n"
    static const char *const rows[][2] = {
        {"MEMORY", ":1000000000\r\n"},
        {"TYPE", "+zset\r\n"},
        {"ZCARD", ":3\r\n"},
        {"WATCH", "+OK\r\n"},
        {"MULTI", "+OK\r\n"},
        {"EXEC", "*0\r\n"},
        {"ZSCAN", "*2\r\n$1\r\n0\r\n*6\r\n" MEMBER("a", "3") MEMBER("c", "1")
                      MEMBER("b", "2")}};
    const char *name = command->element[0]->str;
    if (strcmp(name, "ZRANGE") == 0) {
        int start = atoi(command->element[2]->str);
        return start == 0   ? "*4\r\n" MEMBER("c", "1") MEMBER("b", "2")
               : start == 2 ? "*2\r\n" MEMBER("a", "3")
                            : "*0\r\n";
    }
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (strcmp(name, rows[i][0]) == 0) {
            return rows[i][1];
        }
    }
    return NULL;
}

static void test_export_huge_sorted_set_is_ordered_by_score(void **state)
{
    (void)state;
    begin(0, RECORD_TSV);
    fake.answer = answer_as_huge_zset;
    struct value_writer writer = {.out = ex.out, .format = RECORD_TSV};
    struct fetch f = {
        .client = &ex.transfer.client, .writer = &writer, .timeout_ms = 20000};
    assert_int_equal(fetch_value(&f, bytes_of("z"), 0, NULL), 0);
    assert_int_equal(f.n_changed, 0);
    fclose(ex.out);
    assert_string_equal(text, "z\tc\t1\nz\tb\t2\nz\ta\t3\n");
    value_write_close(&writer);
    end();
}

/* Last, because the signal's flag remains set. */
static void test_export_interrupted_ends(void **state)
{
    (void)state;
    begin(N_KEYS, RECORD_TSV);
    clock_catch_signals();
    fake_add_fault(100, FAKE_INTERRUPT);
    assert_int_equal(export_run(&ex), EXIT_CODE_INTERRUPTED);
    fclose(ex.out);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_export_without_failures_has_each_key_once),
        cmocka_unit_test(test_export_empty_store_is_empty),
        cmocka_unit_test(test_export_includes_the_expiry_times),
        cmocka_unit_test(test_export_node_without_pexpiretime_succeeds),
        cmocka_unit_test(test_export_any_failure_is_retried),
        cmocka_unit_test(test_export_hung_leader_is_replaced_by_the_next),
        cmocka_unit_test(test_export_error_reply_ends_with_its_text),
        cmocka_unit_test(test_export_no_leader_for_too_long_ends),
        cmocka_unit_test(test_export_timeout_reports_the_cause),
        cmocka_unit_test(test_export_full_disk_ends),
        cmocka_unit_test(test_export_huge_sorted_set_is_ordered_by_score),
        cmocka_unit_test(test_export_interrupted_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
