/* Import during failures: every record is acknowledged and stored, and a
 * repeated key has its last value. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <sys/mman.h>
#include <unistd.h>

#include "cli/output/clock.h"
#include "cli/data/import.h"
#include "tests/unit/cli/cluster/fake_cluster.h"

static struct import im;
static int input;

/* An import of n records k0=v0.. ; every tenth line sets k0 again. */
static void begin(int n, size_t window)
{
    struct endpoint_list list = fake_endpoints();
    fake_init();
    input = memfd_create("input", MFD_CLOEXEC);
    FILE *out = fdopen(dup(input), "w");
    for (int i = 0; i < n; i++) {
        fprintf(out, "k%d\tv%d\n", i, i);
        if (i % 10 == 9) {
            fprintf(out, "k0\tagain%d\n", i);
        }
    }
    fclose(out);
    lseek(input, 0, SEEK_SET);
    memset(&im, 0, sizeof(im));
    im.transfer.timeout_ms = 20000;
    client_init(&im.transfer.client, &list, false);
    progress_init(&im.transfer.progress, fopen("/dev/null", "w"), "import",
                  "records", clock_now_ms());
    assert_int_equal(record_reader_init(&im.reader, input, RECORD_TSV, 1000),
                     0);
    assert_int_equal(window_init(&im.window, window, 100000), 0);
}

static void end(void)
{
    fclose(im.transfer.progress.out);
    client_close(&im.transfer.client);
    record_reader_close(&im.reader);
    window_close(&im.window);
    close(input);
    fake_close();
}

static uint64_t n_lines(int n)
{
    return (uint64_t)(n + n / 10);
}

static void check_complete(int n)
{
    char wanted[24];
    if (im.transfer.code != 0) {
        fail_msg("code %d: %s", im.transfer.code, im.transfer.info.message);
    }
    assert_int_equal(im.transfer.n_records, n_lines(n));
    assert_int_equal(im.window.n_items, 0);
    for (int i = 1; i < n; i++) {
        snprintf(wanted, sizeof(wanted), "v%d", i);
        assert_string_equal(fake.values[i], wanted);
    }
    snprintf(wanted, sizeof(wanted), "again%d", n - 1);
    assert_string_equal(fake.values[0], wanted);
}

static void test_import_without_failures_sends_each_once(void **state)
{
    (void)state;
    begin(5000, 1024);
    import_run(&im);
    check_complete(5000);
    assert_int_equal(fake.n_commands, n_lines(5000));
    assert_int_equal(im.transfer.n_outages, 0);
    assert_true(im.transfer.progress.done == im.reader.offset);
    end();
}

static void test_import_window_of_one_is_enough(void **state)
{
    (void)state;
    begin(50, 1);
    import_run(&im);
    check_complete(50);
    end();
}

static void test_import_empty_input_is_complete(void **state)
{
    (void)state;
    begin(0, 10);
    assert_int_equal(import_run(&im), 0);
    assert_int_equal(im.transfer.n_records, 0);
    end();
}

/* Each kind of failure alone, early, in the middle and at the last record. */
static void test_import_any_failure_is_retried(void **state)
{
    (void)state;
    static const enum fake_fault faults[] = {
        FAKE_DIE_BEFORE,   FAKE_DIE_AFTER,       FAKE_DIE_IN_REPLY,
        FAKE_UNKNOWN_LOST, FAKE_UNKNOWN_APPLIED, FAKE_CLUSTERDOWN,
        FAKE_NOSPACE,      FAKE_GARBAGE};
    static const uint64_t places[] = {1, 150, 330};
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        for (size_t j = 0; j < 3; j++) {
            begin(300, 64);
            fake_add_fault(places[j], faults[i]);
            import_run(&im);
            check_complete(300);
            assert_int_equal(im.transfer.n_outages, 1);
            assert_true(fake.n_commands > n_lines(300));
            end();
        }
    }
}

static void test_import_many_failures_are_retried(void **state)
{
    (void)state;
    begin(3000, 256);
    fake_add_fault(200, FAKE_UNKNOWN_LOST);
    fake_add_fault(203, FAKE_UNKNOWN_APPLIED);
    fake_add_fault(204, FAKE_CLUSTERDOWN);
    fake_add_fault(210, FAKE_DIE_AFTER);
    fake_add_fault(600, FAKE_UNKNOWN_LOST);
    fake_add_fault(601, FAKE_DIE_BEFORE);
    import_run(&im);
    check_complete(3000);
    end();
}

