/* A move from a running Redis, as the cluster records it; cli/move performs it.
 *
 *   none -BEGIN-> copying -AT-> following -OPEN-> open -a write-> done
 *   all but done -CANCEL-> aborting -DROP-> none
 *
 * While it is copying, following or aborting, no key expires, and only batches
 * write. A batch is a transaction that begins with IMPORT AT.
 *
 *   IMPORT                        return the state
 *   IMPORT BEGIN run new-run      delete an earlier copy, and start a new one
 *   IMPORT CLAIM run new-run      take the move over from another program
 *   IMPORT AT run step position   the batch runs if it is the next step
 *   IMPORT FAIL run reason        the copy has diverged, and must begin again
 *   IMPORT STOP finisher new-finisher undo    note how to reopen the source
 *   IMPORT OPEN run finisher      let clients write
 *   IMPORT RELEASE                the same for an operator without the source
 *   IMPORT CANCEL run, IMPORT DROP run        give up; delete the keys
 *
 * Runs and finishers are random numbers. A call names those that it expects, so
 * a late call of a replaced program is refused. Repeating a call is harmless.
 * The node does not interpret position and undo.
 *
 * The item (node/store/source.h): u8 phase | u8 was_open | u64 run | u64 step |
 * u64 finisher | position, undo and failure, each as varint size and bytes */
#ifndef NODE_COMMAND_SOURCE_H
#define NODE_COMMAND_SOURCE_H

#include "node/command/command.h"
#include "node/command/transaction.h"
#include "node/store/source.h"

enum { SOURCE_TEXT_MAX = 32 * 1024 }; /* of position, undo and failure */

/* The elements of the array that IMPORT returns; their names alternate with
 * them. */
enum source_field {
    SOURCE_PHASE,
    SOURCE_RUN,
    SOURCE_STEP,
    SOURCE_FINISHER,
    SOURCE_WAS_OPEN,
    SOURCE_KEYS, /* of all databases */
    SOURCE_POSITION,
    SOURCE_UNDO,
    SOURCE_FAILURE,
    SOURCE_FIELDS
};

const char *source_phase_name(enum store_source phase);

/* Call it before a command with COMMAND_WRITE runs. False after writing an
 * error reply. */
bool source_admit(const struct command *c, struct command_env *env,
                  uint32_t argc, const struct bytes *argv,
                  struct buffer *reply);
/* As transaction_run, for one with COMMAND_IMPORTS. The reply is OK or an
 * error. A command that fails ends the batch, and is recorded as a failure. */
void source_run_batch(const struct transaction *t, struct command_env *env,
                      struct bytes *argv, struct buffer *reply);

#endif
