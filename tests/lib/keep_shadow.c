/* Makes tests under gcc's address sanitizer faster; it finds the same errors.
 * The linker replaces two functions of the namespace __sanitizer. */
#include <stddef.h>
#include <stdint.h>

#define RELEASE_PAGES __wrap__ZN11__sanitizer22ReleaseMemoryPagesToOSEmm
#define MOVE_BYTES __wrap__ZN11__sanitizer16internal_memmoveEPvPKvm

void RELEASE_PAGES(uintptr_t begin, uintptr_t end);
void *MOVE_BYTES(void *to, const void *from, size_t size);
/* The sanitizer does not intercept bcopy. Under its own name, the compiler
 * would turn it into memmove. */
void libc_bcopy(const void *from, void *to, size_t size) __asm__("bcopy");

/* When a large block leaves its quarantine, the sanitizer clears the block's
 * shadow memory and then returns those pages to the kernel. Tests that open a
 * log thousands of times would spend half of their time in faulting them in
 * again. */
void RELEASE_PAGES(uintptr_t begin, uintptr_t end)
{
    (void)begin;
    (void)end;
}

/* After the sanitizer has checked both ranges of a memmove, it would copy them
 * byte by byte. */
void *MOVE_BYTES(void *to, const void *from, size_t size)
{
    libc_bcopy(from, to, size);
    return to;
}
