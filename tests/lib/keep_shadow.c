/* Makes tests under gcc's address sanitizer faster; it finds the same errors.
 *
 * When a large block leaves its quarantine, the sanitizer clears the block's
 * shadow memory and then returns those pages to the kernel. Tests that open a
 * log thousands of times would spend half of their time in faulting them in
 * again. So the linker replaces __sanitizer::ReleaseMemoryPagesToOS. */
#include <stdint.h>

#define RELEASE_PAGES __wrap__ZN11__sanitizer22ReleaseMemoryPagesToOSEmm

void RELEASE_PAGES(uintptr_t begin, uintptr_t end);

void RELEASE_PAGES(uintptr_t begin, uintptr_t end)
{
    (void)begin;
    (void)end;
}
