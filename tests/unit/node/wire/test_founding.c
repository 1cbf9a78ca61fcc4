/* When empty nodes found a cluster, and when they must not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "node/wire/founding.h"

static const struct cluster_member members[] = {{.id = 1, .address = "a:1"},
                                                {.id = 2, .address = "b:1"},
                                                {.id = 3, .address = "c:1"}};

struct node {
    struct handshake_node self;
    struct founding f;
};

static struct node a, b, c;

/* With a new disk, and a list of n. */
static void start(struct node *x, uint64_t number, unsigned n)
{
    static uint32_t n_disks;
    memset(x, 0, sizeof *x);
    x->self.id = member_id_new(number, ++n_disks);
    x->self.name = 1;
    founding_init(&x->f, &x->self, members, n, true);
}

static int setup(void **state)
{
    (void)state;
    start(&a, 1, 3);
    start(&b, 2, 3);
    start(&c, 3, 3);
    return 0;
}

static bool has_cluster(const struct node *x)
{
    return x->f.state == FOUNDING_DECIDED;
}

/* `to` receives a handshake of `from`. */
static void tell(const struct node *from, struct node *to)
{
    struct handshake_node hello = from->self;
    uint64_t asked = 0;
    hello.founders = founding_announce(&from->f);
    if (has_cluster(from)) {
        memcpy(hello.cluster_id, from->f.cluster.id, sizeof hello.cluster_id);
        asked = hello.founders.ids[member_number(to->self.id) - 1];
    }
    founding_met(&to->f, &to->self, &hello, asked);
    founding_try(&to->f, &to->self);
}

static void meet(struct node *x, struct node *y)
{
    tell(x, y);
    tell(y, x);
}

/* Each learns the ids, and none has all confirmations. */
static void first_round(void)
{
    meet(&a, &b);
    tell(&a, &c);
    tell(&b, &c);
    tell(&c, &a);
    tell(&c, &b);
    assert_false(has_cluster(&a) || has_cluster(&b) || has_cluster(&c));
}

static void test_founding_by_all_members_succeeds(void **state)
{
    (void)state;
    first_round();
    tell(&b, &a);
    assert_true(has_cluster(&a));
    tell(&a, &b);
    assert_true(has_cluster(&b));
    assert_int_equal(b.f.cluster.founders.n, 3);
    assert_memory_equal(a.f.cluster.id, b.f.cluster.id, sizeof a.f.cluster.id);
}

static void test_founding_by_a_majority_is_rejected(void **state)
{
    (void)state;
    meet(&a, &b);
    meet(&a, &b);
    assert_false(has_cluster(&a) || has_cluster(&b));
    assert_int_equal(founding_missing(&a.f, &a.self), 3);
}

static void test_founding_with_another_list_is_rejected(void **state)
{
    (void)state;
    c.f.seen.plan++;
    first_round();
    meet(&a, &b);
    assert_false(has_cluster(&a) || has_cluster(&b));
}

/* Nodes 1 and 3 may have committed entries before node 3 lost its disk. */
static void test_founding_on_old_knowledge_is_rejected(void **state)
{
    (void)state;
    first_round();
    tell(&b, &a);
    assert_true(has_cluster(&a));
    start(&c, 3, 3);
    meet(&b, &c);
    meet(&b, &c);
    assert_false(has_cluster(&b) || has_cluster(&c));
    tell(&a, &c);
    assert_int_equal(c.f.state, FOUNDING_EXCLUDED);
    assert_true(c.f.is_replacement);
}

static void test_founding_confirmation_of_another_disk_is_ignored(void **state)
{
    struct node lost = c;
    (void)state;
    meet(&a, &b);
    tell(&lost, &a);
    tell(&lost, &b);
    tell(&a, &b); /* confirms the list with the lost disk */
    start(&c, 3, 3);
    tell(&a, &c);
    meet(&b, &c);
    meet(&b, &c);
    assert_false(has_cluster(&b));
}

static void test_founding_after_a_refusal_is_rejected(void **state)
{
    (void)state;
    founding_refused(&c.f, HANDSHAKE_CLUSTER);
    assert_false(c.f.met_cluster);
    founding_refused(&c.f, HANDSHAKE_UNKNOWN);
    for (int round = 0; round < 3; round++) {
        meet(&a, &b);
        meet(&a, &c);
        meet(&b, &c);
    }
    assert_false(has_cluster(&a) || has_cluster(&b) || has_cluster(&c));
}

static void test_founding_twice_gives_two_cluster_ids(void **state)
{
    (void)state;
    start(&a, 1, 1);
    start(&b, 1, 1);
    founding_try(&a.f, &a.self);
    founding_try(&b.f, &b.self);
    assert_true(has_cluster(&a) && has_cluster(&b));
    assert_memory_not_equal(a.f.cluster.id, b.f.cluster.id,
                            sizeof a.f.cluster.id);
}

static void test_founding_node_is_admitted_by_a_committed_change(void **state)
{
    struct handshake_node member = {.cluster_id = {7}, .configuration = 9};
    (void)state;
    start(&a, 4, 3);
    founding_try(&a.f, &a.self);
    assert_int_equal(a.f.state, FOUNDING_EXCLUDED);
    founding_met(&a.f, &a.self, &member, a.self.id);
    assert_false(has_cluster(&a));
    member.settled = 9;
    founding_met(&a.f, &a.self, &member, member_seat(4));
    founding_met(&a.f, &a.self, &member, 4);
    assert_false(has_cluster(&a));
    founding_met(&a.f, &a.self, &member, a.self.id);
    assert_true(has_cluster(&a));
    assert_int_equal(a.f.cluster.id[0], 7);
    assert_int_equal(a.f.cluster.founders.n, 0);
}

static void test_founding_levels_of_a_founder_are_reported(void **state)
{
    (void)state;
    c.self.levels = (struct handshake_levels){4, 3};
    assert_int_equal(founding_levels(&a.f, c.self.id).supported, 0);
    first_round();
    assert_int_equal(founding_levels(&a.f, c.self.id).allowed, 3);
    start(&c, 3, 3);
    assert_int_equal(founding_levels(&a.f, c.self.id).supported, 0);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup(name, setup)
    const struct CMUnitTest tests[] = {
        T(test_founding_by_all_members_succeeds),
        T(test_founding_by_a_majority_is_rejected),
        T(test_founding_levels_of_a_founder_are_reported),
        T(test_founding_with_another_list_is_rejected),
        T(test_founding_on_old_knowledge_is_rejected),
        T(test_founding_confirmation_of_another_disk_is_ignored),
        T(test_founding_after_a_refusal_is_rejected),
        T(test_founding_twice_gives_two_cluster_ids),
        T(test_founding_node_is_admitted_by_a_committed_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
