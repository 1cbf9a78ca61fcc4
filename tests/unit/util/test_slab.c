/* The allocator as a node uses it: alone and from several threads.
 * Each test frees all that it has allocated. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "util/memory.h"
#include "util/slab.h"
#include "tests/unit/util/address_limit.h"

enum { N_OBJECTS = 8000, N_THREADS = 3, SMALL = 1024 };

static int assert_all_freed(void **state)
{
    (void)state;
    slab_trim();
    assert_int_equal(slab_get_stats().object_bytes, 0);
    assert_int_equal(slab_get_stats().unused_bytes, 0);
    return 0;
}

static bool is_resident(char *address)
{
    uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    unsigned char flags = 0;

    return mincore(address - (uintptr_t)address % page, 1, &flags) == 0 &&
           (flags & 1) != 0;
}

static void test_slab_size_is_rounded_to_a_step(void **state)
{
    (void)state;
    for (size_t size = 1; size <= SLAB_OBJECT_MAX + 1; size++) {
        void *object = slab_alloc(size);
        uint64_t bytes = slab_get_stats().object_bytes;
        assert_int_equal((uintptr_t)object % SLAB_STEP, 0);
        assert_int_equal(bytes % SLAB_STEP, 0);
        assert_int_equal(bytes, size > SLAB_OBJECT_MAX ? 0 : slab_space(size));
        assert_int_equal(slab_space(slab_space(size)), slab_space(size));
        assert_true(slab_space(size) - size <
                    (size <= SMALL ? SLAB_STEP : size / 4 + SLAB_STEP));
        slab_free(object, size);
    }
}

static void test_slab_trim_returns_all_but_the_used_slabs(void **state)
{
    enum { KEPT = 1000 }; /* one in this many */
    static char *objects[N_OBJECTS];
    unsigned n_resident = 0;

    (void)state;
    for (unsigned i = 0; i < N_OBJECTS; i++) {
        objects[i] = memset(slab_alloc(SMALL), 'x', SMALL);
    }
    assert_false(slab_plan_trim());
    for (unsigned i = 0; i < N_OBJECTS; i++) {
        if (i % KEPT != 0) {
            slab_free(objects[i], SMALL);
        }
    }
    assert_true(slab_plan_trim());
    assert_false(slab_plan_trim());
    slab_trim();
    for (unsigned i = 0; i < N_OBJECTS; i++) {
        n_resident += is_resident(objects[i]);
    }
    assert_in_range(n_resident, N_OBJECTS / KEPT, N_OBJECTS / 8);
    for (unsigned i = 0; i < N_OBJECTS; i += KEPT) {
        assert_true(objects[i][0] == 'x' && objects[i][SMALL - 1] == 'x');
        slab_free(objects[i], SMALL);
    }
    slab_trim();
    assert_false(is_resident(objects[N_OBJECTS - KEPT]));
}

static unsigned long large_page_kib(const void *address)
{
    FILE *f = fopen("/proc/self/smaps", "r");
    unsigned long begin, end, kib = 0;
    bool is_inside = false;
    char line[4096];

    assert_non_null(f);
    while (fgets(line, sizeof line, f) != NULL) {
        if (sscanf(line, "%lx-%lx", &begin, &end) == 2) {
            is_inside = (uintptr_t)address - begin < end - begin;
        } else if (is_inside) {
            (void)sscanf(line, "AnonHugePages: %lu", &kib);
        }
    }
    (void)fclose(f);
    return kib;
}

static void test_slab_large_page_is_split_for_a_trim(void **state)
{
    char *chunk = memory_map_aligned(MEMORY_LARGE_BYTES);

    (void)state;
    memory_prefer_large_pages(chunk, MEMORY_LARGE_BYTES);
    memset(chunk, 'x', MEMORY_LARGE_BYTES);
    if (large_page_kib(chunk) == 0) {
        skip(); /* the kernel has none */
    }
    memory_prefer_small_pages(chunk, MEMORY_LARGE_BYTES);
    assert_int_equal(large_page_kib(chunk), 0);
    assert_int_equal(chunk[0], 'x');
    memory_unmap(chunk, MEMORY_LARGE_BYTES);
}

static void test_slab_expected_objects_avoid_returned_slabs(void **state)
{
    const uintptr_t chunk_bytes = 2 * 1024 * 1024;
    char *kept = slab_alloc(SMALL), *expected, *other;

    (void)state;
    slab_free(slab_alloc(2 * SMALL), 2 * SMALL);
    slab_trim();
    other = slab_alloc(3 * SMALL);
    slab_expect(chunk_bytes);
    expected = slab_alloc(4 * SMALL);
    slab_expect(0);
    if (!slab_get_stats().uses_malloc) {
        assert_true((uintptr_t)other / chunk_bytes ==
                    (uintptr_t)kept / chunk_bytes);
        assert_true((uintptr_t)expected / chunk_bytes !=
                    (uintptr_t)kept / chunk_bytes);
    }
    slab_free(kept, SMALL);
    slab_free(other, 3 * SMALL);
    slab_free(expected, 4 * SMALL);
}

