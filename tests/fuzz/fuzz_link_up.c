/* Fuzzes the frames that a gateway sends to a node. Without a login, nothing
 * may reach the log. The node must always answer in complete frames. */
#include <assert.h>

#include "node/resp/resp.h"
#include "node/wire/link_frame.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/node/service/service_fixture.h"

static void check_output(struct session *session)
{
    struct buffer *output = session_output(session);

    while (buffer_size(output) > 0 && !session_finished(session)) {
        struct link_head head;

        assert(buffer_size(output) >= LINK_DOWN_BYTES);
        head = link_decode_down(buffer_data(output));
        assert(head.kind >= LINK_STATUS && head.kind <= LINK_CONFIRM);
        assert(head.small <= buffer_size(output) - LINK_DOWN_BYTES);
        buffer_consume(output, LINK_DOWN_BYTES + head.small);
    }
}

static void send_all(struct node *n, const uint8_t *data, size_t size)
{
    uint8_t ping[LINK_UP_BYTES];
    const struct bytes *argv;
    struct resp_parser p;
    uint32_t argc;
    size_t used;

    link_encode_up(&(struct link_head){.kind = LINK_PING, .flags = LINK_MARK},
                   ping);
    (void)session_submit(n->a->session, 1, &(struct bytes){ping, sizeof ping});
    resp_parser_init(&p, &resp_login_limits);
    for (; size > 0 && session_ready(n->a->session) &&
           resp_parse(&p, data, size, &used, &argc, &argv) == RESP_REQUEST;
         data += used, size -= used) {
        (void)session_submit(n->a->session, argc, argv);
        /* Some frames arrive before the earlier ones are answered. */
        if (size % 4 != 0) {
            settle(n);
            pass(n, 1);
        }
        check_output(n->a->session);
    }
    resp_parser_close(&p);
    hang_up(n->a);
    settle(n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    void *nodes = NULL;
    bool needs_login = size % 4 == 2;
    struct node *n = needs_login
                         ? open_with_password(&nodes, 1, "no-seed-has-this")
                         : open_leader(&nodes);

    send_all(n, data, size);
    assert(!needs_login || n->replica.n_entries == 0);
    return close_nodes(&nodes);
}
