/* Finds the peers that still count the subscribers of a gateway that has left
 * them; see moves.h. */
#include "node/link/moves.h"

#include "node/client/client.h"
#include "node/link/link.h"

/* ---- the list of this node ---- */

void moves_list_changed(struct core *s)
{
    struct moves *m = &s->links->moves;

    m->has_list = true;
    m->uninformed = peers_all(s);
    m->retry_ms = 0;
}

static void send_list(struct core *s)
{
    struct moves *m = &s->links->moves;
    struct buffer body = {0};

    LIST_FOR_EACH (struct link, l, &s->links->all, link) {
        if (l->has_subscribed && !l->has_ended) {
            peers_put(&body, l->stamp.session);
            peers_put(&body, l->stamp.epoch);
        }
    }
    remote_subscribers_flush(s);
    m->uninformed &= peers_all(s);
    for (unsigned slot = 0; slot < PEERS_MAX && !body.failed; slot++) {
        if ((m->uninformed & peers_bit(slot)) != 0 &&
            !peers_is_congested(s, slot) &&
            peers_send(s, slot, PEERS_SUBSCRIBED_LINKS, 0,
                       buffer_bytes(&body))) {
            m->uninformed &= ~peers_bit(slot);
        }
    }
    m->retry_ms = core_now_ms(s) + SERVICE_RETRY_MS;
    buffer_close(&body);
}

/* ---- the lists of the peers ---- */

/* only: the session to look up; 0: all. */
static bool has_old_epoch(struct core *s, unsigned slot, uint64_t only)
{
    const struct buffer *list = &s->links->moves.lists[slot];
    struct byte_reader r;

    if (buffer_size(list) == 0) {
        return false;
    }
    r = byte_reader(buffer_data(list), buffer_size(list));
    while (byte_left(&r) >= 2 * sizeof(uint64_t)) {
        uint64_t session = byte_get_u64(&r);
        uint64_t epoch = byte_get_u64(&r);

        if ((only == 0 || session == only) &&
            epoch < stamp_epoch(machine_store(s->machine), session)) {
            return true;
        }
    }
    return false;
}

void moves_check(struct core *s)
{
    struct moves *m = &s->links->moves;

    m->needs_check = !machine_is_committed(s->machine);
    for (unsigned slot = 0; slot < PEERS_MAX && !m->needs_check; slot++) {
        peers_set_outdated(s, slot, has_old_epoch(s, slot, 0));
    }
}

void moves_session_changed(struct core *s, uint64_t session)
{
    for (unsigned slot = 0; slot < PEERS_MAX; slot++) {
        if (has_old_epoch(s, slot, session)) {
            peers_set_outdated(s, slot, true);
        }
    }
}

/* ---- events ---- */

uint64_t moves_deadline_ms(const struct core *s)
{
    const struct moves *m = &s->links->moves;

    if (m->needs_check && machine_is_committed(s->machine)) {
        return 0;
    }
    return m->uninformed != 0 ? m->retry_ms : UINT64_MAX;
}

void moves_timer(struct core *s)
{
    const struct moves *m = &s->links->moves;

    if (m->needs_check) {
        moves_check(s);
    }
    if (m->uninformed != 0 && core_now_ms(s) >= m->retry_ms) {
        send_list(s);
    }
}

void moves_note(struct core *s, unsigned slot, const struct wire_message *m)
{
    struct buffer *list = &s->links->moves.lists[slot];

    buffer_close(list);
    buffer_append(list, m->as.note.body.data, m->as.note.body.size);
    moves_check(s);
}

void moves_announce(struct core *s)
{
    if (s->links->moves.has_list) {
        moves_list_changed(s);
    }
}

void moves_peer(struct core *s, unsigned slot)
{
    buffer_close(&s->links->moves.lists[slot]);
    peers_set_outdated(s, slot, false);
    moves_announce(s);
}

void moves_close(struct core *s)
{
    for (unsigned slot = 0; slot < PEERS_MAX; slot++) {
        buffer_close(&s->links->moves.lists[slot]);
    }
}
