/* Counts, by kind, the contents of an RDB file or AOF that are not imported;
 * see skipped.h. */
#include "cli/data/skipped.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void skipped_add(struct skipped *s, const char *name, uint64_t n)
{
    size_t i = 0;
    while (i < s->n_rows && strcmp(s->rows[i].name, name) != 0) {
        i++;
    }
    if (i == s->n_rows && i < SKIPPED_NAMES_MAX) {
        bool last = i == SKIPPED_NAMES_MAX - 1;
        (void)snprintf(s->rows[i].name, SKIPPED_NAME_SIZE, "%s",
                       last ? "other" : name);
        s->n_rows++;
    }
    s->rows[i < SKIPPED_NAMES_MAX ? i : SKIPPED_NAMES_MAX - 1].n += n;
}

void skipped_count(struct skipped *s, const char *name)
{
    skipped_add(s, name, 1);
}

void skipped_lose(struct skipped *s, const char *name, uint64_t db,
                  struct bytes key, uint64_t offset)
{
    char shown[80];
    if (s->db != SKIPPED_ANY_DB && db != SKIPPED_ANY_DB && db != s->db) {
        return;
    }
    skipped_count(s, name);
    if (s->n_losses++ > 0) {
        return;
    }
    err_set(&s->first_loss, ERR_RANGE,
            "cannot import %s; the first ends at offset %" PRIu64, name,
            offset);
    if (key.data != NULL) {
        err_add(&s->first_loss, ", key '");
        err_add(&s->first_loss,
                err_escape(shown, sizeof(shown), key.data, key.size));
        err_add(&s->first_loss, "'");
    }
}
