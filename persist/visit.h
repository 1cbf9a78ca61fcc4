/* Lets calls that only read the chain run during the callbacks of another call.
 *
 * wal_recover and wal_compact_logs hold compaction.lock while their callbacks
 * wait for a lock of the program. A thread with that lock may call wal_backup.
 * So this visitor does not wait for compaction.lock: the chain cannot change
 * during callbacks, and its holder, the host, waits for the visitor afterwards.
 * There is at most one host and one visitor.
 *
 * The caller holds no other lock of the library. */
#ifndef PERSIST_VISIT_H
#define PERSIST_VISIT_H

struct wal_private;

/* Take and release compaction.lock for a call with callbacks. Leaving implies
 * visit_forbid. */
void visit_host_enter(struct wal_private *w);
void visit_host_leave(struct wal_private *w);
/* Between these calls, the host must not change the chain. */
void visit_allow(struct wal_private *w);
void visit_forbid(struct wal_private *w);

/* Between these calls, the chain and the later entries stay. */
void visit_enter(struct wal_private *w);
void visit_leave(struct wal_private *w);

#endif
