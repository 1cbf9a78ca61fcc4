/* The state of all nodes. */
#include "tests/unit/cli/printed.h"

#include "cli/cluster/judge.h"
#include "cli/cluster/voters.h"

static struct verdict verdict;

/* Three nodes, node 2 leads in term 5, all at entry 100. */
static struct cluster_view *view_make(void)
{
    struct cluster_view *view = calloc(1, sizeof(*view));
    view->n_nodes = 3;
    for (size_t i = 0; i < 3; i++) {
        struct cluster_node *node = &view->nodes[i];
        snprintf(node->endpoint.host, sizeof(node->endpoint.host), "n%zu",
                 i + 1);
        node->endpoint.port = 7000;
        node->reachable = true;
        char text[400];
        snprintf(text, sizeof(text),
                 "node_id:%zu\nraft_role:%s\nraft_leader_id:2\n"
                 "raft_term:5\nraft_commit_index:100\n"
                 "raft_applied_index:100\nstate_hash:aa\nkeys:1\n"
                 "log_used_bytes:2048\nsnapshot_index:50\n"
                 "clock_offset_ms:-1250\n",
                 i + 1, i == 1 ? "leader" : "follower");
        info_parse(&node->info, text);
    }
    cluster_view_find_leader(view);
    return view;
}

static void check_unhealthy(struct cluster_view *view, size_t n_nodes,
                            const char *words)
{
    cluster_view_find_leader(view);
    assert_false(cluster_judge(view, n_nodes, 100, &verdict));
    assert_non_null(strstr(verdict.findings[0].text, words));
    free(view);
}

static void test_cluster_view_all_agreeing_is_healthy(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    struct err_info why = {0, ""};
    assert_int_equal(view->leader, 1);
    assert_true(cluster_judge(view, 3, 100, &verdict));
    assert_true(cluster_judge(view, 0, 100, &verdict));
    assert_int_equal(cluster_view_hash(view, &why), CLUSTER_HASH_SAME);
    free(view);
}

static void test_cluster_view_missing_nodes_are_named(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    view->nodes[2].reachable = false;
    strcpy(view->nodes[2].error.message, "cannot connect to n3:7000");
    check_unhealthy(view, 3, "n3:7000");

    check_unhealthy(view_make(), 4, "3 of 4 nodes are reachable");

    view = view_make();
    view->nodes[1].info.role = INFO_ROLE_FOLLOWER;
    check_unhealthy(view, 3, "no leader");

    view = view_make();
    view->nodes[0].info.leader_id = 3;
    check_unhealthy(
        view, 3, "n1:7000 follows node 3 (term 5), but n2:7000 follows node 2");

    view = view_make();
    view->nodes[0].info.divergence = INFO_UNDECIDED;
    check_unhealthy(view, 3, "n1:7000 has other data than a voter");

    view = view_make();
    view->nodes[0].info.divergence = INFO_UNDECIDED;
    view->nodes[2].info.divergence = INFO_DIVERGED;
    check_unhealthy(view, 3, "n3:7000 has other data than a majority");

    view = view_make();
    view->nodes[0].info.applied_index = 99;
    check_unhealthy(view, 3, "n1:7000 has applied 99 of 100");

    view = view_make();
    view->nodes[0].info.voting_suspended = 1;
    check_unhealthy(view, 3, "n1:7000 does not vote");

    view = calloc(1, sizeof(*view));
    check_unhealthy(view, 0, "0 of 0 nodes are reachable");
}

static void test_cluster_view_two_leaders_highest_term_counts(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    view->nodes[0].info.role = INFO_ROLE_LEADER;
    view->nodes[0].info.leader_id = 1;
    view->nodes[0].info.term = 4;
    cluster_view_find_leader(view);
    assert_int_equal(view->leader, 1);
    check_unhealthy(view, 3, "n1:7000 follows node 1 (term 4)");
}

