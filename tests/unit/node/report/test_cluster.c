/* Replies of CLUSTER, ROLE and SENTINEL byte for byte in the forms of Redis 7:
 * a leader known or not, members without an address or out of reach, both
 * protocol versions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/report/sentinel.h"
#include "node/command/command.h"

#define ID "0102030405060708090a0b0c"
#define ID1 ID "0000000000000001"
#define ID2 ID "0000000000000002"
#define ID3 ID "0000000000000003"

static struct cluster_facts facts;

/* Node 1 is asked, node 2 leads, node 3 is down. */
static int setup(void **state)
{
    static const uint8_t cluster_id[16] = {1, 2,  3,  4,  5,  6,  7,  8,
                                           9, 10, 11, 12, 13, 14, 15, 16};
    (void)state;
    memset(&facts, 0, sizeof facts);
    facts.name = "main";
    facts.cluster_id = cluster_id;
    facts.self_id = 1;
    facts.leader_id = 2;
    facts.term = 7;
    facts.applied_index = 99;
    facts.n_sent = 5;
    facts.n_received = 6;
    facts.n = 3;
    facts.nodes[0] = (struct cluster_node){
        1, "127.0.0.1:6379", "127.0.0.1:7379", true, true, 0, true};
    facts.nodes[1] = (struct cluster_node){
        2, "[::1]:6380", "[::1]:7380", true, true, 0, true};
    facts.nodes[2] =
        (struct cluster_node){3, "", "c:7381", false, true, 0, false};
    return 0;
}

static void expect_of(const char *command, const char *a, const char *b,
                      const char *want)
{
    struct bytes argv[3] = {bytes_of(command), bytes_of(a), bytes_of(b)};
    uint32_t argc = b[0] != '\0' ? 3 : 2;
    struct buffer reply;
    buffer_init(&reply);
    if (command_check(argc, argv, &reply) == NULL) {
    } else if (command[0] == 'S') {
        sentinel_command(&facts, argv, &reply);
    } else {
        cluster_command(&facts, argc, argv, &reply);
    }
    buffer_append(&reply, "", 1);
    assert_string_equal((const char *)buffer_data(&reply), want);
    buffer_close(&reply);
}

static void expect(const char *a, const char *b, const char *want)
{
    expect_of("CLUSTER", a, b, want);
}

static void test_cluster_command_info(void **state)
{
    (void)state;
    expect("info", "",
           "$312\r\ncluster_state:ok\r\ncluster_slots_assigned:16384\r\n"
           "cluster_slots_ok:16384\r\ncluster_slots_pfail:0\r\n"
           "cluster_slots_fail:0\r\ncluster_known_nodes:3\r\n"
           "cluster_size:1\r\ncluster_current_epoch:7\r\n"
           "cluster_my_epoch:7\r\ncluster_stats_messages_sent:5\r\n"
           "cluster_stats_messages_received:6\r\n"
           "total_cluster_links_buffer_limit_exceeded:0\r\n\r\n");
    facts.leader_id = 0;
    expect("INFO", "",
           "$314\r\ncluster_state:fail\r\ncluster_slots_assigned:16384\r\n"
           "cluster_slots_ok:0\r\ncluster_slots_pfail:0\r\n"
           "cluster_slots_fail:16384\r\ncluster_known_nodes:3\r\n"
           "cluster_size:1\r\ncluster_current_epoch:7\r\n"
           "cluster_my_epoch:7\r\ncluster_stats_messages_sent:5\r\n"
           "cluster_stats_messages_received:6\r\n"
           "total_cluster_links_buffer_limit_exceeded:0\r\n\r\n");
}

static void test_cluster_command_nodes(void **state)
{
    (void)state;
    expect("NODES", "",
           "$347\r\n" ID1 " 127.0.0.1:6379@7379 myself,slave " ID2
           " 0 0 7 connected\n" ID2
           " ::1:6380@7380 master - 0 0 7 connected 0-16383\n" ID3
           " :0@7381 slave,fail?,noaddr " ID2 " 0 0 7 disconnected\n\r\n");
    facts.leader_id = 0;
    facts.n = 1;
    expect("NODES", "",
           "$92\r\n" ID1
           " 127.0.0.1:6379@7379 myself,slave - 0 0 7 connected\n\r\n");
}

static void test_cluster_command_slots(void **state)
{
    (void)state;
    expect("SLOTS", "",
           "*1\r\n*4\r\n:0\r\n:16383\r\n*4\r\n$3\r\n::1\r\n:6380\r\n$40\r\n" ID2
           "\r\n*0\r\n*4\r\n$9\r\n127.0.0.1\r\n:6379\r\n$40\r\n" ID1
           "\r\n*0\r\n");
    facts.resp3 = true;
    facts.n = 2;
    expect("SLOTS", "",
           "*1\r\n*4\r\n:0\r\n:16383\r\n*4\r\n$3\r\n::1\r\n:6380\r\n$40\r\n" ID2
           "\r\n%0\r\n*4\r\n$9\r\n127.0.0.1\r\n:6379\r\n$40\r\n" ID1
           "\r\n%0\r\n");
    facts.leader_id = 0;
    expect("SLOTS", "", "*0\r\n");
    facts.leader_id = 3; /* leads, but nobody knows where */
    expect("SLOTS", "", "*0\r\n");
}

