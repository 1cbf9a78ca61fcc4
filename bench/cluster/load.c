/* See load.h. */
#include "bench/cluster/load.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

#include "bench/cluster/link.h"
#include "bench/cluster/live.h"
#include "bench/cluster/pick.h"
#include "bench/cluster/reply.h"
#include "bench/cluster/values.h"
#include "util/number.h"

enum {
    INPUT_BYTES = 256 * 1024,
    REQUEST_BYTES = 512 /* without values */
};

static const uint64_t tick_ns = NS_PER_MS;      /* for timeouts and retries */
static const uint64_t retry_ns = 5 * NS_PER_MS; /* when no node accepts */
/* After an error reply: a closed loop must not flood a node that refuses. */
static const uint64_t error_pause_ns = NS_PER_MS;
/* No try begins later. Far below the 60 s for which a token is kept. */
static const uint64_t repeat_limit_ns = 15 * NS_PER_S;

struct connection {
    struct watch watch;
    struct link link;
    bool is_leaving; /* closes when no request is in flight */
    unsigned number, node;
    unsigned n_failures;    /* connections since the last reply */
    uint64_t pause_until;   /* 0: no pause */
    uint64_t connect_until; /* then the next node is tried */
    struct op *ops;         /* a ring of the requests in flight */
    unsigned first, n_in_flight;
    unsigned n_repeated; /* the first of them, from an earlier connection */
    uint64_t opened_at;
    char *out;
    size_t n_out;
    struct reply reply;
};

static struct {
    struct load_options options;
    const struct endpoint_list *nodes;
    struct history *history;
    struct connection *connections;
    enum load_phase phase;
    uint32_t next_key;                 /* of LOAD_FILL and LOAD_READ_ALL */
    uint32_t unread[LOAD_CLIENTS_MAX]; /* keys whose last read failed */
    unsigned n_unread;
    uint64_t n_pushes, n_delivered;
    bool is_empty[LOAD_LISTS]; /* as LOAD_DRAIN has found */
    unsigned next_list;
    uint64_t next_value;
    uint64_t *last_values; /* of each key, as far as known */
    double next_start_ns;  /* intended, with a rate */
    unsigned next_connection;
    unsigned n_in_flight;
    unsigned leader;
    uint64_t next_tick;
    uint64_t succeeded_at;
    unsigned n_writes; /* in flight */
    uint64_t n_retries;
    bool has_written, is_full;
    bool has_abandoned[ENDPOINT_LIST_MAX]; /* by node */
    char first_error[4 * REPLY_TEXT_MAX];
} load;

static char input[INPUT_BYTES];

/* The keys of LOAD_FILL: all but the counters. */
static uint32_t count_filled(const struct load_options *o)
{
    return o->n_keys + o->n_idle_keys;
}

/* The keys of LOAD_READ_ALL: all but the lists. */
static uint32_t count_read(const struct load_options *o)
{
    return count_filled(o) + (o->mix[OP_INCR] > 0 ? o->n_keys : 0);
}

/* The bound ends the drain of a server that invents jobs without end. */
static bool must_drain(void)
{
    return !load_is_drained() && load.n_delivered < 2 * load.n_pushes + 1000;
}

/* Requests per second in this phase; 0: closed loop. */
static double rate_now(void)
{
    return load.phase == LOAD_MIX ? load.options.rate : load.options.setup_rate;
}

/* ---- requests ------------------------------------------------------------*/

/* A value is its number, padded to the wanted size. */
static size_t value_size(uint64_t value, char digits[24])
{
    size_t n = (size_t)snprintf(digits, 24, "%" PRIu64 ":", value);
    return n > load.options.value_bytes ? n : load.options.value_bytes;
}

static void put(struct connection *c, const char *data, size_t size)
{
    memcpy(c->out + c->n_out, data, size);
    c->n_out += size;
}

