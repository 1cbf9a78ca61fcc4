/* Copies and classifies a call; see call.h. */
#include "gateway/logic/call.h"

#include <assert.h>
#include <string.h>

#include "gateway/logic/pool.h"
#include "node/command/blocking.h"
#include "node/command/category.h"
#include "node/command/once.h"
#include "node/command/revision.h"
#include "node/wire/link_frame.h"

static size_t n_digits(size_t n)
{
    size_t digits = 1;

    for (; n >= 10; n /= 10) {
        digits++;
    }
    return digits;
}

static uint8_t *put_arg(uint8_t *at, struct bytes arg)
{
    size_t digits = n_digits(arg.size);

    *at++ = '$';
    for (size_t i = digits, n = arg.size; i > 0; i--, n /= 10) {
        at[i - 1] = (uint8_t)('0' + n % 10);
    }
    at += digits;
    *at++ = '\r';
    *at++ = '\n';
    if (arg.size > 0) {
        memcpy(at, arg.data, arg.size);
    }
    at += arg.size;
    *at++ = '\r';
    *at++ = '\n';
    return at;
}

static size_t encoded_size(struct bytes arg)
{
    return strlen("$\r\n\r\n") + n_digits(arg.size) + arg.size;
}

/* A plain call, whose arguments the caller fills. */
static struct call *allocate(uint32_t argc, size_t size)
{
    static const struct call plain = {.holds_writes = true};
    struct call *call = pool_alloc(sizeof *call + size);

    if (call != NULL) {
        *call = plain;
        call->argc = argc;
        call->size = size;
    }
    return call;
}

static struct call *copy_part(struct call_part part)
{
    struct call *call = allocate(part.argc, part.args.size);

    if (call != NULL) {
        memcpy(call->args, part.args.data, part.args.size);
    }
    return call;
}

struct call *call_new(uint32_t argc, const struct bytes *argv)
{
    struct call *call;
    size_t size = 0;
    uint8_t *at;

    for (uint32_t i = 0; i < argc; i++) {
        size += encoded_size(argv[i]);
    }
    call = allocate(argc, size);
    if (call == NULL) {
        return NULL;
    }
    at = call->args;
    for (uint32_t i = 0; i < argc; i++) {
        at = put_arg(at, argv[i]);
    }
    return call;
}

struct call *call_new_text(enum call_role role, struct bytes text)
{
    struct call *call = call_new(1, &text);

    if (call != NULL) {
        call->role = role;
    }
    return call;
}

struct call *call_new_refusal(const char *error, bool drops_reply)
{
    struct call *call = call_new_text(CALL_REFUSED, bytes_of(error));

    if (call != NULL) {
        call->holds_writes = true; /* it aborts an open transaction */
        call->drops_reply = drops_reply;
    }
    return call;
}

/* The write that pushes back popped elements which have reached no client. */
struct call *call_new_return(const struct undo_push *push)
{
    struct call *call =
        push->argv != NULL ? call_new(push->argc, push->argv) : NULL;

    if (call != NULL) {
        call->role = CALL_RETURN;
        call->is_write = true;
        call->n_elements = push->n_elements;
    }
    return call;
}

/* A call with the arguments of LINK_BATCH. */
static struct call *join(const struct call_part *parts, unsigned n)
{
    uint8_t counts[sizeof(uint16_t) * LINK_BATCH_REQUESTS_MAX], *at;
    struct byte_writer w = byte_writer(counts, sizeof counts);
    const struct bytes first = {counts, n * sizeof(uint16_t)};
    size_t size = encoded_size(first);
    uint32_t argc = 1;
    struct call *call;

    assert(first.size <= sizeof counts);
    for (unsigned i = 0; i < n; i++) {
        byte_put_u16(&w, (uint16_t)parts[i].argc);
        argc += parts[i].argc;
        size += parts[i].args.size;
    }
    call = allocate(argc, size);
    if (call == NULL) {
        return NULL;
    }
    at = put_arg(call->args, first);
    for (unsigned i = 0; i < n; i++) {
        at = mempcpy(at, parts[i].args.data, parts[i].args.size);
    }
    return call;
}

