#define IN_FIXTURE
#include "tests/unit/node/link/link_fixture.h"

#include "node/command/stamp.h"
#include "tests/lib/line.h"

enum { ARGS_MAX = 8 };

struct buffer sent;
uint64_t last_sequence;

void put(struct client *c, struct link_head head, const char *words)
{
    uint8_t encoded[LINK_UP_BYTES];
    struct bytes argv[ARGS_MAX] = {{encoded, sizeof encoded}};
    struct line l;

    line_parse(&l, words);
    caller_check(l.argc < ARGS_MAX);
    link_encode_up(&head, encoded);
    resp_array(&sent, 1 + l.argc);
    for (uint32_t i = 0; i <= l.argc; i++) {
        argv[i] = i > 0 ? l.argv[i - 1] : argv[0];
        resp_bulk(&sent, argv[i].data, argv[i].size);
    }
    (void)session_submit(c->session, 1 + l.argc, argv);
    line_clear(&l);
}

void put_request(struct node *n, const char *command)
{
    put(n->a, (struct link_head){.kind = LINK_REQUEST, .client = CLIENT},
        command);
}

void put_write(struct node *n, uint16_t slot, const char *command)
{
    put(n->a,
        (struct link_head){.kind = LINK_REQUEST,
                           .client = CLIENT,
                           .slot = slot,
                           .number = ++last_sequence},
        command);
}

void put_kind(struct node *n, enum link_up_kind kind, uint64_t number,
              const char *words)
{
    put(n->a,
        (struct link_head){
            .kind = (uint8_t)kind, .client = CLIENT, .number = number},
        words);
    settle(n);
}

void put_ping(struct client *c, uint64_t settled)
{
    put(c,
        (struct link_head){
            .kind = LINK_PING, .flags = LINK_MARK, .number = settled},
        "");
}

void put_change(struct client *c, uint64_t session, uint16_t change,
                const char *slots)
{
    put(c,
        (struct link_head){.kind = LINK_SESSION,
                           .flags = LINK_RESUMES,
                           .client = session,
                           .slot = change,
                           .small = 1,
                           .number = last_sequence + 1},
        slots);
}

void expect_frame(struct client *c, enum link_down_kind kind, const char *want)
{
    struct buffer *output = session_output(c->session);
    struct link_head head;

    do {
        if (buffer_size(output) < LINK_DOWN_BYTES) {
            caller_fail("no frame of kind %d with %s", (int)kind, want);
        }
        head = link_decode_down(buffer_data(output));
        buffer_consume(output, LINK_DOWN_BYTES);
        if (head.kind == kind &&
            !bytes_starts((struct bytes){buffer_data(output), head.small},
                          bytes_of(want))) {
            caller_fail("\n  want %s...\n  got  %.*s", want, (int)head.small,
                        (const char *)buffer_data(output));
        }
        buffer_consume(output, head.small);
    } while (head.kind != kind);
}

void confirm_all(struct node *n)
{
    settle(n);
    pass(n, 0);
    settle(n);
}

struct node *open_link(struct node *n)
{
    buffer_close(&sent);
    last_sequence = 0;
    put_change(n->a, SESSION, STAMP_OPEN, "\"\"");
    if (n->replica.leading) {
        apply(n, 1);
    } else {
        apply_forwarded(n, 0, 5);
    }
    expect_frame(n->a, LINK_CHANGED, OK);
    put(n->a, (struct link_head){.kind = LINK_OPEN, .client = CLIENT},
        "127.0.0.1:5000");
    return n;
}

void fill_slots(struct node *n, uint16_t slot, unsigned n_mib)
{
    static const uint8_t reply[MIB];
    struct command_env env =
        command_env_for(machine_store(n->replica.machine), LEVEL_4, 0);

    n->replica.memory_max = LINK_KEPT_SHARE * LINK_KEPT_BYTES_MIN;
    for (unsigned i = 0; i < n_mib; i++) {
        stamp_keep(&(struct stamp){.session = SESSION, .slot = slot++}, &env,
                   (struct bytes){reply, sizeof reply});
    }
    caller_check_equal(env.error, 0);
    pass(n, LINK_KEPT_COUNT_MS);
}
