/* The verb compact. The reply of a node has only the index of its snapshot, so
 * the other figures come from INFO before and after the command. */
#include <string.h>

#include "cli/cluster/fanout.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"
#include "cli/output/text.h"
#include "util/number.h"

/* Less log, and less unused space in its files, needs no explanation. */
enum { NOTABLE_LOG_BYTES = 256 * 1024, NOTABLE_SPARE_BYTES = 16 * 1024 * 1024 };

enum figure {
    BASES,
    DELTAS,
    LOG_WRITTEN,
    LOG_USED,
    LOG_FILES,
    LOG_UNCOVERED,
    N_FIGURES
};

struct figures {
    uint64_t bytes[N_FIGURES];
    char holders[2 * INFO_WORD_MAX]; /* log_retained_by; "": not reported */
};

/* What the compaction of a node has done. */
struct outcome {
    bool is_known;
    uint64_t freed_bytes;
    struct figures after;
};

/* Returns false for a user who may not call INFO, and for a node that does not
 * answer; `a` then has the failure. */
static bool ask_figures(const struct invocation *in, struct answer *a,
                        struct figures *out)
{
    static const char *const names[N_FIGURES] = {"snapshot_base_stored_bytes",
                                                 "snapshot_delta_stored_bytes",
                                                 "log_written_bytes",
                                                 "log_used_bytes",
                                                 "log_size_bytes",
                                                 "compaction_pending_bytes"};
    const struct request info = {2, (const char *[]){"INFO", "persistence"},
                                 NULL};
    uint64_t limit_ms =
        number_min((uint64_t)verb_timeout_ms(in), CLIENT_READ_TRY_MS);
    char text[INFO_WORD_MAX];

    fanout_call_one(a, &info, CLIENT_READ, REDIS_REPLY_STRING,
                    clock_now_ms() + (int64_t)limit_ms);
    bool is_known = a->reply != NULL;
    for (size_t i = 0; is_known && i < N_FIGURES; i++) {
        info_text(a->reply->str, names[i], text, sizeof text);
        is_known = text_parse_count(text, 0, UINT64_MAX, &out->bytes[i]) == 0;
    }
    if (is_known) {
        info_text(a->reply->str, "log_retained_by", out->holders,
                  sizeof out->holders);
    }
    freeReplyObject(a->reply);
    a->reply = NULL;
    return is_known;
}

static void list_change(struct listing *l, const uint64_t before[N_FIGURES],
                        struct outcome *o)
{
    const uint64_t *after = o->after.bytes;
    uint64_t base = number_excess(after[BASES], before[BASES]);
    uint64_t delta = number_excess(after[DELTAS], before[DELTAS]);
    uint64_t appended = number_excess(after[LOG_WRITTEN], before[LOG_WRITTEN]);

    o->freed_bytes =
        number_excess(before[LOG_USED] + appended, after[LOG_USED]);
    listing_text(l, base > 0 ? "base" : delta > 0 ? "delta" : "none");
    listing_number(l, base + delta);
    listing_number(l, o->freed_bytes);
    listing_number(l, after[LOG_USED]);
    listing_number(l, after[LOG_FILES]);
    if (o->after.holders[0] != '\0') {
        listing_text(l, o->after.holders);
    } else {
        listing_none(l);
    }
}

static void compact_node(const struct invocation *in, struct answer *a,
                         struct listing *l, struct outcome *o)
{
    const struct request compact = {2, (const char *[]){"CONCORDKV", "COMPACT"},
                                    NULL};
    struct figures before = {0};
    char address[ENDPOINT_TEXT_MAX];
    struct answer first = *a, last = *a;
    bool is_known = ask_figures(in, &first, &before);

    /* The long timeout is for the snapshot, not for a dead node. */
    if (first.code == EXIT_CODE_UNREACHABLE) {
        *a = first;
    } else {
        fanout_call_one(a, &compact, CLIENT_WRITE, REDIS_REPLY_INTEGER,
                        verb_deadline_ms(in));
    }
    listing_text(l, endpoint_format(address, &a->endpoint));
    if (a->reply != NULL) {
        listing_number(l, (uint64_t)a->reply->integer);
    }
    o->is_known =
        a->reply != NULL && is_known && ask_figures(in, &last, &o->after);
    if (o->is_known) {
        list_change(l, before.bytes, o);
    } else {
        listing_fields(l, "");
    }
}

