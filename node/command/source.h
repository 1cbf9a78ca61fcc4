/* The replicated state of a move, in which `concordctl import` copies a running
 * Redis (the source) into the cluster and follows its writes. cli/move performs
 * the move. These are its phases, with the IMPORT subcommands that change them:
 *
 *   none -BEGIN-> copying -AT-> following -OPEN-> open -a write-> done
 *   all but done -CANCEL-> aborting -DROP-> none
 *   aborting -RELEASE-> open, with a complete copy, from level 5 on
 *
 * In the phases copying, following and aborting, no key expires, and only
 * batches may write. A batch is a transaction that begins with IMPORT AT, and
 * carries data or writes of the source.
 *
 *   IMPORT                        return the state
 *   IMPORT BEGIN run new-run      delete an earlier copy, and start a new one
 *   IMPORT CLAIM run new-run      take the move over from another program
 *   IMPORT AT run step position   the batch runs if it is the next step
 *   IMPORT FAIL run reason        the copy has diverged, and must begin again
 *   IMPORT STOP finisher new-finisher undo    save how to reopen the source
 *   IMPORT OPEN run finisher      let clients write
 *   IMPORT RELEASE                the same for an operator without the source
 *   IMPORT CANCEL run, IMPORT DROP run        give up; delete the keys
 *
 * A run is a random number that identifies the program which copies, and a
 * finisher identifies the program which switches the clients over. A call names
 * the numbers that it expects, so a late call from a replaced program is
 * refused. Repeating a call is harmless. The node stores `position` and `undo`
 * without interpreting them.
 *
 * From feature level 6 on, `concordctl restore --online` uses batches too. In
 * its phase, clients can neither read nor write, and `finisher` is the number
 * of keys that OPEN demands:
 *
 *   none -RESTORE-> restoring -OPEN or DROP-> none
 *
 *   IMPORT RESTORE run new-run keys ms    like BEGIN; unless ms is 0, revisions
 *                                         continue above those of that time
 *   IMPORT KEEP SCRIPT|TOKEN expiry key value    in a batch: store that item
 *
 * The stored state (node/store/source.h): u8 phase | u8 was_open | u64 run |
 * u64 step | u64 finisher | position, undo and failure, each as varint size and
 * bytes */
#ifndef NODE_COMMAND_SOURCE_H
#define NODE_COMMAND_SOURCE_H

#include "node/command/command.h"
#include "node/command/transaction.h"
#include "node/store/source.h"

/* The most bytes of each of the texts position, undo and failure. */
enum { SOURCE_TEXT_MAX = 32 * 1024 };

#define SOURCE_ERROR_RESTORING                                                 \
    "LOADING the cluster is closed until concordctl restore --online has "     \
    "finished; if that has stopped, run it again"

/* The values that IMPORT returns, in their order. In the reply, each value
 * follows its name. */
enum source_field {
    SOURCE_PHASE,
    SOURCE_RUN,
    SOURCE_STEP,
    SOURCE_FINISHER,
    SOURCE_WAS_OPEN,
    SOURCE_KEYS, /* the number of keys in all databases */
    SOURCE_POSITION,
    SOURCE_UNDO,
    SOURCE_FAILURE,
    SOURCE_FIELDS
};

const char *source_phase_name(enum store_source phase);
/* Whether the last move or online restore was completed. */
bool source_is_complete(struct store *store);
/* Whether a key of STORE_TOKENS belongs to ONCE, not to a gateway's session. */
bool source_is_token(struct bytes key);

/* Whether a command with COMMAND_READ or COMMAND_WRITE may run in the current
 * phase. The first client write in the phase "open" changes the phase to
 * "done". Returns false after writing an error reply. */
bool source_admit(const struct command *c, struct command_env *env,
                  uint32_t argc, const struct bytes *argv,
                  struct buffer *reply);
/* Like transaction_run, for a batch (a transaction with COMMAND_IMPORTS). The
 * reply is OK or an error. A command that fails ends the batch, and is recorded
 * as the `failure` of the move. */
void source_run_batch(const struct transaction *t, struct command_env *env,
                      struct bytes *argv, struct buffer *reply);

#endif
