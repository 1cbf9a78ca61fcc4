/* Detects a "freeze": this process did not run for a while, for example because
 * it or its virtual machine was suspended.
 *
 * A request that the process reads afterwards may have waited in a socket for
 * that long. Its sender may have given up by then, or sent it to another node.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_FREEZE_H
#define NODE_CLIENT_FREEZE_H

#include <stdint.h>

#include "node/wire/io.h"

/* Times are those of node_io.now_ms. That clock skips pauses of the process
 * (paused_ms), but length_ms includes them. */
struct freeze {
    const struct node_io *io;       /* NULL until the event loop has run */
    uint64_t running_ms, paused_ms; /* when the event loop last ran */
    uint64_t length_ms, end_ms;
};

/* Record that the event loop is running; io is retained. Call it at least every
 * REPLICA_TICK_MS; a long gap between two calls counts as a freeze. */
void freeze_note_running(struct freeze *f, const struct node_io *io);
/* The length of a freeze that may have delayed the input of a connection which
 * was opened at opened_ms; 0: there was none. */
uint64_t freeze_delay_ms(const struct freeze *f, uint64_t opened_ms,
                         uint64_t now_ms);

#endif
