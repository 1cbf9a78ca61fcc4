/* Assigns times of execution to commands and clients; see timing.h. */
#include "node/session/timing.h"

#include <stdlib.h>
#include <string.h>

#include "node/session/core.h"

enum {
    /* If this node lags by more of its writes, a slow one has no client. */
    ANSWERED_MAX = 2048,
    NAME_BYTES_MAX = 64,
    LAPS_KEPT = 4096 /* the memory of more laps is freed after each request */
};

struct timing_client {
    uint64_t write_id;
    char address[SESSION_ADDRESS_MAX];
    uint8_t name_size;
    uint8_t name[NAME_BYTES_MAX];
};

void timing_attach(struct core *s)
{
    struct timing *t = &s->timing;

    timing_close(s);
    t->entry = (struct laps){.now_us = s->io.fine_us,
                             .ctx = s->io.ctx,
                             .paused_us = machine_paused_us(s->machine)};
    t->read = t->trial = t->entry;
    t->has_entry = false;
}

void timing_close(struct core *s)
{
    laps_clear(&s->timing.entry);
    laps_clear(&s->timing.read);
    laps_clear(&s->timing.trial);
    free(s->timing.answered);
    s->timing.answered = NULL;
}

/* ---- clients ---- */

/* NULL: the client has disconnected, or the node has issued r for itself. */
static const struct session *session_of(const struct request *r)
{
    return r->handler != NULL && r->handler->client != NULL
               ? r->handler->client(r)
               : r->session;
}

static struct slowlog_client client_of_request(const struct request *r)
{
    return slowlog_client_of(session_of(r));
}

void timing_save_client(const struct request *r)
{
    struct timing *t = &r->core->timing;
    const struct session *session = session_of(r);

    if (session == NULL || r->is_recorded) {
        return;
    }
    if (t->answered == NULL) {
        t->answered = calloc(ANSWERED_MAX, sizeof *t->answered);
    }
    if (t->answered != NULL) {
        struct timing_client *c = &t->answered[r->write_id % ANSWERED_MAX];
        struct bytes name = session->labels[SESSION_NAME];

        c->write_id = r->write_id;
        memcpy(c->address, session->address, sizeof c->address);
        c->name_size = (uint8_t)number_min(name.size, sizeof c->name);
        if (name.size > 0) {
            memcpy(c->name, name.data, c->name_size);
        }
    }
}

static struct slowlog_client saved_client(const struct timing *t, uint64_t id)
{
    const struct timing_client *c =
        t->answered != NULL ? &t->answered[id % ANSWERED_MAX] : NULL;

    return c != NULL && c->write_id == id
               ? (struct slowlog_client){c->address, {c->name, c->name_size}}
               : (struct slowlog_client){.address = ""};
}

/* ---- laps ---- */

/* Add the laps to the statistics, and those of each transaction to the lap of
 * its EXEC. Returns whether any is slow. */
static bool count_laps(struct core *s, struct laps *laps)
{
    uint64_t sum_us = 0, max_us = 0;

    for (uint32_t i = 0; i < laps->n; i++) {
        struct lap *lap = &laps->at[i];

        sum_us += lap->us;
        if (lap->code == COMMAND_CODE_MULTI) {
            sum_us = 0;
            continue;
        }
        if (lap->code == COMMAND_CODE_EXEC) {
            lap->us = (uint32_t)number_min(sum_us, UINT32_MAX);
        }
        core_time_call(s, command_by_code(lap->code), lap->us);
        max_us = number_max(max_us, lap->us);
    }
    return laps->n > 0 && max_us >= s->options.slowlog_us;
}

static void end_laps(struct laps *laps)
{
    if (laps->n > LAPS_KEPT) {
        laps_clear(laps);
    }
}

/* Add the slow commands of a request to SLOWLOG. Overwrites the argv of a
 * transaction. */
static void log_laps(struct core *s, const struct laps *laps,
                     const struct proposal *p, struct slowlog_client client)
{
    struct bytes encoded = p->transaction.commands;
    struct byte_reader commands = byte_reader(encoded.data, encoded.size);
    bool has_logged = false; /* a command of this transaction */

    for (uint32_t i = 0; i < laps->n; i++) {
        const struct lap *lap = &laps->at[i];
        const struct command *c = command_by_code(lap->code);
        uint32_t argc = p->kind == PROPOSAL_COMMAND
                            ? p->argc
                            : transaction_next(&commands, p->argv);

        if (lap->code == COMMAND_CODE_MULTI) {
            has_logged = false;
        } else if (lap->us < s->options.slowlog_us) {
            continue;
        } else if (lap->code != COMMAND_CODE_EXEC) {
            slowlog_add(s, c, argc, p->argv, lap->us, client);
            has_logged = true;
        } else if (!has_logged) {
            slowlog_add(s, c, 0, NULL, lap->us, client);
        }
    }
}

/* ---- requests ---- */

void timing_record_reads(struct request *r, const struct transaction *t,
                         struct bytes *argv)
{
    struct core *s = r->core;

    if (!r->is_recorded && count_laps(s, &s->timing.read)) {
        const struct proposal p = {
            .kind = PROPOSAL_TRANSACTION, .transaction = *t, .argv = argv};

        log_laps(s, &s->timing.read, &p, client_of_request(r));
    }
    request_set_recorded(r);
    end_laps(&s->timing.read);
}

void timing_record_trial(struct core *s, uint64_t write_id, struct laps *laps)
{
    const struct write *w = forward_find(s, write_id);
    struct proposal p;

    if (w != NULL && !w->request->is_recorded) {
        request_set_recorded(w->request);
        if (count_laps(s, laps) &&
            proposal_decode(w->payload, w->size, &p) == 0) {
            log_laps(s, laps, &p, client_of_request(w->request));
            proposal_clear(&p);
        }
    }
    end_laps(laps);
}

/* An entry of an earlier process is only replayed, and effects were timed in
 * their trial. */
void timing_applying(struct core *s, const struct proposal *p)
{
    struct timing *t = &s->timing;
    bool is_timed =
        p->origin == s->self_id &&
        (p->kind == PROPOSAL_COMMAND || p->kind == PROPOSAL_TRANSACTION) &&
        forward_epoch(p->request_id) == forward_epoch(s->forward.first_id);

    if (is_timed != t->has_entry) {
        t->has_entry = is_timed;
        machine_set_laps(s->machine, is_timed ? &t->entry : NULL);
    }
    if (is_timed) {
        laps_start(&t->entry);
    }
}

static void log_entry(struct core *s, const struct proposal *p)
{
    const struct write *w = forward_find(s, p->request_id);

    if (w == NULL || !w->request->is_recorded) {
        log_laps(s, &s->timing.entry, p,
                 w != NULL ? client_of_request(w->request)
                           : saved_client(&s->timing, p->request_id));
    }
}

void timing_applied(struct core *s, const struct proposal *p)
{
    struct timing *t = &s->timing;

    if (t->has_entry && p != NULL) {
        if (count_laps(s, &t->entry)) {
            log_entry(s, p);
        }
        end_laps(&t->entry);
    }
}
