/* Reports an error to the program: -1, errno and a message. */
#ifndef PERSIST_ERROR_H
#define PERSIST_ERROR_H

#include "util/err.h"

/* Store the message for this thread, set errno and return -1. Return 0 for code
 * 0. If info is NULL or has no message, the code's text is used. */
int error_return(int code, const struct err_info *info);
/* The same with a formatted message. */
int error_say(int code, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Unless code is 0, set the message "cannot VERB PATH: CAUSE". Returns code. */
int error_about(struct err_info *info, int code, const char *verb,
                const char *path);
/* Return the errno value of a code. */
int error_number(int code);

#endif
