/* The table `layouts` lists the fields of each message, for encoding and
 * decoding. Only the body of an AppendEntries is written by hand: for each
 * entry a u8 kind, a varint term, a varint size and the data. */
#include "node/wire/wire.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/wire/address.h"
#include "util/block.h"

/* Limit of terms and indexes. libraft would adopt a huge term, which leaves no
 * higher one for the next election. */
static const uint64_t WIRE_NUMBER_MAX = (uint64_t)1 << 62;

static int protocol_error(struct err_info *info, const char *what)
{
    return err_set(info, ERR_PROTOCOL, "malformed peer message: %s", what);
}

size_t wire_entry_size(uint64_t term, uint32_t size)
{
    return 1 + byte_varint_size(term) + byte_varint_size(size) + size;
}

static void entry_head_put(struct byte_writer *w, uint8_t kind, uint64_t term,
                           uint32_t size)
{
    byte_put_u8(w, kind);
    byte_put_varint(w, term);
    byte_put_varint(w, size);
}

void wire_entry_put(struct byte_writer *w, uint8_t kind, uint64_t term,
                    const void *data, uint32_t size)
{
    entry_head_put(w, kind, term, size);
    byte_put(w, data, size);
}

void wire_entry_share(struct wire_frame *f, uint8_t kind, uint64_t term,
                      void *block, const void *data, uint32_t size)
{
    struct byte_writer w =
        byte_writer(f->head + f->head_size, sizeof f->head - f->head_size);
    entry_head_put(&w, kind, term, size);
    f->head_size = (uint32_t)(w.at - f->head);
    f->body = block_ref(block);
    f->body_at = data;
    f->body_size = size;
}

/* ---- configuration ---- */

/* One server of an encoded configuration. */
struct configuration_item {
    uint64_t id;
    const char *address;
    uint8_t role;
};

/* Read the next server. The address is NUL-terminated inside the buffer. */
static void configuration_item_get(struct byte_reader *r,
                                   struct configuration_item *item)
{
    const uint8_t *nul;
    item->id = byte_get_u64(r);
    item->address = (const char *)r->at;
    nul = byte_left(r) > 0 ? memchr(r->at, 0, byte_left(r)) : NULL;
    if (nul == NULL || nul == r->at) {
        r->failed = true;
        return;
    }
    byte_get(r, (size_t)(nul - r->at) + 1);
    item->role = byte_get_u8(r);
    if (item->id == 0 || item->role > RAFT_SPARE) {
        r->failed = true;
    }
}

int wire_configuration_check(const void *data, size_t size)
{
    struct configuration_item items[CLUSTER_MEMBERS_MAX];
    struct byte_reader r = byte_reader(data, size);
    uint64_t n;
    if (byte_get_u8(&r) != 1) {
        return ERR_PROTOCOL;
    }
    n = byte_get_u64(&r);
    if (r.failed || n == 0 || n > CLUSTER_MEMBERS_MAX) {
        return ERR_PROTOCOL;
    }
    for (uint64_t i = 0; i < n; i++) {
        configuration_item_get(&r, &items[i]);
        if (r.failed) {
            return ERR_PROTOCOL;
        }
        for (uint64_t j = 0; j < i; j++) {
            if (items[j].id == items[i].id ||
                strcmp(items[j].address, items[i].address) == 0) {
                return ERR_PROTOCOL;
            }
        }
    }
    /* libraft pads the encoding to whole words with zeros. */
    while (byte_left(&r) > 0) {
        if (byte_get_u8(&r) != 0) {
            return ERR_PROTOCOL;
        }
    }
    return 0;
}

