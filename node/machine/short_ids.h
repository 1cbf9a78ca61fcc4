/*
 * Finds the short ids of a job, and the places in a write that may name one,
 * for taken_jobs.h.
 *
 * A short id is the whole text of a job, such as "42", or the value of a JSON
 * member whose name ends with "id". A text with an id of job_ids.h is no short
 * id. Any number could be a short id, so only whole words and values count.
 *
 * The functions have no state. Those with `out` write hashes there, and return
 * their number.
 */
#ifndef NODE_MACHINE_SHORT_IDS_H
#define NODE_MACHINE_SHORT_IDS_H

#include "node/command/command.h"
#include "node/machine/job_ids.h"

enum {
    SHORT_IDS_KEY_WORDS = 8,
    SHORT_IDS_MAX =
        SHORT_IDS_KEY_WORDS * (SHORT_IDS_KEY_WORDS + 1) + JOB_IDS_MAX
};

unsigned short_ids_of_job(struct bytes job, uint64_t out[JOB_IDS_MAX]);
/* The possible short ids in argument i of a write: each row of words in its
 * key, and the short ids of a value, an element or a field that it stores.
 * Options, scores and increments have none. */
unsigned short_ids_of_argument(const struct command *c, uint32_t argc,
                               uint32_t i, struct bytes text,
                               uint64_t out[SHORT_IDS_MAX]);
/* Hash the first key of a write without the words that have a digit, so that
 * "page:7" and "page:a3f9" have the same form. Returns false for a command that
 * can have no short id. */
bool short_ids_key_form(const struct command *c, uint32_t argc,
                        const struct bytes *argv, uint64_t *form);

#endif
