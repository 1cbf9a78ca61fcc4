/* Commands that are sent as scripts, and the messages that these publish.
 *
 * A script has the reply of the command that it replaces, so the history checks
 * it like that command. Each node itself checks that a trial leaves its state
 * hash unchanged, and that applying the effects gives the hash of the trial.
 *
 * Each node has a subscriber. After each entry, it must have got exactly the
 * messages of that entry, or have been disconnected. */
#include "tests/sim/sim.h"

#include <inttypes.h>
#include <string.h>

#define PUBLISH "redis.call('publish', 'm', ARGV[1] .. ARGV[2]) "

static const char plain[] = PUBLISH "return redis.call(unpack(ARGV))";

/* For commands that may change nothing, and then need no entry. */
static const char quiet[] = "return redis.call(unpack(ARGV))";

/* A lost update is not linearizable. */
static const char increment[] =
    "local n = (redis.call('get', ARGV[2]) or 0) + (ARGV[3] or 1) " PUBLISH
    "redis.call('set', ARGV[2], n) return n";

/* Changes all kinds of keys, and then reaches a limit. */
static const char doomed[] =
    "redis.call(unpack(ARGV)) " PUBLISH
    "for i, k in ipairs(redis.call('keys', '*')) do "
    "  if (i + #ARGV[1]) % 3 == 0 then redis.call('del', k) "
    "  elseif i % 4 == 0 then redis.call('rename', k, 'other') "
    "  else redis.pcall(({hash = 'hset', list = 'lset', set = 'sadd', "
    "      zset = 'zadd'})[redis.call('type', k).ok] or 'pexpire', k, 0, 1) "
    "end "
    "end "
    "return ('x'):rep(2^28)";

bool sim_script_submit(struct sim_client *c, const struct sim_op *op,
                       uint32_t argc, const struct bytes *argv)
{
    struct sim_random *random = &c->sim->client_random;
    bool increments = op->kind == SIM_OP_INCR || op->kind == SIM_OP_INCRBY;
    struct bytes call[2 * SIM_OP_KEYS_MAX + 6] = {
        bytes_of("EVAL"), bytes_of(increments ? increment : plain),
        bytes_of("0")};

    /* sim_ttl.c follows the entries that set a time to live. */
    if (!op->is_script &&
        (!c->sim->options.scripts || op->kind == SIM_OP_SETPX ||
         op->kind == SIM_OP_PEXPIRE || !sim_random_chance(random, 400))) {
        return false;
    }
    if ((command_find(argv[0])->flags & COMMAND_WRITE) == 0 ||
        op->kind == SIM_OP_SETNX || argv[1].data[0] == 'e') {
        call[1] = bytes_of(quiet);
    } else if (sim_random_chance(random, 100)) {
        call[1] = bytes_of(doomed);
    }
    memcpy(call + 3, argv, argc * sizeof *argv);
    (void)session_submit(c->session, 3 + argc, call);
    return true;
}

static struct byte_reader effects_of(const struct proposal *p)
{
    return byte_reader(p->effects.list.data, p->effects.list.size);
}

static void check_reply(struct sim_node *n, struct bytes reply)
{
    if (memmem(reply.data, reply.size, "memory limit", 12) != NULL) {
        COVER(script_undone);
    } else if (memmem(reply.data, reply.size, "SCRIPT KILL", 11) != NULL) {
        COVER(script_killed);
    } else if (limit_of_reply(reply) == LIMIT_REPLY ||
               limit_of_reply(reply) == LIMIT_REQUEST) {
        COVER(script_refused_at_limit);
    } else if (reply.size > 4 && memcmp(reply.data, "-ERR", 4) == 0 &&
               !bytes_is(reply,
                         "-ERR no such key\r\n") /* of a plain write */) {
        sim_fail(n->sim, "a script fails: %.*s", (int)reply.size,
                 (const char *)reply.data);
    }
}

void sim_script_applied(struct sim_node *n, const struct proposal *p,
                        uint64_t index)
{
    struct byte_reader r = effects_of(p);

    for (struct effect e; effects_next(&r, p->argv, &e);) {
        COVER(script_applied);
        sim_admin_applied(
            n->sim, &(struct proposal){.argc = e.argc, .argv = p->argv}, index);
    }
    check_reply(n, p->effects.reply);
}

