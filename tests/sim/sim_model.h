/* A model of collections: sorted arrays of numbers, with the commands that
 * sim_collection_draw.c sends. It shares no code with the product.
 *
 * A name or value is a number; its text is the number, a period and padding
 * whose length follows from the number. A reply is the sequence of the numbers
 * in it, without the heads of arrays. */
#ifndef TESTS_SIM_SIM_MODEL_H
#define TESTS_SIM_SIM_MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"

/* Keys 2t and 2t + 1 are for the type STORE_HASH + t. */
enum { MODEL_TYPES = 5, MODEL_KEYS = 2 * MODEL_TYPES, MODEL_PADDING_MAX = 400 };

struct model_element {
    int64_t name;       /* a field or member, the id in a stream; 0 in a list */
    int64_t value;      /* a value or score; 0 in a set */
    uint64_t expire_ms; /* of a field; 0: never */
};

struct model_key {
    enum { MODEL_ABSENT, MODEL_STRING, MODEL_COLLECTION } holds;
    uint64_t expire_ms;       /* 0: never */
    struct model_element *at; /* hashes and sets: by name; else by rank */
    size_t n, capacity;
};

struct model {
    struct model_key keys[MODEL_KEYS];
    uint64_t extra_ms; /* the present entry adds it to each time to live */
};

void model_close(struct model *m);
const char *model_key_name(unsigned key);
/* MODEL_KEYS if it is no key of the model. */
unsigned model_key_find(struct bytes name);
uint8_t model_key_type(unsigned key); /* enum store_type */
size_t model_padding(int64_t number);

/* Delete the keys and fields that have expired. */
void model_expire(struct model *m, uint64_t now_ms);
/* Whether a command only selects or clears another database than 0. */
bool model_ignores(struct bytes command);
/* Run a write, whose reply is at *reply, which moves on. The reply decides what
 * the product may choose: random members and ids. False: it is wrong. */
bool model_write(struct model *m, uint64_t now_ms, uint32_t argc,
                 const struct bytes *argv, const uint8_t **reply,
                 const uint8_t *end);

/* The command that reads all elements of a key; returns argc. */
uint32_t model_read_command(unsigned key, struct bytes argv[5]);
/* Fill a key from the reply to that command. False: the reply is malformed. */
bool model_load(struct model_key *k, unsigned key, struct bytes reply);
/* Equal for keys that give the same reply to that command. */
uint64_t model_digest(const struct model_key *k);

#endif
