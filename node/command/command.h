/* Redis commands: their table, and running them on the store.
 *
 * The result of a command depends only on its arguments, the store and the
 * clock in struct command_env. Reads run on any node. Writes run on every node
 * when their log entry is applied, and give the same reply everywhere. */
#ifndef NODE_COMMAND_COMMAND_H
#define NODE_COMMAND_COMMAND_H

#include <stdbool.h>
#include <stdint.h>

#include "node/resp/buffer.h"
#include "node/store/store.h"
#include "util/byte.h"

enum command_flags {
    /* Each command has one of these three. */
    COMMAND_READ = 1,     /* needs a linearizable view of the store */
    COMMAND_WRITE = 2,    /* goes through the log */
    COMMAND_LOCAL = 4,    /* answered by the node that receives it */
    COMMAND_DENYOOM = 16, /* may add data: refused above --memory-max */
    /* The previous release cannot apply an entry with this command. */
    COMMAND_NEW = 32768,
    /* Categories, see category.h. */
    COMMAND_FAST = 8,
    COMMAND_DANGEROUS = 32,
    COMMAND_KEYSPACE = 64,
    COMMAND_ADMIN = 1024,
    COMMAND_NO_AUTH = 2048, /* allowed to every client, also before a login */
    /* Transactions. */
    COMMAND_TRANSACTION = 128, /* MULTI, EXEC, DISCARD, WATCH, UNWATCH */
    COMMAND_NO_MULTI = 256,    /* a read that cannot be queued */
    COMMAND_MULTI = 512,       /* a local command that can be queued */
    COMMAND_AFTER_EXEC = 4096  /* likewise, but it is not logged */
};

/* COMMAND_CODE_GET and so on: the codes in log entries. */
enum command_code {
#define COMMAND(code, name, ...) COMMAND_CODE_##name = (code),
#include "node/command/list.h"
#undef COMMAND
};

enum {
    COMMAND_CODES = 256, /* all codes are lower */
    COMMAND_ARGS_MAX = 1 << 20,
    /* Bounds the time for which a command holds the event loop. */
    COMMAND_KEYS_MAX = 1 << 14,
    /* Of the arguments of a command or transaction. */
    COMMAND_BYTES_MAX = 16 * 1024 * 1024,
    /* The bytes that the commands of a transaction may process in addition to
     * their arguments and replies: BITCOUNT, BITOP and BITPOS read them; COPY,
     * RESTORE, and SETRANGE after the end of a value, create them; LCS needs
     * them for its table. Part of the replicated behavior. */
    COMMAND_PROCESSED_MAX = 64 * 1024 * 1024,
    COMMAND_NAME_MAX = 32,          /* with NUL */
    COMMAND_FULL_NAME_MAX = 64,     /* "config|get", with NUL */
    COMMAND_CLIENT_NAME_MAX = 1024, /* bytes, also for the values of SETINFO */
    COMMAND_CHANNEL_MAX = 64,       /* bytes, also of a pattern */
    /* Costs, see n_steps */
    COMMAND_VISIT_STEPS = 16, /* of visiting a key */
    COMMAND_STEP_BYTES = 16   /* bytes processed in one step */
};

/* The event that is published when another node leads. */
#define COMMAND_EVENT_SWITCH "+switch-master"

struct command_env {
    struct store *store;
    unsigned db; /* selected; SELECT changes it */
    /* The replicated clock, which decides what has expired. For local commands,
     * which do not use the store, the clock of this node. */
    uint64_t now_ms;
    /* Reads: the clock of the leader when the read was requested; 0 if unknown.
     * Times to live count from the later of both clocks. */
    uint64_t leader_ms;
    uint64_t random; /* a new number for each call; reads only */
    /* Out: the work done, in steps of matching a byte. Added to. */
    uint64_t n_steps;
    uint64_t n_processed;      /* bytes, see COMMAND_PROCESSED_MAX. Added to. */
    uint64_t n_hits, n_misses; /* out: keys looked up. Added to. */
    /* The reply may contain RESP3 maps and sets. Never set for writes, whose
     * replies are converted when they are delivered (resp3_convert). */
    bool resp3;
    uint64_t
        reply_max; /* bytes; a longer reply becomes an error; 0: no limit */
    /* Out: ERR_NOMEM if a write could not be executed. The node must
     * then stop, because its state would diverge. Never cleared. */
    int error;
    /* Out: a read found a key that has expired by leader_ms, but not by now_ms.
     * Its reply is invalid; run it again when now_ms has reached leader_ms.
     * Never cleared. */
    bool due;
};

