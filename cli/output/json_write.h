/* JSON output, streamed to a FILE. Each value at the top is a line of its own.
 *
 * Every function takes the name of the member that it writes; NULL in an array
 * and at the top. */
#ifndef CLI_OUTPUT_JSON_WRITE_H
#define CLI_OUTPUT_JSON_WRITE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

struct json_writer {
    FILE *out; /* borrowed */
    bool need_comma;
    unsigned depth;
};

static inline struct json_writer json_writer(FILE *out)
{
    struct json_writer w = {out, false, 0};
    return w;
}

/* open is '{' or '['; close is the matching one. */
void json_open(struct json_writer *w, const char *name, char open);
void json_close(struct json_writer *w, char close);
void json_null(struct json_writer *w, const char *name);
void json_bool(struct json_writer *w, const char *name, bool v);
void json_uint(struct json_writer *w, const char *name, uint64_t v);
void json_int(struct json_writer *w, const char *name, int64_t v);
/* text is a number in the syntax of JSON. */
void json_number(struct json_writer *w, const char *name, const char *text);
/* Three decimals. */
void json_real(struct json_writer *w, const char *name, double v);
void json_text(struct json_writer *w, const char *name, const char *text);
/* Bytes that are not UTF-8 become base64: member <name>_base64, the form that
 * `import` reads, or the object {"base64": ...} where there is no name. */
void json_bytes(struct json_writer *w, const char *name, const void *data,
                size_t size);

#endif
