/* CONCORDKV BACKUP: sends the snapshot files and the log of this node to a
 * client. The first poll of the command's operation starts a job that reads the
 * data; later polls check whether the job has finished. */
#include "node/admin/backup.h"

#include <stdio.h>
#include <string.h>

#include "node/client/commands/dispute.h"
#include "node/command/source.h"
#include "node/replica/cluster_time.h"
#include "node/replica/compression.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/session/core.h"

enum { POLL_MS = 1, BUSY_MS = 5 };

struct backup_request {
    enum { BACKUP_LIST, BACKUP_READ, BACKUP_LOG } kind;
    /* For BACKUP_READ: the part of a snapshot file to return. */
    struct snapshot_range range;
    uint64_t first; /* for BACKUP_LOG: the index of the first entry */
    /* For BACKUP_LOG: the byte offset in that entry; -1: none was given. */
    int64_t offset;
    bool accepts_lz4; /* for BACKUP_LOG */
};

static const char *const not_found[] = {
    [BACKUP_LIST] = "NOTFOUND no snapshot; use CONCORDKV COMPACT",
    [BACKUP_READ] = "NOTFOUND no such file; use CONCORDKV BACKUP LIST again",
    [BACKUP_LOG] = "NOTFOUND no such entry; use CONCORDKV BACKUP LIST again"};

struct backup {
    struct operation operation;
    struct backup_request asked;
    struct backup_job *job; /* NULL: not started */
};

static struct backup *backup_of(struct operation *o)
{
    return (struct backup *)o;
}

static void backup_cleanup(struct operation *o)
{
    if (backup_of(o)->job != NULL) {
        snapshots_backup_free(backup_of(o)->job);
        backup_of(o)->job = NULL;
    }
}

static int start_job(struct operation *o)
{
    struct snapshots *s = replica_snapshots(o->request->core->replica);
    struct backup *b = backup_of(o);
    switch (b->asked.kind) {
    case BACKUP_LIST:
        return snapshots_backup_list(s, &b->job);
    case BACKUP_READ:
        return snapshots_backup_read(s, &b->asked.range, &b->job);
    default:
        return b->asked.offset < 0
                   ? snapshots_backup_log(s, b->asked.first, &b->job)
                   : snapshots_backup_piece(s, b->asked.first,
                                            (uint64_t)b->asked.offset, &b->job);
    }
}

static void reply_data(struct backup *b, struct bytes data)
{
    struct request *r = b->operation.request;
    struct service_stats *stats = &r->core->stats;
    struct wire_frame f;
    stats->backup_raw_bytes += data.size;
    if (!b->asked.accepts_lz4 ||
        !compression_for_backup(r->core->replica, data, &f)) {
        stats->backup_sent_bytes += data.size;
        resp_bulk(&r->reply, data.data, data.size);
        return;
    }
    stats->backup_sent_bytes += f.head_size + f.body_size;
    buffer_printf(&r->reply, "$%u\r\n", f.head_size + f.body_size);
    buffer_append(&r->reply, f.head, f.head_size);
    buffer_append(&r->reply, f.body_at, f.body_size);
    buffer_append(&r->reply, "\r\n", 2);
    wire_frame_clear(&f);
}

static void backup_poll(struct operation *o)
{
    struct buffer *reply = &o->request->reply;
    struct backup *b = backup_of(o);
    uint64_t now = core_now_ms(o->request->core);
    struct bytes data = {NULL, 0};
    int rv = b->job == NULL ? start_job(o) : 0;
    rv = rv == 0 ? snapshots_backup_result(b->job, &data) : rv;
    if (rv == ERR_BUSY) {
        operation_due(o, now + POLL_MS);
        return;
    }
    if (rv == ERR_AGAIN) {
        backup_cleanup(o);
        operation_due(o, now + BUSY_MS);
        return;
    }
    if (rv == 0) {
        reply_data(b, data);
    } else if (rv == ERR_NOTFOUND) {
        resp_error(reply, not_found[b->asked.kind]);
    } else if (rv == ERR_RANGE && b->asked.kind == BACKUP_LOG) {
        resp_error(reply, "ERR the offset is beyond the end of the log entry, "
                          "or the entry is too small to be read in pieces");
    } else {
        char text[128];
        (void)snprintf(text, sizeof text, "ERR cannot read a snapshot: %s",
                       err_text(rv));
        resp_error(reply, text);
    }
    operation_done(o);
}

static void begin(struct request *r, const struct backup_request *asked)
{
    struct operation *o;
    if (r->core->refusal[0] != '\0') {
        request_error(r, "CLUSTERDOWN %s", r->core->refusal);
        return;
    }
    o = operation_new(r, sizeof(struct backup), backup_poll, backup_cleanup);
    if (o == NULL) {
        return;
    }
    backup_of(o)->asked = *asked;
    backup_poll(o);
}

void backup_list_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv)
{
    struct backup_request asked = {.kind = BACKUP_LIST};
    (void)argc;
    (void)argv;
    begin(r, &asked);
}