struct call *call_new_batch(const struct call *first, unsigned n)
{
    struct call_part parts[LINK_BATCH_REQUESTS_MAX];
    struct call *batch;

    assert(n > 0 && n <= LINK_BATCH_REQUESTS_MAX);
    for (unsigned i = 0; i < n; i++, first = call_after(first)) {
        parts[i] = (struct call_part){first->argc, call_args(first)};
    }
    batch = join(parts, n);
    if (batch != NULL) {
        batch->role = CALL_BATCH;
        batch->is_write = true;
    }
    return batch;
}

static void copy_exec_class(struct call *call, const struct call *exec)
{
    call->command = exec->command;
    call->role = CALL_EXEC;
    call->is_write = exec->is_write;
    call->holds_writes = exec->holds_writes;
    call->may_be_passed = exec->may_be_passed;
}

struct call *call_new_folded(const struct call *exec,
                             const struct call_part *parts, unsigned n)
{
    struct call *call = join(parts, n);

    if (call != NULL) {
        copy_exec_class(call, exec);
        call->n_folded = (uint16_t)(n - 1);
    }
    return call;
}

bool call_unfold(const struct call *folded, struct list *out)
{
    struct bytes rest = call_args(folded), arg;
    struct byte_reader counts;
    struct call *call = NULL;

    (void)call_next_arg(&rest, &arg);
    counts = byte_reader(arg.data, arg.size);
    for (unsigned i = 0; i <= folded->n_folded; i++) {
        struct call_part part = {byte_get_u16(&counts), rest};
        struct bytes name;

        (void)call_next_arg(&rest, &name);
        for (uint32_t k = 1; k < part.argc; k++) {
            (void)call_next_arg(&rest, &arg);
        }
        part.args.size -= rest.size;
        call = copy_part(part);
        if (call == NULL) {
            while (!list_is_empty(out)) {
                call_free(LIST_ITEM(list_pop(out), struct call, link));
            }
            return false;
        }
        call->command = command_find(name);
        call->role = i == 0 ? CALL_MULTI : CALL_QUEUED;
        call->holds_writes = false;
        list_append(out, &call->link);
    }
    copy_exec_class(call, folded);
    return true;
}

struct call *call_new_trimmed(const struct call *queued)
{
    struct call *call = allocate(0, 0);

    if (call != NULL) {
        call->command = queued->command;
        call->role = CALL_QUEUED;
    }
    return call;
}

struct call *call_copy(const struct call *call)
{
    struct call *copy = pool_alloc(call_memory(call));

    if (copy != NULL) {
        memcpy(copy, call, call_memory(call));
        copy->queued =
            (struct queue_entry){.waiting_ms = call->queued.waiting_ms,
                                 .was_sent = call->queued.was_sent};
        copy->stamp = (struct slots_claim){0};
    }
    return copy;
}

struct call *call_copy_unqueued(const struct call *queued)
{
    struct call *call = call_copy(queued);

    if (call != NULL) {
        call->role = CALL_PLAIN;
        call->holds_writes = true;
        call->is_setting = call->drops_reply = false;
    }
    return call;
}

struct call *call_copy_with(const struct call *call, const struct bytes *argv)
{
    struct call *copy = call_new(call->argc, argv);

    assert(call->stamp.sequence == 0);
    if (copy != NULL) {
        size_t size = copy->size;

        *copy = *call;
        copy->size = size;
    }
    return copy;
}

void call_free(struct call *call)
{
    if (call != NULL) {
        assert(call->stamp.sequence == 0);
        pool_free(call, call_memory(call));
    }
}

