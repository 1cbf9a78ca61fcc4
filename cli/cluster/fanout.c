/* One command to every endpoint; see fanout.h. */
#include "cli/cluster/fanout.h"

#include <inttypes.h>
#include <string.h>

#include "cli/cluster/view.h"
#include "cli/output/clock.h"

void fanout_call_one(struct answer *a, const struct request *command,
                     enum client_kind kind, int type, int64_t deadline_ms)
{
    struct conn conn = {0};
    bool sent = false;
    int rc = conn_open(&conn, &a->endpoint, deadline_ms, &a->error);
    if (rc == 0) {
        rc =
            conn_call(&conn, command, deadline_ms, &a->reply, &sent, &a->error);
    }
    a->at_us = clock_now_us();
    if (rc == ERR_ACCESS) {
        a->code = EXIT_CODE_REFUSED;
    } else if (rc != 0) {
        a->code = kind == CLIENT_WRITE && sent ? EXIT_CODE_UNKNOWN
                                               : EXIT_CODE_UNREACHABLE;
    } else if (a->reply->type != type) {
        a->code = EXIT_CODE_REFUSED;
        conn_fail_reply(&conn, ERR_INVALID, "rejected by", a->reply, &a->error);
        freeReplyObject(a->reply);
        a->reply = NULL;
    }
    conn_close(&conn);
}

size_t fanout_call(struct fanout *f, const struct invocation *in,
                   enum client_kind kind, int type, const char **args,
                   int n_args)
{
    struct request command = {n_args, args, NULL};
    memset(f, 0, sizeof(*f));
    size_t n_succeeded = 0;
    f->n_answers = in->endpoints.n_items;
    for (size_t i = 0; i < f->n_answers; i++) {
        f->answers[i].endpoint = in->endpoints.items[i];
        fanout_call_one(&f->answers[i], &command, kind, type,
                        verb_deadline_ms(in));
        n_succeeded += f->answers[i].reply != NULL;
    }
    return n_succeeded;
}

void fanout_free(struct fanout *f)
{
    for (size_t i = 0; i < f->n_answers; i++) {
        freeReplyObject(f->answers[i].reply);
        f->answers[i].reply = NULL;
    }
}

/* ids: of the node at each endpoint; 0: unknown. */
static void name_if_left_out(const struct fanout *f, const uint64_t *ids,
                             const struct cluster_reported *member)
{
    struct endpoint_list own = {.n_items = 0};
    char address[ENDPOINT_TEXT_MAX] = "its address";
    if (endpoint_parse(own.items, member->address, member->address_size,
                       NULL) == 0) {
        own.n_items = 1;
        endpoint_format(address, own.items);
    }
    for (size_t i = 0; i < f->n_answers; i++) {
        if (ids[i] != 0 ? ids[i] == member->id
                        : endpoint_list_has(&own, &f->answers[i].endpoint)) {
            return;
        }
    }
    verb_fail(0,
              "warning: node %" PRIu64
              " was left out; to include it, add %s to the endpoints",
              member->id, address);
}

void fanout_name_left_out(const struct fanout *f, const struct invocation *in)
{
    const struct request ask = {1, (const char *[]){"INFO"}, NULL};
    uint64_t ids[ENDPOINT_LIST_MAX] = {0}, n_members = 0;
    redisReply *fullest = NULL; /* a node that lags may lack new members */
    if (in->options.seen.has[OPTION_ENDPOINTS]) {
        return;
    }
    for (size_t i = 0; i < f->n_answers; i++) {
        struct answer a = {.endpoint = f->answers[i].endpoint};
        struct node_info info;
        if (f->answers[i].reply != NULL) {
            fanout_call_one(&a, &ask, CLIENT_READ, REDIS_REPLY_STRING,
                            clock_now_ms() + CLUSTER_NODE_MS);
        }
        info_parse(&info, a.reply != NULL ? a.reply->str : "");
        ids[i] = info.node_id;
        if (info.n_members > n_members) {
            n_members = info.n_members;
            freeReplyObject(fullest);
            fullest = a.reply;
        } else {
            freeReplyObject(a.reply);
        }
    }
    for (const char *at = fullest != NULL ? fullest->str : NULL; at != NULL;
         at = strchr(at, '\n')) {
        struct cluster_reported m;
        at += *at == '\n';
        if (cluster_parse_reported(at, &m)) {
            name_if_left_out(f, ids, &m);
        }
    }
    freeReplyObject(fullest);
}

int fanout_finish(struct fanout *f)
{
    int code = EXIT_CODE_OK;
    fanout_free(f);
    for (size_t i = 0; i < f->n_answers; i++) {
        if (f->answers[i].code != EXIT_CODE_OK) {
            verb_fail(0, "%s", f->answers[i].error.message);
        }
        code = f->answers[i].code > code ? f->answers[i].code : code;
    }
    return verb_finish(code);
}
