/* The plan of a node's disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/snapshots/disk_plan.h"

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)

/* A node right after a base, with a short log. */
static struct disk_facts node(uint64_t volume, uint64_t base)
{
    return (struct disk_facts){.volume_bytes = volume,
                               .log = {.file_bytes = 512 * KIB,
                                       .used_bytes = 256 * KIB,
                                       .segment_bytes = 256 * KIB,
                                       .segment_bytes_min = 256 * KIB,
                                       .segment_bytes_max = 64 * MIB,
                                       .n_segments = 1},
                               .chain_bytes = base,
                               .data = {.base_bytes = base,
                                        .likely_base_bytes = base,
                                        .allows_delta = true}};
}

/* Log overwrites of this size. */
static void overwrite(struct disk_facts *f, uint64_t bytes)
{
    f->log.file_bytes += bytes;
    f->log.used_bytes += bytes;
    f->log.n_segments++;
    f->data.added_bytes += bytes;
    f->has_new_entries = true;
}

static void expect(const struct disk_facts *f, enum disk_state state,
                   enum disk_job job)
{
    assert_int_equal(disk_plan_decide(f).state, state);
    assert_int_equal(disk_plan_decide(f).job, job);
}

static void test_plan_leaves_space_for_the_next_base(void **state)
{
    (void)state;
    for (uint64_t volume = 10 * MIB; volume < 1000000 * MIB; volume *= 3) {
        for (uint64_t percent = 1; percent < 90; percent++) {
            uint64_t base = volume / 100 * percent;
            struct disk_facts f = node(volume, base);
            struct disk_plan p = disk_plan_decide(&f);
            assert_true(percent > 33 || (p.state == DISK_SPARE &&
                                         p.spare_bytes >= p.growth_bytes / 2));
            assert_true(percent <= 40 || p.state == DISK_FULL);
            assert_true(p.growth_bytes == 0 ||
                        2 * (base + p.growth_bytes) + MIB < volume);
            assert_true(p.log.bytes == 0 || 2 * base + p.log.bytes <= volume);
        }
    }
}

static void test_plan_gives_up_writes_last(void **state)
{
    struct disk_facts f = node(1000 * MIB, 20 * MIB);
    (void)state;
    overwrite(&f, 30 * MIB);
    f.has_retained_log = true;
    expect(&f, DISK_SPARE, DISK_JOB_NONE);
    f.volume_bytes = 100 * MIB;
    expect(&f, DISK_TIGHT, DISK_JOB_RELEASE);
    f.volume_bytes = 72 * MIB;
    expect(&f, DISK_SHORT, DISK_JOB_RELEASE);
    f.has_retained_log = false;
    expect(&f, DISK_SHORT, DISK_JOB_BASE);
    f.volume_bytes = 60 * MIB;
    assert_int_equal(disk_plan_decide(&f).state, DISK_FULL);
    assert_false(disk_plan_decide(&f).is_freeing);
}

static void test_plan_two_chains_fit_on_a_volume(void **state)
{
    struct disk_facts f = node(100 * MIB, 24 * MIB);
    (void)state;
    overwrite(&f, 4 * MIB);
    assert_int_equal(disk_plan_decide(&f).snapshot, DISK_JOB_DELTA);
    f.chain_bytes += f.chain_delta_bytes = 12 * MIB;
    assert_int_equal(disk_plan_decide(&f).snapshot, DISK_JOB_BASE);
}

static void test_plan_fetch_displaces_log_and_deltas(void **state)
{
    struct disk_facts f = node(100 * MIB, 24 * MIB);
    (void)state;
    f.chain_bytes += f.chain_delta_bytes = 12 * MIB;
    f.log.file_bytes = f.log.used_bytes = 10 * MIB;
    f.has_retained_log = true;
    expect(&f, DISK_SPARE, DISK_JOB_NONE);
    f.fetch_bytes = 65 * MIB;
    expect(&f, DISK_SHORT, DISK_JOB_RELEASE);
    f.has_retained_log = false;
    expect(&f, DISK_SHORT, DISK_JOB_MERGE);
    f.chain_bytes = 24 * MIB;
    f.chain_delta_bytes = 0;
    assert_true(disk_plan_decide(&f).fetch_fits);
    f.fetch_bytes = 80 * MIB;
    expect(&f, DISK_FULL, DISK_JOB_NONE);
}

