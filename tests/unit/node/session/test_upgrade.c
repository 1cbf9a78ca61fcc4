/* When the feature level rises, and what becomes of writes that need it. */
#include "tests/unit/node/service/service_fixture.h"

#include "util/block.h"

#define HELD "the write needs a feature level above 7, but node 3 "

enum { TERM = 5 };                   /* of the fixture */
enum { LEVEL_NEXT = LEVEL_MAX + 1 }; /* as a later release would have it */

/* Nodes 1 and 2 allow the level `max`, and node 3 announces these. */
static void report(struct node *n, unsigned max, unsigned supported,
                   unsigned allowed)
{
    struct upgrade_limit limit = {.level = max};

    upgrade_limit_add(&limit, 1, max, max);
    upgrade_limit_add(&limit, 3, supported, allowed);
    upgrade_limit_add(&limit, 2, max, max);
    service_set_level_limit(n->service, &limit);
}

static void assert_entry(const struct node *n, unsigned i, uint8_t kind)
{
    struct proposal p;

    decode_entry(n, i, &p);
    assert_int_equal(p.kind, kind);
    assert_int_equal(p.version, version_of_level(LEVEL_SERVED)->number);
    proposal_clear(&p);
}

/* As leader, take a write that a node has encoded at LEVEL_MIN. */
static int propose_old_write(struct node *n)
{
    struct bytes argv[] = {bytes_of("SET"), bytes_of("k"), bytes_of("v")};
    const struct proposal p = {.kind = PROPOSAL_COMMAND,
                               .level = LEVEL_MIN,
                               .origin = 2,
                               .code = COMMAND_CODE_SET,
                               .argc = 3,
                               .argv = argv};
    uint32_t size;
    void *payload = proposal_encode(&p, &size);
    int rv = forward_propose(service_core(n->service), TERM, payload, size);

    block_unref(payload);
    return rv;
}

static void test_upgrade_level_rises_when_its_entry_is_applied(void **state)
{
    struct node *l = open_below_level(state, 1),
                *f = open_below_level(state, 2);

    apply_barrier(l, TERM);
    report(l, LEVEL_MAX, LEVEL_MAX, LEVEL_MAX);
    report(f, LEVEL_MAX, LEVEL_MAX, LEVEL_MAX);
    assert_int_equal(l->replica.n_entries, 1);
    assert_int_equal(service_level(l->service), LEVEL_MIN);
    apply(l, 1);
    apply_of(f, l, 0);
    assert_int_equal(service_level(l->service), LEVEL_MAX);
    assert_int_equal(service_level(f->service), LEVEL_MAX);
    assert_int_equal(level_get(f->replica.machine->store), LEVEL_MAX);
    assert_int_equal(l->replica.n_frames + f->replica.n_frames, 0);
}

static void
test_upgrade_absent_or_capped_member_allows_the_served_level(void **state)
{
    static const unsigned members[][2] = {{0, 0}, {LEVEL_MAX, LEVEL_MIN}};

    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        struct node *l = open_below_level(state, 1);

        report(l, LEVEL_NEXT, members[i][0], members[i][1]);
        apply_barrier(l, TERM);
        apply(l, 1);
        assert_int_equal(service_level(l->service), LEVEL_SERVED);
    }
}

static void test_upgrade_member_without_the_level_is_named(void **state)
{
    static const struct {
        unsigned supported, allowed;
        const char *error;
    } cases[] = {
        {LEVEL_MAX, LEVEL_MAX, HELD "runs an older release; upgrade it"},
        {0, 0, HELD "is not connected; start or remove it"},
        {LEVEL_NEXT, LEVEL_MAX,
         HELD "is capped; raise its --feature-level-max"}};
    struct node *l = open_leader(state);
    struct core *s = service_core(l->service);
    struct err_info info;

    apply_barrier(l, TERM);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        report(l, LEVEL_NEXT, cases[i].supported, cases[i].allowed);
        assert_int_equal(upgrade_admit(s, LEVEL_NEXT), ERR_VERSION);
        assert_string_equal(upgrade_explain(s, &info), cases[i].error);
    }
    assert_int_equal(l->replica.n_entries, 0);
    run(l->a, "HSET h f v", ":1\r\n");
    assert_entry(l, 0, PROPOSAL_COMMAND);
}

static void test_upgrade_old_release_is_named_before_others(void **state)
{
    struct upgrade_limit limit = {.level = LEVEL_NEXT};

    (void)state;
    upgrade_limit_add(&limit, 1, 0, 0);
    upgrade_limit_add(&limit, 2, LEVEL_MAX, LEVEL_MAX);
    upgrade_limit_add(&limit, 3, LEVEL_NEXT, LEVEL_MAX);
    upgrade_limit_add(&limit, 4, LEVEL_NEXT + 1, LEVEL_NEXT + 1);
    assert_int_equal(limit.level, LEVEL_MAX);
    assert_int_equal(limit.node, 2);
}

