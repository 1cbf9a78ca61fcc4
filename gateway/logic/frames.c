/* Encodes the frames that the gateway sends over a link
 * (node/wire/link_frame.h). */
#include "gateway/logic/frames.h"

#include "gateway/logic/state.h"

/* Connect again after this much if no client of the link has logged in.
 * The node would close the link at 100 requests or 64 KiB. */
enum { BUDGET_FRAMES = 60, BUDGET_BYTES = 32 * 1024 };

void frames_put_to(struct node *node, struct buffer *out,
                   const struct link_head *head, uint32_t argc,
                   struct bytes args)
{
    static const char line[] = "$26\r\n";
    uint8_t bulk[sizeof line - 1 + LINK_UP_BYTES + 2];

    _Static_assert(LINK_UP_BYTES == 26, "the line has the size of a head");
    memcpy(bulk, line, sizeof line - 1);
    link_encode_up(head, bulk + sizeof line - 1);
    memcpy(bulk + sizeof bulk - 2, "\r\n", 2);
    resp_array(out, argc + 1);
    buffer_append(out, bulk, sizeof bulk);
    buffer_append(out, args.data, args.size);
    node->frames.n_frames++;
}

void frames_put(struct node *node, const struct link_head *head, uint32_t argc,
                struct bytes args)
{
    frames_put_to(node, &node->frames.out, head, argc, args);
    node->frames.n_bytes += args.size + (size_t)2 * LINK_UP_BYTES;
}

void frames_put_more(struct node *node, struct bytes args)
{
    buffer_append(&node->frames.out, args.data, args.size);
    node->frames.n_bytes += args.size;
}

void frames_put_texts(struct node *node, const struct link_head *head,
                      uint32_t n, const struct bytes *texts)
{
    frames_put(node, head, n, (struct bytes){NULL, 0});
    for (uint32_t i = 0; i < n; i++) {
        resp_bulk(&node->frames.out, texts[i].data, texts[i].size);
        node->frames.n_bytes += texts[i].size;
    }
}

void frames_put_text(struct node *node, const struct link_head *head,
                     struct bytes text)
{
    frames_put_texts(node, head, 1, &text);
}

void frames_reserve(struct node *node, size_t size)
{
    (void)buffer_reserve(&node->frames.out, size);
}

bool frames_has_budget(const struct node *node)
{
    return (node->flags & LINK_TRUSTED) != 0 ||
           (node->frames.n_frames < BUDGET_FRAMES &&
            node->frames.n_bytes < BUDGET_BYTES);
}

void frames_clear(struct node *node)
{
    buffer_close(&node->frames.out);
    node->frames.n_frames = node->frames.n_bytes = 0;
}

struct buffer *gateway_node_output(struct gateway *g, unsigned node)
{
    return &g->nodes[node].frames.out;
}
