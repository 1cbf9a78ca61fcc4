/* A callback of the program may leave by a C++ exception, or end its thread.
 * This folder is compiled with -fexceptions, so that both run the handlers of
 * pthread_cleanup_push. */
#ifndef PERSIST_UNWIND_H
#define PERSIST_UNWIND_H

#include <pthread.h>

/* Run the statement; call undo(arg) only if it is left in such a way. */
#define UNWIND_WITH(undo, arg, statement)                                      \
    do {                                                                       \
        pthread_cleanup_push(undo, arg);                                       \
        statement;                                                             \
        pthread_cleanup_pop(0);                                                \
    } while (0)

#endif
