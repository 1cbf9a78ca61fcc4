/* Which empty node gets a seat. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/daemon/private.h"
#include "tests/lib/harness.h"

static struct harness s;
static struct daemon d;

static void update(void)
{
    struct replica_status status;

    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), raftlog_last_index(s.r->log));
    harness_settle(&s);
    harness_clear_sent(&s);
    status = harness_status(&s);
    daemon_waiting_bind(&d, &status);
    harness_settle(&s);
}

static void add_seat(void)
{
    struct err_info info;

    assert_int_equal(replica_member_add(s.r, member_seat(4), "a:1", &info), 0);
    update();
}

static void answer_at_seat(uint64_t id)
{
    const struct handshake_node node = {.id = id};
    const struct transport_refused refused = {HANDSHAKE_EMPTY, "", &node,
                                              member_seat(4), "a:1"};

    daemon_waiting_refused(&d, &refused);
    update();
}

static void test_waiting_answer_at_an_earlier_seat_is_ignored(void **state)
{
    const uint64_t first = member_id_new(4, 1), second = member_id_new(4, 2);
    struct err_info info;

    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    d.replica = s.r;
    update();
    add_seat();
    answer_at_seat(first);
    update();
    assert_int_equal(harness_status(&s).servers[3].id, first);
    assert_int_equal(replica_member_remove(s.r, first, &info), 0);
    update();
    add_seat();
    assert_int_equal(harness_status(&s).servers[3].id, member_seat(4));
    answer_at_seat(second);
    assert_int_equal(harness_status(&s).servers[3].id, second);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_waiting_answer_at_an_earlier_seat_is_ignored),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