static void put_string(struct connection *c, const char *data, size_t size)
{
    char head[24];
    put(c, head, (size_t)snprintf(head, sizeof head, "$%zu\r\n", size));
    put(c, data, size);
    put(c, "\r\n", 2);
}

static void put_value(struct connection *c, uint64_t value)
{
    char digits[24], head[24];
    size_t size = value_size(value, digits), n = strlen(digits);
    put(c, head, (size_t)snprintf(head, sizeof head, "$%zu\r\n", size));
    put(c, digits, n);
    put(c, values_text(value), size - n);
    put(c, "\r\n", 2);
}

/* Client and start identify a request of this run, and the prefix the run. */
static void put_token(struct connection *c, const struct op *op)
{
    char token[KEY_NAME_MAX + 32];
    put_string(c, "ONCE", 4);
    put_string(c, token,
               (size_t)snprintf(token, sizeof token, "%s%x:%" PRIx64,
                                key_get_prefix(), (unsigned)op->client,
                                op->start));
}

static void put_request(struct connection *c, const struct op *op)
{
    static const struct {
        const char *name;
        int n_words;
    } commands[OP_KINDS] = {{"$3\r\nGET\r\n", 2}, {"$3\r\nSET\r\n", 3},
                            {"$3\r\nSET\r\n", 5}, {"$4\r\nINCR\r\n", 2},
                            {"$3\r\nDEL\r\n", 2}, {"$5\r\nRPUSH\r\n", 3},
                            {"$4\r\nLPOP\r\n", 2}};
    bool has_token = load.options.retry == LOAD_RETRY_ONCE && op_is_write(op);
    int n_words = commands[op->kind].n_words + (has_token ? 2 : 0);
    char key[KEY_NAME_MAX], head[] = {'*', (char)('0' + n_words), '\r', '\n'};
    put(c, head, sizeof head);
    if (has_token) {
        put_token(c, op);
    }
    put(c, commands[op->kind].name, strlen(commands[op->kind].name));
    put_string(c, key, key_name(key, op->key));
    if (op_has_value(op)) {
        put_value(c, op->value);
    }
    if (op->kind == OP_CAS) {
        put_string(c, "IFEQ", 4);
        put_value(c, op->expected);
    }
}

/* The next request of the phase. Returns false if there is none. */
static bool choose(struct op *op)
{
    const struct load_options *o = &load.options;
    memset(op, 0, sizeof *op);
    if (load.phase == LOAD_MIX) {
        op->kind = (uint8_t)pick_kind();
        op->key = op->kind == OP_PUSH || op->kind == OP_POP
                      ? pick_below(LOAD_LISTS) | KEY_LIST
                      : pick_key();
        load.n_pushes += op->kind == OP_PUSH;
        if (op->kind == OP_INCR || (op->kind == OP_GET && pick_counter())) {
            op->key |= KEY_COUNTER;
        }
    } else if (load.phase == LOAD_FILL && load.next_key < count_filled(o)) {
        op->kind = OP_SET;
        op->key = load.next_key++;
    } else if (load.phase == LOAD_DRAIN && must_drain()) {
        do {
            load.next_list = (load.next_list + 1) % LOAD_LISTS;
        } while (load.is_empty[load.next_list]);
        op->kind = OP_POP;
        op->key = load.next_list | KEY_LIST;
    } else if (load.n_unread > 0) {
        op->kind = OP_GET;
        op->key = load.unread[--load.n_unread];
    } else if (load.phase == LOAD_READ_ALL && load.next_key < count_read(o)) {
        op->kind = OP_GET;
        op->key = load_key_at(o, load.next_key++);
    } else {
        return false;
    }
    if (op->kind == OP_CAS) {
        op->expected = (uint32_t)load.last_values[op->key];
        op->kind = op->expected == VALUE_MISSING ? OP_SET : OP_CAS;
    }
    if (op_has_value(op)) {
        op->value = load.next_value++;
    }
    return true;
}

static bool is_open(const struct connection *c)
{
    return c->link.state == LINK_OPEN;
}

