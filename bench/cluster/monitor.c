/* See monitor.h. */
#include "bench/cluster/monitor.h"

#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

static const uint64_t fast_ns = NS_PER_MS, slow_ns = 20 * NS_PER_MS;
static const uint64_t silence_ns = 200 * NS_PER_MS; /* no answer: not healthy */

struct probe {
    struct watch watch;
    int fd;
    bool is_open, is_asked;
    uint64_t next, answered_at, leads_since, lost_at;
    bool is_leader;
};

static struct {
    const struct endpoint_list *nodes;
    struct probe probes[ENDPOINT_LIST_MAX];
    uint64_t interval_ns;
} monitor = {.interval_ns = 20 * NS_PER_MS};

static void lose(struct probe *p)
{
    uint64_t now = now_ns();
    if (p->is_open) {
        p->lost_at = now;
    }
    if (p->fd >= 0) {
        loop_close(p->fd);
    }
    p->fd = -1;
    p->is_open = p->is_asked = p->is_leader = false;
    p->next = now + monitor.interval_ns;
}

static void probe_ready(struct watch *w, uint32_t events)
{
    struct probe *p = (struct probe *)w;
    char text[4096];
    ssize_t n;
    if (!p->is_open && (events & (EPOLLERR | EPOLLHUP)) == 0) {
        p->is_open = true;
        loop_change(p->fd, EPOLLIN, w);
        return;
    }
    n = recv(p->fd, text, sizeof text - 1, MSG_DONTWAIT);
    if (n <= 0) {
        lose(p);
        return;
    }
    text[n] = '\0';
    /* The reply of a small cluster arrives at once. */
    if (strstr(text, "master\r\n") != NULL) {
        p->leads_since = p->is_leader ? p->leads_since : now_ns();
        p->is_leader = true;
    } else {
        p->is_leader = false;
    }
    p->answered_at = now_ns();
    p->is_asked = false;
}

static void ask(struct probe *p, const struct endpoint *e, uint64_t now)
{
    static const char request[] = "*1\r\n$4\r\nROLE\r\n";
    p->next = now + monitor.interval_ns;
    if (p->fd < 0) {
        p->fd = loop_connect(e);
        if (p->fd >= 0) {
            loop_add(p->fd, EPOLLIN | EPOLLOUT, &p->watch);
        }
    } else if (p->is_open && !p->is_asked) {
        p->is_asked = true;
        if (send(p->fd, request, sizeof request - 1,
                 MSG_NOSIGNAL | MSG_DONTWAIT) < 0) {
            lose(p);
        }
    }
}

uint64_t monitor_step(uint64_t now)
{
    uint64_t next = NEVER;
    for (size_t i = 0; i < monitor.nodes->n_items; i++) {
        struct probe *p = &monitor.probes[i];
        if (now >= p->next) {
            ask(p, &monitor.nodes->items[i], now);
        }
        next = p->next < next ? p->next : next;
    }
    return next;
}

void monitor_open(const struct endpoint_list *nodes)
{
    monitor.nodes = nodes;
    for (size_t i = 0; i < nodes->n_items; i++) {
        monitor.probes[i].fd = -1;
        monitor.probes[i].watch.ready = probe_ready;
    }
}

void monitor_set_fast(bool is_fast)
{
    monitor.interval_ns = is_fast ? fast_ns : slow_ns;
    for (size_t i = 0; is_fast && i < monitor.nodes->n_items; i++) {
        monitor.probes[i].next = 0;
    }
}

bool monitor_is_healthy(uint64_t now)
{
    unsigned n_leaders = 0;
    for (size_t i = 0; i < monitor.nodes->n_items; i++) {
        const struct probe *p = &monitor.probes[i];
        if (!p->is_open || p->answered_at + silence_ns < now) {
            return false;
        }
        n_leaders += p->is_leader;
    }
    return n_leaders == 1;
}

int monitor_leader(void)
{
    int leader = -1;
    for (size_t i = 0; i < monitor.nodes->n_items; i++) {
        const struct probe *p = &monitor.probes[i];
        if (p->is_leader &&
            (leader < 0 ||
             p->leads_since > monitor.probes[leader].leads_since)) {
            leader = (int)i;
        }
    }
    return leader;
}

uint64_t monitor_leads_since(unsigned node)
{
    return monitor.probes[node].leads_since;
}

uint64_t monitor_lost_at(unsigned node)
{
    return monitor.probes[node].lost_at;
}
