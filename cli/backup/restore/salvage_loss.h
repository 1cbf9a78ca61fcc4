/* `concordctl salvage --partial`: continues a state of the embedded library
 * (salvage_library.h) past damaged and missing files, and records what that
 * costs. All functions block.
 *
 * A file is sorted, so a lost block is a range of keys. A key of the state in
 * that range stays, but is doubtful: the block may have changed or deleted it.
 * A later write of the key ends the doubt. */
#ifndef CLI_BACKUP_RESTORE_SALVAGE_LOSS_H
#define CLI_BACKUP_RESTORE_SALVAGE_LOSS_H

#include <stdio.h>

#include "cli/backup/load/state.h"

/* The file that lists the doubtful keys, among the old files. */
#define SALVAGE_LOSS_FILE "doubtful-keys"

enum { SALVAGE_LOSS_SHOWN = 20, SALVAGE_LOSS_KEY_BYTES = 256 };

/* The intact key at one end of a gap. */
struct salvage_limit {
    bool exists;
    size_t size; /* of the complete key */
    uint8_t start[SALVAGE_LOSS_KEY_BYTES];
};

/* Begin with zeroes. */
struct salvage_loss {
    uint64_t n_gaps;
    struct salvage_gap {
        char text[128];
        struct salvage_limit after, before;
    } shown[SALVAGE_LOSS_SHOWN]; /* the first gaps */
};

/* Apply the intact blocks of a file. Errors: those of snapshot_rescue. */
int salvage_loss_apply_file(struct salvage_loss *loss, struct store *store,
                            const char *folder, const char *name,
                            struct err_info *info);
/* No file has the entries after s->index, through `to`. Errors: ERR_NOMEM. */
int salvage_loss_skip(struct salvage_loss *loss, const struct state *s,
                      uint64_t to, struct err_info *info);

uint64_t salvage_loss_count_doubtful(const struct state *s);
/* Write SALVAGE_LOSS_FILE to a folder, if a key is doubtful. It has a line for
 * each, as by text_print_escaped. Errors: those of file_replace; ERR_NOMEM. */
int salvage_loss_write(const struct state *s, const char *folder);
/* Print the gaps, and the number of doubtful keys. */
void salvage_loss_print(const struct salvage_loss *loss, const struct state *s);

#endif
