/* Builds the transactions that replace a key with an imported collection, such
 * as a list. Its commands are buffered in a spool (command_spool.h).
 *
 * A small collection is one transaction, which is safe to repeat. A large one
 * is built by several transactions, the pieces, under a temporary key, and the
 * last piece renames that key. Only one piece is in flight at a time.
 *
 * Each piece reads the number of elements before and after its commands. The
 * upload starts again if that number has changed between two pieces, for
 * example because a delayed copy of a piece has run. It also starts again if a
 * piece may have run twice. A hash whose fields expire can shrink at any time,
 * so it counts its pieces instead, in a field with the temporary key's name.
 *
 * The temporary key has a random tag in its name, so it has one writer. Each
 * piece renews its expiry time. A second key, `note`, stores the tag; its name
 * contains the checksum of the collection. So a repeated import finds and
 * deletes the temporary key of a killed import; if that import still runs, it
 * starts again.
 *
 * The rights of a user may allow only the name without a tag, which all imports
 * share. Each piece then sets a random expiry time as a mark of ownership, and
 * the upload starts again if it finds another time. WATCH covers the time
 * between the last check and the RENAME. */
#ifndef CLI_DATA_UPLOAD_H
#define CLI_DATA_UPLOAD_H

#include <hiredis/hiredis.h>

#include "cli/data/command_spool.h"
#include "cli/data/record.h"
#include "cli/data/transfer.h"

/* How the temporary key is protected from other imports: by the random tag in
 * its name, by its expiry time, or only by the count of its elements. */
enum upload_guard {
    UPLOAD_OWN_NAME,
    UPLOAD_MARK,
    UPLOAD_COUNT_ONLY /* the user may not call WATCH or PEXPIRETIME either */
};

enum { UPLOAD_DONE = 1 };

/* The caller zeroes this struct, and sets the first two fields. */
struct upload {
    struct transfer *transfer; /* retained; gets the cause of a failure */
    bool is_staged; /* leave the collection in `temporary`, for the caller */
    bool is_active; /* an upload in pieces is in progress */
    /* Set by the caller: the piece sent most recently may have run twice. */
    bool is_doubtful;
    bool is_first, is_last, has_note;
    enum upload_guard guard;
    unsigned n_attempts, n_commands;
    /* The count of elements or pieces after the most recent piece. */
    long long n_elements;
    long long mark; /* with UPLOAD_MARK: the expiry time after that piece */
    struct buffer text, temporary, note;
};

static inline bool upload_has_pieces(const struct record *collection)
{
    return collection->spool->size > COMMAND_SPOOL_PIECE_BYTES;
}

/* Build the transaction of a small collection, or the next piece of a large
 * one. *out is valid until the next call. For a large one, this may use or
 * close the connection, so no reply may be outstanding. Returns UPLOAD_DONE if
 * it has sent the last piece itself. Errors: those of command_spool_take;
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
