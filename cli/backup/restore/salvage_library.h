/* The steps of a salvage that differ for a directory of the embedded library
 * (persist/). All functions block. */
#ifndef CLI_BACKUP_RESTORE_SALVAGE_LIBRARY_H
#define CLI_BACKUP_RESTORE_SALVAGE_LIBRARY_H

#include "cli/backup/restore/new_node.h"
#include "raftlog/identity.h"

/* The databases of the state. */
enum {
    SALVAGE_HEADS,   /* the keys and their values */
    SALVAGE_TAILS,   /* the rest of a value that exceeds the store's limit */
    SALVAGE_DOUBTFUL /* see salvage_loss.h */
};

bool salvage_library_owns(const struct identity *id);
bool salvage_library_owns_dir(const char *dir); /* by its identity */
/* Return 0 if the library would open and read all of the directory, and would
 * find no sign of a loss. Errors: as recover_check and snapshot_file_verify. */
int salvage_library_check(const char *dir, const struct identity *id,
                          struct err_info *info);

/* Apply a base or delta; store NULL: only check it. Errors: as
 * snapshot_reader_open; ERR_NOMEM. */
int salvage_library_apply_file(struct store *store, const char *folder,
                               const char *name, struct err_info *info);
/* Apply one of its records. Errors: ERR_NOMEM. */
int salvage_library_apply_record(struct store *store,
                                 const struct snapshot_record *r,
                                 struct err_info *info);
/* Apply the entry after s->index. Errors: ERR_CORRUPT, ERR_NOMEM. */
int salvage_library_apply_entry(struct state *s, const struct raftlog_entry *e,
                                struct err_info *info);
uint64_t salvage_library_count(const struct state *s); /* of keys */

/* Write the state as a base and an empty log. They can use the space of the
 * file `reserve`, which the library creates again. Errors: as new_node_write.
 */
int salvage_library_write(const char *dir, const struct state *s,
                          struct err_info *info);

#endif
