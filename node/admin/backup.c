/* CONCORDKV BACKUP: copies the snapshot files of this node to a client. A poll
 * starts the job, and later ones wait for its result. */
#include "node/admin/backup.h"

#include <stdio.h>
#include <string.h>

#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/session/core.h"

enum { POLL_MS = 1, BUSY_MS = 5 };

struct backup {
    struct operation operation;
    struct snapshot_range range; /* size 0: list the files */
    struct backup_job *job;      /* NULL: not started */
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
    return b->range.size == 0 ? snapshots_backup_list(s, &b->job)
                              : snapshots_backup_read(s, &b->range, &b->job);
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
        resp_bulk(reply, data.data, data.size);
    } else if (rv == ERR_NOTFOUND) {
        resp_error(reply, b->range.size == 0
                              ? "NOTFOUND no snapshot; use CONCORDKV COMPACT"
                              : "NOTFOUND no such file; use CONCORDKV BACKUP "
                                "LIST again");
    } else {
        char text[128];
        (void)snprintf(text, sizeof text, "ERR cannot read a snapshot: %s",
                       err_text(rv));
        resp_error(reply, text);
    }
    operation_done(o);
}

static void begin(struct request *r, const struct snapshot_range *range)
{
    struct operation *o;
    o = operation_new(r, sizeof(struct backup), backup_poll, backup_cleanup);
    if (o == NULL) {
        return;
    }
    backup_of(o)->range = *range;
    backup_poll(o);
}

void backup_list_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv)
{
    struct snapshot_range range = {{0}, 0, 0};
    (void)argc;
    (void)argv;
    begin(r, &range);
}

void backup_read_begin(struct request *r, uint32_t argc,
                       const struct bytes *argv)
{
    struct snapshot_range range;
    int64_t offset, size;
    (void)argc;
    if (argv[3].size != sizeof range.id || !number_parse(argv[4], &offset) ||
        !number_parse(argv[5], &size) || offset < 0 || size < 1 ||
        size > SNAPSHOTS_BACKUP_READ_MAX) {
        request_error(r,
                      "ERR not the id of a file and a range of at most %d "
                      "bytes",
                      (int)SNAPSHOTS_BACKUP_READ_MAX);
        return;
    }
    memcpy(range.id, argv[3].data, sizeof range.id);
    range.offset = (uint64_t)offset;
    range.size = (uint32_t)size;
    begin(r, &range);
}
