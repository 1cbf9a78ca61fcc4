/* The IMPORT command, and the replicated state of a move or an online restore;
 * source.h has the phases. */
#include "node/command/source.h"

#include <stdio.h>

#include "node/command/encoding.h"
#include "node/command/internal.h"
#include "node/command/user.h"
#include "node/resp/number.h"
#include "util/err.h"
#include "util/number.h"

enum { FIXED_BYTES = 2 + 3 * 8, VARINT_BYTES_MAX = 10, SHOWN_KEY_MAX = 160 };
enum { SHA_TEXT_SIZE = 40 };

struct source {
    enum store_source phase;
    bool was_open;
    /* The stored state remains after a restore, so that late calls of its
     * program are recognized. */
    bool is_restore;
    uint64_t run;  /* the random id of the program that copies */
    uint64_t step; /* the number of the last batch */
    /* The id of the program that switches the clients over; in a restore, the
     * expected number of keys. */
    uint64_t finisher;
    /* Borrowed texts: how far the source is copied, how to reopen the source to
     * its clients, and why the copy has failed. */
    struct bytes position, undo, failure;
};

/* The arguments after the subcommand of IMPORT. */
struct call {
    uint64_t numbers[4], now_ms;
    struct bytes text;
    /* RELEASE may end "aborting"; in entries from level 5 on. */
    bool releases_aborting;
};

static const char error_replaced[] =
    "ERR another program has changed the move; IMPORT shows its state";
static const char error_memory[] = "ERR out of memory";

const char *source_phase_name(enum store_source phase)
{
    static const char *const names[] = {"none",     "done",      "open",
                                        "copying",  "following", "aborting",
                                        "restoring"};

    return phase <= STORE_SOURCE_RESTORING ? names[phase] : "unknown";
}

/* ---- loading and saving the state of the move ---- */

static struct source load(struct store *store)
{
    const struct store_item *item =
        store_get(store, STORE_SETTINGS, bytes_of(STORE_SOURCE_KEY));
    const struct bytes none = bytes_of("");
    struct source s = {.position = none, .undo = none, .failure = none};
    struct byte_reader r;

    if (item == NULL) {
        return s;
    }
    r = byte_reader(store_item_value(item).data, store_item_value(item).size);
    s.phase = (enum store_source)byte_get_u8(&r);
    s.is_restore =
        s.phase == STORE_SOURCE_NONE || s.phase == STORE_SOURCE_RESTORING;
    s.was_open = byte_get_u8(&r) != 0;
    s.run = byte_get_u64(&r);
    s.step = byte_get_u64(&r);
    s.finisher = byte_get_u64(&r);
    (void)(encoding_get_bytes(&r, &s.position) &&
           encoding_get_bytes(&r, &s.undo) &&
           encoding_get_bytes(&r, &s.failure));
    return s;
}

bool source_is_complete(struct store *store)
{
    return !store_is_copy(store) && load(store).was_open;
}

/* Write s to the store. The texts in s that point into the previously stored
 * state are invalid afterwards. Returns false after writing an error reply. */
static bool save(struct command_env *env, const struct source *s,
                 struct buffer *reply)
{
    const struct bytes key = bytes_of(STORE_SOURCE_KEY);
    size_t size = FIXED_BYTES + 3 * VARINT_BYTES_MAX + s->position.size +
                  s->undo.size + s->failure.size;
    struct buffer value = {0};
    struct byte_writer w;
    uint8_t *space;
    int rc;

    if (s->phase == STORE_SOURCE_NONE && !s->is_restore) {
        rc = store_delete(env->store, STORE_SETTINGS, key);
        return command_stored(env, rc == ERR_NOTFOUND ? 0 : rc, reply);
    }
    space = buffer_reserve(&value, size);
    if (space == NULL) {
        return command_stored(env, ERR_NOMEM, reply);
    }
    w = byte_writer(space, size);
    byte_put_u8(&w, (uint8_t)s->phase);
    byte_put_u8(&w, s->was_open);
    byte_put_u64(&w, s->run);
    byte_put_u64(&w, s->step);
    byte_put_u64(&w, s->finisher);
    encoding_put_bytes(&w, s->position);
    encoding_put_bytes(&w, s->undo);
    encoding_put_bytes(&w, s->failure);
    rc = store_set(env->store, STORE_SETTINGS, key,
                   (struct bytes){space, (size_t)(w.at - space)}, STORE_STRING,
                   0);
    buffer_close(&value);
    return command_stored(env, rc, reply);
}