static bool is_closed(const struct connection *c)
{
    return c->link.state == LINK_CLOSED;
}

static bool can_start(const struct connection *c, uint64_t now)
{
    return is_open(c) && !c->is_leaving && now >= c->pause_until &&
           c->n_in_flight < load.options.pipeline;
}

/* Queue one request. Returns false if there is none. */
static bool start(struct connection *c, uint64_t intended, uint64_t now)
{
    unsigned slot = (c->first + c->n_in_flight) % load.options.pipeline;
    struct op *op = &c->ops[slot];
    if (!choose(op)) {
        return false;
    }
    op->client = (uint16_t)(c->number * load.options.pipeline + slot);
    op->start = now;
    op->wait_us = (uint32_t)number_min((now - intended) / 1000, UINT32_MAX);
    put_request(c, op);
    c->n_in_flight++;
    load.n_in_flight++;
    load.n_writes += op_is_write(op);
    return true;
}

static void finish(struct connection *c, enum outcome outcome, uint64_t now)
{
    struct op *op = &c->ops[c->first];
    op->end = now;
    op->outcome = (uint8_t)outcome;
    history_add(load.history, op);
    if (load.phase == LOAD_READ_ALL && outcome != OUTCOME_OK) {
        load.unread[load.n_unread++] = op->key;
    }
    c->first = (c->first + 1) % load.options.pipeline;
    c->n_in_flight--;
    c->n_repeated -= c->n_repeated > 0;
    load.n_in_flight--;
    load.n_writes -= op_is_write(op);
    load.has_written |= op_is_write(op) && outcome != OUTCOME_ERROR;
    if (outcome == OUTCOME_OK) {
        load.succeeded_at = now;
        load.has_abandoned[c->node] = false;
    }
}

/* Whether the first request in flight gets another try. */
static bool may_repeat(const struct connection *c, uint64_t now)
{
    return load.options.retry != LOAD_RETRY_NONE &&
           now < c->ops[c->first].start + repeat_limit_ns;
}

/* Queue the requests that the previous connection has left. */
static void repeat_all(struct connection *c, uint64_t now)
{
    c->opened_at = now;
    c->n_repeated = c->n_in_flight;
    for (unsigned i = 0; i < c->n_in_flight; i++) {
        struct op *op = &c->ops[(c->first + i) % load.options.pipeline];
        op->result = 0;
        put_request(c, op);
        load.n_retries += op_is_write(op);
    }
}

/* ---- connections ---------------------------------------------------------*/

static unsigned home_of(const struct connection *c)
{
    return load.options.leader_only ? load.leader
                                    : c->number % (unsigned)load.nodes->n_items;
}

static void open_connection(struct connection *c)
{
    link_open(&c->link, load.options.has_gateway ? LINK_GATEWAY : c->node,
              &c->watch);
    c->connect_until = now_ns() + load.options.timeout_ns;
}

static void close_connection(struct connection *c, uint64_t now)
{
    while (c->n_in_flight > 0 && !may_repeat(c, now)) {
        /* A read has no effect that could be unknown. */
        finish(c,
               c->ops[c->first].kind == OP_GET ? OUTCOME_ERROR
                                               : OUTCOME_UNKNOWN,
               now);
    }
    link_close(&c->link);
    c->is_leaving = false;
    c->n_out = 0;
    memset(&c->reply, 0, sizeof c->reply);
}

/* Move to the next node; wait a little if none accepts a connection. */
static void reconnect(struct connection *c, uint64_t now)
{
    unsigned n_nodes = (unsigned)load.nodes->n_items;
    close_connection(c, now);
    c->node = load.options.leader_only ? load.leader : (c->node + 1) % n_nodes;
    if (c->n_failures++ < n_nodes) {
        open_connection(c);
    }
    if (is_closed(c)) {
        c->pause_until = now + retry_ns;
        c->n_failures = 0;
    }
}

