/* The verb import. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/data/import.h"
#include "cli/data/redis_file.h"

/* Open the input; -1 after reporting a failure. size is 0 if it is unknown. */
static int open_input(const char *path, uint64_t *size)
{
    struct err_info info = {0};
    struct stat st;
    bool is_stdin = strcmp(path, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0) {
        verb_fail(0, "cannot open %s: %s", path, strerror(errno));
        return -1;
    }
    if (is_stdin && isatty(fd)) {
        fputs("import: reading from the terminal; press Ctrl-D to end\n",
              stderr);
    }
    *size = S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
    if (redis_file_copy_pipe(fd, &info) != 0) {
        verb_fail(0, "%s", info.message);
        return -1;
    }
    return fd;
}

/* The first line (RESP: command) that is not acknowledged. */
static uint64_t resume_line(const struct import *im)
{
    uint64_t line = window_first_line(&im->window);
    if (line != 0) {
        return line;
    }
    /* The last line that was read may be invalid, or not in the window yet. */
    bool unused = im->has_record || im->input_code != EXIT_CODE_OK;
    return im->reader.line + (unused && im->reader.line > 0 ? 0 : 1);
}

static int report(const struct invocation *in, const struct import *im)
{
    char db[32] = "";
    int code = im->transfer.code;
    uint64_t line = code == EXIT_CODE_OK ? 0 : resume_line(im);
    transfer_print(&im->transfer, stdout, verb_wants_json(in), line);
    if (code == EXIT_CODE_OK) {
        return verb_finish(code);
    }
    if (im->transfer.client.db > 0) {
        (void)snprintf(db, sizeof(db), "--db %" PRIu64 " ",
                       im->transfer.client.db);
    }
    return verb_fail(
        code, "import stopped: %s; to resume, use %s--from-line %" PRIu64,
        im->transfer.info.message, db, line);
}

/* Report what a file of Redis contains besides what was imported. */
static void report_skipped(const struct skipped *s)
{
    for (size_t i = 0; i < s->n_rows; i++) {
        fprintf(stderr, "%s%s: %" PRIu64, i == 0 ? "import skipped " : ", ",
                s->rows[i].name, s->rows[i].n);
    }
    if (s->n_rows > 0) {
        putc('\n', stderr);
    }
}

static int import_from(struct import *im, int fd, enum record_format format)
{
    if (record_reader_init(&im->reader, fd, format, IMPORT_LINE_BYTES_MAX) !=
            0 ||
        window_init(&im->window, IMPORT_WINDOW_RECORDS, IMPORT_WINDOW_BYTES) !=
            0) {
        return verb_fail(EXIT_CODE_REFUSED, "out of memory");
    }
    import_run(im);
    return EXIT_CODE_OK;
}

/* Import one database of a file of Redis. */
static int import_database(struct import *im, struct redis_file *file,
                           const char *path, int fd, uint64_t db)
{
    int commands = redis_file_open(file, path, fd, db);
    if (commands < 0) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", file->error.message);
    }
    im->progress = &file->progress;
    im->transfer.progress.total = file->size;
    im->transfer.client.db = db;
    int code = import_from(im, commands, RECORD_RESP);
    close(commands);
    redis_file_close(file);
    if (im->transfer.code == EXIT_CODE_OK && file->error.code != 0) {
        im->transfer.code = EXIT_CODE_USAGE;
        im->transfer.info = file->error;
    }
    return code;
}

/* Import a file of Redis: the database of --db, or all, one after the other,
 * because a connection works on one database. */
static int import_redis(const struct invocation *in, struct import *im,
                        const char *path, int fd)
{
    static struct redis_file file;
    uint64_t db = in->options.db;
    int code = import_database(im, &file, path, fd, db);
    report_skipped(&file.skipped);
    while (code == EXIT_CODE_OK && im->transfer.code == EXIT_CODE_OK &&
           in->options.db == 0 && file.databases >> (db + 1) != 0) {
        do {
            db++;
        } while ((file.databases >> db & 1) == 0);
        window_close(&im->window);
        record_reader_close(&im->reader);
        client_disconnect(&im->transfer.client);
        im->from_line = 0;
        (void)lseek(fd, 0, SEEK_SET);
        code = import_database(im, &file, path, fd, db);
    }
    redis_file_free(&file);
    return code;
}

int verb_import(const struct invocation *in)
{
    const char *path = in->n_args > 0 ? in->args[0] : "-";
    enum record_format format =
        record_format_choose((enum record_format)in->options.format, path);
    static struct import im; /* large */
    uint64_t size;
    int code;
    int fd = open_input(path, &size);
    if (fd < 0) {
        return EXIT_CODE_USAGE;
    }
    memset(&im, 0, sizeof(im));
    transfer_init(&im.transfer, "import", in, size);
    im.from_line = in->options.from_line;
    code = format == RECORD_AUTO && redis_file_is(path, fd)
               ? import_redis(in, &im, path, fd)
               : import_from(&im, fd, format);
    progress_finish(&im.transfer.progress);
    if (code == EXIT_CODE_OK) {
        code = report(in, &im);
    }
    window_close(&im.window);
    record_reader_close(&im.reader);
    client_close(&im.transfer.client);
    if (fd != STDIN_FILENO) {
        close(fd);
    }
    return code;
}
