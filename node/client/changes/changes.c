/* The command CHANGES. */
#include "node/client/changes/changes.h"

#include <inttypes.h>
#include <string.h>

#include "node/client/client.h"
#include "node/command/glob.h"
#include "node/command/revision.h"
#include "node/command/source.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"
#include "node/session/reads.h"
#include "node/session/reply.h"

enum {
    /* A "page" is one reply of CHANGES. It ends after the revision with which
     * it exceeds this size or this amount of work. */
    PAGE_BYTES = 1024 * 1024,
    PAGE_STEPS = SERVICE_STEP_BUDGET / 4,
    VISIT_STEPS = 8,
    /* Timeouts are rounded up to a multiple of this, so that many fall due
     * together: each timer event visits all operations. */
    TIMEOUT_GRAIN_MS = 10
};

struct watcher {
    struct operation operation;
    struct changes_call call;
    enum {
        WATCHER_IDLE,
        WATCHER_WAITING,
        WATCHER_WOKEN,
        WATCHER_DELAYED
    } state;
    struct table_link link; /* used in the state WATCHER_WAITING */
    /* Used in the states WATCHER_WOKEN and WATCHER_DELAYED. */
    struct list_link woken_link;
    uint64_t due_ms; /* of core_real_ms; 0: no timeout */
};

static struct changes *changes_of(const struct core *s)
{
    return &s->clients->changes;
}

static bool matches(const struct changes_call *call, unsigned db,
                    const struct feed_change *c)
{
    return c->db == db &&
           (c->event == FEED_RESET || bytes_starts(c->key, call->prefix));
}

/* ---- pages ---- */

/* Write the value for WITHVALUES. The feed has no values, so this is the key's
 * current value if the key is a string that has not changed since c; else
 * null. */
static void put_value(struct store *store, const struct feed_change *c,
                      struct buffer *out)
{
    const struct store_item *item =
        c->event == FEED_SET ? store_get(store, c->db, c->key) : NULL;

    if (item != NULL && store_item_type(item) == STORE_STRING &&
        store_key_revision(store, c->db, item) == c->revision) {
        resp_bulk(out, store_item_value(item).data,
                  store_item_value(item).size);
    } else {
        resp_null(out);
    }
}

static void put_change(struct store *store, const struct feed_change *c,
                       bool with_value, struct buffer *out)
{
    static const char *const names[] = {"set", "del", "expired", "reset"};

    resp_array(out, with_value ? 4 : 3);
    resp_integer(out, (int64_t)c->revision);
    resp_text(out, names[c->event]);
    resp_bulk(out, c->key.data, c->key.size);
    if (with_value) {
        put_value(store, c, out);
    }
}

/* Whether the client's user may read the changed key. A request of the default
 * user has changes_handler and sees all keys. For other users, the rights at
 * the request's arrival still apply if RESET has since ended the login. */
static bool may_see(const struct request *r, const struct feed_change *c,
                    uint64_t *n_steps)
{
    const struct access_user *user = client_of(r->session)->login.user;
    uint64_t n = 0;
    bool allowed = r->handler == &changes_handler || c->event == FEED_RESET ||
                   (user != NULL && rights_allow_key(&user->rights, c->key,
                                                     COMMAND_ACCESS_READ, &n));

    *n_steps += n < GLOB_STEPS_MAX ? n : GLOB_STEPS_MAX;
    return allowed;
}

/* Write the changes for one reply, and advance call->after past them. Returns
 * their number, or UINT64_MAX if the changes of a single revision exceed the
 * limit of reply size or of work. */
static uint64_t put_changes(const struct request *r, struct changes_call *call,
                            struct buffer *out)
{
    struct core *s = r->core;
    struct store *store = machine_store(s->machine);
    struct feed_cursor at = feed_seek(&changes_of(s)->feed, call->after);
    uint64_t n = 0, n_steps = 0;
    struct feed_change c;
    bool more;

