/* The check of libraft's version. The other functions of libraft.h are tested
 * by the rules that need them (node/replica/LIBRAFT.md). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

/* The code under test, with a raft_step that can act as later code does. */
#define raft_step step_and_copy
#include "node/replica/libraft.c" /* NOLINT(bugprone-suspicious-include) */
#undef raft_step
int raft_step(struct raft *raft, struct raft_event *event,
              struct raft_update *update);

static bool copies;

int step_and_copy(struct raft *raft, struct raft_event *event,
                  struct raft_update *update)
{
    static struct raft_entry copy;
    int rv = raft_step(raft, event, update);

    if (copies && rv == 0 && (update->flags & (RAFT_UPDATE_ENTRIES)) != 0) {
        copy = update->entries.batch[0];
        update->entries.batch = &copy;
    }
    return rv;
}

static void test_libraft_check_of_the_release_succeeds(void **state)
{
    (void)state;
    copies = false;
    assert_int_equal(libraft_check(NULL), 0);
}

static void test_libraft_that_copies_entries_is_rejected(void **state)
{
    struct err_info info;

    (void)state;
    copies = true;
    assert_int_equal(libraft_check(&info), ERR_VERSION);
    assert_non_null(strstr(info.message, "release 0.22.1"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_libraft_check_of_the_release_succeeds),
        cmocka_unit_test(test_libraft_that_copies_entries_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
