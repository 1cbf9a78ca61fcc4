/* The commands on hashes that end with "FIELDS numfields field ...": the
 * families of HEXPIRE and HTTL, HPERSIST, HGETEX, HGETDEL and HSETEX.
 *
 * Relative times count from the time of the log entry, as in expire.c. Errors
 * are those of Redis 8.0, where all of these commands but HSETEX check the type
 * of the key before their arguments. */
#include "node/command/elements.h"
#include "util/number.h"

/* The replies for one field. */
enum { NO_FIELD = -2, NO_EXPIRY = -1, UNCHANGED = 0, CHANGED = 1, DELETED = 2 };

static const char error_count[] =
    "ERR Number of fields must be a positive integer";

/* A call on the fields of a hash. */
struct call {
    struct collection hash;
    const struct bytes *names;
    uint32_t n;
    uint64_t at_ms; /* their new expiry; 0: none */
    bool deletes;   /* they are deleted instead */
};

/* ---- arguments ---- */

/* Whether a command of the HEXPIRE or HTTL family uses seconds or milliseconds,
 * and absolute or relative times. */
static struct command_expiry expiry_of_name(struct bytes name)
{
    bool seconds = !command_is((struct bytes){name.data, 2}, "HP");
    struct bytes rest = bytes_after(name, seconds ? 1 : 2);

    return (struct command_expiry){.seconds = seconds,
                                   .absolute = command_is(rest, "EXPIREAT") ||
                                               command_is(rest, "EXPIRETIME")};
}

/* Set at_ms and `deletes`. name is that of the command. */
static bool parse_time(const struct command_env *env,
                       const struct command_expiry *e, struct bytes name,
                       struct call *call, struct buffer *reply)
{
    uint64_t base = e->absolute ? 0 : env->now_ms, unit = e->seconds ? 1000 : 1;
    char lower[COMMAND_NAME_MAX];
    int64_t n;

    if (!command_parse_integer(e->time, &n, reply)) {
        return false;
    }
    if (n < 0) {
        return command_accept("ERR invalid expire time, must be >= 0", reply);
    }
    if (n > 0 && !e->absolute) {
        /* If the clocks of the voters disagree, count from the latest, so that
         * no field expires early. */
        base = command_grant_ms(env);
    }
    if ((uint64_t)n <= number_excess(COLLECTION_EXPIRY_MAX, base) / unit) {
        call->at_ms = base + (uint64_t)n * unit;
        call->at_ms += call->at_ms == 0; /* which would mean no expiry */
    } else if (env->is_of_source) { /* imported; Valkey accepts later times */
        call->at_ms = COLLECTION_EXPIRY_MAX;
    } else {
        (void)command_name_lower(command_find(name)->name, lower);
        resp_errorf(reply, "ERR invalid expire time in '%s' command", lower);
        return false;
    }
    call->deletes = command_has_passed(env, call->at_ms);
    return true;
}

/* Set `names` and n from the last arguments, which begin with FIELDS. */
static bool parse_fields(uint32_t argc, const struct bytes *argv,
                         const char *count_error, struct call *call,
                         struct buffer *reply)
{
    int64_t n;

    if (argc < 2 || !command_is(argv[0], "FIELDS")) {
        return command_accept("ERR Mandatory argument FIELDS is missing or not "
                              "at the right position",
                              reply);
    }
    call->names = argv + 2;
    call->n = argc - 2;
    return command_parse_at_least(argv[1], 1, count_error, &n, reply) &&
           command_accept(n == call->n ? NULL
                                       : "ERR The `numfields` parameter must "
                                         "match the number of arguments",
                          reply);
}

/* For a command without options: open its key, and parse its fields. */
static bool open_plain(struct command_env *env, uint32_t argc,
                       const struct bytes *argv, struct call *call,
                       struct buffer *reply)
{
    return command_open_fields(env, argv[1], &call->hash, reply) &&
           parse_fields(argc - 2, argv + 2, error_count, call, reply);
}

/* ---- changing the expiry ---- */

/* Each name that gets an expiry is stored again in an index. */
static bool may_index(struct command_env *env, const struct call *call,
                      struct buffer *reply)
{
    return call->at_ms == 0 || call->deletes ||
           command_may_add_arguments(env, call->n, 0, call->n, call->names,
                                     reply);
}

