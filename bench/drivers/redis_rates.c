/* The load of bench/measure/peers.py for servers that speak the Redis protocol.
 * That script describes the arguments, the keys and the report.
 *
 * It uses hiredis on one thread, as redis-benchmark does. That tool cannot
 * follow a SET by WAITAOF, and does not check the replies. */
#include <errno.h>
#include <hiredis/hiredis.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>

#include "util/histogram.h"

enum {
    N_KEYS = 10000,
    VALUE_SIZE = 100,
    LETTERS_SIZE = 1 << 20,
    CLIENTS_MAX = 1000,
    REPLY_LIMIT_MS = 30000
};

/* The commands that follow a SET in the same packet. */
static const struct way {
    const char *name;
    unsigned n_waits;
    const char *waits[2];
} ways[] = {{"plain", 0, {NULL}},
            {"waitaof", 1, {"WAITAOF 1 1 0"}},
            {"wait-first", 2, {"WAIT 1 0", "WAITAOF 1 1 0"}}};

struct client {
    redisContext *redis;
    unsigned number, key;
    unsigned n_replies; /* to the current request */
    uint64_t n_done, sent_ns;
};

struct load {
    bool is_set;
    const struct way *way;
    const char *stamp;
    unsigned n_clients;
    uint64_t begin_ns, end_ns; /* replies between them are measured */
    struct histogram latency;
    struct client clients[CLIENTS_MAX];
    char letters[LETTERS_SIZE + VALUE_SIZE];
};

static void require(bool condition, const char *problem, const char *detail)
{
    if (!condition) {
        (void)fprintf(stderr, "redis_rates: %s: %s\n", problem, detail);
        exit(1);
    }
}

static uint64_t now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void send_request(struct load *l, struct client *c)
{
    char key[16], value[VALUE_SIZE];
    const char *words[] = {l->is_set ? "SET" : "GET", key, value};
    size_t sizes[] = {3, 0, VALUE_SIZE};
    int is_sent = 0;

    c->key = (unsigned)((c->number + c->n_done * l->n_clients) % N_KEYS);
    sizes[1] = (size_t)snprintf(key, sizeof key, "k%u", c->key);
    if (l->is_set) {
        size_t n =
            (size_t)snprintf(value, sizeof value, "%u:%.20s:%" PRIu64 ":",
                             c->key, l->stamp, c->n_done);
        memcpy(value + n, l->letters + random() % LETTERS_SIZE, VALUE_SIZE - n);
    }
    c->n_replies = 0;
    c->sent_ns = now_ns();
    redisAppendCommandArgv(c->redis, l->is_set ? 3 : 2, words, sizes);
    for (unsigned i = 0; i < l->way->n_waits; i++) {
        redisAppendCommand(c->redis, l->way->waits[i]);
    }
    while (!is_sent) {
        require(redisBufferWrite(c->redis, &is_sent) == REDIS_OK, "cannot send",
                c->redis->errstr);
    }
}

static bool is_expected(const struct load *l, const struct client *c,
                        const redisReply *r)
{
    if (!l->is_set) {
        return r->type == REDIS_REPLY_STRING && r->len == VALUE_SIZE &&
               strtoul(r->str, NULL, 10) == c->key;
    }
    if (c->n_replies == 0) {
        return r->type == REDIS_REPLY_STATUS && strcmp(r->str, "OK") == 0;
    }
    if (c->n_replies < l->way->n_waits) {
        return r->type == REDIS_REPLY_INTEGER && r->integer >= 1;
    }
    /* WAITAOF counts the synced copies: the primary's, and the replicas'. */
    return r->type == REDIS_REPLY_ARRAY && r->elements == 2 &&
           r->element[0]->integer == 1 && r->element[1]->integer >= 1;
}

