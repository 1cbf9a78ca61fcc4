/* Completion of a command line; see complete.h. */
#include "cli/shell/complete.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/verb/command_line.h"
#include "node/command/command.h"

/* Add a word if it begins with what is typed. */
static void add(struct completion *c, const char *word, size_t size,
                const char *help)
{
    if (c->n_items == COMPLETE_MAX || size >= COMPLETE_WORD_MAX ||
        strlen(c->typed) > size || memcmp(word, c->typed, strlen(c->typed))) {
        return;
    }
    for (size_t i = 0; i < c->n_items; i++) {
        if (strlen(c->items[i].word) == size &&
            memcmp(c->items[i].word, word, size) == 0) {
            return;
        }
    }
    struct candidate *item = &c->items[c->n_items++];
    memcpy(item->word, word, size);
    item->word[size] = '\0';
    item->help = help;
}

/* Add the words of "a|b|c". */
static void add_choices(struct completion *c, const char *choices)
{
    while (*choices != '\0') {
        size_t size = strcspn(choices, "| ");
        add(c, choices, size, "");
        choices += size;
        if (*choices != '|') {
            break;
        }
        choices++;
    }
}

/* Add a name in the case in which the word is typed. */
static void add_in_case(struct completion *c, const char *capitals,
                        const char *help)
{
    char name[COMPLETE_WORD_MAX];
    bool upper = isupper((unsigned char)c->typed[0]) != 0;
    size_t size = 0;
    for (; capitals[size] != '\0'; size++) {
        int letter = (unsigned char)capitals[size];
        name[size] = (char)(upper ? letter : tolower(letter));
    }
    add(c, name, size, help);
}

static void add_commands(struct completion *c)
{
    unsigned n;
    const struct command *commands = command_table(&n);
    for (unsigned i = 0; i < n; i++) {
        add_in_case(c, commands[i].name, commands[i].summary);
    }
}

static void add_subcommands(struct completion *c, const char *name)
{
    const struct command *command = command_find(bytes_of(name));
    const struct command_subcommand *s =
        command != NULL ? command->subcommands : NULL;
    for (; s != NULL && s->name != NULL; s++) {
        add_in_case(c, s->name, "");
    }
}

/* Add the first words of verbs, or the second ones after `first`. */
static void add_verbs(struct completion *c, const struct verb_table *table,
                      const char *first)
{
    size_t first_size = first == NULL ? 0 : strlen(first);
    for (size_t i = 0; i < table->n_rows; i++) {
        const char *name = table->rows[i].name;
        const char *help = table->rows[i].summary;
        size_t size = strcspn(name, " ");
        if (first == NULL) {
            add(c, name, size, name[size] == '\0' ? help : "");
        } else if (size == first_size && name[size] == ' ' &&
                   memcmp(name, first, size) == 0) {
            add(c, name + size + 1, strlen(name + size + 1), help);
        }
    }
}

static void add_options(struct completion *c, const struct verb *verb,
                        bool has_credentials)
{
    struct option_set set = {OPTION(HELP), OPTION(VERSION)};
    if (verb != NULL) {
        set = command_line_options(verb);
    }
    if (!has_credentials) {
        option_set_remove(&set, &option_credentials);
    }
    for (int i = 0; i < OPTION_N; i++) {
        char word[COMPLETE_WORD_MAX];
        if (set.has[i]) {
            int size = snprintf(word, sizeof(word), "--%s",
                                option_name((enum option_id)i));
            add(c, word, (size_t)size, "");
        }
    }
}

static void add_value(struct completion *c, int option)
{
    const char *value = option_value((enum option_id)option);
    if (option_is_choice((enum option_id)option)) {
        add_choices(c, value);
    }
    c->files = strcmp(value, "FILE") == 0 || strcmp(value, "DIRECTORY") == 0;
}

static int by_word(const void *a, const void *b)
{
    return strcmp(((const struct candidate *)a)->word,
                  ((const struct candidate *)b)->word);
}

/* The words of the verb, and how many arguments follow it. */
struct context {
    const char *first;
    const struct verb *verb;
    int n_args;
    const char *first_arg;
    bool in_shell;
};

