/* The replication connection (PSYNC) to the source; see link.h. */
#include "cli/move/link.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "cli/data/command_spool.h"
#include "cli/output/clock.h"

/* Advice for a source that forbids PSYNC. It does not suggest redis-cli --rdb,
 * which needs the same rights. */
#define WITHOUT_PSYNC                                                          \
    "; if it cannot allow PSYNC and REPLCONF, stop its writes and run "        \
    "`concordctl export --endpoints URL FILE && concordctl import FILE`"

enum {
    POLL_MS = 50,
    RETRY_MS = 200,
    ACK_MS = 100,
    WATCH_MS = 250,
    WATCH_RETRY_MS = 2000,
    /* The longest silence of the source before the link connects again. A
     * master sends PING every 10 s, and a line break each second while it saves
     * its RDB file. */
    STREAM_SILENCE_MS = 15000,
    FILE_SILENCE_MS = 60000,
    LINE_MAX_BYTES = 256,
    MARK_BYTES = 40,
    READ_BYTES = 256 * 1024,
    RELEASE_BYTES = 16 * 1024 * 1024
};

struct link {
    const struct origin *origin;
    bool may_copy;
    int64_t timeout_ms;
    int rdb_fd, stream_fd;
    const char *folder;
    pthread_t thread;
    /* Used only by the caller's thread. */
    /* Bytes of the stream's file whose disk space was freed. */
    uint64_t released;
    bool has_released_rdb;
    /* Used only by the link's thread. */
    struct conn conn, watch;
    struct link_status own;
    int64_t heard_ms, down_ms, watch_ms;
    uint8_t data[READ_BYTES];
    /* Shared by both threads, under the lock. */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct link_status status;
    bool is_stopping;
};

/* ---- the thread ---- */

static void publish(struct link *l)
{
    pthread_mutex_lock(&l->lock);
    l->status = l->own;
    pthread_cond_signal(&l->changed);
    pthread_mutex_unlock(&l->lock);
}

static bool is_stopping(struct link *l)
{
    pthread_mutex_lock(&l->lock);
    bool stops = l->is_stopping;
    pthread_mutex_unlock(&l->lock);
    return stops;
}

/* Update the facts every WATCH_MS, and fail if the master is stopping. Its last
 * writes get one more interval to arrive. */
static int watch_master(struct link *l)
{
    struct link_status *s = &l->own;
    bool is_due = clock_now_ms() >= l->watch_ms;
    struct err_info ignored; /* the stream detects an outage itself */

    if (s->facts.is_stopping &&
        (is_due || !s->is_streaming || s->end.offset >= s->facts.offset)) {
        return conn_fail(&l->conn, ERR_AGAIN, "cannot follow",
                         "it is shutting down", &s->info);
    }
    if (is_due) {
        int rc = conn_is_open(&l->watch)
                     ? origin_ask(&l->watch, &s->facts, &ignored)
                     : origin_open(l->origin, &s->peer, &l->watch, &s->facts,
                                   &ignored);
        if (rc != 0) {
            conn_close(&l->watch);
        }
        l->watch_ms = clock_now_ms() + (rc == 0 ? WATCH_MS : WATCH_RETRY_MS);
        publish(l);
    }
    return 0;
}

/* Read up to `size` bytes, or wait up to POLL_MS if there are none. *n may be
 * 0. */
static int receive(struct link *l, void *out, size_t size, size_t *n)
{
    struct pollfd ready = {l->conn.redis->fd, POLLIN, 0};
    int rc = watch_master(l);

    *n = 0;
    rc = rc == 0 ? conn_read(&l->conn, out, size, n, &l->own.info) : rc;
    if (is_stopping(l)) {
        return ERR_STOPPED;
    }
    if (*n > 0) {
        l->heard_ms = clock_now_ms();
    } else if (rc == 0 && clock_now_ms() - l->heard_ms >
                              (l->own.is_streaming ? STREAM_SILENCE_MS
                                                   : FILE_SILENCE_MS)) {
        rc = conn_fail(&l->conn, ERR_AGAIN, "no data from", "timed out",
                       &l->own.info);
    } else if (rc == 0) {
        (void)poll(&ready, 1, POLL_MS);
    }
    return rc;
}

/* Receive the next line that is not empty. A line that does not fit
 * LINE_MAX_BYTES is cut. */