/* Returns false if the connection is lost. */
static bool flush(struct connection *c)
{
    ssize_t n = c->n_out == 0 ? 0 : link_send(&c->link, c->out, c->n_out);
    if (n < 0) {
        return false;
    }
    if (n > 0) {
        c->n_out -= (size_t)n;
        memmove(c->out, c->out + n, c->n_out);
    }
    if (c->n_out > 0) {
        link_want_send(&c->link, true);
    }
    return true;
}

/* ---- replies -------------------------------------------------------------*/

static uint64_t read_value(const struct op *op, const struct reply *r)
{
    char digits[24], *end;
    uint64_t value = strtoull(r->text, &end, 10);
    if (r->is_null) {
        return VALUE_MISSING;
    }
    if ((op->key & KEY_COUNTER) != 0) {
        return *end == '\0' ? value : VALUE_INVALID;
    }
    return *end == ':' && value != VALUE_MISSING &&
                   r->size == value_size(value, digits)
               ? value
               : VALUE_INVALID;
}

static bool has_code(const struct reply *r, const char *code)
{
    return r->type == '-' && strncmp(r->text, code, strlen(code)) == 0;
}

/* Returns false if the request must be repeated on another node. */
static bool take_reply(struct connection *c, uint64_t now)
{
    const struct reply *r = &c->reply;
    struct op *op = &c->ops[c->first];
    if (c->n_in_flight == 0) {
        die("%s:%u sent a reply without a request",
            load.nodes->items[c->node].host,
            (unsigned)load.nodes->items[c->node].port);
    }
    if ((has_code(r, "UNKNOWN") || has_code(r, "CLUSTERDOWN")) &&
        may_repeat(c, now)) {
        return false;
    }
    c->n_failures = 0;
    if (r->type == '-') {
        /* A refusal does not exclude that an earlier try was executed. */
        bool is_unknown = has_code(r, "UNKNOWN") || c->n_repeated > 0;
        if (load.first_error[0] == '\0') {
            err_escape(load.first_error, sizeof load.first_error, r->text,
                       r->n_text);
            live_note("first error: -%s", load.first_error);
        }
        if (load.phase == LOAD_FILL && load.options.stops_when_full &&
            has_code(r, "OOM")) {
            load.is_full = true;
            load.phase = LOAD_STOP;
        }
        op->result = RESULT_REFUSED;
        c->pause_until = now + error_pause_ns;
        finish(c,
               is_unknown && op_is_write(op) ? OUTCOME_UNKNOWN : OUTCOME_ERROR,
               now);
        return true;
    }
    if (op->kind == OP_GET) {
        op->result = read_value(op, r);
    } else if (op->kind == OP_POP) {
        op->result = read_value(op, r);
        load.n_delivered += !r->is_null;
        load.is_empty[op->key & ~KEY_LIST] |=
            r->is_null && load.phase == LOAD_DRAIN;
    } else if (op->kind == OP_CAS) {
        op->result = !r->is_null;
    } else {
        op->result = strtoull(r->text, NULL, 10);
    }
    if ((op->key & (KEY_COUNTER | KEY_LIST)) == 0) {
        uint64_t *last = &load.last_values[op->key];
        *last = op->kind == OP_GET                     ? op->result
                : op->kind == OP_DEL                   ? VALUE_MISSING
                : op->kind == OP_SET || op->result > 0 ? op->value
                                                       : *last;
    }
    if (load.phase == LOAD_MIX && load.options.pause_ns > 0) {
        c->pause_until = now + pick_pause(load.options.pause_ns);
    }
    finish(c, OUTCOME_OK, now);
    return true;
}

/* Returns as link_receive does; also -1 if the connection must move. */
static ssize_t receive(struct connection *c, uint64_t now)
{
    ssize_t n = link_receive(&c->link, input, sizeof input);
    const char *at = input;
    while (n > 0 && at < input + n) {
        if (reply_parse(&c->reply, &at, input + n) && !take_reply(c, now)) {
            return -1;
        }
    }
    return n;
}

/* ---- steps ---------------------------------------------------------------*/

