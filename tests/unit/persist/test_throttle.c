/* The pace: limits of the automatic compaction, and delays of appends. */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/persist/wal_fixture.h"

#include <unistd.h>

#include "persist/compact.h"

static int no_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    *keys = NULL;
    *count = 0;
    return 0;
}

static void set_large(struct fixture *x, unsigned n)
{
    char value[1001];
    memset(value, 'v', 1000);
    value[1000] = '\0';
    for (unsigned i = 0; i < n; i++) {
        char key[32];
        snprintf(key, sizeof key, "key-%u", i % 50);
        fixture_set(x, key, value);
    }
}

/* At a thousand bytes a second the compaction would take an hour. */
static void test_throttle_is_ignored_during_a_replay(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w;
    fixture_open(x, 0);
    assert_int_equal(wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATE, 1000), 0);
    set_large(x, 4 * WAL_COMPACT_THRESHOLD);
    assert_int_equal(wal_start_compaction(&x->wal, NULL, no_keys), 0);
    w = x->wal.wal_private;
    for (unsigned i = 0; pthread_mutex_trylock(&w->compaction.lock) == 0; i++) {
        pthread_mutex_unlock(&w->compaction.lock);
        assert_true(i < 20000);
        usleep(1000);
    }
    alarm(60);
    fixture_recover(x);
    alarm(0);
    assert_string_equal(fixture_get(x, "key-49"), fixture_get(x, "key-0"));
}

/* ---- limits ---------------------------------------------------------------*/

static uint64_t now; /* advances by 10 ms at each reading */

static uint64_t read_now(void)
{
    now += 10 * UINT64_C(1000000);
    return now;
}

static uint64_t cpu_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static struct wal_private *open_with_clock(struct fixture *x)
{
    struct wal_environment environment = {false, read_now, NULL};
    struct err_info info;
    assert_int_equal(wal_private_open(&x->wal, x->path, false, &environment,
                                      &x->wal.wal_private, &info),
                     0);
    x->wal.compact_running = 1;
    return wal_inside(&x->wal);
}

static void test_throttle_rate_limits_bytes(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w = open_with_clock(x);
    struct throttle throttle;
    uint64_t start;
    w->options[WAL_OPTION_COMPACT_RATE] = 1024 * 1024;
    throttle_start(&throttle, w, true);
    start = now;
    for (unsigned i = 1; i <= 4; i++) {
        assert_int_equal(throttle_spend(&throttle, 512 * 1024), 0);
        assert_true(now - start >= i * UINT64_C(500000000));
    }
    throttle_start(&throttle, w, false); /* manual: no limit */
    start = now;
    assert_int_equal(throttle_spend(&throttle, 512 * 1024), 0);
    assert_true(now == start);
}

static void test_throttle_limits_processor_time(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w = open_with_clock(x);
    struct throttle throttle;
    uint64_t begun;
    uint64_t start;
    uint64_t spent;
    w->options[WAL_OPTION_COMPACT_RATE] = UINT64_MAX;
    throttle_start(&throttle, w, true);
    start = now;
    begun = cpu_ns();
    while (cpu_ns() - begun < 10 * 1000000) { /* 10 ms of work */
    }
    spent = cpu_ns() - begun;
    assert_int_equal(throttle_spend(&throttle, 1024 * 1024), 0);
    assert_true(now - start >= spent / 25 * 100 - 1000);
}

/* Return the time on the test's clock that 8 MiB take, with 1 MB of log. The
 * limit of the log is changed as if it were the library's default. */
static uint64_t spend_ms(struct fixture *x, uint64_t log_limit)
{
    struct wal_private *w = x->wal.wal_private;
    struct throttle throttle;
    uint64_t start = now;
    w->options[WAL_OPTION_COMPACT_LOG_BYTES] = log_limit;
    throttle_start(&throttle, w, true);
    assert_int_equal(throttle_spend(&throttle, 8 << 20), 0);
    return (now - start) / 1000000;
}

static void open_with_log(struct fixture *x)
{
    fixture_open(x, 0);
    set_large(x, 1000);
    wal_destroy(&x->wal);
    (void)open_with_clock(x);
}

static void test_throttle_gives_way_to_a_long_log(void **state)
{
    struct fixture *x = *state;
    open_with_log(x);
    assert_true(spend_ms(x, 2000000) >= 250);
    assert_true(spend_ms(x, 0) >= 250);
    assert_true(spend_ms(x, 500000) < 100);
}

static void test_throttle_rate_of_the_program_stays(void **state)
{
    struct fixture *x = *state;
    open_with_log(x);
    assert_int_equal(wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATE, 32 << 20),
                     0);
    assert_true(spend_ms(x, 500000) >= 250);
    assert_int_equal(
        wal_set_option(&x->wal, WAL_OPTION_COMPACT_LOG_BYTES, 500000), 0);
    assert_true(spend_ms(x, 500000) >= 250);
}

