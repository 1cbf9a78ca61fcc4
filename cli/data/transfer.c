/* What import and export have in common; see transfer.h. */
#include "cli/data/transfer.h"

#include <inttypes.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "cli/output/clock.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"

void transfer_init(struct transfer *t, const char *name,
                   const struct invocation *in, uint64_t total)
{
    memset(t, 0, sizeof(*t));
    t->name = name;
    t->begin_ms = clock_now_ms();
    t->timeout_ms = verb_timeout_ms(in);
    client_init(&t->client, &in->endpoints, in->options.direct);
    t->client.db = in->options.db;
    t->client.is_strict = in->options.timeout_ms > 0;
    t->client.uses_once = !in->options.no_once;
    progress_init(&t->progress, stderr, name, "records", t->begin_ms);
    t->progress.total = total;
    t->progress.quiet = in->options.quiet;
}

void transfer_begin_outage(struct transfer *t, int64_t since_ms,
                           const char *cause)
{
    if (t->outage_since == 0) {
        t->outage_since = since_ms;
        t->n_outages++;
        progress_note(&t->progress, "%s: %s; waiting for the cluster", t->name,
                      cause);
    }
}

void transfer_end_outage(struct transfer *t)
{
    char text[TEXT_NUMBER_MAX];
    char peer[ENDPOINT_TEXT_MAX];
    if (t->outage_since != 0) {
        int64_t waited = clock_now_ms() - t->outage_since;
        t->outage_since = 0;
        t->outage_ms += waited;
        progress_note(&t->progress, "%s: resumed after %s using %s", t->name,
                      text_duration(text, waited),
                      endpoint_format(peer, &t->client.conn.peer));
    }
}

const char *transfer_printable(struct err_info *info)
{
    const struct err_info raw = *info;
    size_t size = strlen(raw.message);
    info->message[0] = '\0';
    for (size_t at = 0, n; at < size; at += n) {
        const unsigned char *c = (const unsigned char *)raw.message + at;
        char text[8] = "";
        n = text_utf8_size(c, size - at);
        if (n == 0 || c[0] < ' ' || c[0] == 0x7f ||
            (c[0] == 0xc2 && c[1] < 0xa0)) {
            (void)snprintf(text, sizeof(text), "\\x%02x", c[0]);
            n = 1;
        } else {
            memcpy(text, c, n);
        }
        err_add(info, text);
    }
    return info->message;
}

void transfer_print(const struct transfer *t, FILE *out, bool json,
                    uint64_t resume_line)
{
    int64_t elapsed = clock_now_ms() - t->begin_ms;
    uint64_t rate = t->n_records * 1000 / (uint64_t)(elapsed > 0 ? elapsed : 1);
    char count[TEXT_NUMBER_MAX];
    char time[TEXT_NUMBER_MAX];
    char per_second[TEXT_NUMBER_MAX];
    if (json) {
        struct json_writer w = json_writer(out);
        json_open(&w, NULL, '{');
        json_bool(&w, "complete", t->code == EXIT_CODE_OK);
        if (t->is_dry) {
            json_bool(&w, "dry_run", true);
        }
        json_uint(&w, "records", t->n_records);
        json_int(&w, "elapsed_ms", elapsed);
        json_uint(&w, "records_per_s", rate);
        json_uint(&w, "outages", t->n_outages);
        json_int(&w, "outage_ms", t->outage_ms);
        if (t->code != EXIT_CODE_OK) {
            json_text(&w, "error", t->info.message);
        }
        if (resume_line != 0) {
            json_uint(&w, "resume_line", resume_line);
        }
        json_close(&w, '}');
        return;
    }
    if (t->is_dry) {
        fprintf(out, "would %s %s record%s\n", t->name,
                text_count(count, t->n_records), t->n_records == 1 ? "" : "s");
        return;
    }
    fprintf(out, "%sed %s record%s in %s, %s/s", t->name,
            text_count(count, t->n_records), t->n_records == 1 ? "" : "s",
            text_duration(time, elapsed), text_count(per_second, rate));
    if (t->n_outages > 0) {
        fprintf(out, "; %" PRIu64 " outage%s, %s", t->n_outages,
                t->n_outages == 1 ? "" : "s",
                text_duration(time, t->outage_ms));
    }
    putc('\n', out);
}

uint64_t transfer_random(void)
{
    uint64_t n;

    if (getrandom(&n, sizeof(n), 0) != (ssize_t)sizeof(n)) {
        n = (uint64_t)clock_now_us() * (uint64_t)getpid();
    }
    return n >> 1 | 1;
}
