/* The log format of a request that has a script or a ONCE token. The leader
 * runs such a request in a trial, which it undoes, and logs only the reply and
 * the changes, called effects. So applying the entry runs no script.
 *
 * Layout, after the head of the proposal (proposal.h):
 *   varint size, reply | any number of effects
 *   effect: u8 kind + 8 * RESP3 + 16 * database | then by kind:
 *   COMMAND      encoding.h
 *   KEEP_SCRIPT  varint size, SHA-1 | varint size, value in STORE_SCRIPTS
 *   DROP_SCRIPT  varint size, SHA-1
 *   KEEP_TOKEN   varint size, key in STORE_TOKENS | u64 expiry, ms |
 *                u64 fingerprint; the value is that, and the reply
 *   KEEP_REPLY   a stamp (stamp.h), whose slot gets the reply; from version 3
 *   NEXT_COMMAND as COMMAND, but with the next revision; from version 4
 *   READ         varint size, key that a script has read; from version 5. It
 *                changes nothing; the client's node tracks the key.
 *
 * Each command gets fresh limits, as if it were a log entry of its own, and
 * random numbers that depend only on the entry's seed and its position in the
 * list. So it has the same result as in the trial, although the trial also ran
 * commands that are not logged. */
#ifndef NODE_COMMAND_EFFECTS_H
#define NODE_COMMAND_EFFECTS_H

#include "node/command/stamp.h"
#include "node/command/outline.h"

enum effect_kind {
    EFFECT_COMMAND = 1,
    EFFECT_KEEP_SCRIPT = 2,
    EFFECT_DROP_SCRIPT = 3,
    EFFECT_KEEP_TOKEN = 4,
    EFFECT_KEEP_REPLY = 5,
    EFFECT_NEXT_COMMAND = 6, /* only in the log; see begins_request */
    EFFECT_READ = 7
};

/* All pointers are borrowed. */
struct effect {
    enum effect_kind kind;
    uint8_t db;
    /* Logged because the protocol changes the size of the command's reply, and
     * so whether it reaches a limit. */
    bool resp3;
    /* For EFFECT_COMMAND, as are argc and argv. */
    const struct command *command;
    bool begins_request; /* of a batch (transaction.h) */
    uint32_t argc;
    const struct bytes *argv;
    /* For EFFECT_KEEP_TOKEN and EFFECT_KEEP_REPLY, `value` is the reply to
     * store. */
    struct bytes key, value;
    uint64_t expire_ms, fingerprint;
    struct stamp stamp;
};

struct effects {
    struct bytes reply, list; /* borrowed; `list` holds the encoded effects */
    /* The number of effects, and the largest argc among them; set by
     * effects_decode. */
    uint32_t n, argc_max;
    uint32_t n_requests; /* effects with begins_request; set likewise */
    bool has_reads;      /* EFFECT_READ; set likewise */
};

/* Encode an effect and append it to `out`. Sets out->failed if out of
 * memory. */
void effect_put(struct buffer *out, const struct effect *e);
/* Execute one effect. The random numbers of a command come from `seed`, which
 * belongs to the log entry, and from the effect's `position` in its list. A
 * command appends its reply. Sets env->error if out of memory. */
void effect_run(const struct effect *e, uint64_t seed, uint64_t position,
                struct command_env *env, struct buffer *reply);

uint64_t effects_size(const struct effects *e);
void effects_encode(const struct effects *e, struct byte_writer *w);
/* Decode and validate all bytes up to the end of r, from which *out borrows.
 * Adds the commands to *outline. Errors: ERR_CORRUPT; ERR_VERSION unknown
 * command; ERR_NOMEM. */
int effects_decode(struct byte_reader *r, struct effects *out,
                   struct outline *outline);
/* Read the next effect. `r` must start as a reader of the `list` that
 * effects_decode has validated, and argv needs space for argc_max arguments.
 * Returns false at the end of the list. */
bool effects_next(struct byte_reader *r, struct bytes *argv,
                  struct effect *out);
/* Execute all decoded effects, and append the logged reply of the request.
 * env->random is the seed. May pause for heartbeats between effects, and stops
 * early if env->error is set. */
void effects_run(const struct effects *e, struct command_env *env,
                 struct bytes *argv, struct buffer *reply);

#endif
