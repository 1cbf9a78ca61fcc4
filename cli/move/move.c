/* Reads and changes the state of a move with the command IMPORT; see move.h.
 *
 * A history is the sequence of writes that one replication id of Redis
 * names. */
#include "cli/move/move.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "cli/move/compare.h"
#include "cli/output/clock.h"

enum { RUN_RANDOM_BITS = 35, RUN_ID_DIGITS = 7 };

char *position_format(const struct position *p, char out[POSITION_TEXT_MAX])
{
    out[0] = '\0';
    if (p->id[0] != '\0') {
        (void)snprintf(out, POSITION_TEXT_MAX, "%s %" PRIu64 " %" PRIu64, p->id,
                       p->offset, p->db);
    }
    return out;
}

static struct position position_parse(const char *text)
{
    struct position p = {"", 0, 0};
    char *end;

    if (strcspn(text, " ") == ORIGIN_ID_SIZE - 1) {
        memcpy(p.id, text, ORIGIN_ID_SIZE - 1);
        p.offset = strtoull(text + ORIGIN_ID_SIZE - 1, &end, 10);
        p.db = strtoull(end, NULL, 10);
    }
    return p;
}

static const char *text_of(const redisReply *state, enum source_field field)
{
    const redisReply *value = state->element[2 * field + 1];

    return value->type == REDIS_REPLY_STRING ? value->str : "";
}

static uint64_t number_of(const redisReply *state, enum source_field field)
{
    return (uint64_t)state->element[2 * field + 1]->integer;
}

static bool parse_state(struct move_state *s, const redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ARRAY ||
        reply->elements < (size_t)2 * SOURCE_FIELDS) {
        return false;
    }
    s->run = number_of(reply, SOURCE_RUN);
    s->step = number_of(reply, SOURCE_STEP);
    s->finisher = number_of(reply, SOURCE_FINISHER);
    s->was_open = number_of(reply, SOURCE_WAS_OPEN) != 0;
    s->n_keys = number_of(reply, SOURCE_KEYS);
    s->position = position_parse(text_of(reply, SOURCE_POSITION));
    (void)snprintf(s->undo, sizeof(s->undo), "%s", text_of(reply, SOURCE_UNDO));
    (void)snprintf(s->failure, sizeof(s->failure), "%s",
                   text_of(reply, SOURCE_FAILURE));
    for (unsigned i = 0; i <= STORE_SOURCE_RESTORING; i++) {
        s->phase = (enum store_source)i;
        if (strcmp(text_of(reply, SOURCE_PHASE), source_phase_name(s->phase)) ==
            0) {
            return true;
        }
    }
    return false;
}

int move_call(struct move *m, const char *verb, unsigned n_numbers,
              const uint64_t numbers[], const char *text)
{
    struct transfer *t = &m->transfer;
    const char *args[7] = {"IMPORT", verb};
    struct request command = {verb != NULL ? 2 : 1, args, NULL};
    struct err_info why = {0, ""};
    redisReply *reply = NULL;
    char words[4][24];

    for (unsigned i = 0; i < n_numbers; i++) {
        (void)snprintf(words[i], sizeof(words[i]), "%" PRIu64, numbers[i]);
        args[command.n_args++] = words[i];
    }
    if (text != NULL) {
        args[command.n_args++] = text;
    }
    /* Use CLIENT_READ, which retries freely, because every subcommand of IMPORT
     * is safe to repeat. */
    int code = client_call(&t->client, CLIENT_READ, &command,
                           clock_now_ms() + t->timeout_ms, &reply, &why);
    if (code != EXIT_CODE_OK) {
        t->info = why;
        if (strstr(why.message, "unknown command") != NULL) {
            move_fail(m, code, "--endpoints must name a cluster of ConcordKV");
        }
    } else if (!parse_state(&m->state, reply)) {
        code = move_fail(m, EXIT_CODE_REFUSED,
                         "cannot understand the reply to IMPORT; use the "
                         "concordctl of the nodes' release");
    } else if (m->state.phase == STORE_SOURCE_RESTORING &&
               !m->in->options.online) {
        code = move_fail(
            m, EXIT_CODE_REFUSED,
            "a restore has closed the cluster; complete it, or delete its keys "
            "with 'concordctl exec IMPORT DROP %" PRIu64 "'",
            m->state.run);
    }
    freeReplyObject(reply);
    return code;
}

