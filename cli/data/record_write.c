/* Writing of records; see record_write.h. */
#include "cli/data/record_write.h"

#include <inttypes.h>
#include <string.h>

#include "cli/data/table.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"
#include "node/resp/number.h"

bool record_format_has_expiry(enum record_format format)
{
    return format != RECORD_TSV;
}

bool record_format_has_collections(enum record_format format)
{
    return format != RECORD_TSV && format != RECORD_CSV;
}

static void write_json(FILE *out, const struct record *r)
{
    struct json_writer w = json_writer(out);
    json_open(&w, NULL, '{');
    if (r->has_db) {
        json_uint(&w, "db", r->db);
    }
    json_bytes(&w, "key", r->key, r->key_size);
    json_bytes(&w, "value", r->value, r->value_size);
    if (r->expire_at_ms != 0) {
        json_uint(&w, "expire_at_ms", r->expire_at_ms);
    }
    json_close(&w, '}');
}

void record_write_bulk(FILE *out, const char *data, size_t size)
{
    char head[NUMBER_TEXT_MAX + 3] = "$";
    char *end = head + 1 + number_format(head + 1, (int64_t)size);
    end = mempcpy(end, "\r\n", 2);
    (void)fwrite(head, 1, (size_t)(end - head), out);
    (void)fwrite(data, 1, size, out);
    fputs("\r\n", out);
}

static void write_resp(FILE *out, const struct record *r)
{
    fputs(r->expire_at_ms != 0 ? "*5\r\n$3\r\nSET\r\n" : "*3\r\n$3\r\nSET\r\n",
          out);
    record_write_bulk(out, r->key, r->key_size);
    record_write_bulk(out, r->value, r->value_size);
    if (r->expire_at_ms != 0) {
        char time[24];
        int size = snprintf(time, sizeof(time), "%" PRIu64, r->expire_at_ms);
        record_write_bulk(out, "PXAT", 4);
        record_write_bulk(out, time, (size_t)size);
    }
}

static size_t skip_digits(const char *data, size_t size, size_t at)
{
    while (at < size && data[at] >= '0' && data[at] <= '9') {
        at++;
    }
    return at;
}

/* Whether the text is a number such as -40 or -1.5e+3. A plus sign usually
 * begins a phone number, which a spreadsheet would change. */
static bool is_negative_number(const char *data, size_t size)
{
    size_t at = skip_digits(data, size, 1);
    if (at < size && data[at] == '.') {
        at = skip_digits(data, size, at + 1);
    }
    if (*data != '-' || at == 1 || data[at - 1] == '.') {
        return false;
    }
    if (at + 1 < size && (data[at] == 'e' || data[at] == 'E')) {
        at += at + 2 < size && (data[at + 1] == '-' || data[at + 1] == '+');
        at = skip_digits(data, size, at + 1);
    }
    return at == size;
}

/* Whether a spreadsheet might execute the text from here on. A cell starts with
 * the text, and after each character that may be taken for a delimiter. */
static inline bool is_formula(const char *data, size_t size, size_t at,
                              const char *delimiters)
{
    /* A table, because comparisons would mispredict on letters and digits. */
    static const bool is_sign[256] = {
        ['='] = true, ['+'] = true, ['-'] = true, ['@'] = true};
    if (!is_sign[(unsigned char)data[at]] ||
        (at == 0 && is_negative_number(data, size))) {
        return false;
    }
    while (at > 0 && (data[at - 1] == ' ' || data[at - 1] == '"')) {
        at--;
    }
    return at == 0 ||
           memchr(delimiters, data[at - 1], strlen(delimiters)) != NULL;
}

/* Whether a spreadsheet might execute or lose this byte of CSV. Where its
 * delimiter is the semicolon, a cell also starts inside the quotes. */
static bool is_unsafe(const char *data, size_t size, size_t at)
{
    unsigned char c = (unsigned char)data[at];
    return is_formula(data, size, at, ";\n") || (c < ' ' && c != '\n') ||
           c == 0x7f;
}

static bool needs_escapes(const char *data, size_t size)
{
    for (size_t at = 0; at < size; at++) {
        if (is_unsafe(data, size, at) || text_begins_c1(data + at, size - at)) {
            return true;
        }
    }
    return !text_is_utf8(data, size);
}