static void test_plan_rdb_displaces_the_log_if_it_then_fits(void **state)
{
    struct disk_facts f = node(100 * MIB, 10 * MIB);
    (void)state;
    f.log.file_bytes = f.log.used_bytes = 30 * MIB;
    f.has_retained_log = true;
    f.next_rdb_bytes = 70 * MIB;
    expect(&f, DISK_SHORT, DISK_JOB_RELEASE);
    f.next_rdb_bytes = 90 * MIB;
    expect(&f, DISK_SPARE, DISK_JOB_NONE);
}

static void test_plan_failed_job_is_not_chosen(void **state)
{
    struct disk_facts f = node(100 * MIB, 24 * MIB);
    (void)state;
    overwrite(&f, 50 * MIB);
    expect(&f, DISK_SHORT, DISK_JOB_BASE);
    f.barred = DISK_JOB_BASE;
    expect(&f, DISK_SHORT, DISK_JOB_DELTA);
    f.barred = DISK_JOB_DELTA;
    expect(&f, DISK_FULL, DISK_JOB_NONE);
}

static void test_plan_writes_wait_for_the_bases_of_other_nodes(void **state)
{
    struct disk_facts f = node(30 * MIB, 20 * MIB);
    (void)state;
    f.recent_volume_bytes = 70 * MIB;
    expect(&f, DISK_SHORT, DISK_JOB_NONE);
    assert_int_equal(disk_plan_decide(&f).spare_bytes, 0);
    f.recent_volume_bytes = 200 * MIB; /* a leader retains a long log */
    expect(&f, DISK_SHORT, DISK_JOB_NONE);
    f.recent_volume_bytes = 700 * MIB;
    expect(&f, DISK_FULL, DISK_JOB_NONE);
}

static void test_plan_outgrown_follower_keeps_space_to_return(void **state)
{
    struct disk_facts f = node(100 * MIB, 45 * MIB);
    (void)state;
    overwrite(&f, 15 * MIB);
    f.data.base_bytes = f.data.likely_base_bytes = 60 * MIB;
    assert_true(disk_plan_decide(&f).is_freeing);
    f.data.has_outgrown = true;
    assert_false(disk_plan_decide(&f).is_freeing);
}

static void test_plan_log_takes_deletions_if_no_snapshot_fits(void **state)
{
    struct disk_facts f = node(101 * MIB, MIB);
    struct disk_plan p;
    (void)state;
    f.data.base_bytes = f.data.likely_base_bytes = f.data.added_bytes =
        200 * MIB;
    p = disk_plan_decide(&f);
    assert_true(p.log.keeps_files);
    assert_int_equal(p.log.bytes, 100 * MIB - 101 * MIB / 3);
    assert_int_equal(p.growth_bytes + p.spare_bytes, 0);
    f.data.added_bytes = MIB; /* a delta frees the log instead */
    assert_false(disk_plan_decide(&f).log.keeps_files);
    assert_int_equal(disk_plan_decide(&f).log.bytes, 0);
}

static void test_plan_surplus_for_other_files_stops_no_write(void **state)
{
    (void)state;
    for (uint64_t base = MIB; base < 39 * MIB; base += MIB) {
        struct disk_facts f = node(100 * MIB, base);
        assert_true(disk_plan_decide(&f).surplus_bytes > 0);
        f.volume_bytes -= disk_plan_decide(&f).surplus_bytes;
        expect(&f, DISK_SPARE, DISK_JOB_NONE);
    }
}

/* A number of up to `bits` bits; small ones are as likely as large ones. */
static uint64_t draw(unsigned bits)
{
    static uint64_t seed = 1;
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (seed >> (64 - bits)) >> ((seed >> 20) % bits);
}

/* disk_plan_decide asserts them. */
static void test_plan_invariants_hold_for_any_facts(void **state)
{
    unsigned states = 0, jobs = 0;
    (void)state;
    for (unsigned i = 0; i < 200000; i++) {
        struct disk_facts f = node(draw(36), draw(30));
        overwrite(&f, draw(30));
        f.recent_volume_bytes = draw(36);
        f.chain_bytes += f.chain_delta_bytes = draw(30);
        f.data.base_bytes += draw(30);
        f.fetch_bytes = draw(1) * draw(30);
        f.rdb_bytes = draw(30);
        f.write_bytes = draw(26);
        f.barred = draw(1)   ? DISK_JOB_NONE
                   : draw(1) ? DISK_JOB_BASE
                             : DISK_JOB_DELTA;
        f.last_state = (enum disk_state)draw(2);
        bool *flags[] = {&f.log.is_full,       &f.data.allows_delta,
                         &f.data.prefers_base, &f.data.has_shrunk,
                         &f.data.has_outgrown, &f.has_retained_log,
                         &f.has_new_entries,   &f.has_stuck_follower,
                         &f.is_working,        &f.is_merging};
        for (size_t k = 0; k < sizeof flags / sizeof *flags; k++) {
            *flags[k] = draw(1);
        }
        states |= 1u << disk_plan_decide(&f).state;
        jobs |= 1u << disk_plan_decide(&f).job;
    }
    assert_int_equal(states, (2u << DISK_FULL) - 1);
    assert_int_equal(jobs, (2u << DISK_JOB_MERGE) - 1);
}

