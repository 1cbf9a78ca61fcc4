/* The verb compact. The reply of a node has only the index of its snapshot, so
 * the other figures come from INFO before and after the command. */
#include "cli/cluster/fanout.h"
#include "cli/output/clock.h"
#include "cli/output/listing.h"
#include "cli/output/text.h"
#include "util/number.h"

enum figure { BASES, DELTAS, LOG_WRITTEN, LOG_USED, N_FIGURES };

/* Returns false for a user who may not call INFO, and for a node that does not
 * answer; `a` then has the failure. */
static bool ask_figures(const struct invocation *in, struct answer *a,
                        uint64_t bytes[N_FIGURES])
{
    static const char *const names[N_FIGURES] = {
        "snapshot_base_stored_bytes", "snapshot_delta_stored_bytes",
        "log_written_bytes", "log_used_bytes"};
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
        is_known = text_parse_count(text, 0, UINT64_MAX, &bytes[i]) == 0;
    }
    freeReplyObject(a->reply);
    a->reply = NULL;
    return is_known;
}

static void list_change(struct listing *l, const uint64_t before[N_FIGURES],
                        const uint64_t after[N_FIGURES])
{
    uint64_t base = number_excess(after[BASES], before[BASES]);
    uint64_t delta = number_excess(after[DELTAS], before[DELTAS]);
    uint64_t appended = number_excess(after[LOG_WRITTEN], before[LOG_WRITTEN]);

    listing_text(l, base > 0 ? "base" : delta > 0 ? "delta" : "none");
    listing_number(l, base + delta);
    listing_number(l,
                   number_excess(before[LOG_USED] + appended, after[LOG_USED]));
    listing_number(l, after[LOG_USED]);
}

static void compact_node(const struct invocation *in, struct answer *a,
                         struct listing *l)
{
    const struct request compact = {2, (const char *[]){"CONCORDKV", "COMPACT"},
                                    NULL};
    uint64_t before[N_FIGURES] = {0}, after[N_FIGURES] = {0};
    char address[ENDPOINT_TEXT_MAX];
    struct answer first = *a, last = *a;
    bool is_known = ask_figures(in, &first, before);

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
    if (a->reply != NULL && is_known && ask_figures(in, &last, after)) {
        list_change(l, before, after);
    } else {
        listing_fields(l, "");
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
        {0}};
    static struct fanout f; /* large */
    struct json_writer w = json_writer(stdout);
    struct listing l;

    listing_open(&l, &w, NULL, verb_wants_json(in), columns);
    f.n_answers = in->endpoints.n_items;
    for (size_t i = 0; i < f.n_answers; i++) {
        f.answers[i] = (struct answer){.endpoint = in->endpoints.items[i]};
        compact_node(in, &f.answers[i], &l);
    }
    listing_close(&l);
    return fanout_finish(&f);
}
