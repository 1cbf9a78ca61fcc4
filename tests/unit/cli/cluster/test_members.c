/* Members and waiting nodes in replies of INFO. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/cluster/members.h"

static void test_members_of_several_replies_are_merged(void **state)
{
    static const char leader[] =
        "raft_servers:2\r\n"
        "raft_server0:id=1,address=a:1,role=voter,match=9\r\n"
        "raft_server1:id=2,address=b:1,role=learner,match=7\r\n"
        "raft_waiting0:id=3,address=c:1\r\n";
    static const char follower[] =
        "raft_server0:id=1,address=a:1,role=voter\r\n"
        "raft_waiting0:id=3,address=c:1\r\n"
        "raft_waiting1:id=4,address=d:1\r\n";
    struct members m = {.n_items = 0};
    (void)state;
    members_parse(&m, leader, true);
    members_parse(&m, follower, false);
    assert_int_equal(m.n_items, 4);
    assert_int_equal(members_find(&m, 2)->match, 7);
    assert_string_equal(members_find(&m, 2)->role, "learner");
    assert_null(members_find(&m, 4)); /* it waits */
    assert_int_equal(members_at(&m, "c:1", true)->id, 3);
    assert_null(members_at(&m, "c:1", false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_of_several_replies_are_merged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