/* Apply a call to one field, and return the reply for it. */
static int change_field(struct call *call, struct bytes name, int condition)
{
    uint64_t has_ms = collection_field_expiry(&call->hash, name);
    struct bytes value;

    if (!collection_get(&call->hash, name, &value)) {
        return NO_FIELD;
    }
    if (!command_expiry_allowed(condition, has_ms, (int64_t)call->at_ms)) {
        return UNCHANGED;
    }
    if (call->deletes) {
        (void)collection_remove(&call->hash, name);
        return DELETED;
    }
    if (call->at_ms == 0 && has_ms == 0) {
        return NO_EXPIRY;
    }
    (void)collection_put_field(&call->hash, name, value, call->at_ms);
    return CHANGED;
}

static const char *event_of(const struct call *call)
{
    return call->deletes ? "hdel" : call->at_ms != 0 ? "hexpire" : "hpersist";
}

static void change_fields(struct command_env *env, struct call *call,
                          int condition, struct buffer *reply)
{
    size_t start = buffer_size(reply);

    if (!may_index(env, call, reply)) {
        return;
    }
    resp_array(reply, call->n);
    for (uint32_t i = 0; i < call->n; i++) {
        resp_integer(reply, change_field(call, call->names[i], condition));
    }
    command_save_replied(env, &call->hash, event_of(call), reply, start);
}

/* Also HPEXPIRE, HEXPIREAT and HPEXPIREAT. */
void command_hexpire(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct command_expiry e = expiry_of_name(argv[0]);
    int condition = 0, flag;
    uint32_t at = 3;
    struct call call = {0};

    e.time = argv[2];
    /* Valkey combines conditions as EXPIRE does; Redis allows only one. */
    while (at < argc && (flag = command_expiry_condition(argv[at])) != 0 &&
           command_expiry_conflict(condition | flag) == NULL) {
        condition |= flag;
        at++;
    }
    if (command_open_fields(env, argv[1], &call.hash, reply) &&
        parse_time(env, &e, argv[0], &call, reply) &&
        parse_fields(argc - at, argv + at,
                     "ERR Parameter `numFields` should be greater than 0",
                     &call, reply)) {
        change_fields(env, &call, condition, reply);
    }
}

void command_hpersist(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    struct call call = {0};

    if (open_plain(env, argc, argv, &call, reply)) {
        change_fields(env, &call, 0, reply);
    }
}

/* ---- HGETEX, HGETDEL ---- */

/* The reply is written before any change, because a limit may refuse it. A
 * call that deletes writes it again: a repeated name then has no value. */
static void get_and_change(struct command_env *env, struct call *call,
                           struct buffer *reply)
{
    size_t start = buffer_size(reply);
    struct bytes value;

    if (!may_index(env, call, reply) ||
        !command_reply_fields(env, &call->hash, call->names, call->n, reply)) {
        return;
    }
    if (call->deletes) {
        buffer_truncate(reply, start);
        resp_array(reply, call->n);
    }
    for (uint32_t i = 0; i < call->n; i++) {
        if (!call->deletes) {
            (void)change_field(call, call->names[i], 0);
        } else if (collection_get(&call->hash, call->names[i], &value)) {
            command_reply_bytes(env, value, reply);
            (void)collection_remove(&call->hash, call->names[i]);
        } else {
            resp_null(reply);
        }
    }
    command_save_replied(env, &call->hash, event_of(call), reply, start);
}

void command_hgetex(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct command_expiry e = {0};
    bool has_time = command_expiry_option(&e, argc, argv, 2) > 0;
    bool persists = command_is(argv[2], "PERSIST");
    uint32_t at = has_time ? 4 : persists ? 3 : 2;
    struct call call = {0};

    if (!command_open_fields(env, argv[1], &call.hash, reply) ||
        (has_time && !parse_time(env, &e, argv[0], &call, reply)) ||
        !parse_fields(argc - at, argv + at, error_count, &call, reply)) {
        return;
    }
    if (has_time || persists) {
        get_and_change(env, &call, reply);
    } else {
        (void)command_reply_fields(env, &call.hash, call.names, call.n, reply);
    }
}

void command_hgetdel(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct call call = {.deletes = true};

    if (open_plain(env, argc, argv, &call, reply)) {
        get_and_change(env, &call, reply);
    }
}

/* ---- HSETEX ---- */

enum presence { ANY, ABSENT, PRESENT };

struct set_options {
    enum presence key;    /* NX or XX, which only Valkey has */
    enum presence fields; /* FNX or FXX */
    bool keeps_expiry;
    uint32_t first; /* the position of the first name */
};

static enum presence presence_of(struct bytes word, const char *absent,
                                 const char *present)
{
    return command_is(word, absent)    ? ABSENT
           : command_is(word, present) ? PRESENT
                                       : ANY;
}

static bool parse_set(const struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct set_options *o,
                      struct call *call, struct buffer *reply)
{
    const char *error = NULL;
    uint32_t i = 2;
    int64_t n = 0;

