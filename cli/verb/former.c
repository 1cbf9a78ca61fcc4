/* Translates the options of release 0.1 that were renamed or have no effect any
 * more; see former.h. */
#include "cli/verb/former.h"

#include <string.h>

enum successor { NO_EFFECT, BINARY, ARGUMENT };

static const struct {
    const char *verb;
    enum option_id option;
    enum successor successor;
} formers[] = {
    {"scan", OPTION_COUNT, NO_EFFECT},
    {"export", OPTION_COUNT, NO_EFFECT},
    {"import", OPTION_WINDOW, NO_EFFECT},
    {"import", OPTION_LINE_BYTES, NO_EFFECT},
    {"local up", OPTION_SERVER, BINARY},
    {"local kill", OPTION_NODE, ARGUMENT},
    {"local pause", OPTION_NODE, ARGUMENT},
    {"local resume", OPTION_NODE, ARGUMENT},
    {"local restart", OPTION_NODE, ARGUMENT},
};

void former_translate(struct invocation *in)
{
    struct options *o = &in->options;

    for (size_t i = 0; i < sizeof formers / sizeof *formers; i++) {
        bool *is_seen = &o->seen.has[formers[i].option];

        if (!*is_seen || in->verb == NULL ||
            strcmp(in->verb->name, formers[i].verb) != 0) {
            continue;
        }
        *is_seen = false;
        switch (formers[i].successor) {
        case NO_EFFECT:
            verb_fail(EXIT_CODE_OK, "--%s has no effect any more; remove it",
                      option_name(formers[i].option));
            break;
        case BINARY:
            o->binary = o->binary != NULL ? o->binary : o->server;
            o->seen.has[OPTION_BINARY] = true;
            break;
        case ARGUMENT:
            /* Removing the option has freed a slot of argv, so `args` cannot
             * overflow. */
            in->args[in->n_args++] = (char *)o->node;
            break;
        }
    }
}
