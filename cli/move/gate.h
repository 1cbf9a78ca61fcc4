/* Makes the source of a move refuse writes ("shuts the gate"), and accept them
 * again.
 *
 * With min-replicas-to-write at 1000, Redis refuses every write, including pops
 * and the writes of scripts, but still serves reads. The replicas get that
 * setting too, so that a failover does not undo it.
 *
 * Before any setting is changed, the earlier values are stored in the cluster
 * as the text `undo`. It has a line for each server: its address,
 * min-replicas-to-write and min-replicas-max-lag. Errors are those of
 * origin.h. */
#ifndef CLI_MOVE_GATE_H
#define CLI_MOVE_GATE_H

#include "cli/move/origin.h"
#include "node/command/source.h"

struct gate_settings {
    uint64_t n_replicas, lag_s;
};

struct gate_server {
    struct conn conn;
    struct origin_facts facts;
    struct gate_settings settings;
};

struct gate {
    struct gate_server servers[ENDPOINT_LIST_MAX];
    size_t n_servers;
    struct gate_server *master;
};

/* Connect to all addresses: one master and all of its replicas, which
 * must allow CONFIG. Call gate_disconnect also after an error. */
int gate_connect(struct gate *g, const struct origin *o, struct err_info *info);
void gate_disconnect(struct gate *g);
/* Append a line to `undo` for each server that is not in it yet. */
void gate_record_settings(const struct gate *g, char undo[SOURCE_TEXT_MAX + 1]);
/* Check that the user has named every server of `undo`. Errors: ERR_INVALID. */
int gate_check_undo_addresses(const struct origin *o, const char *undo,
                              struct err_info *info);

/* Return true if the master already refused writes by this setting when
 * gate_connect read it. */
bool gate_was_shut(const struct gate *g);
int gate_shut(struct gate *g, struct err_info *info);
/* Check that all servers still refuse writes and still have the same roles. */
int gate_verify(struct gate *g, struct err_info *info);
/* Run CONFIG REWRITE on all servers, so that the settings survive a restart. */
int gate_save(struct gate *g, struct err_info *info);

/* Restore the settings of each server in `undo`, and if `saves` is set, also
 * rewrite its configuration file. Retries until that has succeeded on all
 * servers, or the deadline has passed. */
int gate_restore(const struct origin *o, const char *undo, bool saves,
                 int64_t deadline_ms, struct err_info *info);

#endif
