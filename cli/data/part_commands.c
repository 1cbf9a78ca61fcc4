/* Turns the parts of a collection into the Redis commands that build it; see
 * part_commands.h. */
#include "cli/data/part_commands.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/store/collection.h"
#include "util/ascii.h"
#include "util/err.h"
#include "util/number.h"

enum { BATCH_ARGS = 1000, BATCH_BYTES = 64 * 1024, HEAD_MAX = 96 };

static const struct rdb_id no_id = {0, 0};

struct bytes part_id_format(struct rdb_id id, char text[PART_ID_TEXT_MAX])
{
    (void)snprintf(text, PART_ID_TEXT_MAX, "%" PRIu64 "-%" PRIu64, id.ms,
                   id.seq);
    return bytes_of(text);
}

bool part_id_parse(struct bytes text, struct rdb_id *out)
{
    const uint8_t *dash =
        text.size > 0 ? memchr(text.data, '-', text.size) : NULL;
    size_t n = dash != NULL ? (size_t)(dash - text.data) : 0;

    return ascii_parse_digits((struct bytes){text.data, n}, &out->ms) &&
           ascii_parse_digits(bytes_after(text, n + 1), &out->seq);
}

/* The division rounds as strtod does, so these digits are exact. */
bool part_score_format(double score, char text[SCORE_TEXT_MAX])
{
    enum { MILLION = 1000000 };
    double size = fabs(score);

    if (!(size >= 1e-4 && size < 1e9)) {
        return false;
    }
    int64_t n = llround(size * MILLION);
    if ((double)n / MILLION != size) {
        return false;
    }
    *text = '-';
    text += score < 0;
    text += number_format(text, n / MILLION);
    size_t end = number_format(text, MILLION + n % MILLION);
    *text = '.'; /* replaces the leading 1 */
    while (text[end - 1] == '0') {
        end--;
    }
    text[end > 1 ? end : 0] = '\0';
    return true;
}

static void add(struct part_commands *c, struct bytes arg)
{
    resp_bulk(&c->args, arg.data, arg.size);
    c->n_args++;
}

/* Add each of the words, which are separated by single spaces, as an
 * argument. */
static void add_words(struct part_commands *c, const char *words)
{
    while (*words != '\0') {
        size_t size = strcspn(words, " ");
        add(c, (struct bytes){(const uint8_t *)words, size});
        words += size + (words[size] == ' ');
    }
}

static void add_id(struct part_commands *c, struct rdb_id id)
{
    char text[PART_ID_TEXT_MAX];

    add(c, part_id_format(id, text));
}

static void add_option(struct part_commands *c, const char *name, int64_t n)
{
    char text[NUMBER_TEXT_MAX];

    add_words(c, name);
    (void)number_format(text, n);
    add_words(c, text);
}

/* Emit a command with the arguments added so far. sub is its subcommand, or
 * NULL. */
static void emit(struct part_commands *c, const char *name, const char *sub,
                 bool early)
{
    char head[HEAD_MAX];
    int n = snprintf(head, sizeof head, "*%zu\r\n$%zu\r\n%s\r\n",
                     c->n_args + 2 + (sub != NULL), strlen(name), name);

    if (sub != NULL) {
        (void)snprintf(head + n, sizeof head - (size_t)n, "$%zu\r\n%s\r\n",
                       strlen(sub), sub);
    }
    if (!c->args.failed) {
        struct keyless_command command = {
            bytes_of(head),
            {buffer_data(&c->args), buffer_size(&c->args)},
            early};
        c->on_command(c->ctx, &command);
        buffer_truncate(&c->args, 0);
    }
    c->n_args = 0;
}

static void emit_elements(struct part_commands *c)
{
    static const char *const names[] = {[RDB_HASH] = "HSET",
                                        [RDB_LIST] = "RPUSH",
                                        [RDB_SET] = "SADD",
                                        [RDB_ZSET] = "ZADD"};

    if (c->n_args > 0) {
        emit(c, names[c->kind], NULL, false);
    }
}

