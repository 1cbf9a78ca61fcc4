/* When the feature level rises, and what becomes of writes that need it. */
#include "tests/unit/node/service/service_fixture.h"

#define HELD "-ERR the write needs a feature level above 3, but node 3 "
#define OLD HELD "runs an older release; upgrade it" LIMIT_SUFFIX_LEVEL "\r\n"

enum { TERM = 5 }; /* of the fixture */

/* Nodes 1 and 2 allow every level, and node 3 announces these. */
static void report(struct node *n, unsigned supported, unsigned allowed)
{
    struct upgrade_limit limit = {.level = LEVEL_MAX};

    upgrade_limit_add(&limit, 1, LEVEL_MAX, LEVEL_MAX);
    upgrade_limit_add(&limit, 3, supported, allowed);
    upgrade_limit_add(&limit, 2, LEVEL_MAX, LEVEL_MAX);
    service_set_level_limit(n->service, &limit);
}

static struct node *open_settled_leader(void **state)
{
    struct node *n = open_leader(state);

    apply_barrier(n, TERM);
    return n;
}

static void assert_entry(const struct node *n, unsigned i, uint8_t kind,
                         uint8_t version)
{
    struct proposal p;

    decode_entry(n, i, &p);
    assert_int_equal(p.kind, kind);
    assert_int_equal(p.version, version);
    proposal_clear(&p);
}

/* The reply to the write of add_write; "": none yet. */
static char reply[256];

static void write_done(struct request *r)
{
    snprintf(reply, sizeof reply, "%.*s", (int)buffer_size(&r->reply),
             (const char *)buffer_data(&r->reply));
}

/* Send a write that needs LEVEL_4 on its way. */
static void add_write(struct node *n)
{
    static const struct handler handler = {.answered = write_done};
    struct bytes argv[] = {bytes_of("SET"), bytes_of("k"), bytes_of("v")};
    struct proposal p = {.kind = PROPOSAL_COMMAND,
                         .level = LEVEL_4,
                         .code = COMMAND_CODE_SET,
                         .argc = 3,
                         .argv = argv};
    struct core *s = service_core(n->service);
    struct request *r;

    reply[0] = '\0';
    assert_int_equal(forward_add_own(s, &p, &handler, NULL, &r), 0);
    s->advance(s);
}

static void test_upgrade_level_rises_when_its_entry_is_applied(void **state)
{
    struct node *l = open_settled_leader(state), *f = open_follower(state);

    report(l, LEVEL_MAX, LEVEL_MAX);
    report(l, LEVEL_MAX, LEVEL_MAX);
    report(f, LEVEL_MAX, LEVEL_MAX);
    assert_int_equal(l->replica.n_entries, 1);
    assert_int_equal(service_level(l->service), LEVEL_MIN);
    apply(l, 1);
    apply_of(f, l, 0);
    assert_int_equal(service_level(l->service), LEVEL_MAX);
    assert_int_equal(service_level(f->service), LEVEL_MAX);
    assert_int_equal(level_get(f->replica.machine->store), LEVEL_MAX);
    assert_int_equal(l->replica.n_frames + f->replica.n_frames, 0);
}

static void test_upgrade_member_without_the_level_is_named(void **state)
{
    static const struct {
        unsigned supported, allowed;
        const char *error;
    } cases[] = {
        {LEVEL_MIN, LEVEL_MIN, OLD},
        {0, 0,
         HELD "is not connected; start or remove it" LIMIT_SUFFIX_LEVEL "\r\n"},
        {LEVEL_MAX, LEVEL_MIN,
         HELD "is capped; raise its --feature-level-max" LIMIT_SUFFIX_LEVEL
              "\r\n"}};
    struct node *l = open_settled_leader(state);

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        report(l, cases[i].supported, cases[i].allowed);
        add_write(l);
        assert_string_equal(reply, cases[i].error);
    }
    assert_int_equal(l->replica.n_entries, 0);
    run(l->a, "HSET h f v", ":1\r\n");
    assert_entry(l, 0, PROPOSAL_COMMAND, version_of_level(LEVEL_3)->number);
}

static void test_upgrade_old_release_is_named_before_others(void **state)
{
    struct upgrade_limit limit = {.level = LEVEL_MAX};

    (void)state;
    upgrade_limit_add(&limit, 1, 0, 0);
    upgrade_limit_add(&limit, 2, LEVEL_MIN, LEVEL_MIN);
    upgrade_limit_add(&limit, 3, LEVEL_MAX, LEVEL_MIN);
    upgrade_limit_add(&limit, 4, LEVEL_MAX + 1, LEVEL_MAX + 1);
    assert_int_equal(limit.level, LEVEL_MIN);
    assert_int_equal(limit.node, 2);
}

static void test_upgrade_follower_returns_the_leaders_reason(void **state)
{
    struct node *l = open_settled_leader(state), *f = open_follower(state);

    report(l, LEVEL_MIN, LEVEL_MIN);
    report(f, 0, 0);
    add_write(f);
    deliver(f, 0, l);
    deliver(l, 0, f);
    assert_string_equal(reply, OLD);
    assert_int_equal(l->replica.n_entries, 0);
}

