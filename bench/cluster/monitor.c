/* See monitor.h. */
#include "bench/cluster/monitor.h"

#include <string.h>

#include "bench/cluster/link.h"
#include "bench/cluster/live.h"
#include "cli/cluster/conn.h"
#include "util/number.h"

enum { REPLY_BYTES_MAX = 1 << 20 };

static const uint64_t silence_ns = 200 * NS_PER_MS; /* no answer: not healthy */
/* Then a new connection is tried: a machine that lost power closes none. */
static const uint64_t patience_ns = 10 * NS_PER_S;

struct probe {
    struct watch watch;
    struct link link;
    struct monitor_node node;
    redisReader *reader;
    size_t n_received; /* of the reply */
    bool is_asked, is_leader;
    uint64_t next, waits_since;
    uint64_t opened_at, connect_ns; /* when and how fast it connected */
    uint64_t storage_at;            /* when it was last asked for that */
    bool awaits_storage;
    bool was_replica; /* this process, at its last answer */
};

static struct {
    struct probe probes[LINK_GATEWAY + 1];
    unsigned n_probes;
    enum monitor_question question;
    struct monitor_servers servers;
    bool has_gateway;
    struct usage *usage;
    uint64_t interval_ns;
    struct storage *storage;
    int spared;
    struct monitor_reign reign;
    struct probe *confirmer; /* of the reign, the last time */
    struct {
        enum monitor_transfer state;
        struct probe *probe; /* NULL unless pending */
        bool is_sent;
    } transfer;
} monitor = {.interval_ns = MONITOR_INTERVAL_NS, .spared = -1};

static unsigned position_of(const struct probe *p)
{
    return (unsigned)(p - monitor.probes);
}

_Static_assert((int)LINK_GATEWAY == (int)USAGE_AT_GATEWAY, "one position");

static bool is_gateway(const struct probe *p)
{
    return position_of(p) == LINK_GATEWAY;
}

static bool is_concordkv(void)
{
    return monitor.servers.question == MONITOR_INFO;
}

/* The time between two questions for the storage and the usage; NEVER: there
 * are none. A Redis is always asked, because it can evict keys at any time. */
static uint64_t storage_interval(const struct probe *p)
{
    if (!monitor.servers.has_info || (int)position_of(p) == monitor.spared) {
        return NEVER;
    }
    return !is_concordkv() || is_gateway(p) ? STORAGE_INTERVAL_NS
           : monitor.storage != NULL
               ? storage_interval_ns(monitor.storage, position_of(p))
               : NEVER;
}

static uint64_t interval_of(const struct probe *p)
{
    return is_gateway(p) ? STORAGE_INTERVAL_NS
                         : number_min(monitor.interval_ns, storage_interval(p));
}

static void end_transfer(const char *error)
{
    monitor.transfer.state = error == NULL ? TRANSFER_DONE : TRANSFER_FAILED;
    monitor.transfer.probe = NULL;
    if (error != NULL) {
        live_note("the transfer failed: %s", error);
    }
}

static void disconnect(struct probe *p)
{
    if (monitor.transfer.probe == p) {
        end_transfer("the node did not answer");
    }
    link_close(&p->link);
    redisReaderFree(p->reader);
    p->reader = NULL;
    p->n_received = 0;
    p->is_asked = false;
    p->next = now_ns() + interval_of(p);
}

static void lose(struct probe *p)
{
    if (p->link.state == LINK_OPEN) {
        p->node.lost_at = now_ns();
    }
    p->is_leader = false;
    disconnect(p);
}

/* ---- answers -------------------------------------------------------------*/

static void report_leader(struct probe *p, uint64_t term, unsigned leader,
                          uint64_t now)
{
    struct monitor_reign *r = &monitor.reign;
    if (term > r->term) {
        *r = (struct monitor_reign){term, leader, now, now};
    }
    if (term == r->term && leader == r->leader) {
        r->confirmed_at = now;
        monitor.confirmer = p;
    }
}

/* Both return whether the node leads. */
static bool take_role(struct probe *p, const redisReply *reply, uint64_t now)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements == 0 ||
        reply->element[0]->type != REDIS_REPLY_STRING) {
        return false;
    }
    if (strcmp(reply->element[0]->str, "master") != 0) {
        p->was_replica = true;
        return false;
    }
    if (!is_concordkv() && !p->is_leader && !p->was_replica &&
        monitor.reign.term != 0 && monitor.reign.leader != p->node.number) {
        return false;
    }
    p->was_replica = false;
    report_leader(p, monitor.reign.term + !p->is_leader, p->node.number, now);
    return true;
}

static bool take_info(struct probe *p, const redisReply *reply, uint64_t now)
{
    struct node_info info;
    if (reply->type != REDIS_REPLY_STRING) {
        return false;
    }
    info_parse(&info, reply->str);
    p->node.number = (unsigned)info.node_id;
    if (info.leader_id != 0) {
        report_leader(p, info.term, (unsigned)info.leader_id, now);
    }
    return info.role == INFO_ROLE_LEADER;
}

