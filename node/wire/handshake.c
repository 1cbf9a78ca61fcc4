#include "node/wire/handshake.h"

#include <string.h>

#include "util/byte.h"
#include "util/checksum.h"

enum { MAGIC_SIZE = 8 };
static const char hello_magic[MAGIC_SIZE + 1] = "CKVhello";
static const char welcome_magic[MAGIC_SIZE + 1] = "CKVwelco";

const char *handshake_reason_name(unsigned reason)
{
    switch (reason) {
#define HANDSHAKE_NAME(name, number, text)                                     \
    case number:                                                               \
        return text;
        HANDSHAKE_REASONS(HANDSHAKE_NAME)
#undef HANDSHAKE_NAME
    default:
        return "other";
    }
}

bool handshake_is_empty(const struct handshake_node *node)
{
    static const uint8_t zeros[RAFTLOG_CLUSTER_ID_SIZE];

    return memcmp(node->cluster_id, zeros, sizeof zeros) == 0;
}

static void put_text(struct byte_writer *w, const char *text)
{
    size_t size = strlen(text);

    byte_put_u8(w, (uint8_t)size);
    byte_put(w, text, size);
}

/* out has size_max + 1 bytes. Only printable ASCII is accepted: the text goes
 * into the server log and INFO. */
static void get_text(struct byte_reader *r, char *out, size_t size_max)
{
    size_t size = byte_get_u8(r);
    const uint8_t *text = byte_get(r, size);

    if (text == NULL || size > size_max) {
        r->failed = true;
        return;
    }
    for (size_t i = 0; i < size; i++) {
        if (text[i] < 0x20 || text[i] > 0x7e) {
            r->failed = true;
            return;
        }
    }
    memset(out, 0, size_max + 1);
    memcpy(out, text, size);
}

/* Complete a message whose body ends at w->at. */
static size_t seal(uint8_t *out, const char *magic, struct byte_writer *w)
{
    const uint8_t *body = out + HANDSHAKE_HEADER_SIZE;
    size_t size = (size_t)(w->at - body);
    struct byte_writer h =
        byte_writer(out + MAGIC_SIZE, HANDSHAKE_HEADER_SIZE - MAGIC_SIZE);

    memcpy(out, magic, MAGIC_SIZE);
    byte_put_u16(&h, WIRE_VERSION);
    byte_put_u16(&h, (uint16_t)size);
    byte_put_u32(&h, 0);
    byte_put_u64(&h, checksum(body, size, WIRE_VERSION));
    return HANDSHAKE_HEADER_SIZE + size;
}

/* Two parts that hello and welcome have in common. */

static void put_id(struct byte_writer *w, const struct handshake_node *node)
{
    byte_put(w, node->cluster_id, sizeof node->cluster_id);
    byte_put_u64(w, node->id);
}

static void put_node(struct byte_writer *w, const struct handshake_node *node)
{
    byte_put_u64(w, node->configuration);
    put_text(w, node->client_address);
    put_text(w, node->peer_address);
    byte_put_u64(w, node->run);
    byte_put_u64(w, node->name);
    byte_put_u64(w, node->restored_ms);
    byte_put_u64(w, node->term);
    byte_put_u64(w, node->started_ms);
    byte_put_u8(w, node->leads);
    byte_put_u64(w, node->settled);
    byte_put_u64(w, node->founders.plan);
    byte_put_u8(w, (uint8_t)node->founders.n);
    for (unsigned i = 0; i < node->founders.n; i++) {
        byte_put_u64(w, node->founders.ids[i]);
    }
    byte_put_u8(w, node->levels.supported);
    byte_put_u8(w, node->levels.allowed);
}

static void get_array(struct byte_reader *r, uint8_t *out, size_t size)
{
    const uint8_t *p = byte_get(r, size);

    if (p != NULL) {
        memcpy(out, p, size);
    }
}

static void get_id(struct byte_reader *r, struct handshake_node *node)
{
    get_array(r, node->cluster_id, sizeof node->cluster_id);
    node->id = byte_get_u64(r);
}

static void get_node(struct byte_reader *r, struct handshake_node *node)
{
    node->configuration = byte_get_u64(r);
    get_text(r, node->client_address, ADDRESS_TEXT_MAX);
    get_text(r, node->peer_address, ADDRESS_TEXT_MAX);
    node->run = byte_get_u64(r);
    node->name = byte_get_u64(r);
    node->restored_ms = byte_get_u64(r);
    node->term = byte_get_u64(r);
    node->started_ms = byte_get_u64(r);
    node->leads = byte_get_u8(r) != 0;
    node->settled = byte_get_u64(r);
    node->founders.plan = byte_get_u64(r);
    node->founders.n = byte_get_u8(r);
    r->failed |= node->founders.n > CLUSTER_MEMBERS_MAX;
    for (unsigned i = 0; i < node->founders.n && !r->failed; i++) {
        node->founders.ids[i] = byte_get_u64(r);
    }
    node->levels.supported = byte_get_u8(r);
    node->levels.allowed = byte_get_u8(r);
}

