/* The subcommands of all commands that have some. */
#include "node/command/absent.h"
#include "node/command/internal.h"

#define ADMIN COMMAND_ADMIN
#define REPORTS COMMAND_REPORTS

/* clang-format off */
const struct command_subcommand command_subcommands_acl[] = {
    {"CAT", -2, REPORTS}, {"DELUSER", -3, ADMIN},
    {"DRYRUN", -4, ADMIN | REPORTS}, {"GETUSER", 3, ADMIN | REPORTS},
    {"HELP", 2, REPORTS}, {"LIST", 2, ADMIN | REPORTS}, {"LOG", -2, ADMIN},
    {"SETUSER", -3, ADMIN}, {"USERS", 2, ADMIN | REPORTS},
    {"WHOAMI", 2, REPORTS}, {0}};
const struct command_subcommand command_subcommands_client[] = {
    {"CACHING", 3, COMMAND_SETS_CONNECTION}, {"GETNAME", 2, REPORTS},
    {"GETREDIR", 2, REPORTS}, {"HELP", 2, REPORTS}, {"ID", 2, REPORTS},
    {"INFO", 2, REPORTS}, {"KILL", -3, ADMIN}, {"LIST", -2, ADMIN | REPORTS},
    {"NO-EVICT", 3, ADMIN | REPORTS}, /* it has no effect */
    {"NO-TOUCH", 3, 0}, {"PAUSE", -3, ADMIN},
    {"REPLY", 3, 0}, {"SETINFO", 4, COMMAND_SETS_CONNECTION},
    {"SETNAME", 3, COMMAND_SETS_CONNECTION},
    {"TRACKING", -3, COMMAND_SETS_CONNECTION}, {"TRACKINGINFO", 2, REPORTS},
    {"UNBLOCK", -3, ADMIN}, {"UNPAUSE", 2, ADMIN}, {0}};
const struct command_subcommand command_subcommands_cluster[] = {
    {"COUNTKEYSINSLOT", 3, 0}, {"HELP", 2, 0}, {"INFO", 2, 0},
    {"KEYSLOT", 3, 0}, {"MYID", 2, 0}, {"NODES", 2, 0}, {"SHARDS", 2, 0},
    {"SLOTS", 2, 0}, {0}};
const struct command_subcommand command_subcommands_command[] = {
    {"COUNT", 2, 0}, {"DOCS", -2, 0}, {"GETKEYS", -4, 0}, {"HELP", 2, 0},
    {"INFO", -2, 0}, {"LIST", -2, 0}, {0}};
/* Their handlers check the arguments. */
const struct command_subcommand command_subcommands_concordkv[] = {
    {"BACKUP", -2, COMMAND_READS_ALL}, {"COMPACT", -2, 0}, {"GATEWAY", -2, 0},
    {"HELP", -2, REPORTS}, {"LEADER", -2, 0}, {"LOG", -2, 0}, {"MEMBER", -2, 0},
    {0}};
const struct command_subcommand command_subcommands_config[] = {
    {"GET", -3, ADMIN | REPORTS}, {"HELP", 2, REPORTS}, {"RESETSTAT", 2, ADMIN},
    {"REWRITE", 2, ADMIN}, {"SET", -4, ADMIN}, {0}};
const struct command_subcommand command_subcommands_function[] = {
    {"FLUSH", -2, 0}, {"HELP", 2, REPORTS}, {"LIST", -2, REPORTS}, {0}};
const struct command_subcommand command_subcommands_latency[] = {
    {"HELP", 2, REPORTS}, {"HISTOGRAM", -2, ADMIN | REPORTS},
    {"HISTORY", 3, ADMIN | REPORTS}, {"LATEST", 2, ADMIN | REPORTS},
    {"RESET", -2, ADMIN}, {0}};
const struct command_subcommand command_subcommands_memory[] = {
    {"HELP", 2, 0}, {"STATS", 2, COMMAND_AFTER_EXEC}, {"USAGE", -3, 0}, {0}};
const struct command_subcommand command_subcommands_module[] = {
    {"HELP", 2, REPORTS}, {"LIST", 2, ADMIN | REPORTS}, {0}};
const struct command_subcommand command_subcommands_object[] = {
    {"ENCODING", 3, 0}, {"FREQ", 3, 0}, {"HELP", 2, 0}, {"IDLETIME", 3, 0},
    {"REFCOUNT", 3, 0}, {0}};
const struct command_subcommand command_subcommands_pubsub[] = {
    {"CHANNELS", -2, 0}, {"HELP", 2, 0}, {"NUMPAT", 2, 0}, {"NUMSUB", -2, 0},
    {"SHARDCHANNELS", -2, 0}, {"SHARDNUMSUB", -2, 0}, {0}};
