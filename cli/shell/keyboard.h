/* Reads the keyboard for libedit, whose own reader silently drops bytes that
 * are not UTF-8. This reader replaces them by U+FFFD, so that the shell can
 * refuse the line. It also decodes the escape sequences of the editing keys,
 * and drops all others. */
#ifndef CLI_SHELL_KEYBOARD_H
#define CLI_SHELL_KEYBOARD_H

#include <histedit.h>
#include <stdbool.h>

/* Call after the editor is chosen, because that resets the bindings. */
void keyboard_attach(EditLine *edit);
/* Read a line, like el_gets. */
const char *keyboard_read_line(EditLine *edit, int *size);
/* Whether the line that was read last contains a replaced byte. */
bool keyboard_is_damaged(const char *line);

#endif
