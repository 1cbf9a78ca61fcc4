/* JSON output; see json_write.h. Only one thread writes to a stream, so the
 * many small writes take no lock. */
#include "cli/output/json_write.h"

#include <inttypes.h>
#include <string.h>

#include "cli/output/text.h"

/* A string whose bytes are UTF-8. */
static void json_put_string(FILE *out, const char *data, size_t size)
{
    static const char names[] = "\"\"\\\\\nn\rr\tt\bb\ff";
    static const char hex[] = "0123456789abcdef";
    putc_unlocked('"', out);
    size_t run = 0;
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)data[i];
        bool is_c1 = c > 0x7f && text_begins_c1(data + i, size - i);
        if (c >= 0x20 && c != '"' && c != '\\' && c != 0x7f && !is_c1) {
            continue;
        }
        (void)fwrite_unlocked(data + run, 1, i - run, out);
        c = is_c1 ? (unsigned char)data[++i] : c;
        run = i + 1;
        size_t at = 0;
        while (names[at] != '\0' && names[at] != (char)c) {
            at += 2;
        }
        char escape[] = {'\\', 'u', '0', '0', hex[c >> 4], hex[c & 15]};
        if (names[at] != '\0') {
            escape[1] = names[at + 1];
        }
        (void)fwrite_unlocked(escape, 1, names[at] != '\0' ? 2 : 6, out);
    }
    (void)fwrite_unlocked(data + run, 1, size - run, out);
    putc_unlocked('"', out);
}

static void json_begin(struct json_writer *w, const char *name)
{
    if (w->need_comma) {
        putc_unlocked(',', w->out);
    }
    w->need_comma = true;
    if (name != NULL) {
        json_put_string(w->out, name, strlen(name));
        putc_unlocked(':', w->out);
    }
}

static void json_end(struct json_writer *w)
{
    if (w->depth == 0) {
        putc_unlocked('\n', w->out);
        w->need_comma = false;
    }
}

void json_open(struct json_writer *w, const char *name, char open)
{
    json_begin(w, name);
    putc_unlocked(open, w->out);
    w->need_comma = false;
    w->depth++;
}

void json_close(struct json_writer *w, char close)
{
    putc_unlocked(close, w->out);
    w->need_comma = true;
    w->depth--;
    json_end(w);
}

void json_number(struct json_writer *w, const char *name, const char *text)
{
    json_begin(w, name);
    fputs_unlocked(text, w->out);
    json_end(w);
}

void json_null(struct json_writer *w, const char *name)
{
    json_number(w, name, "null");
}

void json_bool(struct json_writer *w, const char *name, bool v)
{
    json_number(w, name, v ? "true" : "false");
}

void json_uint(struct json_writer *w, const char *name, uint64_t v)
{
    json_begin(w, name);
    fprintf(w->out, "%" PRIu64, v);
    json_end(w);
}

void json_int(struct json_writer *w, const char *name, int64_t v)
{
    json_begin(w, name);
    fprintf(w->out, "%" PRId64, v);
    json_end(w);
}

void json_real(struct json_writer *w, const char *name, double v)
{
    json_begin(w, name);
    fprintf(w->out, "%.3f", v);
    json_end(w);
}

void json_text(struct json_writer *w, const char *name, const char *text)
{
    json_bytes(w, name, text, strlen(text));
}

void json_bytes(struct json_writer *w, const char *name, const void *data,
                size_t size)
{
    char encoded[64];
    if (text_is_utf8(data, size)) {
        json_begin(w, name);
        json_put_string(w->out, data, size);
    } else {
        snprintf(encoded, sizeof(encoded), "%s%sbase64",
                 name == NULL ? "" : name, name == NULL ? "" : "_");
        if (name == NULL) {
            json_open(w, NULL, '{');
        }
        json_begin(w, encoded);
        putc_unlocked('"', w->out);
        text_print_base64(w->out, data, size);
        putc_unlocked('"', w->out);
        if (name == NULL) {
            json_close(w, '}');
            return;
        }
    }
    json_end(w);
}
