/* Mappings and stacks. test_slab.c checks large pages. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "util/memory.h"

enum { BYTES = 64 * 1024 };
#define TOO_LARGE (SIZE_MAX / 4 + 1) /* for any 64-bit address space */

static void test_memory_resized_mapping_keeps_its_data(void **state)
{
    char *data = memory_map(NULL, 0, BYTES);

    (void)state;
    assert_non_null(data);
    memset(data, 'x', BYTES);
    data = memory_map(data, BYTES, MEMORY_LARGE_BYTES);
    assert_non_null(data);
    assert_int_equal(data[0], 'x');
    assert_int_equal(data[BYTES - 1], 'x');
    assert_int_equal(data[MEMORY_LARGE_BYTES - 1], 0);
    memory_unmap(data, MEMORY_LARGE_BYTES);
}

static void test_memory_mapping_beyond_the_address_space_fails(void **state)
{

    (void)state;
    assert_null(memory_map(NULL, 0, TOO_LARGE));
    assert_null(memory_map_stack(TOO_LARGE));
}

static void test_memory_aligned_mapping_is_aligned_and_zeroed(void **state)
{
    char *data = memory_map_aligned(MEMORY_LARGE_BYTES);

    (void)state;
    assert_non_null(data);
    assert_int_equal((uintptr_t)data % MEMORY_LARGE_BYTES, 0);
    assert_int_equal(data[0], 0);
    assert_int_equal(data[MEMORY_LARGE_BYTES - 1], 0);
    memory_unmap(data, MEMORY_LARGE_BYTES);
}

static void test_memory_allocations_of_all_sizes_are_freed(void **state)
{
    static const size_t sizes[] = {1, MEMORY_LARGE_BYTES - 1,
                                   MEMORY_LARGE_BYTES,
                                   2 * MEMORY_LARGE_BYTES + 1};

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        char *data = memory_alloc(sizes[i]);

        assert_non_null(data);
        assert_int_equal((uintptr_t)data % 16, 0);
        memset(data, 'x', sizes[i]);
        memory_free(data);
        assert_int_equal(memory_mapped_bytes(), 0);
    }
}

/* So many small allocations reach the offset at which the data of a mapping
 * begin. */
static void test_memory_heap_is_never_taken_for_a_mapping(void **state)
{
    void *last = NULL;

    (void)state;
    for (size_t i = 0; i < 200000; i++) {
        void **data = memory_alloc(40);

        assert_non_null(data);
        *data = last;
        last = data;
    }
    while (last != NULL) {
        void *next = *(void **)last;

        memory_free(last);
        last = next;
    }
    assert_int_equal(memory_mapped_bytes(), 0);
}

/* The kernel reports a fault as EFAULT, so no signal handler is needed. */
static void test_memory_access_below_a_stack_faults(void **state)
{
    char *stack = memory_map_stack(BYTES);
    int ends[2];

    (void)state;
    assert_non_null(stack);
    memset(stack, 'x', BYTES);
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], stack, 1), 1);
    assert_int_equal(write(ends[1], stack - 1, 1), -1);
    assert_int_equal(errno, EFAULT);
    close(ends[0]);
    close(ends[1]);
    memory_unmap_stack(stack, BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_memory_resized_mapping_keeps_its_data),
        cmocka_unit_test(test_memory_mapping_beyond_the_address_space_fails),
        cmocka_unit_test(test_memory_aligned_mapping_is_aligned_and_zeroed),
        cmocka_unit_test(test_memory_allocations_of_all_sizes_are_freed),
        cmocka_unit_test(test_memory_heap_is_never_taken_for_a_mapping),
        cmocka_unit_test(test_memory_access_below_a_stack_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
