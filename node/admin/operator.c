/* CONCORDKV: operator commands that Redis does not have. Also SAVE and BGSAVE.
 *
 * To add a subcommand, add a row to the table below. Its function answers the
 * request at once (request_done) or begins an operation (operation.h); argv
 * includes CONCORDKV. */
#include "node/admin/operator.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/admin/backup.h"
#include "node/admin/member.h"
#include "node/admin/transfer.h"
#include "node/client/access/access.h"
#include "node/resp/resp.h"
#include "node/session/core.h"

enum { POLL_MS = 20, LINE_MAX = 256 };

/* ---- COMPACT ---- */

struct compact {
    struct operation operation;
    uint64_t index; /* applied index when the command began */
    uint64_t n_failed, n_without_space;
    uint64_t save_number;   /* for service_saver.result; 0: not requested yet */
    uint64_t written_bytes; /* of the log, when the command began */
};

static struct compact *compact_of(struct operation *o)
{
    return (struct compact *)o;
}

/* The rest of SAVE on a node with an RDB file. It follows the snapshot, so that
 * the two do not need their memory at once. */
static void save_poll(struct compact *c)
{
    struct request *r = c->operation.request;
    struct core *s = r->core;
    struct err_info info;
    int rv;
    if (c->save_number == 0) {
        c->save_number = s->options.saver->request(s->local_ctx);
    }
    rv = s->options.saver->result(s->local_ctx, c->save_number, &info);
    if (rv == ERR_BUSY && !s->drained) {
        operation_due(&c->operation, core_now_ms(s) + POLL_MS);
        return;
    }
    if (rv == 0) {
        resp_simple(&r->reply, "OK");
    } else {
        resp_errorf(&r->reply, "%s %s", rv == ERR_NOSPACE ? "NOSPACE" : "ERR",
                    rv == ERR_BUSY ? "this node is stopping" : info.message);
    }
    operation_done(&c->operation);
}

/* Request a compaction every POLL_MS until a snapshot covers the index that was
 * applied when the command arrived. A failed compaction ends the command. */
static void compact_poll(struct operation *o)
{
    struct compact *c = compact_of(o);
    struct core *s = o->request->core;
    struct replica_status status;
    struct compaction_stats stats;
    bool is_save = o->request->command->code == COMMAND_CODE_SAVE;
    int rv;
    /* A backup job copies the files after SAVE; COMPACT is to delete some. */
    replica_hold_files(s->replica, is_save);
    replica_status(s->replica, &status);
    replica_compaction(s->replica, &stats);
    if (status.snapshot_index >= c->index) {
        if (is_save && s->options.saver != NULL) {
            save_poll(c);
            return;
        }
        if (is_save) {
            /* For LASTSAVE, also if the snapshot was current already. */
            s->stats.saved_ms = s->io.clock_ms(s->io.ctx);
            resp_simple(&o->request->reply, "OK");
        } else {
            replica_shrink(s->replica, c->written_bytes);
            resp_integer(&o->request->reply, (int64_t)status.snapshot_index);
        }
        operation_done(o);
        return;
    }
    if (stats.n_failed + stats.n_without_space > c->n_failed || s->drained) {
        resp_error(&o->request->reply,
                   s->drained ? "ERR this node is stopping; ask another"
                   : stats.n_without_space > c->n_without_space
                       ? "NOSPACE the disk has no space for a snapshot"
                       : "ERR the snapshot failed; see snapshot_failed in the "
                         "server log");
        operation_done(o);
        return;
    }
    rv = replica_compact(s->replica);
    if (rv == ERR_STOPPED) {
        resp_error(&o->request->reply,
                   "ERR this node is stopping; ask another");
        operation_done(o);
        return;
    }
    operation_due(o, core_now_ms(s) + POLL_MS);
}

static void compact_begin(struct request *r, uint32_t argc,
                          const struct bytes *argv)
{
    struct replica_status status;
    struct compaction_stats stats;
    struct raftlog_stats log;
    struct operation *o;
    (void)argc;
    (void)argv;
    o = operation_new(r, sizeof(struct compact), compact_poll, NULL);
    if (o == NULL) {
        return;
    }
    replica_status(r->core->replica, &status);
    replica_compaction(r->core->replica, &stats);
    replica_log_stats(r->core->replica, &log);
    compact_of(o)->written_bytes = log.written_bytes;
    compact_of(o)->index = status.applied_index;
    compact_of(o)->n_failed = stats.n_failed + stats.n_without_space;
    compact_of(o)->n_without_space = stats.n_without_space;
    compact_poll(o);
}

/* ---- SAVE and BGSAVE ---- */