static void test_cluster_view_lag_is_behind_the_leaders_commit(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    view->nodes[0].info.applied_index = 90;
    view->nodes[2].info.applied_index = 101; /* asked later */
    assert_int_equal(cluster_view_lag(view, &view->nodes[0]), 10);
    assert_int_equal(cluster_view_lag(view, &view->nodes[2]), 0);
    assert_int_equal(cluster_view_commit(view), 100);
    view->leader = -1;
    view->nodes[2].info.commit_index = 120;
    assert_int_equal(cluster_view_lag(view, &view->nodes[0]), 30);
    free(view);
}

static void test_cluster_view_hash_compares_equal_entries_only(void **state)
{
    (void)state;
    struct err_info why = {0, ""};
    struct cluster_view *view = view_make();
    strcpy(view->nodes[2].info.state_hash, "bb");
    assert_int_equal(cluster_view_hash(view, &why), CLUSTER_HASH_DIFFERS);
    assert_non_null(strstr(why.message, "bb"));
    view->nodes[2].info.applied_index = 101;
    assert_int_equal(cluster_view_hash(view, &why), CLUSTER_HASH_WAIT);
    view->nodes[2].info.state_hash[0] = '\0';
    assert_int_equal(cluster_view_hash(view, &why), CLUSTER_HASH_WAIT);
    free(view);
}

static void test_cluster_view_other_cluster_is_reported(void **state)
{
    (void)state;
    struct err_info why = {0, ""};
    struct cluster_view *view = view_make();
    assert_true(cluster_view_agrees(view, &why));
    view->nodes[0].info.leader_id = 0; /* during an election */
    assert_true(cluster_view_agrees(view, &why));
    strcpy(view->nodes[2].info.cluster_id, "ff");
    assert_false(cluster_view_agrees(view, &why));
    assert_string_equal(why.message,
                        "n2:7000 and n3:7000 belong to different clusters");
    free(view);
}

/* Print the view and compare. */
static void check_print(const struct cluster_view *view, bool json, bool hash,
                        const char *wanted)
{
    struct printed p;
    printed_open(&p);
    struct json_writer w = json_writer(p.out);
    cluster_view_print(view, &w, json, hash);
    printed_expect(&p, wanted);
}

static void test_cluster_view_table_has_a_row_for_each_node(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    memset(&view->nodes[2].info, 0, sizeof(view->nodes[2].info));
    view->nodes[2].reachable = false;
    check_print(view, false, false,
                "ID  ADDRESS  ROLE      TERM  APPLIED  LAG  KEYS  MEMORY  DISK "
                "  CLOCK  RELEASE\n"
                " 1  n1:7000  follower     5      100    0     1       -     - "
                " -1.2 s  -\n"
                " 2  n2:7000  leader       5      100    0     1       -     - "
                " -1.2 s  -\n"
                " -  n3:7000  down         -        -    -     -       -     - "
                "      -  -\n");
    check_print(view, false, true,
                "ID  ADDRESS  ROLE      APPLIED  LAG  STATE HASH\n"
                " 1  n1:7000  follower      100    0  aa\n"
                " 2  n2:7000  leader        100    0  aa\n"
                " -  n3:7000  down            -    -  -\n");
    view->n_nodes = 1; /* it fetches a snapshot */
    view->nodes[0].info.install_total = 8;
    view->nodes[0].info.install_done = 2;
    check_print(view, false, true,
                "ID  ADDRESS  ROLE      APPLIED  LAG  COPIED %  STATE HASH\n"
                " 1  n1:7000  follower      100    0        25  aa\n");
    free(view);
}