void sim_script_unlogged(struct sim_node *n, const struct proposal *p,
                         bool is_applying)
{
    if (is_applying) {
        COVER(script_confirmed_by_entry);
    } else {
        COVER(script_confirmed_by_round);
    }
    if (p->effects.list.size > 0) {
        sim_fail(n->sim, "node %u does not log the effects of a script", n->id);
    }
    check_reply(n, p->effects.reply);
}

/* ---- subscribers ---- */

static void on_output(void *ctx)
{
    (void)ctx; /* it is read after each entry */
}

void sim_subscriber_close(struct sim_node *n)
{
    if (n->subscriber.session != NULL) {
        session_close(n->subscriber.session);
    }
    n->subscriber = (struct sim_subscriber){0};
}

static void subscribe(struct sim_node *n)
{
    struct sim_subscriber *s = &n->subscriber;

    sim_subscriber_close(n);
    if (session_open(n->service, on_output, n, &s->session) == 0) {
        s->commit = n->sim->check.commit;
        (void)session_submit(
            s->session, 2,
            (struct bytes[]){bytes_of("SUBSCRIBE"), bytes_of("m")});
    }
}

static bool take(struct buffer *out, const char *text)
{
    size_t size = strlen(text);

    if (buffer_size(out) < size || memcmp(buffer_data(out), text, size) != 0) {
        return false;
    }
    buffer_consume(out, size);
    return true;
}

/* is_first: the subscription may have begun during this entry. */
static void check_messages(struct sim_node *n, const struct proposal *p,
                           uint64_t index, bool is_first)
{
    struct buffer *out = session_output(n->subscriber.session);
    struct byte_reader r = effects_of(p);
    char want[128];

    for (struct effect e; effects_next(&r, p->argv, &e);) {
        if (e.kind != EFFECT_COMMAND ||
            e.command->code != COMMAND_CODE_PUBLISH ||
            !bytes_is(e.argv[1], "m")) {
            continue;
        }
        (void)snprintf(want, sizeof want,
                       "*3\r\n$7\r\nmessage\r\n$1\r\nm\r\n$%zu\r\n%.*s\r\n",
                       e.argv[2].size, (int)e.argv[2].size,
                       (const char *)e.argv[2].data);
        if (!take(out, want)) {
            if (!is_first) {
                sim_fail(n->sim, "node %u misses the message of entry %" PRIu64,
                         n->id, index);
            }
        } else if (index <= n->subscriber.commit &&
                   !n->sim->options.majority_cuts && n->daemon == NULL) {
            sim_fail(n->sim,
                     "node %u delivers the old message of entry %" PRIu64,
                     n->id, index);
        } else {
            COVER(message_delivered);
        }
    }
}

void sim_subscriber_applied(struct sim_node *n, const struct proposal *p,
                            uint64_t index)
{
    struct sim_subscriber *s = &n->subscriber;
    bool is_first = !s->is_confirmed;
    struct buffer *out;

    if (!n->sim->options.scripts || n->replica == NULL) {
        return;
    }
    out = s->session != NULL ? session_output(s->session) : NULL;
    if (out == NULL || session_failed(s->session) ||
        (is_first && take(out, "-CLUSTERDOWN"))) {
        subscribe(n);
        return;
    }
    s->is_confirmed =
        !is_first || take(out, "*3\r\n$9\r\nsubscribe\r\n$1\r\nm\r\n:1\r\n");
    if (s->is_confirmed && p != NULL) {
        check_messages(n, p, index, is_first);
    }
    if (buffer_size(out) > 0) {
        sim_fail(n->sim,
                 "node %u delivers a message that is not in entry %" PRIu64,
                 n->id, index);
    }
}

void sim_subscriber_installed(struct sim_node *n)
{
    if (!n->subscriber.is_confirmed) {
        return;
    }
    COVER(subscriber_closed);
    if (!session_failed(n->subscriber.session)) {
        sim_fail(n->sim, "node %u keeps a subscriber across a snapshot", n->id);
    }
}
