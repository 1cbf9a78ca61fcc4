/* `concordctl lock`: run a command while holding a key as a lock.
 *
 * The value of the key is unique and names this process. Each step (acquire,
 * renew, release) is one transaction of a conditional write, GET and REVISION.
 * If the write has no effect but the key still has this value, an earlier try
 * was executed; the step is then repeated with the new revision. So steps are
 * safe to repeat as they are.
 *
 * The lease is the time for which the lock is held after a write, --ttl. This
 * process counts it from the moment it sent the acknowledged write, so the
 * lease ends here before the key expires in the cluster. The fencing token,
 * which the command gets in CONCORDCTL_FENCE, is a revision that the key had
 * while this process held it. So each later holder gets a higher token. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/client.h"
#include "cli/cluster/once.h"
#include "cli/data/guard.h"
#include "cli/output/clock.h"
#include "cli/verb/verb.h"
#include "node/resp/resp.h"

enum {
    TTL_DEFAULT_MS = 10000,
    TTL_MIN_MS = 1000,
    POLL_MS = 100,
    /* In percent of --ttl: when the lease is renewed, when the command gets
     * SIGTERM and SIGKILL if no renewal succeeds, and how long one try to renew
     * may take. */
    RENEW_AT = 25,
    TERMINATE_AT = 75,
    KILL_AT = 90,
    TRY_LIMIT = 20
};

enum step { ACQUIRE, RENEW, RELEASE };

struct lock {
    const struct invocation *in;
    struct client client;
    char owner[160];
    int64_t ttl_ms;
    /* The results of the last step. */
    bool is_done;     /* the step's write had an effect */
    bool is_owner;    /* the key has the value `owner` */
    char holder[200]; /* the value of the key, escaped for messages */
    char revision[TEXT_NUMBER_MAX];
    /* On the clock of guard_now_ms, which also runs while the machine is
     * suspended. */
    int64_t lease_begin_ms;
    struct err_info info;
};

static int64_t lease_time_ms(const struct lock *l, int percent)
{
    return l->lease_begin_ms + l->ttl_ms / 100 * percent;
}

/* words ends with NULL. */
static void add_command(struct buffer *out, const char *const *words)
{
    size_t n = 0;

    while (words[n] != NULL) {
        n++;
    }
    resp_array(out, n);
    for (size_t i = 0; i < n; i++) {
        resp_bulk(out, words[i], strlen(words[i]));
    }
}

static bool is_own_value(const struct lock *l, const redisReply *value)
{
    return value->type == REDIS_REPLY_STRING &&
           strcmp(value->str, l->owner) == 0;
}

static int take_results(struct lock *l, const redisReply *reply)
{
    redisReply **results = reply->element;

    for (size_t i = 0; i < reply->elements; i++) {
        if (results[i]->type == REDIS_REPLY_ERROR) {
            err_escape(l->info.message, sizeof l->info.message, results[i]->str,
                       results[i]->len);
            return EXIT_CODE_REFUSED;
        }
    }
    if (reply->elements != 3 || results[2]->type != REDIS_REPLY_INTEGER) {
        err_set(&l->info, ERR_PROTOCOL, "unexpected reply to EXEC");
        return EXIT_CODE_REFUSED;
    }
    l->is_done =
        results[0]->type == REDIS_REPLY_STATUS || results[0]->integer == 1;
    l->is_owner = is_own_value(l, results[1]);
    err_escape(l->holder, sizeof l->holder,
               results[1]->len > 0 ? results[1]->str : "", results[1]->len);
    /* Keep the revision only while this process holds the key, so that a later
     * IFREV can never match the key of another holder. */
    if (l->is_owner) {
        (void)snprintf(l->revision, sizeof l->revision, "%lld",
                       results[2]->integer);
    }
    return EXIT_CODE_OK;
}