int move_diverge(struct move *m, uint64_t run)
{
    struct err_info why = m->transfer.info;

    /* Ignore a failure to record this: the next run would stop for the same
     * cause. */
    (void)move_call(m, "FAIL", 1, &run, why.message);
    return move_fail(m, EXIT_CODE_REFUSED,
                     "%s; remove the cause on the source and run --follow "
                     "again, which copies all keys again, or run --abort",
                     why.message);
}

static uint64_t history_of(const char *id)
{
    char digits[RUN_ID_DIGITS + 1] = "";

    memcpy(digits, id, strnlen(id, RUN_ID_DIGITS));
    return strtoull(digits, NULL, 16);
}

uint64_t move_copy_run(const char *id)
{
    return history_of(id) << RUN_RANDOM_BITS |
           (transfer_random() & ((UINT64_C(1) << RUN_RANDOM_BITS) - 1));
}

/* A Redis that restarts from its AOF has a new history, so only its keys show
 * whether it has lost data. Compare them once: its clients may change them
 * later. */
static int check_keys(struct move *m, const struct origin_facts *master)
{
    struct origin_facts facts;
    struct conn c;

    if (m->compared.run == m->state.run && m->compared.step == m->state.step &&
        strcmp(m->compared.process_id, master->process_id) == 0) {
        return EXIT_CODE_OK;
    }
    int code = move_code_of(origin_open_master(&m->origin, master->id, &c,
                                               &facts, &m->transfer.info));
    if (code == EXIT_CODE_OK) {
        code = strcmp(facts.process_id, master->process_id) == 0
                   ? compare_every_key(m, &c, &facts)
                   : move_fail(m, EXIT_CODE_REFUSED,
                               "the source has just restarted or failed over");
    }
    conn_close(&c);
    if (code == EXIT_CODE_OK) {
        memcpy(m->compared.process_id, master->process_id, ORIGIN_ID_SIZE);
        m->compared.run = m->state.run;
        m->compared.step = m->state.step;
    }
    return code;
}

int move_may_delete(struct move *m, const struct origin_facts *master)
{
    const struct move_state *s = &m->state;
    bool is_complete = s->position.id[0] != '\0';

    if (s->n_keys == 0 || m->may_discard ||
        (master != NULL &&
         (is_complete ? origin_contains(master, &s->position)
                      : s->run >> RUN_RANDOM_BITS == history_of(master->id)))) {
        return EXIT_CODE_OK;
    }
    int code = master != NULL ? check_keys(m, master) : EXIT_CODE_REFUSED;
    if (code != EXIT_CODE_REFUSED) {
        return code;
    }
    return move_fail(
        m, EXIT_CODE_REFUSED,
        "%.280s; the cluster may have the only copy of %" PRIu64
        " keys; to keep them, %s; to delete them, add --discard-copy",
        m->transfer.info.message, s->n_keys,
        move_is_finished(m) ? "use the cluster"
        : is_complete ? "stop the source and run --keep-copy (IMPORT RELEASE)"
                      : "run `concordctl export FILE`");
}

int move_fail(struct move *m, int code, const char *format, ...)
{
    char text[ERR_MESSAGE_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    err_set(&m->transfer.info, ERR_INVALID, "%s", text);
    return code;
}

int move_code_of(int error)
{
    if (error == 0) {
        return EXIT_CODE_OK;
    }
    if (clock_interrupted()) {
        return EXIT_CODE_INTERRUPTED;
    }
    return error == ERR_IO || error == ERR_AGAIN || error == ERR_BUSY
               ? EXIT_CODE_UNREACHABLE
               : EXIT_CODE_REFUSED;
}
