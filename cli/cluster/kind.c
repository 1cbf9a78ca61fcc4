#include "cli/cluster/kind.h"

#include <strings.h>

#include "node/command/command.h"

static bool is_among(const char *word, const char *const *words)
{
    while (*words != NULL && strcasecmp(word, *words) != 0) {
        words++;
    }
    return *words != NULL;
}

enum client_kind kind_of_request(const struct request *command)
{
    static const char *const commands[] = {"AUTH",  "EVALSHA_RO", "EVAL_RO",
                                           "HELLO", "LASTSAVE",   "PUBSUB",
                                           "ROLE",  "SELECT",     NULL};
    static const char *const subcommands[] = {
        "CAT",    "DRYRUN",  "EXISTS", "GET",     "GETNAME",  "GETUSER",
        "HELP",   "ID",      "INFO",   "KEYSLOT", "LEN",      "LIST",
        "MASTER", "MASTERS", "MYID",   "NODES",   "REPLICAS", "SHARDS",
        "SLOTS",  "STATS",   "USAGE",  "USERS",   "WHOAMI",   NULL};
    const struct command *c = command_find(bytes_of(command->args[0]));
    bool only_reports =
        is_among(command->args[0], commands) ||
        (c != NULL && c->subcommands != NULL && command->n_args > 1 &&
         is_among(command->args[1], subcommands));

    return only_reports ? CLIENT_READ : client_kind_of(command->args[0]);
}