static void reply_number(struct buffer *reply, const char *name, uint64_t n)
{
    resp_text(reply, name);
    resp_integer(reply, (int64_t)n);
}

static void reply_text(struct buffer *reply, const char *name,
                       struct bytes text)
{
    resp_text(reply, name);
    resp_bulk(reply, text.data, text.size);
}

static void reply_state(struct command_env *env, struct buffer *reply)
{
    struct source s = load(env->store);

    resp_pairs(reply, env->resp3, SOURCE_FIELDS);
    reply_text(reply, "phase", bytes_of(source_phase_name(s.phase)));
    reply_number(reply, "run", s.run);
    reply_number(reply, "step", s.step);
    reply_number(reply, "finisher", s.finisher);
    reply_number(reply, "was-open", s.was_open);
    reply_number(reply, "keys", store_count(env->store));
    reply_text(reply, "position", s.position);
    reply_text(reply, "undo", s.undo);
    reply_text(reply, "failure", s.failure);
}

/* ---- the subcommands: each changes s and returns NULL, or returns an error
 * ---- */

static bool takes_batches(const struct source *s)
{
    return s->phase == STORE_SOURCE_COPYING ||
           s->phase == STORE_SOURCE_FOLLOWING;
}

static bool is_following(const struct source *s)
{
    return s->phase == STORE_SOURCE_FOLLOWING && s->failure.size == 0;
}

static const char *begin(struct store *store, struct source *s,
                         const struct call *call)
{
    const struct bytes none = bytes_of("");

    if (s->run == call->numbers[1] && takes_batches(s)) {
        return NULL;
    }
    if (s->run != call->numbers[0] || s->phase == STORE_SOURCE_OPEN ||
        s->phase >= STORE_SOURCE_ABORTING) {
        return error_replaced;
    }
    if (takes_batches(s)) {
        store_clear_all(store);
    } else if (store_count(store) > 0) {
        return "ERR the cluster has keys; a move needs an empty cluster";
    } else {
        *s = (struct source){.undo = none};
    }
    s->phase = STORE_SOURCE_COPYING;
    s->run = call->numbers[1];
    s->step = 0;
    s->position = s->failure = none;
    return NULL;
}

bool source_is_token(struct bytes key)
{
    return key.size > 0 && key.data[0] <= USER_NAME_MAX;
}

/* Delete an incomplete restore. Its tokens would confirm writes that the
 * cluster does not have. */
static const char *discard(struct store *store)
{
    const struct store_item *item;

    store_clear_all(store);
    while ((item = store_at(store, STORE_TOKENS, 0)) != NULL &&
           source_is_token(store_item_key(item))) {
        if (store_delete(store, STORE_TOKENS, store_item_key(item)) != 0) {
            return error_memory;
        }
        store_pace(store, STORE_WORK_SEARCH);
    }
    return NULL;
}

static const char *restore(struct store *store, struct source *s,
                           const struct call *call)
{
    const struct bytes none = bytes_of("");
    bool is_repeated = s->phase == STORE_SOURCE_RESTORING;
    uint64_t ms = call->numbers[3];

    if (is_repeated && s->run == call->numbers[1]) {
        return NULL;
    }
    if (s->run != call->numbers[0] || (store_is_copy(store) && !is_repeated)) {
        return error_replaced;
    }
    if (!is_repeated && store_count(store) > 0) {
        return "ERR the cluster has keys; a restore needs an empty cluster";
    }
    /* Revisions are signed 64-bit integers that start from this time in
     * microseconds. */
    if (ms > INT64_MAX / 2000) {
        return command_error_integer;
    }
    if (ms != 0 &&
        store_begin_revisions(store, number_max(ms, call->now_ms)) != 0) {
        return error_memory;
    }
    *s = (struct source){.phase = STORE_SOURCE_RESTORING,
                         .run = call->numbers[1],
                         .finisher = call->numbers[2]};
    s->position = s->undo = s->failure = none;
    return is_repeated ? discard(store) : NULL;
}

