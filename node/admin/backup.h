/* The subcommands of CONCORDKV BACKUP. operator.c calls these functions.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_BACKUP_H
#define NODE_ADMIN_BACKUP_H

#include "node/session/request.h"

void backup_list_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv);
void backup_read_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv);
void backup_log_begin(struct request *r, uint32_t argc,
                      const struct bytes *argv);
void backup_stored(struct request *r, uint32_t argc, const struct bytes *argv);
void backup_time(struct request *r, uint32_t argc, const struct bytes *argv);
void backup_done(struct request *r, uint32_t argc, const struct bytes *argv);

#endif
