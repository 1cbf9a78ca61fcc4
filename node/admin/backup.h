/* The subcommands of CONCORDKV BACKUP. operator.c calls these functions.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_BACKUP_H
#define NODE_ADMIN_BACKUP_H

#include "node/session/request.h"

/* LIST, READ and LOG: reply with the list of snapshot files, with a part of one
 * file, and with log entries. */
void backup_list_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv);
void backup_read_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv);
void backup_log_begin(struct request *r, uint32_t argc,
                      const struct bytes *argv);
/* STORED: a backup client reports the log index through which it has stored the
 * entries. */
void backup_stored(struct request *r, uint32_t argc, const struct bytes *argv);
/* TIME: reply with the cluster's time in ms. */
void backup_time(struct request *r, uint32_t argc, const struct bytes *argv);
/* DONE: record the time at which a backup has completed. */
void backup_done(struct request *r, uint32_t argc, const struct bytes *argv);
/* ORIGIN: reply with the applied index if an online restore or a move has
 * filled the cluster, else 0, and with the ids of its earlier salvages. */
void backup_origin(struct request *r, uint32_t argc, const struct bytes *argv);
/* DOUBTFUL: record whether the backup waits for a confirmation. */
void backup_doubtful(struct request *r, uint32_t argc,
                     const struct bytes *argv);
/* BACKUP CHECK: reply when all files were checked, and healed if possible. */
void backup_check(struct request *r, uint32_t argc, const struct bytes *argv);

#endif
