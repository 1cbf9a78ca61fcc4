/* The Redis serialization protocol: parses requests, and writes replies in
 * RESP2 and RESP3.
 *
 * The parser is incremental and reads each byte once, however the bytes arrive.
 * Every length is checked against a limit before memory is allocated for it.
 * A request above a limit is an error, or is refused and discarded.
 * Source: Redis protocol specification (RESP2, inline commands). */
#ifndef NODE_RESP_RESP_H
#define NODE_RESP_RESP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/resp/buffer.h"
#include "util/byte.h"

struct resp_limits {
    uint32_t n_args_max;  /* arguments of a command */
    uint32_t inline_max;  /* bytes of an inline command */
    uint64_t bulk_max;    /* bytes of one argument */
    uint64_t request_max; /* bytes of a whole request */
    bool discards; /* above the limits, return RESP_REFUSED for RESP_ERROR */
};

/* Of a client's connection: before its login, and after it. */
extern const struct resp_limits resp_login_limits, resp_client_limits;

enum resp_status {
    RESP_MORE = 0,    /* incomplete: more bytes are needed */
    RESP_REQUEST = 1, /* argv is complete */
    RESP_REFUSED = 2, /* too large: `error` is the text of the reply */
    RESP_ERROR = -1   /* malformed: `error` is the text of the reply */
};

struct resp_parser {
    struct resp_limits limits;
    /* Position in the request, as offsets from its first byte */
    size_t scanned;
    size_t line;        /* start of the current line */
    uint32_t n_args;    /* as announced */
    uint32_t n_done;    /* parsed */
    uint64_t bulk_size; /* of the current argument */
    int state;
    bool is_discarding; /* the rest of a refused request */
    /* Valid until the next parse. While a request is incomplete, its bytes may
     * move, so `data` holds an offset. */
    struct bytes *argv;
    size_t n_argv_cap;
    char *inline_copy; /* the arguments of an inline command, unquoted */
    size_t inline_cap;
    char error[128]; /* "ERR Protocol error: ..." */
};

void resp_parser_init(struct resp_parser *p, const struct resp_limits *limits);
void resp_parser_close(struct resp_parser *p);
/* Parse one request. data starts with the first byte of the unfinished request,
 * and may have moved in memory since the last call.
 *
 * RESP_REQUEST: *argc and *argv are the arguments, none for an empty line. They
 * borrow from data, or from the parser for inline commands. The caller consumes
 * *used bytes when it no longer needs them.
 *
 * RESP_REFUSED: nothing is consumed. The next calls return the bytes of that
 * request as they arrive, as requests without arguments. */
enum resp_status resp_parse(struct resp_parser *p, const uint8_t *data,
                            size_t size, size_t *used, uint32_t *argc,
                            const struct bytes **argv);
/* Discard the unfinished request, as after RESP_REFUSED. False: there is none,
 * or it is inline. */
bool resp_discard(struct resp_parser *p);
/* Free large arrays of the last request, whose argv is no longer needed. The
 * next parse does this too. */
void resp_release(struct resp_parser *p);
/* Bytes allocated by the parser: 16 to 32 for each argument received. */
size_t resp_memory(const struct resp_parser *p);
/* The total size of the unfinished request, 0 if not known yet. Lets the reader
 * allocate it at once. */
size_t resp_wanted(const struct resp_parser *p);

/* Copy one word of an inline command to *out without quotes and escapes, and
 * advance *out. Returns the position after the word, or NULL if its quote is
 * not closed. *quote is that quote, or 0. The caller checks that a space
 * follows. */
const uint8_t *resp_unquote(const uint8_t *at, const uint8_t *end, char **out,
                            uint8_t *quote);

/* ---- replies ---- */
void resp_simple(struct buffer *b, const char *text); /* +text */
void resp_error(struct buffer *b, const char *text);  /* -text */
void resp_errorf(struct buffer *b, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void resp_integer(struct buffer *b, int64_t v);
void resp_bulk(struct buffer *b, const void *data, size_t size);
void resp_null(struct buffer *b);                   /* $-1 */
void resp_null_array(struct buffer *b);             /* *-1 */
void resp_array(struct buffer *b, size_t n);        /* *n */
void resp_text(struct buffer *b, const char *text); /* resp_bulk of it */
/* The reply of HELP subcommands: an array of simple strings. */
void resp_lines(struct buffer *b, const char *const *lines, size_t n);

/* The first bytes of an argument, for "%.*s" in an error message. */
enum { RESP_SHOWN_MAX = 128 }; /* as in Redis */
struct resp_shown {
    int size;
    const char *text; /* borrowed */
};
struct resp_shown resp_shown(struct bytes raw);

/* ---- RESP3 ---- */
void resp_map(struct buffer *b, size_t n); /* %n: n pairs follow */
void resp_set(struct buffer *b, size_t n); /* ~n */
/* The start of a map of n pairs, in RESP2 an array. */
void resp_pairs(struct buffer *b, bool resp3, size_t n);
/* A formatted number; in RESP2 a bulk string. */
void resp_double(struct buffer *b, bool resp3, struct bytes text);
/* The size of the first n replies with their elements, before resp3_convert. */
size_t resp_skip(struct bytes replies, uint64_t n);
/* The elements of an array reply, without its head. Empty for other replies. */
struct bytes resp_elements(struct bytes reply);
/* Get the next bulk string of encoded replies, at any depth, and remove all up
 * to its end from *rest. Returns false if there is none. */
bool resp_next_string(struct bytes *rest, struct bytes *out);
/* Convert the RESP2 replies from this offset on to RESP3: null replies change.
 * In place; replies never grow. */
void resp3_convert(struct buffer *b, size_t from);
/* The same for one reply that is an array of names and values (a map in RESP3),
 * or a text for people (a verbatim string). Errors do not change. */
void resp3_convert_map(struct buffer *b, size_t from);
void resp3_convert_text(struct buffer *b, size_t from);

#endif