const struct command_subcommand command_subcommands_script[] = {
    {"EXISTS", -3, REPORTS}, {"FLUSH", -2, 0}, {"HELP", 2, REPORTS},
    {"KILL", 2, 0}, {"LOAD", 3, 0}, {0}};
const struct command_subcommand command_subcommands_sentinel[] = {
    {"CKQUORUM", 3, REPORTS}, {"FAILOVER", 3, ADMIN},
    {"GET-MASTER-ADDR-BY-NAME", 3, REPORTS}, {"HELP", 2, REPORTS},
    {"MASTER", 3, REPORTS}, {"MASTERS", 2, REPORTS}, {"MYID", 2, REPORTS},
    {"REPLICAS", 3, REPORTS}, {"SENTINELS", 3, REPORTS}, {"SLAVES", 3, REPORTS},
    {0}};
const struct command_subcommand command_subcommands_slowlog[] = {
    {"GET", -2, ADMIN | REPORTS}, {"HELP", 2, REPORTS},
    {"LEN", 2, ADMIN | REPORTS}, {"RESET", 2, ADMIN}, {0}};
const struct command_subcommand command_subcommands_xgroup[] = {
    {"CREATE", -5, COMMAND_DENYOOM}, {"CREATECONSUMER", 5, COMMAND_DENYOOM},
    {"DELCONSUMER", 5, 0}, {"DESTROY", 4, 0}, {"HELP", 2, REPORTS},
    {"SETID", -5, 0}, {0}};
const struct command_subcommand command_subcommands_xinfo[] = {
    {"CONSUMERS", 4, 0}, {"GROUPS", 3, 0}, {"HELP", 2, 0}, {"STREAM", -3, 0},
    {0}};
/* clang-format on */

const struct command_subcommand *command_subcommands(const struct command *c)
{
    static const struct command_subcommand none[] = {{0}};

    return c->subcommands != NULL ? c->subcommands : none;
}

const struct command_subcommand *
command_subcommand_find(const struct command *c, struct bytes name)
{
    const struct command_subcommand *sub = c->subcommands;

    for (; sub != NULL && sub->name != NULL; sub++) {
        if (command_is(name, sub->name)) {
            return sub;
        }
    }
    return NULL;
}

uint64_t command_called_flags(const struct command *c, uint32_t argc,
                              const struct bytes *argv)
{
    const struct command_subcommand *sub =
        argc > 1 ? command_subcommand_find(c, argv[1]) : NULL;

    return c->flags | (sub != NULL ? sub->flags : 0);
}

const char *command_full_name(const struct command *c,
                              const struct command_subcommand *sub,
                              char out[COMMAND_FULL_NAME_MAX])
{
    size_t n = command_name_lower(c->name, out);

    if (sub != NULL) {
        out[n] = '|';
        (void)command_name_lower(sub->name, out + n + 1);
    }
    return out;
}

const char *command_called_name(const struct command *c, uint32_t argc,
                                const struct bytes *argv,
                                char out[COMMAND_FULL_NAME_MAX])
{
    return command_full_name(
        c, argc > 1 ? command_subcommand_find(c, argv[1]) : NULL, out);
}

bool command_check_subcommand(uint32_t argc, const struct bytes *argv,
                              struct buffer *reply)
{
    const struct command *c = command_find(argv[0]);
    const struct command_subcommand *sub;
    char name[COMMAND_FULL_NAME_MAX];

    if (argc == 1) {
        return true; /* COMMAND */
    }
    sub = command_subcommand_find(c, argv[1]);
    if (sub == NULL) {
        struct resp_shown shown = resp_shown(argv[1]);
        const char *reason = absent_reason(argv[0]);
        if (reason != NULL) {
            resp_errorf(reply, "ERR unknown subcommand '%.*s': %s", shown.size,
                        shown.text, reason);
        } else {
            resp_errorf(reply, "ERR unknown subcommand '%.*s'. Try %s HELP.",
                        shown.size, shown.text, c->name);
        }
        return false;
    }
    if (!command_arity_fits(sub->arity, argc)) {
        resp_errorf(reply, "ERR wrong number of arguments for '%s' command",
                    command_full_name(c, sub, name));
        return false;
    }
    return true;
}

void command_reply_bad_subcommand(const char *name, struct bytes subcommand,
                                  struct buffer *reply)
{
    struct resp_shown shown = resp_shown(subcommand);

    resp_errorf(reply,
                "ERR unknown subcommand or wrong number of arguments for "
                "'%.*s'. Try %s HELP.",
                shown.size, shown.text, name);
}
