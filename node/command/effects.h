/* What a request with a script or a token has done, as it is logged: its reply
 * and its changes. Applying them runs no script.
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
 *
 * Each command has the limits of an entry of its own, and random numbers by its
 * position. So it does the same as in the trial, which ran further commands. */
#ifndef NODE_COMMAND_EFFECTS_H
#define NODE_COMMAND_EFFECTS_H

#include "node/command/stamp.h"

enum effect_kind {
    EFFECT_COMMAND = 1,
    EFFECT_KEEP_SCRIPT = 2,
    EFFECT_DROP_SCRIPT = 3,
    EFFECT_KEEP_TOKEN = 4,
    EFFECT_KEEP_REPLY = 5
};

/* All pointers are borrowed. */
struct effect {
    enum effect_kind kind;
    uint8_t db;
    bool resp3; /* the size of a reply can decide about a limit */
    const struct command *command; /* COMMAND */
    uint32_t argc;
    const struct bytes *argv;
    struct bytes key, value; /* of the last two: the value is the reply */
    uint64_t expire_ms, fingerprint;
    struct stamp stamp;
};

struct effects {
    struct bytes reply, list; /* borrowed; list is encoded */
    uint32_t n, argc_max;     /* set by decode */
};

/* Append to an encoded list. Sets out->failed if out of memory. */
void effect_put(struct buffer *out, const struct effect *e);
/* Execute the effect at this position of a list, with the random seed of the
 * entry. A command appends its reply. See env->error. */
void effect_run(const struct effect *e, uint64_t seed, uint64_t position,
                struct command_env *env, struct buffer *reply);

uint64_t effects_size(const struct effects *e);
void effects_encode(const struct effects *e, struct byte_writer *w);
/* Decode and validate all bytes up to the end of r, from which *out borrows.
 * Errors: ERR_CORRUPT; ERR_VERSION unknown kind or command. */
int effects_decode(struct byte_reader *r, struct effects *out);
/* Read the next effect; r starts as a reader of a decoded list. argv has space
 * for argc_max arguments. False: there is none. */
bool effects_next(struct byte_reader *r, struct bytes *argv,
                  struct effect *out);
/* Execute decoded effects, and append their reply. env->random is the seed.
 * Calls store_pace between them, and ends early if env->error is set. */
void effects_run(const struct effects *e, struct command_env *env,
                 struct bytes *argv, struct buffer *reply);

#endif
