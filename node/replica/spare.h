/* Timing for spare followers: those that the last majority did not need. See
 * README.md. */
#ifndef NODE_REPLICA_SPARE_H
#define NODE_REPLICA_SPARE_H

enum {
    /* After a message, a spare follower is left out for this time. It gets the
     * next one together with the others, and can show that it is faster. */
    SPARE_INTERVAL_MS = 4,
    /* Without a next one, it gets what it lacks after this time. */
    SPARE_DELAY_MS = SPARE_INTERVAL_MS + 1
};

#endif
