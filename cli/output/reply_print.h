/* Printing of replies. */
#ifndef CLI_OUTPUT_REPLY_PRINT_H
#define CLI_OUTPUT_REPLY_PRINT_H

#include <hiredis/hiredis.h>
#include <stdio.h>

#include "cli/output/json_write.h"

/* Print a value and a newline; escaped for a terminal. */
void reply_print_value(FILE *out, const char *data, size_t size, bool terminal);

/* Print a reply, one line for each element; nested ones are indented. */
void reply_print_text(FILE *out, const redisReply *reply, bool terminal);
void reply_print_json(struct json_writer *w, const char *name,
                      const redisReply *reply);

/* If the command with these words replies with text of several lines, as INFO
 * does, print that text and return true. */
bool reply_print_report(FILE *out, char *const *words, int n_words,
                        const redisReply *reply, bool terminal);

/* Print as redis-cli does: quoted strings, numbered elements, types. */
void reply_print_typed(FILE *out, const redisReply *reply);

#endif
