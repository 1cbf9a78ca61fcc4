/* Giving pending entries to another consumer: XCLAIM and XAUTOCLAIM. */
#include "node/command/stream_command.h"
#include "node/resp/number.h"

enum {
    AUTO_DEFAULT_COUNT = 100,
    AUTO_VISITS_PER_COUNT = 10,
    /* A claim costs three searches: for the pending entry, for the stream
     * entry, and for the update. */
    CLAIM_WORK = 3 * COMMAND_WORK_SEARCH
};

struct claim {
    struct stream s;
    struct stream_group group;
    struct stream_consumer consumer;
    bool has_claimed;
    struct part part;
    /* The options. */
    int64_t idle_ms_min;
    uint64_t delivered_ms;
    /* The RETRYCOUNT option; negative: count this claim as one more
     * delivery. */
    int64_t n_deliveries;
    bool force, only_ids;
    struct stream_id last_id;
};

enum verdict { SKIP, CLAIM, DROP /* DROP: the entry was deleted */ };

/* Decide what a claim does with the entry p->id. p->consumer is 0 if that entry
 * is not pending. */
static enum verdict judge(const struct command_env *env, struct claim *c,
                          const struct stream_pending *p)
{
    bool is_pending = p->consumer != 0;

    if (!stream_get_entry(&c->s, p->id, NULL)) {
        return is_pending ? DROP : SKIP;
    }
    if (!is_pending) {
        return c->force ? CLAIM : SKIP;
    }
    return stream_idle_ms(env, p->delivered_ms) >= c->idle_ms_min ? CLAIM
                                                                  : SKIP;
}

/* Reply with a claimed entry, or only with its id. Returns the units of work
 * that this took. */
static uint64_t reply_claimed(const struct command_env *env, struct claim *c,
                              struct stream_id id, struct buffer *reply)
{
    struct stream_entry e;

    if (!c->only_ids && stream_get_entry(&c->s, id, &e)) {
        return stream_reply_entry(env, &e, reply);
    }
    stream_reply_id(id, reply);
    return COMMAND_WORK_VISIT;
}

/* Count an entry against the size that one reply may have (part.h). Returns
 * false if it does not fit. A skipped entry takes no space. */
static bool part_has_space(const struct command_env *env, struct claim *c,
                           struct stream_id id, enum verdict verdict)
{
    return !part_applies(env) || verdict == SKIP ||
           part_take(&c->part,
                     c->only_ids ? 0 : stream_part_bytes_of(env, &c->s, id));
}

static void apply(const struct command_env *env, struct claim *c,
                  struct stream_pending *p, enum verdict verdict)
{
    if (verdict == DROP) {
        (void)stream_remove_pending(&c->s, &c->group, p->id);
    }
    if (verdict != CLAIM) {
        return;
    }
    if (!c->has_claimed) {
        stream_touch_consumer(env, &c->s, &c->group, &c->consumer, true);
        c->has_claimed = true;
    }
    /* Without RETRYCOUNT, a claim counts as a delivery unless it has JUSTID. If
     * FORCE creates the pending entry, that counts as one more. */
    p->n_deliveries = c->n_deliveries >= 0
                          ? (uint64_t)c->n_deliveries
                          : p->n_deliveries + (p->consumer == 0) + !c->only_ids;
    p->consumer = c->consumer.number;
    p->delivered_ms = c->delivered_ms;
    (void)stream_put_pending(&c->s, &c->group, p);
}

static bool open_claim(struct command_env *env, const struct bytes *argv,
                       struct claim *c, struct buffer *reply)
{
    if (!command_open_group(env, argv[1], argv[2], "", &c->s, &c->group,
                            reply)) {
        return false;
    }
    c->delivered_ms = command_record_ms(env);
    c->n_deliveries = -1;
    c->part = PART_EMPTY;
    return stream_get_consumer(&c->s, &c->group, argv[3], &c->consumer) ||
           stream_may_add_name(env, argv[3], reply);
}

/* ---- XCLAIM ---- */

static bool parse_number(struct bytes text, const char *what, int64_t *out,
                         struct buffer *reply)
{
    if (!number_parse(text, out)) {
        resp_errorf(reply, "ERR Invalid %s argument for XCLAIM", what);
        return false;
    }
    return true;
}

/* Parse the option IDLE or TIME into the delivery time. A time in the future or
 * before 1970 is replaced by the current time. */
static bool parse_time(const struct command_env *env, struct bytes option,
                       struct bytes text, struct claim *c, struct buffer *reply)
{
    bool is_idle = command_is(option, "IDLE");
    uint64_t now_ms = command_record_ms(env);
    int64_t ms;

