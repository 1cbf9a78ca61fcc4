/* Fuzzes the frames that nodes send to a gateway with busy clients. Two nodes
 * send the same input, in pieces, and then fail. The clients must leave nothing
 * behind. */
#include <assert.h>

#include "tests/fuzz/fuzz.h"
#include "tests/unit/gateway/logic/gateway_fixture.h"

static void send_all(unsigned node, struct bytes data)
{
    while (data.size > 0) {
        size_t n = 1 + data.size % 23;

        n = n < data.size ? n : data.size;
        gateway_node_input(gateway, node, (struct bytes){data.data, n});
        data = bytes_after(data, n);
        now_ms++;
        gateway_timer(gateway);
        gateway_check_flush(gateway);
    }
    gateway_node_failed(gateway, node, "closed");
    gateway_check_flush(gateway);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct caller *clients[3];
    bool is_clean;

    open_gateway();
    open_golden_clients(clients);
    send_all(0, (struct bytes){data, size});
    send_all(1, (struct bytes){data, size});
    gateway->options.wait_ms = 100;
    wait_until(now_ms + 300);
    for (unsigned i = 0; i < 3; i++) {
        assert(caller_first(clients[i]) == NULL);
    }
    is_clean = close_gateway();
    assert(is_clean);
    return 0;
}
