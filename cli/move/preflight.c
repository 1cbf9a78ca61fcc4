/* The checks before a move; see preflight.h. */
#include "cli/move/preflight.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cli/move/compare.h"
#include "cli/move/gate.h"
#include "cli/output/clock.h"
#include "cli/output/text.h"
#include "node/command/command.h"

enum { RETRY_MS = 200, SKEW_MS_MAX = 1000, DEFAULT_BACKLOG_BYTES = 1 << 20 };

#define WARN(m, ...)                                                           \
    progress_note(&(m)->transfer.progress, "import: warning: " __VA_ARGS__)
#define REPORT(m, ...)                                                         \
    ((m)->in->options.quiet                                                    \
         ? (void)0                                                             \
         : progress_note(&(m)->transfer.progress, "import: " __VA_ARGS__))

static int await_master(struct move *m, struct conn *c, struct origin_facts *f)
{
    struct transfer *t = &m->transfer;
    int64_t begin_ms = clock_now_ms(), end_ms = begin_ms + t->timeout_ms;

    for (bool is_first = true;; is_first = false) {
        int rc = origin_open_master(&m->origin, m->state.position.id, c, f,
                                    &t->info);

        if (rc == 0 || origin_is_permanent(rc) || clock_interrupted() ||
            clock_now_ms() >= end_ms) {
            return move_code_of(rc);
        }
        if (is_first) {
            progress_note(&t->progress, "import: %s; waiting for the source",
                          t->info.message);
        }
        clock_back_off(begin_ms, RETRY_MS, end_ms);
    }
}

int preflight_check_backlog(const struct origin_facts *f, struct err_info *info)
{
    char backlog[TEXT_NUMBER_MAX], spare[TEXT_NUMBER_MAX];

    /* A cache that already evicts never has spare memory. It may have the
     * backlog that any replica would cause. */
    if (f->backlog_bytes <= f->backlog_bytes_max ||
        (f->has_evicted && f->backlog_bytes <= DEFAULT_BACKLOG_BYTES)) {
        return 0;
    }
    return err_set(info, ERR_INVALID,
                   "the backlog of the source can grow to %s, but its %s "
                   "leaves %s, so it could lose keys or refuse writes; lower "
                   "repl-backlog-size there, or give it more memory",
                   text_bytes(backlog, f->backlog_bytes),
                   f->maxmemory != 0 ? "maxmemory" : "RAM",
                   text_bytes(spare, f->backlog_bytes_max));
}

int preflight_check_functions(const struct move *m,
                              const struct origin_facts *f,
                              struct err_info *info)
{
    return f->n_functions == 0 || m->in->options.partial
               ? 0
               : err_set(info, ERR_INVALID,
                         "the source has %" PRIu64
                         " functions, but ConcordKV has no FCALL; "
                         "run FUNCTION FLUSH there, or move only the keys with "
                         "--partial",
                         f->n_functions);
}

static void report_memory(struct move *m, const struct origin_facts *f)
{
    char a[TEXT_NUMBER_MAX], b[TEXT_NUMBER_MAX], c[TEXT_NUMBER_MAX];

    REPORT(m, "the source uses %s of %s (%s); its backlog takes up to %s",
           text_bytes(a, f->used_bytes),
           text_bytes(b, f->maxmemory != 0 ? f->maxmemory : f->ram_bytes),
           f->maxmemory != 0 ? "maxmemory" : "RAM",
           text_bytes(c, f->backlog_bytes));
    REPORT(m, "its fork for a copy takes up to %s more; it %s",
           text_bytes(a, f->rss_bytes),
           f->may_evict ? "evicts keys when it is full" : "evicts no keys");
    if (f->ram_bytes != 0 &&
        2 * f->rss_bytes + f->backlog_bytes > f->ram_bytes) {
        WARN(m,
             "the fork can exhaust the source's %s of RAM; copy while it "
             "gets few writes",
             text_bytes(a, f->ram_bytes));
    }
    if (f->may_evict) {
        WARN(m, "keys that the source evicts at maxmemory are deleted in the "
                "cluster too");
        WARN(m,
             "the cluster does not evict: at --memory-max it refuses writes, "
             "also those of queues and locks; keep a growing cache in Redis");
    }
}