int wire_configuration_decode(const void *data, size_t size,
                              struct raft_configuration *out)
{
    struct raft_configuration conf;
    struct byte_reader r = byte_reader(data, size);
    int rv = wire_configuration_check(data, size);
    uint64_t n;
    if (rv != 0) {
        return rv;
    }
    raft_configuration_init(&conf);
    byte_get_u8(&r);
    n = byte_get_u64(&r);
    for (uint64_t i = 0; i < n; i++) {
        struct configuration_item item;
        configuration_item_get(&r, &item);
        if (raft_configuration_add(&conf, item.id, item.address, item.role) !=
            0) {
            raft_configuration_close(&conf);
            return ERR_NOMEM;
        }
    }
    *out = conf;
    return 0;
}

/* ---- the fields of each message, after its type byte ---- */

enum field_kind {
    FIELD_END,
    FIELD_NUMBER, /* u64 up to WIRE_NUMBER_MAX */
    FIELD_U64,
    FIELD_U32,
    FIELD_U8,
    FIELD_BOOL,   /* u8, 0 or 1 */
    FIELD_STATUS, /* u8: 0, or an ERR_ code without its sign */
    FIELD_ID,     /* SNAPSHOT_ID_SIZE bytes */
    FIELD_BODY    /* the rest of the frame, which the sender attaches */
};

struct field {
    enum field_kind kind;
    unsigned offset; /* in struct wire_message */
};

/* A member of another size than `type` does not compile. */
#define FIELD(kind, type, member)                                              \
    {kind, offsetof(struct wire_message, as.member) *                          \
               sizeof(char[sizeof(((struct wire_message *)0)->as.member) ==    \
                                   sizeof(type)                                \
                               ? 1                                             \
                               : -1])}
#define NUMBER(member) FIELD(FIELD_NUMBER, uint64_t, member)
#define U64(member) FIELD(FIELD_U64, uint64_t, member)
#define U32(member) FIELD(FIELD_U32, uint32_t, member)
#define U8(member) FIELD(FIELD_U8, uint8_t, member)
#define BOOL(member) FIELD(FIELD_BOOL, bool, member)
#define STATUS(member) FIELD(FIELD_STATUS, int, member)
#define ID(member) FIELD(FIELD_ID, uint8_t[SNAPSHOT_ID_SIZE], member)
#define BODY(member) FIELD(FIELD_BODY, struct bytes, member)
#define END {FIELD_END, 0}
#define FIELDS(...) ((const struct field[]){__VA_ARGS__, END})

static const struct field barrier_fields[] = {NUMBER(barrier.term),
                                              U64(barrier.sequence), END};
static const struct field index_fields[] = {
    U64(read_index.id),        NUMBER(read_index.term),
    NUMBER(read_index.index),  U64(read_index.clock_ms),
    STATUS(read_index.status), END};
static const struct field answer_fields[] = {
    U64(question.request_id), NUMBER(question.term), STATUS(question.status),
    BODY(question.text), END};
static const struct field log_end_fields[] = {NUMBER(log_end.term),
                                              NUMBER(log_end.last_index),
                                              NUMBER(log_end.last_term), END};
static const struct field state_fields[] = {NUMBER(state.configuration_index),
                                            NUMBER(state.applied_index),
                                            NUMBER(state.hashes[0].index),
                                            NUMBER(state.hashes[0].term),
                                            U64(state.hashes[0].hash.low),
                                            U64(state.hashes[0].hash.high),
                                            NUMBER(state.hashes[1].index),
                                            NUMBER(state.hashes[1].term),
                                            U64(state.hashes[1].hash.low),
                                            U64(state.hashes[1].hash.high),
                                            END};
static const struct field pulse_fields[] = {
    NUMBER(pulse.term), U64(pulse.sent_us), NUMBER(pulse.timeout_ms), END};
static const struct field recall_fields[] = {U64(stop.request_id),
                                             NUMBER(stop.term), END};
static const struct field clock_fields[] = {NUMBER(clock.asked_ms),
                                            NUMBER(clock.wall_ms),
                                            NUMBER(clock.agreed_ms), END};
static const struct field probe_fields[] = {
    U64(probe.sequence), U32(probe.trip_us), BODY(probe.padding), END};

