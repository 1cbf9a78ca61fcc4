/* Predicts the work of writes that may scan a large key, as LREM does. A
 * measured mean (machine_window) comes too late for the first burst of them.
 *
 * The prediction is the size of the keys, times the work for each element that
 * the same command has recently taken. So an LREM that finds its element early
 * counts as quick, once one has run. Work has the units of store_pace. A trim,
 * such as LTRIM, is no scan.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_SCAN_WORK_H
#define NODE_SESSION_SCAN_WORK_H

#include "node/command/proposal.h"

struct core;

/* Zeroed at first. */
struct scan_work {
    /* By command code: the work for 1,024 elements, plus 1; 0: unknown. */
    uint32_t rates[COMMAND_CODES];
};

/* The work of a command that is part of a write. It is at least 1 if the
 * command may scan a large key or is a script, and else 0. */
uint64_t scan_work_predict(struct core *s, const struct command *c,
                           uint32_t argc, const struct bytes *argv,
                           unsigned db);
/* Learn from the entry that was just applied. Changes p->argv unless it is a
 * command. */
void scan_work_applied(struct core *s, const struct proposal *p);

#endif
