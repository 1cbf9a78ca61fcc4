/* Points in time as people type them, and as text.
 *
 * A date, a time of day and a zone come in this order, in any letter case:
 *   2026-12-26T12:41:00.250Z    2026-12-26 12:41 +01:00    26.12.2026 12:41
 *   Sat Dec 26 12:41:00 UTC 2026    Dec 26 12:41:00    yesterday 9:30pm
 * Other forms are "10m ago", "2 hours ago", "now", and "@1798288860".
 *
 * A time without a zone is local. A date without a time means 00:00. Without a
 * date or a year, the latest such moment that is not in the future is taken. */
#ifndef CLI_VERB_MOMENT_H
#define CLI_VERB_MOMENT_H

#include <stdint.h>

#include "util/err.h"

/* Milliseconds since 1970, by the clock of this machine. */
uint64_t moment_now_ms(void);

/* Parse a time into milliseconds since 1970, which are above 0. An error
 * message begins with the quoted text. Errors: ERR_INVALID, also for a local
 * time if its zone is unknown, or if a change of the clocks skips or repeats
 * it. */
int moment_parse(const char *text, uint64_t now_ms, uint64_t *out,
                 struct err_info *info);

/* "2026-12-26T12:41:00.250Z", or "unknown" for 0. Returns out. */
enum { MOMENT_TEXT_MAX = 48 };
char *moment_format(char out[MOMENT_TEXT_MAX], uint64_t ms);

#endif
