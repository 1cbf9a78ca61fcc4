/* Completion of a command line: the only source for bash, zsh, fish and the
 * interactive shell. Pure. */
#ifndef CLI_SHELL_COMPLETE_H
#define CLI_SHELL_COMPLETE_H

#include "cli/verb/verb.h"

enum { COMPLETE_MAX = 512, COMPLETE_WORD_MAX = 64, COMPLETE_WORDS_MAX = 64 };

struct candidate {
    char word[COMPLETE_WORD_MAX];
    const char *help; /* "" if there is none */
};

struct completion {
    const char *typed; /* the incomplete word; borrowed */
    bool files;        /* file names are candidates too */
    size_t n_items;
    struct candidate items[COMPLETE_MAX]; /* sorted, without duplicates */
};

/* Complete the last of the words that follow "concordctl". */
void complete_words(struct completion *c, const struct verb_table *table,
                    char *const *words, int n_words);

/* Complete a line of the interactive shell. */
void complete_line(struct completion *c, const struct verb_table *table,
                   const char *line);

#endif
