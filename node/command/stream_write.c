/* Changing the entries of a stream: XADD, XTRIM, XDEL, XDELEX, XACKDEL and
 * XSETID.
 *
 * A "rule" is the option KEEPREF, DELREF or ACKED, which says how a deletion
 * treats the pending entries of groups. */
#include "node/command/stream_command.h"

#include "util/number.h"

/* The most entries that trimming with `~` removes if LIMIT is not given.
 * Removing this many is fast enough to need no pause for heartbeats. */
enum { TRIM_DEFAULT_LIMIT = 10000 };
/* With ACKED and a limit, trimming skips pending entries in at most LIMIT
 * steps, or TRIM_SKIPS_MIN if that is more. The first TRIM_SINGLE_SKIPS steps
 * skip one entry each, and the others a run; see count_run. These numbers are
 * part of the meaning of log entries. */
enum { TRIM_SKIPS_MIN = 1000, TRIM_SINGLE_SKIPS = 100 };

/* The arguments of XADD or XTRIM. */
struct add_args {
    enum { TRIM_NONE, TRIM_MAXLEN, TRIM_MINID } trim;
    struct bytes rule; /* KEEPREF, DELREF, ACKED or empty */
    int64_t length_max;
    struct stream_id id_min;
    int64_t limit; /* the most entries to remove; 0: no limit */
    bool has_limit, is_approximate, needs_stream;
    enum { ID_AUTOMATIC, ID_WITHOUT_SEQ, ID_GIVEN } id_form;
    struct stream_id id;
    /* The index in argv that is being parsed; afterwards, the index of the id
     * of XADD. */
    uint32_t at;
};

static bool fail(struct buffer *reply, const char *error)
{
    resp_error(reply, error);
    return false;
}

static bool parse_size(struct bytes text, const char *negative, int64_t *out,
                       struct buffer *reply)
{
    return command_parse_integer(text, out, reply) &&
           (*out >= 0 || fail(reply, negative));
}

/* Parse "MAXLEN|MINID [=|~] threshold". At least one argument follows the first
 * word. */
static bool parse_threshold(uint32_t argc, const struct bytes *argv,
                            struct add_args *a, struct buffer *reply)
{
    if (a->trim != TRIM_NONE) {
        return fail(reply, "ERR syntax error, MAXLEN and MINID options at the "
                           "same time are not compatible");
    }
    a->trim = command_is(argv[a->at++], "MAXLEN") ? TRIM_MAXLEN : TRIM_MINID;
    if (a->at + 1 < argc) {
        a->is_approximate = bytes_is(argv[a->at], "~");
        a->at += a->is_approximate || bytes_is(argv[a->at], "=");
    }
    return a->trim == TRIM_MINID
               ? stream_parse_id(argv[a->at], &a->id_min, reply)
               : parse_size(argv[a->at],
                            "ERR The MAXLEN argument must be >= 0.",
                            &a->length_max, reply);
}

static bool parse_new_id(struct bytes text, struct add_args *a,
                         struct buffer *reply)
{
    struct bytes ms = {text.data, text.size > 2 ? text.size - 2 : 0};

    if (bytes_is(bytes_after(text, ms.size), "-*") &&
        memchr(ms.data, '-', ms.size) == NULL) {
        a->id_form = ID_WITHOUT_SEQ;
        return stream_parse_id(ms, &a->id, reply);
    }
    a->id_form = ID_GIVEN;
    return stream_parse_id(text, &a->id, reply);
}

static bool parse_options(uint32_t argc, const struct bytes *argv, bool adds,
                          struct add_args *a, struct buffer *reply)
{
    bool ok = true;

    for (a->at = 2; ok && a->at < argc; a->at++) {
        struct bytes word = argv[a->at];
        bool has_next = a->at + 1 < argc;

        if (adds && bytes_is(word, "*")) {
            break;
        }
        if (has_next &&
            (command_is(word, "MAXLEN") || command_is(word, "MINID"))) {
            ok = parse_threshold(argc, argv, a, reply);
        } else if (has_next && command_is(word, "LIMIT")) {
            a->has_limit = true;
            ok = parse_size(argv[++a->at],
                            "ERR The LIMIT argument must be >= 0.", &a->limit,
                            reply);
        } else if (a->rule.size == 0 &&
                   command_is_among(word, "KEEPREF DELREF ACKED")) {
            a->rule = word;
        } else if (!adds) {
            ok = fail(reply, command_error_syntax);
        } else if (command_is(word, "NOMKSTREAM")) {
            a->needs_stream = true;
        } else {
            return parse_new_id(word, a, reply);
        }
    }
    return ok;
}

