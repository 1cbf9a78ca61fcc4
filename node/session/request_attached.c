/* Lets the reads of a pipeline share the request of the first one.
 *
 * A read is attached only before the barrier's round for that request starts,
 * so the round confirms it too, and only if both have the same time limit. It
 * runs right after that request. Whatever must treat it singly, such as a later
 * write or an error, detaches it first. */
#include "node/session/request.h"

#include "node/session/core.h"

/* Of all reads that are attached to one request. */
enum { ATTACHED_BYTES_MAX = 16 * 1024 };

bool request_attach(struct request *r, const struct command *command,
                    uint32_t argc, const struct bytes *argv)
{
    struct attached_read *read;
    size_t size = (sizeof *read + request_args_size(argc, argv) + 7) / 8 * 8;

    read = buffer_size(&r->attached) + size <= ATTACHED_BYTES_MAX
               ? (void *)buffer_reserve(&r->attached, size)
               : NULL;
    if (read == NULL) {
        return false;
    }
    *read = (struct attached_read){command, (uint32_t)size, argc};
    request_copy_args(read->argv, argc, argv);
    buffer_commit(&r->attached, size);
    request_count_more(r, 1, size);
    r->session->requests.n_reads++;
    return true;
}

/* The read at this offset. Sets its pointers, because the buffer has moved. */
static const struct attached_read *read_at(struct request *r, size_t offset)
{
    struct attached_read *read =
        (void *)(r->attached.base + r->attached.start + offset);
    const uint8_t *at = (const uint8_t *)(read->argv + read->argc);

    for (uint32_t i = 0; i < read->argc; i++) {
        read->argv[i].data = at;
        at += read->argv[i].size;
    }
    return read;
}

static void remove_first(struct request *r, const struct attached_read *read)
{
    request_count_more(r, -1, read->size);
    r->session->requests.n_reads--;
    buffer_consume(&r->attached, read->size);
}

void request_run_attached(struct request *r,
                          bool (*run)(const struct request *r,
                                      const struct attached_read *read))
{
    while (request_has_attached(r)) {
        const struct attached_read *reads[STORE_PREFETCH_MAX];
        struct bytes keys[STORE_PREFETCH_MAX];
        unsigned n = 0, n_keys = 0;

        for (size_t at = 0; n < r->n_more && n < STORE_PREFETCH_MAX; n++) {
            reads[n] = read_at(r, at);
            at += reads[n]->size;
            if (reads[n]->command->first_key == 1) {
                keys[n_keys++] = reads[n]->argv[1];
            }
        }
        store_prefetch(machine_store(r->core->machine), r->db, keys, n_keys);
        for (unsigned i = 0; i < n; i++) {
            if (!run(r, reads[i])) {
                return;
            }
            remove_first(r, reads[i]);
        }
    }
}

void request_detach(struct request *r, bool is_confirmed)
{
    struct request_queue *q = &r->session->requests;
    struct request *previous = r, *next;

    while (request_has_attached(r)) {
        const struct attached_read *read = read_at(r, 0);

        next = request_new(r->session, read->command, REQUEST_READ, NULL,
                           read->argc, read->argv);
        remove_first(r, read);
        if (next == NULL) {
            continue; /* the session has failed */
        }
        list_remove(&q->list, &next->link);
        list_insert(&q->list, &previous->link, &next->link);
        previous = next;
        request_inherit(next, r);
        q->n_reads++;
        if (is_confirmed) {
            request_skip_barrier(next);
        } else if (r->core->stopping) {
            request_set_state(next, REQUEST_RETRY);
            request_error(next, REQUEST_ERROR_STOPPING);
        } else {
            request_await_read_barrier(next);
        }
    }
}

void request_detach_all(struct session *session)
{
    LIST_FOR_EACH (struct request, r, &session->requests.list, link) {
        request_detach(r, r->state == REQUEST_READY);
    }
}
