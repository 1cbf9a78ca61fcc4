/* Checks one file of a history by its own checksums, before it replaces a file
 * in a copy. Blocking. */
#ifndef CLI_BACKUP_INTACT_H
#define CLI_BACKUP_INTACT_H

#include <stdbool.h>

/* Read the complete file: a state, a manifest, a round, a pack or an END. name
 * is its path in the history. A state that its manifest lacks is not intact. */
bool intact_file(const char *history, const char *name);

#endif
