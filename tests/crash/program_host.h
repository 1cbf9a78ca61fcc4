/* The machine of a program in programs.c: a clock that skips, a slow disk, a
 * crash at a system call, and files. The linker's --wrap puts the first three
 * in front of libc, so the library runs unchanged, with its threads. */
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
/* Wait until all other threads sleep. */
void host_settle(void);
/* Both: the threads do all that is due, however busy the machine is. */
void host_run_ms(uint64_t ms);
uint64_t host_now_ms(void);
/* Fail once the caller's timed waits exceed this sum; 0: no limit. A
 * millisecond counts only if all other threads sleep at its end, so a busy
 * machine adds nothing. Returns the sum under the previous limit. */
uint64_t host_limit_idle_ms(uint64_t ms);
/* While on, a thread uses 160 ms of processor time between any two readings. */
void host_slow_processor(bool is_on);

/* Delay the other threads' changes of files until the release, but only
 * briefly, because the caller may wait for one. The release returns whether
 * they were still held. */
void host_hold_writes(void);
bool host_release_writes(void);

/* While on, no compaction can replace its manifest. The second function returns
 * whether one has waited for that. */
void host_stall_compaction(bool is_on);
bool host_has_stalled(void);

/* Kill the process before its nth change of a file from now; 0: never. */
void host_crash_at(unsigned nth);

/* From now on, act as FUSE does: a signal arrives during each sync and some
 * writes, and fails the call unless it is blocked. *n counts such syncs. */
void host_send_signals(unsigned *n);

/* Report much free space, as a file system with a quota does. */
void host_hide_limit(bool is_on);
/* The size of all files below a path. */
uint64_t host_bytes(const char *path);
/* Copy from/name to to/name with its content, as cp does. Files that are
 * deleted during the copy are skipped. */
void host_copy(const char *from, const char *to, const char *name);

#endif
