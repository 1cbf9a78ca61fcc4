/* Lets a fixture report a failure at the line of the test that has called it.
 *
 * The header of a fixture wraps each function that can fail:
 *
 *     #ifndef IN_FIXTURE
 *     #define expect(...) FROM_HERE(expect(__VA_ARGS__))
 *     #endif
 *
 * Its source file defines IN_FIXTURE first, so that its own calls keep the line
 * of the test. It uses the checks below instead of cmocka's assertions. */
#ifndef TESTS_UNIT_NODE_SERVICE_CALLER_H
#define TESTS_UNIT_NODE_SERVICE_CALLER_H

#include <stdint.h>

#define FROM_HERE(call) (caller_set(__FILE__, __LINE__), call)
/* `file` is retained. */
void caller_set(const char *file, int line);

/* Print the message, and fail the test at its last call of a fixture. */
void caller_fail(const char *format, ...)
    __attribute__((format(printf, 1, 2), noreturn));

#define caller_check(condition)                                                \
    ((condition) ? (void)0 : caller_fail("%s: not %s", __func__, #condition))
#define caller_check_equal(got, want)                                          \
    caller_compare(__func__, #got, (int64_t)(got), (int64_t)(want))
void caller_compare(const char *function, const char *name, int64_t got,
                    int64_t want);

#endif
