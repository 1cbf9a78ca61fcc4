/* The table of habits; see habit.h. */
#include "cli/verb/habit.h"

#include <string.h>

enum kind { ADVICE, IGNORED, RENAMED, HOST, PORT, URL, PASSWORD };

static const struct habit {
    const char *theirs;
    enum kind kind;
    const char *ours; /* ADVICE: a command line; RENAMED: an option */
} habits[] = {
    /* redis-cli */
    {"-h", HOST, NULL},
    {"-p", PORT, NULL},
    {"-u", URL, NULL},
    {"-a", PASSWORD, NULL},
    {"--pass", PASSWORD, NULL},
    {"-n", RENAMED, "--db"},
    {"--sni", RENAMED, "--tls-name"},
    {"--pattern", RENAMED, "--match"},
    {"-c", IGNORED, NULL},
    {"--no-auth-warning", IGNORED, NULL},
    {"-v", ADVICE, "version"},
    {"-x", ADVICE, "put KEY --value-file -"},
    {"--json", ADVICE, "--output json VERB"},
    {"--scan", ADVICE, "scan --match PATTERN"},
    {"--pipe", ADVICE, "import FILE"},
    {"--rdb", ADVICE, "export FILE.rdb"},
    {"--stat", ADVICE, "stats --watch"},
    {"--latency", ADVICE, "stats --watch"},
    /* etcdctl */
    {"--password", PASSWORD, NULL},
    {"-w", RENAMED, "--output"},
    {"--write-out", RENAMED, "--output"},
    {"--command-timeout", RENAMED, "--timeout"},
    {"--keys-only", ADVICE, "scan PREFIX"},
    {"--print-value-only", ADVICE, "get KEY"},
    {"get --prefix", ADVICE, "scan PREFIX --values"},
    {"scan --prefix", ADVICE, "scan PREFIX"},
    {"watch --prefix", ADVICE, "watch PREFIX"},
    {"snapshot restore", ADVICE, "restore DIR --online"},
    {"snapshot status", ADVICE, "verify DIR"},
    {"snapshot", ADVICE, "backup DIR"},
    {"endpoint health", ADVICE, "wait-healthy"},
    {"endpoint hashkv", ADVICE, "status --hash"},
    {"endpoint", ADVICE, "status"},
    {"move-leader", ADVICE, "leader transfer"},
    {"compaction", ADVICE, "compact"},
    {"defrag", ADVICE, "compact"},
    {"alarm", ADVICE, "doctor"},
    {"lease", ADVICE, "put KEY VALUE --ttl TIME"},
    {"--lease", ADVICE, "put KEY VALUE --ttl TIME"},
    {"txn", ADVICE, "shell"},
    /* others */
    {"backup list", ADVICE, "inspect backup DIR"},
    {"backup ls", ADVICE, "inspect backup DIR"},
    {"backup show", ADVICE, "inspect backup DIR"},
    {"backup info", ADVICE, "inspect backup DIR"},
    {"backup status", ADVICE, "inspect backup DIR"},
    {"backup verify", ADVICE, "verify DIR"},
    {"backup check", ADVICE, "verify DIR"},
    {"backup restore", ADVICE, "restore DIR --online"},
    {"backup help", ADVICE, "backup --help"},
    {"scan 0", ADVICE, "scan --match PATTERN"},
    {"get --match", ADVICE, "scan --match PATTERN --values"},
    {"delete", ADVICE, "del"},
    {"rm", ADVICE, "del"},
    {"remove", ADVICE, "del"},
    {"ls", ADVICE, "scan"},
    {"list", ADVICE, "scan"},
    {"load", ADVICE, "import"},
    {"nodes", ADVICE, "status"},
    {"master", ADVICE, "leader"},
    {"health", ADVICE, "wait-healthy"},
    {"run", ADVICE, "exec"},
    {"start", ADVICE, "local up"},
    {"up", ADVICE, "local up"},
    {"stop", ADVICE, "local down"},
    {"down", ADVICE, "local down"},
    {"kill", ADVICE, "local kill"},
    {"restart", ADVICE, "local restart"},
    {"destroy", ADVICE, "local delete"},
    {"set-config", ADVICE, "config set"},
    {"transfer", ADVICE, "leader transfer"},
    {"stepdown", ADVICE, "leader transfer"},
    {"pause", ADVICE, "local pause"},
    {"resume", ADVICE, "local resume"},
};

const char *habit_advice(const char *first, const char *second)
{
    size_t size = strlen(first);
    for (size_t i = 0; i < sizeof habits / sizeof *habits; i++) {
        const char *theirs = habits[i].theirs;
        if (habits[i].kind == ADVICE && strncmp(theirs, first, size) == 0 &&
            (theirs[size] == '\0' ||
             (theirs[size] == ' ' && second != NULL &&
              strcmp(theirs + size + 1, second) == 0))) {
            return habits[i].ours;
        }
    }
    return NULL;
}

