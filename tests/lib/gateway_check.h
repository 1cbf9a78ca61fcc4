/* Asserts the invariants that the headers of gateway/logic state. It counts
 * everything again from the calls, so it is too slow for the product. */
#ifndef TESTS_LIB_GATEWAY_CHECK_H
#define TESTS_LIB_GATEWAY_CHECK_H

#include "gateway/logic/gateway.h"

/* Call gateway_flush, and check the state before and after it. */
void gateway_check_flush(struct gateway *g);

#endif
