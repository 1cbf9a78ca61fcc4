/* Folds a transaction into one call, and unfolds it; see fold.h. */
#include "gateway/logic/fold.h"

#include <assert.h>

#include "gateway/logic/state.h"

/* Smaller than a piece, and than a request that memory.c may refuse. */
enum { PARTS_MAX = 256, BYTES_MAX = 15 * 1024 };

/* The order of replies and messages stays as it is for single calls. */
bool fold_is_possible(const struct caller *c)
{
    const struct node *node = gateway_serving(c->gateway);
    const struct settings *s = &c->settings;

    return node != NULL && !caller_is_anonymous(c, node) &&
           !gate_is_closed(c) && list_is_empty(&s->subscribed) &&
           list_is_empty(&s->tracking) && !s->is_monitor;
}

bool fold_may_be_transaction(struct bytes data)
{
    return data.size <= BYTES_MAX &&
           bytes_starts(data, bytes_of("*1\r\n$5\r\n")) &&
           bytes_starts(
               bytes_after(data, data.size - strlen("*1\r\n$4\r\nEXEC\r\n")),
               bytes_of("*1\r\n$4\r\n"));
}

struct call *fold_parse(struct resp_parser *parser,
                        struct call_context *context, struct bytes data)
{
    struct call_context after = *context;
    struct call_part parts[PARTS_MAX];
    struct call class, *call = NULL;
    const struct bytes *argv;
    unsigned n = 0;
    size_t used;

    do {
        if (n == PARTS_MAX ||
            resp_parse(parser, data.data, data.size, &used, &parts[n].argc,
                       &argv) != RESP_REQUEST) {
            const struct resp_limits limits = parser->limits;

            resp_parser_close(parser);
            resp_parser_init(parser, &limits);
            return NULL;
        }
        parts[n].args = call_args_in((struct bytes){data.data, used});
        if (parts[n].argc == 0 || parts[n].args.size == 0 ||
            !call_classify_part(&after, parts[n].argc, argv, &class) ||
            (class.role == CALL_MULTI) != (n == 0)) {
            return NULL;
        }
        data = bytes_after(data, used);
        n++;
    } while (class.role != CALL_EXEC);
    if (data.size == 0 && (call = call_new_folded(&class, parts, n)) != NULL) {
        *context = after;
    }
    return call;
}

unsigned fold_undo(struct caller *c)
{
    struct list parts = {NULL, NULL};
    unsigned n;

    if (caller_first(c) == NULL || caller_first(c)->n_folded == 0) {
        return 0;
    }
    assert(c->queue.n_sent == 0);
    n = caller_first(c)->n_folded;
    if (!call_unfold(caller_first(c), &parts)) {
        ending_finish(c, "memory");
        return 0;
    }
    queue_unfold(c, &parts);
    return n;
}
