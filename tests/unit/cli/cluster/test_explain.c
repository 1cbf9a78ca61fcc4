/* From the fields of INFO to the sentences of status and doctor. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "cli/cluster/explain.h"

static struct node_info info;
static char text[EXPLAIN_MAX];

/* Each letter is the first of the state of a voter. */
static const char *tolerance_of(const char *letters)
{
    char reply[1024] = "";

    for (size_t i = 0; letters[i] != '\0'; i++) {
        (void)snprintf(reply + strlen(reply), sizeof reply - strlen(reply),
                       "raft_voter%zu:id=%zu,state=%s\r\n", i, i + 1,
                       letters[i] == 'h'   ? "healthy"
                       : letters[i] == 's' ? "sick"
                       : letters[i] == 'f' ? "full"
                                           : "absent");
    }
    info_parse(&info, reply);
    return explain_tolerance(&info, text) ? text : "";
}

static void test_explain_last_tolerated_failure_is_reported(void **state)
{
    (void)state;
    assert_string_equal(tolerance_of(""), "");
    assert_string_equal(tolerance_of("h"), "");
    assert_string_equal(tolerance_of("hhh"), "");
    assert_string_equal(tolerance_of("hhhha"), "");
    assert_string_equal(tolerance_of("hhfha"),
                        "one more failure would stop the cluster: node 3 is "
                        "full, node 5 is absent");
    assert_string_equal(
        tolerance_of("shh"),
        "one more failure would stop or slow the cluster: node 1 is sick");
    assert_string_equal(tolerance_of("hs"),
                        "no majority of the voters is healthy: node 2 is sick");
}

static void test_explain_sickness_has_cause_and_remedy(void **state)
{
    (void)state;
    info_parse(&info, "raft_voters:3\r\n"
                      "raft_voter0:id=4,state=healthy,sickness=none\r\n"
                      "raft_voter1:id=6,state=sick,sickness=large_packets,"
                      "commit_us=900,priority=0\r\n"
                      "raft_voter2:id=7,state=sick,sickness=of_the_future\r\n");
    assert_int_equal(info.n_voters, 3);
    assert_true(info.voters[0].priority == -1 && info.voters[1].priority == 0);
    assert_false(explain_sickness(&info.voters[0], text));
    assert_true(explain_sickness(&info.voters[1], text));
    assert_string_equal(text, "node 6 is sick: it loses large packets");
    assert_non_null(strstr(explain_remedy(&info.voters[1]), "MTU"));
    assert_non_null(strstr(explain_remedy(&info.voters[2]), "node_sick"));
}

static void test_explain_change_has_reason_and_age(void **state)
{
    (void)state;
    info_parse(&info, "raft_leader_change_reason:none\r\n");
    assert_false(explain_change(&info, text));
    info_parse(&info, "raft_leader_change_reason:slow\r\n"
                      "raft_leader_change_sickness:processor\r\n"
                      "raft_leader_change_from:2\r\n"
                      "raft_leader_change_age_s:200\r\n");
    assert_true(explain_change(&info, text));
    assert_string_equal(text, "node 2 lost the leadership 3 min ago, because a "
                              "majority without it was faster: it waits for a "
                              "processor");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_explain_last_tolerated_failure_is_reported),
        cmocka_unit_test(test_explain_sickness_has_cause_and_remedy),
        cmocka_unit_test(test_explain_change_has_reason_and_age),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