static void take_transfer(const redisReply *reply)
{
    const char *remedy = conn_access_remedy(reply);
    char shown[200];
    if (reply->type != REDIS_REPLY_ERROR) {
        end_transfer(NULL);
        return;
    }
    err_escape(shown, sizeof shown, reply->str, reply->len);
    if (remedy != NULL) {
        die("cannot transfer the leadership: %s%s", shown, remedy);
    }
    end_transfer(shown);
}

static void take_storage(struct probe *p, const char *info, uint64_t now)
{
    char run_id[USAGE_ID_MAX];
    if (strcmp(info_text(info, "run_id", run_id, sizeof run_id),
               monitor.usage->last[position_of(p)].run_id) != 0) {
        p->was_replica = false;
    }
    usage_take(monitor.usage, position_of(p), info, now);
    if (monitor.storage != NULL && !is_gateway(p)) {
        storage_take(monitor.storage, position_of(p), info, p->opened_at, now);
    }
}

static void take_reply(struct probe *p, const redisReply *reply)
{
    uint64_t now = now_ns();
    p->node.answered_at = now;
    p->is_asked = false;
    p->n_received = 0;
    if (monitor.transfer.probe == p && monitor.transfer.is_sent) {
        take_transfer(reply);
        p->next = now;
        return;
    }
    if (p->awaits_storage && storage_interval(p) != NEVER &&
        reply->type == REDIS_REPLY_STRING) {
        take_storage(p, reply->str, now);
    }
    if (is_gateway(p)) {
        return;
    }
    if (p->awaits_storage && monitor.question == MONITOR_ROLE) {
        p->next = now;
        return;
    }
    bool is_leader = monitor.question == MONITOR_INFO
                         ? take_info(p, reply, now)
                         : take_role(p, reply, now);
    if (is_leader) {
        p->node.leads_since = p->is_leader ? p->node.leads_since : now;
        p->node.led_at = now;
    }
    p->is_leader = is_leader;
}

static void probe_ready(struct watch *w, uint32_t events)
{
    struct probe *p = (struct probe *)w;
    char buffer[LINK_RECEIVE_MIN];
    void *reply = NULL;
    (void)events;
    if (p->link.state != LINK_OPEN) {
        if (!link_advance(&p->link)) {
            lose(p);
        } else {
            p->opened_at = now_ns();
            if (!is_concordkv()) { /* first ask whether it is a new process */
                p->storage_at = 0;
                p->awaits_storage = false;
            }
            p->connect_ns = p->opened_at - p->waits_since;
        }
        return;
    }
    ssize_t n = link_receive(&p->link, buffer, sizeof buffer);
    p->n_received += n > 0 ? (size_t)n : 0;
    if (n < 0 || p->n_received > REPLY_BYTES_MAX ||
        redisReaderFeed(p->reader, buffer, (size_t)n) != REDIS_OK ||
        redisReaderGetReply(p->reader, &reply) != REDIS_OK) {
        lose(p);
    } else if (reply != NULL) {
        take_reply(p, reply);
        freeReplyObject(reply);
    }
}

/* ---- questions -----------------------------------------------------------*/

static void ask(struct probe *p, uint64_t now)
{
    const char *request = monitor.question == MONITOR_INFO
                              ? "*2\r\n$4\r\nINFO\r\n$4\r\nraft\r\n"
                              : "*1\r\n$4\r\nROLE\r\n";
    /* Never twice in a row instead of ROLE. */
    p->awaits_storage =
        now - p->storage_at >= storage_interval(p) &&
        (!p->awaits_storage || monitor.question == MONITOR_INFO);
    if (monitor.transfer.probe == p) {
        request = "*3\r\n$9\r\nCONCORDKV\r\n$6\r\nLEADER\r\n$8\r\nTRANSFER\r\n";
        monitor.transfer.is_sent = true;
    } else if (is_gateway(p)) {
        request = "*2\r\n$4\r\nINFO\r\n$7\r\ngateway\r\n";
        p->awaits_storage = true;
    } else if (p->awaits_storage) {
        /* Before 7.0, Redis takes only one section. */
        request = is_concordkv()
                      ? "*6\r\n$4\r\nINFO\r\n$6\r\nserver\r\n$3\r\ncpu\r\n"
                        "$6\r\nmemory\r\n$11\r\npersistence\r\n$4\r\nraft\r\n"
                      : "*1\r\n$4\r\nINFO\r\n";
        p->storage_at = now;
    }
    p->is_asked = true;
    p->waits_since = now;
    if (link_send(&p->link, request, strlen(request)) !=
        (ssize_t)strlen(request)) {
        lose(p);
    }
}