static void test_cluster_command_shards(void **state)
{
    (void)state;
    facts.nodes[1] = facts.nodes[2];
    facts.n = 2;
    facts.leader_id = 1;
    expect("SHARDS", "",
           "*1\r\n*4\r\n$5\r\nslots\r\n*2\r\n:0\r\n:16383\r\n$5\r\nnodes\r\n"
           "*2\r\n*14\r\n$2\r\nid\r\n$40\r\n" ID1
           "\r\n$4\r\nport\r\n:6379\r\n$2\r\nip\r\n$9\r\n127.0.0.1\r\n"
           "$8\r\nendpoint\r\n$9\r\n127.0.0.1\r\n$4\r\nrole\r\n$6\r\nmaster\r\n"
           "$18\r\nreplication-offset\r\n:99\r\n$6\r\nhealth\r\n"
           "$6\r\nonline\r\n*14\r\n$2\r\nid\r\n$40\r\n" ID3
           "\r\n$4\r\nport\r\n:0\r\n$2\r\nip\r\n$0\r\n\r\n"
           "$8\r\nendpoint\r\n$0\r\n\r\n$4\r\nrole\r\n$7\r\nreplica\r\n"
           "$18\r\nreplication-offset\r\n:99\r\n$6\r\nhealth\r\n"
           "$6\r\nfailed\r\n");
    facts.resp3 = true;
    facts.n = 1;
    facts.leader_id = 0;
    expect("SHARDS", "",
           "*1\r\n%2\r\n$5\r\nslots\r\n*0\r\n$5\r\nnodes\r\n"
           "*1\r\n%7\r\n$2\r\nid\r\n$40\r\n" ID1
           "\r\n$4\r\nport\r\n:6379\r\n$2\r\nip\r\n$9\r\n127.0.0.1\r\n"
           "$8\r\nendpoint\r\n$9\r\n127.0.0.1\r\n$4\r\nrole\r\n"
           "$7\r\nreplica\r\n$18\r\nreplication-offset\r\n:99\r\n"
           "$6\r\nhealth\r\n$6\r\nonline\r\n");
}

static void test_cluster_command_keys(void **state)
{
    (void)state;
    expect("KEYSLOT", "{a}b", ":15495\r\n");
    expect("MYID", "", "$40\r\n" ID1 "\r\n");
}

static void test_cluster_command_refusals(void **state)
{
    (void)state;
    expect("MYID", "x",
           "-ERR wrong number of arguments for 'cluster|myid' command\r\n");
    expect("KEYSLOT", "",
           "-ERR wrong number of arguments for 'cluster|keyslot' command\r\n");
    expect("FOO", "", "-ERR unknown subcommand 'FOO'. Try CLUSTER HELP.\r\n");
}

/* ---- ROLE and SENTINEL ---- */

static void expect_role(const char *want)
{
    struct buffer reply;
    buffer_init(&reply);
    role_command(&facts, &reply);
    buffer_append(&reply, "", 1);
    assert_string_equal((const char *)buffer_data(&reply), want);
    buffer_close(&reply);
}

static void test_cluster_command_role(void **state)
{
    (void)state;
    expect_role("*5\r\n$5\r\nslave\r\n$3\r\n::1\r\n:6380\r\n"
                "$9\r\nconnected\r\n:99\r\n");
    facts.leader_id = 0;
    expect_role("*5\r\n$5\r\nslave\r\n$0\r\n\r\n:0\r\n"
                "$7\r\nconnect\r\n:99\r\n");
    facts.leader_id = facts.self_id;
    facts.nodes[1].match = 98;
    expect_role("*3\r\n$6\r\nmaster\r\n:99\r\n*1\r\n*3\r\n$3\r\n::1\r\n"
                "$4\r\n6380\r\n$2\r\n98\r\n");
}

static void test_cluster_command_sentinel_names_the_leader(void **state)
{
    (void)state;
    expect_of("SENTINEL", "get-master-addr-by-name", "main",
              "*2\r\n$3\r\n::1\r\n$4\r\n6380\r\n");
    expect_of("SENTINEL", "get-master-addr-by-name", "other", "*-1\r\n");
    expect_of("SENTINEL", "MASTER", "other",
              "-ERR No such master with that name\r\n");
    facts.leader_id = 3; /* its address is not known */
    expect_of("SENTINEL", "get-master-addr-by-name", "main", "*-1\r\n");
}