    while ((more = feed_next(&at, &c)) && n != UINT64_MAX) {
        if (c.revision != call->after &&
            (n >= call->count || n_steps > PAGE_STEPS ||
             buffer_size(out) > PAGE_BYTES)) {
            break;
        }
        call->after = c.revision;
        n_steps += VISIT_STEPS;
        if (matches(call, r->db, &c) && may_see(r, &c, &n_steps)) {
            put_change(store, &c, call->with_values, out);
            n_steps += SERVICE_ARGUMENT_STEPS;
            n++;
        }
        if (buffer_size(out) > s->options.reply_bytes_max ||
            n_steps > (uint64_t)32 * PAGE_STEPS) {
            n = UINT64_MAX;
        }
    }
    call->after = more ? call->after : store_revision(store);
    core_charge_work(s, n_steps + buffer_size(out) / SERVICE_STEP_BYTES);
    return n;
}

/* Write the reply to CHANGES. If there are no matching changes yet and may_wait
 * is set, write nothing and return false. */
static bool put_page(const struct request *r, struct changes_call *call,
                     bool may_wait, struct buffer *out)
{
    uint64_t newest = store_revision(machine_store(r->core->machine));
    uint64_t oldest = changes_of(r->core)->feed.oldest;
    struct buffer changes = {0};
    uint64_t n;

    /* Clients cannot read while a backup is being restored. */
    if (store_source(machine_store(r->core->machine)) ==
        STORE_SOURCE_RESTORING) {
        resp_error(out, SOURCE_ERROR_RESTORING);
        return true;
    }
    oldest = oldest != 0 ? oldest : newest;
    if (call->after < oldest || call->after > newest || newest == 0) {
        resp_errorf(out,
                    "COMPACTED %" PRIu64 " is the oldest revision on this "
                    "node; call REVISION, and read the keys again",
                    oldest);
        return true;
    }
    n = put_changes(r, call, &changes);
    if (n == 0 && may_wait && call->after == newest) {
        return false;
    }
    if (n == UINT64_MAX) {
        resp_error(out, "ERR the changes of one revision are too large "
                        "for a reply; omit WITHVALUES, or use a longer "
                        "prefix" LIMIT_SUFFIX_REPLY);
    } else {
        resp_array(out, 2);
        resp_integer(out, (int64_t)call->after);
        resp_array(out, n);
        buffer_move(out, &changes);
    }
    buffer_close(&changes);
    return true;
}

/* ---- watchers ---- */

/* The size of the "head" of the prefix: the first bytes, which are hashed. */
static size_t head_size(const struct watcher *w)
{
    return w->call.prefix.size < CHANGES_HASHED_BYTES_MAX
               ? w->call.prefix.size
               : CHANGES_HASHED_BYTES_MAX;
}

static void make_idle(struct watcher *w)
{
    struct changes *all = changes_of(w->operation.request->core);

    if (w->state == WATCHER_WAITING) {
        table_remove(&all->waiting, &w->link);
        all->n_by_head[head_size(w)]--;
    } else if (w->state == WATCHER_WOKEN) {
        list_remove(&all->woken, &w->woken_link);
    } else if (w->state == WATCHER_DELAYED) {
        list_remove(&all->delayed, &w->woken_link);
    }
    w->state = WATCHER_IDLE;
}

/* Queue a waiting watcher for changes_serve. No change up to revision `seen`
 * matches its prefix, so it continues from there; 0 if that is not known. */
static void wake(struct watcher *w, uint64_t seen)
{
    if (w->state == WATCHER_WAITING) {
        make_idle(w);
        w->call.after = seen > w->call.after ? seen : w->call.after;
        w->state = WATCHER_WOKEN;
        list_append(&changes_of(w->operation.request->core)->woken,
                    &w->woken_link);
    }
}

/* Whether the wait must end: this node is about to exit, the client has closed
 * its input, or the timeout has passed. */
static bool is_due(const struct watcher *w)
{
    const struct request *r = w->operation.request;

    return r->core->drained || r->session->input_ended ||
           (w->due_ms != 0 && core_real_ms(r->core) >= w->due_ms);
}