static void test_upgrade_follower_returns_the_leaders_reason(void **state)
{
    struct node *f = open_below_level(state, 2);

    submit(f->a, "SET k v");
    answer(f, frame_id(f, 0), TERM, ERR_VERSION, "node 1 is capped");
    expect(f->a, "-ERR node 1 is capped" LIMIT_SUFFIX_LEVEL "\r\n");
}

static void test_upgrade_refusal_of_an_old_leader_is_explained(void **state)
{
    struct node *f = open_below_level(state, 2);

    submit(f->a, "SET k v");
    answer(f, frame_id(f, 0), TERM, ERR_INVALID, "");
    expect_prefix(f->a, "-ERR the write needs a feature level above 3");
}

static void test_upgrade_first_write_waits_for_the_level(void **state)
{
    struct node *l = open_below_level(state, 1);

    assert_int_equal(l->replica.n_entries, 0);
    submit(l->a, "SET k v");
    pass(l, SERVICE_RETRY_MS);
    assert_int_equal(l->replica.n_entries, 1);
    assert_entry(l, 0, PROPOSAL_LEVEL);
    apply(l, 1);
    pass(l, SERVICE_RETRY_MS);
    assert_entry(l, 1, PROPOSAL_COMMAND);
    apply(l, 1);
    expect(l->a, OK);
}

/* A follower encodes a write before it learns that the level has risen. */
static void test_upgrade_old_write_is_logged_at_the_served_level(void **state)
{
    struct node *l = open_below_level(state, 1);

    assert_int_equal(propose_old_write(l), 0);
    assert_entry(l, 0, PROPOSAL_LEVEL);
    assert_entry(l, 1, PROPOSAL_COMMAND);
}

/* Its log may have the level, although a member is down now. */
static void test_upgrade_new_leader_applies_before_it_refuses(void **state)
{
    struct node *l = open_leader(state);
    struct core *s = service_core(l->service);

    report(l, LEVEL_NEXT, 0, 0);
    assert_int_equal(upgrade_admit(s, LEVEL_NEXT), ERR_BUSY);
    apply_barrier(l, TERM);
    assert_int_equal(upgrade_admit(s, LEVEL_NEXT), ERR_VERSION);
}

static void test_upgrade_lost_entry_is_proposed_again(void **state)
{
    struct node *l = open_below_level(state, 1);

    apply_barrier(l, TERM);
    elect(l, 2);
    elect(l, 1);
    apply_barrier(l, TERM + 2);
    assert_int_equal(l->replica.n_entries, 2);
    assert_entry(l, 1, PROPOSAL_LEVEL);
}

static void test_upgrade_full_disk_delays_the_level(void **state)
{
    struct node *l = open_below_level(state, 1);

    l->replica.n_accepted_max = 0;
    l->replica.propose_rv = ERR_NOSPACE;
    apply_barrier(l, TERM);
    run(l->a, "SET k v", "-" LEADER_ERROR_NOSPACE "\r\n");
    l->replica.n_accepted_max = 1;
    report(l, LEVEL_MAX, LEVEL_MAX, LEVEL_MAX);
    assert_entry(l, 0, PROPOSAL_LEVEL);
}

static void test_upgrade_waiting_node_proposes_nothing(void **state)
{
    struct node *l = open_below_level(state, 1);

    service_refuse_clients(l->service, "restored");
    apply_barrier(l, TERM);
    report(l, LEVEL_MAX, LEVEL_MAX, LEVEL_MAX);
    assert_int_equal(l->replica.n_entries, 0);
}

static void test_upgrade_level_of_a_snapshot_stays(void **state)
{
    struct node *l = open_below_level(state, 1);

    assert_int_equal(level_raise(l->replica.machine->store, LEVEL_MAX), 0);
    l->events.snapshot_installed(l->events.ctx, 9, TERM);
    run(l->a, "SET k v", OK);
    assert_entry(l, 0, PROPOSAL_COMMAND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_upgrade_level_rises_when_its_entry_is_applied),
        TEST(test_upgrade_absent_or_capped_member_allows_the_served_level),
        TEST(test_upgrade_member_without_the_level_is_named),
        TEST(test_upgrade_old_release_is_named_before_others),
        TEST(test_upgrade_follower_returns_the_leaders_reason),
        TEST(test_upgrade_refusal_of_an_old_leader_is_explained),
        TEST(test_upgrade_first_write_waits_for_the_level),
        TEST(test_upgrade_old_write_is_logged_at_the_served_level),
        TEST(test_upgrade_new_leader_applies_before_it_refuses),
        TEST(test_upgrade_lost_entry_is_proposed_again),
        TEST(test_upgrade_full_disk_delays_the_level),
        TEST(test_upgrade_waiting_node_proposes_nothing),
        TEST(test_upgrade_level_of_a_snapshot_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
