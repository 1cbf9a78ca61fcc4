#include "node/command/source.h"

#include <stdio.h>

#include "node/command/encoding.h"
#include "node/command/internal.h"
#include "node/resp/number.h"
#include "util/err.h"

enum { FIXED_BYTES = 2 + 3 * 8, VARINT_BYTES_MAX = 10, SHOWN_KEY_MAX = 160 };

struct source {
    enum store_source phase;
    bool was_open;
    uint64_t run, step, finisher;
    struct bytes position, undo, failure; /* borrowed */
};

/* The arguments after the subcommand of IMPORT. */
struct call {
    uint64_t numbers[2];
    struct bytes text;
    bool releases_aborting; /* from feature level 5 on */
};

static const char error_replaced[] =
    "ERR another program has changed the move; IMPORT shows its state";

const char *source_phase_name(enum store_source phase)
{
    static const char *const names[] = {"none",    "done",      "open",
                                        "copying", "following", "aborting"};

    return phase <= STORE_SOURCE_ABORTING ? names[phase] : "unknown";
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
    s.was_open = byte_get_u8(&r) != 0;
    s.run = byte_get_u64(&r);
    s.step = byte_get_u64(&r);
    s.finisher = byte_get_u64(&r);
    (void)(encoding_get_bytes(&r, &s.position) &&
           encoding_get_bytes(&r, &s.undo) &&
           encoding_get_bytes(&r, &s.failure));
    return s;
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

    if (s->phase == STORE_SOURCE_NONE) {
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

static bool is_in_step(const struct source *s)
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
        s->phase == STORE_SOURCE_ABORTING) {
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

static const char *claim(struct store *store, struct source *s,
                         const struct call *call)
{
    (void)store;
    if (!is_in_step(s) ||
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
    return s->run != call->numbers[0] || s->finisher != call->numbers[1] ||
                   s->failure.size > 0
               ? error_replaced
               : release(store, s, call);
}

static const char *cancel(struct store *store, struct source *s,
                          const struct call *call)
{
    (void)store;
    if (s->phase == STORE_SOURCE_NONE || s->run != call->numbers[0]) {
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
    if (s->phase != STORE_SOURCE_ABORTING || s->run != call->numbers[0]) {
        return error_replaced;
    }
    store_clear_all(store);
    s->phase = STORE_SOURCE_NONE;
    return NULL;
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

bool command_check_import(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    struct call call;

    return argc == 1 || parse(argc, argv, &call, reply) != NULL;
}

void command_import(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct call call;
    const struct verb *v = argc > 1 ? parse(argc, argv, &call, reply) : NULL;
    struct source s = load(env->store);
    const char *error = NULL;

    if (v != NULL) {
        /* A late OPEN must not undo CANCEL: the source may accept writes. */
        call.releases_aborting =
            v->run == release && command_since(env, LEVEL_5);
        error = v->run(env->store, &s, &call);
    }
    if (error != NULL) {
        resp_error(reply, error);
    } else if (v == NULL || save(env, &s, reply)) {
        reply_state(env, reply);
    }
}

/* ---- other writes ---- */

bool source_admit(const struct command *c, struct command_env *env,
                  uint32_t argc, const struct bytes *argv, struct buffer *reply)
{
    struct source s;

    if (store_source(env->store) < STORE_SOURCE_OPEN || env->is_of_source ||
        (c->flags & COMMAND_IMPORTS) != 0 || !command_changes_keys(c) ||
        !command_call_writes(c, argc, argv)) {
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
    if (env->is_of_source ? ((*c)->flags & COMMAND_IMPORTS) != 0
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
    const struct command *c;
    uint32_t argc;
    bool ok = run_next(&r, env, &c, &argc, argv, reply);

    /* Run the other commands only if IMPORT AT has advanced the step. An
     * unchanged step means that this batch has already run. */
    env->is_of_source = ok && load(env->store).step != step;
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
}