/* An RDB file must have every acknowledged write, also right after a start. So
 * both commands wait for the read barrier. */
static void save_begin(struct request *r)
{
    access_audit(r->session, r->argc, r->argv);
    if (r->core->options.saver != NULL) {
        request_await_read_barrier(r);
    } else {
        compact_begin(r, r->argc, r->argv);
    }
}

static bool save_confirmed(struct request *r)
{
    compact_begin(r, r->argc, r->argv);
    return true;
}

const struct handler operator_save_handler = {.begin = save_begin,
                                              .confirmed = save_confirmed};

static void bgsave_begin(struct request *r)
{
    if (r->argc > 2 || (r->argc == 2 && !command_is(r->argv[1], "SCHEDULE"))) {
        request_error(r, "ERR syntax error");
    } else if (r->core->options.saver == NULL) {
        request_error(r, "ERR this node has no RDB file; use 'concordctl "
                         "backup' or 'concordctl export backup.rdb'");
    } else {
        access_audit(r->session, r->argc, r->argv);
        request_await_read_barrier(r);
    }
}

static bool bgsave_confirmed(struct request *r)
{
    const struct core *s = r->core;
    if (s->options.saver->is_busy(s->local_ctx)) {
        resp_error(&r->reply, "ERR Background save already in progress");
    } else {
        (void)s->options.saver->request(s->local_ctx);
        replica_hold_files(s->replica, true);
        resp_simple(&r->reply, "Background saving started");
    }
    request_done(r);
    return true;
}

const struct handler operator_bgsave_handler = {.begin = bgsave_begin,
                                                .confirmed = bgsave_confirmed};

/* ---- LOG LIST ---- */

static const char *state_of(const struct raftlog_file *f, uint64_t durable)
{
    if (f->active) {
        return f->last_index > durable ? "active,unsynced" : "active";
    }
    return f->last_index < f->first_index ? "empty" : "sealed";
}

static void log_list(struct request *r, uint32_t argc, const struct bytes *argv)
{
    struct replica *replica = r->core->replica;
    size_t n = replica_log_files(replica, NULL, 0);
    struct raftlog_file *files = calloc(n + 1, sizeof *files);
    struct replica_status status;
    (void)argc;
    (void)argv;
    if (files == NULL) {
        request_error(r, "ERR out of memory");
        return;
    }
    (void)replica_log_files(replica, files, n);
    replica_status(replica, &status);
    resp_array(&r->reply, n);
    bool is_released = true; /* the files before the first entry */
    for (size_t i = 0; i < n; i++) {
        const struct raftlog_file *f = &files[i];
        char line[LINE_MAX];
        is_released &= !f->active && f->last_index < f->first_index;
        int size = snprintf(
            line, sizeof line,
            "file=%s first=%" PRIu64 " last=%" PRIu64 " bytes=%" PRIu64
            " used=%" PRIu64 " state=%s sealed_s=%" PRIu64,
            f->name, f->first_index, f->last_index, f->file_bytes,
            is_released ? 0 : f->used_bytes,
            is_released ? "released" : state_of(f, status.durable_index),
            f->sealed_ms / 1000);
        resp_bulk(&r->reply, line, (size_t)size);
    }
    free(files);
    request_done(r);
}

/* ---- subcommands ---- */

static void help(struct request *r, uint32_t argc, const struct bytes *argv);

