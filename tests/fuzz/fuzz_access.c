/* Fuzzes what a client sends before a login: it must not get in, and nothing
 * may reach the log. Then the default user sends the same, so that rules of
 * users are parsed, applied and used. */
#include <assert.h>

#include "node/resp/resp.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/node/service/service_fixture.h"

#define PASSWORD "no-seed-has-this-password"

static void send_all(struct client *c, const uint8_t *data, size_t size)
{
    const struct bytes *argv;
    struct resp_parser p;
    uint32_t argc;
    size_t used;

    resp_parser_init(&p, &resp_login_limits);
    for (unsigned i = 0;
         i < 100 && size > 0 && session_ready(c->session) &&
         resp_parse(&p, data, size, &used, &argc, &argv) == RESP_REQUEST;
         i++, data += used, size -= used) {
        (void)session_submit(c->session, argc, argv);
        settle(c->node);
    }
    resp_parser_close(&p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    void *nodes = NULL;
    struct node *n = open_with_password(&nodes, 1, PASSWORD);

    send_all(n->b, data, size);
    assert(!session_is_authenticated(n->b->session));
    assert(n->replica.n_entries == 0);
    say(n->a, "AUTH " PASSWORD, OK);
    send_all(n->a, data, size);
    return close_nodes(&nodes);
}
