#include "node/net/server_log.h"

#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "node/wire/wording.h"

static uint64_t own_id; /* 0: not in the lines */
static enum event_level level_max = EVENT_INFO;
static int log_fd = STDERR_FILENO;
static bool is_journal;
static uint64_t n_dropped;  /* lines, since the start; atomic */
static uint64_t n_reported; /* of them; atomic */

static const char *const level_names[] = {"audit", "error", "warn", "info",
                                          "debug"};

/* The same in the numbers of syslog, for the journal; see sd-daemon(3). */
static const char level_numbers[] = "53467";

void server_log_open(void)
{
    const char *journal = getenv("JOURNAL_STREAM");
    char own[48];
    struct stat st;
    int fd;

    do {
        fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    } while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0) {
        close(fd);
    }
    log_fd = STDERR_FILENO;
    is_journal = false;
    if (fstat(STDERR_FILENO, &st) != 0 || S_ISREG(st.st_mode)) {
        return;
    }
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)st.st_dev,
             (unsigned long long)st.st_ino);
    is_journal = journal != NULL && strcmp(journal, own) == 0;
    /* O_NONBLOCK on stderr itself would apply to all processes that share it.
     * A socket cannot be opened again: for it, poll in put suffices. */
    fd = open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd >= 0) {
        log_fd = fd;
    }
}

void server_log_init(uint64_t node_id, enum event_level max)
{
    own_id = node_id;
    level_max = max;
}

enum event_level server_log_level_max(void)
{
    return level_max;
}

static bool is_on(enum event_level level)
{
    return level <= level_max;
}

enum event_level event_level_named(const char *name)
{
    for (unsigned i = 0; i < sizeof level_names / sizeof *level_names; i++) {
        if (strcmp(name, level_names[i]) == 0) {
            return (enum event_level)i;
        }
    }
    return EVENT_INFO;
}

char *server_log_quote(char *out, size_t out_size, const char *text)
{
    if (out_size < 3) {
        out[0] = '\0';
        return out;
    }
    out[0] = '"';
    err_escape(out + 1, out_size - 2, text, strlen(text));
    for (char *p = out + 1; *p != '\0'; p++) {
        if (*p == '"') {
            *p = '\''; /* so that only the last one ends the text */
        }
    }
    strcat(out, "\"");
    return out;
}

size_t server_log_format(char out[SERVER_LOG_LINE_MAX], uint64_t clock_ms,
                         enum event_level level, uint64_t node_id,
                         const char *line)
{
    time_t seconds = (time_t)(clock_ms / 1000);
    char day[32];
    char node[40] = "";
    struct tm tm;
    int size;

    memset(&tm, 0, sizeof tm);
    gmtime_r(&seconds, &tm);
    if (strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &tm) == 0) {
        day[0] = '\0';
    }
    if (node_id != 0) {
        snprintf(node, sizeof node, " node=%llu", (unsigned long long)node_id);
    }
    size =
        snprintf(out, SERVER_LOG_LINE_MAX, "%s.%03uZ %s%s %s", day,
                 (unsigned)(clock_ms % 1000), level_names[level], node, line);
    if (size < 0) {
        return 0;
    }
    if (size > SERVER_LOG_LINE_MAX - 2) {
        size = SERVER_LOG_LINE_MAX - 2;
        memcpy(out + size - 3, "...", 3);
    }
    for (int i = 0; i < size; i++) {
        if ((unsigned char)out[i] < 0x20) {
            out[i] = '?'; /* one event is one line */
        }
    }
    out[size] = '\n';
    return (size_t)size + 1;
}

/* false: the log does not take all of it now. */
static bool put(const char *text, size_t size)
{
    struct pollfd ready = {log_fd, POLLOUT, 0};

    while (size > 0) {
        ssize_t n = poll(&ready, 1, 0) == 1 ? write(log_fd, text, size) : -1;
        if (n <= 0) {
            return false;
        }
        text += n;
        size -= (size_t)n;
    }
    return true;
}

static bool put_event(enum event_level level, const char *line)
{
    char out[3 + SERVER_LOG_LINE_MAX], adapted[SERVER_LOG_LINE_MAX];
    size_t size = is_journal ? 3 : 0;
    struct timespec now;

    if (level != EVENT_AUDIT) { /* an audit quotes its clients exactly */
        line = wording_adapt(line, adapted, sizeof adapted);
    }
    clock_gettime(CLOCK_REALTIME, &now);
    snprintf(out, sizeof out, "<%c>", level_numbers[level]);
    size += server_log_format(out + size,
                              (uint64_t)now.tv_sec * 1000 +
                                  (uint64_t)now.tv_nsec / 1000000,
                              level, own_id, line);
    return put(out, size);
}

/* false: lines have been dropped, and the log still takes none. */
static bool report_dropped(void)
{
    uint64_t n = server_log_dropped();
    uint64_t reported = __atomic_load_n(&n_reported, __ATOMIC_RELAXED);
    char line[64];

    if (n == reported) {
        return true;
    }
    snprintf(line, sizeof line, "server_log_dropped lines=%llu",
             (unsigned long long)(n - reported));
    if (!put_event(EVENT_WARN, line)) {
        return false;
    }
    __atomic_store_n(&n_reported, n, __ATOMIC_RELAXED);
    return true;
}

void server_log_line(enum event_level level, const char *line)
{
    if (is_on(level) && (!report_dropped() || !put_event(level, line))) {
        __atomic_add_fetch(&n_dropped, 1, __ATOMIC_RELAXED);
    }
}

uint64_t server_log_dropped(void)
{
    return __atomic_load_n(&n_dropped, __ATOMIC_RELAXED);
}

void server_log_text(const char *text)
{
    char adapted[SERVER_LOG_LINE_MAX];

    text = wording_adapt(text, adapted, sizeof adapted);
    (void)put(text, strlen(text));
}

void server_log_event(enum event_level level, const char *format, ...)
{
    char line[SERVER_LOG_LINE_MAX];
    va_list args;
    int size;

    if (!is_on(level)) {
        return;
    }
    va_start(args, format);
    size = vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (size > 0) {
        server_log_line(level, line);
    }
}

static bool names_protection(const char *entry)
{
    static const char *const words[] = {"PASS", "SECRET", "TLS", "CERT"};
    const char *value = strchrnul(entry, '=');

    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        const char *found = strcasestr(entry, words[i]);

        if (found != NULL && found < value) {
            return true;
        }
    }
    return false;
}

int server_log_unknown_variables(int (*check)(const char *entry,
                                              struct err_info *info),
                                 struct err_info *info)
{
    char quoted[256];

    for (char **entry = environ; *entry != NULL; entry++) {
        if (check(*entry, info) == 0) {
            continue;
        }
        if (names_protection(*entry)) {
            return ERR_INVALID;
        }
        server_log_event(
            EVENT_WARN, "unknown_variable error=%s",
            server_log_quote(quoted, sizeof quoted, info->message));
    }
    return 0;
}