static const struct subcommand {
    const char *first, *second; /* words, upper case; second NULL: one word */
    uint32_t argc_min, argc_max;
    void (*run)(struct request *r, uint32_t argc, const struct bytes *argv);
    const char *syntax, *text; /* for HELP */
} subcommands[] = {
    {"LEADER", "TRANSFER", 3, 4, transfer_begin, "LEADER TRANSFER [<id>]",
     "Transfer leadership to this voter, or to the best other one. "
     "Returns the id of the new leader."},
    {"MEMBER", "ADD", 5, 5, member_add, "MEMBER ADD <id> <host:port>",
     "Add a node as a learner, with its peer address. OK when committed."},
    {"MEMBER", "FIND", 4, 4, member_find, "MEMBER FIND <host:port>",
     "Look for an empty node at this peer address; INFO then lists it."},
    {"MEMBER", "PROMOTE", 4, 4, member_promote, "MEMBER PROMOTE <id>",
     "Make a learner a voter, once it has caught up."},
    {"MEMBER", "DEMOTE", 4, 4, member_demote, "MEMBER DEMOTE <id>",
     "Make a voter a learner."},
    {"MEMBER", "REMOVE", 4, 4, member_remove, "MEMBER REMOVE <id>",
     "Remove a node from the cluster."},
    {"COMPACT", NULL, 2, 2, compact_begin, "COMPACT",
     "Compact this node's log now. Returns the index of its snapshot."},
    {"LOG", "LIST", 3, 3, log_list, "LOG LIST",
     "The files of this node's log: name, indexes, bytes, state."},
    {"BACKUP", "LIST", 3, 3, backup_list_begin, "BACKUP LIST",
     "The manifest of this node's snapshot files, for concordctl backup."},
    {"BACKUP", "READ", 6, 6, backup_read_begin,
     "BACKUP READ <id> <offset> "
     "<size>",
     "A range of a listed file."},
    {"BACKUP", "LOG", 4, 6, backup_log_begin,
     "BACKUP LOG <index> [<offset> [LZ4]]",
     "The applied index and state hash, and entries from this index on; 0: "
     "none. With an offset, a large entry comes in pieces. With LZ4, the reply "
     "may be compressed."},
    {"BACKUP", "STORED", 5, 6, backup_stored,
     "BACKUP STORED <reader> <index> [<age-ms>]",
     "Retain the log from this index on for a continuous backup, for 10 "
     "minutes."},
    {"BACKUP", "TIME", 3, 3, backup_time, "BACKUP TIME",
     "The time of the cluster in milliseconds, with the rights of a backup."},
    {"BACKUP", "CHECK", 3, 3, backup_check, "BACKUP CHECK",
     "Read all files of this node, and write damaged ones again from memory."},
    {"BACKUP", "ORIGIN", 3, 3, backup_origin, "BACKUP ORIGIN",
     "Report the online restore, move or salvages that made the cluster."},
    {"BACKUP", "DOUBTFUL", 4, 4, backup_doubtful, "BACKUP DOUBTFUL <0|1>",
     "Record whether the backup needs a confirmation of this cluster."},
    {"BACKUP", "DONE", 3, 3, backup_done, "BACKUP DONE",
     "Record that a backup was completed now, for INFO and the metrics."},
    /* Valid calls of these two go to node/link/gateways.c instead. */
    {"GATEWAY", "LIST", 3, 3, help, "GATEWAY LIST",
     "The sessions of gateways: id, link, stored replies, expiry, user."},
    {"GATEWAY", "END", 4, 4, help, "GATEWAY END <id>",
     "End a session and delete its stored replies. OK when committed."},
    {"HELP", NULL, 2, 2, help, "HELP", "Print this help."},
};

enum { N_SUBCOMMANDS = sizeof subcommands / sizeof subcommands[0] };

static void help(struct request *r, uint32_t argc, const struct bytes *argv)
{
    char line[256];
    (void)argc;
    (void)argv;
    resp_array(&r->reply, 1 + 2 * N_SUBCOMMANDS);
    resp_simple(&r->reply, "CONCORDKV <subcommand> [<arg> ...]. Subcommands "
                           "are:");
    for (unsigned i = 0; i < N_SUBCOMMANDS; i++) {
        resp_simple(&r->reply, subcommands[i].syntax);
        (void)snprintf(line, sizeof line, "    %s", subcommands[i].text);
        resp_simple(&r->reply, line);
    }
    request_done(r);
}

static const struct subcommand *find(uint32_t argc, const struct bytes *argv)
{
    for (unsigned i = 0; i < N_SUBCOMMANDS; i++) {
        const struct subcommand *c = &subcommands[i];
        if (command_is(argv[1], c->first) &&
            (c->second == NULL ||
             (argc > 2 && command_is(argv[2], c->second)))) {
            return c;
        }
    }
    return NULL;
}

static void operator_begin(struct request *r)
{
    uint32_t argc = r->argc;
    const struct bytes *argv = r->argv;
    const struct subcommand *c = find(argc, argv);
    char shown[64];
    if (c == NULL) {
        request_error(
            r, "ERR unknown subcommand '%s'. Try CONCORDKV HELP.",
            err_escape(shown, sizeof shown, argv[1].data, argv[1].size));
    } else if (argc < c->argc_min || argc > c->argc_max) {
        request_error(r, "ERR wrong number of arguments; it is CONCORDKV %s",
                      c->syntax);
    } else {
        /* A continuous backup repeats its commands every few seconds. It
         * begins each connection with a BACKUP LOG that has no offset. */
        if (c->run != help && c->run != log_list &&
            c->run != backup_read_begin && c->run != backup_stored &&
            c->run != backup_time && c->run != backup_doubtful &&
            c->run != backup_origin &&
            !(c->run == backup_log_begin && argc >= 5)) {
            access_audit(r->session, argc, argv);
        }
        c->run(r, argc, argv);
    }
}

const struct handler operator_handler = {.begin = operator_begin,
                                         .runs_during_long_work = true};
