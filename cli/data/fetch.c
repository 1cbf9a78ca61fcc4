/* Reads the value of a key for an export, by DUMP or in pages; see fetch.h. */
#include "cli/data/fetch.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/data/command_spool.h"
#include "cli/output/clock.h"
#include "cli/data/reading.h"

enum { HUGE_BYTES = 32 * 1024 * 1024, COPY_BYTES = 64 * 1024 };

/* ---- DUMP ---- */

struct pass {
    struct value_writer *writer;
    bool wants_groups;
};

static bool write_of_pass(void *ctx, const struct rdb_part *part)
{
    const struct pass *pass = ctx;

    if ((part->kind >= RDB_PART_GROUP) == pass->wants_groups) {
        value_write_part(pass->writer, part);
    }
    return true;
}

/* Decode a reply to DUMP and write its value. A stream is decoded twice,
 * because the writer needs its groups before its entries. */
static void write_dump(struct fetch *f, struct bytes dump)
{
    struct value_writer *w = f->writer;
    struct rdb_dump string;
    int rc = rdb_read_dump(dump, &string);

    if (rc == 0 && string.encoding == RDB_PLAIN) {
        value_write_string(w, string.data);
        return;
    }
    rc = rc == ERR_INVALID ? 0 : ERR_CORRUPT;
    w->kind = rc == 0 ? rdb_value_kind(dump.data[0]) : RDB_NONE;
    for (int i = w->kind == RDB_STREAM; rc == 0 && i >= 0; i--) {
        struct byte_reader from = byte_reader(dump.data + 1, dump.size - 1);
        struct rdb_reader reader = rdb_reader_of(&from);
        struct pass pass = {w, i == 1};
        struct rdb_value value = {&reader,       dump.size, dump.size,
                                  write_of_pass, &pass,     NULL};
        rc = rdb_value_read(&value, dump.data[0]);
        rc = rc == 0 && value.excess != NULL ? ERR_CORRUPT : rc;
    }
    if (rc != 0) {
        fetch_fail(f, rc, "cannot decode the reply to DUMP");
    }
}

/* ---- the choice ---- */

bool fetch_is_huge(const redisReply *usage)
{
    return usage != NULL && usage->type == REDIS_REPLY_INTEGER &&
           usage->integer > HUGE_BYTES;
}

/* Append the file to the output, from its current position. */
static void copy_draft(struct fetch *f, FILE *file)
{
    char bytes[COPY_BYTES];

    while (!feof(file) && !ferror(file) && !ferror(f->writer->out)) {
        (void)fwrite(bytes, 1, fread(bytes, 1, sizeof bytes, file),
                     f->writer->out);
    }
    if (ferror(file)) {
        fetch_fail(f, ERR_IO, "cannot read a temporary file");
    } else if (ferror(f->writer->out)) {
        fetch_fail(f, ERR_IO, "cannot write the output");
    }
}

/* Read the pages into the file, and pass them on if they are exact. A refused
 * command or a full disk only makes this return false. */
static bool write_through(struct fetch *f, FILE *file)
{
    struct value_writer writer = *f->writer;
    struct fetch draft = *f;
    struct reading r = {.fetch = &draft,
                        .writer = &writer,
                        .page = READING_PAGE_MAX,
                        .is_large = true,
                        .is_draft = true};

    writer.out = file;
    writer.commands = (struct part_commands){0};
    draft.writer = &writer;
    reading_write_pages(&r);
    memcpy(f->denied, draft.denied, sizeof f->denied);
    memcpy(f->expiry, draft.expiry, sizeof f->expiry);
    bool is_exact = draft.code == EXIT_CODE_OK && !r.is_inexact &&
                    value_write_end(&writer) == 0 && fflush(file) == 0 &&
                    !ferror(file) && fseek(file, 0, SEEK_SET) == 0;
    if (is_exact) {
        copy_draft(f, file);
        f->writer->n_written = writer.n_written;
    } else if (draft.code != EXIT_CODE_REFUSED) {
        f->code = draft.code;
        f->info = draft.info;
    }
    value_write_close(&writer);
    free(r.pairs);
    return is_exact;
}

/* Write the key from its pages if they show one moment; else write nothing and
 * return false. */
