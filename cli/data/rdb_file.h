/* Reads the keys of an RDB file of Redis, Valkey, KeyDB or Dragonfly.
 *
 * "REDIS" and a version of 4 digits, or "VALKEY" and 3; then operations, each a
 * byte: keys with an expiry, a type and a value, and facts about the file; then
 * the byte 0xff and the CRC-64 of everything before it, 0 if the writer has not
 * computed it. Values of modules are skipped without decoding them.
 *
 * Any version is read, because a new layout gets a new type or operation. An
 * unknown one is an error, because its end cannot be found.
 *
 * KeyDB and Dragonfly write "REDIS0009". Redis has no type above 15 in that
 * version, so those from 22 on are Dragonfly's, which reads them likewise.
 * KeyDB writes the expiry of elements as facts after their key. */
#ifndef CLI_DATA_RDB_FILE_H
#define CLI_DATA_RDB_FILE_H

#include "cli/data/redis_input.h"
#include "cli/data/skipped.h"
#include "node/rdb/rdb_value.h"

struct rdb_key {
    uint64_t db;
    struct bytes key, value; /* borrowed until the next key */
    uint64_t expire_at_ms;   /* 0: never */
    enum rdb_kind kind;      /* RDB_NONE: a string */
    const char *excess;      /* the limit that it exceeds; NULL: none */
};

struct rdb_file {
    struct redis_input *in;  /* retained */
    struct skipped *skipped; /* retained */
    struct rdb_reader reader;
    unsigned version;
    unsigned unread_type; /* of the last key, if its parts follow; else 0 */
    bool is_valkey;
    bool is_dragonfly; /* a fact of the file says so */
    bool at_end;
    bool may_end_early;  /* set by the owner: an unknown type is no error */
    struct rdb_key next; /* database and expiry of the next key */
    struct rdb_text key, value, fact;
};

/* Whether a file with these first bytes is an RDB file, and no text whose first
 * key has the same name. */
bool rdb_file_is(struct bytes head);

/* Failures are those of the input. */
void rdb_file_open(struct rdb_file *r, struct redis_input *in,
                   struct skipped *skipped);
/* The next key. False after the checksum, or a failure. */
bool rdb_file_next(struct rdb_file *r, struct rdb_key *key);
/* Read the collection of that key, or else it is skipped. If it sets
 * key->excess, the parts were incomplete. cb must return true; NULL: none. */
void rdb_file_parts(struct rdb_file *r, struct rdb_key *key, rdb_part_cb *cb,
                    void *ctx);
void rdb_file_close(struct rdb_file *r);
/* After the checksum: skip the mark that `redis-cli --rdb -` leaves there, and
 * padding. Returns whether anything else follows. */
bool rdb_file_has_more(struct redis_input *in);

#endif