size_t hello_encode(const struct hello *h, uint8_t out[HANDSHAKE_MAX])
{
    struct byte_writer w = byte_writer(out + HANDSHAKE_HEADER_SIZE,
                                       HANDSHAKE_MAX - HANDSHAKE_HEADER_SIZE);

    put_id(&w, &h->from);
    byte_put_u64(&w, h->to);
    byte_put(&w, h->from.instance, sizeof h->from.instance);
    byte_put_u8(&w, (uint8_t)h->lane);
    put_node(&w, &h->from);
    return seal(out, hello_magic, &w);
}

size_t welcome_encode(const struct welcome *m, uint8_t out[HANDSHAKE_MAX])
{
    struct byte_writer w = byte_writer(out + HANDSHAKE_HEADER_SIZE,
                                       HANDSHAKE_MAX - HANDSHAKE_HEADER_SIZE);

    put_id(&w, &m->from);
    byte_put(&w, m->from.instance, sizeof m->from.instance);
    byte_put_u16(&w, (uint16_t)m->reason);
    put_node(&w, &m->from);
    put_text(&w, m->text);
    return seal(out, welcome_magic, &w);
}

/* Check the header. Sets *body if the message is complete. */
static int open_message(const uint8_t *data, size_t size, const char *magic,
                        struct byte_reader *body, size_t *used,
                        struct err_info *info)
{
    struct byte_reader r = byte_reader(data, size);
    size_t n_magic = size < MAGIC_SIZE ? size : MAGIC_SIZE;
    unsigned version;
    size_t body_size;
    uint64_t sum;

    if (size > 0 && memcmp(data, magic, n_magic) != 0) {
        return err_set(info, ERR_PROTOCOL,
                       "not a ConcordKV peer port (wrong magic)");
    }
    byte_get(&r, MAGIC_SIZE);
    version = byte_get_u16(&r);
    body_size = byte_get_u16(&r);
    byte_get_u32(&r);
    sum = byte_get_u64(&r);
    if (r.failed) {
        return ERR_AGAIN;
    }
    if (version != WIRE_VERSION) {
        return err_set(info, ERR_VERSION,
                       "peer protocol version %u, this node speaks %u", version,
                       (unsigned)WIRE_VERSION);
    }
    if (body_size > HANDSHAKE_MAX - HANDSHAKE_HEADER_SIZE) {
        return err_set(info, ERR_PROTOCOL, "handshake of %zu bytes", body_size);
    }
    if (byte_left(&r) < body_size) {
        return ERR_AGAIN;
    }
    if (checksum(r.at, body_size, version) != sum) {
        return err_set(info, ERR_PROTOCOL, "handshake checksum differs");
    }
    *body = byte_reader(r.at, body_size);
    *used = HANDSHAKE_HEADER_SIZE + body_size;
    return 0;
}

int hello_decode(const uint8_t *data, size_t size, struct hello *out,
                 size_t *used, struct err_info *info)
{
    struct byte_reader r;
    struct hello h = {0};
    unsigned lane;
    int rc = open_message(data, size, hello_magic, &r, used, info);

    if (rc != 0) {
        return rc;
    }
    get_id(&r, &h.from);
    h.to = byte_get_u64(&r);
    get_array(&r, h.from.instance, sizeof h.from.instance);
    lane = byte_get_u8(&r);
    get_node(&r, &h.from);
    if (r.failed || byte_left(&r) != 0 || lane >= WIRE_N_LANES ||
        h.from.id == 0) {
        return err_set(info, ERR_PROTOCOL, "malformed hello");
    }
    h.lane = (enum wire_lane)lane;
    *out = h;
    return 0;
}

int welcome_decode(const uint8_t *data, size_t size, struct welcome *out,
                   size_t *used, struct err_info *info)
{
    struct byte_reader r;
    struct welcome w = {0};
    int rc = open_message(data, size, welcome_magic, &r, used, info);

    if (rc != 0) {
        return rc;
    }
    get_id(&r, &w.from);
    get_array(&r, w.from.instance, sizeof w.from.instance);
    w.reason = byte_get_u16(&r);
    get_node(&r, &w.from);
    get_text(&r, w.text, HANDSHAKE_TEXT_MAX);
    if (r.failed || byte_left(&r) != 0) {
        return err_set(info, ERR_PROTOCOL, "malformed welcome");
    }
    *out = w;
    return 0;
}
