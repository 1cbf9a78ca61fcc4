/* The entries of ACL LOG. */
#include "node/client/access/denial.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/client/client.h"
#include "node/client/description.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"

enum { GROUP_MS = 60 * 1000, SHOWN_DEFAULT = 10 };

struct text {
    size_t size;
    uint8_t data[DENIAL_TEXT_MAX];
};

/* The fields that must match for two refusals to share an entry. */
struct cause {
    const char *reason, *context;
    struct text object, user;
};

struct denial {
    struct list_link link;
    struct cause cause;
    uint64_t id, count;
    uint64_t created_ms, updated_ms; /* wall clock */
    struct buffer client;            /* of the last refusal; empty: unknown */
};

static struct text text_of(struct bytes b)
{
    struct text t = {b.size < DENIAL_TEXT_MAX ? b.size : DENIAL_TEXT_MAX, {0}};

    if (t.size > 0) {
        memcpy(t.data, b.data, t.size);
    }
    return t;
}

static bool is_same(const struct text *a, const struct text *b)
{
    return a->size == b->size && memcmp(a->data, b->data, a->size) == 0;
}

static struct denial *find_equal(const struct denial_log *log,
                                 const struct cause *c, uint64_t now_ms)
{
    unsigned n = 0;

    LIST_FOR_EACH (struct denial, d, &log->entries, link) {
        if (n++ == DENIAL_GROUPED) {
            break;
        }
        if (strcmp(d->cause.reason, c->reason) == 0 &&
            strcmp(d->cause.context, c->context) == 0 &&
            is_same(&d->cause.object, &c->object) &&
            is_same(&d->cause.user, &c->user) &&
            now_ms - d->updated_ms <= GROUP_MS) {
            return d;
        }
    }
    return NULL;
}

static void free_entry(struct list_link *link)
{
    struct denial *d = LIST_ITEM(link, struct denial, link);

    buffer_close(&d->client);
    free(d);
}

/* session NULL: the client has left, or uses another node. */
static void add(struct core *s, const struct session *session,
                struct cause cause)
{
    struct denial_log *log = &s->clients->denials;
    uint64_t now_ms = s->io.clock_ms(s->io.ctx);
    struct denial *d = find_equal(log, &cause, now_ms);

    if (d != NULL) {
        list_remove(&log->entries, &d->link);
    } else {
        d = malloc(sizeof *d);
        if (d == NULL) {
            return;
        }
        *d = (struct denial){
            .cause = cause, .id = log->next_id++, .created_ms = now_ms};
        log->n++;
    }
    list_prepend(&log->entries, &d->link);
    d->count++;
    d->updated_ms = now_ms;
    buffer_close(&d->client);
    if (session != NULL) {
        core_charge_work(s, DESCRIPTION_STEPS);
        description_put(&d->client, session);
    }
    if (log->n > DENIALS_MAX) {
        struct list_link *oldest = log->entries.last;

        list_remove(&log->entries, oldest);
        log->n--;
        free_entry(oldest);
    }
}

void denial_add(const struct session *session, const char *reason,
                struct bytes object, struct bytes user)
{
    bool is_in_multi = client_of(session)->transaction.queue != NULL;

    add(session->core, session,
        (struct cause){reason, is_in_multi ? "multi" : "toplevel",
                       text_of(object), text_of(user)});
}

void denial_add_call(struct core *s, const struct eval_call *call)
{
    const struct proposal *p = call->request;
    /* The script's client is known only if this node is the write's origin. */
    const struct write *w =
        p->origin == s->self_id ? forward_find(s, p->request_id) : NULL;
    struct cause cause = {"key", "lua", text_of(call->denied),
                          text_of(p->trial.user)};
    char name[COMMAND_FULL_NAME_MAX];

    if (call->right == RIGHTS_NO_COMMAND) {
        s->stats.n_denied_command++;
        cause.reason = "command";
        cause.object = text_of(bytes_of(
            command_called_name(call->command, call->argc, call->argv, name)));
    } else if (call->right == RIGHTS_NO_CHANNEL) {
        s->stats.n_denied_channel++;
        cause.reason = "channel";
    } else {
        s->stats.n_denied_key++;
    }
    add(s, w != NULL && w->request != NULL ? w->request->session : NULL, cause);
}

void denial_clear(struct core *s)
{
    struct denial_log *log = &s->clients->denials;

    while (!list_is_empty(&log->entries)) {
        free_entry(list_pop(&log->entries));
    }
    log->n = 0;
}

static void put_number(struct buffer *reply, const char *name, uint64_t n)
{
    resp_text(reply, name);
    resp_integer(reply, (int64_t)n);
}

static void put_entry(struct request *r, const struct denial *d)
{
    struct buffer *reply = &r->reply;
    uint64_t now_ms = r->core->io.clock_ms(r->core->io.ctx);
    uint64_t age_ms = now_ms > d->updated_ms ? now_ms - d->updated_ms : 0;
    char age[2 * NUMBER_TEXT_MAX];

    (void)snprintf(age, sizeof age, "%" PRIu64 ".%03u", age_ms / 1000,
                   (unsigned)(age_ms % 1000));
    resp_pairs(reply, r->resp3, 10);
    put_number(reply, "count", d->count);
    resp_text(reply, "reason");
    resp_text(reply, d->cause.reason);
    resp_text(reply, "context");
    resp_text(reply, d->cause.context);
    resp_text(reply, "object");
    resp_bulk(reply, d->cause.object.data, d->cause.object.size);
    resp_text(reply, "username");
    resp_bulk(reply, d->cause.user.data, d->cause.user.size);
    resp_text(reply, "age-seconds");
    resp_double(reply, r->resp3, bytes_of(age));
    resp_text(reply, "client-info");
    if (d->client.failed || buffer_size(&d->client) == 0) {
        resp_text(reply, description_unknown);
    } else {
        resp_bulk(reply, buffer_data(&d->client), buffer_size(&d->client));
    }
    put_number(reply, "entry-id", d->id);
    put_number(reply, "timestamp-created", d->created_ms);
    put_number(reply, "timestamp-last-updated", d->updated_ms);
}

/* ACL LOG [count | RESET] */
void denial_command(struct request *r)
{
    const struct denial_log *log = &r->core->clients->denials;
    int64_t n = SHOWN_DEFAULT;

    if (r->argc > 3) {
        resp_error(&r->reply, "ERR unknown subcommand or wrong number of "
                              "arguments for 'LOG'. Try ACL HELP.");
    } else if (r->argc == 3 && command_is(r->argv[2], "RESET")) {
        denial_clear(r->core);
        resp_simple(&r->reply, "OK");
    } else if (r->argc == 3 && !number_parse(r->argv[2], &n)) {
        resp_error(&r->reply, "ERR value is not an integer or out of range");
    } else {
        n = n < 0 ? 0 : n < (int64_t)log->n ? n : (int64_t)log->n;
        resp_array(&r->reply, (size_t)n);
        LIST_FOR_EACH (struct denial, d, &log->entries, link) {
            if (n-- > 0) {
                put_entry(r, d);
            }
        }
    }
}
