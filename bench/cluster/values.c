#include "bench/cluster/values.h"

#include "bench/cluster/pick.h"

enum { OFFSET_BITS = 22 };

/* Each # becomes a random digit, and each % a hexadecimal one. */
static const char record[] =
    "{\"id\":\"%%%%%%%%%%%%%%%%%%%%%%%%\",\"type\":\"order.updated\","
    "\"customer\":{\"id\":#######,\"locale\":\"en\",\"verified\":true},"
    "\"items\":[{\"sku\":\"%%%%%%%%\",\"quantity\":#,\"discount\":null}],"
    "\"currency\":\"EUR\",\"status\":\"awaiting_payment\",\"errors\":[],"
    "\"attempts\":0,\"created_at\":17980########},";

static char text[(1 << OFFSET_BITS) + LOAD_VALUE_MAX];

void values_open(const struct load_options *options)
{
    for (size_t i = 0; i < (1U << OFFSET_BITS) + options->value_bytes; i++) {
        text[i] = record[i % (sizeof record - 1)];
        if (options->has_random_values) {
            text[i] = (char)pick_below(256);
        } else if (text[i] == '#' || text[i] == '%') {
            text[i] = "0123456789abcdef"[pick_below(text[i] == '#' ? 10 : 16)];
        }
    }
}

/* Fibonacci hashing keeps the texts of consecutive numbers far apart. */
const char *values_text(uint64_t number)
{
    return text + (number * UINT64_C(0x9e3779b97f4a7c15) >> (64 - OFFSET_BITS));
}
