/* Reads the keys for libedit, whose own reader silently drops bytes that are
 * not UTF-8. Here they become U+FFFD, so that the line can be refused. */
#ifndef CLI_SHELL_KEYBOARD_H
#define CLI_SHELL_KEYBOARD_H

#include <histedit.h>
#include <stdbool.h>

void keyboard_attach(EditLine *edit);
/* As el_gets. */
const char *keyboard_read_line(EditLine *edit, int *size);
/* Whether the line that was read last contains a replaced byte. */
bool keyboard_is_damaged(const char *line);

#endif