    for (; error == NULL && i < argc && !command_is(argv[i], "FIELDS"); i++) {
        enum presence key = presence_of(argv[i], "NX", "XX");
        enum presence fields = presence_of(argv[i], "FNX", "FXX");
        struct command_expiry e = {0};
        int option = command_expiry_option(&e, argc, argv, i);

        if (key != ANY) {
            error = o->key != ANY ? command_error_syntax : NULL;
            o->key = key;
        } else if (fields != ANY && o->fields != ANY) {
            error = "ERR Only one of FXX or FNX arguments can be specified";
        } else if (fields != ANY) {
            o->fields = fields;
        } else if (option == 0 && !command_is(argv[i], "KEEPTTL")) {
            struct resp_shown shown = resp_shown(argv[i]);

            resp_errorf(reply, "ERR unknown argument: %.*s", shown.size,
                        shown.text);
            return false;
        } else if (o->keeps_expiry || call->at_ms != 0) {
            error = "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments "
                    "can be specified";
        } else if (option == 0) {
            o->keeps_expiry = true;
        } else if (option < 0) {
            error = "ERR missing expire time";
        } else if (parse_time(env, &e, argv[0], call, reply)) {
            i++;
        } else {
            return false;
        }
    }
    o->first = i + 2;
    if (!command_accept(error, reply) ||
        (o->first + 2 <= argc &&
         !command_parse_at_least(argv[i + 1], 1, "ERR invalid number of fields",
                                 &n, reply))) {
        return false;
    }
    if (n == 0 || 2 * (uint64_t)n != argc - o->first) {
        command_reply_arity(reply, "HSETEX");
        return false;
    }
    call->n = (uint32_t)n;
    return true;
}

static bool may_set(const struct collection *c, const struct set_options *o,
                    uint32_t argc, const struct bytes *argv)
{
    for (uint32_t i = o->first; i < argc && o->fields != ANY; i += 2) {
        if (collection_get(c, argv[i], NULL) != (o->fields == PRESENT)) {
            return false;
        }
    }
    return o->key == ANY || (c->count > 0) == (o->key == PRESENT);
}

void command_hsetex(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct set_options o = {0};
    struct call call = {0};
    struct collection *c = &call.hash;

    if (!parse_set(env, argc, argv, &o, &call, reply) ||
        !command_open_fields(env, argv[1], c, reply) ||
        !command_may_add_arguments(env, call.n, o.first, argc, argv, reply)) {
        return;
    }
    if (!may_set(c, &o, argc, argv)) {
        resp_integer(reply, 0);
        return;
    }
    for (uint32_t i = o.first; i < argc; i += 2) {
        uint64_t at_ms =
            o.keeps_expiry ? collection_field_expiry(c, argv[i]) : call.at_ms;

        (void)collection_put_field(c, argv[i], argv[i + 1],
                                   call.deletes ? 0 : at_ms);
    }
    if (!command_save(env, c, "hset", reply)) {
        return;
    }
    /* With a time that has passed, subscribers see a write and a deletion. */
    if (call.deletes) {
        (void)command_open_fields(env, argv[1], c, reply);
        for (uint32_t i = o.first; i < argc; i += 2) {
            (void)collection_remove(c, argv[i]);
        }
    } else if (call.at_ms != 0) {
        command_notify(env, NOTIFY_HASH, "hexpire", argv[1]);
    }
    if (!call.deletes || command_save(env, c, "hdel", reply)) {
        resp_integer(reply, 1);
    }
}

/* ---- reads ---- */

/* Also HPTTL, HEXPIRETIME and HPEXPIRETIME. Seconds are rounded up. */
void command_httl(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct command_expiry e = expiry_of_name(argv[0]);
    size_t start = buffer_size(reply);
    struct call call = {0};

    if (!open_plain(env, argc, argv, &call, reply) ||
        !command_may_work(env, (uint64_t)call.n * 2 * COMMAND_WORK_SEARCH,
                          reply)) {
        return;
    }
    resp_array(reply, call.n);
    for (uint32_t i = 0; i < call.n; i++) {
        uint64_t at_ms = collection_field_expiry(&call.hash, call.names[i]);
        int64_t ms =
            (int64_t)(e.absolute ? at_ms : command_time_left_ms(env, at_ms));

        if (!command_get_field(env, &call.hash, call.names[i], NULL)) {
            resp_integer(reply, NO_FIELD);
        } else if (at_ms == 0) {
            resp_integer(reply, NO_EXPIRY);
        } else {
            resp_integer(reply, e.seconds ? (ms + 999) / 1000 : ms);
        }
    }
    (void)command_reply_fits(env, 0, reply, start);
}