static bool write_exact_pages(struct fetch *f)
{
    const char *folder;
    int fd = command_spool_temporary_file(&folder);
    FILE *file = fd >= 0 ? fdopen(fd, "w+") : NULL;
    /* A limit on the size of files only makes the draft fail. */
    sighandler_t before = signal(SIGXFSZ, SIG_IGN);
    bool is_written = file != NULL && write_through(f, file);

    if (file != NULL) {
        (void)fclose(file);
    } else if (fd >= 0) {
        (void)close(fd);
    }
    (void)signal(SIGXFSZ, before);
    return is_written;
}

/* Write the key from a reply to DUMP. NULL: DUMP has failed, see f->info. */
static void write_dump_or_pages(struct reading *r, const redisReply *dump)
{
    if (dump == NULL || dump->type == REDIS_REPLY_ERROR) {
        const char *why = dump != NULL ? dump->str : r->fetch->info.message;
        r->fetch->may_dump &= strstr(why, "NOPERM") == NULL;
        r->is_large |= strstr(why, "NOPERM") == NULL;
        fetch_note_denial(r->fetch, "DUMP", why);
        reading_write_pages(r);
    } else if (dump->type == REDIS_REPLY_STRING) {
        r->fetch->may_dump = true;
        write_dump(r->fetch,
                   (struct bytes){(const uint8_t *)dump->str, dump->len});
    }
}

/* Give one DUMP the full time limit: client_call would repeat a slow one, and
 * each try delays the node. Returns the reply, which the caller frees, or NULL
 * if a retry may help. */
static redisReply *await_dump(struct fetch *f)
{
    const char *args[] = {"DUMP", (const char *)f->writer->key.data};
    size_t sizes[] = {strlen(args[0]), f->writer->key.size};
    int64_t deadline_ms = clock_now_ms() + f->timeout_ms;
    redisReply *reply = NULL;
    bool sent;

    f->code = client_connect(f->client, deadline_ms, &f->info);
    if (f->code != EXIT_CODE_OK) {
        return NULL;
    }
    if (conn_call(&f->client->conn, &(struct request){2, args, sizes},
                  deadline_ms, &reply, &sent, &f->info) != 0) {
        client_disconnect(f->client);
        return NULL;
    }
    enum reply_class class = client_classify(reply);
    if (class != REPLY_FINE && class != REPLY_REFUSED) {
        freeReplyObject(reply);
        return NULL;
    }
    return reply;
}

static void read_from_node(struct reading *r)
{
    struct fetch *f = r->fetch;
    redisReply *reply = reading_try(r, "MEMORY USAGE k");

    r->is_large = fetch_is_huge(reply);
    freeReplyObject(reply);
    if ((r->is_large && write_exact_pages(f)) || f->code != EXIT_CODE_OK) {
        return;
    }
    reply = r->is_large && !fetch_is_denied(f, "DUMP") ? await_dump(f) : NULL;
    if (reply == NULL) {
        reply = reading_try(r, "DUMP k");
    }
    /* A node can be too slow for the DUMP of a huge key, but serve pages. */
    if (r->is_large && f->code == EXIT_CODE_UNREACHABLE) {
        f->code = EXIT_CODE_OK;
    }
    write_dump_or_pages(r, reply);
    freeReplyObject(reply);
}

int fetch_value(struct fetch *f, struct bytes key, uint64_t expire_at_ms,
                const redisReply *dump)
{
    struct reading r = {
        .fetch = f, .writer = f->writer, .page = READING_PAGE_MAX};

    value_write_begin(f->writer, key, expire_at_ms);
    if (dump == NULL && f->code == EXIT_CODE_OK) {
        f->code =
            client_connect(f->client, clock_now_ms() + f->timeout_ms, &f->info);
    }
    if (dump != NULL) {
        write_dump_or_pages(&r, dump);
    } else if (f->client->info.node_id != 0) {
        read_from_node(&r);
    } else {
        reading_write_pages(&r);
    }
    /* Finish the value only on success, so that the output of a failed read
     * does not look complete. */
    if (f->code == EXIT_CODE_OK && value_write_end(f->writer) != 0) {
        fetch_fail(f, ERR_NOMEM, "out of memory");
    }
    f->n_changed += r.is_inexact && f->code == EXIT_CODE_OK;
    free(r.pairs);
    return f->code;
}
