/* Warns of command-line options that have no effect; see effect.h. */
#include "cli/verb/effect.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/verb/habit.h"

/* After "2>&1 |", a program would read a warning as a part of the result. */
static bool may_warn(void)
{
    struct stat out, err;
    return fstat(STDOUT_FILENO, &out) != 0 || fstat(STDERR_FILENO, &err) != 0 ||
           !S_ISFIFO(out.st_mode) || out.st_dev != err.st_dev ||
           out.st_ino != err.st_ino;
}

void effect_warn(const struct invocation *in, const struct option_set *ignored,
                 const char *reason)
{
    for (int id = 0; id < OPTION_N; id++) {
        if (ignored->has[id] && in->options.seen.has[id] && may_warn()) {
            verb_fail(0, "warning: --%s has no effect %s",
                      option_name((enum option_id)id), reason);
        }
    }
}

void effect_warn_literal(const struct invocation *in)
{
    for (int i = 0; i < in->n_args; i++) {
        if (strpbrk(in->args[i], "*?[") != NULL && may_warn()) {
            verb_fail(0,
                      "warning: '%s' is taken literally; for a pattern, use "
                      "'concordctl %s --match PATTERN'",
                      in->args[i], in->verb->name);
            return;
        }
    }
    if (in->n_args > 0 && strcmp(in->args[0], "0") == 0 &&
        strcmp(in->verb->name, "scan") == 0 && may_warn()) {
        verb_fail(0, "warning: '0' is a prefix, not a cursor; for all keys, "
                     "use 'concordctl scan'");
    }
}

/* Only a known name is printed, because other text can be a password. */
void effect_warn_argument(const char *word, const char *advice)
{
    if ((habit_is_option(word) || option_find(word) >= 0) && may_warn()) {
        verb_fail(0,
                  "warning: '%.*s' is sent as data, not used as an option; %s",
                  (int)strcspn(word, "="), word, advice);
    }
}

/* The values are not printed, because a URL can have a password. */
static void warn_overridden(const struct options *o)
{
    for (int id = 0; id < OPTION_N; id++) {
        if (o->overridden.has[id] && may_warn()) {
            verb_fail(0,
                      "warning: --%s has different values, and only the last "
                      "is used%s",
                      option_name((enum option_id)id),
                      id == OPTION_ENDPOINTS
                          ? "; to use several nodes, separate them with commas"
                          : "");
        }
    }
}

void effect_check(const struct invocation *in)
{
    static const struct option_set output = {OPTION(OUTPUT)};
    static const struct option_set endpoints = {OPTION(ENDPOINTS)};
    struct option_set connection = {OPTION(ENDPOINTS), OPTION(DIRECT)};
    const struct options *o = &in->options;
    warn_overridden(o);
    if (in->verb->connects != NULL && !in->verb->connects(in)) {
        option_set_add(&connection, &option_credentials);
        effect_warn(in, &connection, "here, because no node is contacted");
    } else if (o->endpoints != NULL && o->endpoints[0] == '\0') {
        effect_warn(in, &endpoints, "when it is empty");
    }
    if (verb_wants_json(in) && (o->raw || o->address)) {
        effect_warn(in, &output, o->raw ? "with --raw" : "with --address");
    }
}
