/* Applies the log of a stopped node to a state, as the node would if all of its
 * entries were committed. */
#ifndef CLI_BACKUP_LOAD_REPLAY_H
#define CLI_BACKUP_LOAD_REPLAY_H

#include "cli/backup/load/state.h"
#include "node/resp/buffer.h"
#include "raftlog/raftlog.h"

enum { REPLAY_COMMAND = 1, REPLAY_CONFIGURATION = 3 }; /* kinds, of raft.h */

/* Whether an entry is a batch of several requests. */
bool replay_is_batch(const struct raftlog_entry *e);

/* Apply the entry after s->index, or the part of it that is within the limit;
 * reply is scratch space. Errors: ERR_CORRUPT; ERR_VERSION; ERR_NOMEM;
 * ERR_INVALID the entry has no such part. */
int replay_entry(struct state *s, const struct raftlog_entry *e,
                 struct state_limit limit, struct buffer *reply,
                 struct err_info *info);

/* Apply the entries after s->index up to the limit. If the log does not
 * continue the state, nothing is applied. Errors: ERR_CORRUPT the log is
 * damaged; ERR_VERSION; ERR_IO; ERR_NOMEM. */
int replay_log(const char *data_dir, struct state_limit limit, struct state *s,
               struct err_info *info);

#endif