static void test_throttle_statistics_follow_each_step(void **state)
{
    struct fixture *x = *state;
    struct throttle throttle;
    struct err_info info;
    persist_stats_t stats;
    fixture_open(x, 0);
    set_large(x, 1000);
    assert_int_equal(wal_force_sync(&x->wal), 0);
    compact_enter(x->wal.wal_private);
    throttle_start(&throttle, x->wal.wal_private, false);
    assert_int_equal(compact_range(x->wal.wal_private, 900, &throttle, &info),
                     0);
    assert_int_equal(wal_get_stats(&x->wal, &stats), 0);
    compact_leave(x->wal.wal_private);
    assert_int_equal(stats.compact_seq, 900);
    assert_true(stats.total_log_size >= 100 * 1000);
    assert_true(stats.compressed_log_size > 0);
}

/* ---- appends --------------------------------------------------------------*/

enum { KIB = 1024 };

/* Open with a limit of 256 KiB for the log, and a thread that cannot compact,
 * as during a long merge. */
static struct wal_private *open_behind(struct fixture *x)
{
    struct wal_private *w;
    fixture_open(x, 0);
    w = x->wal.wal_private;
    w->compaction.limits.burst_bytes = 256 * KIB;
    (void)wal_set_option(&x->wal, WAL_OPTION_COMPACT_THRESHOLD, 1000000);
    assert_int_equal(wal_start_compaction(&x->wal, NULL, no_keys), 0);
    pthread_mutex_lock(&w->compaction.lock);
    pthread_mutex_lock(&w->lock);
    w->compaction.is_idle = false; /* a pass may have found nothing due */
    pthread_mutex_unlock(&w->lock);
    return w;
}

/* Append n KB. Returns the delay of a byte after that. */
static double byte_ns_after(struct fixture *x, unsigned n)
{
    set_large(x, n);
    assert_int_equal(wal_force_sync(&x->wal), 0);
    set_large(x, 70); /* until the log is measured again */
    return x->wal.wal_private->pace.byte_ns;
}

/* The appends return although the compaction never ends. */
static void test_pace_delay_grows_with_the_log(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w = open_behind(x);
    double burst = byte_ns_after(x, 100), first = byte_ns_after(x, 300);
    double second = byte_ns_after(x, 300);
    uint64_t before = wal_now_ns(w), took_ns;
    set_large(x, 200);
    took_ns = wal_now_ns(w) - before;
    pthread_mutex_unlock(&w->compaction.lock);
    assert_true(burst == 0 && first > 0 && second > 2 * first);
    assert_true((double)took_ns >= 150000 * second); /* load only adds time */
}

static void test_pace_without_a_free_compaction_delays_nothing(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w = open_behind(x);
    double delayed = byte_ns_after(x, 500), with_rate, stopped;
    (void)wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATE, 1000);
    with_rate = byte_ns_after(x, 0);
    (void)wal_set_option(&x->wal, WAL_OPTION_COMPACT_RATE, 0);
    x->wal.compact_running = 0;
    stopped = byte_ns_after(x, 0);
    pthread_mutex_unlock(&w->compaction.lock);
    assert_true(delayed > 0 && with_rate == 0 && stopped == 0);
    compact_enter(w); /* as a replay, whose callback may append */
    x->wal.compact_running = 1;
    delayed = byte_ns_after(x, 0);
    compact_leave(w);
    assert_true(delayed == 0);
}

/* A process that never closes gives the thread time in its first append. */
static void test_pace_first_append_waits_for_a_long_log(void **state)
{
    struct fixture *x = *state;
    struct wal_private *w;
    uint64_t before, took_ns;
    fixture_open(x, 0);
    set_large(x, 1000);
    wal_destroy(&x->wal);
    w = open_behind(x);
    before = wal_now_ns(w);
    fixture_set(x, "a", "b");
    took_ns = wal_now_ns(w) - before;
    pthread_mutex_unlock(&w->compaction.lock);
    assert_true(took_ns >= 500000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_throttle_is_ignored_during_a_replay),
        fixture_test(test_throttle_rate_limits_bytes),
        fixture_test(test_throttle_limits_processor_time),
        fixture_test(test_throttle_gives_way_to_a_long_log),
        fixture_test(test_throttle_rate_of_the_program_stays),
        fixture_test(test_throttle_statistics_follow_each_step),
        fixture_test(test_pace_delay_grows_with_the_log),
        fixture_test(test_pace_without_a_free_compaction_delays_nothing),
        fixture_test(test_pace_first_append_waits_for_a_long_log),
    };
    return cmocka_run_group_tests_name("throttle", tests, NULL, NULL);
}
