/* Pauses the writes of a cluster through concordctl; see cluster_pause.h. */
#include "dropin/cluster_pause.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/cluster/members.h"
#include "dropin/child.h"
#include "util/growth_record.h"
#include "util/value.h"

#define TEN_YEARS_MS "315360000000"

enum { COMMAND_WORDS_MAX = 4 };

/* A command for one endpoint. */
struct call {
    const struct endpoint *endpoint;
    const struct endpoint_login *login;
    int output;
};

static char *put_escaped(char *at, const char *text)
{
    for (; *text != '\0'; text++) {
        at += snprintf(at, sizeof "%FF", "%%%02X", (uint8_t)*text);
    }
    return at;
}

/* The login of one URL applies to the whole list, so each endpoint becomes a
 * URL. It can have a password, so it goes into the environment. */
static int prepare(void *ctx)
{
    const struct call *c = ctx;
    char url[sizeof "rediss://:@" + 3 * sizeof *c->login + ENDPOINT_TEXT_MAX];
    char *at = stpcpy(url, c->login->tls ? "rediss://" : "redis://");

    at = stpcpy(put_escaped(at, c->login->user), ":");
    at = stpcpy(put_escaped(at, c->login->password), "@");
    endpoint_format(at, c->endpoint);
    return setenv(GROWTH_ENDPOINTS, url, 1) == 0 &&
                   dup2(c->output, STDOUT_FILENO) >= 0
               ? 0
               : -1;
}

/* Send a command to endpoint i. Returns the reply, which is valid until the
 * next call, or NULL if concordctl has reported a failure. */
static const char *ask(const struct cluster_pause *p, size_t i,
                       const char *const *command)
{
    static char *reply;
    const char *words[3 + CLUSTER_PAUSE_OPTIONS_MAX + COMMAND_WORDS_MAX + 1] = {
        "concordctl", "exec", "--direct"};
    struct call call = {&p->endpoints.items[i], &p->login,
                        memfd_create("reply", MFD_CLOEXEC)};

    memcpy(words + 3, p->options, p->n_options * sizeof *words);
    for (size_t j = 0; command[j] != NULL; j++) {
        assert(j < COMMAND_WORDS_MAX);
        words[3 + p->n_options + j] = command[j];
    }
    off_t size = call.output >= 0 && child_run(words, prepare, &call) == 0
                     ? lseek(call.output, 0, SEEK_END)
                     : -1;

    free(reply);
    reply = size >= 0 ? calloc(1, (size_t)size + 1) : NULL;
    bool has_reply =
        reply != NULL && pread(call.output, reply, (size_t)size, 0) == size;

    close(call.output);
    return has_reply ? reply : NULL;
}

/* The advice names the endpoints, because no server runs on this volume. */
static void advise(const char *text, const struct endpoint *endpoints, size_t n)
{
    char address[ENDPOINT_TEXT_MAX];

    fprintf(stderr, "concordkv-dropin: %s, run 'concordctl -e ", text);
    for (size_t i = 0; i < n; i++) {
        fprintf(stderr, "%s%s", i > 0 ? "," : "",
                endpoint_format(address, &endpoints[i]));
    }
    fprintf(stderr, " exec --direct CLIENT UNPAUSE' with any options "
                    "for login and TLS\n");
}

/* What the endpoints say about themselves. */
struct survey {
    char cluster_id[INFO_TEXT_MAX];
    const struct member *selves[ENDPOINT_LIST_MAX]; /* in `members` */
    /* A node that lags does not know the newest members. */
    struct members members[ENDPOINT_LIST_MAX];
    const struct endpoint *unpaused; /* NULL: all are paused */
    bool is_any_paused;
};

static int ask_endpoint(const struct cluster_pause *p, size_t i,
                        struct survey *s, struct err_info *info)
{
    static const char *const command[] = {"INFO", "clients", "replication",
                                          NULL};
    char address[ENDPOINT_TEXT_MAX];
    const char *reply = ask(p, i, command);
    struct node_info node;

    (void)endpoint_format(address, &p->endpoints.items[i]);
    if (reply == NULL) {
        return err_set(
            info, ERR_IO,
            "cannot ask %s: correct the cause above; if the node is "
            "lost, run 'concordctl member remove ID' on another node, and "
            "name only the others in " GROWTH_ENDPOINTS,
            address);
    }
    info_parse(&node, reply);
    members_parse(&s->members[i], reply, true);
    s->selves[i] = members_find(&s->members[i], node.node_id);
    if (s->selves[i] == NULL || node.role == INFO_ROLE_REMOVED) {
        return err_set(info, ERR_INVALID,
                       "%s is no member of a cluster: name only the members "
                       "in " GROWTH_ENDPOINTS,
                       address);
    }
    if (i > 0 && strcmp(node.cluster_id, s->cluster_id) != 0) {
        return err_set(info, ERR_INVALID,
                       "%s belongs to another cluster than the first address "
                       "in " GROWTH_ENDPOINTS,
                       address);
    }
    (void)strcpy(s->cluster_id, node.cluster_id);
    s->is_any_paused |= node.are_writes_paused;
    s->unpaused = node.are_writes_paused ? s->unpaused : &p->endpoints.items[i];
    return 0;
}

/* A new member can have the id of a removed one. */
static bool is_same(const struct member *a, const struct member *b)
{
    return a->id == b->id && strcmp(a->disk, b->disk) == 0;
}

