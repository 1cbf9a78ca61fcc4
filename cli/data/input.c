/* The input of an import; see input.h. */
#include "cli/data/input.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/output/clock.h"
#include "cli/verb/source_kind.h"
#include "node/rdb/rdb.h"

enum { SELECT_BYTES = 16 /* see redis_file_may_be_aof */ };

/* Start or restart the reader. A regular file is read again from its start. */
static int start_reader(struct input *in, struct err_info *info)
{
    struct record_reader *r = in->reader;
    record_reader_close(r);
    if (in->start >= 0 && lseek(in->fd, in->start, SEEK_SET) < 0) {
        return err_set(info, ERR_IO, "cannot read %s: %s", in->path,
                       strerror(errno));
    }
    if (record_reader_init(r, in->fd, RECORD_AUTO, INPUT_LINE_BYTES_MAX) != 0) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    r->hints = in->options.hints;
    r->hints.named = record_format_choose(RECORD_AUTO, in->path);
    r->from_line = in->options.from_line;
    r->is_partial = in->options.partial;
    r->refuses_other_dbs = in->options.refuses_other_dbs;
    r->db = in->options.db;
    r->refuses_repeats = !in->options.last_wins;
    r->source.encoding = in->options.encoding;
    return 0;
}

static bool write_all(int fd, const char *data, size_t size)
{
    while (size > 0) {
        ssize_t n = write(fd, data, size);
        if (n < 0) {
            return false;
        }
        data += n;
        size -= (size_t)n;
    }
    return true;
}

/* Replace the pipe with a temporary file that has its unpacked bytes. */
static int copy_pipe(struct input *in, struct err_info *info)
{
    struct record_reader *r = in->reader;
    const char *folder;
    int rc = 0;
    int copy = command_spool_temporary_file(&folder);
    bool written = copy >= 0;
    while (written && rc == 0 && !r->source.at_end) {
        size_t n;
        rc = input_stream_read_wait(&r->source, r->buffer, r->buffer_bytes, &n,
                                    info);
        written = rc != 0 || write_all(copy, r->buffer, n);
    }
    if (!written) {
        rc = err_set(info, ERR_IO,
                     "cannot copy the pipe to %s: %s; set TMPDIR to another "
                     "directory, or import the file itself",
                     folder, strerror(errno));
    }
    if (in->owns_fd) {
        close(in->fd);
    }
    in->fd = copy;
    in->owns_fd = copy >= 0;
    in->start = 0;
    in->options.encoding = NULL;
    return rc;
}

