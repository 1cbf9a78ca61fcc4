/* Reports the large steps of the machine's store (node/store/large.h), whether
 * an entry, a trial or a read takes them. Thread: the loop. */
#ifndef NODE_MACHINE_LARGE_H
#define NODE_MACHINE_LARGE_H

#include <stdint.h>

struct machine;

/* Called from inside a command, right before the loop blocks for a step of
 * n_bytes. ctx is that of the machine_host. It must not use the machine. */
typedef void machine_large_step_cb(void *ctx, uint64_t n_bytes);
void machine_on_large_step(struct machine *m, machine_large_step_cb *cb);

#endif
