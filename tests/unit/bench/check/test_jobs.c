/* The rules of jobs.h, on histories that are read as concordkv-check does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "bench/check/check.h"

struct expected {
    uint64_t lost, twice, invented, taken, queued;
};

#define OPS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* "START OP LIST JOB OUTCOME"; the request takes 1 ns. */
static int read_ops(const char *const *ops, size_t n, bool is_reversed,
                    struct history *h)
{
    struct err_info info;
    FILE *file = tmpfile();

    assert_non_null(file);
    for (size_t i = 0; i < n; i++) {
        char start[8], op[8], list[8], job[8], outcome[8];
        assert_int_equal(sscanf(ops[is_reversed ? n - 1 - i : i],
                                "%7s %7s %7s %7s %7s", start, op, list, job,
                                outcome),
                         5);
        fprintf(file,
                "{\"op\":\"%s\",\"key\":\"%s\",\"%s\":%s,\"start\":%s0,"
                "\"end\":%s1,\"outcome\":\"%s\"}\n",
                op, list, strcmp(op, "push") == 0 ? "value" : "result", job,
                start, start, outcome);
    }
    rewind(file);
    int rc = history_read(h, file, &info);
    fclose(file);
    return rc;
}

/* The order of the lines must not matter. */
static void check(const char *const *ops, struct expected e)
{
    size_t n = 0;

    while (ops[n] != NULL) {
        n++;
    }
    for (int is_reversed = 0; is_reversed < 2; is_reversed++) {
        struct err_info info;
        struct check_report r;
        struct history h;
        assert_int_equal(read_ops(ops, n, is_reversed, &h), 0);
        assert_int_equal(check_history(&h, &r, &info), 0);
        assert_int_equal(r.jobs.n_wrong[JOBS_LOST], e.lost);
        assert_int_equal(r.jobs.n_wrong[JOBS_TWICE], e.twice);
        assert_int_equal(r.jobs.n_wrong[JOBS_INVENTED], e.invented);
        assert_int_equal(r.jobs.n_taken, e.taken);
        assert_int_equal(r.jobs.n_queued, e.queued);
        assert_int_equal(jobs_are_wrong(&r.jobs),
                         e.lost + e.twice + e.invented > 0);
        check_report_free(&r);
        history_free(&h);
    }
}

static void test_jobs_correct_histories_pass(void **state)
{
    (void)state;
    check(OPS("1 push a 7 ok", "1 pop a 7 ok"), (struct expected){0});
    check(OPS("1 push a 7 unknown", "2 pop a null ok"), (struct expected){0});
    check(OPS("1 push a 7 unknown", "2 pop a null ok", "3 pop a 7 ok"),
          (struct expected){0});
    check(OPS("1 push a 7 error", "2 pop a null ok"), (struct expected){0});
}

static void test_jobs_missing_after_an_empty_pop_are_lost(void **state)
{
    (void)state;
    check(OPS("1 push a 7 ok", "2 pop a null error", "3 pop a null ok"),
          (struct expected){.lost = 1});
    check(OPS("1 pop a null ok", "1 push a 7 ok", "2 pop b null ok"),
          (struct expected){.queued = 1});
    check(OPS("1 push a 7 ok", "2 pop a null unknown"),
          (struct expected){.queued = 1});
}

static void test_jobs_unknown_pop_takes_one_job_of_its_list(void **state)
{
    (void)state;
    check(OPS("1 push a 7 ok", "2 push a 8 ok", "3 pop a null unknown",
              "4 pop a null ok"),
          (struct expected){.lost = 1, .taken = 1});
    check(OPS("1 push a 7 ok", "2 pop b null unknown", "3 pop a null ok"),
          (struct expected){.lost = 1});
}

static void test_jobs_missing_before_an_unknown_pop_are_lost(void **state)
{
    (void)state;
    check(OPS("1 push a 7 ok", "2 pop a null ok", "3 pop a null unknown",
              "4 pop a null ok"),
          (struct expected){.lost = 1});
    check(OPS("1 push a 7 ok", "2 pop a null ok", "2 pop a null unknown"),
          (struct expected){.taken = 1});
    /* The late pops can have taken job 9, but neither 7 nor 8. */
    check(OPS("1 pop a null unknown", "2 push a 7 ok", "3 push a 8 ok",
              "4 pop a null ok", "5 push a 9 ok", "6 pop a null unknown",
              "7 pop a null unknown", "8 pop a null ok"),
          (struct expected){.lost = 1, .taken = 2});
}

static void test_jobs_delivered_twice_are_found(void **state)
{
    (void)state;
    check(OPS("1 push a 7 ok", "2 pop a 7 ok", "3 pop a 7 ok", "4 pop a 7 ok"),
          (struct expected){.twice = 1});
    check(OPS("1 push a 7 unknown", "2 pop a 7 ok", "3 pop a 7 ok"),
          (struct expected){.twice = 1});
}

static void test_jobs_never_pushed_are_found(void **state)
{
    const struct expected invented = {.invented = 1};

    (void)state;
    check(OPS("1 pop a 7 ok"), invented);
    check(OPS("1 push a 7 error", "2 pop a 7 ok"), invented);
    check(OPS("1 push a 7 ok", "2 pop b 7 ok"), invented);
    check(OPS("1 pop a 7 ok", "2 push a 7 ok"), invented);
}

static void test_jobs_invalid_pushes_are_rejected(void **state)
{
    struct history h;

    (void)state;
    assert_int_equal(
        read_ops(OPS("1 push a 7 ok", "2 push b 7 ok"), 2, false, &h),
        ERR_INVALID);
    history_free(&h);
    assert_int_equal(read_ops(OPS("1 push a null ok"), 1, false, &h),
                     ERR_INVALID);
    history_free(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_jobs_correct_histories_pass),
        cmocka_unit_test(test_jobs_missing_after_an_empty_pop_are_lost),
        cmocka_unit_test(test_jobs_unknown_pop_takes_one_job_of_its_list),
        cmocka_unit_test(test_jobs_missing_before_an_unknown_pop_are_lost),
        cmocka_unit_test(test_jobs_delivered_twice_are_found),
        cmocka_unit_test(test_jobs_never_pushed_are_found),
        cmocka_unit_test(test_jobs_invalid_pushes_are_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
