/* Joins the pieces in which a gateway sends the large requests (frames) of one
 * client, and parses them (node/wire/link_frame.h). */
#include "node/link/inbox.h"

#include "util/number.h"

void inbox_init(struct inbox *in)
{
    buffer_init(&in->input);
    resp_parser_init(&in->parser, &resp_client_limits);
}

void inbox_close(struct inbox *in)
{
    buffer_close(&in->input);
    resp_parser_close(&in->parser);
}

bool inbox_add(struct inbox *in, struct core *s, struct bytes piece,
               inbox_frame_cb *cb, void *ctx)
{
    enum resp_status status = RESP_MORE;
    const struct bytes *argv;
    uint32_t argc;
    size_t used;

    if (s->options.writes.request_bytes_max > 0) {
        in->parser.limits.request_max = s->options.writes.request_bytes_max;
    }
    (void)buffer_reserve(&in->input, number_excess(resp_wanted(&in->parser),
                                                   buffer_size(&in->input)) +
                                         piece.size);
    buffer_append(&in->input, piece.data, piece.size);
    if (buffer_size(&in->input) >= REPLICA_STALL_BYTES && s->replica != NULL) {
        replica_expect_bytes(s->replica, buffer_size(&in->input));
    }
    while (!in->input.failed && buffer_size(&in->input) > 0 &&
           (status = resp_parse(&in->parser, buffer_data(&in->input),
                                buffer_size(&in->input), &used, &argc,
                                &argv)) == RESP_REQUEST) {
        struct link_head h;

        if (argc == 0 || !link_is_frame(argv[0])) {
            return false;
        }
        h = link_decode_up(argv[0].data);
        if (!cb(ctx, &h, argc - 1, argv + 1)) {
            return false;
        }
        buffer_consume(&in->input, used);
    }
    resp_release(&in->parser);
    buffer_shrink(&in->input);
    return !in->input.failed && (status == RESP_MORE || status == RESP_REQUEST);
}

uint64_t inbox_memory(const struct inbox *in)
{
    return buffer_size(&in->input) > 0
               ? buffer_size(&in->input) + resp_memory(&in->parser)
               : 0;
}
