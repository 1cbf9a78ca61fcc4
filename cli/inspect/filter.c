/* Selects log entries; see filter.h. */
#include "cli/inspect/filter.h"

#include "cli/verb/moment.h"
#include "cli/verb/match.h"
#include "util/value.h"

static int parse_time(const char *name, const char *text, uint64_t *out,
                      struct err_info *info)
{
    struct err_info why;
    return text == NULL || moment_parse(text, moment_now_ms(), out, &why) == 0
               ? 0
               : err_set(info, ERR_INVALID, "--%s: %.300s", name, why.message);
}

static int parse_commands(struct inspect_filter *f, const char *text,
                          struct err_info *info)
{
    struct bytes rest = bytes_of(text), name;
    char shown[64];
    while (value_next(&rest, ',', &name)) {
        const struct command *c = command_find(name);
        if (c == NULL) {
            return err_set(
                info, ERR_INVALID, "--command: '%s' is not a command",
                err_escape(shown, sizeof shown, name.data, name.size));
        }
        if (f->n_commands == INSPECT_FILTER_COMMANDS_MAX) {
            return err_set(info, ERR_INVALID, "--command: more than %d names",
                           INSPECT_FILTER_COMMANDS_MAX);
        }
        f->commands[f->n_commands++] = c->code;
    }
    return f->n_commands > 0
               ? 0
               : err_set(info, ERR_INVALID, "--command needs a name");
}

int inspect_filter_init(struct inspect_filter *f, const struct options *o,
                        struct err_info *info)
{
    *f = (struct inspect_filter){.from_index = o->from_index,
                                 .until_ms = UINT64_MAX,
                                 .patterns = &o->matches};
    int rv = parse_time("since", o->since, &f->since_ms, info);
    rv = rv == 0 ? parse_time("until", o->until, &f->until_ms, info) : rv;
    if (rv == 0 && f->since_ms > f->until_ms) {
        char since[MOMENT_TEXT_MAX], until[MOMENT_TEXT_MAX];
        return err_set(info, ERR_INVALID, "--since %s is after --until %s",
                       moment_format(since, f->since_ms),
                       moment_format(until, f->until_ms));
    }
    for (unsigned i = 0; rv == 0 && i < o->commands.n_items; i++) {
        rv = parse_commands(f, o->commands.items[i], info);
    }
    return rv;
}

static bool has_key(const struct option_list *patterns, const struct command *c,
                    uint32_t argc, const struct bytes *argv)
{
    struct command_keys keys = command_effects(c, argc, argv).keys;
    for (uint32_t i = 0; i < keys.n; i++) {
        if (match_key(patterns, argv[command_key_at(&keys, i)], NULL)) {
            return true;
        }
    }
    /* These commands can change any key without naming it, so they match every
     * pattern. */
    return c->code == COMMAND_CODE_FLUSHALL ||
           c->code == COMMAND_CODE_FLUSHDB || c->code == COMMAND_CODE_SWAPDB;
}

struct search {
    const struct inspect_filter *filter;
    bool found;
};

/* proposal_visit_cb */
static void visit(void *ctx, const struct command *c, uint32_t argc,
                  const struct bytes *argv)
{
    struct search *s = ctx;
    const struct inspect_filter *f = s->filter;
    bool is_named = f->n_commands == 0;
    for (unsigned i = 0; i < f->n_commands; i++) {
        is_named = is_named || f->commands[i] == c->code;
    }
    s->found = s->found || (is_named && (f->patterns->n_items == 0 ||
                                         has_key(f->patterns, c, argc, argv)));
}

bool inspect_filter_covers(const struct inspect_filter *f, uint64_t index,
                           uint64_t time_ms)
{
    return index >= f->from_index && time_ms >= f->since_ms &&
           time_ms <= f->until_ms;
}

bool inspect_filter_takes(const struct inspect_filter *f,
                          const struct proposal *p)
{
    struct search s = {f, f->patterns->n_items == 0 && f->n_commands == 0};
    if (!s.found && p != NULL) {
        proposal_visit(p, visit, &s);
    }
    return s.found;
}