static void take_word(struct context *x, const struct verb_table *table,
                      const char *word)
{
    char name[COMPLETE_WORD_MAX];
    snprintf(name, sizeof(name), "%s%s%s", x->first == NULL ? "" : x->first,
             x->first == NULL ? "" : " ", word);
    const struct verb *verb = verb_find(table, name);
    if (verb != NULL && x->n_args == 0) {
        x->verb = verb;
    } else if (x->first != NULL) {
        x->first_arg = x->n_args++ == 0 ? word : x->first_arg;
    }
    x->first = x->first == NULL ? word : x->first;
}

/* The options that may follow the words so far. */
static void add_fitting_options(struct completion *c,
                                const struct verb_table *table,
                                const struct context *x)
{
    if (x->verb == NULL && x->first != NULL &&
        command_find(bytes_of(x->first)) != NULL) {
        if (!x->in_shell) { /* the shell would send them to the node */
            add_options(c, verb_find(table, "exec"), true);
        }
    } else if (x->verb == NULL || !x->verb->verbatim || x->n_args == 0) {
        add_options(c, x->verb, !x->in_shell);
    }
}

static void add_first_argument(struct completion *c, const struct verb *verb)
{
    const char *usage = verb->usage == NULL ? "" : verb->usage;
    c->files = strstr(usage, "FILE") != NULL || strstr(usage, "DIR") != NULL;
    if (strncmp(usage, "COMMAND", 7) == 0) {
        add_commands(c);
    } else if (islower((unsigned char)usage[0])) {
        add_choices(c, usage);
    } else if (strstr(usage, "NODE") != NULL && verb->options.has[OPTION_DIR]) {
        add_choices(c, "leader");
    }
}

static void complete(struct completion *c, const struct verb_table *table,
                     char *const *words, int n_words, bool in_shell)
{
    struct context x = {.in_shell = in_shell};
    bool is_help = n_words > 1 && strcmp(words[0], "help") == 0;
    int option = -1; /* whose value is the next word */
    c->typed = words[n_words - 1];
    c->n_items = 0;
    c->files = false;
    for (int i = is_help; i < n_words - 1; i++) {
        /* bash splits --name=value into three words. */
        if (strcmp(words[i], "=") == 0) {
            continue;
        }
        if (strcmp(words[i], "--") == 0) {
            /* A program follows, as in `lock NAME -- COMMAND`. */
            c->files = x.verb != NULL && x.verb->usage != NULL &&
                       strstr(x.verb->usage, "-- COMMAND") != NULL;
            return;
        }
        bool is_value = option >= 0;
        option = is_value ? -1 : option_find(words[i]);
        if (option >= 0 && (option_value((enum option_id)option) == NULL ||
                            strchr(words[i], '=') != NULL)) {
            option = -1;
        } else if (!is_value && option < 0 && words[i][0] != '-') {
            take_word(&x, table, words[i]);
        }
    }
    c->typed += strcmp(c->typed, "=") == 0;
    if (option >= 0) {
        add_value(c, option);
    } else if (c->typed[0] == '-') {
        add_fitting_options(c, table, &x);
    } else if (x.first == NULL) {
        add_verbs(c, table, NULL);
        /* Outside the shell, the many commands would hide the verbs. */
        if (in_shell || c->n_items == 0) {
            add_commands(c);
        }
        if (in_shell && !is_help) {
            add_choices(c, "help|exit|quit|clear");
        }
    } else if (x.n_args == 0) {
        if (x.verb == NULL || strchr(x.verb->name, ' ') == NULL) {
            add_verbs(c, table, x.first);
            add_subcommands(c, x.first);
        }
        if (x.verb != NULL && !is_help) {
            add_first_argument(c, x.verb);
        }
    } else if (x.n_args == 1 && strcmp(x.first, "exec") == 0) {
        add_subcommands(c, x.first_arg);
    }
    qsort(c->items, c->n_items, sizeof(c->items[0]), by_word);
}

void complete_words(struct completion *c, const struct verb_table *table,
                    char *const *words, int n_words)
{
    complete(c, table, words, n_words, false);
}

void complete_line(struct completion *c, const struct verb_table *table,
                   const char *line)
{
    static char text[4096];
    char *words[COMPLETE_WORDS_MAX];
    int n = 0;
    snprintf(text, sizeof(text), "%s", line);
    char *at = text;
    while (n < COMPLETE_WORDS_MAX) {
        at += strspn(at, " ");
        words[n++] = at;
        at += strcspn(at, " ");
        if (*at == '\0') {
            break;
        }
        *at++ = '\0';
    }
    complete(c, table, words, n, true);
}