static const struct field *const layouts[WIRE_TYPE_MAX + 1] = {
    [WIRE_APPEND_ENTRIES] = FIELDS(NUMBER(raft.append_entries.term),
                                   NUMBER(raft.append_entries.prev_log_index),
                                   NUMBER(raft.append_entries.prev_log_term),
                                   NUMBER(raft.append_entries.leader_commit),
                                   U32(raft.append_entries.n_entries)),
    [WIRE_APPEND_ENTRIES_RESULT] =
        FIELDS(NUMBER(raft.append_entries_result.term),
               NUMBER(raft.append_entries_result.rejected),
               NUMBER(raft.append_entries_result.last_log_index)),
    [WIRE_REQUEST_VOTE] = FIELDS(NUMBER(raft.request_vote.term),
                                 NUMBER(raft.request_vote.last_log_index),
                                 NUMBER(raft.request_vote.last_log_term),
                                 BOOL(raft.request_vote.disrupt_leader),
                                 BOOL(raft.request_vote.pre_vote)),
    [WIRE_REQUEST_VOTE_RESULT] =
        FIELDS(NUMBER(raft.request_vote_result.term),
               BOOL(raft.request_vote_result.vote_granted),
               BOOL(raft.request_vote_result.pre_vote)),
    [WIRE_INSTALL_SNAPSHOT] =
        FIELDS(NUMBER(raft.install_snapshot.term),
               NUMBER(raft.install_snapshot.last_index),
               NUMBER(raft.install_snapshot.last_term),
               NUMBER(raft.install_snapshot.conf_index),
               {FIELD_BODY, offsetof(struct wire_message, manifest)}),
    [WIRE_TIMEOUT_NOW] = FIELDS(NUMBER(raft.timeout_now.term),
                                NUMBER(raft.timeout_now.last_log_index),
                                NUMBER(raft.timeout_now.last_log_term)),
    [WIRE_BARRIER_PING] = barrier_fields,
    [WIRE_BARRIER_PONG] = barrier_fields,
    [WIRE_READ_INDEX] = FIELDS(U64(read_index.id), NUMBER(read_index.term),
                               BOOL(read_index.settle)),
    [WIRE_READ_INDEX_RESULT] = index_fields,
    [WIRE_PERSISTED] = index_fields,
    [WIRE_FORWARD] = FIELDS(U64(forward.request_id), NUMBER(forward.term),
                            BODY(forward.body)),
    [WIRE_FORWARD_RESULT] = FIELDS(U64(forward.request_id),
                                   NUMBER(forward.term), STATUS(forward.status),
                                   NUMBER(forward.index), BODY(forward.body)),
    [WIRE_SNAPSHOT_FETCH] =
        FIELDS(ID(snapshot.range.id), NUMBER(snapshot.range.offset),
               U32(snapshot.range.size)),
    [WIRE_SNAPSHOT_CHUNK] = FIELDS(
        ID(snapshot.range.id), NUMBER(snapshot.range.offset),
        U32(snapshot.range.size), STATUS(snapshot.status), BODY(snapshot.body)),
    [WIRE_LEADER_LOST] =
        FIELDS(NUMBER(leader_lost.term), U64(leader_lost.leader_id),
               NUMBER(leader_lost.last_index), NUMBER(leader_lost.last_term)),
    [WIRE_TRANSFER] = FIELDS(U64(question.request_id), NUMBER(question.term),
                             NUMBER(question.node_id)),
    [WIRE_TRANSFER_RESULT] = answer_fields,
    [WIRE_MEMBER_RESULT] = answer_fields,
    [WIRE_MATCH] = FIELDS(U64(match.request_id), NUMBER(match.term)),
    [WIRE_MATCH_RESULT] = FIELDS(U64(match.request_id), NUMBER(match.term),
                                 NUMBER(match.commit), BODY(match.body)),
    [WIRE_LOG_END_REQUEST] = log_end_fields,
    [WIRE_LOG_END_RESULT] = log_end_fields,
    [WIRE_LOG_END_LOST] = log_end_fields,
    [WIRE_MEMBER] = FIELDS(U64(question.request_id), NUMBER(question.term),
                           U8(question.operation), NUMBER(question.node_id),
                           BODY(question.text)),
    [WIRE_MEMORY_MAX] = FIELDS(U64(memory_max)),
    [WIRE_STATE_HASH] = state_fields,
    [WIRE_STATE_HASH_RESULT] = state_fields,
    [WIRE_HEALTH] = FIELDS(BOOL(health.ready), U64(health.space_bytes)),
    [WIRE_SUMMARY] = FIELDS(BODY(summary)),
    [WIRE_PULSE] = pulse_fields,
    [WIRE_PULSE_RESULT] = pulse_fields,
    [WIRE_BUSY] = FIELDS(NUMBER(busy.term), NUMBER(busy.work_ms)),
    [WIRE_RECALL] = recall_fields,
    [WIRE_RECALL_RESULT] = recall_fields,
    [WIRE_KILL] = FIELDS(U64(question.request_id), NUMBER(question.term)),
    [WIRE_KILL_RESULT] = FIELDS(U64(question.request_id), NUMBER(question.term),
                                STATUS(question.status)),
    [WIRE_NOTE] = FIELDS(U8(note.topic), U64(note.number), BODY(note.body)),
    [WIRE_RECEIPT] =
        FIELDS(U64(stop.request_id), NUMBER(stop.term), STATUS(stop.status)),
    [WIRE_CLOCK] = clock_fields,
    [WIRE_CLOCK_RESULT] = clock_fields,
    [WIRE_FORWARD_AS_USER] = FIELDS(U64(forward.request_id),
                                    NUMBER(forward.term), NUMBER(forward.index),
                                    U8(forward.user_group), BODY(forward.body)),
    [WIRE_FORWARD_WATCHED] = FIELDS(
        U64(forward.request_id), NUMBER(forward.term), NUMBER(forward.index),
        U8(forward.user_group), BOOL(forward.names_user),
        NUMBER(forward.watch_index), BODY(forward.body)),
    [WIRE_PROBE] = probe_fields,
    [WIRE_PROBE_RESULT] = probe_fields,
    [WIRE_FITNESS] =
        FIELDS(BOOL(fitness.head.can_help), U32(fitness.head.work_us),
               U32(fitness.head.stall_us), U32(fitness.head.disk_us),
               U32(fitness.head.priority), BOOL(fitness.head.is_settled),
               U32(fitness.head.tolerated_us), BODY(fitness.links)),
    [WIRE_HANDOVER] = FIELDS(NUMBER(handover.term), U8(handover.reason),
                             U8(handover.cause), BOOL(handover.has_resigned)),
};

