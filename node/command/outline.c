/* Collects the facts about the commands of a proposal; see outline.h. */
#include "node/command/outline.h"

#include "node/command/category.h"
#include "node/command/encoding.h"
#include "util/err.h"
#include "util/memory.h"
#include "util/number.h"

static bool takes_job(const struct command *c)
{
    return (c->flags & (COMMAND_TAKES | COMMAND_MOVES | COMMAND_DRAINS)) != 0 &&
           (c->categories & (CATEGORY_LIST | CATEGORY_STREAM)) != 0;
}

/* A single long string is no reason to pause: copying it is one step. */
static bool is_large(const struct command *c, uint32_t argc, size_t size)
{
    return argc > OUTLINE_SHORT_ARGS_MAX ||
           (size > OUTLINE_SHORT_BYTES_MAX &&
            (c->last_key < 0 ||
             (c->flags & (COMMAND_COLLECTIONS | COMMAND_LONG | COMMAND_DUMPED |
                          COMMAND_USERS)) != 0));
}

void outline_add(struct outline *o, const struct command *c, uint32_t argc,
                 const struct bytes *argv, size_t size)
{
    struct command_effects e = command_effects(c, argc, argv);

    o->traits |= (takes_job(c) ? OUTLINE_TAKES_JOB : 0) |
                 (e.is_long ? OUTLINE_SCANS : 0) |
                 (e.reply != COMMAND_REPLY_SMALL ? OUTLINE_RETURNS : 0) |
                 (is_large(c, argc, size) ? OUTLINE_IS_LARGE : 0);
    o->growth.bytes =
        number_min(o->growth.bytes + e.growth.bytes, COMMAND_PROCESSED_MAX);
    o->growth.n_copies += e.growth.n_copies;
    o->growth.n_elements += number_min(e.growth.n_elements, COMMAND_ARGS_MAX);
    o->n_args += argc;
    o->n_moves += (c->flags & COMMAND_MOVES) != 0;
    o->categories |= c->categories;
    o->flags |=
        c->subcommands != NULL ? command_called_flags(c, argc, argv) : c->flags;
}

int outline_read(struct outline *o, const struct command *c, uint32_t argc,
                 struct byte_reader *r)
{
    enum { FEW_ARGS = 32 };
    struct bytes few[FEW_ARGS], *argv = NULL;
    const uint8_t *start = r->at;
    bool is_valid;

    /* The row has all facts of the other commands. */
    if (c->effects != NULL || c->subcommands != NULL) {
        argv = argc <= FEW_ARGS ? few : memory_alloc(argc * sizeof *argv);
        if (argv == NULL) {
            return ERR_NOMEM;
        }
    }
    is_valid = command_decode_args(r, c, argc, argv);
    if (is_valid) {
        outline_add(o, c, argc, argv, (size_t)(r->at - start));
    }
    if (argc > FEW_ARGS) {
        memory_free(argv);
    }
    return is_valid ? 0 : ERR_CORRUPT;
}

bool outline_is_plain(const struct outline *o)
{
    return (o->traits & (OUTLINE_SCANS | OUTLINE_RETURNS)) == 0 &&
           (o->flags &
            (COMMAND_READ | COMMAND_MOVES | COMMAND_NO_TRIAL | COMMAND_IMPORTS |
             COMMAND_REVISES | COMMAND_REWRITES)) == 0 &&
           (o->categories & CATEGORY_HYPERLOGLOG) == 0 &&
           o->growth.bytes + o->growth.n_copies == 0;
}