/* A stopped container does not refuse a connection, and TCP would ask again
 * only after 1 s, long after the node has caught up. The limit grows, in case
 * the path has become slower. */
static uint64_t patience_of(const struct probe *p, uint64_t now)
{
    return p->link.state != LINK_CONNECTING || p->node.lost_at == 0
               ? patience_ns
               : number_min(patience_ns, STORAGE_AWAY_INTERVAL_NS +
                                             2 * p->connect_ns +
                                             (now - p->node.lost_at) / 200);
}

static void poll_probe(struct probe *p, uint64_t now)
{
    p->next = now + interval_of(p);
    if (p->link.state == LINK_CLOSED) {
        p->reader = p->reader != NULL ? p->reader : redisReaderCreate();
        if (p->reader == NULL) {
            die("no memory for a connection");
        }
        p->waits_since = now;
        link_open(&p->link, position_of(p), &p->watch);
    } else if (p->link.state == LINK_OPEN && !p->is_asked) {
        ask(p, now);
    } else if (now > p->waits_since + patience_of(p, now)) {
        disconnect(p);
    }
}

uint64_t monitor_step(uint64_t now)
{
    uint64_t next = NEVER;
    for (unsigned i = 0; i < monitor.n_probes + monitor.has_gateway; i++) {
        struct probe *p =
            &monitor.probes[i < monitor.n_probes ? i : LINK_GATEWAY];
        if (now >= p->next) {
            poll_probe(p, now);
        }
        next = p->next < next ? p->next : next;
    }
    return next;
}

void monitor_open(unsigned n_nodes, struct monitor_servers servers,
                  enum monitor_question question, struct usage *u)
{
    monitor.servers = servers;
    monitor.usage = u;
    monitor.n_probes = question == MONITOR_NOTHING ? 0 : n_nodes;
    monitor.question = question;
    for (unsigned i = 0; i < n_nodes; i++) {
        monitor.probes[i].watch.ready = probe_ready;
        monitor.probes[i].node.number = question == MONITOR_ROLE ? i + 1 : 0;
    }
}

void monitor_add_gateway(void)
{
    monitor.has_gateway = true;
    monitor.probes[LINK_GATEWAY].watch.ready = probe_ready;
}

void monitor_set_fast(bool is_fast)
{
    bool begins = is_fast && monitor.interval_ns != NS_PER_MS;
    monitor.interval_ns = is_fast ? NS_PER_MS : MONITOR_INTERVAL_NS;
    for (unsigned i = 0; begins && i < monitor.n_probes; i++) {
        monitor.probes[i].next = 0;
    }
}

void monitor_set_storage(struct storage *s)
{
    monitor.storage = s;
}

void monitor_spare(int position)
{
    monitor.spared = position;
    if (position >= 0 && monitor.storage != NULL) {
        storage_ignore(monitor.storage, (unsigned)position);
    }
}

void monitor_transfer_begin(void)
{
    int leader = monitor_leader();
    struct probe *p = leader >= 0 ? &monitor.probes[leader] : monitor.confirmer;
    monitor.transfer.state = TRANSFER_PENDING;
    monitor.transfer.probe = p;
    monitor.transfer.is_sent = false;
    p->next = 0;
}

enum monitor_transfer monitor_transfer_state(void)
{
    return monitor.transfer.state;
}

/* ---- results -------------------------------------------------------------*/

bool monitor_has_leader(uint64_t now)
{
    return monitor.reign.term != 0 &&
           monitor.reign.confirmed_at + silence_ns >= now;
}

bool monitor_is_healthy(uint64_t now)
{
    unsigned n_leaders = 0;
    for (unsigned i = 0; i < monitor.n_probes; i++) {
        const struct probe *p = &monitor.probes[i];
        if (p->link.state != LINK_OPEN ||
            p->node.answered_at + silence_ns < now) {
            return false;
        }
        n_leaders += p->is_leader;
    }
    return monitor.question == MONITOR_INFO ? monitor_has_leader(now)
                                            : n_leaders == 1;
}

int monitor_leader(void)
{
    int leader = -1;
    for (unsigned i = 0; i < monitor.n_probes; i++) {
        const struct probe *p = &monitor.probes[i];
        if (p->is_leader &&
            (leader < 0 ||
             p->node.leads_since > monitor.probes[leader].node.leads_since)) {
            leader = (int)i;
        }
    }
    return leader;
}

const struct monitor_reign *monitor_reign(void)
{
    return &monitor.reign;
}

const struct monitor_node *monitor_at(unsigned position)
{
    return &monitor.probes[position].node;
}

const struct monitor_node *monitor_find(unsigned number)
{
    for (unsigned i = 0; i < monitor.n_probes; i++) {
        if (monitor.probes[i].node.number == number) {
            return &monitor.probes[i].node;
        }
    }
    return NULL;
}
