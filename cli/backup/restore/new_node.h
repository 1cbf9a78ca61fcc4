/* Writes the data directory of the only member of a new cluster. */
#ifndef CLI_BACKUP_RESTORE_NEW_NODE_H
#define CLI_BACKUP_RESTORE_NEW_NODE_H

#include "cli/backup/load/state.h"
#include "node/wire/cluster.h"

struct new_node {
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];
    const char *name;             /* of the cluster */
    uint64_t name_hash;           /* if not 0, it stands for the name */
    uint64_t restored_ms;         /* now, by the wall clock */
    struct cluster_member member; /* with its id, not its number */
    bool has_other_files; /* the directory may have any but those of a node */
};

/* Set cluster_id and restored_ms, and turn the number in member.id into an id.
 * No node of the old cluster can then join, whatever its name and addresses
 * are. Errors: ERR_IO. */
int new_node_make_ids(struct new_node *node, struct err_info *info);

/* Errors: ERR_EXISTS dir holds more than lost+found; those of file_list. */
int new_node_check_empty(const char *dir);
/* dir is created; if it exists, it must be empty. Each file is synced, and the
 * identity is written last: without it the directory does not start. The
 * written id or s gets the origin (node/command/origin.h). Errors:
 * ERR_EXISTS dir is not empty; ERR_NOSPACE; ERR_IO; ERR_NOMEM. */
int new_node_write(const char *dir, const struct new_node *given,
                   struct state *s, struct err_info *info);

/* Two steps of new_node_write, which the library's directory needs too: write a
 * base that is not adopted yet, and an empty log that continues the state. */
typedef int (*new_node_item_cb)(struct snapshot_writer *writer,
                                struct store *store, unsigned db,
                                const struct store_item *item);
int new_node_write_base(const char *dir, const struct snapshot_meta *meta,
                        struct store *store, new_node_item_cb write_item,
                        struct snapshot_file *file, struct err_info *info);
int new_node_write_log(const char *dir, const struct new_node *node,
                       const struct state *s, struct err_info *info);

#endif
