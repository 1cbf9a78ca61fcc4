/* What the commands on streams share; see stream_command.h. */
#include "node/command/stream_command.h"

#include "node/resp/number.h"
#include "util/ascii.h"

/* The longest text of an id, including leading zeros, as in Redis. */
enum { ID_TEXT_MAX = 127 };

/* ---- ids ---- */

/* Parse one half of an id. Unlike other integer arguments, it may begin with
 * spaces, a plus sign and zeros. */
static bool scan_unsigned(struct bytes text, uint64_t *out)
{
    size_t i = 0;

    while (i < text.size && (text.data[i] == ' ' ||
                             (text.data[i] >= '\t' && text.data[i] <= '\r'))) {
        i++;
    }
    i += i < text.size && text.data[i] == '+';
    return ascii_parse_digits(bytes_after(text, i), out);
}

bool stream_scan_id(struct bytes text, uint64_t seq, struct stream_id *out)
{
    struct bytes ms = {text.data, 0};

    if (text.size > ID_TEXT_MAX) {
        return false;
    }
    while (ms.size < text.size && text.data[ms.size] != '-') {
        ms.size++;
    }
    out->seq = seq;
    return scan_unsigned(ms, &out->ms) &&
           (ms.size == text.size ||
            scan_unsigned(bytes_after(text, ms.size + 1), &out->seq));
}

static bool parse_id(struct bytes text, uint64_t seq, struct stream_id *out,
                     struct buffer *reply)
{
    if (!stream_scan_id(text, seq, out)) {
        resp_error(reply, "ERR Invalid stream ID specified as stream command "
                          "argument");
        return false;
    }
    return true;
}

bool stream_parse_id(struct bytes text, struct stream_id *out,
                     struct buffer *reply)
{
    return parse_id(text, 0, out, reply);
}

bool stream_check_ids(uint32_t n, const struct bytes *texts,
                      struct buffer *reply)
{
    struct stream_id id;

    for (uint32_t i = 0; i < n; i++) {
        if (!parse_id(texts[i], 0, &id, reply)) {
            return false;
        }
    }
    return true;
}

bool stream_id_advance(struct stream_id *id)
{
    if (stream_id_compare(*id, STREAM_ID_MAX) == 0) {
        return false;
    }
    id->ms += ++id->seq == 0;
    return true;
}

bool stream_parse_bound(struct bytes text, bool is_end, struct stream_id *out,
                        struct buffer *reply)
{
    bool excludes = text.size > 1 && text.data[0] == '(';

    if (bytes_is(text, "-") || bytes_is(text, "+")) {
        *out = text.data[0] == '-' ? STREAM_ID_MIN : STREAM_ID_MAX;
        return true;
    }
    if (!parse_id(bytes_after(text, excludes), is_end ? UINT64_MAX : 0, out,
                  reply)) {
        return false;
    }
    if (!excludes || (!is_end && stream_id_advance(out))) {
        return true;
    }
    if (is_end && stream_id_compare(*out, STREAM_ID_MIN) != 0) {
        out->ms -= out->seq-- == 0;
        return true;
    }
    resp_errorf(reply, "ERR invalid %s ID for the interval",
                is_end ? "end" : "start");
    return false;
}

/* ---- streams and groups ---- */

bool command_open_stream(struct command_env *env, struct bytes key,
                         struct stream *s, struct buffer *reply)
{
    if (!command_open(env, key, STORE_STREAM, &s->c, reply)) {
        return false;
    }
    stream_load(s);
    return true;
}

bool command_save_stream(struct command_env *env, struct stream *s,
                         struct buffer *reply)
{
    if (stream_save(s) != 0) {
        command_out_of_memory(env, reply);
        return false;
    }
    return true;
}

bool command_open_group(struct command_env *env, struct bytes key,
                        struct bytes name, const char *suffix, struct stream *s,
                        struct stream_group *g, struct buffer *reply)
{
    struct resp_shown k = resp_shown(key), n = resp_shown(name);

    if (!command_open_stream(env, key, s, reply)) {
        return false;
    }
    if (!stream_get_group(s, name, g)) {
        resp_errorf(reply,
                    "NOGROUP No such key '%.*s' or consumer group '%.*s'%s",
                    k.size, k.text, n.size, n.text, suffix);
        return false;
    }
    return true;
}

bool stream_require_group(const struct stream *s, struct bytes name,
                          struct stream_group *g, struct buffer *reply)
{
    struct resp_shown k = resp_shown(s->c.key), n = resp_shown(name);

    if (!stream_get_group(s, name, g)) {
        resp_errorf(reply,
                    "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                    n.size, n.text, k.size, k.text);
        return false;
    }
    return true;
}

bool stream_may_add_name(struct command_env *env, struct bytes name,
                         struct buffer *reply)
{
    if (name.size > STREAM_NAME_MAX) {
        resp_errorf(reply,
                    "ERR name of a group or consumer is larger than %d "
                    "bytes" LIMIT_SUFFIX_KEY,
                    STREAM_NAME_MAX);
        return false;
    }
    return command_may_add(env, 1, name.size, reply);
}

void stream_touch_consumer(const struct command_env *env, struct stream *s,
                           const struct stream_group *g,
                           struct stream_consumer *consumer, bool gets_entries)
{
    if (consumer->number == 0) {
        command_notify(env, NOTIFY_STREAM, "xgroup-createconsumer", s->c.key);
    }
    consumer->seen_ms = command_record_ms(env);
    if (gets_entries) {
        consumer->active_ms = command_record_ms(env);
    }
    stream_put_consumer(s, g, consumer);
}

int64_t stream_idle_ms(const struct command_env *env, uint64_t since_ms)
{
    uint64_t now_ms = command_present_ms(env);

    return now_ms > since_ms ? (int64_t)(now_ms - since_ms) : 0;
}

int64_t stream_count_through(const struct stream *s, struct stream_id first_id,
                             struct stream_id id, int64_t n_known)
{
    int to_last = stream_id_compare(id, s->last_id);
    int to_first = stream_id_compare(id, first_id);
    bool has_gaps =
        s->length > 0 && stream_id_compare(s->max_deleted_id, first_id) >= 0;

