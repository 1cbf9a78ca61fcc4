/* Encodes and decodes the summary of a node; see summary.h. */
#include "node/report/summary.h"

#include <assert.h>

#include "util/err.h"

void summary_set_refusals(struct summary *s, uint64_t n, const char *label,
                          uint64_t age_s)
{
    if (n == 0 || label != NULL) {
        (void)snprintf(s->limit, sizeof s->limit, "%s", n > 0 ? label : "");
    }
    s->numbers[SUMMARY_limit_refusals] = n;
    s->numbers[SUMMARY_limit_refusal_age_s] = n > 0 ? age_s : 0;
}

void summary_set_backup_time(struct summary *s, enum summary_number kind,
                             uint64_t time_s)
{
    s->numbers[kind] = time_s;
}

void summary_set_lags(struct summary *s, const struct replica_status *st)
{
    s->n_lags = 0;
    for (unsigned i = 0; i < st->n_servers; i++) {
        /* Skip a member whose match index is 0. It has not answered this node
         * as leader, so its lag is unknown. */
        if (st->role == REPLICA_LEADER && st->match[i] != 0 &&
            st->servers[i].id != st->id) {
            s->lags[s->n_lags].id = st->servers[i].id;
            s->lags[s->n_lags++].entries = st->commit_index > st->match[i]
                                               ? st->commit_index - st->match[i]
                                               : 0;
        }
    }
}

static void put_text(struct byte_writer *w, const char *text)
{
    byte_put_u8(w, (uint8_t)strlen(text));
    byte_put(w, text, strlen(text));
}

size_t summary_encode(const struct summary *s, uint8_t out[SUMMARY_BYTES_MAX])
{
    struct byte_writer w = byte_writer(out, SUMMARY_BYTES_MAX);

    byte_put_u8(&w, SUMMARY_N);
    for (unsigned i = 0; i < SUMMARY_N; i++) {
        byte_put_varint(&w, s->numbers[i]);
    }
    byte_put_u8(&w, (uint8_t)s->n_lags);
    for (unsigned i = 0; i < s->n_lags; i++) {
        byte_put_varint(&w, s->lags[i].id);
        byte_put_varint(&w, s->lags[i].entries);
    }
    put_text(&w, s->state);
    put_text(&w, s->version);
    put_text(&w, s->page);
    put_text(&w, s->limit);
    assert(!w.failed);
    return (size_t)(w.at - out);
}

/* Read a text, and truncate it to fit in `space`. The caller must have zeroed
 * out, which terminates the text. */
static void get_text(struct byte_reader *r, char *out, size_t space)
{
    size_t size = byte_get_u8(r);
    const uint8_t *text = byte_get(r, size);

    if (text != NULL) {
        memcpy(out, text, size < space ? size : space - 1);
    }
}

int summary_decode(struct bytes body, struct summary *out)
{
    struct byte_reader r = byte_reader(body.data, body.size);
    struct summary s = {.n_lags = 0};
    unsigned n = byte_get_u8(&r);

    for (unsigned i = 0; i < n; i++) {
        uint64_t number = byte_get_varint(&r);

        if (i < SUMMARY_N) {
            s.numbers[i] = number;
        }
    }
    s.n_lags = byte_get_u8(&r);
    if (s.n_lags > CLUSTER_MEMBERS_MAX) {
        return ERR_PROTOCOL;
    }
    for (unsigned i = 0; i < s.n_lags; i++) {
        s.lags[i].id = byte_get_varint(&r);
        s.lags[i].entries = byte_get_varint(&r);
    }
    get_text(&r, s.state, sizeof s.state);
    get_text(&r, s.version, sizeof s.version);
    get_text(&r, s.page, sizeof s.page);
    get_text(&r, s.limit, sizeof s.limit);
    if (r.failed) {
        return ERR_PROTOCOL;
    }
    *out = s;
    return 0;
}