static void test_import_hung_leader_is_replaced_by_the_next(void **state)
{
    (void)state;
    begin(300, 64);
    fake_add_fault(100, FAKE_HANG);
    int64_t start = clock_now_ms();
    import_run(&im);
    check_complete(300);
    assert_int_equal(im.transfer.n_outages, 1);
    /* The wait counts from the last acknowledgement, not from the error. */
    assert_true(im.transfer.outage_ms >= IMPORT_STALL_MS);
    assert_true(clock_now_ms() - start < IMPORT_STALL_MAX_MS);
    end();
}

static void test_import_refused_record_ends_and_is_named(void **state)
{
    (void)state;
    begin(300, 64);
    fake_add_fault(100, FAKE_REFUSE);
    assert_int_equal(import_run(&im), EXIT_CODE_REFUSED);
    assert_non_null(strstr(im.transfer.info.message, "value too large"));
    assert_non_null(strstr(im.transfer.info.message, "line 100,"));
    /* Outstanding replies were read; nothing before it is unacknowledged. */
    assert_int_equal(window_first_line(&im.window), 100);
    assert_int_equal(im.window.sent.n_items, 0);
    assert_true(im.transfer.n_records >= 99);
    end();
}

static void test_import_invalid_line_ends_after_the_lines_before(void **state)
{
    (void)state;
    begin(30, 64);
    assert_int_equal(pwrite(input, "xx xx", 5, 0), 5);
    assert_int_equal(import_run(&im), EXIT_CODE_USAGE);
    assert_int_equal(im.transfer.n_records, 0);
    assert_non_null(strstr(im.transfer.info.message, "line 1,"));
    end();

    begin(30, 64);
    char text[400];
    ssize_t size = pread(input, text, sizeof(text), 0);
    char *line = memmem(text, (size_t)size, "k20\t", 4);
    assert_non_null(line);
    assert_int_equal(pwrite(input, "wrong", 5, line - text), 5);
    assert_int_equal(import_run(&im), EXIT_CODE_USAGE);
    assert_int_equal(im.transfer.n_records,
                     22); /* k0..k19 and k0 twice again */
    assert_int_equal(im.window.n_items, 0);
    end();
}

static void test_import_from_line_skips_the_first(void **state)
{
    (void)state;
    begin(300, 64);
    im.from_line = 12; /* k10 */
    assert_int_equal(import_run(&im), 0);
    assert_int_equal(im.transfer.n_records, n_lines(300) - 11);
    assert_string_equal(fake.values[9], "");
    assert_string_equal(fake.values[10], "v10");
    end();
}

static void test_import_no_leader_for_too_long_ends(void **state)
{
    (void)state;
    begin(300, 64);
    fake_add_fault(100, FAKE_DIE_BEFORE);
    fake.down[0] = fake.down[2] = true;
    im.transfer.timeout_ms = 300;
    assert_int_equal(import_run(&im), EXIT_CODE_UNREACHABLE);
    assert_true(im.transfer.n_records <= 99);
    assert_true(im.window.n_items > 0);
    assert_non_null(strstr(im.transfer.info.message, "node:700"));
    end();
}

static void test_import_hung_leader_ends_at_a_given_timeout(void **state)
{
    (void)state;
    begin(300, 64);
    fake_add_fault(100, FAKE_HANG);
    im.transfer.timeout_ms = 300;
    im.transfer.client.is_strict = true;
    int64_t start = clock_now_ms();
    assert_int_equal(import_run(&im), EXIT_CODE_UNREACHABLE);
    assert_true(im.window.sent.n_items > 0);
    assert_in_range(clock_now_ms() - start, 300, IMPORT_DRAIN_MS - 1);
    end();
}

