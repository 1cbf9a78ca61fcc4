/* The move of the service from its own node to a cluster.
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

#include "util/err.h"

/* Set the variables of the record, such as CONCORDKV_ENDPOINTS, except those
 * that have a value. Does nothing without a record. */
int growth_load(const char *data_dir, struct err_info *info);

/* Return 0 if a node may start. Errors: ERR_EXISTS it would be a new one after
 * a move. */
int growth_admit_node(const char *data_dir, struct err_info *info);

/* Complete a move, and set the variables of the gateway. Call growth_load
 * first. password: of the service, or "". Forks. Errors: ERR_LOCKED the node
 * still runs; ERR_EXISTS data_dir is not of the recorded cluster. */
int growth_admit_gateway(const char *data_dir, const char *password,
                         struct err_info *info);

/* Undo the record of a move, after the data has left the cluster. The node's
 * old folder gets a name that has no effect on a start. */
int growth_forget(const char *data_dir, struct err_info *info);

#endif
