/* Encodes the records of a block. A record is a line of text, the key and the
 * value:
 *
 *     K<db> <type> <expire_ms> <key size> <value size>\n<key>\n<value>\n
 *
 * K is a key, T a tombstone, M meta. The database 0 is omitted. Text can be
 * searched with `lz4 -dc FILE | grep -a`, and compresses well. Numbers have no
 * leading zeroes, so a record has only one encoding. */
#include "snapshot/format.h"

#include <string.h>

static char kind_letter(enum snapshot_record_kind kind)
{
    switch (kind) {
    case SNAPSHOT_META:
        return 'M';
    case SNAPSHOT_KEY:
        return 'K';
    case SNAPSHOT_TOMBSTONE:
        return 'T';
    }
    return '?';
}

int snapshot_record_check(const struct snapshot_record *record,
                          const struct snapshot_meta *meta)
{
    unsigned db_max =
        meta->has_elements ? SNAPSHOT_ELEMENTS_LAST : SNAPSHOT_DB_MAX;
    size_t key_max = record->db >= SNAPSHOT_ELEMENTS_FIRST
                         ? SNAPSHOT_ELEMENT_KEY_MAX
                         : SNAPSHOT_KEY_MAX;

    if (kind_letter(record->kind) == '?') {
        return ERR_INVALID;
    }
    if (record->db > (record->kind == SNAPSHOT_META ? 0 : db_max)) {
        return ERR_INVALID;
    }
    if (record->key.size > key_max || record->value.size > SNAPSHOT_VALUE_MAX) {
        return ERR_TOOBIG;
    }
    /* A base is the complete state, so it needs no tombstones. */
    if (record->kind == SNAPSHOT_TOMBSTONE &&
        (meta->from == 0 || record->type != 0 || record->expire_ms != 0 ||
         record->value.size != 0)) {
        return ERR_INVALID;
    }
    return 0;
}

static size_t number_size(uint64_t v)
{
    size_t n = 1;
    while (v >= 10) {
        v /= 10;
        n++;
    }
    return n;
}

size_t snapshot_record_size(const struct snapshot_record *record)
{
    return 1 + (record->db > 0 ? number_size(record->db) : 0) + 4 +
           number_size(record->type) + number_size(record->expire_ms) +
           number_size(record->key.size) + number_size(record->value.size) + 1 +
           record->key.size + 1 + record->value.size + 1;
}

static inline void put_number(struct byte_writer *w, uint64_t v)
{
    size_t n = number_size(v);
    uint8_t *p = byte_put_space(w, n);

    while (p != NULL && n > 0) {
        p[--n] = (uint8_t)('0' + v % 10);
        v /= 10;
    }
}

void snapshot_line_encode(struct byte_writer *w,
                          const struct snapshot_record *record)
{
    const uint64_t numbers[] = {record->type, record->expire_ms,
                                record->key.size, record->value.size};

    byte_put_u8(w, (uint8_t)kind_letter(record->kind));
    if (record->db > 0) {
        put_number(w, record->db);
    }
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        byte_put_u8(w, ' ');
        put_number(w, numbers[i]);
    }
    byte_put_u8(w, '\n');
}

void snapshot_record_encode(struct byte_writer *w,
                            const struct snapshot_record *record)
{
    snapshot_line_encode(w, record);
    byte_put(w, record->key.data, record->key.size);
    byte_put_u8(w, '\n');
    byte_put(w, record->value.data, record->value.size);
    byte_put_u8(w, '\n');
}

/* Read a number of at most max that ends with `end`; anything else fails the
 * reader. */
static inline uint64_t get_number(struct byte_reader *r, uint64_t max,
                                  uint8_t end)
{
    const uint8_t *at = r->at;
    size_t left = byte_left(r);
    uint64_t v = 0;

    for (size_t n = 0; n < left; n++) {
        uint64_t digit = (uint64_t)at[n] - '0';

        if (at[n] == end && n > 0) {
            r->at = at + n + 1;
            return v;
        }
        if (digit > 9 || (n == 1 && v == 0) || v > max / 10 ||
            (v == max / 10 && digit > max % 10)) {
            break;
        }
        v = v * 10 + digit;
    }
    r->failed = true;
    return 0;
}

/* Read the number of the database and the space after it. */
static uint8_t get_db(struct byte_reader *r)
{
    uint8_t db;

    if (byte_left(r) > 0 && *r->at == ' ') {
        (void)byte_get_u8(r);
        return 0;
    }
    db = (uint8_t)get_number(r, UINT8_MAX, ' ');
    r->failed |= db == 0; /* not written */
    return db;
}

static void get_byte(struct byte_reader *r, uint8_t expected)
{
    if (byte_get_u8(r) != expected) {
        r->failed = true;
    }
}

int snapshot_line_decode(struct byte_reader *r, struct snapshot_record *record)
{
    struct snapshot_record out = {0};

    switch (byte_get_u8(r)) {
    case 'M':
        out.kind = SNAPSHOT_META;
        break;
    case 'K':
        out.kind = SNAPSHOT_KEY;
        break;
    case 'T':
        out.kind = SNAPSHOT_TOMBSTONE;
        break;
    default:
        return ERR_CORRUPT;
    }
    out.db = get_db(r);
    out.type = (uint8_t)get_number(r, UINT8_MAX, ' ');
    out.expire_ms = get_number(r, UINT64_MAX, ' ');
    out.key.size =
        get_number(r,
                   out.db >= SNAPSHOT_ELEMENTS_FIRST ? SNAPSHOT_ELEMENT_KEY_MAX
                                                     : SNAPSHOT_KEY_MAX,
                   ' ');
    out.value.size = get_number(r, SNAPSHOT_VALUE_MAX, '\n');
    if (r->failed) {
        return ERR_CORRUPT;
    }
    *record = out;
    return 0;
}

int snapshot_record_decode(struct byte_reader *r,
                           struct snapshot_record *record)
{
    struct snapshot_record out;

    if (snapshot_line_decode(r, &out) != 0) {
        return ERR_CORRUPT;
    }
    out.key.data = byte_get(r, out.key.size);
    get_byte(r, '\n');
    out.value.data = byte_get(r, out.value.size);
    get_byte(r, '\n');
    if (r->failed) {
        return ERR_CORRUPT;
    }
    *record = out;
    return 0;
}

uint8_t snapshot_record_rank(const struct snapshot_record *record)
{
    return record->kind == SNAPSHOT_META ? 1 : (uint8_t)(2 + record->db);
}

int snapshot_key_compare(uint8_t rank_a, struct bytes a, uint8_t rank_b,
                         struct bytes b)
{
    return rank_a != rank_b ? rank_a - rank_b : bytes_compare(a, b);
}

bool snapshot_order_add(struct snapshot_order *order,
                        const struct snapshot_record *record)
{
    bool is_cut = record->key.size >= sizeof order->key;
    struct bytes key = {record->key.data,
                        is_cut ? sizeof order->key : record->key.size};
    uint8_t rank = snapshot_record_rank(record);
    int sign = snapshot_key_compare(
        order->rank, (struct bytes){order->key, order->size}, rank, key);

    order->rank = rank;
    order->size = key.size;
    if (key.size > 0) {
        memcpy(order->key, key.data, key.size);
    }
    return sign < 0 || (sign == 0 && is_cut);
}