/* The deadline falls on each step of a retry. */
static void test_import_full_disk_for_too_long_is_an_error(void **state)
{
    (void)state;
    for (int64_t ms = 300; ms < 420; ms++) {
        begin(1, 64);
        fake.lasting_fault = FAKE_NOSPACE;
        im.transfer.timeout_ms = ms;
        assert_int_equal(import_run(&im), EXIT_CODE_REFUSED);
        assert_non_null(strstr(im.transfer.info.message, "NOSPACE"));
        end();
    }
}

static void test_import_disk_that_was_full_earlier_is_not_reported(void **state)
{
    (void)state;
    begin(300, 1);
    fake_add_fault(1, FAKE_NOSPACE);
    fake_add_fault(100, FAKE_HANG);
    im.transfer.timeout_ms = IMPORT_STALL_MS / 2;
    assert_int_equal(import_run(&im), EXIT_CODE_UNREACHABLE);
    assert_null(strstr(im.transfer.info.message, "NOSPACE"));
    end();
}

static void test_import_refusal_before_other_errors_is_reported(void **state)
{
    (void)state;
    begin(9, 64);
    fake_add_fault(2, FAKE_REFUSE);
    fake_add_fault(3, FAKE_CLUSTERDOWN);
    assert_int_equal(import_run(&im), EXIT_CODE_REFUSED);
    assert_non_null(strstr(im.transfer.info.message, "value too large"));
    end();
}

static void test_import_with_tokens_executes_each_record_once(void **state)
{
    (void)state;
    static const enum fake_fault faults[] = {
        FAKE_DIE_BEFORE,      FAKE_DIE_AFTER,   FAKE_HANG,   FAKE_UNKNOWN_LOST,
        FAKE_UNKNOWN_APPLIED, FAKE_CLUSTERDOWN, FAKE_NOSPACE};
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        begin(300, 64);
        im.transfer.client.uses_once = true;
        fake_add_fault(5, faults[i]);
        import_run(&im);
        check_complete(300);
        assert_int_equal(im.transfer.n_outages, 1);
        assert_int_equal(fake.n_sets, n_lines(300));
        assert_true(fake.tokens[0].keep_ms > im.transfer.timeout_ms);
        end();
    }
}

static void test_import_many_records_share_a_token(void **state)
{
    (void)state;
    begin(0, 1024);
    for (int i = 0; i < 10000; i++) {
        dprintf(input, "k%d\tv\n", i);
    }
    lseek(input, 0, SEEK_SET);
    im.transfer.client.uses_once = true;
    fake_add_fault(7, FAKE_UNKNOWN_APPLIED);
    fake_add_fault(20, FAKE_DIE_AFTER);
    assert_int_equal(import_run(&im), 0);
    assert_int_equal(im.transfer.n_records, 10000);
    assert_int_equal(fake.n_sets, 10000);
    assert_in_range(fake.n_tokens, 10000 / WINDOW_BATCH_ITEMS, 10000 / 200);
    assert_in_range(fake.n_msets, fake.n_tokens - 1, fake.n_tokens);
    end();
}

static void test_import_denied_mset_keeps_the_tokens(void **state)
{
    (void)state;
    begin(300, 64);
    im.transfer.client.uses_once = true;
    fake.denies_mset = true;
    fake_add_fault(5, FAKE_UNKNOWN_APPLIED);
    import_run(&im);
    check_complete(300);
    assert_true(im.window.avoids_mset && im.window.is_staging);
    assert_int_equal(fake.n_sets, n_lines(300));
    end();
}

static void test_import_refused_token_is_no_failure(void **state)
{
    (void)state;
    begin(300, 64);
    im.transfer.client.uses_once = true;
    fake_add_fault(3, FAKE_NO_ONCE);
    import_run(&im);
    check_complete(300);
    assert_int_equal(im.transfer.n_outages, 0);
    assert_int_equal(fake.n_tokens, 2);
    end();
}

static void test_import_doubt_without_token_is_not_repeated(void **state)
{
    (void)state;
    static const enum fake_fault faults[] = {FAKE_DIE_AFTER,
                                             FAKE_UNKNOWN_APPLIED};
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        begin(9, 64);
        im.transfer.client.uses_once = true;
        fake_add_fault(1, FAKE_NO_ONCE);
        fake_add_fault(1 + 4, faults[i]);
        assert_int_equal(import_run(&im), EXIT_CODE_UNKNOWN);
        assert_non_null(strstr(im.transfer.info.message, "no token"));
        assert_in_range(import_resume_line(&im), 1, 4);
        end();
    }
}