/* ---- decoding ---- */

static void get_field(struct byte_reader *r, enum field_kind kind, void *to)
{
    uint64_t v;
    switch (kind) {
    case FIELD_NUMBER:
    case FIELD_U64:
        v = byte_get_u64(r);
        r->failed |= kind == FIELD_NUMBER && v > WIRE_NUMBER_MAX;
        memcpy(to, &v, sizeof v); /* libraft has another type of this size */
        break;
    case FIELD_U32:
        *(uint32_t *)to = byte_get_u32(r);
        break;
    case FIELD_U8:
        *(uint8_t *)to = byte_get_u8(r);
        break;
    case FIELD_BOOL:
        v = byte_get_u8(r);
        r->failed |= v > 1;
        *(bool *)to = v == 1;
        break;
    case FIELD_STATUS:
        *(int *)to = -(int)byte_get_u8(r);
        break;
    case FIELD_ID:
        if (byte_get(r, SNAPSHOT_ID_SIZE) != NULL) {
            memcpy(to, r->at - SNAPSHOT_ID_SIZE, SNAPSHOT_ID_SIZE);
        }
        break;
    case FIELD_BODY:
        *(struct bytes *)to = (struct bytes){r->at, byte_left(r)};
        r->at = r->end;
        break;
    case FIELD_END:
        break;
    }
}