/* name is as in INFO commandstats: "get", or "client|pause". */
static bool is_lacking(const char *name)
{
    size_t size = strcspn(name, "|");
    const struct command *c =
        command_find((struct bytes){(const uint8_t *)name, size});

    /* Replicas and Sentinels send these, not applications. */
    if (command_is_among(bytes_of(name),
                         "psync sync replconf replicaof slaveof")) {
        return false;
    }
    return c == NULL ||
           (name[size] == '|' && c->subcommands != NULL &&
            command_subcommand_find(c, bytes_of(name + size + 1)) == NULL);
}

static void report_commands(struct move *m, struct conn *master)
{
    const char *args[] = {"INFO", "commandstats"};
    struct err_info why;
    redisReply *reply;

    if (origin_call(master, &(struct request){2, args, NULL}, &reply, &why) !=
        0) {
        WARN(m, "cannot check the commands of the source: %s",
             transfer_printable(&why));
        return;
    }
    for (const char *at = reply->str; at != NULL; at = strchr(at, '\n')) {
        char name[64], shown[sizeof(name)];
        uint64_t n;

        at += *at == '\n';
        if (sscanf(at, "cmdstat_%63[^:]:calls=%" SCNu64, name, &n) == 2 &&
            n > 0 && is_lacking(name)) {
            WARN(m,
                 "ConcordKV lacks the command %s, which the source has run "
                 "(calls: %" PRIu64 ")",
                 err_escape(shown, sizeof(shown), name, strlen(name)), n);
        }
    }
    freeReplyObject(reply);
}

static int report_clocks(struct move *m, const struct origin_facts *f)
{
    struct transfer *t = &m->transfer;
    const char *args[] = {"TIME"};
    char text[TEXT_NUMBER_MAX];
    redisReply *time = NULL;
    int code =
        client_call(&t->client, CLIENT_READ, &(struct request){1, args, NULL},
                    clock_now_ms() + t->timeout_ms, &time, &t->info);

    if (code == EXIT_CODE_OK && time->elements == 2 &&
        time->element[0]->str != NULL && time->element[1]->str != NULL) {
        int64_t skew_ms = strtoll(time->element[0]->str, NULL, 10) * 1000 +
                          strtoll(time->element[1]->str, NULL, 10) / 1000 -
                          clock_now_ms() - f->clock_offset_ms;

        text_duration(text, llabs(skew_ms));
        if (llabs(skew_ms) > SKEW_MS_MAX) {
            WARN(m,
                 "the clocks differ, so keys would expire %s too %s in the "
                 "cluster; set the clocks before --finish",
                 text, skew_ms > 0 ? "early" : "late");
        } else {
            REPORT(m, "the clocks of source and cluster differ by %s", text);
        }
    }
    freeReplyObject(time);
    return code;
}

/* Check that --finish will be able to compare the data, and to make the source
 * refuse writes (gate.h). */
static void report_finish(struct move *m)
{
    static struct gate g; /* too large for the stack */
    struct err_info why;
    int rc = gate_connect(&g, &m->origin, &why);

    rc = rc == 0 ? compare_check_rights(&g.master->conn, &why) : rc;
    rc = rc == 0 ? preflight_check_functions(m, &g.master->facts, &why) : rc;
    if (rc != 0) {
        WARN(m, "--finish would fail: %s", transfer_printable(&why));
    } else {
        REPORT(m, "--finish has its rights, and the URL has all replicas (%zu)",
               g.n_servers - 1);
    }
    if (g.master != NULL && g.master->settings.n_replicas > 0 &&
        !gate_was_shut(&g)) {
        WARN(m, "min-replicas-to-write of the source counts this program as a "
                "replica; raise it by one while --follow runs");
    }
    gate_disconnect(&g);
}

int preflight_source(struct move *m, const struct position *from)
{
    struct origin_facts f;
    struct conn master;
    int code = await_master(m, &master, &f);

    if (code == EXIT_CODE_OK) {
        report_commands(m, &master);
    }
    conn_close(&master);
    if (code == EXIT_CODE_OK && !origin_continues(&f, from)) {
        code = move_may_delete(m, &f);
        if (code == EXIT_CODE_OK) {
            report_memory(m, &f);
            code = move_code_of(preflight_check_backlog(&f, &m->transfer.info));
        }
    }
    code = code == EXIT_CODE_OK ? report_clocks(m, &f) : code;
    if (code == EXIT_CODE_OK) {
        report_finish(m);
    }
    return code;
}
