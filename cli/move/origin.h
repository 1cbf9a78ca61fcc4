/* The origin is the Redis from which a move takes its keys: the addresses of
 * its master and replicas, their login, and the facts in their INFO.
 *
 * An origin does not change after origin_init, so any thread may use it.
 * ERR_ACCESS and ERR_INVALID are permanent errors; after any other, a retry may
 * succeed. */
#ifndef CLI_MOVE_ORIGIN_H
#define CLI_MOVE_ORIGIN_H

#include "cli/cluster/conn.h"
#include "cli/cluster/credentials.h"
#include "node/store/store.h"

enum { ORIGIN_ID_SIZE = 41, ORIGIN_CALL_MS = 5000 };

struct origin {
    struct endpoint_list addresses;
    struct endpoint_login login;
    struct passwords passwords;
    struct credentials credentials;
};

/* A place in the stream that a master sends to its replicas. */
struct position {
    char id[ORIGIN_ID_SIZE]; /* the replication id; "": none */
    uint64_t offset;         /* bytes of the stream before this place */
    uint64_t db;             /* the database that is selected at this place */
};

struct key_counts {
    /* For each database: all keys, and those without an expiry. */
    uint64_t all[STORE_DATABASES], lasting[STORE_DATABASES];
    bool has_field_expiry; /* a hash field of any database has an expiry */
};

struct origin_facts {
    bool is_master, has_config_file;
    bool is_stopping; /* it waits for its replicas before a shutdown */
    bool is_linked;   /* a replica that is connected to its master */
    char process_id[ORIGIN_ID_SIZE];
    char id[ORIGIN_ID_SIZE];
    /* The id before the last failover; valid up to the offset old_end. */
    char old_id[ORIGIN_ID_SIZE];
    uint64_t offset, old_end;
    uint64_t backlog_first, backlog_bytes;
    /* The largest backlog that fits into maxmemory, or else into the RAM. */
    uint64_t backlog_bytes_max;
    uint64_t used_bytes, rss_bytes;
    uint64_t maxmemory, ram_bytes; /* 0: none, or unknown */
    bool may_evict, has_evicted;
    uint64_t n_expired_fields, n_functions;
    int64_t clock_offset_ms; /* its time of day minus clock_now_ms() */
    /* Connected replicas, not counting the replication connections of
     * concordctl (n_links). */
    uint64_t n_replicas;
    uint64_t n_links;
    struct key_counts counts;
};

/* Errors: ERR_INVALID, ERR_TOOBIG. */
int origin_init(struct origin *o, const char *urls,
                const struct options *options, struct err_info *info);

static inline bool origin_is_permanent(int code)
{
    return code == ERR_ACCESS || code == ERR_INVALID;
}

/* Connect to one address, and refuse a server that a move cannot follow. c is
 * closed after an error. */
int origin_open(const struct origin *o, const struct endpoint *address,
                struct conn *c, struct origin_facts *facts,
                struct err_info *info);
/* Like origin_open, for the address that is a master. If several are, prefer
 * one that has or had the replication id `id`. */
int origin_open_master(const struct origin *o, const char *id, struct conn *c,
                       struct origin_facts *facts, struct err_info *info);
int origin_ask(struct conn *c, struct origin_facts *facts,
               struct err_info *info);
/* Send a command. On success the caller frees *reply, which is never an error
 * reply; reply may be NULL. Errors: as for conn_call; ERR_INVALID or ERR_BUSY
 * for an error reply. */
int origin_call(struct conn *c, const struct request *command,
                redisReply **reply, struct err_info *info);
/* Send a command that has no effect, to check that it exists and is allowed.
 * Other error replies count as success. */
int origin_probe(struct conn *c, const struct request *command,
                 struct err_info *info);
/* Return true if an error reply, given without its "-", is temporary. */
bool origin_is_busy(const char *error);

/* Return true if the server has executed every write before `at`. */
bool origin_contains(const struct origin_facts *facts,
                     const struct position *at);
/* Return true if the server could continue its stream at `from`, without a new
 * copy. */
bool origin_continues(const struct origin_facts *facts,
                      const struct position *from);
/* Parse the numbers of keys from the INFO of a Redis or of a node. */
void key_counts_parse(struct key_counts *out, const char *text);

#endif
