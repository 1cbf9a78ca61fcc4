/* Runs a fuzz input through a script. */
#ifndef TESTS_SCRIPT_FUZZ_H
#define TESTS_SCRIPT_FUZZ_H

#include <assert.h>

#include "node/resp/resp.h"
#include "tests/script/host.h"

/* The input is ARGV[1]. Returns the reply, which is exactly one. */
static inline struct bytes fuzz_eval(struct bytes source, struct bytes input,
                                     enum script_result *result)
{
    static struct host host;
    struct bytes reply;

    if (host.engine == NULL) {
        host_init(&host);
        host.callbacks.instructions_max = 200000;
    }
    *result = host_eval(&host, source, 0, 1, &input, false);
    reply = (struct bytes){buffer_data(&host.reply), buffer_size(&host.reply)};
    assert(reply.size >= 3 && resp_skip(reply, 1) == reply.size);
    return reply;
}

/* The script checks a property: it must reach a limit, or return nothing. */
static inline int fuzz_check(const char *script, const uint8_t *data,
                             size_t size)
{
    enum script_result result;
    struct bytes reply =
        fuzz_eval(bytes_of(script), (struct bytes){data, size}, &result);

    assert(result != SCRIPT_INVALID);
    assert(result != SCRIPT_DONE || bytes_is(reply, "$-1\r\n"));
    return 0;
}

#endif