/* Return whether all replies to the request have arrived. */
static bool receive(const struct load *l, struct client *c)
{
    require(redisBufferRead(c->redis) == REDIS_OK, "cannot receive",
            c->redis->errstr);
    for (; c->n_replies <= l->way->n_waits; c->n_replies++) {
        void *found;
        const redisReply *reply;

        require(redisGetReplyFromReader(c->redis, &found) == REDIS_OK,
                "cannot parse a reply", c->redis->errstr);
        reply = found;
        if (reply == NULL) {
            return false;
        }
        require(is_expected(l, c, reply), "wrong reply",
                reply->str != NULL ? reply->str
                                   : "no value, or too few copies");
        freeReplyObject(found);
    }
    return true;
}

static void connect_clients(struct load *l, int epoll, char *address)
{
    char *port = strrchr(address, ':');

    require(port != NULL, "the address has no port", address);
    *port++ = '\0';
    for (unsigned i = 0; i < l->n_clients; i++) {
        struct client *c = &l->clients[i];
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};

        c->number = i;
        c->redis = redisConnect(address, atoi(port));
        require(c->redis != NULL, "cannot connect", "no memory");
        require(c->redis->err == 0, "cannot connect", c->redis->errstr);
        if (epoll_ctl(epoll, EPOLL_CTL_ADD, c->redis->fd, &event) != 0) {
            require(false, "cannot watch a connection", strerror(errno));
        }
    }
}

static void run(struct load *l, int epoll)
{
    static struct epoll_event events[CLIENTS_MAX];
    unsigned n_busy = l->n_clients;

    for (unsigned i = 0; i < l->n_clients; i++) {
        send_request(l, &l->clients[i]);
    }
    while (n_busy > 0) {
        int n = epoll_wait(epoll, events, CLIENTS_MAX, REPLY_LIMIT_MS);

        require(n > 0, "no reply", n == 0 ? "timeout" : strerror(errno));
        for (int i = 0; i < n; i++) {
            struct client *c = events[i].data.ptr;
            uint64_t now;

            if (!receive(l, c)) {
                continue;
            }
            c->n_done++;
            now = now_ns();
            if (now >= l->end_ns) {
                n_busy--;
                continue;
            }
            if (now >= l->begin_ns) {
                histogram_record(&l->latency, now - c->sent_ns);
            }
            send_request(l, c);
        }
    }
}

static void report(const struct load *l)
{
    printf("{\"rate\": %f, \"p50\": %f, \"p99\": %f, \"done\": [",
           (double)l->latency.n * 1e9 / (double)(l->end_ns - l->begin_ns),
           (double)histogram_quantile(&l->latency, 0.5) / 1e6,
           (double)histogram_quantile(&l->latency, 0.99) / 1e6);
    for (unsigned i = 0; i < l->n_clients; i++) {
        printf("%s%" PRIu64, i > 0 ? ", " : "", l->clients[i].n_done);
    }
    puts("]}");
}

int main(int argc, char **argv)
{
    static struct load l;
    int epoll = epoll_create1(0);

    require(argc == 8, "usage",
            "ADDRESS WAY SET|GET CLIENTS WARM-UP-MS MS STAMP");
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        l.way = strcmp(ways[i].name, argv[2]) == 0 ? &ways[i] : l.way;
    }
    require(l.way != NULL, "unknown way", argv[2]);
    l.is_set = strcmp(argv[3], "SET") == 0;
    l.way = l.is_set ? l.way : &ways[0];
    l.n_clients = (unsigned)atoi(argv[4]);
    require(l.n_clients > 0 && l.n_clients <= CLIENTS_MAX,
            "the clients must be 1 to 1000", argv[4]);
    l.stamp = argv[7];
    for (size_t i = 0; i < sizeof l.letters; i++) {
        l.letters[i] = (char)('a' + random() % 26);
    }
    connect_clients(&l, epoll, argv[1]);
    l.begin_ns = now_ns() + strtoull(argv[5], NULL, 10) * 1000000;
    l.end_ns = l.begin_ns + strtoull(argv[6], NULL, 10) * 1000000;
    run(&l, epoll);
    report(&l);
    return 0;
}