static const char *claim(struct store *store, struct source *s,
                         const struct call *call)
{
    (void)store;
    if (!is_following(s) ||
        (s->run != call->numbers[0] && s->run != call->numbers[1])) {
        return error_replaced;
    }
    s->step = s->run == call->numbers[1] ? s->step : 0;
    s->run = call->numbers[1];
    return NULL;
}

/* IMPORT AT: accept the next batch. A position that is not empty means that the
 * initial copy is complete, so the phase becomes "following". */
static const char *at(struct store *store, struct source *s,
                      const struct call *call)
{
    (void)store;
    if (s->run != call->numbers[0] || s->failure.size > 0) {
        return error_replaced;
    }
    if (s->step == call->numbers[1]) {
        return NULL;
    }
    if (s->phase == STORE_SOURCE_RESTORING && s->step + 1 == call->numbers[1]) {
        s->step++;
        return NULL;
    }
    if (!takes_batches(s) || s->step + 1 != call->numbers[1]) {
        return error_replaced;
    }
    s->step++;
    s->position = call->text;
    s->phase =
        call->text.size > 0 ? STORE_SOURCE_FOLLOWING : STORE_SOURCE_COPYING;
    return NULL;
}

static const char *fail(struct store *store, struct source *s,
                        const struct call *call)
{
    (void)store;
    if (s->run != call->numbers[0] || !takes_batches(s)) {
        return error_replaced;
    }
    s->failure = s->failure.size > 0 ? s->failure : call->text;
    return NULL;
}

static const char *stop(struct store *store, struct source *s,
                        const struct call *call)
{
    (void)store;
    if (!takes_batches(s) ||
        (s->finisher != call->numbers[0] && s->finisher != call->numbers[1])) {
        return error_replaced;
    }
    s->finisher = call->numbers[1];
    s->undo = call->text;
    return NULL;
}

static const char *release(struct store *store, struct source *s,
                           const struct call *call)
{
    (void)store;
    if (s->phase == STORE_SOURCE_FOLLOWING ||
        (s->phase == STORE_SOURCE_ABORTING && s->position.size > 0 &&
         call->releases_aborting)) {
        s->phase = STORE_SOURCE_OPEN;
        s->was_open = true;
    }
    return s->phase == STORE_SOURCE_OPEN || s->phase == STORE_SOURCE_DONE
               ? NULL
               : "ERR the cluster has no complete copy of a source";
}

static const char *open_to_clients(struct store *store, struct source *s,
                                   const struct call *call)
{
    if (s->run != call->numbers[0] || s->finisher != call->numbers[1] ||
        s->failure.size > 0) {
        return error_replaced;
    }
    if (s->phase == STORE_SOURCE_RESTORING &&
        store_count(store) == s->finisher) {
        s->phase = STORE_SOURCE_NONE;
        s->was_open = true;
    }
    return s->is_restore && s->was_open ? NULL : release(store, s, call);
}

static const char *cancel(struct store *store, struct source *s,
                          const struct call *call)
{
    (void)store;
    if (s->phase == STORE_SOURCE_NONE || s->is_restore ||
        s->run != call->numbers[0]) {
        return error_replaced;
    }
    if (s->phase == STORE_SOURCE_DONE) {
        return "ERR clients have written to the cluster since the move";
    }
    s->phase = STORE_SOURCE_ABORTING;
    return NULL;
}

static const char *drop(struct store *store, struct source *s,
                        const struct call *call)
{
    if (s->phase == STORE_SOURCE_NONE) {
        return NULL;
    }
    if (s->phase < STORE_SOURCE_ABORTING || s->run != call->numbers[0]) {
        return error_replaced;
    }
    store_clear_all(store);
    s->phase = STORE_SOURCE_NONE;
    return s->is_restore ? discard(store) : NULL;
}

static const struct verb {
    const char *name;
    uint32_t n_numbers;
    bool has_text;
    const char *(*run)(struct store *store, struct source *s,
                       const struct call *call);
} verbs[] = {
    {"AT", 2, true, at},
    {"BEGIN", 2, false, begin},
    {"CANCEL", 1, false, cancel},
    {"CLAIM", 2, false, claim},
    {"DROP", 1, false, drop},
    {"FAIL", 1, true, fail},
    {"OPEN", 2, false, open_to_clients},
    {"RELEASE", 0, false, release},
    {"RESTORE", 4, false, restore},
    {"STOP", 2, true, stop},
};

