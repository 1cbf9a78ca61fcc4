#include "cli/shell/command_help.h"

#include "node/command/syntax.h"

static void print_syntax(FILE *out, const struct syntax *s)
{
    if (s != NULL) {
        (void)fprintf(out, "  %s%s%s\n", s->name,
                      s->arguments[0] != '\0' ? " " : "", s->arguments);
    }
}

bool command_help_print(FILE *out, char *const *words, int n_words)
{
    const struct command *c =
        n_words > 0 ? command_find(bytes_of(words[0])) : NULL;

    if (c == NULL) {
        return false;
    }
    const struct command_subcommand *sub =
        n_words > 1 ? command_subcommand_find(c, bytes_of(words[1])) : NULL;
    const struct syntax *s = syntax_find(c, sub);
    bool is_sub = sub != NULL && s != NULL;
    (void)fprintf(out, "%s: %s.\n", is_sub ? s->name : c->name,
                  is_sub ? s->summary : c->summary);
    /* Some commands, such as COMMAND, also work without a subcommand. */
    if (is_sub || c->subcommands == NULL || c->arity == -1) {
        print_syntax(out, s);
    }
    for (sub = c->subcommands; !is_sub && sub != NULL && sub->name != NULL;
         sub++) {
        print_syntax(out, syntax_find(c, sub));
    }
    return true;
}