static int receive_line(struct link *l, char line[LINE_MAX_BYTES])
{
    size_t size = 0, n;
    char c = '\0';

    while ((size == 0 || c != '\n') && size + 1 < LINE_MAX_BYTES) {
        int rc = receive(l, &c, 1, &n);
        if (rc != 0) {
            return rc;
        }
        if (n > 0 && c != '\r' && c != '\n') {
            line[size++] = c;
        }
    }
    line[size] = '\0';
    return 0;
}

/* Send a command of three words without reading a reply; for PSYNC and REPLCONF
 * ACK. */
static int send_words(struct link *l, const char *first, const char *second,
                      uint64_t number)
{
    char text[24], *data = NULL;
    const char *args[] = {first, second, text};
    size_t size = 0, written = 0;

    (void)snprintf(text, sizeof(text), "%" PRIu64, number);
    int rc = conn_encode(&(struct request){3, args, NULL}, &data, &size);
    if (rc == 0) {
        rc = conn_write(&l->conn, &(struct iovec){data, size}, 1, &written,
                        &l->own.info);
    }
    redisFreeCommand(data);
    return rc != ERR_IO && (rc != 0 || written < size)
               ? conn_fail(&l->conn, ERR_IO, "cannot send to",
                           "it has stopped reading from the connection",
                           &l->own.info)
               : rc;
}

static int keep(struct link *l, int fd, uint64_t offset, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t n =
            pwrite(fd, l->data + done, size - done, (off_t)(offset + done));
        if (n <= 0) {
            return err_set(&l->own.info, ERR_NOSPACE,
                           "cannot keep the data of the source in %.200s: %s; "
                           "set TMPDIR to another directory",
                           l->folder, strerror(errno));
        }
        done += (size_t)n;
    }
    return 0;
}

static int fail_line(struct link *l, const char *line)
{
    char shown[LINE_MAX_BYTES];

    err_escape(shown, sizeof(shown), line, strlen(line));
    if (line[0] != '-' || origin_is_busy(line + 1)) {
        return conn_fail(&l->conn, ERR_AGAIN, "unexpected reply from", shown,
                         &l->own.info);
    }
    conn_fail(&l->conn, ERR_INVALID, "PSYNC is refused by", shown + 1,
              &l->own.info);
    err_add(&l->own.info, WITHOUT_PSYNC);
    return ERR_INVALID;
}

/* Receive the RDB file. It comes as "$<size>" and the file, or as
 * "$EOF:<mark>", the file and the mark again. In the second form, the master
 * sends nothing after the mark until it gets the first ACK. */
static int receive_file(struct link *l)
{
    struct link_status *s = &l->own;
    char line[LINE_MAX_BYTES], last[MARK_BYTES];
    int rc = receive_line(l, line);

    if (rc != 0) {
        return rc;
    }
    bool has_mark =
        strncmp(line, "$EOF:", 5) == 0 && strlen(line) == 5 + MARK_BYTES;
    s->rdb_bytes_max = line[0] == '$' ? strtoull(line + 1, NULL, 10) : 0;
    if (!has_mark && s->rdb_bytes_max == 0) {
        return fail_line(l, line);
    }
    for (bool is_complete = false; rc == 0 && !is_complete;) {
        uint64_t left = has_mark ? READ_BYTES : s->rdb_bytes_max - s->rdb_bytes;
        size_t n;

        rc = receive(l, l->data, left < READ_BYTES ? left : READ_BYTES, &n);
        rc = rc == 0 ? keep(l, l->rdb_fd, s->rdb_bytes, n) : rc;
        s->rdb_bytes += n;
        is_complete = !has_mark ? s->rdb_bytes == s->rdb_bytes_max
                                : s->rdb_bytes >= MARK_BYTES &&
                                      pread(l->rdb_fd, last, MARK_BYTES,
                                            (off_t)s->rdb_bytes - MARK_BYTES) ==
                                          MARK_BYTES &&
                                      memcmp(last, line + 5, MARK_BYTES) == 0;
        publish(l);
    }
    return rc;
}

static int fail_gap(struct link *l)
{
    return conn_fail(&l->conn, ERR_GAP, "cannot continue with",
                     "its backlog (repl-backlog-size) lacks the next write, or "
                     "it has another history",
                     &l->own.info);
}