/* A member that is no endpoint can miss the pause, and go on with writes. */
static int check_members(const struct members *members, const struct survey *s,
                         size_t n_endpoints, struct err_info *info)
{
    for (size_t m = 0; m < members->n_items; m++) {
        const struct member *member = &members->items[m];
        uint64_t id = member->id;
        size_t i = 0;

        while (i < n_endpoints && !is_same(s->selves[i], member)) {
            i++;
        }
        if (i == n_endpoints && !member_is_waiting(member)) {
            return err_set(info, ERR_INVALID,
                           "node %" PRIu64 " could accept writes during the "
                           "export: add it to " GROWTH_ENDPOINTS "; if it is "
                           "lost, run 'concordctl member remove %" PRIu64
                           "' on another node",
                           id, id);
        }
    }
    return 0;
}

static int take_survey(const struct cluster_pause *p, struct survey *s,
                       struct err_info *info)
{
    size_t n = p->endpoints.n_items;
    int rc = 0;

    memset(s, 0, sizeof *s);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        rc = ask_endpoint(p, i, s, info);
    }
    for (size_t i = 0; rc == 0 && i < n; i++) {
        rc = check_members(&s->members[i], s, n, info);
    }
    return rc;
}

/* The service's own gateway has stopped, so any other serves an application
 * that stays. Only the node of a link knows at once that the link has ended. */
static int check_gateways(const struct cluster_pause *p, size_t i,
                          uint64_t node_id, struct err_info *info)
{
    static const char *const command[] = {"CONCORDKV", "GATEWAY", "LIST", NULL};
    const char *at = ask(p, i, command);
    char address[96], own[32], rest[sizeof own];

    if (at == NULL) {
        return err_set(info, ERR_IO,
                       "cannot list the gateways of the cluster: correct the "
                       "cause above, and repeat the command");
    }
    (void)snprintf(own, sizeof own, "node_id=%" PRIu64, node_id);
    while ((at = strstr(at, " state=connected address=")) != NULL) {
        at += strlen(" state=connected ");
        if (sscanf(at, "%95s %31s", address, rest) == 2 &&
            strcmp(rest, own) == 0) {
            return err_set(info, ERR_INVALID,
                           "the gateway at %s has clients, whose writes would "
                           "stop too: stop that gateway; to keep the cluster "
                           "in use, see 'Return to Redis' in docs/MIGRATION.md",
                           address + strlen("address="));
        }
    }
    return 0;
}

int cluster_pause_init(struct cluster_pause *p, struct err_info *info)
{
    const char *text = getenv(GROWTH_ENDPOINTS), *tls = getenv(GROWTH_TLS);
    struct err_info why;
    int rc = endpoint_list_parse_urls(&p->endpoints, &p->login,
                                      text != NULL ? text : "", &why);

    /* With the CAs of the machine, no variable of concordctl asks for TLS. */
    p->login.tls |=
        tls != NULL && value_choose(bytes_of(tls), "yes|no", NULL, NULL) == 0;
    return rc == 0
               ? 0
               : err_set(info, rc, GROWTH_ENDPOINTS ": %.300s", why.message);
}

int cluster_pause_begin(struct cluster_pause *p, struct err_info *info)
{
    static const char *const hold[] = {"CLIENT", "PAUSE", TEN_YEARS_MS, "WRITE",
                                       NULL};
    /* A write from before the pause can still commit after the export. Without
     * its connection, it is not acknowledged. */
    static const char *const disconnect[] = {"CLIENT", "KILL", "TYPE", "normal",
                                             NULL};
    static struct survey s;
    int rc = take_survey(p, &s, info);

    for (size_t i = 0; rc == 0 && i < p->endpoints.n_items; i++) {
        rc = check_gateways(p, i, s.selves[i]->id, info);
    }
    if (rc != 0) {
        return rc;
    }
    p->has_begun = true;
    p->was_paused = s.is_any_paused;
    advise("pausing the writes of the cluster; to use it again",
           p->endpoints.items, p->endpoints.n_items);
    /* A node passes the pause on, but replies OK even if a peer misses it. */
    for (size_t i = 0; i < p->endpoints.n_items; i++) {
        if (ask(p, i, hold) == NULL || ask(p, i, disconnect) == NULL) {
            return err_set(info, ERR_IO,
                           "cannot pause the writes of a node: correct the "
                           "cause above, and repeat the command");
        }
    }
    return cluster_pause_check(p, info);
}

int cluster_pause_check(const struct cluster_pause *p, struct err_info *info)
{
    char address[ENDPOINT_TEXT_MAX];
    static struct survey s;
    int rc = take_survey(p, &s, info);

    return rc != 0 || s.unpaused == NULL
               ? rc
               : err_set(info, ERR_IO,
                         "%s may have accepted writes during the export, such "
                         "as after a restart: repeat the command",
                         endpoint_format(address, s.unpaused));
}

void cluster_pause_undo(const struct cluster_pause *p)
{
    static const char *const command[] = {"CLIENT", "UNPAUSE", NULL};
    bool is_ended = true;

    if (!p->has_begun) {
        return;
    }
    /* Redis may start on the export of an earlier run. */
    if (p->was_paused) {
        advise("the cluster stays paused, because it had a pause before; to "
               "end it",
               p->endpoints.items, p->endpoints.n_items);
        return;
    }
    for (size_t i = 0; i < p->endpoints.n_items; i++) {
        if (ask(p, i, command) == NULL) {
            advise("a node may still be paused; when it answers",
                   &p->endpoints.items[i], 1);
            is_ended = false;
        }
    }
    if (is_ended) {
        fprintf(stderr, "concordkv-dropin: the cluster accepts writes again\n");
    }
}
