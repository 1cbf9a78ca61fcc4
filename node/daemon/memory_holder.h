/* Lets a process that is killed close its connections at once.
 *
 * When a process ends, Linux frees its memory before it closes its files. That
 * takes 150 ms or more for each GB, during which the other nodes do not know
 * that their leader is dead. But memory that another process shares is not
 * freed. So a child shares it, but no file, and ends after its parent's files
 * were closed. */
#ifndef NODE_DAEMON_MEMORY_HOLDER_H
#define NODE_DAEMON_MEMORY_HOLDER_H

/* Start the child of this process, once. If it cannot start, nothing else
 * changes. Call it before opening a port or a lock: the child has copies of all
 * files at first, which outlive a parent that is killed just then. */
void memory_holder_start(void);

#endif
