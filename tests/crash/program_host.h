/* The machine of a program in programs.c: a clock that skips, a crash at a
 * system call, and files. The linker's --wrap puts the first two in front of
 * libc, so the library runs unchanged, with its threads. */
#ifndef TESTS_CRASH_PROGRAM_HOST_H
#define TESTS_CRASH_PROGRAM_HOST_H

#include <stdbool.h>
#include <stdint.h>

/* Unless the condition holds, print it with the last error, and exit. */
#define EXPECT(condition)                                                      \
    ((condition) ? (void)0 : host_fail(__FILE__, __LINE__, #condition))
void host_fail(const char *file, int line, const char *text)
    __attribute__((noreturn));

/* Advance the monotonic clock, and let the other threads run briefly. */
void host_skip_ms(uint64_t ms);
/* Kill the process before its nth change of a file from now; 0: never. */
void host_crash_at(unsigned nth);

/* The size of all files below a path. */
uint64_t host_bytes(const char *path);
/* Copy from/name to to/name with its content, as cp does. Files that are
 * deleted during the copy are skipped. */
void host_copy(const char *from, const char *to, const char *name);

#endif
