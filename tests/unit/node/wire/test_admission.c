/* Which nodes are accepted, and which must stop. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "node/wire/admission.h"

static struct admission_self self;
static struct handshake_node other;
static struct admission_known known;
static uint64_t to;

static struct handshake_node node(uint64_t number)
{
    struct handshake_node n = {.id = member_id_new(number, 5),
                               .cluster_id = {1},
                               .configuration = 7,
                               .settled = 9,
                               .term = 3,
                               .run = number,
                               .name = 1,
                               .peer_address = "host:2"};
    return n;
}

/* Member 2 greets member 1. */
static int setup(void **state)
{
    (void)state;
    self = (struct admission_self){.node = node(1), .serves = true};
    other = node(2);
    known = (struct admission_known){.member = true, .with_number = other.id};
    to = self.node.id;
    return 0;
}

static enum handshake_reason check(const char *words)
{
    char text[HANDSHAKE_TEXT_MAX + 1];
    enum handshake_reason reason =
        admission_check(&self, &other, to, &known, text);

    if (strstr(text, words) == NULL) {
        fail_msg("no '%s' in: %s", words, text);
    }
    return reason;
}

static void test_member_id_has_number_and_tag(void **state)
{
    const uint64_t wide = UINT64_C(1) << 62;
    (void)state;
    assert_int_equal(member_number(member_id_new(UINT32_MAX, UINT32_MAX)),
                     UINT32_MAX);
    assert_int_not_equal(member_id_new(2, 0), member_id_new(2, 1));
    assert_false(member_is_seat(member_id_new(2, 0)));
    assert_true(member_is_seat(member_seat(2)));
    assert_int_equal(member_number(wide), wide);
    assert_true(member_has_number(member_id_new(wide, 1), wide));
    assert_int_not_equal(member_number(member_id_new(UINT64_C(1) << 32, 1)), 0);
    assert_true(member_succeeds(202, 2));
    assert_false(member_succeeds(member_id_new(102, 1), 2));
}

static void test_admission_member_is_accepted(void **state)
{
    (void)state;
    assert_int_equal(check(""), HANDSHAKE_ACCEPTED);
    to = member_id_new(1, 6);
    assert_int_equal(check("compare the addresses"), HANDSHAKE_TARGET);
}

static void test_admission_by_an_empty_or_halted_node_is_rejected(void **state)
{
    (void)state;
    self.halted = true;
    assert_int_equal(check("halted"), HANDSHAKE_HALTED);
    self.halted = false;
    self.node.cluster_id[0] = other.cluster_id[0] = 0;
    assert_int_equal(check("no data"), HANDSHAKE_EMPTY);
    other.name = 3;
    assert_int_equal(check("--cluster-name"), HANDSHAKE_CLUSTER);
}

static void test_admission_empty_node_gets_the_command(void **state)
{
    (void)state;
    other.cluster_id[0] = 0;
    assert_int_equal(check("being added"), HANDSHAKE_AGAIN);
    known.member = false;
    assert_int_equal(check("'concordctl member replace 2'"),
                     HANDSHAKE_INSTANCE);
    known.with_number = member_seat(2);
    assert_int_equal(check("being added"), HANDSHAKE_AGAIN);
    known.with_number = 0;
    assert_int_equal(check("'concordctl member add host:2'"),
                     HANDSHAKE_UNKNOWN);
    known.at_address = 102;
    check("'concordctl member replace 102'");
}

static void test_admission_removed_node_is_rejected(void **state)
{
    (void)state;
    known.member = false;
    other.configuration = 9;
    assert_int_equal(check("was removed"), HANDSHAKE_UNKNOWN);
    other.configuration = 10; /* this node lacks the change that added it */
    assert_int_equal(check(""), HANDSHAKE_ACCEPTED);
}

static void test_admission_during_an_open_change_is_accepted(void **state)
{
    (void)state;
    known.member = false;
    self.node.configuration = 40;
    self.node.settled = 0;
    assert_int_equal(check(""), HANDSHAKE_ACCEPTED);
}

static void test_admission_working_cluster_stops_another_history(void **state)
{
    (void)state;
    other.cluster_id[0] = 2;
    to = member_id_new(1, 6);
    assert_int_equal(check("another cluster"), HANDSHAKE_CLUSTER);
    other.leads = true;
    assert_int_equal(check("other data"), HANDSHAKE_HISTORY);
    to = 101;
    assert_int_equal(check(""), HANDSHAKE_HISTORY);
}