void call_hold_writes(struct call *call)
{
    assert(call->queued.state != CALL_SENT); /* queue.n_holding counts those */
    call->holds_writes = true;
}

void call_drop_reply(struct call *call)
{
    call->drops_reply = true;
}

bool call_runs_after_exec(const struct call *call)
{
    struct bytes rest = {call->args, call->size}, names[2];
    uint32_t n = 0;

    if (call->command == NULL) {
        return false;
    }
    while (n < 2 && call_next_arg(&rest, &names[n])) {
        n++;
    }
    return (command_called_flags(call->command, n, names) &
            COMMAND_AFTER_EXEC) != 0;
}

bool call_next_arg(struct bytes *rest, struct bytes *arg)
{
    size_t at = 1, size = 0;

    if (rest->size == 0) {
        return false;
    }
    for (; rest->data[at] != '\r'; at++) {
        size = 10 * size + (size_t)(rest->data[at] - '0');
    }
    *arg = (struct bytes){rest->data + at + 2, size};
    *rest = bytes_after(*rest, at + 2 + size + 2);
    return true;
}

struct bytes call_args_in(struct bytes request)
{
    size_t at = 1;

    if (request.data[0] != '*') {
        return (struct bytes){NULL, 0};
    }
    while (request.data[at] != '\r') {
        at++;
    }
    return bytes_after(request, at + 2);
}

/* ---- classes ---- */

bool call_is_about_subscriptions(const struct command *command)
{
    return command != NULL && (command->flags & COMMAND_SETS_CONNECTION) != 0 &&
           (command->categories & CATEGORY_PUBSUB) != 0;
}

bool call_selects(const struct call *call)
{
    struct bytes rest = call_args(call), name, number;
    unsigned db;

    return call->role == CALL_PLAIN && call->is_setting &&
           call->command->code == COMMAND_CODE_SELECT &&
           call_next_arg(&rest, &name) && call_next_arg(&rest, &number) &&
           command_parse_db(number, &db, NULL);
}

/* A subcommand with the wrong number of arguments changes nothing. */
static bool subcommand_fits(const struct command *c, uint32_t argc,
                            const struct bytes *argv)
{
    const struct command_subcommand *sub =
        argc > 1 ? command_subcommand_find(c, argv[1]) : NULL;

    return sub == NULL || command_arity_fits(sub->arity, argc);
}

/* A node refuses invalid arguments without an entry, and so stores no reply. */
static bool is_valid(const struct command *c, uint32_t argc,
                     const struct bytes *argv)
{
    struct buffer error = {0};
    bool passes = c->check == NULL || c->check(argc, argv, &error);

    buffer_close(&error);
    return passes;
}

/* Whether a valid request may wait for elements or changes. */
static bool may_block(const struct command *c, uint32_t argc,
                      const struct bytes *argv)
{
    struct blocking_call blocking;

    return c->code == COMMAND_CODE_CHANGES
               ? changes_may_wait(argc, argv)
               : blocking_describe(c, argc, argv, &blocking);
}

static bool kills_script(const struct command *c, const struct bytes *argv)
{
    return c->code == COMMAND_CODE_SCRIPT && command_is(argv[1], "KILL");
}

/* Advance argc and argv to the command after ONCE and its token, and return
 * that command. NULL: a node refuses the request. */
static const struct command *unwrap_once(uint32_t *argc,
                                         const struct bytes **argv)
{
    struct buffer error = {0};
    struct once_call once;
    const struct command *c = NULL;

    if (once_parse(*argc, *argv, &once, &error) && once.command_at < *argc) {
        *argc -= once.command_at;
        *argv += once.command_at;
        c = command_check_form(*argc, *argv, &error);
    }
    buffer_close(&error);
    return c != NULL && (c->flags & COMMAND_LOCAL) == 0 ? c : NULL;
}

