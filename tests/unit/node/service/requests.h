/* The requests of a row in a table of tests, as one text. A ';' separates
 * requests, and a space arguments. The argument "x*N" stands for N bytes. */
#ifndef TESTS_UNIT_NODE_SERVICE_REQUESTS_H
#define TESTS_UNIT_NODE_SERVICE_REQUESTS_H

#include "tests/unit/node/service/service_fixture.h"

enum { REQUEST_ARGS_MAX = 12, REQUEST_ARG_BYTES_MAX = 1024 * 1024 };

/* Split the first request, and move *text to the next. Returns argc; 0 at the
 * end, or if *text is NULL. */
static inline uint32_t next_request(const char **text, struct bytes *argv)
{
    static uint8_t filler[REQUEST_ARG_BYTES_MAX];
    uint32_t argc = 0;

    for (bool is_last = *text == NULL || **text == '\0'; !is_last; argc++) {
        struct bytes word = {(const uint8_t *)*text, strcspn(*text, " ;")};

        assert_true(argc < REQUEST_ARGS_MAX);
        argv[argc] = word;
        if (bytes_starts(word, bytes_of("x*"))) {
            argv[argc] = (struct bytes){filler, strtoul(*text + 2, NULL, 10)};
            assert_true(argv[argc].size <= sizeof filler);
            memset(filler, 'x', argv[argc].size);
        }
        *text += word.size;
        is_last = **text != ' ';
        *text += **text != '\0';
    }
    return argc;
}

static inline void submit_each(struct client *c, const char *text)
{
    struct bytes argv[REQUEST_ARGS_MAX];

    for (uint32_t argc; (argc = next_request(&text, argv)) > 0;) {
        (void)session_submit(c->session, argc, argv);
    }
}

/* The requests arrive in one read from the socket. */
static inline void submit_together(struct client *c, const char *text)
{
    service_hold(c->node->service);
    submit_each(c, text);
    service_release(c->node->service);
}

/* Run the requests, which must not fail, and drop their replies. */
static inline void run_each(struct client *c, const char *text)
{
    struct buffer *output = session_output(c->session);
    struct bytes argv[REQUEST_ARGS_MAX];

    for (uint32_t argc; (argc = next_request(&text, argv)) > 0;) {
        buffer_clear(output);
        (void)session_submit(c->session, argc, argv);
        settle(c->node);
        if (bytes_starts(buffer_bytes(output), bytes_of("-"))) {
            fail_msg("%.*s", (int)buffer_size(output), buffer_data(output));
        }
        buffer_clear(output);
    }
}

static inline unsigned n_unapplied(const struct node *n)
{
    return n->replica.n_entries - n->replica.n_applied;
}

#endif