static void test_admission_wrong_address_stops_no_node(void **state)
{
    (void)state;
    other.cluster_id[0] = 2;
    other.leads = true;
    to = member_seat(1);
    assert_int_equal(check(""), HANDSHAKE_CLUSTER);
    to = member_id_new(3, 5);
    assert_int_equal(check(""), HANDSHAKE_CLUSTER);
    to = self.node.id;
    other.name = 3;
    assert_int_equal(check(""), HANDSHAKE_CLUSTER);
}

static void test_admission_later_restore_wins_once_it_serves(void **state)
{
    (void)state;
    other.cluster_id[0] = 2;
    other.leads = true;
    self.node.restored_ms = 20;
    other.restored_ms = 10;
    assert_int_equal(check("restored"), HANDSHAKE_SUPERSEDED);
    self.serves = false;
    assert_int_equal(check(""), HANDSHAKE_HISTORY);
    self.serves = true;
    other.restored_ms = 30;
    assert_int_equal(check(""), HANDSHAKE_HISTORY);
}

static void
test_admission_restore_despite_running_nodes_is_rejected(void **state)
{
    (void)state;
    other.cluster_id[0] = 2;
    self.leads_alone = true;
    self.node.restored_ms = 20;
    other.started_ms = 19;
    assert_int_equal(check(""), HANDSHAKE_CLUSTER);
    other.leads = true;
    assert_int_equal(check(""), HANDSHAKE_HISTORY);
    other.started_ms = 21;
    assert_int_equal(check(""), HANDSHAKE_SUPERSEDED);
}

static void test_admission_second_leader_stops_the_only_voter(void **state)
{
    (void)state;
    self.leads_alone = true;
    other.leads = true;
    known.member = false;
    assert_int_equal(check("older copy"), HANDSHAKE_HISTORY);
    other.term--; /* it was frozen while it led, and was removed */
    assert_int_equal(check(""), HANDSHAKE_UNKNOWN);
}

static void test_admission_own_id_is_rejected(void **state)
{
    (void)state;
    other.id = self.node.id;
    assert_int_equal(check("the same id"), HANDSHAKE_SELF);
    to = member_seat(1);
    assert_int_equal(check("a copy"), HANDSHAKE_CLONE);
    other.run = self.node.run; /* it has two addresses */
    assert_int_equal(check(""), HANDSHAKE_AGAIN);
}

static void test_admission_plain_id_needs_its_directory(void **state)
{
    static const uint8_t instance[HANDSHAKE_INSTANCE_SIZE] = {9};
    (void)state;
    other.id = 2;
    assert_int_equal(check(""), HANDSHAKE_ACCEPTED);
    known.instance = instance;
    assert_int_equal(check("lacks the data directory"), HANDSHAKE_INSTANCE);
    other.instance[0] = 9;
    assert_int_equal(check(""), HANDSHAKE_ACCEPTED);
}

static void test_admission_node_below_the_level_is_rejected(void **state)
{
    (void)state;
    self.level = 4;
    other.levels = (struct handshake_levels){4, 3}; /* a cap does not count */
    assert_int_equal(check(""), HANDSHAKE_ACCEPTED);
    other.levels.supported = 3;
    assert_int_equal(check("the cluster needs level 4"), HANDSHAKE_VERSION);
    other.cluster_id[0] = 0; /* it is empty */
    assert_int_equal(check("node 2 supports"), HANDSHAKE_VERSION);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup(name, setup)
    const struct CMUnitTest tests[] = {
        T(test_member_id_has_number_and_tag),
        T(test_admission_member_is_accepted),
        T(test_admission_node_below_the_level_is_rejected),
        T(test_admission_by_an_empty_or_halted_node_is_rejected),
        T(test_admission_empty_node_gets_the_command),
        T(test_admission_removed_node_is_rejected),
        T(test_admission_during_an_open_change_is_accepted),
        T(test_admission_working_cluster_stops_another_history),
        T(test_admission_wrong_address_stops_no_node),
        T(test_admission_later_restore_wins_once_it_serves),
        T(test_admission_restore_despite_running_nodes_is_rejected),
        T(test_admission_second_leader_stops_the_only_voter),
        T(test_admission_own_id_is_rejected),
        T(test_admission_plain_id_needs_its_directory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
