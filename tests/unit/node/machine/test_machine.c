/* The states of the machine: what is visible while work has paused, and how
 * paused work ends. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/machine/machine.h"
#include "util/block.h"
#include "util/err.h"

enum { N_ENTRIES = 400, STEPS_MAX = 100000, WORDS_MAX = 16 };

/* Its machine pauses at every opportunity. */
static struct {
    struct machine *m;
    struct proposal proposal;
    void *payload;
    unsigned n_pauses, n_done;
    int error;
} f;

static uint64_t no_time(void *ctx)
{
    (void)ctx;
    return 0;
}

static void paused(void *ctx)
{
    (void)ctx;
    f.n_pauses++;
}

static int setup(void **state)
{
    struct store *store;

    (void)state;
    memset(&f, 0, sizeof f);
    assert_int_equal(
        machine_new(&(struct machine_host){NULL, no_time, paused, 0}, &f.m), 0);
    assert_int_equal(store_new(&store), 0);
    machine_loaded(f.m, store, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    machine_free(f.m);
    return 0;
}

static void task_done(void *ctx, int error)
{
    (void)ctx;
    f.error = error;
    f.n_done++;
}

static void applied(void *ctx, const struct machine_outcome *outcome)
{
    task_done(ctx, outcome->error);
    proposal_clear(&f.proposal);
    block_unref(f.payload);
}

static void begin(const char *line)
{
    struct bytes argv[WORDS_MAX];
    struct proposal p = {.kind = PROPOSAL_COMMAND, .argv = argv};
    uint32_t size;

    while (*line != '\0') {
        size_t n = strcspn(line, " ");
        argv[p.argc++] = (struct bytes){(const uint8_t *)line, n};
        line += n + (line[n] == ' ');
    }
    p.code = command_find(argv[0])->code;
    f.payload = proposal_encode(&p, &size);
    assert_int_equal(proposal_decode(f.payload, size, &f.proposal), 0);
    machine_apply(f.m, &f.proposal, NULL, applied, NULL);
}

static void finish(void)
{
    for (int i = 0; i < STEPS_MAX && !machine_is_committed(f.m); i++) {
        machine_continue(f.m);
    }
    assert_true(machine_is_committed(f.m));
    assert_int_equal(f.error, 0);
}

static void apply(const char *line)
{
    begin(line);
    finish();
}

static struct store_stats stats(void)
{
    struct store_stats out;

    machine_get_stats(f.m, &out);
    return out;
}

static void assert_stats_are(const struct store_stats *was)
{
    struct store_stats now = stats();
    struct store_size size;

    machine_get_size(f.m, &size);
    assert_true(checksum128_equal(now.hash, was->hash));
    assert_int_equal(now.n_keys, was->n_keys);
    assert_int_equal(now.maps[0].n_keys, was->maps[0].n_keys);
    assert_int_equal(size.counts.data_bytes, was->size.counts.data_bytes);
}

static void fill_streams(void)
{
    apply("XGROUP CREATE a g 0 MKSTREAM");
    apply("XGROUP CREATE b g 0 MKSTREAM");
    for (int i = 0; i < N_ENTRIES; i++) {
        apply("XADD a * f v");
    }
}

static void write_and_pause(void *ctx)
{
    (void)ctx;
    assert_int_equal(store_set(machine_store(f.m), 0, bytes_of("dirty"),
                               bytes_of("v"), STORE_STRING, 0),
                     0);
    (void)machine_pause(f.m);
}

static void test_machine_stats_in_a_trial_are_committed(void **state)
{
    struct store_stats before;

    (void)state;
    apply("SET k v");
    before = stats();
    machine_try(f.m, &(struct machine_task){NULL, write_and_pause, task_done});
    assert_int_equal(machine_state(f.m), MACHINE_TRIAL);
    assert_stats_are(&before);
    finish();
    assert_stats_are(&before);
    assert_null(store_get(machine_store(f.m), 0, bytes_of("dirty")));
}

static void test_machine_stats_in_an_entry_are_committed(void **state)
{
    struct store_stats before;

    (void)state;
    fill_streams();
    before = stats();
    f.n_pauses = 0;
    begin("XREADGROUP GROUP g w STREAMS a >");
    for (int i = 0; i < STEPS_MAX && !machine_is_committed(f.m); i++) {
        assert_int_equal(machine_state(f.m), MACHINE_APPLYING);
        assert_stats_are(&before);
        machine_continue(f.m);
    }
    assert_true(f.n_pauses > 1);
    assert_false(checksum128_equal(stats().hash, before.hash));
}

static void test_machine_stats_while_loading_are_committed(void **state)
{
    struct store_stats before;
    struct store *store;

    (void)state;
    apply("SET k v");
    apply("ACL SETUSER u on");
    before = stats();
    assert_int_equal(machine_unload(f.m, &store), 0);
    store_clear_all(store);
    assert_stats_are(&before);
    assert_non_null(machine_find_user(f.m, bytes_of("u")));
    machine_loaded(f.m, store, 7);
    assert_int_equal(stats().n_keys, 0);
    assert_int_equal(machine_clock(f.m), 7);
}

/* This command makes two passes, and pauses in both. */
static void test_machine_entry_is_abandoned_at_any_pause(void **state)
{
    struct store *store;
    bool is_complete = false;

    (void)state;
    fill_streams();
    for (unsigned n = 0; n < STEPS_MAX && !is_complete; n++) {
        apply("XGROUP SETID a g 0");
        f.n_done = 0;
        begin("XREADGROUP GROUP g w STREAMS a b > >");
        for (unsigned i = 0; i < n && f.n_done == 0; i++) {
            machine_continue(f.m);
        }
        is_complete = f.n_done > 0;
        assert_true(!is_complete || n > 2);
        assert_int_equal(machine_unload(f.m, &store), 0);
        assert_int_equal(f.n_done, 1);
        assert_int_equal(f.error, is_complete ? 0 : ERR_STOPPED);
        machine_loaded(f.m, store, 0);
    }
    assert_true(is_complete);
    begin("XREADGROUP GROUP g w STREAMS a b 0 0");
    assert_int_equal(machine_state(f.m), MACHINE_APPLYING); /* for teardown */
}

static void test_machine_trial_is_undone_before_a_snapshot(void **state)
{
    struct store *store;

    (void)state;
    machine_try(f.m, &(struct machine_task){NULL, write_and_pause, task_done});
    assert_int_equal(machine_unload(f.m, &store), 0);
    assert_int_equal(f.n_done, 1);
    assert_int_equal(store_count(store), 0);
    store_free(store);
}

static void use_store(void)
{
    (void)machine_store(f.m);
}

static void apply_set(void)
{
    begin("SET k v");
}

static void assert_aborts(void (*misuse)(void))
{
    int status;
    pid_t child = fork();

    if (child == 0) {
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        (void)signal(SIGABRT, SIG_DFL);
        (void)close(STDERR_FILENO);
        misuse();
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}

static void test_machine_access_in_a_trial_fails(void **state)
{
    (void)state;
    machine_try(f.m, &(struct machine_task){NULL, write_and_pause, task_done});
    assert_aborts(use_store);
    assert_aborts(apply_set);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_machine_stats_in_a_trial_are_committed),
        TEST(test_machine_stats_in_an_entry_are_committed),
        TEST(test_machine_stats_while_loading_are_committed),
        TEST(test_machine_entry_is_abandoned_at_any_pause),
        TEST(test_machine_trial_is_undone_before_a_snapshot),
        TEST(test_machine_access_in_a_trial_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