/* ONCE always has a stamp. It holds later writes only if its command does. */
static void classify_plain(struct call *call, uint32_t argc,
                           const struct bytes *argv)
{
    const struct command *c = call->command;
    bool writes;

    if (c->code == COMMAND_CODE_ONCE) {
        call->is_write = true;
        c = unwrap_once(&argc, &argv);
    } else {
        call->is_unrepeatable = call->administers;
        call->kills_script = kills_script(c, argv);
    }
    if (c == NULL) {
        return;
    }
    writes = command_call_writes(c, argc, argv);
    call->is_write |= writes;
    call->is_blocking = ((c->categories & CATEGORY_BLOCKING) != 0 ||
                         c->code == COMMAND_CODE_CHANGES) &&
                        is_valid(c, argc, argv) && may_block(c, argc, argv);
    call->sets_caching = c->code == COMMAND_CODE_CLIENT && call->is_setting &&
                         command_is(argv[1], "CACHING");
    call->holds_writes = writes ? call->is_blocking || kills_script(c, argv) ||
                                      !is_valid(c, argc, argv)
                                : !call->sets_caching;
    call->may_be_passed =
        !call->is_write && !call->is_blocking &&
        (c->flags & (COMMAND_READ | COMMAND_LOCAL)) == COMMAND_READ;
}

/* Whether the command may remove an element from a queue, which then exists
 * only in the client: a job. Includes all that node/session/holder.h counts as
 * a pop, and scripts (COMMAND_TRIAL). */
static bool may_take_job(const struct command *c, bool is_in_multi)
{
    return (c->flags & (COMMAND_TAKES | COMMAND_MOVES | COMMAND_DRAINS |
                        COMMAND_TRIAL)) != 0 ||
           c->code == COMMAND_CODE_ONCE ||
           (is_in_multi && (c->flags & COMMAND_DISCARDS) != 0);
}

static void classify(struct call_context *x, struct call *call, uint32_t argc,
                     const struct bytes *argv)
{
    const struct command *c = call->command;
    uint64_t flags = command_called_flags(c, argc, argv);
    bool was_in_multi = x->is_in_multi;

    call->is_setting = (flags & COMMAND_SETS_CONNECTION) != 0 &&
                       subcommand_fits(c, argc, argv);
    call->changes_subscriptions = call_is_about_subscriptions(c);
    call->administers =
        (flags & (COMMAND_LOCAL | COMMAND_ADMIN | COMMAND_REPORTS)) ==
        (COMMAND_LOCAL | COMMAND_ADMIN);
    call->undo_code = undo_code_of(c, argc, argv);
    x->may_hold_job |= may_take_job(c, was_in_multi);
    switch (c->code) {
    case COMMAND_CODE_MULTI:
        call->role = was_in_multi ? CALL_PLAIN : CALL_MULTI;
        call->holds_writes = was_in_multi;
        x->n_multi_pops = was_in_multi ? x->n_multi_pops : 0;
        x->is_in_multi = true;
        return;
    case COMMAND_CODE_WATCH:
        call->role = CALL_WATCH;
        return;
    case COMMAND_CODE_EXEC:
        call->role = was_in_multi ? CALL_EXEC : CALL_PLAIN;
        call->is_write = x->multi_writes;
        call->n_elements = x->n_multi_pops;
        call->holds_writes = !x->multi_writes || x->multi_holds;
        call->may_be_passed =
            was_in_multi && !x->multi_writes && !x->multi_holds;
        break;
    case COMMAND_CODE_DISCARD:
        call->role = was_in_multi ? CALL_DISCARD : CALL_PLAIN;
        break;
    case COMMAND_CODE_RESET:
        x->is_muted = false;
        break;
    default:
        if (was_in_multi) {
            call->role = CALL_QUEUED;
            call->holds_writes =
                !command_may_queue(c) && (flags & COMMAND_AFTER_EXEC) == 0;
            x->n_multi_pops += call->undo_code != 0;
            x->multi_writes |= (c->flags & COMMAND_WRITE) != 0;
            x->multi_holds |=
                call->is_setting || (flags & COMMAND_AFTER_EXEC) != 0;
        } else if (c->code == COMMAND_CODE_UNWATCH) {
            call->role = CALL_UNWATCH;
        } else {
            classify_plain(call, argc, argv);
        }
        return;
    }
    x->is_in_multi = x->multi_writes = x->multi_holds = false;
}

