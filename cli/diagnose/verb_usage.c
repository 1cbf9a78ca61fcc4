/* The verb usage: the groups of keys, and the keys, that take most memory. */
#include <stdlib.h>

#include "cli/backup/utc.h"
#include "cli/diagnose/report.h"
#include "cli/diagnose/usage.h"
#include "cli/output/listing.h"
#include "cli/output/text.h"
#include "node/store/source.h"

#define RIGHTS "'%R~*' +@read +@connection +info"

enum {
    GROUPS_DEFAULT = 20,
    KEYS_DEFAULT = 10,
    SMALL_SHARE = 1000, /* without --limit, 1/1,000 of the total is small */
    BAR_WIDTH = 10,
    GROUP_WIDTH = 44, /* these two keep a line within 100 columns */
    KEY_WIDTH = 60
};

struct description {
    char type[USAGE_TYPE_MAX];
    uint64_t length;
};

static const struct column group_columns[] = {
    {"prefix", "GROUP", COLUMN_TEXT},
    {"db", "DB", COLUMN_NUMBER},
    {"keys", "KEYS", COLUMN_NUMBER},
    {"memory_bytes", "MEMORY", COLUMN_BYTES},
    {"expiring_bytes", NULL, COLUMN_BYTES},
    {"share", "SHARE", COLUMN_REAL},
    {"bar", "", COLUMN_TEXT},
    {"expiring_share", "EXPIRES", COLUMN_REAL},
    {0}};

static void list_share(struct listing *l, double part, double all)
{
    char text[TEXT_NUMBER_MAX];

    snprintf(text, sizeof(text), "%.0f%%", all > 0 ? 100 * part / all : 0);
    listing_text(l, text);
}

/* Complete a row of the groups. JSON has no shares and no bar. */
static void list_sums(struct listing *l, const struct usage *u,
                      const double sums[TALLY_SUMS])
{
    double bytes = sums[USAGE_BYTES], all = u->total[USAGE_BYTES];
    char bar[BAR_WIDTH + 1] = "";

    listing_number(l, (uint64_t)sums[USAGE_KEYS]);
    listing_number(l, (uint64_t)bytes);
    listing_number(l, (uint64_t)sums[USAGE_EXPIRING]);
    if (!l->json) {
        memset(bar, '#', all > 0 ? (size_t)(BAR_WIDTH * bytes / all + 0.5) : 0);
        list_share(l, bytes, all);
        listing_text(l, sums == u->total ? "" : bar);
        list_share(l, sums[USAGE_EXPIRING], bytes);
    }
}

/* A row for several groups; in JSON, the member `name`. */
static void print_sums(struct listing *l, const struct usage *u,
                       const char *name, uint64_t n_groups,
                       const double sums[TALLY_SUMS])
{
    char label[2 * TEXT_NUMBER_MAX], number[TEXT_NUMBER_MAX];

    if (l->json) {
        json_open(l->writer, name, '{');
        json_uint(l->writer, "groups", n_groups);
        json_uint(l->writer, "keys", (uint64_t)sums[USAGE_KEYS]);
        json_uint(l->writer, "memory_bytes", (uint64_t)sums[USAGE_BYTES]);
        json_uint(l->writer, "expiring_bytes", (uint64_t)sums[USAGE_EXPIRING]);
        json_close(l->writer, '}');
    } else if (sums == u->total || n_groups > 0) {
        snprintf(label, sizeof(label), "(%s other group%s)",
                 text_count(number, n_groups), n_groups == 1 ? "" : "s");
        listing_text(l, sums == u->total ? "(total)" : label);
        listing_none(l);
        list_sums(l, u, sums);
    }
}

static void print_groups(const struct usage *u, struct json_writer *w,
                         bool json)
{
    enum { N_JSON_COLUMNS = 5 };
    struct column json_columns[N_JSON_COLUMNS + 1] = {{0}};
    double small =
        u->in->options.limit > 0 ? 0 : u->total[USAGE_BYTES] / SMALL_SHARE;
    double rest[TALLY_SUMS];
    struct listing l;
    size_t n = 0;

    memcpy(rest, u->total, sizeof(rest));
    memcpy(json_columns, group_columns, N_JSON_COLUMNS * sizeof(struct column));
    listing_open(&l, w, "groups", json, json ? json_columns : group_columns);
    for (; n < u->groups.n_rows && u->groups.rows[n]->sums[0] >= small; n++) {
        const struct tally_row *row = u->groups.rows[n];

        listing_bytes(&l, tally_name(row), GROUP_WIDTH);
        listing_number(&l, row->db);
        list_sums(&l, u, row->sums);
        for (size_t i = 0; i < TALLY_SUMS; i++) {
            rest[i] -= row->sums[i];
        }
    }
    if (json) {
        listing_close(&l);
    }
    print_sums(&l, u, "others", u->n_groups - n, rest);
    print_sums(&l, u, "total", u->n_groups, u->total);
    if (!json) {
        listing_close(&l);
    }
}

