/* Finds out whether a command blocks, and how it can be retried; see
 * traits.h. */
#include "cli/cluster/traits.h"

#include <stdlib.h>

#include "node/command/blocking.h"
#include "node/command/category.h"
#include "node/command/revision.h"

static int64_t wait_of(uint64_t timeout_ms)
{
    return timeout_ms == 0 || timeout_ms > TRAITS_FOREVER_MS
               ? TRAITS_FOREVER_MS
               : (int64_t)timeout_ms;
}

static void find_wait(struct traits *t, uint32_t argc, const struct bytes *argv)
{
    struct buffer ignored = {0};
    const struct command *c = command_check(argc, argv, &ignored);
    struct blocking_call call;
    struct changes_call changes;

    if (c != NULL && c->code == COMMAND_CODE_CHANGES) {
        if (changes_parse(argc, argv, &changes, &ignored) && changes.blocks) {
            t->wait_ms = wait_of(changes.block_ms);
        }
    } else if (c != NULL && blocking_describe(c, argc, argv, &call)) {
        t->wait_ms = wait_of(call.timeout_ms);
        /* In the arguments of XREAD, the ids follow the keys. */
        for (uint32_t i = 0; call.kind == BLOCKING_READ && i < call.n_keys;
             i++) {
            t->reads_from_now |= bytes_is(call.keys[call.n_keys + i], "$");
        }
    }
    buffer_close(&ignored);
}

struct traits traits_of(const struct request *command)
{
    const struct command *c = command_find(bytes_of(command->args[0]));
    uint32_t argc = (uint32_t)command->n_args;
    struct traits t = {0};
    struct bytes *argv;

    if (c == NULL) {
        return t;
    }
    t.takes_token =
        command_writes(c, argc) && (c->flags & COMMAND_IMPORTS) == 0;
    t.is_script = (c->flags & COMMAND_TRIAL) != 0;
    argv = (c->categories & CATEGORY_BLOCKING) != 0 ||
                   c->code == COMMAND_CODE_CHANGES
               ? calloc(argc, sizeof *argv)
               : NULL;
    if (argv != NULL) {
        for (uint32_t i = 0; i < argc; i++) {
            argv[i] = bytes_of(command->args[i]);
            argv[i].size =
                command->sizes != NULL ? command->sizes[i] : argv[i].size;
        }
        find_wait(&t, argc, argv);
        free(argv);
    }
    return t;
}