static void test_cluster_view_json_has_the_names_of_info(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    view->n_nodes = 1;
    check_print(
        view, true, false,
        "[{\"node_id\":1,\"address\":\"n1:7000\","
        "\"raft_role\":\"follower\",\"raft_term\":5,"
        "\"raft_applied_index\":100,\"lag\":0,"
        "\"copied_percent\":null,\"keys\":1,"
        "\"used_memory_rss\":null,\"disk_used_bytes\":null,"
        "\"log_used_bytes\":2048,\"clock_offset_ms\":-1250,"
        "\"state_hash\":\"aa\","
        "\"raft_leader_id\":2,\"raft_commit_index\":100,"
        "\"log_size_bytes\":null,"
        "\"snapshot_index\":50,"
        "\"uptime_in_seconds\":null,\"cluster_id\":null,"
        "\"version\":null,\"error\":null,"
        "\"closed_by\":null,\"raft_leader_change_reason\":null,"
        "\"raft_failures_tolerated\":null,\"condition\":null,\"sickness\":null,"
        "\"commit_us\":null,\"leader_priority\":null}]\n");
    free(view);
}

static void test_voters_link_that_one_end_misses_is_cut(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    struct info_voter *seen = view->nodes[2].info.voters;
    struct voters_fault fault;
    assert_false(voters_cut_link(view, 0, &fault));
    view->nodes[2].info.n_voters = 2;
    seen[0] = (struct info_voter){.id = 1, .state = "absent"};
    seen[1] = (struct info_voter){.id = 2, .state = "sick", .overdue_ms = 999};
    assert_true(voters_cut_link(view, 0, &fault));
    assert_non_null(strstr(fault.problem, "nodes 1 and 3"));
    assert_false(voters_cut_link(view, 1, &fault));

    /* No other leader would reach node 3. */
    seen[1].overdue_ms = 1000;
    view->nodes[1].info.n_voters = 1;
    view->nodes[1].info.voters[0] =
        (struct info_voter){.id = 1, .state = "healthy"};
    assert_true(voters_cut_link(view, 1, &fault));
    assert_null(strstr(fault.advice, "transfer"));

    view->nodes[2].info.role = INFO_ROLE_LEARNER;
    assert_false(voters_cut_link(view, 0, &fault));
    free(view);
}

static void test_voters_that_answer_are_no_lost_majority(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    struct node_info *leader = &view->nodes[1].info;
    struct voters_fault fault;
    leader->n_voters = 3;
    leader->voters[0] = (struct info_voter){.id = 1, .state = "absent"};
    leader->voters[1] = (struct info_voter){.id = 2, .state = "healthy"};
    leader->voters[2] = (struct info_voter){.id = 3, .state = "absent"};
    view->nodes[0].info.role = INFO_ROLE_WAITING;
    assert_false(voters_lack_majority(view, &fault));

    /* The leader has not stepped down yet. */
    view->nodes[2].info.role = INFO_ROLE_WAITING;
    check_unhealthy(view, 3, "2 of 3 voters have no data");
}

static void test_cluster_judge_too_many_findings_keep_the_faults(void **state)
{
    (void)state;
    struct cluster_view *view = view_make();
    view->nodes[0].info.voting_suspended = 1;
    view->nodes[0].info.files_damaged = 1;
    view->nodes[0].info.no_space = 1;
    while (view->n_nodes < sizeof view->nodes / sizeof *view->nodes) {
        view->nodes[view->n_nodes++] = view->nodes[0];
    }
    check_unhealthy(view, 0, "does not vote");
    assert_int_equal(verdict.n_findings, VERDICT_FINDINGS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_voters_that_answer_are_no_lost_majority),
        cmocka_unit_test(test_cluster_judge_too_many_findings_keep_the_faults),
        cmocka_unit_test(test_voters_link_that_one_end_misses_is_cut),
        cmocka_unit_test(test_cluster_view_all_agreeing_is_healthy),
        cmocka_unit_test(test_cluster_view_missing_nodes_are_named),
        cmocka_unit_test(test_cluster_view_two_leaders_highest_term_counts),
        cmocka_unit_test(test_cluster_view_lag_is_behind_the_leaders_commit),
        cmocka_unit_test(test_cluster_view_hash_compares_equal_entries_only),
        cmocka_unit_test(test_cluster_view_other_cluster_is_reported),
        cmocka_unit_test(test_cluster_view_table_has_a_row_for_each_node),
        cmocka_unit_test(test_cluster_view_json_has_the_names_of_info),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
