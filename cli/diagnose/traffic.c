/* Counts the requests that MONITOR shows; see traffic.h. */
#include "cli/diagnose/traffic.h"

#include <stdlib.h>

#include "cli/diagnose/report.h"
#include "node/resp/resp.h"
#include "util/array.h"

enum {
    ROWS_MAX = 8192,
    NAME_MAX_BYTES = 1024,  /* longer keys count by their first bytes */
    CUT_LINE_BYTES = 60000, /* MONITOR cuts no shorter line */
    ARITY_MAX = 16
};

void traffic_init(struct traffic *t, struct bytes prefix)
{
    *t = (struct traffic){.prefix = prefix};
    for (size_t i = 0; i < TRAFFIC_TABLES; i++) {
        t->tables[i].capacity = ROWS_MAX;
    }
}

void traffic_close(struct traffic *t)
{
    for (size_t i = 0; i < TRAFFIC_TABLES; i++) {
        tally_clear(&t->tables[i]);
    }
    free(t->argv);
}

struct command_keys traffic_keys(const struct command *c, uint32_t argc,
                                 const struct bytes *argv, bool is_cut)
{
    uint32_t arity = (uint32_t)abs(c->arity), n = argc;
    struct command_keys keys = {0};
    struct bytes padded[ARITY_MAX];

    if (is_cut && argc < arity && arity <= ARITY_MAX) {
        for (n = 0; n < arity; n++) {
            padded[n] = n < argc ? argv[n] : bytes_of("");
        }
        argv = padded;
    }
    if ((c->flags & COMMAND_SECRET) == 0 && command_arity_fits(c->arity, n)) {
        keys = command_effects(c, n, argv).keys;
    }
    while (keys.n > 0 && command_key_at(&keys, keys.n - 1) >= argc) {
        keys.n--;
    }
    return keys;
}

/* Unquote the words in place, into t->argv. Returns their number. */
static uint32_t split(struct traffic *t, char *text, const char *end)
{
    const uint8_t *at = (const uint8_t *)text;
    uint32_t argc = 0;
    uint8_t quote;

    while (at != NULL && at < (const uint8_t *)end && *at++ == ' ') {
        char *word = text;

        if (array_reserve(&t->argv, &t->n_argv_max, argc + 1,
                          sizeof(*t->argv)) != 0) {
            t->tables[TRAFFIC_KEYS].failed = true;
            return 0;
        }
        at = resp_unquote(at, (const uint8_t *)end, &text, &quote);
        t->argv[argc++] =
            (struct bytes){(const uint8_t *)word, (size_t)(text - word)};
    }
    return at != NULL ? argc : 0;
}

static void add(struct traffic *t, enum traffic_table table, unsigned db,
                struct bytes name, const double sums[TALLY_SUMS])
{
    name.size = name.size < NAME_MAX_BYTES ? name.size : NAME_MAX_BYTES;
    tally_add(&t->tables[table], db, name, sums);
}

static void count_key(struct traffic *t, unsigned db, struct bytes key,
                      bool writes, double weight)
{
    const double sums[] = {weight, writes ? 0 : weight, writes ? weight : 0};
    struct bytes group = report_group(key, t->prefix.size);

    add(t, TRAFFIC_KEYS, db, key, sums);
    if (group.size > t->prefix.size && group.data[group.size - 1] == ':') {
        add(t, TRAFFIC_PREFIXES, db, group, sums);
    }
}

/* A line is: 1798257600.123000 [DB CLIENT] "NAME" "ARGUMENT"... */
void traffic_count(struct traffic *t, char *line, size_t size, double weight)
{
    char *open = memchr(line, '[', size),
         *close = memmem(line, size, "] \"", 3);
    char *client, name[COMMAND_FULL_NAME_MAX];

    if (open == NULL || close == NULL || close < open) {
        return;
    }
    unsigned db = (unsigned)strtoul(open + 1, &client, 10);
    uint32_t argc = split(t, close + 1, line + size);
    const struct bytes *argv = t->argv;
    const struct command *c = argc > 0 ? command_find(argv[0]) : NULL;
    if (c == NULL || client++ >= close) {
        return;
    }
    bool is_cut = size > CUT_LINE_BYTES && argc > 2 &&
                  bytes_is(argv[argc - 1], "(truncated)");
    if (is_cut) { /* drop the mark, and an argument of which too much is cut */
        argc -= argv[argc - 2].size < NAME_MAX_BYTES ? 2 : 1;
    }
    struct command_keys keys = traffic_keys(c, argc, argv, is_cut);
    /* The commands of a script have lines of their own. */
    bool uses_data = (c->flags & (COMMAND_READ | COMMAND_WRITE)) != 0 &&
                     (c->flags & COMMAND_TRIAL) == 0;
    bool writes = uses_data && (command_arity_fits(c->arity, argc)
                                    ? command_call_writes(c, argc, argv)
                                    : (c->flags & COMMAND_WRITE) != 0);
    bool is_wanted = t->prefix.size == 0;

    for (uint32_t i = 0; i < keys.n; i++) {
        struct bytes key = argv[command_key_at(&keys, i)];
        uint8_t access = i == 0 ? keys.first_access : keys.other_access;
        bool matches = bytes_starts(key, t->prefix);

        is_wanted |= matches;
        if (matches && uses_data) {
            count_key(t, db, key,
                      writes && (access & COMMAND_ACCESS_WRITE) != 0, weight);
        }
    }
    if (is_wanted) {
        const double sums[] = {weight, uses_data && !writes ? weight : 0,
                               writes ? weight : 0};

        add(t, TRAFFIC_COMMANDS, 0,
            bytes_of(command_called_name(c, argc, argv, name)), sums);
        add(t, TRAFFIC_CLIENTS, 0,
            (struct bytes){(const uint8_t *)client, (size_t)(close - client)},
            sums);
        for (size_t i = 0; i < TALLY_SUMS; i++) {
            t->total[i] += sums[i];
        }
    }
}
