/* Client-side caching: the invalidations that the gateway sends. */
#include "tests/unit/gateway/logic/link_fixture.h"

#define STALE(key) ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n" key "\r\n"

static void put_replies(struct caller *c, unsigned n)
{
    for (; n > 0; n--) {
        put_to(c, LINK_REPLY, "+OK\r\n");
    }
    buffer_clear(caller_output(c));
}

static void test_gateway_failover_names_the_cached_keys(void **state)
{
    struct caller *c = open_client(
        "HELLO 3\nCLIENT TRACKING ON OPTIN\nCLIENT CACHING YES\nMULTI\n"
        "PTTL k\nGET k\nEXEC\nGET x\nCLIENT CACHING YES\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_replies(c, 9);
    put_status(1, LEADS, 2);
    expect(c, STALE("k"));
    assert_int_equal(take_requests("CLIENT"), 2);
    put_replies(c, 1);
    put_to(c, LINK_REPLY, "-ERR CLIENT TRACKING is not supported\r\n");
    assert_true(caller_is_finished(c));
}

#define ALL_STALE ">2\r\n$10\r\ninvalidate\r\n_\r\n"

/* A client with these settings sends a write, whose reply node 1 recovers with
 * these flags. */
static struct caller *recover_tracked(const char *settings, unsigned n_settings,
                                      const char *requests, const char *reply,
                                      uint8_t flags)
{
    struct caller *c = open_client(settings);

    put_status(0, LEADS, 1);
    put_replies(c, n_settings);
    caller_input(c, bytes_of(requests));
    gateway_check_flush(gateway);
    put_changed("+OK\r\n");
    put_status(1, LEADS, 2);
    put(active(),
        (struct link_head){.kind = LINK_STORED, .flags = flags, .number = 1},
        bytes_of(reply));
    put_changed("+OK\r\n");
    return c;
}

static void test_gateway_recovered_script_names_its_keys(void **state)
{
    (void)state;
    expect(recover_tracked("HELLO 3\nCLIENT TRACKING ON\n", 2, "EVAL t 1 k\n",
                           ":1\r\n", 0),
           ":1\r\n" STALE("k"));
}

static void test_gateway_undeclared_keys_invalidate_all(void **state)
{
    (void)state;
    expect(recover_tracked("HELLO 3\nCLIENT TRACKING ON\n", 2,
                           "ONCE t EVAL s 1 k\n", ":1\r\n", LINK_UNDECLARED),
           ":1\r\n" ALL_STALE STALE("k"));
}

static void test_gateway_recovered_uncached_script_keeps_the_cache(void **state)
{
    (void)state;
    expect(recover_tracked("HELLO 3\nCLIENT TRACKING ON OPTIN\n", 2,
                           "EVAL s 1 k\n", ":1\r\n", LINK_UNDECLARED),
           ":1\r\n");
}

static void test_gateway_recovered_exec_precedes_its_invalidations(void **state)
{
    (void)state;
    expect(recover_tracked("HELLO 3\nCLIENT TRACKING ON\n", 2,
                           "MULTI\nEVAL s 1 k\nINFO\nEXEC\n",
                           "*2\r\n:1\r\n+PONG\r\n", LINK_UNDECLARED),
           "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n-UNKNOWN the transaction "
           "was applied, but the reply of this command is lost\r\n" ALL_STALE
               STALE("k"));
}

static void test_gateway_oldest_cached_key_is_evicted(void **state)
{
    struct caller *c =
        open_client("HELLO 3\nCLIENT TRACKING ON\nMGET i j i k\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_replies(c, 2);
    gateway->options.memory_max = UINT64_C(8) * 2 * (TRACKED_KEY_BYTES + 1);
    put_to(c, LINK_REPLY, "+OK\r\n");
    expect(c, "+OK\r\n" STALE("j"));
}

/* ---- REDIRECT ---- */

#define REDIRECTED(keys)                                                       \
    "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n" keys

/* A subscriber with the id 7, and a source that has read k. */
static struct caller *open_source(struct caller **target)
{
    struct caller *source;

    put_status(0, LEADS, 1);
    *target = open_client("CLIENT ID\n");
    put_to(*target, LINK_REPLY, ":7\r\n");
    caller_input(*target, bytes_of("SUBSCRIBE c\n"));
    gateway_check_flush(gateway);
    put_changed("+OK\r\n");
    put_replies(*target, 1);
    source = open_client("CLIENT TRACKING ON REDIRECT 7\nGET k\n");
    put_replies(source, 2);
    assert_ptr_equal(source->redirect.to, *target);
    return source;
}

static void test_gateway_failover_names_cached_keys_to_the_target(void **state)
{
    struct caller *target, *source = open_source(&target);

    (void)state;
    put_status(1, LEADS, 2);
    expect(source, "");
    expect(target, REDIRECTED("*1\r\n$1\r\nk\r\n"));
}

static void test_gateway_unused_id_of_a_target_survives_failover(void **state)
{
    struct caller *target = open_client("CLIENT ID\n"), *source;

    (void)state;
    put_status(0, LEADS, 1);
    put_to(target, LINK_REPLY, ":7\r\n");
    put_status(1, LEADS, 2);
    assert_int_equal(take_requests("HELLO"), 1);
    put_to(target, LINK_REPLY, "*2\r\n$2\r\nid\r\n:9\r\n");
    source = open_client("CLIENT TRACKING ON REDIRECT 7\n");
    put_replies(source, 1);
    assert_ptr_equal(source->redirect.to, target);
    source = open_client("CLIENT TRACKING ON REDIRECT 9\n");
    put_replies(source, 1);
    assert_ptr_equal(source->redirect.to, target);
}

static void test_gateway_slow_target_gets_one_invalidation_of_all(void **state)
{
    static const char all[] = REDIRECTED("$-1\r\n");
    struct caller *target, *source = open_source(&target);
    const struct buffer *output = caller_output(target);
    size_t size;

    (void)state;
    do {
        size = buffer_size(output);
        assert_true(size < 2 * 1024 * 1024);
        put_to(source, LINK_MESSAGES, STALE("k") STALE("j"));
    } while (buffer_size(output) > size);
    assert_true(
        bytes_is(bytes_after(buffer_bytes(output), size - strlen(all)), all));
    buffer_clear(caller_output(target));
    put_to(source, LINK_MESSAGES, STALE("j"));
    expect(target, REDIRECTED("*1\r\n$1\r\nj\r\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_failover_names_the_cached_keys),
        TEST(test_gateway_recovered_script_names_its_keys),
        TEST(test_gateway_undeclared_keys_invalidate_all),
        TEST(test_gateway_recovered_uncached_script_keeps_the_cache),
        TEST(test_gateway_recovered_exec_precedes_its_invalidations),
        TEST(test_gateway_oldest_cached_key_is_evicted),
        TEST(test_gateway_failover_names_cached_keys_to_the_target),
        TEST(test_gateway_unused_id_of_a_target_survives_failover),
        TEST(test_gateway_slow_target_gets_one_invalidation_of_all),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