static bool parse_add(uint32_t argc, const struct bytes *argv, bool adds,
                      struct add_args *a, struct buffer *reply)
{
    memset(a, 0, sizeof *a);
    if (!parse_options(argc, argv, adds, a, reply)) {
        return false;
    }
    if (a->trim == TRIM_NONE && a->limit > 0) {
        return fail(reply, "ERR syntax error, LIMIT cannot be used without "
                           "specifying a trimming strategy");
    }
    if (a->trim == TRIM_NONE && !adds) {
        return fail(reply, "ERR syntax error, XTRIM must be called with a "
                           "trimming strategy");
    }
    if (a->has_limit && !a->is_approximate) {
        return fail(reply, "ERR syntax error, LIMIT cannot be used without the "
                           "special ~ option");
    }
    if (a->is_approximate && !a->has_limit) {
        a->limit = TRIM_DEFAULT_LIMIT;
    }
    return true;
}

/* Refuse a rule in XADD and XTRIM, as entries below level 6 do. */
bool command_check_no_rule(const struct command *c, uint32_t argc,
                           const struct bytes *argv, struct buffer *reply)
{
    /* A second rule gets the error that any rule has below level 6. */
    struct add_args a = {.rule = bytes_of("KEEPREF")};

    return (c->code != COMMAND_CODE_XADD && c->code != COMMAND_CODE_XTRIM) ||
           parse_options(argc, argv, c->code == COMMAND_CODE_XADD, &a, reply);
}

/* Apply the rule to all groups. Returns whether the entry may be deleted; if
 * not, *g is a group that needs it. */
static bool release_entry(struct command_env *env, struct stream *s,
                          struct bytes rule, struct stream_id id,
                          struct stream_group *g)
{
    bool removes = command_is(rule, "DELREF");
    struct stream_pending pending;
    struct stream_iter it;

    if (!removes && !command_is(rule, "ACKED")) {
        return true;
    }
    /* A removal ends an iterator, but does not change the ranks of groups. */
    for (struct stream_range r = stream_groups(s); r.n > 0; r.rank++, r.n--) {
        stream_seek(&it, s, r, false);
        (void)stream_next_group(&it, g);
        command_did_work(env, COMMAND_WORK_SEARCH);
        if (removes) {
            (void)stream_remove_pending(s, g, id);
        } else if (stream_id_compare(g->last_id, id) < 0 ||
                   stream_get_pending(s, g, id, &pending)) {
            return false;
        }
    }
    return true;
}

/* Whether both ranges have the same id at this offset. */
static bool ids_match(struct stream *s, struct stream_range entries,
                      struct stream_range pendings, uint64_t offset)
{
    struct stream_pending p;
    struct stream_entry e;
    struct stream_iter it;

    if (offset >= entries.n || offset >= pendings.n) {
        return false;
    }
    stream_seek(&it, s, (struct stream_range){pendings.rank + offset, 1, false},
                false);
    (void)stream_next_pending(&it, &p);
    stream_seek(&it, s, (struct stream_range){entries.rank + offset, 1, false},
                false);
    return stream_next_entry(&it, &e) && stream_id_compare(e.id, p.id) == 0;
}

/* The number of entries at the start of a range that are all pending in g, as
 * the first one is. This compares only O(log n) ids. So for each pending id
 * whose entry is deleted, the run can include one entry that is not pending. */
static uint64_t count_run(struct command_env *env, struct stream *s,
                          const struct stream_group *g, struct stream_id first,
                          struct stream_range entries)
{
    struct stream_range pendings =
        stream_pendings(s, g, 0, first, STREAM_ID_MAX);
    uint64_t last = 0;

    for (uint64_t step = 1; step > 0;) {
        command_did_work(env, COMMAND_WORK_SEARCH);
        if (ids_match(s, entries, pendings, last + step)) {
            last += step;
            step *= 2;
        } else {
            step /= 2;
        }
    }
    return last + 1;
}

/* Remove the n_max oldest entries that the rule releases. Returns their number.
 */
