/* Watches one node with MONITOR; see sampler.h. */
#include "cli/diagnose/sampler.h"

#include <stdlib.h>

#include "cli/cluster/race.h"
#include "cli/data/transfer.h"
#include "cli/output/clock.h"

enum {
    TIME_SHARE = 20,
    CREDIT_MAX_US = 25000,
    UNPAID_MAX_US = 25000,
    /* The price of a line is well above the time to write it, because MONITOR
     * also makes a node use smaller batches. */
    LINE_US = 25,
    BYTES_PER_US = 50,
    TICK_MS = 10,
    RETRY_MS = 250,
    HELD_BYTES_MAX = 8 * 1024 * 1024,
    OWN_COMMANDS = 4 /* of one connection: AUTH, INFO, MONITOR and RESET */
};

static int64_t credit_max_us(const struct sampler *s)
{
    int64_t us = s->interval_ms * 1000 / (2 * (int64_t)TIME_SHARE);

    return us < CREDIT_MAX_US ? us : CREDIT_MAX_US;
}

/* Count the held lines, which also stand for n_missed commands. */
static void count_held(struct sampler *s, uint64_t n_missed)
{
    char *at = (char *)buffer_data(&s->held);
    size_t left = buffer_size(&s->held);

    for (char *end; left > 0 && (end = memchr(at, '\n', left)) != NULL;) {
        size_t size = (size_t)(end - at);

        traffic_count(s->traffic, at, size,
                      1 + (double)n_missed / (double)s->n_held);
        at += size + 1;
        left -= size + 1;
    }
    s->traffic->tables[TRAFFIC_KEYS].failed |= s->held.failed;
    s->n_seen += s->n_held;
    s->n_missed += n_missed;
    s->n_held = 0;
    buffer_truncate(&s->held, 0);
}

/* Call a command whose reply must have this type.
 * The caller frees *reply. Errors: those of conn_call and conn_fail_reply. */
static int ask(struct sampler *s, struct request command, int type,
               redisReply **reply)
{
    bool sent;
    int rc = conn_call(&s->conn, &command, clock_now_ms() + s->timeout_ms,
                       reply, &sent, &s->error);

    if (rc == 0 && (*reply)->type != type) {
        rc = conn_fail_reply(&s->conn, ERR_INVALID, "rejected by", *reply,
                             &s->error);
        freeReplyObject(*reply);
        *reply = NULL;
    }
    return rc;
}

/* Connect, and count the held lines. With has_gap, commands were missed. */
static int reconnect(struct sampler *s, bool has_gap)
{
    const struct request info = {2, (const char *[]){"INFO", "stats"}, NULL};
    redisReply *reply = NULL;
    char text[32] = "";

    conn_close(&s->conn);
    int rc = conn_open(&s->conn, &s->endpoint, clock_now_ms() + s->timeout_ms,
                       &s->error);
    rc = rc == 0 ? ask(s, info, REDIS_REPLY_STRING, &reply) : rc;
    if (rc == 0) {
        info_text(reply->str, "total_commands_processed", text, sizeof(text));
    }
    uint64_t n = strtoull(text, NULL, 10);
    has_gap &= s->n_expected > 0 && n > s->n_expected;
    count_held(s, has_gap ? n - s->n_expected : 0);
    s->n_expected = rc == 0 ? n + OWN_COMMANDS : 0;
    freeReplyObject(reply);
    return rc;
}

void sampler_pay(struct sampler *s, int64_t price_us, int64_t passed_us)
{
    int64_t unpaid_us = s->unpaid_us + passed_us;
    int64_t paid_us = price_us < unpaid_us ? price_us : unpaid_us;

    s->credit_us += passed_us / TIME_SHARE - paid_us;
    unpaid_us -= paid_us;
    s->unpaid_us = unpaid_us < UNPAID_MAX_US ? unpaid_us : UNPAID_MAX_US;
}

/* Wait for a moment, hold the lines that have arrived, and pay for them.
 * Returns 1 after the reply to RESET, else 0. Errors: ERR_IO, ERR_PROTOCOL. */
