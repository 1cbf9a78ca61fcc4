/* The data directory: creation, lock and identity of the node.
 *
 * The first start gives the directory an id (node/wire/member_id.h) and no
 * cluster: it is empty. data_dir_enter records the cluster, once. Later starts
 * take id and first members from data_dir/identity (raftlog/identity.h). --id
 * and --cluster-name must agree with it, unless the directory is empty. Of
 * another --initial-cluster, only the addresses are used, to find nodes that
 * have moved.
 *
 * Crash safety: a log names its cluster and node, so it is replaced when either
 * changes. The identity has IDENTITY_NEW_LOG from before the old log is deleted
 * until the new one is durable, and a start that finds the flag begins again.
 * Without it, a missing log is an error.
 *
 * All functions block. */
#ifndef NODE_DAEMON_DATA_DIR_H
#define NODE_DAEMON_DATA_DIR_H

#include <dirent.h>

#include "node/config/config.h"
#include "node/wire/founding.h"
#include "node/wire/io.h"
#include "raftlog/identity.h"
#include "util/err.h"
#include "util/file.h"

struct data_dir {
    struct file *lock; /* NULL: not open */
    DIR *handle;       /* leads to it after a move or an unmount; NULL: none */
    struct identity identity;
    uint64_t stamps[2]; /* of the last two calls of data_dir_was_touched */
};

/* Open config->data_dir, and complete the config from it. Errors: those of
 * identity_lock and identity_open; ERR_CLUSTER; ERR_INVALID; ERR_BUSY a salvage
 * was interrupted. */
int data_dir_open(struct data_dir *dir, struct config *config,
                  struct err_info *info);
void data_dir_close(struct data_dir *dir);

/* Add the identity, unless the directory is empty. Does not block. */
void data_dir_list(const struct data_dir *dir, struct node_files *files);
/* Make sure that the path still leads to the directory of this node. Create or
 * lock that again after a deletion. Errors: ERR_CLUSTER; those of
 * identity_lock. */
int data_dir_claim(struct data_dir *dir, const struct config *config,
                   struct err_info *info);

/* Whether a file that any copy would replace has changed. Reads only metadata.
 * Two calls report each change, because a new file is empty at first. */
bool data_dir_was_touched(struct data_dir *dir, const struct config *config);

/* Fill in the parts of a handshake that the directory and the config decide. */
void data_dir_describe(const struct data_dir *dir, const struct config *config,
                       struct handshake_node *self);
/* The first configuration; returns its size. 0: this node is not in it. */
unsigned data_dir_founders(const struct data_dir *dir,
                           const struct config *config,
                           struct cluster_member out[CLUSTER_MEMBERS_MAX]);

/* Make a directory without data an empty one with a new id. Its log must be
 * closed. Errors of these three: those of identity_write and raftlog_erase. */
int data_dir_format(struct data_dir *dir, struct config *config,
                    struct err_info *info);
/* Record the cluster of an empty directory. The caller replaces the log, then
 * clears IDENTITY_NEW_LOG. */
int data_dir_enter(struct data_dir *dir, const struct config *config,
                   const struct founding_cluster *cluster,
                   struct err_info *info);
int data_dir_change_flags(struct data_dir *dir, const struct config *config,
                          uint32_t set, uint32_t clear, struct err_info *info);

#endif