static uint64_t trim_by_rule(struct command_env *env, struct stream *s,
                             const struct add_args *a, uint64_t n_max)
{
    struct stream_id last = STREAM_ID_MAX, max_deleted_id = s->max_deleted_id;
    struct stream_iter it;
    struct stream_entry e;
    struct stream_group g;
    /* Log entries below level 7 skip without a limit. */
    bool is_bounded = a->limit > 0 && command_since(env, LEVEL_7);
    uint64_t n_skips_max = is_bounded
                               ? number_max((uint64_t)a->limit, TRIM_SKIPS_MIN)
                               : UINT64_MAX;
    uint64_t n = 0, n_skips = 0;

    /* Stop where the slowest group is, instead of visiting its backlog. */
    stream_seek(&it, s, stream_groups(s), false);
    while (command_is(a->rule, "ACKED") && stream_next_group(&it, &g)) {
        last = stream_id_compare(g.last_id, last) < 0 ? g.last_id : last;
    }
    for (struct stream_range r = stream_entries(s, STREAM_ID_MIN, last);
         r.n > 0 && n < n_max && n_skips < n_skips_max;) {
        stream_seek(&it, s, r, false);
        if (!stream_next_entry(&it, &e) ||
            (a->trim == TRIM_MINID &&
             stream_id_compare(e.id, a->id_min) >= 0)) {
            break;
        }
        if (release_entry(env, s, a->rule, e.id, &g)) {
            n += stream_delete(s, e.id);
            r.n--;
        } else {
            uint64_t n_kept = ++n_skips > TRIM_SINGLE_SKIPS && is_bounded
                                  ? count_run(env, s, &g, e.id, r)
                                  : 1;

            r.rank += n_kept;
            r.n -= n_kept;
        }
    }
    s->max_deleted_id = max_deleted_id; /* as in Redis */
    return n;
}

/* Trim the stream as the arguments ask, and return how many entries were
 * removed. */
static uint64_t trim(struct command_env *env, struct stream *s,
                     const struct add_args *a)
{
    uint64_t n = 0;

    if (a->trim == TRIM_MINID) {
        n = stream_entries(s, a->id_min, STREAM_ID_MAX).rank;
    } else if (a->trim == TRIM_MAXLEN && s->length > (uint64_t)a->length_max) {
        n = s->length - (uint64_t)a->length_max;
    }
    if (a->limit > 0 && n > (uint64_t)a->limit) {
        n = (uint64_t)a->limit;
    }
    command_did_work(env, n * COMMAND_WORK_SEARCH);
    if (command_is_among(a->rule, "DELREF ACKED")) {
        n = trim_by_rule(env, s, a, n);
    } else {
        stream_trim(s, n);
    }
    if (n > 0) {
        command_notify(env, NOTIFY_STREAM, "xtrim", s->c.key);
    }
    return n;
}

/* ---- XADD ---- */

static bool entry_fits(uint32_t n_words, const struct bytes *words,
                       uint64_t max, struct buffer *reply)
{
    return stream_entry_size(n_words / 2, words) <= max ||
           fail(reply,
                "ERR Elements are too large to be stored" LIMIT_SUFFIX_VALUE);
}

bool command_check_xadd(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    struct add_args a;

    if (!parse_add(argc, argv, true, &a, reply)) {
        return false;
    }
    if (a.at + 3 > argc || (argc - a.at) % 2 == 0) {
        command_reply_arity(reply, "XADD");
        return false;
    }
    if (a.id_form == ID_GIVEN && stream_id_compare(a.id, STREAM_ID_MIN) == 0) {
        return fail(reply,
                    "ERR The ID specified in XADD must be greater than 0-0");
    }
    return entry_fits(argc - a.at - 1, argv + a.at + 1, STREAM_ENTRY_MAX,
                      reply);
}

void command_effects_xadd(uint32_t argc, const struct bytes *argv,
                          struct command_effects *effects)
{
    struct buffer ignored;
    struct add_args a;

    buffer_init(&ignored);
    effects->growth.n_elements = 1;
    effects->is_long =
        parse_add(argc, argv, true, &a, &ignored) && a.trim != TRIM_NONE &&
        (a.limit == 0 || a.limit > TRIM_DEFAULT_LIMIT || a.rule.size > 0);
    buffer_close(&ignored);
}