static void print_keys(const struct usage *u, const struct description *facts,
                       struct json_writer *w, bool json)
{
    static const struct column columns[] = {
        {"key", "LARGEST KEYS", COLUMN_TEXT},
        {"db", "DB", COLUMN_NUMBER},
        {"type", "TYPE", COLUMN_TEXT},
        {"length", "LENGTH", COLUMN_NUMBER},
        {"memory_bytes", "MEMORY", COLUMN_BYTES},
        {0}};
    struct listing l;

    listing_open(&l, w, "keys", json, columns);
    for (size_t i = 0; i < u->keys.n_rows; i++) {
        const struct tally_row *row = u->keys.rows[i];

        listing_bytes(&l, tally_name(row), KEY_WIDTH);
        listing_number(&l, row->db);
        listing_text(&l, facts[i].type);
        listing_number(&l, facts[i].length);
        listing_number(&l, (uint64_t)row->sums[USAGE_BYTES]);
    }
    listing_close(&l);
}

static void print_usage(const struct usage *u, const struct description *facts)
{
    struct json_writer w = json_writer(stdout);
    bool json = verb_wants_json(u->in);
    char time[UTC_TEXT_MAX], size[TEXT_NUMBER_MAX];

    utc_format(time, u->backup.clock_ms);
    if (json) {
        json_open(&w, NULL, '{');
    }
    if (u->backup.store != NULL && json) {
        json_text(&w, "last_write", time);
    } else if (u->backup.store != NULL) {
        printf("The backup after its write of %s:\n\n", time);
    }
    print_groups(u, &w, json);
    if (u->node_bytes > 0 && json) {
        json_uint(&w, "node_memory_bytes", u->node_bytes);
    } else if (u->node_bytes > 0) {
        printf("The node counts %s against --memory-max.\n",
               text_bytes(size, u->node_bytes));
    }
    if (json || u->keys.n_rows > 0) {
        fputs(json ? "" : "\n", stdout);
        print_keys(u, facts, &w, json);
    }
    if (json) {
        json_close(&w, '}');
    }
}

/* Print the result or the failure. Returns an exit code. */
static int conclude(struct usage *u)
{
    struct transfer *t = &u->transfer;
    struct description *facts = calloc(u->keys.n_rows + 1, sizeof(*facts));

    if (facts == NULL) {
        return verb_fail(EXIT_CODE_REFUSED, "out of memory");
    }
    for (size_t i = 0; t->code == EXIT_CODE_OK && i < u->keys.n_rows; i++) {
        facts[i].length = usage_describe(u, u->keys.rows[i], facts[i].type);
    }
    if (t->code == EXIT_CODE_OK) {
        print_usage(u, facts);
    }
    free(facts);
    if (t->code == EXIT_CODE_OK && u->is_incomplete) {
        t->code = EXIT_CODE_REFUSED;
        err_set(&t->info, ERR_ACCESS,
                "other databases are left out: NOPERM for SELECT");
    }
    if (t->code != EXIT_CODE_OK && t->info.message[0] != '\0') {
        verb_fail_call(u->in, t->code, &t->info);
        report_rights(&t->info, RIGHTS);
    } else if (u->backup.store != NULL && store_is_copy(u->backup.store)) {
        verb_fail(0, "warning: a move was in progress, so keys may be missing");
    } else if (t->code == EXIT_CODE_OK && u->n_groups == 0 &&
               u->in->n_args > 0 && strpbrk(u->in->args[0], "*?[") != NULL) {
        verb_fail(0, "warning: PREFIX is literal text, not a pattern");
    }
    return t->code;
}

int verb_usage(const struct invocation *in)
{
    const struct options *o = &in->options;
    struct usage u = {.in = in,
                      .groups.capacity =
                          o->limit > 0 ? o->limit : GROUPS_DEFAULT,
                      .keys.capacity = o->limit > 0 ? o->limit : KEYS_DEFAULT};

    if (o->from_backup == NULL && (o->at != NULL || o->history != NULL)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "--at and --history need --from-backup");
    }
    transfer_init(&u.transfer, "usage", in, 0);
    u.transfer.progress.unit = "keys";
    if (o->from_backup != NULL) {
        usage_read_backup(&u);
    } else {
        usage_read_cluster(&u);
    }
    int code = conclude(&u);
    usage_close(&u);
    return verb_finish(code);
}