    if (!parse_number(text, is_idle ? "IDLE option" : "TIME option", &ms,
                      reply)) {
        return false;
    }
    c->delivered_ms = ms < 0 || (uint64_t)ms > now_ms ? now_ms
                      : is_idle                       ? now_ms - (uint64_t)ms
                                                      : (uint64_t)ms;
    return true;
}

/* Parse the arguments of XCLAIM. Sets *end to the index of the first argument
 * after the ids. */
static bool parse_claim(const struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct claim *c,
                        uint32_t *end, struct buffer *reply)
{
    bool ok = parse_number(argv[4], "min-idle-time", &c->idle_ms_min, reply);
    struct stream_id id;

    *end = 5;
    while (*end < argc && stream_scan_id(argv[*end], 0, &id)) {
        ++*end;
    }
    for (uint32_t i = *end; ok && i < argc; i++) {
        struct bytes word = argv[i];
        bool has_next = i + 1 < argc;

        if (command_is(word, "FORCE")) {
            c->force = true;
        } else if (command_is(word, "JUSTID")) {
            c->only_ids = true;
        } else if (has_next &&
                   (command_is(word, "IDLE") || command_is(word, "TIME"))) {
            ok = parse_time(env, word, argv[++i], c, reply);
        } else if (has_next && command_is(word, "RETRYCOUNT")) {
            ok = parse_number(argv[++i], "RETRYCOUNT option", &c->n_deliveries,
                              reply);
        } else if (has_next && command_is(word, "LASTID")) {
            ok = stream_parse_id(argv[++i], &c->last_id, reply);
        } else {
            struct resp_shown shown = resp_shown(word);
            resp_errorf(reply, "ERR Unrecognized XCLAIM option '%.*s'",
                        shown.size, shown.text);
            ok = false;
        }
    }
    return ok;
}

static enum verdict judge_argument(const struct command_env *env,
                                   struct claim *c, struct bytes text,
                                   struct stream_pending *p)
{
    struct stream_id id = STREAM_ID_MIN;

    (void)stream_scan_id(text, 0, &id);
    (void)stream_get_pending(&c->s, &c->group, id, p);
    return judge(env, c, p);
}

/* Check the limits before anything changes, by writing the reply and removing
 * it again. The real reply is never longer; it may be shorter if an id is named
 * twice. *end is the index of the first argument after the ids, and is lowered
 * if the entries exceed PART_BYTES. */
static bool claim_fits(struct command_env *env, struct claim *c,
                       const struct bytes *argv, uint32_t *end,
                       struct buffer *reply)
{
    size_t start = buffer_size(reply);
    uint64_t n_new = 0;

    for (uint32_t i = 5; i < *end; i++) {
        struct stream_pending p;

        if (judge_argument(env, c, argv[i], &p) != CLAIM) {
            continue;
        }
        if (!c->only_ids && !part_has_space(env, c, p.id, CLAIM)) {
            *end = i;
            break;
        }
        n_new += p.consumer == 0;
        if (!command_reply_fits(env, reply_claimed(env, c, p.id, reply), reply,
                                start)) {
            return false;
        }
    }
    buffer_truncate(reply, start);
    return command_may_add(env, n_new, 0, reply);
}

void command_xclaim(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct claim c = {.has_claimed = false};
    uint64_t n = 0;
    uint32_t end;

    if (!open_claim(env, argv, &c, reply) ||
        !parse_claim(env, argc, argv, &c, &end, reply) ||
        !command_may_work(env, (uint64_t)(end - 5) * CLAIM_WORK, reply) ||
        !claim_fits(env, &c, argv, &end, reply)) {
        return;
    }
    if (stream_id_compare(c.last_id, c.group.last_id) > 0) {
        c.group.last_id = c.last_id;
        stream_put_group(&c.s, &c.group);
    }
    for (uint32_t i = 5; i < end; i++) {
        struct stream_pending p;
        enum verdict verdict = judge_argument(env, &c, argv[i], &p);

        if (verdict == CLAIM) {
            (void)reply_claimed(env, &c, p.id, reply);
            n++;
        }
        apply(env, &c, &p, verdict);
    }
    stream_reply_head(start, n, false, reply);
    (void)command_save_stream(env, &c.s, reply);
}

/* ---- XAUTOCLAIM ---- */

struct auto_args {
    int64_t idle_ms_min, count;
    struct stream_id first;
    bool only_ids;
};

