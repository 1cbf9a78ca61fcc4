/* Server log: one line per event on stderr.
 *
 *   2026-01-31T12:00:00.123Z warn node=1 disk_stalled write_ms=950
 *
 * Writing never blocks: a line that stderr cannot take at once is dropped, and
 * the event server_log_dropped reports the number of lost lines as soon as one
 * fits. A line is one write, so that lines of several processes do not mix.
 * If stderr is the journal of systemd, a line begins with its priority, as <4>.
 * Thread: any, after server_log_open and server_log_init. */
#ifndef NODE_NET_SERVER_LOG_H
#define NODE_NET_SERVER_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/wire/io.h"

enum { SERVER_LOG_LINE_MAX = 1536 };

/* Take over stderr. Descriptors 0 to 2 that are closed become /dev/null, so
 * that no data file gets one of them: call this before any file is opened. */
void server_log_open(void);

/* Set the node id that each line names (0: none) and the least important level
 * that is written. */
void server_log_init(uint64_t node_id, enum event_level max);
enum event_level server_log_level_max(void);

/* line: "event key=value ...", without a newline. */
void server_log_line(enum event_level level, const char *line);
void server_log_event(enum event_level level, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Warn of each entry of the environment that `check` rejects, because a
 * mistyped variable leaves its option at the default. Errors: ERR_INVALID, if
 * its name is about a protection, which the program would then lack. */
int server_log_unknown_variables(int (*check)(const char *entry,
                                              struct err_info *info),
                                 struct err_info *info);

/* Lines dropped since the start. */
uint64_t server_log_dropped(void);

/* Write text without time and level, regardless of the level. */
void server_log_text(const char *text);

/* Copy text in double quotes, with non-printable bytes escaped; returns out. */
char *server_log_quote(char *out, size_t out_size, const char *text);

/* The level with this name; EVENT_INFO if there is none. */
enum event_level event_level_named(const char *name);

/* Format a line with its newline; returns its size. Pure. */
size_t server_log_format(char out[SERVER_LOG_LINE_MAX], uint64_t clock_ms,
                         enum event_level level, uint64_t node_id,
                         const char *line);

#endif
