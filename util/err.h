/* Error codes, and the message that an operator reads.
 *
 * A function that can fail returns 0 or a negative code of this list. If an
 * operator will read about the failure, it also fills a struct err_info with a
 * message that names the file or peer and a remedy. */
#ifndef UTIL_ERR_H
#define UTIL_ERR_H

#include <stdbool.h>
#include <stddef.h>

/* X(name, number, text) */
#define ERR_LIST(X)                                                            \
    X(NOMEM, 1, "out of memory")                                               \
    X(IO, 2, "input/output error")                                             \
    X(NOSPACE, 3, "no space left on the device")                               \
    X(CORRUPT, 4, "damaged data")                                              \
    X(VERSION, 5, "format version is newer than this program")                 \
    X(CLUSTER, 6, "belongs to another cluster or node")                        \
    X(EXISTS, 7, "already exists")                                             \
    X(NOTFOUND, 8, "not found")                                                \
    X(INVALID, 9, "invalid argument")                                          \
    X(BUSY, 10, "busy")                                                        \
    X(RANGE, 11, "out of range")                                               \
    X(LOCKED, 12, "in use by another process")                                 \
    X(TOOBIG, 13, "larger than the limit")                                     \
    X(AGAIN, 14, "not available yet")                                          \
    X(STOPPED, 15, "stopped")                                                  \
    X(NOTLEADER, 16, "this node is not the leader")                            \
    X(PROTOCOL, 17, "malformed message")                                       \
    X(ACCESS, 18, "permission denied")                                         \
    X(GAP, 19, "does not continue what is there")                              \
    X(READONLY, 20, "read-only file system")                                   \
    X(MEMORY, 21, "more data than --memory-max allows")                        \
    X(FILES, 22, "too many open files")

enum {
#define ERR_ENUM(name, number, text) ERR_##name = -(number),
    ERR_LIST(ERR_ENUM)
#undef ERR_ENUM
};

enum { ERR_MESSAGE_MAX = 512 };

struct err_info {
    int code;                      /* 0 or one of the list */
    char message[ERR_MESSAGE_MAX]; /* one line, no newline */
};

/* The text and the name ("ERR_IO") of a code; never NULL. */
const char *err_text(int code);
const char *err_name(int code);

/* Append to the message, for example what a user of this library can do. */
void err_add(struct err_info *info, const char *text);
/* Fill info (may be NULL) and return code. */
int err_set(struct err_info *info, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The code for an errno value. */
int err_from_errno(int errno_value);

/* Find what may be the password of a URL in a text: the bytes from the first
 * "://" to the last '@', or to the end if "password=" follows. Returns their
 * number, and sets *offset; 0: there are none, and *offset is size. */
size_t err_find_password(const void *text, size_t size, size_t *offset);

/* Write size bytes of raw input to out as printable text; returns out. Bytes
 * that are not printable ASCII become \xNN, and the password of a URL becomes
 * "***". A text that is cut ends in "...". */
char *err_escape(char *out, size_t out_size, const void *raw, size_t size);

/* Whether this result of reading a file, which the process has written or read
 * before, shows that a start could not use that file. */
static inline bool err_is_damage(int code)
{
    return code == ERR_CORRUPT || code == ERR_VERSION || code == ERR_NOTFOUND ||
           code == ERR_IO || code == ERR_ACCESS;
}

#endif