/* Find the subcommand, and parse its arguments into *call. Returns NULL after
 * writing an error reply. */
static const struct verb *parse(uint32_t argc, const struct bytes *argv,
                                struct call *call, struct buffer *reply)
{
    const struct verb *v = verbs, *end = verbs + sizeof verbs / sizeof *verbs;

    while (v < end && (argc != 2 + v->n_numbers + v->has_text ||
                       !command_is(argv[1], v->name))) {
        v++;
    }
    if (v == end || (v->has_text && argv[argc - 1].size > SOURCE_TEXT_MAX)) {
        resp_error(reply, command_error_syntax);
        return NULL;
    }
    *call = (struct call){.text = argv[argc - 1]};
    for (uint32_t i = 0; i < v->n_numbers; i++) {
        int64_t n;

        if (!number_parse(argv[2 + i], &n) || n < 0) {
            resp_error(reply, command_error_integer);
            return NULL;
        }
        call->numbers[i] = (uint64_t)n;
    }
    return v;
}

static bool is_keep(uint32_t argc, const struct bytes *argv)
{
    return argc == 6 && command_is(argv[1], "KEEP");
}

/* IMPORT KEEP: store a script or a token from a backup. */
static void keep(struct command_env *env, const struct bytes *argv,
                 struct buffer *reply)
{
    bool is_token = command_is(argv[2], "TOKEN") && source_is_token(argv[4]);
    bool is_script =
        command_is(argv[2], "SCRIPT") && argv[4].size == SHA_TEXT_SIZE;
    int64_t ms;

    if (!env->is_of_source || !number_parse(argv[3], &ms) ||
        argv[5].size == 0 ||
        !(is_token ? ms > 0 && argv[5].size > sizeof(uint64_t)
                   : is_script && ms == 0)) {
        resp_error(reply, command_error_syntax);
        return;
    }
    int rc =
        store_set(env->store, is_token ? STORE_TOKENS : STORE_SCRIPTS, argv[4],
                  argv[5], is_token ? STORE_REPLY : STORE_STRING, (uint64_t)ms);
    if (command_stored(env, rc, reply)) {
        resp_simple(reply, "OK");
    }
}

bool command_check_import(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    struct call call;

    return argc == 1 || is_keep(argc, argv) ||
           parse(argc, argv, &call, reply) != NULL;
}

void command_import(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    if (is_keep(argc, argv)) {
        keep(env, argv, reply);
        return;
    }
    struct call call;
    const struct verb *v = argc > 1 ? parse(argc, argv, &call, reply) : NULL;
    struct source s = load(env->store);
    const char *error = NULL;

    if (v != NULL) {
        /* A late OPEN must not undo CANCEL: the source may accept writes. */
        call.releases_aborting =
            v->run == release && command_since(env, LEVEL_5);
        call.now_ms = env->now_ms;
        error = v->run(env->store, &s, &call);
    }
    if (error == error_memory) {
        command_out_of_memory(env, reply);
    } else if (error != NULL) {
        resp_error(reply, error);
    } else if (v == NULL || save(env, &s, reply)) {
        reply_state(env, reply);
    }
}

/* ---- other commands ---- */

bool source_admit(const struct command *c, struct command_env *env,
                  uint32_t argc, const struct bytes *argv, struct buffer *reply)
{
    struct source s;

    if (store_source(env->store) < STORE_SOURCE_OPEN || env->is_of_source ||
        (c->flags & COMMAND_IMPORTS) != 0) {
        return true;
    }
    /* A backup sends EXISTS "" to wait until its node is up to date. */
    if (store_source(env->store) == STORE_SOURCE_RESTORING &&
        (c->flags & COMMAND_MAY_REPLICATE) == 0 &&
        !(c->code == COMMAND_CODE_EXISTS && argc == 2 && argv[1].size == 0)) {
        resp_error(reply, SOURCE_ERROR_RESTORING);
        return false;
    }
    if (!command_changes_keys(c) || !command_call_writes(c, argc, argv)) {
        return true;
    }
    if (store_is_copy(env->store)) {
        resp_error(reply, "READONLY the cluster is a copy of a Redis until "
                          "concordctl import --finish or --abort");
        return false;
    }
    s = load(env->store);
    s.phase = STORE_SOURCE_DONE;
    return save(env, &s, reply);
}

