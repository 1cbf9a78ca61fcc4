/* Pops from the first of several lists or sorted sets; see pop.h. */
#include "node/command/pop.h"

bool pop_parse(uint8_t type, uint32_t argc, const struct bytes *argv,
               struct pop *pop, struct buffer *reply)
{
    const char *front = type == STORE_LIST ? "LEFT" : "MIN";
    const char *end = type == STORE_LIST ? "RIGHT" : "MAX";
    int64_t n_keys, count = 1;
    uint32_t at;

    if (!command_parse_at_least(argv[1], 1, command_error_numkeys, &n_keys,
                                reply)) {
        return false;
    }
    at = n_keys < argc ? 2 + (uint32_t)n_keys : argc;
    if (at >= argc ||
        !(command_is(argv[at], front) || command_is(argv[at], end))) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    *pop = (struct pop){type, argv + 2, (uint32_t)n_keys,
                        command_is(argv[at], end), 1};
    if (at + 2 < argc && command_is(argv[at + 1], "COUNT")) {
        at += 2;
        if (!command_parse_at_least(argv[at], 1,
                                    "ERR count should be greater than 0",
                                    &count, reply)) {
            return false;
        }
    }
    pop->count = (uint64_t)count;
    return command_accept(at + 1 < argc ? command_error_syntax : NULL, reply);
}

void pop_first(struct command_env *env, const struct pop *pop,
               struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct collection c;

    for (uint32_t i = 0; i < pop->n_keys; i++) {
        store_pace(env->store, STORE_WORK_SEARCH);
        if (!command_open(env, pop->keys[i], pop->type, &c, reply)) {
            return;
        }
        if (c.count > 0) {
            resp_array(reply, 2);
            resp_bulk(reply, c.key.data, c.key.size);
            (pop->type == STORE_LIST ? lists_pop : zsets_pop)(env, &c, pop,
                                                              reply, start);
            return;
        }
    }
    resp_null_array(reply);
}