/* Send a step once. Returns an exit code. */
static int try_step(struct lock *l, enum step step, int64_t limit_ms)
{
    const char *name = l->in->args[0];
    char ttl[TEXT_NUMBER_MAX];
    const char *const writes[][8] = {
        [ACQUIRE] = {"SET", name, l->owner, "PX", ttl, "NX"},
        [RENEW] = {"SET", name, l->owner, "PX", ttl, "IFREV", l->revision},
        [RELEASE] = {"DELEX", name, "IFREV", l->revision}};
    struct buffer text = {0};
    redisReply *reply = NULL;
    int64_t sent_ms = guard_now_ms();
    int code = EXIT_CODE_REFUSED;

    (void)snprintf(ttl, sizeof ttl, "%" PRId64, l->ttl_ms);
    add_command(&text, writes[step]);
    add_command(&text, (const char *[]){"GET", name, NULL});
    add_command(&text, (const char *[]){"REVISION", name, NULL});
    l->is_done = false;
    if (text.failed) {
        err_set(&l->info, ERR_NOMEM, "out of memory");
    } else {
        code = client_call_transaction(&l->client, buffer_bytes(&text), 3,
                                       clock_now_ms() + limit_ms, &reply,
                                       &l->info);
    }
    code = code == EXIT_CODE_OK ? take_results(l, reply) : code;
    if (l->is_done && step != RELEASE) {
        l->lease_begin_ms = sent_ms;
    }
    freeReplyObject(reply);
    buffer_close(&text);
    return code;
}

/* Repeat a step until it has a result, or --timeout has passed. *is_doubtful is
 * set if an earlier try may have been executed. */
static int run_step(struct lock *l, enum step step, bool *is_doubtful)
{
    int64_t deadline_ms = verb_deadline_ms(l->in);

    for (;;) {
        int64_t left_ms = deadline_ms - clock_now_ms();
        int code = try_step(l, step,
                            left_ms < CLIENT_READ_TRY_MS ? left_ms
                                                         : CLIENT_READ_TRY_MS);
        *is_doubtful |= code == EXIT_CODE_UNKNOWN;
        if (code != EXIT_CODE_UNKNOWN && code != EXIT_CODE_UNREACHABLE) {
            return code;
        }
        clock_pause(CLIENT_PAUSE_MS, deadline_ms);
        if (clock_now_ms() >= deadline_ms) {
            return EXIT_CODE_UNREACHABLE;
        }
    }
}

/* Wait until no other process holds the lock. Poll with GET, which needs no log
 * entry. */
static int wait_until_free(struct lock *l)
{
    const char *args[] = {"GET", l->in->args[0]};
    struct request command = {2, args, NULL};
    int64_t begin_ms = clock_now_ms();
    int code = EXIT_CODE_OK;

    for (bool is_free = false; code == EXIT_CODE_OK && !is_free;) {
        redisReply *reply = NULL;
        clock_back_off(begin_ms, POLL_MS, INT64_MAX);
        code = client_call(&l->client, CLIENT_READ, &command,
                           verb_deadline_ms(l->in), &reply, &l->info);
        is_free = code == EXIT_CODE_OK &&
                  (reply->type == REDIS_REPLY_NIL || is_own_value(l, reply));
        freeReplyObject(reply);
    }
    return code;
}

/* Take the lock. Returns EXIT_CODE_OK only if the lease is so fresh that its
 * first renewal is not due yet. */
static int acquire(struct lock *l, bool *is_doubtful)
{
    int64_t deadline_ms = verb_deadline_ms(l->in);
    bool has_waited = false;

    for (;;) {
        int code = run_step(l, l->is_owner ? RENEW : ACQUIRE, is_doubtful);
        if (code != EXIT_CODE_OK ||
            (l->is_done && guard_now_ms() < lease_time_ms(l, RENEW_AT))) {
            return code;
        }
        if (l->is_owner || l->is_done) {
            if (clock_now_ms() < deadline_ms) {
                continue;
            }
            err_set(&l->info, ERR_AGAIN,
                    "the cluster is too slow for this --ttl; raise it");
            return EXIT_CODE_REFUSED;
        }
        if (l->in->options.no_wait) {
            err_set(&l->info, ERR_BUSY, "it is held by '%s'", l->holder);
            return EXIT_CODE_REFUSED;
        }
        if (!has_waited && !l->in->options.quiet) {
            verb_fail(0, "waiting for the lock, which is held by '%s'",
                      l->holder);
        }
        has_waited = true;
        code = wait_until_free(l);
        if (code != EXIT_CODE_OK) {
            return code;
        }
        deadline_ms = verb_deadline_ms(l->in);
    }
}

/* Renew the lease until the guard exits. Returns false if the key was deleted
 * or taken by another process. */
