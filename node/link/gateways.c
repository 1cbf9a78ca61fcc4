/* Lists the gateways of the cluster, and ends their sessions (CONCORDKV
 * GATEWAY). */
#include "node/link/gateways.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/admin/operator.h"
#include "node/client/client.h"
#include "node/resp/resp.h"
#include "node/link/link.h"
#include "node/session/queue.h"
#include "node/session/reply.h"
#include "util/number.h"

enum {
    ID_BYTES = 8,
    ID_DIGITS = 16,
    ADDRESS_BYTES = 80,
    RECORD_BYTES = ID_BYTES + 8 + ADDRESS_BYTES,
    SILENT_MS = LINK_PING_IDLE_MS * 5 / 2 /* two pings are missing */
};

/* ---- links ---- */

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, ID_BYTES);
}

static struct buffer *reset_note(struct core *s, unsigned slot, uint64_t node)
{
    struct gateways_note *note = &s->links->gateways.notes[slot];

    buffer_close(&note->body);
    *note = (struct gateways_note){.node = node, .at_ms = core_now_ms(s)};
    return &note->body;
}

static struct bytes update_own_note(struct core *s)
{
    struct buffer *body = reset_note(s, PEERS_MAX, s->self_id);

    LIST_FOR_EACH (struct link, l, &s->links->all, link) {
        uint8_t record[RECORD_BYTES] = {0};
        struct byte_writer w = byte_writer(record, sizeof record);
        uint64_t id =
            l->stamp.session != 0 ? l->stamp.session : l->idle_session;

        if ((id != 0 || l->has_served) && !l->has_ended) {
            byte_put_u64(&w, id);
            byte_put_u64(&w, core_now_ms(s) - l->carrier->used_ms);
            byte_put(&w, l->carrier->address, strlen(l->carrier->address));
            buffer_append(body, record, sizeof record);
        }
    }
    if (buffer_size(body) > 0) {
        qsort((void *)(uintptr_t)buffer_data(body),
              buffer_size(body) / RECORD_BYTES, RECORD_BYTES, compare_ids);
    }
    return buffer_bytes(body);
}

void gateways_set_restored(struct core *s, uint64_t restored_ms)
{
    s->links->gateways.restored_ms = restored_ms;
}

void gateways_announce(struct core *s)
{
    struct bytes body = update_own_note(s);

    moves_announce(s);
    for (unsigned slot = 0; slot < PEERS_MAX; slot++) {
        if ((peers_all(s) & peers_bit(slot)) != 0 &&
            !peers_is_congested(s, slot)) {
            (void)peers_send(s, slot, PEERS_GATEWAYS, 0, body);
        }
    }
}

void gateways_receive(struct core *s, unsigned slot,
                      const struct wire_message *m)
{
    buffer_append(reset_note(s, slot, s->clients->peers.ids[slot]),
                  m->as.note.body.data, m->as.note.body.size);
}

void gateways_close(struct core *s)
{
    for (unsigned slot = 0; slot <= PEERS_MAX; slot++) {
        buffer_close(&s->links->gateways.notes[slot].body);
    }
}

/* The number of records in a note; 0 if it is out of date. */
static size_t n_records(const struct core *s, const struct gateways_note *note)
{
    return core_now_ms(s) - note->at_ms < OVERVIEW_SILENT_MS
               ? buffer_size(&note->body) / RECORD_BYTES
               : 0;
}

static uint64_t idle_ms_of(const uint8_t *record)
{
    struct byte_reader r = byte_reader(record + ID_BYTES, sizeof(uint64_t));

    return byte_get_u64(&r);
}

/* Return g with the link of a record. */
static struct overview_gateway with_link(struct overview_gateway g,
                                         const struct gateways_note *note,
                                         const uint8_t *record)
{
    g.state = idle_ms_of(record) < SILENT_MS ? "connected" : "silent";
    g.node = note->node;
    g.address = record[RECORD_BYTES - 1] == '\0'
                    ? (const char *)record + RECORD_BYTES - ADDRESS_BYTES
                    : "";
    return g;
}

/* After a failover, two nodes may report a link. The one used last counts. */
static struct overview_gateway describe(const struct core *s,
                                        const struct stamp_session *session)
{
    const struct gateways *all = &s->links->gateways;
    uint64_t left_ms =
        number_excess(session->expire_ms, s->io.clock_ms(s->io.ctx));
    struct overview_gateway g = {.session = *session,
                                 .expires_in_s = left_ms / 1000,
                                 .state = "disconnected",
                                 .address = ""};
    uint8_t id[ID_BYTES];
    struct byte_writer w = byte_writer(id, sizeof id);
    uint64_t used_ms = 0;

    byte_put_u64(&w, session->id);
    for (unsigned slot = 0; slot <= PEERS_MAX; slot++) {
        const struct gateways_note *note = &all->notes[slot];
        size_t n = n_records(s, note);
        const uint8_t *record = n > 0 ? bsearch(id, buffer_data(&note->body), n,
                                                RECORD_BYTES, compare_ids)
                                      : NULL;

        if (record != NULL &&
            number_excess(note->at_ms, idle_ms_of(record)) >= used_ms) {
            used_ms = number_excess(note->at_ms, idle_ms_of(record));
            g = with_link(g, note, record);
        }
    }
    g.is_restored =
        g.node == 0 && session->expire_ms < all->restored_ms + STAMP_KEEP_MS;
    return g;
}