/* Entries of an AppendEntries. Their terms do not decrease and are between the
 * previous entry's and the message's. Only the first may be a configuration
 * (node/replica/LIBRAFT.md, B1). */
static int decode_entries(struct byte_reader *r, struct raft_append_entries *ae,
                          struct err_info *info)
{
    raft_term term = ae->prev_log_term > 0 ? ae->prev_log_term : 1;
    uint32_t n = ae->n_entries;
    ae->entries = NULL;
    ae->n_entries = 0;
    if (n > WIRE_ENTRIES_MAX || n > byte_left(r) / 3) {
        return protocol_error(info, "too many entries");
    }
    if (n == 0) {
        return byte_left(r) == 0 ? 0 : protocol_error(info, "extra bytes");
    }
    /* Not calloc: jemalloc zeroes 16 KiB or more by dropping the pages. */
    ae->entries = malloc(n * sizeof *ae->entries);
    if (ae->entries == NULL) {
        return err_set(info, ERR_NOMEM, "no memory for %u entries", n);
    }
    for (uint32_t i = 0; i < n; i++) {
        struct raft_entry *e = &ae->entries[i];
        uint8_t kind = byte_get_u8(r);
        uint64_t size;
        e->term = byte_get_varint(r);
        size = byte_get_varint(r);
        e->buf.base = (void *)(uintptr_t)r->at;
        byte_get(r, size <= SIZE_MAX ? (size_t)size : SIZE_MAX);
        e->buf.len = (size_t)size;
        if (r->failed || kind < RAFT_COMMAND || kind > RAFT_CHANGE ||
            e->term < term || e->term > ae->term) {
            return protocol_error(info, "bad entry");
        }
        if (kind == RAFT_CHANGE &&
            (i > 0 || wire_configuration_check(e->buf.base, e->buf.len) != 0)) {
            return protocol_error(info, "bad configuration entry");
        }
        e->type = (enum raft_entry_type)kind;
        e->batch = NULL;
        term = e->term;
    }
    ae->n_entries = n;
    return byte_left(r) == 0 ? 0 : protocol_error(info, "extra bytes");
}

/* Set the fields of libraft that are not sent. */
static void complete_raft(struct wire_message *m)
{
    struct raft_message *raft = &m->as.raft;
    raft->type = (enum raft_message_type)m->type;
    raft->server_id = m->from;
    if (m->type == WIRE_APPEND_ENTRIES_RESULT) {
        raft->append_entries_result.version = 2;
    } else if (m->type == WIRE_REQUEST_VOTE) {
        raft->request_vote.version = 2;
        raft->request_vote.candidate_id = m->from;
    } else if (m->type == WIRE_REQUEST_VOTE_RESULT) {
        /* Below version 2 libraft counts a pre-vote as a vote. */
        raft->request_vote_result.version = 2;
    }
}

uint64_t wire_raft_term(const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_APPEND_ENTRIES:
        return m->append_entries.term;
    case RAFT_APPEND_ENTRIES_RESULT:
        return m->append_entries_result.term;
    case RAFT_REQUEST_VOTE:
        return m->request_vote.term;
    case RAFT_REQUEST_VOTE_RESULT:
        return m->request_vote_result.term;
    case RAFT_INSTALL_SNAPSHOT:
        return m->install_snapshot.term;
    default:
        return m->timeout_now.term;
    }
}

/* Whether the fields of a message agree with each other. */
static bool is_consistent(const struct wire_message *m)
{
    const struct raft_append_entries *ae = &m->as.raft.append_entries;
    const struct raft_install_snapshot *is = &m->as.raft.install_snapshot;
    const struct snapshot_range *range = &m->as.snapshot.range;
    switch (m->type) {
    case WIRE_APPEND_ENTRIES:
        return ae->prev_log_term <= ae->term &&
               (ae->prev_log_index == 0) == (ae->prev_log_term == 0);
    case WIRE_INSTALL_SNAPSHOT:
        return is->last_term > 0 && is->last_term <= is->term &&
               is->conf_index > 0 && is->conf_index <= is->last_index;
    case WIRE_SNAPSHOT_FETCH:
    case WIRE_SNAPSHOT_CHUNK:
        return range->size > 0 && range->size <= WIRE_CHUNK_MAX &&
               (m->type == WIRE_SNAPSHOT_FETCH || m->as.snapshot.status != 0 ||
                m->as.snapshot.body.size == range->size);
    default:
        return true;
    }
}