/* Apply CLIENT REPLY; false: this is another request. The gateway drops the
 * replies itself, because it needs one from the node for each call. */
static bool sets_replies(struct call_context *x, uint32_t argc,
                         const struct bytes *argv)
{
    if (argc != 3 || x->is_in_multi || !command_is(argv[1], "REPLY")) {
        return false;
    }
    if (command_is(argv[2], "SKIP")) {
        x->skips_reply = true;
    } else if (command_is(argv[2], "ON") || command_is(argv[2], "OFF")) {
        x->is_muted = command_is(argv[2], "OFF");
    } else {
        return false;
    }
    return true;
}

bool call_classify_part(struct call_context *context, uint32_t argc,
                        const struct bytes *argv, struct call *out)
{
    const struct command *c = command_find(argv[0]);

    if (c == NULL || !command_arity_fits(c->arity, argc) ||
        (c->code != COMMAND_CODE_MULTI && !context->is_in_multi) ||
        context->is_muted || context->skips_reply) {
        return false;
    }
    out->command = c;
    out->role = CALL_PLAIN;
    classify(context, out, argc, argv);
    return out->role == CALL_QUEUED
               ? command_may_queue(c) && !context->multi_holds &&
                     !out->administers && out->undo_code == 0
               : out->role == CALL_MULTI || out->role == CALL_EXEC;
}

struct call *call_classify(struct call_context *context, uint32_t argc,
                           const struct bytes *argv, struct bytes args)
{
    const struct command *c = command_find(argv[0]);
    uint16_t code = c != NULL ? c->code : 0;
    bool is_skipped = context->skips_reply;
    struct call *call;

    context->skips_reply = false;
    if (code == COMMAND_CODE_QUIT) {
        call = call_new_text(CALL_FINAL, bytes_of("+OK\r\n"));
    } else if (code == COMMAND_CODE_SHUTDOWN) {
        call = call_new_text(CALL_REFUSED,
                             bytes_of("ERR SHUTDOWN is not available "
                                      "through a gateway; ask a node"));
    } else if (code == COMMAND_CODE_CLIENT &&
               sets_replies(context, argc, argv)) {
        call = call_new_text(CALL_LOCAL, bytes_of("+OK\r\n"));
        is_skipped = context->skips_reply;
    } else if ((call = args.size > 0 ? copy_part((struct call_part){argc, args})
                                     : call_new(argc, argv)) == NULL) {
        return NULL;
    } else if (c != NULL && command_arity_fits(c->arity, argc)) {
        call->command = c;
        classify(context, call, argc, argv);
    } else if (context->is_in_multi && code == COMMAND_CODE_EXEC) {
        call->role = CALL_EXEC; /* wrong arity, which ends the transaction */
        context->is_in_multi = context->multi_writes = false;
    } else if (context->is_in_multi) {
        call->role = CALL_QUEUED; /* its error aborts the transaction */
    }
    if (call != NULL) {
        call->drops_reply =
            (context->is_muted || is_skipped) && !call->changes_subscriptions;
    }
    return call;
}

struct call *call_refuse_next(struct call_context *context, const char *error)
{
    bool drops_reply = context->is_muted || context->skips_reply;

    context->skips_reply = false;
    return call_new_refusal(error, drops_reply);
}

void call_correct_context(struct call_context *context, bool is_in_multi)
{
    if (context->is_in_multi != is_in_multi) {
        context->is_in_multi = is_in_multi;
        context->multi_writes = context->multi_holds = false;
    }
}
