/* Decides whether a line of the shell is a verb or a Redis command; see
 * meaning.h. */
#include "cli/shell/meaning.h"

#include <string.h>

#include "cli/verb/command_line.h"
#include "node/command/category.h"
#include "node/command/command.h"

static bool command_takes_arguments(const struct command *c,
                                    const struct words *w)
{
    if (c->arity < 0 ? w->n_words < -c->arity : w->n_words != c->arity) {
        return false;
    }
    /* `scan user:` is the verb, because "user:" is not a valid cursor for the
     * command SCAN. */
    return c->code != COMMAND_CODE_SCAN ||
           strspn(w->words[1], "0123456789") == w->sizes[1];
}

bool meaning_is_verb(const struct verb_table *table, const struct words *w,
                     bool in_transaction)
{
    const struct command *command = command_find(bytes_of(w->words[0]));
    char name[64];

    /* Lower-case `import` is always the verb. The command IMPORT exists only to
     * support that verb, and must be typed in capitals. */
    if (command == NULL || command->code == COMMAND_CODE_IMPORT) {
        return verb_begins_with(table, w->words[0]);
    }
    (void)snprintf(name, sizeof name, "%s %s", w->words[0],
                   w->n_words > 1 ? w->words[1] : "");
    const struct verb *verb = verb_find(table, name);
    int n_named = verb != NULL ? 2 : 1;
    verb = verb != NULL ? verb : verb_find(table, w->words[0]);
    if (verb == NULL) {
        return false;
    }
    for (int i = n_named; i < w->n_words; i++) {
        if (!w->is_quoted[i] && option_has_form(w->words[i])) {
            return true;
        }
    }
    return !in_transaction && command_line_fits(verb, w->n_words - n_named) &&
           (n_named == 2 || (command->categories & CATEGORY_PUBSUB) != 0 ||
            !command_takes_arguments(command, w));
}
