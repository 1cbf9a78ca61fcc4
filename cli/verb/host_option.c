/* Decides whether -h means --help or -h HOST; see host_option.h. */
#include "cli/verb/host_option.h"

#include <string.h>

#include "cli/verb/command_line.h"
#include "cli/verb/habit.h"
#include "node/command/command.h"

/* The words of a line, without its options. */
struct call {
    const char *first, *second;
    int n_words;
    bool has_foreign_option; /* an option of another tool, such as -p */
};

static struct call read_call(char *const *words, int n_words)
{
    struct call call = {.first = words[0], .n_words = 1};
    bool has_options = true;
    for (int at = 1; at < n_words; at++) {
        const char *word = words[at];
        int id = has_options ? option_find(word) : -1;
        if (id >= 0) {
            at += option_value((enum option_id)id) != NULL &&
                  strchr(word, '=') == NULL;
        } else if (has_options && strcmp(word, "--") == 0) {
            has_options = false;
        } else {
            call.has_foreign_option |= has_options && habit_is_option(word);
            call.second = call.n_words++ == 1 ? word : call.second;
        }
    }
    return call;
}

static bool begins_call(const struct verb_table *table, const char *word)
{
    return verb_begins_with(table, word) || strcmp(word, "help") == 0 ||
           strcmp(word, "version") == 0 || command_find(bytes_of(word)) != NULL;
}

/* Whether the words, at least two, are meant for the verb or command that the
 * first word begins. */
static bool is_one_call(const struct verb_table *table, struct call call)
{
    char name[64];
    (void)snprintf(name, sizeof name, "%s %s", call.first, call.second);
    const struct verb *pair = verb_find(table, name);
    const struct verb *verb = verb_find(table, call.first);
    const struct command *command = command_find(bytes_of(call.first));
    bool is_subcommand =
        command != NULL &&
        command_subcommand_find(command, bytes_of(call.second)) != NULL;

    if (call.n_words == 2 && (pair != NULL || is_subcommand)) {
        return true;
    }
    if (begins_call(table, call.second)) {
        return false;
    }
    return is_subcommand ||
           (pair != NULL && command_line_fits(pair, call.n_words - 2)) ||
           (verb != NULL && command_line_fits(verb, call.n_words - 1)) ||
           (command != NULL && command->subcommands == NULL &&
            (command->arity < 0 || call.n_words <= command->arity));
}

bool host_option_names_host(const struct verb_table *table, char *const *words,
                            int n_words)
{
    struct call call = read_call(words, n_words);
    return call.has_foreign_option || !begins_call(table, call.first) ||
           (call.n_words > 1 && !is_one_call(table, call));
}