/* The records without a session are the first of their note. */
static size_t list_readers(const struct core *s,
                           const struct gateways_note *note,
                           gateways_put_cb *put, struct buffer *out)
{
    static const uint8_t no_id[ID_BYTES];
    size_t n = 0;

    for (; n < n_records(s, note); n++) {
        const uint8_t *record = buffer_data(&note->body) + n * RECORD_BYTES;
        struct overview_gateway g = {.session.user = bytes_of("")};

        if (compare_ids(record, no_id) != 0) {
            break;
        }
        g = with_link(g, note, record);
        put(out, &g);
    }
    return n;
}

size_t gateways_list(struct core *s, gateways_put_cb *put, struct buffer *out)
{
    struct stamp_session at = {0};
    size_t n = 0;

    (void)update_own_note(s);
    for (; stamp_next_session(machine_store(s->machine), &at); n++) {
        const struct overview_gateway g = describe(s, &at);

        put(out, &g);
    }
    for (unsigned slot = 0; slot <= PEERS_MAX; slot++) {
        n += list_readers(s, &s->links->gateways.notes[slot], put, out);
    }
    return n;
}

/* ---- the command ---- */

static void put_line(struct buffer *out, const struct overview_gateway *g)
{
    char line[256 + ADDRESS_BYTES + USER_NAME_MAX];

    /* With the precision 0, the number 0 is an empty text. */
    (void)snprintf(
        line, sizeof line,
        "id=%.*" PRIx64 " state=%s address=%s node_id=%.0llu replies=%" PRIu64
        " bytes=%" PRIu64 " expires_in_s=%" PRIu64 " restored=%d user=%.*s",
        g->session.id != 0 ? ID_DIGITS : 0, g->session.id, g->state, g->address,
        member_number(g->node), g->session.n_replies, g->session.bytes,
        g->expires_in_s, g->is_restored, (int)g->session.user.size,
        g->session.user.data);
    resp_text(out, line);
}

static void list(struct request *r)
{
    struct buffer lines = {0};
    size_t n = gateways_list(r->core, put_line, &lines);

    if (lines.failed) {
        request_error(r, "ERR out of memory");
    } else {
        resp_array(&r->reply, n);
        buffer_append(&r->reply, buffer_data(&lines), buffer_size(&lines));
        request_done(r);
    }
    buffer_close(&lines);
}

/* Close the session in its present epoch. A higher one would also end the link
 * of a live gateway, and lose the replies on their way. False: call again. */
static bool end(struct request *r)
{
    struct proposal p = {.kind = PROPOSAL_SESSION, .change.kind = STAMP_CLOSE};
    struct stamp_session at = {0};
    char id[ID_DIGITS + 1];
    int rc;

    do {
        if (!stamp_next_session(machine_store(r->core->machine), &at)) {
            request_error(
                r,
                "ERR no such gateway session; see 'concordctl gateway list'");
            return true;
        }
        (void)snprintf(id, sizeof id, "%016" PRIX64, at.id);
    } while (!command_is(r->argv[3], id));
    p.stamp = (struct stamp){.session = at.id, .epoch = at.epoch};
    rc = forward_add(r->core, r, &p);
    if (rc == 0) {
        access_audit(r->session, r->argc, r->argv);
        request_begin_write(r, 0);
    } else if (rc != ERR_AGAIN) {
        request_error(r, "ERR the write was not taken: %s", err_text(rc));
    }
    return rc != ERR_AGAIN;
}

static bool confirmed(struct request *r)
{
    if (!session_has_space(r->session)) {
        return false; /* also while the store has uncommitted changes */
    }
    if (r->argc == 3) {
        list(r);
    } else if (r->session->relay != NULL) {
        /* A log entry names only one gateway session, but this one would need
         * two. */
        request_error(
            r, "ERR cannot end a session through a gateway; connect to a node");
    } else {
        return end(r);
    }
    return true;
}

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    bool is_own = command_is(argv[1], "GATEWAY") &&
                  ((argc == 3 && command_is(argv[2], "LIST")) ||
                   (argc == 4 && command_is(argv[2], "END")));

    session_submit_in_line(session, command, REQUEST_LATER,
                           is_own ? &gateways_handler : &operator_handler, argc,
                           argv);
}

const struct handler gateways_handler = {.submit = submit,
                                         .begin = request_await_read_barrier,
                                         .confirmed = confirmed};
