/* Evaluates scripts without a node, for compare.py and for measuring.
 *
 *     script_eval 2|3      answer the commands on stdin in this protocol
 *     script_eval time N SCRIPT [ARG]...
 *         print the mean time of N calls from the image, and in one more call
 *         the longest time without `pace`; the first ARG is the key, and the
 * heap has 1 GiB */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "node/resp/resp.h"
#include "tests/script/host.h"

enum { READ_BYTES = 1 << 16, ARGS_MAX = 16 };

static double deadline, paced_at, longest_gap;

static double now(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static bool note_gap(void *ctx)
{
    double before = paced_at;

    (void)ctx;
    paced_at = now();
    if (paced_at - before > longest_gap) {
        longest_gap = paced_at - before;
    }
    return paced_at < deadline;
}

static int measure(struct host *h, long n, int n_words, char **words)
{
    struct bytes source = bytes_of(words[0]);
    struct bytes argv[ARGS_MAX];
    uint32_t argc = (uint32_t)n_words - 1;
    uint32_t n_keys = argc > 0;
    char sha[SCRIPT_SHA_SIZE + 1];
    double start;

    for (uint32_t i = 0; i < argc; i++) {
        argv[i] = bytes_of(words[i + 1]);
    }
    h->callbacks.heap_max = 1 << 30;
    h->callbacks.instructions_max = h->callbacks.reply_max = 0;
    script_sha(source, sha);
    if (script_compile(h->engine, sha, source, &h->callbacks, &h->reply) !=
        SCRIPT_DONE) {
        (void)fwrite(buffer_data(&h->reply), 1, buffer_size(&h->reply), stderr);
        return 1;
    }
    /* The heap is as large as the only image. */
    printf("image %zu bytes, ", script_engine_memory(h->engine) / 2);
    start = now();
    for (long i = 0; i <= n; i++) {
        if (i == n) {
            paced_at = now();
            deadline = paced_at + 10;
            h->callbacks.pace = note_gap;
            printf("%.2f us a call, ",
                   n > 0 ? (paced_at - start) * 1e6 / (double)n : 0);
        }
        buffer_clear(&h->reply);
        (void)script_run(h->engine, sha, source, n_keys, argc - n_keys, argv,
                         &h->callbacks, false, &h->reply);
    }
    (void)note_gap(h);
    printf("at most %.1f ms without pace\n", longest_gap * 1e3);
    return 0;
}

static int serve(struct host *h, bool resp3)
{
    struct resp_parser parser;
    struct buffer input;
    const struct bytes *argv;
    uint32_t argc;
    size_t n;

    buffer_init(&input);
    do {
        uint8_t *space = buffer_reserve(&input, READ_BYTES);

        n = space != NULL ? fread(space, 1, READ_BYTES, stdin) : 0;
        buffer_commit(&input, n);
    } while (n > 0);
    resp_parser_init(&parser, &resp_client_limits);
    while (buffer_size(&input) > 0 &&
           resp_parse(&parser, buffer_data(&input), buffer_size(&input), &n,
                      &argc, &argv) == RESP_REQUEST &&
           argc > 0) {
        host_command(h, argc, argv, resp3);
        (void)fwrite(buffer_data(&h->reply), 1, buffer_size(&h->reply), stdout);
        buffer_consume(&input, n);
    }
    n = buffer_size(&input);
    resp_parser_close(&parser);
    buffer_close(&input);
    return n > 0;
}

int main(int argc, char **argv)
{
    struct host h;
    int status = 2;

    host_init(&h);
    if (argc == 2) {
        status = serve(&h, strcmp(argv[1], "3") == 0);
    } else if (argc >= 4 && argc <= 4 + ARGS_MAX &&
               strcmp(argv[1], "time") == 0) {
        status =
            measure(&h, labs(strtol(argv[2], NULL, 10)), argc - 3, argv + 3);
    } else {
        (void)fputs("usage: script_eval 2|3, or time N SCRIPT [ARG]...\n",
                    stderr);
    }
    host_close(&h);
    return status;
}