static void test_upgrade_refusal_of_an_old_leader_is_explained(void **state)
{
    struct node *f = open_follower(state);

    report(f, LEVEL_MIN, LEVEL_MIN);
    add_write(f);
    answer(f, frame_id(f, 0), TERM, ERR_INVALID, "");
    assert_string_equal(reply, OLD);
}

static void test_upgrade_first_write_follows_the_level(void **state)
{
    struct node *l = open_leader(state);

    report(l, LEVEL_MAX, LEVEL_MAX);
    assert_int_equal(l->replica.n_entries, 0);
    run(l->a, "SET k v", OK);
    assert_entry(l, 0, PROPOSAL_LEVEL, version_of_level(LEVEL_MAX)->number);
    assert_entry(l, 1, PROPOSAL_COMMAND, version_of_level(LEVEL_MAX)->number);
}

static void test_upgrade_writes_have_the_version_of_each_level(void **state)
{
    struct node *l = open_settled_leader(state);
    unsigned n = 0;

    for (unsigned level = LEVEL_4; level <= LEVEL_MAX; level++) {
        uint8_t version = version_of_level(level)->number;

        report(l, LEVEL_MAX, level);
        run(l->a, "SET before applied", OK);
        run(l->a, "SET after applied", OK);
        assert_int_equal(service_level(l->service), level);
        assert_entry(l, n++, PROPOSAL_LEVEL, version);
        assert_entry(l, n++, PROPOSAL_COMMAND, version);
        assert_entry(l, n++, PROPOSAL_COMMAND, version);
    }
}

static void test_upgrade_write_waits_for_a_proposed_level(void **state)
{
    struct node *l = open_settled_leader(state);

    report(l, LEVEL_MAX, LEVEL_MAX);
    report(l, 0, 0);
    add_write(l);
    assert_int_equal(l->replica.n_entries, 1);
    apply(l, 1);
    pass(l, SERVICE_RETRY_MS);
    assert_entry(l, 1, PROPOSAL_COMMAND, version_of_level(LEVEL_MAX)->number);
    apply(l, 1);
    assert_string_equal(reply, OK);
}

/* Its log may have the level, although a member is down now. */
static void test_upgrade_new_leader_applies_before_it_refuses(void **state)
{
    struct node *l = open_leader(state);

    report(l, LEVEL_MIN, LEVEL_MIN);
    add_write(l);
    assert_string_equal(reply, "");
    apply_barrier(l, TERM);
    pass(l, SERVICE_RETRY_MS);
    assert_string_equal(reply, OLD);
}

static void test_upgrade_lost_entry_is_proposed_again(void **state)
{
    struct node *l = open_settled_leader(state);

    report(l, LEVEL_MAX, LEVEL_MAX);
    elect(l, 2);
    elect(l, 1);
    apply_barrier(l, TERM + 2);
    assert_int_equal(l->replica.n_entries, 2);
    assert_entry(l, 1, PROPOSAL_LEVEL, version_of_level(LEVEL_MAX)->number);
}

static void test_upgrade_full_disk_delays_the_level(void **state)
{
    struct node *l = open_settled_leader(state);

    l->replica.n_accepted_max = 0;
    l->replica.propose_rv = ERR_NOSPACE;
    report(l, LEVEL_MAX, LEVEL_MAX);
    add_write(l);
    assert_string_equal(reply, "-" LEADER_ERROR_NOSPACE "\r\n");
    l->replica.n_accepted_max = 1;
    report(l, LEVEL_MAX, LEVEL_MAX);
    assert_entry(l, 0, PROPOSAL_LEVEL, version_of_level(LEVEL_MAX)->number);
}

static void test_upgrade_waiting_node_proposes_nothing(void **state)
{
    struct node *l = open_settled_leader(state);

    service_refuse_clients(l->service, "restored");
    report(l, LEVEL_MAX, LEVEL_MAX);
    assert_int_equal(l->replica.n_entries, 0);
}

static void test_upgrade_level_of_a_snapshot_stays(void **state)
{
    struct node *l = open_settled_leader(state);

    assert_int_equal(level_raise(l->replica.machine->store, LEVEL_4), 0);
    l->events.snapshot_installed(l->events.ctx, 9, TERM);
    report(l, LEVEL_MIN, LEVEL_MIN);
    add_write(l);
    settle(l);
    assert_string_equal(reply, OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_upgrade_level_rises_when_its_entry_is_applied),
        TEST(test_upgrade_member_without_the_level_is_named),
        TEST(test_upgrade_old_release_is_named_before_others),
        TEST(test_upgrade_follower_returns_the_leaders_reason),
        TEST(test_upgrade_refusal_of_an_old_leader_is_explained),
        TEST(test_upgrade_first_write_follows_the_level),
        TEST(test_upgrade_writes_have_the_version_of_each_level),
        TEST(test_upgrade_write_waits_for_a_proposed_level),
        TEST(test_upgrade_new_leader_applies_before_it_refuses),
        TEST(test_upgrade_lost_entry_is_proposed_again),
        TEST(test_upgrade_full_disk_delays_the_level),
        TEST(test_upgrade_waiting_node_proposes_nothing),
        TEST(test_upgrade_level_of_a_snapshot_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