static const struct habit *find_option(const char *word)
{
    size_t size = strcspn(word, "=");
    for (size_t i = 0; i < sizeof habits / sizeof *habits; i++) {
        if (strncmp(habits[i].theirs, word, size) == 0 &&
            habits[i].theirs[size] == '\0') {
            return &habits[i];
        }
    }
    return NULL;
}

int habit_take(struct habits *h, struct options *o, char **args, int n_args,
               int at, struct err_info *info)
{
    const char **fields[] = {[HOST] = &h->host,
                             [PORT] = &h->port,
                             [URL] = &h->url,
                             [PASSWORD] = &h->password};
    const struct habit *habit = find_option(args[at]);
    char *equals = strchr(args[at], '=');
    if (habit == NULL) {
        /* The rest of the word may be a password. */
        return args[at][1] != 'a' && args[at][1] != 'u'
                   ? option_take(o, args, n_args, at, info)
                   : err_set(info, ERR_INVALID,
                             "unknown option; put a space after '%.2s', or "
                             "two dashes before a name",
                             args[at]);
    }
    h->is_used = true;
    if (habit->kind == ADVICE) {
        return err_set(info, ERR_INVALID,
                       "unknown option '%s'; did you mean 'concordctl %s'?",
                       habit->theirs, habit->ours);
    }
    if (habit->kind == IGNORED) {
        return 1;
    }
    if (equals == NULL && at + 1 == n_args) {
        return err_set(info, ERR_INVALID, "%s needs a value", habit->theirs);
    }
    const char *value = equals != NULL ? equals + 1 : args[at + 1];
    if (habit->kind == RENAMED) {
        if (option_give(o, (enum option_id)option_find(habit->ours), value,
                        info) != 0) {
            return ERR_INVALID;
        }
    } else if (*fields[habit->kind] == NULL ||
               strcmp(*fields[habit->kind], value) == 0) {
        *fields[habit->kind] = value;
    } else {
        return err_set(info, ERR_INVALID,
                       "%s is given twice with different values; give only one",
                       habit->theirs);
    }
    return equals != NULL ? 1 : 2;
}

/* The defaults are those of redis-cli. A wrong value is not printed, because it
 * may be a login. */
static int set_address(const struct habits *h, struct invocation *in,
                       struct err_info *info)
{
    const char *host = h->host != NULL ? h->host : "127.0.0.1";
    bool is_v6 = strchr(host, ':') != strrchr(host, ':') && host[0] != '[';
    struct endpoint e;
    int size =
        snprintf(in->address, sizeof in->address, is_v6 ? "[%s]:%s" : "%s:%s",
                 host, h->port != NULL ? h->port : "6379");
    if (size >= (int)sizeof in->address || strpbrk(host, "@,/") != NULL ||
        endpoint_parse(&e, in->address, (size_t)size, NULL) != 0) {
        return err_set(info, ERR_INVALID,
                       "-h needs one host and -p a port from 1 to 65535; or "
                       "use --endpoints HOST:PORT,...");
    }
    in->options.endpoints = in->address;
    return 0;
}

int habit_finish(const struct habits *h, struct invocation *in,
                 struct err_info *info)
{
    struct options *o = &in->options;
    bool has_address = h->host != NULL || h->port != NULL;
    bool names_node = has_address || h->url != NULL;
    if ((names_node || h->password != NULL) && in->verb != NULL &&
        !in->verb->options.has[OPTION_ENDPOINTS]) {
        return err_set(info, ERR_INVALID,
                       "'%s' has no -h HOST, -p, -u or -a; see 'concordctl %s "
                       "--help'",
                       in->verb->name, in->verb->name);
    }
    if (has_address + (h->url != NULL) + (o->endpoints != NULL) > 1) {
        return err_set(info, ERR_INVALID,
                       "use only one of -h with -p, -u and --endpoints");
    }
    if (h->password != NULL && o->password_file != NULL) {
        return err_set(info, ERR_INVALID, "use either -a or --password-file");
    }
    if (h->url != NULL && strstr(h->url, "://") == NULL) {
        return err_set(info, ERR_INVALID,
                       "-u needs redis://HOST:PORT; for a user, use --user");
    }
    if (h->password != NULL && strlen(h->password) > PASSWORD_MAX) {
        return err_set(info, ERR_INVALID, "-a: longer than %d bytes",
                       PASSWORD_MAX);
    }
    in->password = h->password;
    if (names_node) {
        /* As with redis-cli, INFO is that of this node, not of the leader. */
        o->direct |= !o->seen.has[OPTION_DIRECT] &&
                     (in->verb == NULL || in->verb->options.has[OPTION_DIRECT]);
        o->seen.has[OPTION_ENDPOINTS] = true;
        o->endpoints = h->url;
    }
    return has_address ? set_address(h, in, info) : 0;
}
