/* Growth: the move of a service, a container that runs concordkv-dropin, from
 * its single node to a cluster. Afterwards the container runs a gateway.
 *
 *   DIR/concordkv          the folder of the node: data_dir below
 *   DIR/concordkv.cluster  the record of the move (util/growth_record.h)
 *   DIR/concordkv.moved    the folder afterwards; it may be deleted
 *
 * `concordctl grow` writes the record when the other nodes have all data and
 * all votes. From then on, every start is a gateway of the recorded cluster.
 * The first one removes the node from the members, and then renames its folder.
 * If it is killed in between, the next start repeats both.
 *
 * After a move by hand, only concordkv.moved exists. The gateway then writes an
 * empty record, so that the move is still known when that folder is deleted.
 *
 * All functions block. Errors: ERR_IO, and those named below. */
#ifndef DROPIN_GROWTH_H
#define DROPIN_GROWTH_H

#include "dropin/launch.h"

/* The record is lost with the volume, so a variable must show the move too.
 * Call it before growth_load. Errors: ERR_INVALID. */
int growth_check_variables(const char *data_dir, struct err_info *info);

/* Set the environment variables of the record, such as CONCORDKV_ENDPOINTS,
 * except those that have a value. Does nothing without a record. */
int growth_load(const char *data_dir, struct err_info *info);

/* Return 0 if this node or gateway may start. For a gateway, complete a move,
 * which forks, and set its variables. Call growth_load first.
 * Errors: ERR_EXISTS a new node would follow a move, or data_dir is not of the
 * recorded cluster; ERR_LOCKED the node still runs; ERR_INVALID. */
int growth_admit(const char *data_dir, const struct launch *l,
                 struct err_info *info);

/* Undo the record of a move, after the data has left the cluster. The node's
 * old folder gets a name that has no effect on a start. */
int growth_forget(const char *data_dir, struct err_info *info);

#endif