    if (n_known != STREAM_READ_UNKNOWN &&
        !(has_gaps && stream_id_compare(s->max_deleted_id, id) >= 0)) {
        return n_known;
    }
    if (s->n_added == 0 || to_last == 0 || (s->length == 0 && to_last < 0)) {
        return (int64_t)s->n_added;
    }
    if (to_last > 0 || has_gaps || to_first > 0) {
        return STREAM_READ_UNKNOWN;
    }
    return (int64_t)(s->n_added - s->length + (to_first == 0));
}

/* ---- replies ---- */

struct stream_range stream_limit(struct stream_range range, uint64_t count,
                                 bool reverse)
{
    if (count > 0 && count < range.n) {
        range.rank += reverse ? range.n - count : 0;
        range.n = count;
    }
    return range;
}

/* Write the digits of a number so that they end just before `end`. Returns
 * where they start. */
static char *format_backwards(char *end, uint64_t number)
{
    do {
        *--end = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    return end;
}

void stream_reply_id(struct stream_id id, struct buffer *reply)
{
    char text[2 * NUMBER_TEXT_MAX];
    char *at = format_backwards(text + sizeof text, id.seq);

    *--at = '-';
    at = format_backwards(at, id.ms);
    resp_bulk(reply, at, (size_t)(text + sizeof text - at));
}

uint64_t stream_reply_entry(const struct command_env *env,
                            struct stream_entry *e, struct buffer *reply)
{
    uint64_t n_bytes = 0;

    resp_array(reply, 2);
    stream_reply_id(e->id, reply);
    resp_array(reply, 2 * e->n_fields);
    for (uint64_t i = 0; i < e->n_fields; i++) {
        struct bytes field, value;
        stream_next_field(e, &field, &value);
        command_reply_bytes(env, field, reply);
        command_reply_bytes(env, value, reply);
        n_bytes += field.size + value.size;
        store_pace(env->store, STORE_WORK_VISIT);
    }
    return (1 + e->n_fields) * COMMAND_WORK_VISIT +
           n_bytes / COMMAND_WORK_BYTES;
}

uint64_t stream_part_bytes(const struct command_env *env,
                           struct stream_entry *e)
{
    uint64_t n_bytes = 0;

    for (uint64_t i = 0; i < e->n_fields; i++) {
        struct bytes field, value;
        stream_next_field(e, &field, &value);
        n_bytes += field.size + value.size + PART_FIELD_BYTES;
        store_pace(env->store, STORE_WORK_VISIT);
    }
    return n_bytes;
}

uint64_t stream_part_bytes_of(const struct command_env *env, struct stream *s,
                              struct stream_id id)
{
    struct stream_entry e;

    return stream_get_entry(s, id, &e) ? stream_part_bytes(env, &e) : 0;
}

bool stream_reply_entries(struct command_env *env, struct stream *s,
                          struct stream_range range, bool reverse,
                          struct buffer *reply, size_t start)
{
    struct stream_iter it;
    struct stream_entry e;
    bool fits;

    resp_array(reply, range.n);
    /* Count the work for all entries in advance, so that a range that is far
     * too long fails before it is written. */
    fits = command_reply_fits(env, range.n * COMMAND_WORK_VISIT, reply, start);
    stream_seek(&it, s, range, reverse);
    while (fits && stream_next_entry(&it, &e)) {
        fits = command_reply_fits(env, stream_reply_entry(env, &e, reply),
                                  reply, start);
    }
    return fits;
}

void stream_reply_head(size_t at, uint64_t n, bool is_map, struct buffer *reply)
{
    uint8_t head[NUMBER_TEXT_MAX + 3];
    size_t end = buffer_size(reply), size;
    uint8_t *data;

    (is_map ? resp_map : resp_array)(reply, n);
    if (reply->failed) {
        return;
    }
    data = reply->base + reply->start;
    size = buffer_size(reply) - end;
    memcpy(head, data + end, size);
    memmove(data + at + size, data + at, end - at);
    memcpy(data + at, head, size);
}

void stream_reply_only_error(size_t start, size_t at, struct buffer *reply)
{
    size_t size = buffer_size(reply) - at;

    if (!reply->failed) {
        uint8_t *data = reply->base + reply->start;
        memmove(data + start, data + at, size);
        buffer_truncate(reply, start + size);
    }
}

void stream_reply_pending(const struct stream_pending *p,
                          const struct bytes *consumer, int64_t time_ms,
                          struct buffer *reply)
{
    resp_array(reply, consumer != NULL ? 4 : 3);
    stream_reply_id(p->id, reply);
    if (consumer != NULL) {
        resp_bulk(reply, consumer->data, consumer->size);
    }
    resp_integer(reply, time_ms);
    resp_integer(reply, (int64_t)p->n_deliveries);
}