/* Record in the state of the move which command of a batch failed, and on which
 * key. The command's error, which is in `reply` from `start` on, goes only to
 * the client. It is not stored, because its text may differ between
 * releases. */
static void record_failure(struct command_env *env, const struct command *c,
                           uint32_t argc, const struct bytes *argv,
                           struct buffer *reply, size_t start)
{
    struct command_keys keys = command_effects(c, argc, argv).keys;
    struct bytes key = keys.n > 0 ? argv[keys.first] : bytes_of("");
    struct resp_shown error =
        resp_shown(bytes_after(buffer_bytes(reply), start + 1));
    char shown[SHOWN_KEY_MAX], text[2 * SHOWN_KEY_MAX], why[RESP_SHOWN_MAX + 1];
    struct source s = load(env->store);

    (void)snprintf(why, sizeof why, "%.*s", error.size, error.text);
    why[strcspn(why, "\r")] = '\0';
    (void)snprintf(text, sizeof text, "%s failed on key '%s' of database %u",
                   c->name, err_escape(shown, sizeof shown, key.data, key.size),
                   env->db);
    s.failure = bytes_of(text);
    buffer_truncate(reply, start);
    if (save(env, &s, reply)) {
        resp_errorf(reply, "ERR %s: %s", text, why);
    }
}

/* Run the next command of a batch. If it fails, leave its error in `reply` and
 * return false; otherwise discard its reply. Sets *c to NULL at the end of the
 * batch. */
static bool run_next(struct byte_reader *r, struct command_env *env,
                     const struct command **c, uint32_t *argc,
                     struct bytes *argv, struct buffer *reply)
{
    size_t start = buffer_size(reply);

    if (command_decode(r, c, argc) != 0 ||
        !command_decode_args(r, *c, *argc, argv)) {
        *c = NULL;
        return true;
    }
    bool may_keep = store_source(env->store) == STORE_SOURCE_RESTORING &&
                    is_keep(*argc, argv);
    if (env->is_of_source ? ((*c)->flags & COMMAND_IMPORTS) != 0 && !may_keep
                          : ((*c)->flags & COMMAND_IMPORTS) == 0 || *argc < 2 ||
                                !command_is(argv[1], "AT")) {
        resp_error(reply, "ERR a transaction can have IMPORT only as its first "
                          "command, and with AT");
        return false;
    }
    (env->runner != NULL ? env->runner : command_run)(*c, env, *argc, argv,
                                                      reply);
    if (reply->failed && env->error == 0) {
        env->error = ERR_NOMEM; /* the lost reply may have been an error */
    }
    if (env->error != 0 ||
        (buffer_size(reply) > start && buffer_data(reply)[start] == '-')) {
        return false;
    }
    buffer_truncate(reply, start);
    return true;
}

void source_run_batch(const struct transaction *t, struct command_env *env,
                      struct bytes *argv, struct buffer *reply)
{
    struct byte_reader r = byte_reader(t->commands.data, t->commands.size);
    uint64_t step = load(env->store).step;
    size_t start = buffer_size(reply);
    const struct command_events *events = env->events;
    const struct command *c;
    uint32_t argc;
    bool ok = run_next(&r, env, &c, &argc, argv, reply);

    /* Run the other commands only if IMPORT AT has advanced the step. An
     * unchanged step means that this batch has already run. */
    env->is_of_source = ok && load(env->store).step != step;
    if (store_source(env->store) == STORE_SOURCE_RESTORING) {
        env->events = NULL; /* subscribers see no part of a restore either */
    }
    while (env->is_of_source && ok && c != NULL) {
        store_pace(env->store, STORE_WORK_PACE);
        ok = run_next(&r, env, &c, &argc, argv, reply);
    }
    if (ok) {
        resp_simple(reply, "OK");
    } else if (env->is_of_source && env->error == 0) {
        record_failure(env, c, argc, argv, reply, start);
    }
    env->is_of_source = false;
    env->events = events;
}