static bool parse_auto(uint32_t argc, const struct bytes *argv,
                       struct auto_args *a, struct buffer *reply)
{
    *a = (struct auto_args){.count = AUTO_DEFAULT_COUNT};
    if (!command_parse_at_least(
            argv[4], INT64_MIN,
            "ERR Invalid min-idle-time argument for XAUTOCLAIM",
            &a->idle_ms_min, reply) ||
        !stream_parse_bound(argv[5], false, &a->first, reply)) {
        return false;
    }
    for (uint32_t i = 6; i < argc; i++) {
        if (command_is(argv[i], "JUSTID")) {
            a->only_ids = true;
        } else if (i + 1 == argc || !command_is(argv[i], "COUNT")) {
            resp_error(reply, command_error_syntax);
            return false;
        } else if (!number_parse(argv[++i], &a->count) || a->count < 1 ||
                   a->count > INT64_MAX / 16) { /* Redis has the same limit */
            resp_error(reply, "ERR COUNT must be > 0");
            return false;
        }
    }
    return true;
}

bool command_check_xautoclaim(uint32_t argc, const struct bytes *argv,
                              struct buffer *reply)
{
    struct auto_args a;

    return parse_auto(argc, argv, &a, reply);
}

/* Shorten *range to the "page" of pending entries that this call of XAUTOCLAIM
 * examines. Counts in n[] how many of them get each verdict. */
static bool find_page(struct command_env *env, struct claim *c, uint64_t count,
                      struct stream_range *range, uint64_t n[DROP + 1],
                      struct buffer *reply)
{
    struct stream_pending p;
    struct stream_iter it;

    stream_seek(&it, &c->s,
                stream_limit(*range, count * AUTO_VISITS_PER_COUNT, false),
                false);
    while (n[CLAIM] + n[DROP] < count && stream_next_pending(&it, &p)) {
        enum verdict verdict;

        if (!command_may_work(env, CLAIM_WORK, reply)) {
            return false;
        }
        verdict = judge(env, c, &p);
        if (!part_has_space(env, c, p.id, verdict)) {
            break;
        }
        n[verdict]++;
    }
    range->n = n[SKIP] + n[CLAIM] + n[DROP];
    return true;
}

/* An array of the n pending entries of the page that have this verdict. */
static bool reply_page(struct command_env *env, struct claim *c,
                       struct stream_range page, enum verdict verdict,
                       uint64_t n, struct buffer *reply, size_t start)
{
    struct stream_pending p;
    struct stream_iter it;

    resp_array(reply, n);
    stream_seek(&it, &c->s, page, false);
    while (n > 0 && stream_next_pending(&it, &p)) {
        if (judge(env, c, &p) != verdict) {
            continue;
        }
        n--;
        if (!command_reply_fits(env, reply_claimed(env, c, p.id, reply), reply,
                                start)) {
            return false;
        }
    }
    return true;
}

/* Get the group's first pending entry whose id is at least `id`. Returns false
 * if there is none. */
static bool pending_from(struct claim *c, struct stream_id id,
                         struct stream_pending *p)
{
    struct stream_iter it;

    stream_seek(&it, &c->s,
                stream_pendings(&c->s, &c->group, 0, id, STREAM_ID_MAX), false);
    return stream_next_pending(&it, p);
}

void command_xautoclaim(struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct claim c = {.has_claimed = false};
    struct stream_range all, page;
    uint64_t n[DROP + 1] = {0};
    struct stream_pending p;
    struct stream_iter it;
    struct auto_args a;

    if (!parse_auto(argc, argv, &a, reply) ||
        !open_claim(env, argv, &c, reply)) {
        return;
    }
    c.idle_ms_min = a.idle_ms_min;
    c.only_ids = a.only_ids;
    all = page = stream_pendings(&c.s, &c.group, 0, a.first, STREAM_ID_MAX);
    if (!find_page(env, &c, (uint64_t)a.count, &page, n, reply)) {
        return;
    }
    resp_array(reply, 3);
    stream_seek(&it, &c.s,
                (struct stream_range){all.rank + page.n, all.n - page.n, false},
                false);
    stream_reply_id(stream_next_pending(&it, &p) ? p.id : STREAM_ID_MIN, reply);
    if (!reply_page(env, &c, page, CLAIM, n[CLAIM], reply, start) ||
        !reply_page(env, &c, page, DROP, n[DROP], reply, start)) {
        return;
    }
    /* Apply the verdicts. Each pending entry is found by its id, because every
     * change can shift the ranks. */
    for (uint64_t left = n[CLAIM] + n[DROP];
         left > 0 && pending_from(&c, a.first, &p);) {
        enum verdict verdict = judge(env, &c, &p);

        apply(env, &c, &p, verdict);
        left -= verdict != SKIP;
        a.first = p.id;
        if (!stream_id_advance(&a.first)) {
            break;
        }
    }
    (void)command_save_stream(env, &c.s, reply);
}
