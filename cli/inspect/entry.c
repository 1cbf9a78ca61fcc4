/* Text and JSON form of a log entry; see entry.h. */
#include "cli/inspect/entry.h"

#include <inttypes.h>

#include "cli/inspect/batch.h"
#include "cli/inspect/inspect.h"
#include "node/wire/member_id.h"
#include "persist/entry.h"

enum {
    SHOW_PREFIX_BYTES = 16,
    SHOW_ARGUMENT_BYTES = 40,
    SHOW_ARGUMENTS_MAX = 8,
    SHOW_COMMANDS_MAX = 4,
    SESSION_TEXT_MAX = 17
};

/* Entry types of raft.h. */
enum { KIND_COMMAND = 1, KIND_BARRIER = 2, KIND_CHANGE = 3 };

static const char *raft_kind_name(uint8_t kind)
{
    static const char *const names[] = {NULL, "command", "barrier", "change"};
    return kind >= KIND_COMMAND && kind <= KIND_CHANGE ? names[kind] : NULL;
}

static const char *operation_name(enum entry_kind kind)
{
    switch (kind) {
    case ENTRY_SET:
        return "SET";
    case ENTRY_DEL:
        return "DEL";
    case ENTRY_MOD:
        return "MOD";
    case ENTRY_BATCH:
        return "BATCH";
    case ENTRY_NOOP:
        return "NOOP";
    }
    return "?";
}

uint64_t inspect_entry_clock(const struct raftlog_entry *e, uint64_t before_ms)
{
    return e->kind == KIND_COMMAND ? proposal_clock(e->data, e->size, before_ms)
                                   : before_ms;
}

bool inspect_entry_next(struct inspect *i, struct inspect_row *row)
{
    const struct raftlog_entry *e = row->entry;
    struct proposal *p = &row->proposal;
    bool is_first = !row->is_listed && inspect_wants_entries(i) &&
                    inspect_filter_covers(&i->filter, row->index, i->clock_ms);
    if (is_first && e->kind == KIND_COMMAND &&
        proposal_decode(e->data, e->size, p) == 0) {
        row->has_proposal = true;
        row->rest = inspect_batch_requests(p);
    }
    for (; is_first || row->rest.size > 0; is_first = false) {
        if (row->rest.size > 0) {
            row->request += inspect_batch_take(p, &row->rest, 1);
            p->effects.reply.size = 0; /* it is that of the whole batch */
        }
        /* --limit counts entries, so that --from-index can continue. */
        if (inspect_filter_takes(&i->filter, row->has_proposal ? p : NULL) &&
            (row->is_listed || inspect_take_entry(i))) {
            (void)snprintf(row->position, sizeof row->position,
                           row->request > 0 ? "%" PRIu64 "/%" PRIu32
                                            : "%" PRIu64,
                           row->index, row->request);
            row->is_listed = true;
            return true;
        }
    }
    if (row->has_proposal) {
        proposal_clear(p);
    }
    return false;
}

/* ---- text -----------------------------------------------------------------*/

/* SET "key" "value" */
static void print_command(FILE *out, uint32_t argc, const struct bytes *argv)
{
    fwrite(argv[0].data, 1, argv[0].size, out);
    for (uint32_t i = 1; i < argc; i++) {
        if (i > SHOW_ARGUMENTS_MAX) {
            fprintf(out, " and %" PRIu32 " more", argc - i);
            break;
        }
        putc(' ', out);
        inspect_print_bytes(out, argv[i].data, argv[i].size,
                            SHOW_ARGUMENT_BYTES);
    }
}

/* MULTI (2 watched): SET "a" "1"; INCR "b" */
static void print_transaction(FILE *out, const struct proposal *p)
{
    const struct transaction *t = &p->transaction;
    struct byte_reader r = byte_reader(t->commands.data, t->commands.size);
    if (t->is_batch) {
        fputs("batch:", out);
    } else {
        fprintf(out, "MULTI (%" PRIu32 " watched):", t->n_watches);
    }
    for (uint32_t i = 0; i < t->n_commands; i++) {
        uint32_t argc = transaction_next(&r, p->argv);
        if (i >= SHOW_COMMANDS_MAX) {
            fprintf(out, " and %" PRIu32 " more", t->n_commands - i);
            break;
        }
        fputs(i == 0 ? " " : "; ", out);
        print_command(out, argc, p->argv);
    }
}

static const char *effect_name(const struct effect *e)
{
    return e->kind == EFFECT_KEEP_SCRIPT   ? "keep_script"
           : e->kind == EFFECT_DROP_SCRIPT ? "drop_script"
           : e->kind == EFFECT_KEEP_REPLY  ? "keep_reply"
           : e->kind == EFFECT_READ        ? "read"
                                           : "keep_token";
}

static const char *change_name(const struct stamp_change *change)
{
    return change->kind == STAMP_OPEN    ? "open"
           : change->kind == STAMP_RENEW ? "renew"
                                         : "close";
}