/* Validate the arguments. False after writing an error reply. */
typedef bool command_check_cb(uint32_t argc, const struct bytes *argv,
                              struct buffer *reply);
/* Write one reply. The arguments have been checked. */
typedef void command_run_cb(struct command_env *env, uint32_t argc,
                            const struct bytes *argv, struct buffer *reply);

struct command {
    const char *name; /* upper case */
    uint16_t code;    /* in log entries */
    int16_t arity;    /* with the name; negative: the minimum */
    uint16_t flags;
    int16_t first_key, last_key, key_step; /* as in COMMAND INFO */
    command_check_cb *check;               /* NULL: the arity is sufficient */
    command_run_cb *run;                   /* NULL: executed by node/service */
    const char *group, *since, *summary;
};

/* By name in any case; NULL if unknown. */
const struct command *command_find(struct bytes name);
/* NULL if unknown. */
const struct command *command_by_code(uint16_t code);
/* All commands, in the order of their names. */
const struct command *command_table(unsigned *n);

struct command_subcommand {
    const char *name; /* upper case */
    int16_t arity;    /* with both names; negative: the minimum */
    uint16_t flags;   /* in addition to those of the command */
};
/* At most 31, followed by one whose name is NULL. */
const struct command_subcommand *command_subcommands(const struct command *c);
/* By name in any case; NULL if unknown. */
const struct command_subcommand *
command_subcommand_find(const struct command *c, struct bytes name);
/* Write "config|get", or "config" if sub is NULL. Returns out. */
const char *command_full_name(const struct command *c,
                              const struct command_subcommand *sub,
                              char out[COMMAND_FULL_NAME_MAX]);
/* The same for the subcommand in the arguments. */
const char *command_called_name(const struct command *c, uint32_t argc,
                                const struct bytes *argv,
                                char out[COMMAND_FULL_NAME_MAX]);

/* Find a command and validate everything that does not depend on the store:
 * name, arity, sizes and arguments. NULL after writing an error reply. */
const struct command *command_check(uint32_t argc, const struct bytes *argv,
                                    struct buffer *reply);
/* The same without the arguments: in a transaction Redis reports invalid
 * arguments only when the command runs. */
const struct command *command_check_form(uint32_t argc,
                                         const struct bytes *argv,
                                         struct buffer *reply);
/* Run a command that has passed command_check_form. */
void command_run(const struct command *c, struct command_env *env,
                 uint32_t argc, const struct bytes *argv, struct buffer *reply);

bool command_arity_fits(int arity, uint32_t argc);
/* The index of the last key; 0 without keys. */
uint32_t command_last_key(const struct command *c, uint32_t argc);
uint32_t command_n_keys(const struct command *c, uint32_t argc);
/* False after writing an error reply: the pattern is too long. */
bool command_pattern_fits(struct bytes pattern, struct buffer *reply);
/* Parse the number of a database. False after writing an error reply; reply
 * NULL: none. */
bool command_parse_db(struct bytes text, unsigned *db, struct buffer *reply);
/* Can it be queued in a transaction? */
bool command_may_queue(const struct command *c);
/* Does it go through the log with these arguments? GETEX may only read. */
bool command_writes(const struct command *c, uint32_t argc);

/* Write the name in lower case, truncated to COMMAND_NAME_MAX. Returns its
 * length. */
size_t command_name_lower(const char *name, char out[COMMAND_NAME_MAX]);
/* Is the argument this word, given in upper case? Ignores case. */
bool command_is(struct bytes arg, const char *word);

#endif
