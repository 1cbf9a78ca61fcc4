/* The Redis from which a move takes its keys: the addresses of its master and
 * its replicas, their login, and what their INFO says.
 *
 * An origin does not change after origin_init, so any thread may use it.
 * ERR_ACCESS and ERR_INVALID are permanent; other errors may pass. */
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
    char id[ORIGIN_ID_SIZE]; /* of the history; "": none */
    uint64_t offset;         /* bytes before it */
    uint64_t db;             /* selected there */
};

struct key_counts {
    uint64_t all[STORE_DATABASES], lasting[STORE_DATABASES];
};

struct origin_facts {
    bool is_master, has_config_file;
    char id[ORIGIN_ID_SIZE];
    char old_id[ORIGIN_ID_SIZE]; /* before a failover, up to old_end */
    uint64_t offset, old_end;
    uint64_t backlog_first, backlog_bytes;
    uint64_t n_replicas; /* connected, without the links of this program */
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
/* The same for the master. Of several, one that knows this history wins. */
int origin_open_master(const struct origin *o, const char *id, struct conn *c,
                       struct origin_facts *facts, struct err_info *info);
int origin_ask(struct conn *c, struct origin_facts *facts,
               struct err_info *info);
/* *reply is no error; caller frees. reply may be NULL. Errors: as conn_call;
 * ERR_INVALID or ERR_BUSY for an error reply. */
int origin_call(struct conn *c, const struct request *command,
                redisReply **reply, struct err_info *info);
/* Whether an error reply, without its "-", may pass by itself. */
bool origin_is_busy(const char *error);

/* Whether PSYNC would continue from there. */
bool origin_continues(const struct origin_facts *facts,
                      const struct position *from);
/* From the text of INFO, also that of a node. */
void key_counts_parse(struct key_counts *out, const char *text);

#endif