/* The form in which the server log and errors name a session. */
static const char *session_text(const struct stamp *stamp,
                                char out[SESSION_TEXT_MAX])
{
    (void)snprintf(out, SESSION_TEXT_MAX, "%016" PRIx64, stamp->session);
    return out;
}

/* effects, reply ":1\r\n": DEL "lock" */
static void print_effects(FILE *out, const struct proposal *p)
{
    struct byte_reader r =
        byte_reader(p->effects.list.data, p->effects.list.size);
    struct effect e;
    fputs("effects", out);
    if (p->effects.reply.size > 0) {
        fputs(", reply ", out);
        inspect_print_bytes(out, p->effects.reply.data, p->effects.reply.size,
                            SHOW_ARGUMENT_BYTES);
    }
    for (uint32_t i = 0; effects_next(&r, p->argv, &e); i++) {
        if (i >= SHOW_COMMANDS_MAX) {
            fprintf(out, " and %" PRIu32 " more", p->effects.n - i);
            break;
        }
        fputs(i == 0 ? ": " : "; ", out);
        if (e.db > 0) {
            fprintf(out, "db %u: ", e.db);
        }
        if (e.kind == EFFECT_COMMAND) {
            print_command(out, e.argc, e.argv);
        } else if (e.kind == EFFECT_KEEP_REPLY) {
            fputs(effect_name(&e), out);
        } else {
            print_command(out, 2,
                          (struct bytes[]){bytes_of(effect_name(&e)), e.key});
        }
    }
}

static void print_proposal(FILE *out, const struct proposal *p)
{
    char session[SESSION_TEXT_MAX];
    if (proposal_version(p)->flags != 0) {
        fprintf(out, "v%u%s ", (unsigned)p->version, p->resp3 ? " resp3" : "");
    }
    if (p->db > 0) {
        fprintf(out, "db %u: ", p->db);
    }
    switch (p->kind) {
    case PROPOSAL_SWEEP:
        if (p->rewinds) {
            fprintf(out, "rewind the clock to %" PRIu64, p->clock_ms);
            break;
        }
        fprintf(out, "expire at most %" PRIu64 " keys, clock %" PRIu64,
                p->sweep_max, p->clock_ms);
        break;
    case PROPOSAL_LEVEL:
        fprintf(out, "raise the feature level to %u", (unsigned)p->level);
        break;
    case PROPOSAL_SESSION:
        fprintf(out, "%s the gateway session %s, epoch %" PRIu32,
                change_name(&p->change), session_text(&p->stamp, session),
                p->stamp.epoch);
        break;
    case PROPOSAL_TRANSACTION:
        print_transaction(out, p);
        break;
    case PROPOSAL_EFFECTS:
        print_effects(out, p);
        break;
    default:
        print_command(out, p->argc, p->argv);
        break;
    }
}

/* SET "key" "value" */
static void print_operation(FILE *out, const struct entry *o)
{
    fputs(operation_name(o->kind), out);
    if (o->kind != ENTRY_NOOP) {
        putc(' ', out);
        inspect_print_bytes(out, o->key.data, o->key.size, SHOW_ARGUMENT_BYTES);
    }
    if (o->kind == ENTRY_SET || o->kind == ENTRY_MOD) {
        putc(' ', out);
        inspect_print_bytes(out, o->value.data, o->value.size,
                            SHOW_ARGUMENT_BYTES);
    }
}

/* BATCH SET "a" "1"; DEL "b"; ... (100 operations) */
static void print_appended(FILE *out, const struct entry *e)
{
    unsigned n = 0;
    if (e->kind != ENTRY_BATCH) {
        print_operation(out, e);
        return;
    }
    fputs(operation_name(e->kind), out);
    for (struct entry rest = *e, op; entry_next(&rest, &op); n++) {
        if (n < SHOW_COMMANDS_MAX) {
            fputs(n == 0 ? " " : "; ", out);
            print_operation(out, &op);
        }
    }
    if (n > SHOW_COMMANDS_MAX) {
        fprintf(out, "; ... (%u operations)", n);
    }
}

/* An entry of another program or version: print its first bytes. */
static void print_unknown(FILE *out, const struct raftlog_entry *e)
{
    char hex[2 * SHOW_PREFIX_BYTES + 1];
    size_t n = e->size < SHOW_PREFIX_BYTES ? e->size : SHOW_PREFIX_BYTES;
    if (raft_kind_name(e->kind) != NULL) {
        fprintf(out, "%s ", raft_kind_name(e->kind));
    } else {
        char letter = e->kind >= 'A' && e->kind <= 'Z' ? (char)e->kind : '-';
        fprintf(out, "kind %u (%c) ", e->kind, letter);
    }
    fprintf(out, "%s%s", inspect_hex(hex, e->data, n),
            e->size > n ? "..." : "");
}

void inspect_entry_print(FILE *out, const struct inspect_row *row)
{
    const struct raftlog_entry *e = row->entry;
    struct entry o;
    if (row->has_proposal) {
        print_proposal(out, &row->proposal);
    } else if (entry_decode(e->kind, e->data, e->size, &o) == 0) {
        print_appended(out, &o);
    } else {
        print_unknown(out, e);
    }
}

