/* The sums of each role, through failovers and restarts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "bench/cluster/usage.h"

/* Each counter of the reply is n. */
static void take(struct usage *u, unsigned second, const char *run_id,
                 const char *role, const char *policy, unsigned n)
{
    char info[512];

    (void)snprintf(info, sizeof info,
                   "run_id:%s\r\nnode_id:1\r\nrole:master\r\nraft_role:%s\r\n"
                   "maxmemory_policy:%s\r\nused_cpu_user:%u\r\n"
                   "used_memory_rss:%u\r\nused_memory_peak:999\r\n"
                   "log_written_bytes:%u\r\nevicted_keys:%u\r\n",
                   run_id, role, policy, n, n, n, n);
    usage_take(u, 0, info, second * NS_PER_S);
}

static void test_usage_after_a_restart_counts_for_the_new_role(void **state)
{
    static struct usage u = {.from = 2 * NS_PER_S, .to = 6 * NS_PER_S};
    const struct usage_sum *leader = &u.sums[USAGE_LEADER];

    (void)state;
    take(&u, 1, "a", "leader", "", 1);
    take(&u, 2, "a", "leader", "", 10);
    take(&u, 3, "a", "leader", "", 13);
    take(&u, 5, "b", "follower", "", 20);
    take(&u, 6, "b", "follower", "", 21);
    take(&u, 7, "b", "follower", "", 50);
    assert_int_equal(leader->ns, NS_PER_S);
    assert_int_equal((int)leader->cpu_s, 3);
    assert_int_equal(leader->written_bytes, 3);
    assert_int_equal(leader->memory_bytes_max, 13);
    assert_int_equal((int)u.sums[USAGE_FOLLOWER].cpu_s, 1);
}

static void test_usage_evictions_of_other_keys_are_ignored(void **state)
{
    static struct usage u;

    (void)state;
    take(&u, 1, "a", "leader", "allkeys-lru", 100);
    take(&u, 2, "a", "leader", "volatile-lru", 110);
    assert_int_equal(u.n_evicted, 0);
    take(&u, 3, "a", "leader", "allkeys-lru", 112);
    take(&u, 4, "b", "leader", "allkeys-lru", 5);
    assert_int_equal(u.n_evicted, 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_usage_after_a_restart_counts_for_the_new_role),
        cmocka_unit_test(test_usage_evictions_of_other_keys_are_ignored),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