static int receive(struct sampler *s, int64_t *last_us, struct err_info *info)
{
    redisReply *reply = NULL;
    int64_t price_us = 0;
    int rc = race_poll(s->conn.redis->fd, POLLIN, clock_now_ms() + TICK_MS) != 0
                 ? conn_fill(&s->conn, info)
                 : 0;

    while (rc == 0 && (rc = conn_take_reply(&s->conn, &reply, info)) == 0 &&
           reply != NULL) {
        if (reply->type != REDIS_REPLY_STATUS) {
            rc = conn_fail_reply(&s->conn, ERR_PROTOCOL, "rejected by", reply,
                                 info);
        } else if (strcmp(reply->str, "RESET") == 0) {
            rc = 1;
        } else {
            buffer_append(&s->held, reply->str, reply->len);
            buffer_append(&s->held, "\n", 1);
            s->n_held++;
            s->n_expected++;
            price_us += LINE_US + (int64_t)reply->len / BYTES_PER_US;
        }
        freeReplyObject(reply);
    }
    int64_t passed_us = clock_now_us() - *last_us;
    *last_us += passed_us;
    sampler_pay(s, price_us, passed_us);
    return rc;
}

/* Monitor until the end or until the credit is spent. Returns whether the time
 * has ended. A lost connection only ends the window, because a node drops a
 * monitor that lags. */
static bool watch_window(struct sampler *s, int64_t end_ms)
{
    static const char reset[] = "*1\r\n$5\r\nRESET\r\n";
    const struct iovec part = {(void *)reset, sizeof(reset) - 1};
    int64_t last_us = clock_now_us();
    struct err_info ignored;
    bool has_ended = false;
    size_t written = 0;
    int rc = 0;

    s->unpaid_us = 0;
    while (rc == 0 && s->credit_us > 0 && !has_ended) {
        if (s->credit_us >= credit_max_us(s)) {
            s->credit_us = credit_max_us(s);
            count_held(s, 0);
        } else if (buffer_size(&s->held) > HELD_BYTES_MAX) {
            break;
        }
        rc = receive(s, &last_us, &ignored);
        has_ended = clock_now_ms() >= end_ms || race_is_over();
    }
    int64_t limit_ms = clock_now_ms() + s->timeout_ms;
    rc = rc == 0 ? conn_write(&s->conn, &part, 1, &written, &ignored) : rc;
    while (rc == 0 && written == part.iov_len && clock_now_ms() < limit_ms &&
           !race_is_over()) {
        rc = receive(s, &last_us, &ignored);
    }
    conn_close(&s->conn);
    return has_ended && rc == 1;
}

static void pause_until(int64_t ms, int64_t end_ms)
{
    ms = ms < end_ms ? ms : end_ms;
    while (clock_now_ms() < ms && !race_is_over()) {
        (void)race_poll(-1, 0, ms);
    }
}

/* Earn a random credit, so that a periodic load cannot hide in the pauses. */
static void earn(struct sampler *s, int64_t end_ms)
{
    int64_t max_us = credit_max_us(s);
    int64_t goal_us =
        max_us / 4 + (int64_t)(transfer_random() % (uint64_t)(max_us / 2 + 1));

    pause_until(clock_now_ms() + (goal_us - s->credit_us) * TIME_SHARE / 1000,
                end_ms);
    s->credit_us = goal_us;
}

void sampler_run(struct sampler *s)
{
    const struct request monitor = {1, (const char *[]){"MONITOR"}, NULL};
    const struct request slowlog = {3, (const char *[]){"SLOWLOG", "GET", "-1"},
                                    NULL};
    const struct request clients = {2, (const char *[]){"CLIENT", "LIST"},
                                    NULL};
    int64_t end_ms = clock_now_ms() + s->interval_ms;
    bool has_gap = false;
    int rc;

    s->credit_us = credit_max_us(s);
    do {
        redisReply *reply = NULL;

        rc = reconnect(s, has_gap);
        rc = rc == 0 ? ask(s, monitor, REDIS_REPLY_STATUS, &reply) : rc;
        freeReplyObject(reply);
        s->has_watched |= rc == 0;
        has_gap = rc != 0 || !watch_window(s, end_ms);
        if (rc == 0) {
            earn(s, end_ms);
        } else if (rc != ERR_ACCESS) {
            pause_until(clock_now_ms() + RETRY_MS, end_ms);
        }
    } while (rc != ERR_ACCESS && clock_now_ms() < end_ms && !race_is_over());
    if (rc == 0 && reconnect(s, has_gap) == 0) {
        rc = ask(s, slowlog, REDIS_REPLY_ARRAY, &s->slowlog);
        if (rc == 0 || rc == ERR_ACCESS) {
            (void)ask(s, clients, REDIS_REPLY_STRING, &s->clients);
        }
    }
    conn_close(&s->conn);
}

void sampler_close(struct sampler *s)
{
    freeReplyObject(s->slowlog);
    freeReplyObject(s->clients);
    buffer_close(&s->held);
}
