/* Sets: the commands on single members. sets_combine.c combines sets. */
#include <stdlib.h>

#include "node/command/elements.h"
#include "node/resp/number.h"

/* ---- writes ---- */

static bool add(struct collection *c, struct bytes name)
{
    return collection_put(c, name, (struct bytes){NULL, 0});
}

void command_sadd(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct collection c;
    int64_t n_new = 0;

    if (!command_open(env, argv[1], STORE_SET, &c, reply) ||
        !command_may_add_arguments(env, argc - 2, 2, argc, argv, reply)) {
        return;
    }
    for (uint32_t i = 2; i < argc; i++) {
        n_new += add(&c, argv[i]);
    }
    if (command_save(env, &c, "sadd", reply)) {
        resp_integer(reply, n_new);
    }
}

void command_srem(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    command_remove_names(env, STORE_SET, argc, argv, reply);
}

void command_smove(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct collection from, to;
    bool found;

    (void)argc;
    if (!command_open(env, argv[1], STORE_SET, &from, reply) ||
        (from.count > 0 &&
         !command_open(env, argv[2], STORE_SET, &to, reply))) {
        return;
    }
    found = collection_get(&from, argv[3], NULL);
    if (!found || command_same_bytes(argv[1], argv[2])) {
        resp_integer(reply, found);
    } else if (command_may_add(env, 1, argv[3].size, reply)) {
        resp_integer(reply, 1);
        (void)collection_remove(&from, argv[3]);
        (void)add(&to, argv[3]);
        command_save_replied(env, &from, "srem", reply, start);
        command_save_replied(env, &to, "sadd", reply, start);
    }
}

/* Reply with n random members, where n is less than the size of the set. Remove
 * them only if the reply is within the limits. */
static void pop_some(struct command_env *env, struct collection *c, uint64_t n,
                     struct buffer *reply)
{
    size_t start = buffer_size(reply);
    uint64_t *ranks = command_sample(env, c->count, n, reply);

    if (ranks != NULL &&
        command_reply_ranks(env, c, ranks, n, &element_form_member, reply)) {
        /* Remove from the highest position down, so that the remaining
         * positions stay valid. */
        for (uint64_t i = n; i > 0; i--) {
            command_remove_range(env, c, ranks[i - 1], 1);
        }
        command_save_replied(env, c, "spop", reply, start);
    }
    free(ranks);
}

bool command_check_spop(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    int64_t count;

    if (argc > 3) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    return argc == 2 || command_parse_at_least(
                            argv[2], 0, command_error_positive, &count, reply);
}

void command_spop(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct collection c;
    int64_t count = 0;

    if (!command_open(env, argv[1], STORE_SET, &c, reply)) {
        return;
    }
    if (argc == 2 && c.count == 0) {
        resp_null(reply);
    } else if (argc == 2) {
        uint64_t rank = command_random(env, c.count);
        if (command_reply_at(env, &c, rank, reply, start)) {
            command_remove_range(env, &c, rank, 1);
            command_save_replied(env, &c, "spop", reply, start);
        }
    } else if (number_parse(argv[2], &count) && (uint64_t)count < c.count) {
        pop_some(env, &c, (uint64_t)count, reply);
    } else if (command_reply_range(env, &c, 0, c.count, false,
                                   &element_form_member, reply, start)) {
        command_remove_range(env, &c, 0, c.count);
        command_save_replied(env, &c, "spop", reply, start);
    }
}

/* ---- reads ---- */

void command_scard(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    command_reply_count(env, argv[1], STORE_SET, reply);
}

/* Also SMISMEMBER. */
void command_sismember(struct command_env *env, uint32_t argc,
                       const struct bytes *argv, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct collection c;

    if (!command_open(env, argv[1], STORE_SET, &c, reply) ||
        !command_may_work(env, (uint64_t)(argc - 2) * COMMAND_WORK_SEARCH,
                          reply)) {
        return;
    }
    if (command_is(argv[0], "SMISMEMBER")) {
        resp_array(reply, argc - 2);
    }
    for (uint32_t i = 2; i < argc; i++) {
        resp_integer(reply, collection_get(&c, argv[i], NULL));
    }
    (void)command_reply_fits(env, 0, reply, start);
}

void command_smembers(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    struct collection c;

    (void)argc;
    if (command_open(env, argv[1], STORE_SET, &c, reply)) {
        (void)command_reply_range(env, &c, 0, c.count, false,
                                  &element_form_member, reply,
                                  buffer_size(reply));
    }
}

void command_srandmember(struct command_env *env, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    command_reply_random(env, STORE_SET, NULL, NULL, argc, argv, reply);
}

void command_sscan(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    command_scan_elements(env, STORE_SET, &element_form_name, argc, argv,
                          reply);
}