static void write_cell(FILE *out, const char *data, size_t size, bool escaped)
{
    bool quoted = size > 0 && (data[0] == ' ' || data[size - 1] == ' ');
    size_t written = 0;
    for (const char *c = ",;\"\n"; *c != '\0' && !quoted && size > 0; c++) {
        quoted = memchr(data, *c, size) != NULL;
    }
    fputs(quoted ? "\"" : "", out);
    for (size_t at = 0, n; (quoted || escaped) && at < size; at += n) {
        n = escaped ? text_utf8_size(data + at, size - at) : 1;
        n = escaped && text_begins_c1(data + at, size - at) ? 0 : n;
        bool hex = escaped &&
                   (n == 0 || data[at] == '\\' || is_unsafe(data, size, at));
        n += n == 0;
        if (hex || data[at] == '"') {
            (void)fwrite(data + written, 1, at - written, out);
            written = at + 1;
            if (hex) {
                fprintf(out, "\\x%02x", (unsigned char)data[at]);
            } else {
                fputs("\"\"", out);
            }
        }
    }
    (void)fwrite(data + written, 1, size - written, out);
    fputs(quoted ? "\"," : ",", out);
}

static void write_csv(FILE *out, const struct record *r)
{
    /* Two empty cells alone would be an empty row. */
    bool escaped = r->key_size + r->value_size == 0 ||
                   needs_escapes(r->key, r->key_size) ||
                   needs_escapes(r->value, r->value_size);
    write_cell(out, r->key, r->key_size, escaped);
    write_cell(out, r->value, r->value_size, escaped);
    if (r->expire_at_ms != 0) {
        fprintf(out, "%" PRIu64, r->expire_at_ms);
    }
    fputs(escaped ? ",yes\r\n" : ",\r\n", out);
}

void record_write(FILE *out, enum record_format format,
                  const struct record *record)
{
    switch (format) {
    case RECORD_TSV:
        if (record->key_size + record->value_size == 0) {
            fputs("\\e", out); /* a lone tab would be an empty row */
        }
        text_print_escaped(out, record->key, record->key_size);
        putc('\t', out);
        text_print_escaped(out, record->value, record->value_size);
        putc('\n', out);
        break;
    case RECORD_CSV:
        write_csv(out, record);
        break;
    case RECORD_AOF:
    case RECORD_RESP:
        write_resp(out, record);
        break;
    default:
        write_json(out, record);
        break;
    }
}

void record_write_begin(FILE *out, enum record_format format)
{
    if (format == RECORD_CSV) {
        fputs("key,value,expire_at_ms,escaped\r\n", out);
    } else if (format == RECORD_JSON) {
        fputs("[\n", out);
    }
}

/* Whether import would take this line of TSV for a header, or at the start of a
 * file for JSON or a byte order mark. */
static bool is_misleading(const struct record *r, bool first)
{
    return table_is_header_pair(r) || (first && r->key_size >= 2 &&
                                       (memcmp(r->key, "{\"", 2) == 0 ||
                                        memcmp(r->key, "\xef\xbb", 2) == 0));
}

static void write_tsv_cell(FILE *out, const char *data, size_t size,
                           bool hides_first)
{
    size_t written = 0;
    for (size_t at = 0; at < size; at++) {
        if ((at == 0 && hides_first) || is_formula(data, size, at, ",;")) {
            text_print_escaped(out, data + written, at - written);
            fprintf(out, "\\x%02x", (unsigned char)data[at]);
            written = at + 1;
        }
    }
    text_print_escaped(out, data + written, size - written);
}

void record_write_next(FILE *out, enum record_format format,
                       const struct record *record, uint64_t n_before)
{
    if (format == RECORD_TSV && record->key_size + record->value_size > 0) {
        write_tsv_cell(out, record->key, record->key_size,
                       is_misleading(record, n_before == 0));
        putc('\t', out);
        write_tsv_cell(out, record->value, record->value_size, false);
        putc('\n', out);
        return;
    }
    if (format == RECORD_JSON) {
        putc(n_before > 0 ? ',' : ' ', out);
    }
    record_write(out, format, record);
}

void record_write_end(FILE *out, enum record_format format)
{
    if (format == RECORD_JSON) {
        fputs("]\n", out);
    }
}
