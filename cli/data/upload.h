/* Builds the transactions that replace a key with the collection of a parcel.
 *
 * A small collection is one transaction, which is safe to repeat. A large one
 * is built in pieces under a temporary key, and the last piece renames that
 * key. Only one piece is in flight at a time.
 *
 * Each piece reads the number of elements before and after its commands. The
 * upload starts again if that number has changed between two pieces, for
 * example because a delayed copy of a piece has run. It also starts again if a
 * piece may have run twice. A hash whose fields expire can shrink at any time,
 * so it counts its pieces instead, in a field with the temporary key's name.
 *
 * Each piece renews the expiry time of the temporary key. Its name has the
 * checksum of the collection, so different data never mix, and a repeated
 * import deletes the key of a killed one. Another import of the same data can
 * restart that key at any time, so the last count is checked under a random
 * name, before the real key is replaced. */
#ifndef CLI_DATA_UPLOAD_H
#define CLI_DATA_UPLOAD_H

#include <hiredis/hiredis.h>

#include "cli/data/parcel.h"
#include "cli/data/record.h"
#include "cli/data/transfer.h"

/* The caller zeroes this struct, and sets the first two fields. */
struct upload {
    struct transfer *transfer; /* retained; gets the cause of a failure */
    bool is_staged; /* leave the collection in `temporary`, for the caller */
    bool is_shared; /* `temporary` has the checksum in its name */
    bool is_active; /* an upload in pieces is in progress */
    /* Set by the caller: the piece sent most recently may have run twice. */
    bool is_doubtful;
    bool is_first, is_last;
    unsigned n_attempts, n_commands;
    /* The count of elements or pieces after the most recent piece. */
    long long n_elements;
    struct buffer text, temporary;
};

static inline bool upload_has_pieces(const struct record *collection)
{
    return collection->parcel->size > PARCEL_PIECE_BYTES;
}

/* Build the transaction of a small collection, or the next piece of a large
 * one. *out is valid until the next call. Errors: those of parcel_take;
 * ERR_AGAIN the upload was started too often. */
int upload_next(struct upload *u, const struct record *collection,
                struct record *out);
/* Check the array that EXEC of a piece has returned. Returns false if the
 * upload must start again; the caller then ignores the reply, including its
 * errors. */
bool upload_take_reply(struct upload *u, const redisReply *reply);
/* Return true if the upload can start again after this error reply. */
bool upload_take_refusal(struct upload *u, const struct record *collection,
                         const redisReply *reply);
/* Also deletes the temporary key of an active upload, if a node answers. */
void upload_close(struct upload *u);

#endif