int wire_decode(uint64_t from, const void *data, size_t size,
                struct wire_message *out, struct err_info *info)
{
    struct byte_reader r = byte_reader(data, size);
    uint8_t type = byte_get_u8(&r);
    int rv;
    memset(out, 0, sizeof *out);
    if (type > WIRE_TYPE_MAX || layouts[type] == NULL) {
        return protocol_error(info, "unknown type");
    }
    out->type = (enum wire_type)type;
    out->from = from;
    for (const struct field *f = layouts[type]; f->kind != FIELD_END; f++) {
        get_field(&r, f->kind, (char *)out + f->offset);
    }
    if (type <= WIRE_TIMEOUT_NOW) {
        complete_raft(out);
        if (wire_raft_term(&out->as.raft) == 0) {
            return protocol_error(info, "no term");
        }
    }
    if (r.failed || !is_consistent(out)) {
        return protocol_error(info, "bad length or value");
    }
    if (type != WIRE_APPEND_ENTRIES) {
        return byte_left(&r) == 0 ? 0 : protocol_error(info, "extra bytes");
    }
    rv = decode_entries(&r, &out->as.raft.append_entries, info);
    if (rv != 0) {
        wire_message_clear(out);
    }
    return rv;
}

void wire_message_clear(struct wire_message *m)
{
    if (m->type == WIRE_APPEND_ENTRIES) {
        free(m->as.raft.append_entries.entries);
        m->as.raft.append_entries.entries = NULL;
    }
}

/* ---- encoding ---- */

static void put_field(struct byte_writer *w, enum field_kind kind,
                      const void *from)
{
    uint64_t v;
    switch (kind) {
    case FIELD_NUMBER:
    case FIELD_U64:
        memcpy(&v, from, sizeof v);
        byte_put_u64(w, v);
        break;
    case FIELD_U32:
        byte_put_u32(w, *(const uint32_t *)from);
        break;
    case FIELD_U8:
    case FIELD_BOOL:
        byte_put(w, from, 1);
        break;
    case FIELD_STATUS:
        byte_put_u8(w, (uint8_t)(-*(const int *)from));
        break;
    case FIELD_ID:
        byte_put(w, from, SNAPSHOT_ID_SIZE);
        break;
    case FIELD_BODY:
    case FIELD_END:
        break;
    }
}

static enum wire_lane default_lane(enum wire_type type)
{
    switch (type) {
    case WIRE_SNAPSHOT_CHUNK:
    case WIRE_PROBE:
    case WIRE_PROBE_RESULT:
        return WIRE_LANE_BULK;
    case WIRE_BUSY:
    case WIRE_FITNESS:
        return WIRE_LANE_URGENT;
    default:
        return WIRE_LANE_MAIN;
    }
}

void wire_encode(const struct wire_message *m, struct wire_frame *out)
{
    struct byte_writer w = byte_writer(out->head, sizeof out->head);
    out->lane = default_lane(m->type);
    out->body = NULL;
    out->body_at = NULL;
    out->body_size = 0;
    byte_put_u8(&w, (uint8_t)m->type);
    for (const struct field *f = layouts[m->type]; f->kind != FIELD_END; f++) {
        put_field(&w, f->kind, (const char *)m + f->offset);
    }
    assert(!w.failed);
    out->head_size = (uint32_t)(w.at - out->head);
}

void wire_frame_clear(struct wire_frame *f)
{
    block_unref(f->body);
    f->body = NULL;
}
