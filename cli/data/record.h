/* Parsing of one record: a key and its value, or a command. Pure; works in
 * place.
 *
 * TSV    key, one tab, value, with the escapes \t \n \r \\ \xNN. A carriage
 *        return at the end of the line is ignored.
 * JSON   {"key": string, "value": string} in any order; a number or boolean
 *        stands for its text. key_base64 and value_base64 hold bytes that are
 *        not UTF-8; expire_at_ms is the expiry in Unix time, or null; type may
 *        be "string"; db is the number of a database. An
 *        unknown or repeated member is an error.
 * RESP   commands as for `redis-cli --pipe`. Only idempotent commands on one
 *        key: SET with EX PX EXAT PXAT KEEPTTL, SETEX, PSETEX, DEL, UNLINK,
 *        EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT, PERSIST, and those that add to
 *        or remove from a hash or set. SELECT 0 is ignored.
 * CSV    see table.h
 *
 * gather.h adds collections that replace their key, as JSON and RESP. */
#ifndef CLI_DATA_RECORD_H
#define CLI_DATA_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/err.h"
#include "node/rdb/rdb_value.h"

/* In the order of the choices of --format. */
enum record_format {
    RECORD_AUTO,
    RECORD_TSV,
    RECORD_JSONL,
    RECORD_RESP,
    RECORD_CSV,
    RECORD_JSON, /* an array */
    RECORD_AOF,  /* import executes it (redis_file.h); export writes RESP */
    RECORD_RDB   /* has no records; see rdb_file.h and rdb_write.h */
};

/* What a command can be among those that build a collection. */
enum record_role {
    RECORD_OTHER,
    RECORD_DELETES,
    RECORD_EXPIRES, /* at expire_at_ms */
    RECORD_ADDS,
    RECORD_APPENDS /* likewise, but it cannot be repeated */
};

struct record {
    char *key; /* borrowed from the line */
    size_t key_size;
    char *value; /* NULL for a command */
    size_t value_size;
    uint64_t expire_at_ms; /* 0: never; of a command only for information */
    bool has_db;           /* the record names its database */
    uint64_t db;
    const char *command; /* encoded; NULL: SET key value */
    size_t command_size;
    bool amends; /* the command keeps the value or the expiry of its key */
    enum record_role role;
    size_t head_size;   /* of the command, before the length of its key */
    uint32_t n_replies; /* if `command` is a transaction; else 0 */
    enum rdb_kind kind; /* of a collection, or a command on one */
    struct command_spool *spool; /* a complete collection, instead of a value */
};

/* The format, or for RECORD_AUTO that of the file name extension, if it is
 * known. */
enum record_format record_format_choose(enum record_format format,
                                        const char *path);

/* Whether the path ends with the extension, in any letter case. */
bool record_path_ends(const char *path, const char *extension);

/* Errors: ERR_TOOBIG (no node takes this key or value). */
int record_check_limits(const struct record *r, struct err_info *info);
/* Set the expiry from a number such as 1700000000000 or 1.7e12. Errors:
 * ERR_INVALID, also for a time so early that it must be in another unit. */
int record_parse_expiry(struct record *r, const char *text, size_t size,
                        struct err_info *info);

/* Set the database from its number. Errors: ERR_INVALID. */
int record_parse_db(struct record *r, const char *text, size_t size,
                    struct err_info *info);

/* Parse one line without its newline; the line is overwritten. Errors:
 * ERR_INVALID.
 */
int record_parse_tsv(struct record *r, char *line, size_t size,
                     struct err_info *info);
int record_parse_json(struct record *r, char *line, size_t size,
                      struct err_info *info);

/* Parse the command at data, which is not changed. Returns 1 and its size in
 * *used (SELECT has only `db`, and a NULL key), or 0 if it is incomplete.
 * Errors: ERR_INVALID, ERR_TOOBIG. */
int record_parse_resp(struct record *r, char *data, size_t size, size_t *used,
                      struct err_info *info);
/* Encode the words of an inline command for record_parse_resp. *out grows as by
 * array_reserve. *size becomes that of the result, 0 for an empty line. Errors:
 * ERR_INVALID, ERR_TOOBIG, ERR_NOMEM. */
int record_encode_inline(const char *line, size_t *size, char **out,
                         size_t *capacity, struct err_info *info);
/* Whether this line, without CR and LF, begins an array. */
bool record_is_resp(const char *line, size_t size);

#endif
