/* `concordctl gateway list` and `gateway end`. */
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/output/listing.h"
#include "cli/verb/verb.h"

/* The id that is listed for a gateway without a session. Programs pass each
 * listed id to `gateway end`, so it must be a text that this verb accepts. */
#define NO_SESSION "0000000000000000"

/* Returns an exit code. After a success, the caller frees the reply. */
static int call(const struct invocation *in, enum client_kind kind,
                const char *word, redisReply **reply)
{
    const char *args[] = {"CONCORDKV", "GATEWAY", word,
                          in->n_args > 0 ? in->args[0] : NULL};
    struct err_info info = {0, ""};
    struct client client;

    client_init(&client, &in->endpoints, false);
    int code = client_call(&client, kind,
                           &(struct request){3 + in->n_args, args, NULL},
                           verb_deadline_ms(in), reply, &info);
    client_close(&client);
    return code == EXIT_CODE_OK ? code : verb_fail_call(in, code, &info);
}

/* In JSON, the id and the user of each row are texts. */
static void put_row(struct listing *l, const char *line)
{
    do {
        const char *name = l->columns[l->column].name;

        if (listing_field(l, line)) {
            continue;
        }
        if (strcmp(name, "id") == 0) {
            listing_text(l, NO_SESSION);
        } else if (strcmp(name, "user") == 0 && l->json) {
            listing_text(l, "");
        } else {
            listing_none(l);
        }
    } while (l->column != 0);
}

int verb_gateway_list(const struct invocation *in)
{
    static const struct column columns[] = {
        {"id", "ID", COLUMN_TEXT},
        {"state", "STATE", COLUMN_TEXT},
        {"address", "ADDRESS", COLUMN_TEXT},
        {"node_id", "NODE", COLUMN_NUMBER},
        {"user", "USER", COLUMN_TEXT},
        {"replies", "REPLIES", COLUMN_NUMBER},
        {"bytes", "SIZE", COLUMN_BYTES},
        {"expires_in_s", "TTL", COLUMN_NUMBER},
        {"restored", NULL, COLUMN_NUMBER},
        {0}};
    struct json_writer w = json_writer(stdout);
    struct listing l;
    redisReply *lines;
    int code = call(in, CLIENT_READ, "LIST", &lines);

    if (code != EXIT_CODE_OK) {
        return code;
    }
    listing_open(&l, &w, NULL, verb_wants_json(in), columns);
    /* The end of a long table stays on the screen, so the problems go there. */
    for (int is_last = 0; is_last <= 1; is_last++) {
        for (size_t i = 0; i < lines->elements; i++) {
            const char *line = lines->element[i]->str;

            if (is_last ==
                (!l.json && strstr(line, " state=connected ") == NULL)) {
                put_row(&l, line);
            }
        }
    }
    listing_close(&l);
    freeReplyObject(lines);
    return verb_finish(code);
}

int verb_gateway_end(const struct invocation *in)
{
    struct json_writer w = json_writer(stdout);
    bool has_session = strcmp(in->args[0], NO_SESSION) != 0;
    redisReply *reply = NULL;
    int code =
        has_session ? call(in, CLIENT_WRITE, "END", &reply) : EXIT_CODE_OK;

    if (code != EXIT_CODE_OK) {
        return code;
    }
    freeReplyObject(reply);
    if (verb_wants_json(in)) {
        json_open(&w, NULL, '{');
        json_text(&w, "ended", in->args[0]);
        json_close(&w, '}');
    } else if (has_session) {
        printf("session %s has ended\n", in->args[0]);
    } else {
        printf("a gateway with this id has no session to end\n");
    }
    return verb_finish(code);
}