struct worker {
    pthread_t thread;
    unsigned random;
    bool found_damage;
    struct {
        uint8_t *data; /* each byte is the size; NULL: none */
        size_t size;
    } objects[N_OBJECTS];
};

static void replace(struct worker *w, size_t i, size_t size)
{
    uint8_t *old = w->objects[i].data;
    size_t old_size = w->objects[i].size;

    if (old != NULL) {
        w->found_damage |= old[0] != (uint8_t)old_size ||
                           memcmp(old, old + 1, old_size - 1) != 0;
        slab_free(old, old_size);
    }
    w->objects[i].data =
        size > 0 ? memset(slab_alloc(size), (uint8_t)size, size) : NULL;
    w->objects[i].size = size;
}

static void *work(void *arg)
{
    struct worker *w = arg;

    for (unsigned round = 0; round < 4; round++) {
        for (unsigned i = 0; i < 2 * N_OBJECTS; i++) {
            replace(w, (size_t)rand_r(&w->random) % N_OBJECTS,
                    (size_t)rand_r(&w->random) %
                        (i % 16 != 0 ? SMALL : SLAB_OBJECT_MAX));
        }
        for (unsigned i = 0; i < N_OBJECTS; i++) {
            replace(w, i, 0);
            if (i % 100 == 0) {
                slab_trim();
            }
        }
    }
    return NULL;
}

static void test_slab_objects_of_threads_that_trim_stay_intact(void **state)
{
    static struct worker workers[N_THREADS];

    (void)state;
    for (unsigned i = 0; i < N_THREADS; i++) {
        workers[i].random = i + 1;
        assert_int_equal(
            pthread_create(&workers[i].thread, NULL, work, &workers[i]), 0);
    }
    for (unsigned i = 0; i < N_THREADS; i++) {
        assert_int_equal(pthread_join(workers[i].thread, NULL), 0);
        assert_false(workers[i].found_damage);
    }
}

static void test_slab_move_of_every_object_closes_the_gaps(void **state)
{
    static char *objects[N_OBJECTS];
    uint64_t n_moved = slab_get_stats().n_moved;
    char expected[SMALL];

    (void)state;
    for (unsigned i = 0; i < N_OBJECTS; i++) {
        objects[i] = memset(slab_alloc(SMALL), (uint8_t)i, SMALL);
    }
    assert_false(slab_would_move(objects[0], SMALL)); /* its slab is full */
    for (unsigned i = 1; i < N_OBJECTS; i += 2) {
        slab_free(objects[i], SMALL);
    }
    assert_true(slab_get_stats().sparse_bytes > N_OBJECTS * SMALL / 3);
    for (unsigned i = 0; i < N_OBJECTS; i += 2) {
        bool would_move = slab_would_move(objects[i], SMALL);
        char *moved = slab_move(objects[i], SMALL);
        assert_int_equal(moved != NULL, would_move);
        objects[i] = would_move ? moved : objects[i];
        n_moved += would_move;
    }
    assert_int_equal(slab_get_stats().sparse_bytes, 0);
    assert_int_equal(slab_get_stats().n_moved, n_moved);
    for (unsigned i = 0; i < N_OBJECTS; i += 2) {
        memset(expected, (uint8_t)i, SMALL);
        assert_memory_equal(objects[i], expected, SMALL);
        slab_free(objects[i], SMALL);
    }
}

static void assert_outside_slabs(size_t size)
{
    void *object = slab_alloc(size);

    assert_non_null(object);
    assert_int_equal(slab_get_stats().object_bytes, 0);
    assert_false(slab_would_move(object, size));
    assert_null(slab_move(object, size));
    slab_free(object, size);
}

static void test_slab_large_object_is_never_moved(void **state)
{

    (void)state;
    assert_outside_slabs(SLAB_OBJECT_MAX + 1);
}

static void test_slab_object_before_enable_is_never_moved(void **state)
{

    (void)state;
    assert_outside_slabs(SMALL);
}

#define TEST(name) cmocka_unit_test_teardown(name, assert_all_freed)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_slab_size_is_rounded_to_a_step),
        TEST(test_slab_trim_returns_all_but_the_used_slabs),
        cmocka_unit_test(test_slab_large_page_is_split_for_a_trim),
        TEST(test_slab_expected_objects_avoid_returned_slabs),
        TEST(test_slab_objects_of_threads_that_trim_stay_intact),
        TEST(test_slab_move_of_every_object_closes_the_gaps),
        TEST(test_slab_large_object_is_never_moved),
    };
    const struct CMUnitTest disabled[] = {
        TEST(test_slab_object_before_enable_is_never_moved),
    };
    int n_failed = cmocka_run_group_tests(disabled, NULL, NULL);

    slab_enable();
    n_failed += cmocka_run_group_tests(tests, NULL, NULL);
    if (can_limit_address_space()) {
        n_failed += cmocka_run_group_tests(tests, limit_address_space, NULL);
    }
    return n_failed;
}
