/* Classifies a command as a read, which is safe to repeat, or a write. */
#include "cli/cluster/kind.h"

#include "node/command/command.h"

enum client_kind kind_of_request(const struct request *command)
{
    const uint64_t repeatable =
        COMMAND_READ | COMMAND_REPORTS | COMMAND_SETS_CONNECTION;
    const struct bytes names[] = {
        bytes_of(command->args[0]),
        bytes_of(command->n_args > 1 ? command->args[1] : "")};
    const struct command *c = command_find(names[0]);

    return c != NULL && (command_called_flags(c, 2, names) & repeatable) != 0
               ? CLIENT_READ
               : CLIENT_WRITE;
}