/* Set a->id to the id of the new entry, generating what "*" or "ms-*" leaves
 * open. Fails unless that id is above the stream's last id. */
static bool choose_id(const struct command_env *env, const struct stream *s,
                      struct add_args *a, struct buffer *reply)
{
    struct stream_id next = s->last_id;

    if (!stream_id_advance(&next)) {
        return fail(reply, "ERR The stream has exhausted the last possible ID, "
                           "unable to add more items");
    }
    if (a->id_form == ID_AUTOMATIC) {
        uint64_t ms = command_record_ms(env);

        a->id = ms > s->last_id.ms ? (struct stream_id){ms, 0} : next;
    } else if (a->id_form == ID_WITHOUT_SEQ && a->id.ms == next.ms) {
        a->id = next;
    }
    return stream_id_compare(a->id, next) >= 0 ||
           fail(reply, "ERR The ID specified in XADD is equal or smaller than "
                       "the target stream top item");
}

void command_xadd(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct add_args a;
    struct stream s;

    if (!parse_add(argc, argv, true, &a, reply) ||
        !entry_fits(argc - a.at - 1, argv + a.at + 1, env->limits->value_max,
                    reply) ||
        !command_open_stream(env, argv[1], &s, reply)) {
        return;
    }
    if (a.needs_stream && !collection_exists(&s.c)) {
        resp_null(reply);
        return;
    }
    if (!choose_id(env, &s, &a, reply) ||
        !command_may_add_arguments(env, 1, a.at + 1, argc, argv, reply)) {
        return;
    }
    command_notify_change(env, argv[1], COMMAND_SETS);
    command_notify(env, NOTIFY_STREAM, "xadd", argv[1]);
    stream_add(&s, a.id, (argc - a.at) / 2, argv + a.at + 1);
    (void)trim(env, &s, &a);
    if (command_save_stream(env, &s, reply)) {
        stream_reply_id(a.id, reply);
    }
}

/* ---- XTRIM, XDEL ---- */

bool command_check_xtrim(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    struct add_args a;

    return parse_add(argc, argv, false, &a, reply);
}

void command_xtrim(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    struct add_args a;
    struct stream s;
    uint64_t n;

    if (!parse_add(argc, argv, false, &a, reply) ||
        !command_open_stream(env, argv[1], &s, reply)) {
        return;
    }
    n = trim(env, &s, &a);
    if (command_save_stream(env, &s, reply)) {
        resp_integer(reply, (int64_t)n);
    }
}

void command_xdel(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct stream_id id;
    struct stream s;
    int64_t n = 0;

    if (!command_open_stream(env, argv[1], &s, reply) ||
        (collection_exists(&s.c) &&
         !stream_check_ids(argc - 2, argv + 2, reply))) {
        return;
    }
    for (uint32_t i = 2; i < argc && s.length > 0; i++) {
        n += stream_scan_id(argv[i], 0, &id) && stream_delete(&s, id);
    }
    if (n > 0) {
        command_notify(env, NOTIFY_STREAM, "xdel", argv[1]);
    }
    if (command_save_stream(env, &s, reply)) {
        resp_integer(reply, n);
    }
}

/* ---- XDELEX key, XACKDEL key group: [rule] IDS numids id [id ...] ---- */

struct deletion {
    struct bytes rule; /* KEEPREF, DELREF, ACKED or empty */
    const struct bytes *ids;
    int64_t n_ids;
};

/* The reply for one id. */
enum outcome { NOT_FOUND = -1, DELETED = 1, STILL_NEEDED = 2 };

static bool parse_deletion(uint32_t argc, const struct bytes *argv, uint32_t at,
                           struct deletion *d, struct buffer *reply)
{
    for (*d = (struct deletion){.n_ids = 0}; at < argc; at++) {
        if (d->rule.size == 0 &&
            command_is_among(argv[at], "KEEPREF DELREF ACKED")) {
            d->rule = argv[at];
        } else if (!command_is(argv[at], "IDS") || ++at == argc) {
            return fail(reply, command_error_syntax);
        } else if (!command_parse_at_least(
                       argv[at], 1,
                       "ERR Number of IDs must be a positive integer",
                       &d->n_ids, reply)) {
            return false;
        } else if (d->n_ids >= argc - at) {
            return fail(reply, "ERR The `numids` parameter must match the "
                               "number of arguments");
        } else {
            d->ids = argv + at + 1;
            at += (uint32_t)d->n_ids;
        }
    }
    return true;
}

