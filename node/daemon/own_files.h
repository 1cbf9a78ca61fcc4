/* Keeps a running node from overwriting or deleting the files of someone else.
 *
 * A file is the node's own if the start has found it, or the node has renamed
 * it into place. Any other file under a name of the log, the chain or the small
 * files is foreign. Before the node replaces, recycles or deletes a foreign
 * file, that file moves to the folder `foreign`.
 *
 * A write into an existing segment, snapshot or slot counts as damage to the
 * node's own file; raftlog_check_mark finds a copy that arrives in this way.
 *
 * The state belongs to the process. All functions block. */
#ifndef NODE_DAEMON_OWN_FILES_H
#define NODE_DAEMON_OWN_FILES_H

#include <stdbool.h>

/* Call before any thread changes the directory. data_dir: retained. */
void own_files_guard(const char *data_dir);

/* Whether some of the node's files are missing, and a foreign one has arrived
 * since a call last found them all. Someone is then replacing the directory by
 * a copy. Names such as X.seg.bak do not count. Reads only metadata. */
bool own_files_are_being_replaced(void);

#endif
