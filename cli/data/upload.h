/* The transactions that replace a key with the collection of a parcel.
 *
 * A small collection is one transaction, which can be repeated. A large one is
 * built in pieces under a temporary key, which the last piece renames. Only one
 * piece is in transit. Each reads the number of elements before and after its
 * commands. The upload starts again if that number has changed between two
 * pieces, as by a late copy of one, or if a piece may have run twice.
 *
 * Each piece renews the expiry time of the temporary key, so the key of a
 * killed run expires. A run that imports the same collection deletes it
 * earlier. */
#ifndef CLI_DATA_UPLOAD_H
#define CLI_DATA_UPLOAD_H

#include <hiredis/hiredis.h>

#include "cli/data/parcel.h"
#include "cli/data/record.h"

#define UPLOAD_SUFFIX ":concordctl-import"
enum { UPLOAD_ATTEMPTS_MAX = 20, UPLOAD_KEEP_MS = 10 * 60 * 1000 };

/* Zeroed at first. */
struct upload {
    int64_t keep_ms;  /* set by the owner: lifetime of the temporary key */
    bool is_active;   /* in pieces, and not complete */
    bool is_doubtful; /* set by the owner: the piece may run twice */
    bool is_first, is_last;
    unsigned n_attempts;
    long long n_elements; /* after the last piece */
    struct buffer text, temporary;
};

static inline bool upload_has_pieces(const struct record *collection)
{
    return collection->parcel->size > PARCEL_PIECE_BYTES;
}

/* The transaction of a small collection, or the next piece of a large one. *out
 * is valid until the next call. Errors: those of parcel_take; ERR_AGAIN there
 * were too many attempts. */
int upload_next(struct upload *u, const struct record *collection,
                struct record *out, struct err_info *info);
/* Take the array that EXEC of a piece has returned. False: it says nothing, not
 * even by its errors, because the upload starts again. */
bool upload_take_reply(struct upload *u, const redisReply *reply);
void upload_close(struct upload *u);

#endif