/* Closed loop. */
static bool start_all(struct connection *c, uint64_t now)
{
    if (rate_now() <= 0) {
        while (can_start(c, now) && start(c, now, now)) {
        }
    }
    return flush(c);
}

static void connection_ready(struct watch *w, uint32_t events)
{
    struct connection *c = (struct connection *)w;
    uint64_t now = now_ns();
    if (!is_open(c)) {
        bool has_failed = !link_advance(&c->link);
        if (!has_failed && is_open(c)) {
            repeat_all(c, now);
            has_failed = !start_all(c, now);
        }
        if (has_failed) {
            reconnect(c, now);
        }
        return;
    }
    if ((events & EPOLLOUT) != 0) {
        link_want_send(&c->link, false);
    }
    if ((events & EPOLLRDHUP) != 0) {
        /* The node has ended the connection: no request may follow. */
        while (receive(c, now) > 0) {
        }
        reconnect(c, now);
        return;
    }
    if (((events & ~(uint32_t)EPOLLOUT) != 0 && receive(c, now) < 0) ||
        !start_all(c, now)) {
        reconnect(c, now);
    }
}

/* Timeouts, retries, and connections that leave a node. */
static void tick(uint64_t now)
{
    for (unsigned i = 0; i < load.options.n_connections; i++) {
        struct connection *c = &load.connections[i];
        uint64_t sent_at =
            c->n_repeated > 0 ? c->opened_at : c->ops[c->first].start;
        bool is_late = is_open(c) && c->n_in_flight > 0 &&
                       now > sent_at + load.options.timeout_ns;
        if (is_late) {
            c->ops[c->first].result = RESULT_REFUSED;
            load.has_abandoned[c->node] |= load.n_writes > 0;
        }
        if (is_late ||
            (!is_closed(c) && !is_open(c) && now > c->connect_until)) {
            reconnect(c, now);
        } else if (c->is_leaving && c->n_in_flight == 0) {
            close_connection(c, now);
            c->node = home_of(c);
            open_connection(c);
        } else if (is_closed(c) && now >= c->pause_until) {
            reconnect(c, now);
        } else if (c->pause_until != 0 && now >= c->pause_until) {
            c->pause_until = 0;
            if (is_open(c) && !start_all(c, now)) {
                reconnect(c, now);
            }
        }
    }
}

/* Open loop: start what is due on the next free connections. Returns the next
 * intended start. */
static uint64_t start_due(uint64_t now)
{
    unsigned n = load.options.n_connections, n_busy = 0;
    /* The setup rate is a limit, so no burst makes up for a stall. */
    if (load.phase != LOAD_MIX &&
        load.next_start_ns < (double)(now - tick_ns)) {
        load.next_start_ns = (double)(now - tick_ns);
    }
    while (load.next_start_ns <= (double)now && n_busy < n) {
        struct connection *c = &load.connections[load.next_connection];
        load.next_connection = (load.next_connection + 1) % n;
        if (!can_start(c, now)) {
            n_busy++;
            continue;
        }
        n_busy = 0;
        if (!start(c, (uint64_t)load.next_start_ns, now)) {
            return NEVER;
        }
        load.next_start_ns += (double)NS_PER_S / rate_now();
        if (!flush(c)) {
            reconnect(c, now);
        }
    }
    return n_busy < n ? (uint64_t)load.next_start_ns : NEVER;
}

uint64_t load_step(uint64_t now)
{
    uint64_t next = NEVER;
    if (now >= load.next_tick) {
        tick(now);
        load.next_tick = now + tick_ns;
    }
    if (rate_now() > 0) {
        next = start_due(now);
    }
    return next < load.next_tick ? next : load.next_tick;
}

void load_begin(enum load_phase phase)
{
    uint64_t now = now_ns();
    load.phase = phase;
    load.next_key = load.n_unread = 0;
    load.next_start_ns = (double)now;
    for (unsigned i = 0; i < load.options.n_connections; i++) {
        struct connection *c = &load.connections[i];
        if (is_open(c) && !start_all(c, now)) {
            reconnect(c, now);
        }
    }
}