/* Wake the watcher if its wait is over. Its position is taken from the feed,
 * not the store, which may be in the middle of an entry. The newest revision is
 * not skipped, because it may be incomplete. */
static void poll_watcher(struct operation *o)
{
    struct watcher *w = (struct watcher *)o;
    uint64_t newest = changes_of(o->request->core)->newest;

    if (is_due(w)) {
        wake(w, newest > 0 ? newest - 1 : 0);
        /* No more polls: changes_serve answers it, possibly only after paused
         * work on the store has ended. */
        operation_due(o, UINT64_MAX);
    } else if (w->due_ms != 0) {
        operation_due(o, core_due_ms(o->request->core, w->due_ms));
    }
}

static void end_watcher(struct operation *o)
{
    make_idle((struct watcher *)o);
    core_remove_listener(o->request->core);
}

static void wait_for_change(struct watcher *w)
{
    struct request *r = w->operation.request;
    struct changes *all = changes_of(r->core);

    if (!table_add(&all->waiting, &w->link,
                   checksum(w->call.prefix.data, head_size(w), r->db))) {
        resp_error(&r->reply, "ERR out of memory");
        operation_done(&w->operation);
        return;
    }
    all->n_by_head[head_size(w)]++;
    w->state = WATCHER_WAITING;
    poll_watcher(&w->operation);
}

/* The next watcher to serve; NULL: there is none. */
static struct watcher *next_woken(const struct core *s)
{
    const struct changes *all = changes_of(s);
    struct list_link *delayed =
        reply_space_is_open(s) ? all->delayed.first : NULL;

    return LIST_ITEM(delayed != NULL ? delayed : all->woken.first,
                     struct watcher, woken_link);
}

bool changes_have_work(const struct core *s)
{
    return next_woken(s) != NULL && !s->stopping &&
           machine_is_committed(s->machine);
}

/* Build a woken watcher's reply, or let it wait again if nothing matches. The
 * size of the reply is known only once it is built. If there is no memory for
 * it then, it is discarded and built again later. */
static void serve(struct core *s, struct watcher *w)
{
    struct request *r = w->operation.request;
    struct changes_call call = w->call;

    if (!put_page(r, &call, !is_due(w), &r->reply)) {
        make_idle(w);
        w->call = call;
        wait_for_change(w);
        return;
    }
    session_count_work(r, buffer_size(&r->reply));
    if (reply_space_admits(s, buffer_size(&r->reply))) {
        reply_space_add(s, buffer_size(&r->reply));
        operation_done(&w->operation);
    } else {
        buffer_close(&r->reply);
        if (w->state != WATCHER_DELAYED) {
            make_idle(w);
            w->state = WATCHER_DELAYED;
            list_append(&changes_of(s)->delayed, &w->woken_link);
        }
    }
}

void changes_serve(struct core *s)
{
    while (changes_have_work(s) && reply_space_may_wake(s)) {
        serve(s, next_woken(s));
    }
}

/* Wake the watchers of the database that `reset` has cleared or replaced. If
 * reset is NULL, wake the watchers of all databases. */
static void wake_all(struct core *s, const struct feed_change *reset)
{
    for (struct operation *o = operation_find(s, NULL, poll_watcher); o != NULL;
         o = operation_find(s, o, poll_watcher)) {
        if (reset == NULL || o->request->db == reset->db) {
            wake((struct watcher *)o, reset != NULL ? reset->revision - 1 : 0);
        }
    }
}

static void wake_matching(struct changes *all, const struct feed_change *c)
{
    for (size_t n = 0; n <= c->key.size && n <= CHANGES_HASHED_BYTES_MAX; n++) {
        struct list_link *next =
            all->n_by_head[n] == 0
                ? NULL
                : table_chain(&all->waiting, checksum(c->key.data, n, c->db))
                      ->first;
        while (next != NULL) {
            struct watcher *w = LIST_ITEM(next, struct watcher, link.chain);
            next = next->next;
            if (matches(&w->call, w->operation.request->db, c)) {
                wake(w, c->revision - 1);
            }
        }
    }
}