/* "+FULLRESYNC <id> <offset>" */
static int begin_copy(struct link *l, const char *line)
{
    struct link_status *s = &l->own;
    struct position begin = {"", 0, 0};
    const char *id = line + strlen("+FULLRESYNC ");

    if (!l->may_copy || s->is_streaming) {
        return fail_gap(l);
    }
    if (strcspn(id, " ") != ORIGIN_ID_SIZE - 1) {
        return fail_line(l, line);
    }
    memcpy(begin.id, id, ORIGIN_ID_SIZE - 1);
    begin.offset = strtoull(id + ORIGIN_ID_SIZE - 1, NULL, 10);
    s->has_rdb = true;
    s->is_down = false;
    s->rdb_bytes = s->rdb_bytes_max = 0;
    publish(l);
    int rc = receive_file(l);
    if (rc == 0) {
        s->end = begin;
    }
    return rc;
}

static int handshake(struct link *l)
{
    static const char *words[] = {"REPLCONF", "capa", "eof", "capa", "psync2"};
    static const char *version[] = {"REPLCONF", "version", "255.0.0"};
    struct link_status *s = &l->own;
    char line[LINE_MAX_BYTES];
    struct origin_facts facts;
    int rc =
        origin_open_master(l->origin, s->end.id, &l->conn, &facts, &s->info);

    if (rc != 0) {
        return rc;
    }
    s->peer = l->conn.peer;
    s->facts = facts;
    s->rdb_facts = s->is_streaming ? s->rdb_facts : facts;
    l->watch_ms = clock_now_ms() + WATCH_MS;
    /* Fail before PSYNC if the source cannot continue. It would otherwise save
     * an RDB file that this link does not use. */
    if ((s->is_streaming || !l->may_copy) &&
        !origin_continues(&facts, &s->end)) {
        return fail_gap(l);
    }
    rc = origin_call(&l->conn, &(struct request){5, words, NULL}, NULL,
                     &s->info);
    if (rc != 0) {
        err_add(&s->info, origin_is_permanent(rc) ? WITHOUT_PSYNC : "");
        return rc;
    }
    /* Valkey aborts the copy at a type that is newer than this version, without
     * naming its key to the replica. Redis refuses this option. */
    rc = origin_probe(&l->conn, &(struct request){3, version, NULL}, &s->info);
    if (rc != 0) {
        return rc;
    }
    l->heard_ms = clock_now_ms();
    rc = send_words(l, "PSYNC", s->end.id[0] != '\0' ? s->end.id : "?",
                    s->end.offset + 1);
    rc = rc == 0 ? receive_line(l, line) : rc;
    if (rc != 0) {
        return rc;
    }
    if (strncmp(line, "+FULLRESYNC ", strlen("+FULLRESYNC ")) == 0) {
        return begin_copy(l, line);
    }
    /* Take the replication id from "+CONTINUE <id>", because after a failover
     * the same replication stream has a new id. */
    if (strncmp(line, "+CONTINUE ", strlen("+CONTINUE ")) != 0 ||
        strlen(line) != strlen("+CONTINUE ") + ORIGIN_ID_SIZE - 1) {
        return fail_line(l, line);
    }
    memcpy(s->end.id, line + strlen("+CONTINUE "), ORIGIN_ID_SIZE);
    s->has_rdb &= s->is_streaming;
    return 0;
}

/* Receive the stream of writes until the connection fails. */
static int receive_stream(struct link *l)
{
    struct link_status *s = &l->own;
    int64_t ack_ms = 0;
    int rc = 0;

    s->first = s->is_streaming ? s->first : s->end.offset;
    s->is_streaming = true;
    s->is_down = false;
    l->down_ms = 0;
    publish(l);
    while (rc == 0) {
        size_t n = 0;

        if (clock_now_ms() >= ack_ms) {
            /* Always acknowledge offset 0. With the real offset, WAIT would
             * count this link as a replica, and FAILOVER would choose it as the
             * next master. */
            rc = send_words(l, "REPLCONF", "ACK", 0);
            ack_ms = clock_now_ms() + ACK_MS;
        }
        rc = rc == 0 ? receive(l, l->data, READ_BYTES, &n) : rc;
        rc = rc == 0 ? keep(l, l->stream_fd, s->end.offset - s->first, n) : rc;
        if (rc == 0 && n > 0) {
            s->end.offset += n;
            publish(l);
        }
    }
    return rc;
}