void command_xdelex(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    bool acks = command_is(argv[0], "XACKDEL"), exists, has_deleted = false;
    size_t start = buffer_size(reply), end;
    struct stream_group g, holder; /* holder: a group that needs the entry */
    struct deletion d;
    struct stream s;

    if (!command_open_stream(env, argv[1], &s, reply) ||
        !parse_deletion(argc, argv, acks ? 3 : 2, &d, reply)) {
        return;
    }
    exists = acks ? stream_get_group(&s, argv[2], &g) : collection_exists(&s.c);
    if (exists && !stream_check_ids((uint32_t)d.n_ids, d.ids, reply)) {
        return;
    }
    resp_array(reply, (size_t)d.n_ids);
    for (int64_t i = 0; i < d.n_ids; i++) {
        struct stream_id id;

        if (!exists || !stream_scan_id(d.ids[i], 0, &id) ||
            (acks && !stream_remove_pending(&s, &g, id))) {
            resp_integer(reply, NOT_FOUND);
        } else if (!release_entry(env, &s, d.rule, id, &holder)) {
            resp_integer(reply, STILL_NEEDED);
        } else {
            bool existed = stream_delete(&s, id);

            has_deleted |= existed;
            resp_integer(reply, existed || acks ? DELETED : NOT_FOUND);
        }
    }
    if (has_deleted) {
        command_notify(env, NOTIFY_STREAM, "xdel", argv[1]);
    }
    end = buffer_size(reply);
    if (!command_save_stream(env, &s, reply)) {
        stream_reply_only_error(start, end, reply);
    }
}

/* ---- XSETID ---- */

struct setid_args {
    /* A max_deleted_id of 0-0 leaves the stream's value unchanged. */
    struct stream_id last_id, max_deleted_id;
    int64_t n_added; /* -1 leaves the stream's value unchanged */
};

static bool parse_setid(uint32_t argc, const struct bytes *argv,
                        struct setid_args *a, struct buffer *reply)
{
    bool ok;

    *a = (struct setid_args){.n_added = -1};
    ok = stream_parse_id(argv[2], &a->last_id, reply);
    for (uint32_t i = 3; ok && i < argc; i += 2) {
        if (i + 1 < argc && command_is(argv[i], "ENTRIESADDED")) {
            ok = parse_size(argv[i + 1], "ERR entries_added must be positive",
                            &a->n_added, reply);
        } else if (i + 1 < argc && command_is(argv[i], "MAXDELETEDID")) {
            ok = stream_parse_id(argv[i + 1], &a->max_deleted_id, reply) &&
                 (stream_id_compare(a->last_id, a->max_deleted_id) >= 0 ||
                  fail(reply, "ERR The ID specified in XSETID is smaller than "
                              "the provided max_deleted_entry_id"));
        } else {
            ok = fail(reply, command_error_syntax);
        }
    }
    return ok;
}

bool command_check_xsetid(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    struct setid_args a;

    return parse_setid(argc, argv, &a, reply);
}

void command_xsetid(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct setid_args a;
    struct stream s;

    if (!parse_setid(argc, argv, &a, reply) ||
        !command_open_stream(env, argv[1], &s, reply)) {
        return;
    }
    if (!collection_exists(&s.c)) {
        resp_error(reply, "ERR no such key");
    } else if (stream_id_compare(a.last_id, stream_end_id(&s, true)) < 0) {
        resp_error(reply, "ERR The ID specified in XSETID is smaller than the "
                          "target stream top item");
    } else if (a.n_added >= 0 && (uint64_t)a.n_added < s.length) {
        resp_error(reply, "ERR The entries_added specified in XSETID is "
                          "smaller than the target stream length");
    } else {
        command_notify(env, NOTIFY_STREAM, "xsetid", argv[1]);
        s.last_id = a.last_id;
        s.n_added = a.n_added >= 0 ? (uint64_t)a.n_added : s.n_added;
        if (stream_id_compare(a.max_deleted_id, STREAM_ID_MIN) != 0) {
            s.max_deleted_id = a.max_deleted_id;
        }
        if (command_save_stream(env, &s, reply)) {
            resp_simple(reply, "OK");
        }
    }
}
