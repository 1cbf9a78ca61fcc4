/* Lets root add to the backup of a service, without leaving files that the
 * service cannot read. For other users, the functions do nothing.
 * Thread: main; threads and processes that start later inherit the effect. */
#ifndef CLI_BACKUP_OWNER_H
#define CLI_BACKUP_OWNER_H

/* Give all files created from now on to the owner of dir, if dir exists. The
 * process keeps its rights, so it can still read root's password file. */
void owner_adopt(const char *dir);
/* In a child, become that owner permanently if it owns this dir too. */
void owner_become(const char *dir);
/* Undo owner_adopt in a child, and request a signal for the death of its
 * parent. */
void owner_leave(int signal_number);

#endif