/* head: the reply before its pairs; words: these, separated by spaces. */
static void expect_pairs(const char *a, const char *b, const char *head,
                         const char *words)
{
    struct buffer want;
    buffer_init(&want);
    buffer_printf(&want, "%s", head);
    for (const char *at = words; *at != '\0'; at += *at == ' ') {
        int size = (int)strcspn(at, " ");
        buffer_printf(&want, "$%d\r\n%.*s\r\n", size, size, at);
        at += size;
    }
    buffer_append(&want, "", 1);
    expect_of("SENTINEL", a, b, (const char *)buffer_data(&want));
    buffer_close(&want);
}

#define LINK                                                                   \
    " link-pending-commands 0 link-refcount 1 last-ping-sent 0 "               \
    "last-ok-ping-reply 0 last-ping-reply 0 down-after-milliseconds 300 "
#define MASTER                                                                 \
    "name main ip ::1 port 6380 runid " ID2 " flags master" LINK               \
    "info-refresh 0 role-reported master role-reported-time 0 config-epoch 7 " \
    "num-slaves 2 num-other-sentinels 2 quorum 2 failover-timeout 600 "        \
    "parallel-syncs 2"

static void test_cluster_command_sentinel_describes_the_nodes(void **state)
{
    (void)state;
    facts.election_timeout_ms = 300;
    expect_pairs("MASTERS", "", "*1\r\n*40\r\n", MASTER);
    facts.resp3 = true;
    expect_pairs("MASTER", "main", "%20\r\n", MASTER);
    expect_pairs("SENTINELS", "main", "*1\r\n%14\r\n",
                 "name [::1]:6380 ip ::1 port 6380 runid " ID2
                 " flags sentinel" LINK
                 "last-hello-message 0 voted-leader ? voted-leader-epoch 0");
    facts.nodes[0].connected = false;
    expect_pairs(
        "REPLICAS", "main", "*1\r\n%21\r\n",
        "name 127.0.0.1:6379 ip 127.0.0.1 port 6379 runid " ID1
        " flags slave,s_down,disconnected" LINK
        "info-refresh 0 role-reported slave role-reported-time 0 "
        "master-link-down-time 0 master-link-status err master-host ::1 "
        "master-port 6380 slave-priority 100 slave-repl-offset 99 "
        "replica-announced 1");
}

static void test_cluster_command_sentinel_counts_voters(void **state)
{
    (void)state;
    expect_of("SENTINEL", "CKQUORUM", "main",
              "+OK 2 usable Sentinels. Quorum and failover authorization can "
              "be reached\r\n");
    facts.nodes[1].connected = false;
    expect_of("SENTINEL", "CKQUORUM", "main",
              "-NOQUORUM 1 usable Sentinels. Not enough available Sentinels to "
              "reach the majority and authorize a failover\r\n");
}

static bool shows(const char *command, const char *subcommand, const char *text)
{
    struct bytes argv[] = {bytes_of(command), bytes_of(subcommand),
                           bytes_of("main")};
    struct buffer reply;
    bool found;
    buffer_init(&reply);
    if (command[0] == 'S') {
        sentinel_command(&facts, argv, &reply);
    } else {
        cluster_command(&facts, 2, argv, &reply);
    }
    found = memmem(buffer_data(&reply), buffer_size(&reply), text,
                   strlen(text)) != NULL;
    buffer_close(&reply);
    return found;
}

static void test_cluster_command_unready_node_is_not_offered(void **state)
{
    (void)state;
    facts.self_id = 3;
    facts.nodes[0].ready = false;
    assert_true(shows("SENTINEL", "REPLICAS", "\nslave,s_down\r"));
    assert_true(shows("SENTINEL", "REPLICAS", "\nerr\r"));
    assert_false(shows("SENTINEL", "SENTINELS", "s_down"));
    assert_false(shows("CLUSTER", "SLOTS", ID1));
    assert_true(shows("CLUSTER", "SHARDS", "loading"));
    assert_true(shows("CLUSTER", "NODES", "7379 slave,fail? "));
}

static void test_cluster_command_new_leader_is_offered_at_once(void **state)
{
    (void)state;
    facts.nodes[1].ready = false;
    assert_false(shows("SENTINEL", "MASTER", "s_down"));
    assert_true(shows("CLUSTER", "SLOTS", ID2));
    facts.self_id = 2; /* which knows its present state */
    assert_true(shows("SENTINEL", "MASTER", "s_down"));
    assert_false(shows("CLUSTER", "SLOTS", ID2));
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, NULL)
    const struct CMUnitTest tests[] = {
        T(test_cluster_command_info),
        T(test_cluster_command_nodes),
        T(test_cluster_command_slots),
        T(test_cluster_command_shards),
        T(test_cluster_command_keys),
        T(test_cluster_command_unready_node_is_not_offered),
        T(test_cluster_command_new_leader_is_offered_at_once),
        T(test_cluster_command_refusals),
        T(test_cluster_command_role),
        T(test_cluster_command_sentinel_names_the_leader),
        T(test_cluster_command_sentinel_describes_the_nodes),
        T(test_cluster_command_sentinel_counts_voters),
    };
    return cmocka_run_group_tests_name("cluster_command", tests, NULL, NULL);
}