static void *run(void *ctx)
{
    struct link *l = ctx;
    struct link_status *s = &l->own;

    while (!s->has_ended && !is_stopping(l)) {
        int rc = handshake(l);

        rc = rc == 0 ? receive_stream(l) : rc;
        conn_close(&l->conn);
        conn_close(&l->watch);
        l->down_ms = l->down_ms != 0 ? l->down_ms : clock_now_ms();
        s->info.code = rc;
        s->is_down = true;
        s->has_ended = origin_is_permanent(rc) || rc == ERR_GAP ||
                       rc == ERR_NOSPACE || rc == ERR_STOPPED ||
                       clock_now_ms() - l->down_ms >= l->timeout_ms;
        publish(l);
        if (!s->has_ended) {
            clock_back_off(l->down_ms, RETRY_MS, l->down_ms + l->timeout_ms);
        }
    }
    return NULL;
}

/* ---- the caller ---- */

static void link_free(struct link *l)
{
    if (l->rdb_fd >= 0) {
        close(l->rdb_fd);
    }
    if (l->stream_fd >= 0) {
        close(l->stream_fd);
    }
    pthread_cond_destroy(&l->changed);
    pthread_mutex_destroy(&l->lock);
    free(l);
}

int link_start(const struct origin *o, const struct position *from,
               bool may_copy, int64_t timeout_ms, struct link **out,
               struct err_info *info)
{
    struct link *l = calloc(1, sizeof(*l));
    pthread_condattr_t monotonic;
    sigset_t all, before;

    if (l == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    l->origin = o;
    l->may_copy = may_copy;
    l->timeout_ms = timeout_ms;
    l->own.end = *from;
    pthread_mutex_init(&l->lock, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&l->changed, &monotonic);
    pthread_condattr_destroy(&monotonic);
    l->rdb_fd = command_spool_temporary_file(&l->folder);
    l->stream_fd =
        l->rdb_fd >= 0 ? command_spool_temporary_file(&l->folder) : -1;
    if (l->stream_fd < 0) {
        err_set(info, ERR_IO,
                "cannot create a file in %.200s: %s; set TMPDIR to another "
                "directory",
                l->folder, strerror(errno));
        link_free(l);
        return ERR_IO;
    }
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int rc = pthread_create(&l->thread, NULL, run, l);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc != 0) {
        link_free(l);
        return err_set(info, ERR_NOMEM, "cannot start a thread: %s",
                       strerror(rc));
    }
    *out = l;
    return 0;
}

void link_stop(struct link *l)
{
    if (l != NULL) {
        pthread_mutex_lock(&l->lock);
        l->is_stopping = true;
        pthread_mutex_unlock(&l->lock);
        pthread_join(l->thread, NULL);
        link_free(l);
    }
}

void link_wait(struct link *l, uint64_t offset, struct link_status *out)
{
    const long second_ns = 1000000000;
    struct timespec until;

    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += POLL_MS * (second_ns / 1000);
    until.tv_sec += until.tv_nsec / second_ns;
    until.tv_nsec %= second_ns;
    pthread_mutex_lock(&l->lock);
    if (!l->status.has_ended &&
        (!l->status.is_streaming || l->status.end.offset <= offset)) {
        (void)pthread_cond_timedwait(&l->changed, &l->lock, &until);
    }
    *out = l->status;
    pthread_mutex_unlock(&l->lock);
}

int link_rdb(const struct link *l)
{
    return l->rdb_fd;
}

/* The offset in the replication stream that the first byte of the temporary
 * file has. */
static uint64_t first_offset(struct link *l)
{
    pthread_mutex_lock(&l->lock);
    uint64_t first = l->status.first;
    pthread_mutex_unlock(&l->lock);
    return first;
}

int link_read(struct link *l, uint64_t offset, void *out, size_t size,
              struct err_info *info)
{
    ssize_t n =
        pread(l->stream_fd, out, size, (off_t)(offset - first_offset(l)));

    return n == (ssize_t)size
               ? 0
               : err_set(info, ERR_IO, "cannot read a file in %.200s: %s",
                         l->folder, strerror(n < 0 ? errno : EIO));
}

void link_release(struct link *l, uint64_t offset)
{
    uint64_t done = offset - first_offset(l);

    if (!l->has_released_rdb) {
        l->has_released_rdb = ftruncate(l->rdb_fd, 0) == 0;
    }
    /* Punch a hole into the file to free its space. If the file system cannot
     * do that, the space stays in use until the link ends. */
    if (done - l->released >= RELEASE_BYTES) {
        (void)fallocate(l->stream_fd,
                        FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                        (off_t)done);
        l->released = done;
    }
}
