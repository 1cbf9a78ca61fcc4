/* A host for scripts that runs their commands on a store, without a trial. */
#ifndef TESTS_SCRIPT_HOST_H
#define TESTS_SCRIPT_HOST_H

#include "node/command/command.h"
#include "node/script/script.h"

struct host {
    struct script_host callbacks;
    struct script_engine *engine;
    struct command_env env;
    struct buffer reply;
    struct buffer logged; /* "level text\n" for each redis.log */
};

/* Aborts without memory. redis.acl_check_cmd denies only DEL. */
void host_init(struct host *h);
void host_close(struct host *h);
/* These replace h->reply, which has the nulls of RESP3 if resp3 is set. */
enum script_result host_eval(struct host *h, struct bytes source,
                             uint32_t n_keys, uint32_t n_args,
                             const struct bytes *argv, bool resp3);
/* Run EVAL, whose number of keys must be valid, or a command of the store. */
void host_command(struct host *h, uint32_t argc, const struct bytes *argv,
                  bool resp3);

#endif