static void test_plan_writes_resume_after_a_sixteenth_is_deleted(void **state)
{
    struct disk_facts f = node(10 * MIB, 3 * MIB);
    uint64_t data;
    (void)state;
    f.data.base_bytes += DISK_BASE_MARGIN_BYTES;
    f.recent_volume_bytes = 12 * MIB;
    f.is_working = true;
    data = 3 * MIB + disk_plan_decide(&f).admit_bytes;
    assert_true(data > 3 * MIB);
    f = node(10 * MIB, data - data / 16);
    f.data.base_bytes += DISK_BASE_MARGIN_BYTES;
    f.last_state = DISK_FULL;
    expect(&f, DISK_SPARE, DISK_JOB_NONE);
}

static void test_plan_large_delta_needs_a_large_volume(void **state)
{
    struct disk_facts f = node(1000 * MIB, 10 * MIB);
    (void)state;
    overwrite(&f, 10 * MIB);
    assert_int_equal(disk_plan_decide(&f).snapshot, DISK_JOB_DELTA);
    f.volume_bytes = 100 * MIB;
    assert_int_equal(disk_plan_decide(&f).snapshot, DISK_JOB_BASE);
}

/* Too little has changed to gain space by a base. */
static void test_plan_delta_leaves_the_space_of_the_next_base(void **state)
{
    struct disk_facts f = node(232 * MIB, 100 * MIB);
    (void)state;
    overwrite(&f, 5 * MIB);
    assert_int_equal(disk_plan_decide(&f).snapshot, DISK_JOB_DELTA);
    f.volume_bytes = 220 * MIB;
    assert_int_equal(disk_plan_decide(&f).snapshot, DISK_JOB_BASE);
}

static void test_plan_delta_leaves_the_space_of_a_merge(void **state)
{
    struct disk_facts f = node(370 * MIB, 100 * MIB);
    (void)state;
    f.chain_bytes += f.chain_delta_bytes = 100 * MIB;
    f.is_merging = true;
    overwrite(&f, 20 * MIB);
    assert_int_equal(disk_plan_decide(&f).snapshot, DISK_JOB_DELTA);
    f.volume_bytes = 345 * MIB;
    assert_int_not_equal(disk_plan_decide(&f).state, DISK_SHORT);
    assert_int_equal(disk_plan_decide(&f).snapshot, DISK_JOB_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_plan_delta_leaves_the_space_of_the_next_base),
        cmocka_unit_test(test_plan_delta_leaves_the_space_of_a_merge),
        cmocka_unit_test(test_plan_large_delta_needs_a_large_volume),
        cmocka_unit_test(test_plan_writes_resume_after_a_sixteenth_is_deleted),
        cmocka_unit_test(test_plan_rdb_displaces_the_log_if_it_then_fits),
        cmocka_unit_test(test_plan_leaves_space_for_the_next_base),
        cmocka_unit_test(test_plan_gives_up_writes_last),
        cmocka_unit_test(test_plan_two_chains_fit_on_a_volume),
        cmocka_unit_test(test_plan_fetch_displaces_log_and_deltas),
        cmocka_unit_test(test_plan_failed_job_is_not_chosen),
        cmocka_unit_test(test_plan_writes_wait_for_the_bases_of_other_nodes),
        cmocka_unit_test(test_plan_outgrown_follower_keeps_space_to_return),
        cmocka_unit_test(test_plan_log_takes_deletions_if_no_snapshot_fits),
        cmocka_unit_test(test_plan_surplus_for_other_files_stops_no_write),
        cmocka_unit_test(test_plan_invariants_hold_for_any_facts),
    };
    return cmocka_run_group_tests_name("plan", tests, NULL, NULL);
}