static int open_redis(struct input *in, struct err_info *info)
{
    record_reader_close(in->reader);
    in->redis = malloc(sizeof(*in->redis));
    if (in->redis == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    (void)lseek(in->fd, in->start, SEEK_SET);
    int rc = redis_file_open(in->redis, in->path, in->fd, in->options.db,
                             in->options.now_ms);
    *info = in->redis->error;
    in->size = in->redis->n_keys;
    /* An AOF may be empty, but an RDB file without keys still has a header. */
    if (rc == 0 && in->options.hints.format == RECORD_RDB &&
        in->redis->aof != NULL && in->size == 0) {
        return err_set(info, ERR_CORRUPT, "%s is empty, or is no RDB file",
                       in->path);
    }
    return rc;
}

struct expiries {
    bool seen;
    /* Checksum of the key of the last command, if that command replaced the key
     * without an expiry; else 0. */
    uint64_t fresh_key;
};

/* Return true if this command may modify a key that an earlier command gave an
 * expiry time. Such a file must be executed as an AOF: a node would delete the
 * expired key before the second command, which Redis does not do while it loads
 * an AOF.
 *
 * The result does not depend on the present time. --from-line counts commands
 * for RESP but keys for an AOF, so a resumed import must choose the same
 * format. */
static bool amends_expiring(struct expiries *e, const struct record *r)
{
    uint64_t key = rdb_checksum(1 + r->db, r->key, r->key_size);
    /* r->amends: the command keeps the value or the expiry of its key. */
    bool found = r->amends && e->seen && key != e->fresh_key;
    e->seen |= r->expire_at_ms != 0;
    e->fresh_key = r->amends || r->expire_at_ms != 0 ? 0 : key;
    return found;
}

/* Check all records of a regular file, and return to its start. Also fails with
 * ERR_INVALID if may_be_aof is set and the commands give the right keys only
 * when they are executed as an AOF, or return to an earlier database: unlike an
 * export, an AOF can switch at each command, which takes a new connection. */
static int check_records(struct input *in, bool may_be_aof,
                         struct err_info *info)
{
    struct expiries expiries = {false, 0};
    struct record record;
    uint64_t db = 0;
    int rc = start_reader(in, info);
    in->reader->gather.spool.discards = true;
    while (rc >= 0) {
        rc = record_reader_next(in->reader, &record, info);
        if (rc > 0 && may_be_aof &&
            ((record.kind != RDB_NONE && record.spool == NULL) ||
             record.db < db || amends_expiring(&expiries, &record))) {
            return ERR_INVALID;
        }
        db = rc > 0 ? record.db : db;
        if (rc == 0 && in->reader->at_end) {
            in->size = in->reader->offset;
            return start_reader(in, info);
        }
        if (rc == 0) {
            rc = clock_interrupted() ? err_set(info, ERR_STOPPED, "interrupted")
                                     : record_reader_fill(in->reader, info);
        }
    }
    return rc;
}

static int open_content(struct input *in, struct err_info *info)
{
    struct input_stream *source = &in->reader->source;
    enum record_format format = in->options.hints.format;
    struct bytes head = {NULL, 0};
    int rc = start_reader(in, info);
    rc = rc != 0 ? rc : input_stream_peek(source, 0, &head, info);
    if (rc == 0 && head.size > 0 && (*head.data == '*' || *head.data == '#')) {
        rc = input_stream_peek(source, SELECT_BYTES + 1, &head, info);
    }
    if (rc != 0) {
        return rc;
    }
    bool is_redis = format == RECORD_AOF || format == RECORD_RDB ||
                    (format == RECORD_AUTO && redis_file_is(in->path, head));
    bool may_be_aof = format == RECORD_AUTO && redis_file_may_be_aof(head);
    if (in->start < 0) {
        if (!is_redis && !may_be_aof) {
            return 0;
        }
        rc = copy_pipe(in, info);
    }
    if (rc != 0 || is_redis) {
        return rc != 0 ? rc : open_redis(in, info);
    }
    /* If all commands are safe to repeat, send them to the cluster as they are,
     * instead of first executing them locally as an AOF. A DEL among them then
     * also deletes a key that the cluster had before. */
    rc = check_records(in, may_be_aof, info);
    return may_be_aof && (rc == ERR_INVALID || rc == ERR_TOOBIG)
               ? open_redis(in, info)
               : rc;
}

int input_open(struct input *in, const char *path,
               const struct input_options *options,
               struct record_reader *reader, struct err_info *info)
{
    struct stat st;
    bool is_stdin = strcmp(path, "-") == 0;
    *in = (struct input){.path = path, .options = *options, .reader = reader};
    /* For a missing file, open gives the cause. */
    if (!is_stdin &&
        source_kind_check(path, SOURCE_KEYS | SOURCE_FILE | SOURCE_MISSING,
                          info) != 0) {
        return info->code = ERR_NOTFOUND;
    }
    in->fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    in->owns_fd = !is_stdin && in->fd >= 0;
    if (in->fd < 0 || fstat(in->fd, &st) != 0) {
        return err_set(info, ERR_NOTFOUND, "cannot open %s: %s", path,
                       strerror(errno));
    }
    if (S_ISDIR(st.st_mode)) {
        return open_redis(in, info);
    }
    in->start = S_ISREG(st.st_mode) ? lseek(in->fd, 0, SEEK_CUR) : -1;
    return open_content(in, info);
}

void input_close(struct input *in)
{
    record_reader_close(in->reader);
    if (in->redis != NULL) {
        redis_file_close(in->redis);
        free(in->redis);
    }
    if (in->owns_fd) {
        close(in->fd);
    }
}