static void explain_log(const char *address, const struct figures *f)
{
    static const struct {
        const char *holder, *text;
    } reasons[] = {
        {"save",
         "for a copy of its files after SAVE; compact again in a few minutes"},
        {"follower", "for a follower that lags; compact again when 'concordctl "
                     "status' shows no LAG"},
        {"backup", "that a continuous backup has not stored; let it catch up, "
                   "or wait 10 minutes after its end"},
        {"age", "because of its age; lower log-retention-s with 'concordctl "
                "config set', and compact again"},
        {"trailing",
         "for followers that may fall behind; lower trailing-entries with "
         "'concordctl config set', and compact again"}};
    char size[TEXT_NUMBER_MAX];

    text_bytes(size, f->bytes[LOG_USED]);
    if (2 * f->bytes[LOG_UNCOVERED] >= f->bytes[LOG_USED]) {
        verb_fail(0,
                  "%s keeps %s of log with writes after the snapshot; compact "
                  "again when they have ended",
                  address, size);
        return;
    }
    if (f->holders[0] == '\0') {
        verb_fail(0,
                  "%s keeps %s of log, and its release reports no reason; "
                  "check its trailing-entries and log-retention-s",
                  address, size);
    }
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if (strstr(f->holders, reasons[i].holder) != NULL) {
            verb_fail(0, "%s keeps %s of log %s", address, size,
                      reasons[i].text);
        }
    }
}

/* If more remains than was freed, print what holds it. */
static void explain(const struct answer *a, const struct outcome *o)
{
    const uint64_t *bytes = o->after.bytes;
    uint64_t spare = number_excess(bytes[LOG_FILES], bytes[LOG_USED]);
    char address[ENDPOINT_TEXT_MAX], size[TEXT_NUMBER_MAX];

    endpoint_format(address, &a->endpoint);
    if (bytes[LOG_USED] > number_max(o->freed_bytes, NOTABLE_LOG_BYTES)) {
        explain_log(address, &o->after);
    }
    if (spare > number_max(o->freed_bytes, NOTABLE_SPARE_BYTES)) {
        verb_fail(0,
                  "%s keeps %s in its current and free segments, for new "
                  "writes; a lower --segment-bytes makes them smaller",
                  address, text_bytes(size, spare));
    }
}

int verb_compact(const struct invocation *in)
{
    static const struct column columns[] = {
        {"address", "NODE", COLUMN_TEXT},
        {"snapshot_index", "SNAPSHOT", COLUMN_NUMBER},
        {"kind", "KIND", COLUMN_TEXT},
        {"written_bytes", "WRITTEN", COLUMN_BYTES},
        {"freed_bytes", "FREED", COLUMN_BYTES},
        {"log_used_bytes", "LOG", COLUMN_BYTES},
        {"log_size_bytes", NULL, COLUMN_BYTES},
        {"log_retained_by", NULL, COLUMN_TEXT},
        {0}};
    static struct fanout f; /* large */
    struct outcome outcomes[ENDPOINT_LIST_MAX] = {0};
    struct json_writer w = json_writer(stdout);
    struct listing l;

    listing_open(&l, &w, NULL, verb_wants_json(in), columns);
    f.n_answers = in->endpoints.n_items;
    for (size_t i = 0; i < f.n_answers; i++) {
        f.answers[i] = (struct answer){.endpoint = in->endpoints.items[i]};
        compact_node(in, &f.answers[i], &l, &outcomes[i]);
    }
    listing_close(&l);
    for (size_t i = 0; i < f.n_answers && !verb_wants_json(in); i++) {
        if (outcomes[i].is_known) {
            explain(&f.answers[i], &outcomes[i]);
        }
    }
    return fanout_finish(&f);
}
