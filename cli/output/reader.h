/* Ends verbs that print without end, as in `watch | head -1`. */
#ifndef CLI_OUTPUT_READER_H
#define CLI_OUTPUT_READER_H

#include <stdbool.h>

/* Flush stdout, and return whether it has failed. A pipe without a reader fails
 * even if there is nothing to write, normally with SIGPIPE. */
bool reader_is_gone(void);

#endif