void backup_read_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv)
{
    struct backup_request asked = {.kind = BACKUP_READ};
    int64_t offset, size;
    (void)argc;
    if (argv[3].size != sizeof asked.range.id ||
        !number_parse(argv[4], &offset) || !number_parse(argv[5], &size) ||
        offset < 0 || size < 1 || size > SNAPSHOTS_BACKUP_READ_MAX) {
        request_error(r,
                      "ERR BACKUP READ needs a file id from BACKUP LIST, an "
                      "offset, and a size of 1 to %d bytes",
                      (int)SNAPSHOTS_BACKUP_READ_MAX);
        return;
    }
    memcpy(asked.range.id, argv[3].data, sizeof asked.range.id);
    asked.range.offset = (uint64_t)offset;
    asked.range.size = (uint32_t)size;
    begin(r, &asked);
}

void backup_log_begin(struct request *r, uint32_t argc,
                      const struct bytes *argv)
{
    struct backup_request asked = {.kind = BACKUP_LOG, .offset = -1};
    int64_t first;
    if (!number_parse(argv[3], &first) || first < 0) {
        request_error(r, "ERR the log index must be an integer of at least 0");
        return;
    }
    if (argc > 4 &&
        (!number_parse(argv[4], &asked.offset) || asked.offset < 0)) {
        request_error(r, "ERR the offset must be an integer of at least 0");
        return;
    }
    if (argc > 5 && !command_is(argv[5], "LZ4")) {
        request_error(r, "ERR the only option after the offset is LZ4");
        return;
    }
    asked.accepts_lz4 = argc > 5;
    asked.first = (uint64_t)first;
    begin(r, &asked);
}

void backup_stored(struct request *r, uint32_t argc, const struct bytes *argv)
{
    int64_t reader, index, age_ms = -1;
    if (!number_parse(argv[3], &reader) || !number_parse(argv[4], &index) ||
        index < 0 ||
        (argc > 5 && (!number_parse(argv[5], &age_ms) || age_ms < 0))) {
        request_error(r, "ERR the reader, log index and age must be integers, "
                         "and the index and age at least 0");
        return;
    }
    if (r->core->refusal[0] != '\0') {
        request_error(r, "CLUSTERDOWN %s", r->core->refusal);
        return;
    }
    snapshots_backup_stored(replica_snapshots(r->core->replica),
                            (uint64_t)reader, (uint64_t)index,
                            age_ms < 0 ? UINT64_MAX : (uint64_t)age_ms);
    resp_simple(&r->reply, "OK");
    request_done(r);
}

/* TIME needs a right that the user of a backup may lack, and it waits during a
 * dispute. */
void backup_time(struct request *r, uint32_t argc, const struct bytes *argv)
{
    (void)argc;
    (void)argv;
    if (r->core->refusal[0] != '\0') {
        request_error(r, "CLUSTERDOWN %s", r->core->refusal);
    } else if (dispute_is_open(r->core)) {
        request_error(r, "TRYAGAIN the clocks of the nodes disagree");
    } else {
        resp_integer(&r->reply,
                     (int64_t)(cluster_time_shown_us(r->core->replica) / 1000));
        request_done(r);
    }
}

static void check_poll(struct operation *o)
{
    struct core *s = o->request->core;
    struct compaction_stats stats;
    if (snapshots_is_healing(replica_snapshots(s->replica))) {
        operation_due(o, core_now_ms(s) + BUSY_MS);
        return;
    }
    replica_compaction(s->replica, &stats);
    if (stats.heal.is_damaged) {
        resp_error(&o->request->reply, "ERR damaged files are not healed yet; "
                                       "see damage_found in the server log");
    } else {
        resp_simple(&o->request->reply, "OK");
    }
    operation_done(o);
}

void backup_check(struct request *r, uint32_t argc, const struct bytes *argv)
{
    struct operation *o = operation_new(r, sizeof *o, check_poll, NULL);
    (void)argc;
    (void)argv;
    if (o != NULL) {
        snapshots_check(replica_snapshots(r->core->replica));
        check_poll(o);
    }
}

static void origin_poll(struct operation *o)
{
    struct core *s = o->request->core;
    struct machine *m = replica_machine(s->replica);
    if (!machine_is_committed(m)) {
        operation_due(o, core_now_ms(s) + POLL_MS);
        return;
    }
    struct store *store = machine_store(m);
    const struct store_item *item =
        store_get(store, STORE_SETTINGS, bytes_of(STORE_SALVAGED_KEY));
    struct bytes ids = item != NULL ? store_item_value(item) : bytes_of("");
    resp_array(&o->request->reply, 2);
    resp_integer(&o->request->reply, source_is_complete(store)
                                         ? (int64_t)replica_applied(s->replica)
                                         : 0);
    resp_bulk(&o->request->reply, ids.data, ids.size);
    operation_done(o);
}

void backup_origin(struct request *r, uint32_t argc, const struct bytes *argv)
{
    struct operation *o;
    (void)argc;
    (void)argv;
    if (r->core->refusal[0] != '\0') {
        request_error(r, "CLUSTERDOWN %s", r->core->refusal);
    } else if ((o = operation_new(r, sizeof *o, origin_poll, NULL)) != NULL) {
        origin_poll(o);
    }
}

void backup_doubtful(struct request *r, uint32_t argc, const struct bytes *argv)
{
    (void)argc;
    r->core->stats.is_backup_doubtful = !bytes_is(argv[3], "0");
    resp_simple(&r->reply, "OK");
    request_done(r);
}

void backup_done(struct request *r, uint32_t argc, const struct bytes *argv)
{
    struct core *s = r->core;
    (void)argc;
    (void)argv;
    s->stats.backup_ms = s->io.clock_ms(s->io.ctx);
    resp_simple(&r->reply, "OK");
    request_done(r);
}
