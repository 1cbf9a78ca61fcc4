/* The bytes for a client that its socket has not taken yet.
 *
 * Invariant: the buffer holds the end of the n_written bytes of all output,
 * unless it has failed for lack of memory; memory_enforce then closes the
 * client. */
#ifndef GATEWAY_LOGIC_OUTPUT_H
#define GATEWAY_LOGIC_OUTPUT_H

#include "gateway/logic/gateway.h"

struct output {
    struct buffer buffer; /* the code that has the socket consumes it */
    uint64_t n_written, n_consumed;
    /* The offset after the last confirmation of a subscription. */
    uint64_t confirmations_end;
    bool has_write_reply; /* the buffer may contain the reply to a write */
};

void output_write(struct caller *c, struct bytes data);
/* owner: NULL, or a buffer that holds exactly the reply. An empty output takes
 * its memory instead of a copy; `reply` is then valid until the output changes.
 */
void output_write_reply(struct caller *c, struct bytes reply,
                        struct buffer *owner, bool is_of_write);
/* Note that the last reply has confirmed changes of subscriptions. */
void output_note_confirmations(struct caller *c);
/* The bytes in the buffer through the last such reply. */
uint64_t output_confirmation_bytes(const struct caller *c);
/* Write and close a buffer. If that has failed, the output fails too. */
void output_write_buffer(struct caller *c, struct buffer *text);
/* The offset of the buffer's first byte in all output. */
uint64_t output_begin(const struct caller *c);
/* Take back the bytes from this offset on, which must be in the buffer. */
void output_truncate(struct caller *c, uint64_t offset);
/* Free the buffer. First call returns_discard, which pushes back the popped
 * elements in it. */
void output_drop(struct caller *c);
/* Return whether bytes were consumed since the last call. Frees a large, empty
 * buffer. */
bool output_note_consumed(struct caller *c);

#endif
