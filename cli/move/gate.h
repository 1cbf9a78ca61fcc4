/* Stops and restores the writes on the source.
 *
 * With min-replicas-to-write at 1000, Redis refuses every write, also pops and
 * those of scripts, and still serves reads. The replicas get that setting too,
 * so a failover does not undo it.
 *
 * The earlier settings are kept in the cluster before any is changed. That text
 * has a line for each server: its address, min-replicas-to-write and
 * min-replicas-max-lag. Errors are those of origin.h. */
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

/* Connect to all addresses: one master and all of its replicas. Call
 * gate_disconnect also after an error. */
int gate_connect(struct gate *g, const struct origin *o, struct err_info *info);
void gate_disconnect(struct gate *g);
/* Add the servers that `undo` lacks. */
void gate_note(const struct gate *g, char undo[SOURCE_TEXT_MAX + 1]);
/* Errors: ERR_INVALID, `undo` has a server that o lacks. */
int gate_check_note(const struct origin *o, const char *undo,
                    struct err_info *info);

/* Whether gate_connect has found the master refusing writes, as gate_shut
 * leaves it. */
bool gate_was_shut(const struct gate *g);
int gate_shut(struct gate *g, struct err_info *info);
/* Whether all servers still refuse writes, and have the same roles. */
int gate_verify(struct gate *g, struct err_info *info);
/* Let the configuration files keep the settings through a restart. */
int gate_save(struct gate *g, struct err_info *info);

/* Give each server of `undo` its settings back, and if `saves` rewrite its
 * file. Tries all of them, until the deadline. */
int gate_restore(const struct origin *o, const char *undo, bool saves,
                 int64_t deadline_ms, struct err_info *info);

#endif