static bool keep(struct lock *l, const struct guard *g)
{
    int64_t due_ms = lease_time_ms(l, RENEW_AT);
    int64_t limit_ms = l->ttl_ms / 100 * TRY_LIMIT;

    while (!guard_wait(g, due_ms)) {
        int code = try_step(l, RENEW,
                            limit_ms < CLIENT_READ_TRY_MS ? limit_ms
                                                          : CLIENT_READ_TRY_MS);
        if (code == EXIT_CODE_OK && !l->is_owner) {
            guard_set_deadline(g, guard_now_ms());
            (void)guard_wait(g, INT64_MAX);
            return false;
        }
        if (l->is_done) {
            guard_set_deadline(g, lease_time_ms(l, TERMINATE_AT));
        }
        due_ms = l->is_done ? lease_time_ms(l, RENEW_AT)
                            : guard_now_ms() + CLIENT_PAUSE_MS;
    }
    return true;
}

/* Delete the key. Returns false if this process had certainly lost the lock
 * already. */
static bool release(struct lock *l)
{
    enum { TRIES_MAX = 3 };
    bool is_doubtful = false;
    int code = EXIT_CODE_OK;

    l->is_owner = true;
    for (int i = 0; i < TRIES_MAX && code == EXIT_CODE_OK && l->is_owner; i++) {
        code = run_step(l, RELEASE, &is_doubtful);
    }
    if (l->is_owner) {
        verb_fail(0,
                  "cannot release the lock, which expires after its --ttl: %s",
                  l->info.message);
    }
    return l->is_owner || l->is_done || is_doubtful;
}

static int run_guarded(struct lock *l)
{
    const struct invocation *in = l->in;
    struct guard g;
    int code = EXIT_CODE_OK;

    client_close(&l->client); /* the command must not inherit the login */
    int rc =
        setenv("CONCORDCTL_FENCE", l->revision, 1) != 0 ||
                setenv("CONCORDCTL_LOCK", in->args[0], 1) != 0
            ? err_set(&l->info, ERR_NOMEM, "out of memory")
            : guard_start(&g, in->extra, lease_time_ms(l, TERMINATE_AT),
                          l->ttl_ms / 100 * (KILL_AT - TERMINATE_AT), &l->info);
    if (rc != 0) {
        code = verb_fail(rc == ERR_STOPPED ? EXIT_CODE_INTERRUPTED
                                           : EXIT_CODE_REFUSED,
                         "%s", l->info.message);
        (void)clock_take_interrupt();
        (void)release(l);
        return code;
    }
    bool is_kept = keep(l, &g);
    enum guard_outcome outcome = guard_finish(&g, &code);
    if (outcome == GUARD_KILLED) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "the process that watched the command was killed; the "
                         "lock is left to expire");
    }
    if (outcome == GUARD_STOPPED && is_kept) {
        verb_fail(0,
                  "the command was stopped, because the lock was not renewed "
                  "in time%s%s",
                  l->info.message[0] != '\0' ? ": " : "", l->info.message);
        (void)release(l);
        return EXIT_CODE_REFUSED;
    }
    if (!is_kept || !release(l)) {
        return verb_fail(
            EXIT_CODE_REFUSED, "the lock was lost while the command ran%s",
            outcome == GUARD_STOPPED ? "; the command was stopped" : "");
    }
    return code;
}

int verb_lock(const struct invocation *in)
{
    struct lock l = {.in = in, .ttl_ms = in->options.ttl_ms, .revision = "0"};
    struct once unique;
    char host[65] = "";
    bool is_doubtful = false;

    l.ttl_ms = l.ttl_ms > 0 ? l.ttl_ms : TTL_DEFAULT_MS;
    if (l.ttl_ms < TTL_MIN_MS) {
        return verb_fail(EXIT_CODE_USAGE,
                         "--ttl of a lock must be at least 1s");
    }
    if (!once_init(&unique, 0)) {
        return verb_fail(EXIT_CODE_REFUSED, "the system has no random numbers");
    }
    (void)gethostname(host, sizeof host - 1);
    (void)snprintf(l.owner, sizeof l.owner, "%s pid %d %s", host, (int)getpid(),
                   unique.token);
    client_init(&l.client, &in->endpoints, in->options.direct);
    l.client.db = in->options.db;
    l.client.is_strict = in->options.timeout_ms > 0;
    int code = acquire(&l, &is_doubtful);
    if (code == EXIT_CODE_OK) {
        l.info = (struct err_info){0, ""};
        code = run_guarded(&l);
    } else {
        verb_fail(0, "cannot take the lock: %s", l.info.message);
        if (code != EXIT_CODE_UNREACHABLE && (is_doubtful || l.is_owner)) {
            (void)clock_take_interrupt();
            (void)release(&l);
        }
    }
    client_close(&l.client);
    return code;
}
