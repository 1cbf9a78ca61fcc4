/* Encodes and decodes the times of a trial; see trial_times.h. */
#include "node/client/trial_times.h"

#include "node/client/client.h"

enum { HEAD_BYTES = 12, LAP_BYTES = 6 };

static void send_note(struct core *s)
{
    struct trial_times *t = &s->clients->trial_times;
    unsigned slot = peers_find(s, t->origin);

    if (slot < PEERS_MAX && !t->body.failed) {
        (void)peers_send(s, slot, PEERS_TRIAL_TIMES, 0, buffer_bytes(&t->body));
    }
    buffer_clear(&t->body);
    t->origin = 0;
}

static void put_laps(struct buffer *body, uint64_t request_id,
                     const struct laps *laps)
{
    size_t size = HEAD_BYTES + (size_t)laps->n * LAP_BYTES;
    uint8_t *space = buffer_reserve(body, size);

    if (space != NULL) {
        struct byte_writer w = byte_writer(space, size);

        byte_put_u64(&w, request_id);
        byte_put_u32(&w, laps->n);
        for (uint32_t i = 0; i < laps->n; i++) {
            byte_put_u16(&w, laps->at[i].code);
            byte_put_u32(&w, laps->at[i].us);
        }
        buffer_commit(body, size);
    }
}

void trial_times_add(struct core *s, const struct proposal *request)
{
    struct trial_times *t = &s->clients->trial_times;

    if (request != NULL && request->origin == s->self_id) {
        timing_record_trial(s, request->request_id, &s->timing.trial);
        return;
    }
    if (t->origin != 0 && (request == NULL || request->origin != t->origin)) {
        send_note(s);
    }
    if (request != NULL) {
        t->origin = request->origin;
        put_laps(&t->body, request->request_id, &s->timing.trial);
    }
}

/* False: the body is malformed. */
static bool get_laps(struct byte_reader *r, struct laps *laps)
{
    laps_truncate(laps, 0);
    for (uint32_t n = byte_get_u32(r); n > 0 && !r->failed; n--) {
        uint16_t code = byte_get_u16(r);

        if (command_by_code(code) == NULL) {
            return false;
        }
        laps_put(laps, code, byte_get_u32(r));
    }
    return !r->failed;
}

void trial_times_note(struct core *s, unsigned slot,
                      const struct wire_message *m)
{
    struct byte_reader r =
        byte_reader(m->as.note.body.data, m->as.note.body.size);
    struct laps laps = {0};

    (void)slot;
    while (byte_left(&r) > 0) {
        uint64_t request_id = byte_get_u64(&r);

        if (!get_laps(&r, &laps)) {
            break;
        }
        timing_record_trial(s, request_id, &laps);
    }
    laps_clear(&laps);
}

void trial_times_close(struct core *s)
{
    buffer_close(&s->clients->trial_times.body);
}