static void test_import_refused_batch_names_its_record(void **state)
{
    (void)state;
    begin(9, 64);
    im.transfer.client.uses_once = true;
    fake_add_fault(1, FAKE_REFUSE);
    fake_add_fault(1 + 4, FAKE_REFUSE);
    assert_int_equal(import_run(&im), EXIT_CODE_REFUSED);
    assert_non_null(strstr(im.transfer.info.message, "line 4,"));
    assert_int_equal(import_resume_line(&im), 4);
    end();
}

static void test_import_restarts_of_a_shared_key_have_pauses(void **state)
{
    static const uint8_t element[COMMAND_SPOOL_PIECE_BYTES];
    const redisReply refusal = {.str = (char[]){"NOPERM no such right"}};
    struct command_spool spool = {.size = 0};
    struct record collection = {.spool = &spool}, piece;
    struct upload u = {.transfer = &im.transfer};
    int n_starts = 0;
    (void)state;
    begin(0, 1);
    command_spool_begin(&spool, bytes_of("k"), RDB_STREAM);
    command_spool_add_command(
        &spool, &(struct keyless_command){
                    bytes_of("x"), {element, sizeof element}, false});
    assert_int_equal(upload_next(&u, &collection, &piece), 0);
    assert_true(upload_take_refusal(&u, &collection, &refusal));
    int64_t start = clock_now_ms();
    while (n_starts < 100 && upload_next(&u, &collection, &piece) == 0) {
        n_starts++;
    }
    assert_int_equal(n_starts, 19);
    assert_in_range(clock_now_ms() - start, 1000, 19 * im.transfer.timeout_ms);
    u.is_active = false;
    upload_close(&u);
    command_spool_close(&spool);
    end();
}

/* Last, because the signal's flag remains set. */
static void test_import_interrupted_reads_outstanding_replies(void **state)
{
    (void)state;
    begin(10000, 64);
    clock_catch_signals();
    fake_add_fault(1000, FAKE_INTERRUPT);
    assert_int_equal(import_run(&im), EXIT_CODE_INTERRUPTED);
    assert_int_equal(im.window.sent.n_items, 0);
    assert_true(im.transfer.n_records >= 1000);
    assert_true(im.transfer.n_records < n_lines(10000));
    /* The acknowledged records are those that the nodes executed. */
    assert_int_equal(im.transfer.n_records, fake.n_commands);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_import_without_failures_sends_each_once),
        cmocka_unit_test(test_import_window_of_one_is_enough),
        cmocka_unit_test(test_import_empty_input_is_complete),
        cmocka_unit_test(test_import_any_failure_is_retried),
        cmocka_unit_test(test_import_many_failures_are_retried),
        cmocka_unit_test(test_import_hung_leader_is_replaced_by_the_next),
        cmocka_unit_test(test_import_refused_record_ends_and_is_named),
        cmocka_unit_test(test_import_invalid_line_ends_after_the_lines_before),
        cmocka_unit_test(test_import_from_line_skips_the_first),
        cmocka_unit_test(test_import_no_leader_for_too_long_ends),
        cmocka_unit_test(test_import_hung_leader_ends_at_a_given_timeout),
        cmocka_unit_test(test_import_full_disk_for_too_long_is_an_error),
        cmocka_unit_test(
            test_import_disk_that_was_full_earlier_is_not_reported),
        cmocka_unit_test(test_import_refusal_before_other_errors_is_reported),
        cmocka_unit_test(test_import_with_tokens_executes_each_record_once),
        cmocka_unit_test(test_import_many_records_share_a_token),
        cmocka_unit_test(test_import_denied_mset_keeps_the_tokens),
        cmocka_unit_test(test_import_refused_token_is_no_failure),
        cmocka_unit_test(test_import_doubt_without_token_is_not_repeated),
        cmocka_unit_test(test_import_refused_batch_names_its_record),
        cmocka_unit_test(test_import_restarts_of_a_shared_key_have_pauses),
        cmocka_unit_test(test_import_interrupted_reads_outstanding_replies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