bool load_is_done(void)
{
    uint32_t n_keys = load.phase == LOAD_READ_ALL ? count_read(&load.options)
                                                  : count_filled(&load.options);
    return load.phase != LOAD_MIX && load.n_in_flight == 0 &&
           load.n_unread == 0 &&
           (load.phase == LOAD_DRAIN
                ? !must_drain()
                : load.phase == LOAD_STOP || load.next_key >= n_keys);
}

void load_abandon(void)
{
    load.phase = LOAD_STOP;
    load.options.retry = LOAD_RETRY_NONE;
    for (unsigned i = 0; i < load.options.n_connections; i++) {
        close_connection(&load.connections[i], now_ns());
    }
}

bool load_is_drained(void)
{
    return memchr(load.is_empty, false, sizeof load.is_empty) == NULL;
}

uint64_t load_count_queued(void)
{
    return number_excess(load.n_pushes, load.n_delivered);
}

void load_set_leader(unsigned node)
{
    load.leader = node;
    if (load.options.leader_only) {
        load_balance();
    }
}

void load_balance(void)
{
    for (unsigned i = 0; i < load.options.n_connections; i++) {
        struct connection *c = &load.connections[i];
        c->is_leaving = is_open(c) && c->node != home_of(c);
    }
}

uint64_t load_succeeded_at(void)
{
    return load.succeeded_at;
}

bool load_may_have_written(void)
{
    return load.has_written || load.n_writes > 0;
}

bool load_has_abandoned_writes(void)
{
    return memchr(load.has_abandoned, true, sizeof load.has_abandoned) != NULL;
}

bool load_is_full(void)
{
    return load.is_full;
}

uint64_t load_count_retries(void)
{
    return load.n_retries;
}

const char *load_first_error(void)
{
    return load.first_error[0] != '\0' ? load.first_error : NULL;
}

bool load_has_writes(const struct load_options *options)
{
    const unsigned *mix = options->mix;
    return mix[OP_SET] + mix[OP_CAS] + mix[OP_INCR] + mix[OP_DEL] > 0 ||
           load_has_jobs(options);
}

bool load_has_jobs(const struct load_options *options)
{
    return options->mix[OP_PUSH] + options->mix[OP_POP] > 0;
}

uint32_t load_count_keys(const struct load_options *options)
{
    return count_read(options) + (load_has_jobs(options) ? LOAD_LISTS : 0);
}

uint32_t load_key_at(const struct load_options *options, uint32_t i)
{
    uint32_t n_filled = count_filled(options), n_read = count_read(options);
    return i < n_filled ? i
           : i < n_read ? (i - n_filled) | KEY_COUNTER
                        : (i - n_read) | KEY_LIST;
}

void load_open(const struct load_options *options,
               const struct endpoint_list *nodes, struct history *history)
{
    unsigned n = options->n_connections;
    load.options = *options;
    load.nodes = nodes;
    load.history = history;
    load.next_value = VALUE_FIRST;
    load.connections = calloc(n, sizeof *load.connections);
    load.last_values =
        calloc(count_filled(options) + 1, sizeof *load.last_values);
    load.phase = LOAD_STOP;
    if (load.connections == NULL || load.last_values == NULL) {
        die("no memory for %u connections", n);
    }
    pick_open(options);
    values_open(options);
    for (unsigned i = 0; i < n; i++) {
        struct connection *c = &load.connections[i];
        c->watch.ready = connection_ready;
        c->number = i;
        c->node = home_of(c);
        c->ops = calloc(options->pipeline, sizeof *c->ops);
        c->out = malloc(options->pipeline *
                        (2 * options->value_bytes + REQUEST_BYTES));
        if (c->ops == NULL || c->out == NULL) {
            die("no memory for %u connections", n);
        }
        open_connection(c);
    }
}
