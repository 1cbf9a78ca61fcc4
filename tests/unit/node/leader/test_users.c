/* When a leader knows that a user is unchanged since an index. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

static struct harness s;

static bool is_same(const char *name, uint64_t index)
{
    return leader_has_same_user(s.leader, user_group(bytes_of(name)), index);
}

static void commit(void)
{
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), replica_last_index(s.r));
    harness_settle(&s);
    assert_int_equal(replica_applied(s.r), replica_last_index(s.r));
}

static uint64_t open_leader(void)
{
    harness_open(&s, 1, 3);
    harness_lead(&s);
    return replica_applied(s.r);
}

static void test_users_change_counts_from_its_arrival(void **state)
{
    uint64_t before = open_leader();

    (void)state;
    assert_true(is_same("app", before));
    assert_int_equal(propose_line(s.leader, "ACL SETUSER app on", 0), 0);
    assert_int_equal(replica_last_index(s.r), before);
    assert_false(is_same("app", before));
    harness_settle(&s);
    assert_int_equal(replica_last_index(s.r), before + 1);
    assert_false(is_same("app", before));
    assert_true(is_same("on", before));
    commit();
    assert_false(is_same("app", before));
    assert_true(is_same("app", before + 1));
    harness_close(&s);
}

static void test_users_deletion_counts_for_each_name(void **state)
{
    uint64_t before = open_leader();

    (void)state;
    assert_int_equal(propose_line(s.leader, "ACL DELUSER app web", 0), 0);
    assert_false(is_same("app", before) || is_same("web", before));
    assert_true(is_same("other", before));
    assert_false(leader_has_same_user(s.leader, USER_GROUPS, before));
    harness_close(&s);
}

static void test_users_recalled_change_is_ignored(void **state)
{
    uint64_t before = open_leader();

    (void)state;
    assert_int_equal(propose_line_of(s.leader, 2, 7, "ACL DELUSER app", 0), 0);
    assert_true(leader_recall(s.leader, replica_term(s.r), 2, 7));
    assert_true(is_same("app", before));
    harness_close(&s);
}

static void change_and_restart(bool takes_snapshot)
{
    uint64_t before = open_leader();

    assert_int_equal(propose_line(s.leader, "ACL SETUSER app on", 0), 0);
    commit();
    if (takes_snapshot) {
        harness_snapshot(&s);
    }
    harness_reopen(&s);
    harness_elect(&s);
    assert_false(is_same("other", before + 1));
    commit();
    assert_false(is_same("app", before));
    assert_true(is_same("app", before + 1));
    assert_int_equal(is_same("other", before), !takes_snapshot);
    harness_close(&s);
}

static void test_users_change_of_an_earlier_term_counts(void **state)
{
    (void)state;
    change_and_restart(false);
    change_and_restart(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_users_change_counts_from_its_arrival),
        cmocka_unit_test(test_users_deletion_counts_for_each_name),
        cmocka_unit_test(test_users_recalled_change_is_ignored),
        cmocka_unit_test(test_users_change_of_an_earlier_term_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
