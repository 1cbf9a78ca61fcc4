/* Records the stores that a snapshot was loaded into, so that a replay of the
 * log can refuse them. Such a replay would keep the keys that were deleted
 * after the snapshot, because a base has no tombstones.
 *
 * The handles of a snapshot and of a log need not be connected, so the record
 * belongs to the process. A store is known only by its engine pointer, and the
 * last 64 are recorded. Any thread may call these functions, also in the child
 * of a fork. */
#ifndef PERSIST_LOADED_H
#define PERSIST_LOADED_H

#include <stdbool.h>
#include <stdint.h>

void loaded_add(const void *engine);
/* Whether the store was loaded in that period or a later one. */
bool loaded_since(const void *engine, uint64_t period);

/* The close of a log ends a period, because the next start may use an address
 * for a new store. A log ignores the periods before the one of its opening. */
uint64_t loaded_period(void);
void loaded_end_period(void);

#endif
