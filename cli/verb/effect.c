/* Warns of command-line options that have no effect; see effect.h. */
#include "cli/verb/effect.h"

#include <string.h>

void effect_warn(const struct invocation *in, const struct option_set *ignored,
                 const char *reason)
{
    for (int id = 0; id < OPTION_N; id++) {
        if (ignored->has[id] && in->options.seen.has[id]) {
            verb_fail(0, "warning: --%s has no effect %s",
                      option_name((enum option_id)id), reason);
        }
    }
}

void effect_warn_literal(const struct invocation *in)
{
    for (int i = 0; i < in->n_args; i++) {
        if (strpbrk(in->args[i], "*?[") != NULL) {
            verb_fail(0,
                      "warning: '%s' is taken literally; for a pattern, use "
                      "'concordctl %s --match PATTERN'",
                      in->args[i], in->verb->name);
            return;
        }
    }
    if (in->n_args > 0 && strcmp(in->args[0], "0") == 0 &&
        strcmp(in->verb->name, "scan") == 0) {
        verb_fail(0, "warning: '0' is a prefix, not a cursor; for all keys, "
                     "use 'concordctl scan'");
    }
}

void effect_check(const struct invocation *in)
{
    static const struct option_set output = {OPTION(OUTPUT)};
    struct option_set connection = {OPTION(ENDPOINTS), OPTION(DIRECT)};
    const struct options *o = &in->options;
    if (in->verb->connects != NULL && !in->verb->connects(in)) {
        option_set_add(&connection, &option_credentials);
        effect_warn(in, &connection, "here, because no node is contacted");
    }
    if (verb_wants_json(in) && (o->raw || o->address)) {
        effect_warn(in, &output, o->raw ? "with --raw" : "with --address");
    }
}