void changes_touched(struct core *s, unsigned db, const struct bytes *key,
                     bool present)
{
    struct store_change now = store_change(machine_store(s->machine));
    struct feed_change c = {now.revision, FEED_RESET, (uint8_t)db, {NULL, 0}};
    struct changes *all = changes_of(s);

    if (now.revision == 0 || db >= STORE_DATABASES) {
        return;
    }
    if (key != NULL) {
        c.event = present ? FEED_SET : now.is_expiry ? FEED_EXPIRED : FEED_DEL;
        c.key = *key;
    }
    feed_add(&all->feed, &c, s->options.changes_bytes);
    all->newest = c.revision;
    if (all->waiting.n > 0 && key != NULL) {
        wake_matching(all, &c);
    } else if (all->waiting.n > 0) {
        wake_all(s, &c);
    }
}

void changes_installed(struct core *s)
{
    feed_clear(&changes_of(s)->feed);
    changes_of(s)->newest = 0;
    wake_all(s, NULL);
}

void changes_give_up(struct core *s)
{
    struct operation *o = operation_find(s, NULL, poll_watcher);

    while (o != NULL) {
        struct operation *next = operation_find(s, o, poll_watcher);
        s->stats.n_clusterdown++;
        session_advise_reconnect(o->request->session);
        resp_errorf(&o->request->reply, SERVICE_ERROR_NOT_FOLLOWING,
                    s->options.request_timeout_ms);
        operation_done(o);
        o = next;
    }
}

void changes_close(struct core *s)
{
    feed_clear(&changes_of(s)->feed);
}

/* ---- requests ---- */

bool changes_is_waiting(const struct session *session)
{
    const struct request *r = session_first(session);

    return r != NULL && r->state == REQUEST_OPERATING &&
           r->operation->poll == poll_watcher;
}

void changes_end_session(struct session *session)
{
    if (changes_is_waiting(session)) {
        poll_watcher(session_first(session)->operation);
    }
}

static void begin(struct request *r)
{
    r->core->stats.n_reads++;
    request_time(r);
    request_await_read_barrier(r);
}

static bool confirmed(struct request *r)
{
    struct changes_call call;
    struct watcher *w;

    if (!session_has_space(r->session)) {
        return false;
    }
    (void)changes_parse(r->argc, r->argv, &call, &r->reply);
    if (put_page(r, &call, true, &r->reply)) {
        request_done(r);
        return true;
    }
    w = operation_new(r, sizeof *w, poll_watcher, end_watcher);
    if (w != NULL) {
        w->call = call;
        if (call.block_ms > 0) {
            w->due_ms = core_real_ms(r->core) + call.block_ms;
            w->due_ms += TIMEOUT_GRAIN_MS - w->due_ms % TIMEOUT_GRAIN_MS;
        }
        core_add_listener(r->core);
        wait_for_change(w);
    }
    return true;
}

static bool read_page(struct request *r, struct command_env *env)
{
    struct changes_call call;

    (void)env;
    (void)changes_parse(r->argc, r->argv, &call, &r->session->output);
    (void)put_page(r, &call, false, &r->session->output);
    return false;
}

/* The size of a page is unknown, so a later write waits for the reply. */
static uint64_t reply_cost(const struct request *r, uint64_t written)
{
    (void)r;
    (void)written;
    return SESSION_COST_MAX;
}

static const struct handler restricted_handler = {
    .begin = begin,
    .confirmed = confirmed,
    .read = read_page,
    .reply_cost = reply_cost,
};

/* A call without BLOCK is a read, and shares a barrier with other reads. */
static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    bool may_wait = changes_may_wait(argc, argv);
    struct request *r = request_new(
        session, command, may_wait ? REQUEST_LATER : REQUEST_READ,
        access_rights(session) != NULL ? &restricted_handler : &changes_handler,
        argc, argv);

    if (r != NULL) {
        (may_wait ? request_line_up : session_begin_later)(r);
    }
}

const struct handler changes_handler = {
    .submit = submit,
    .begin = begin,
    .confirmed = confirmed,
    .read = read_page,
    .reply_cost = reply_cost,
};