/* ---- JSON -----------------------------------------------------------------*/

static void json_command(struct json_writer *w, const char *name, uint32_t argc,
                         const struct bytes *argv)
{
    json_open(w, name, '[');
    for (uint32_t i = 0; i < argc; i++) {
        json_bytes(w, NULL, argv[i].data, argv[i].size);
    }
    json_close(w, ']');
}

static void json_effects(struct json_writer *w, const struct proposal *p)
{
    struct byte_reader r =
        byte_reader(p->effects.list.data, p->effects.list.size);
    char session[SESSION_TEXT_MAX];
    json_bytes(w, "reply", p->effects.reply.data, p->effects.reply.size);
    json_open(w, "effects", '[');
    for (struct effect e; effects_next(&r, p->argv, &e);) {
        json_open(w, NULL, '{');
        if (e.kind == EFFECT_COMMAND) {
            json_uint(w, "db", e.db);
            json_command(w, "command", e.argc, e.argv);
        } else if (e.kind == EFFECT_KEEP_REPLY) {
            json_text(w, effect_name(&e), session_text(&e.stamp, session));
        } else {
            json_bytes(w, effect_name(&e), e.key.data, e.key.size);
        }
        json_close(w, '}');
    }
    json_close(w, ']');
}

static void json_proposal(struct json_writer *w, const struct proposal *p)
{
    const struct transaction *t = &p->transaction;
    struct byte_reader r = byte_reader(t->commands.data, t->commands.size);
    char session[SESSION_TEXT_MAX];
    if (p->rewinds) {
        json_bool(w, "rewind", true);
    } else if (p->kind == PROPOSAL_SWEEP) {
        json_uint(w, "sweep", p->sweep_max);
    } else if (p->kind == PROPOSAL_LEVEL) {
        json_uint(w, "feature_level", p->level);
    } else if (p->kind == PROPOSAL_SESSION) {
        json_text(w, "session_change", change_name(&p->change));
    } else if (p->kind == PROPOSAL_TRANSACTION) {
        json_uint(w, "watched", t->n_watches);
        json_open(w, "commands", '[');
        for (uint32_t i = 0; i < t->n_commands; i++) {
            uint32_t argc = transaction_next(&r, p->argv);
            json_command(w, NULL, argc, p->argv);
        }
        json_close(w, ']');
    } else if (p->kind == PROPOSAL_EFFECTS) {
        json_effects(w, p);
    } else {
        json_command(w, "command", p->argc, p->argv);
    }
    if (p->kind != PROPOSAL_SWEEP && p->kind != PROPOSAL_LEVEL) {
        json_uint(w, "db", p->db);
    }
    if (proposal_version(p)->flags != 0) {
        json_uint(w, "version", p->version);
        json_bool(w, "resp3", p->resp3);
    }
    if (p->stamp.session != 0) {
        json_text(w, "gateway_session", session_text(&p->stamp, session));
    }
    json_uint(w, "origin", member_number(p->origin));
    json_uint(w, "request_id", p->request_id);
    json_uint(w, "clock_ms", p->clock_ms);
    if (p->latest_ms != 0) {
        json_uint(w, "latest_ms", p->latest_ms);
    }
}

static void json_operation(struct json_writer *w, const struct entry *o)
{
    json_text(w, "operation", operation_name(o->kind));
    if (o->kind != ENTRY_NOOP) {
        json_bytes(w, "key", o->key.data, o->key.size);
    }
    if (o->kind == ENTRY_SET || o->kind == ENTRY_MOD) {
        json_bytes(w, "value", o->value.data, o->value.size);
    }
}

static void json_appended(struct json_writer *w, const struct entry *e)
{
    if (e->kind != ENTRY_BATCH) {
        json_operation(w, e);
        return;
    }
    json_text(w, "operation", operation_name(e->kind));
    json_open(w, "operations", '[');
    for (struct entry rest = *e, op; entry_next(&rest, &op);) {
        json_open(w, NULL, '{');
        json_operation(w, &op);
        json_close(w, '}');
    }
    json_close(w, ']');
}

void inspect_entry_json(struct json_writer *w, const struct inspect_row *row)
{
    const struct raftlog_entry *e = row->entry;
    struct entry o;
    json_text(w, "position", row->position);
    json_uint(w, "kind", e->kind);
    json_uint(w, "bytes", e->size);
    if (row->has_proposal) {
        json_proposal(w, &row->proposal);
    } else if (entry_decode(e->kind, e->data, e->size, &o) == 0) {
        json_appended(w, &o);
    } else {
        char hex[2 * SHOW_PREFIX_BYTES + 1];
        size_t n = e->size < SHOW_PREFIX_BYTES ? e->size : SHOW_PREFIX_BYTES;
        json_text(w, "hex", inspect_hex(hex, e->data, n));
    }
}