static void add_element(struct part_commands *c, const struct rdb_part *part)
{
    char score[SCORE_TEXT_MAX];

    if (c->n_args >= BATCH_ARGS ||
        buffer_size(&c->args) + part->name.size + part->value.size >
            BATCH_BYTES) {
        emit_elements(c);
    }
    if (c->kind == RDB_ZSET) {
        add(c, part_score_format(part->score, score)
                   ? bytes_of(score)
                   : score_format(part->score, score));
    }
    add(c, part->name);
    if (c->kind == RDB_HASH) {
        add(c, part->value);
    }
    if (part->time_ms != 0) {
        c->has_expiry = true;
        emit_elements(c);
        add_option(c, "",
                   (int64_t)number_min(part->time_ms, COLLECTION_EXPIRY_MAX));
        add_words(c, "FIELDS 1");
        add(c, part->name);
        emit(c, "HPEXPIREAT", NULL, false);
    }
}

/* Remove the placeholder entry by XTRIM, and reset the counters of the stream.
 * XDEL would raise the largest deleted id, which XSETID cannot reset. */
static void remove_placeholder(struct part_commands *c)
{
    if (rdb_id_less(no_id, c->placeholder_id)) {
        add_words(c, "MAXLEN 0");
        emit(c, "XTRIM", NULL, true);
        add_words(c, "0-0 ENTRIESADDED 0");
        emit(c, "XSETID", NULL, true);
        c->placeholder_id = no_id;
    }
}

static void add_pending(struct part_commands *c, const struct rdb_part *part)
{
    if (!rdb_id_less(c->placeholder_id, part->id)) {
        remove_placeholder(c);
    }
    c->placeholder_id = part->id;
    add_words(c, "MAXLEN 1");
    add_id(c, part->id);
    add_words(c, "placeholder 1");
    emit(c, "XADD", NULL, true);
    add(c, part->group);
    add(c, part->name);
    add_words(c, "0");
    add_id(c, part->id);
    add_option(c, "TIME", (int64_t)part->time_ms);
    add_option(c, "RETRYCOUNT", part->count);
    add_words(c, "FORCE JUSTID");
    emit(c, "XCLAIM", NULL, true);
}

/* Set the last id and the counters of a stream. */
static void add_state(struct part_commands *c, const struct rdb_part *part)
{
    remove_placeholder(c);
    if (!rdb_id_less(no_id, c->entry_id)) {
        add_words(c, "MAXLEN 0 0-1 placeholder 1");
        emit(c, "XADD", NULL, false);
    }
    /* After XDEL and XSETID, the last id can be below the largest deleted one.
     * XSETID refuses to set both at once. */
    bool is_lowered = rdb_id_less(part->id, part->max_deleted_id);
    add_id(c, is_lowered ? part->max_deleted_id : part->id);
    add_option(c, "ENTRIESADDED", part->count);
    add_words(c, "MAXDELETEDID");
    add_id(c, part->max_deleted_id);
    emit(c, "XSETID", NULL, false);
    if (is_lowered) {
        add_id(c, part->id);
        emit(c, "XSETID", NULL, false);
    }
}

void part_commands_add(struct part_commands *c, const struct rdb_part *part)
{
    switch (part->kind) {
    case RDB_PART_ELEMENT:
        add_element(c, part);
        break;
    case RDB_PART_ENTRY:
        remove_placeholder(c);
        c->entry_id = part->id;
        add_id(c, part->id);
        for (size_t i = 0; i < 2 * part->n_pairs; i++) {
            add(c, part->pairs[i]);
        }
        emit(c, "XADD", NULL, false);
        break;
    case RDB_PART_STATE:
        add_state(c, part);
        break;
    case RDB_PART_GROUP:
        add(c, part->group);
        add_id(c, part->id);
        add_option(c, "MKSTREAM ENTRIESREAD", part->count);
        emit(c, "XGROUP", "CREATE", true);
        break;
    case RDB_PART_CONSUMER:
        add(c, part->group);
        add(c, part->name);
        emit(c, "XGROUP", "CREATECONSUMER", true);
        break;
    case RDB_PART_PENDING:
        add_pending(c, part);
        break;
    }
}

void part_commands_begin(struct part_commands *c, enum rdb_kind kind,
                         part_command_cb *on_command, void *ctx)
{
    buffer_clear(&c->args);
    *c = (struct part_commands){
        .on_command = on_command, .ctx = ctx, .kind = kind, .args = c->args};
}

int part_commands_end(struct part_commands *c)
{
    emit_elements(c);
    remove_placeholder(c);
    return c->args.failed ? ERR_NOMEM : 0;
}

void part_commands_close(struct part_commands *c)
{
    buffer_close(&c->args);
}
