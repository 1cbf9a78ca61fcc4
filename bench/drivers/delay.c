/* A network with a delay between network namespaces. It needs no netem, which
 * some kernels lack, and the delay does not limit the bandwidth.
 *
 *   delay NAME=MS...     as root; the names are those of `ip netns`
 *
 * The round trip between two namespaces is the larger of their times.
 * Namespace number N, from 1, gets the device t0 with the address 10.99.0.N/24.
 * This process carries the packets between these devices, and is the network
 * until it ends. It prints a line when the network is up. */
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum {
    DEVICES_MAX = 8,
    HEAD = sizeof(struct virtio_net_hdr),
    PACKET_MAX = HEAD + 65536, /* the kernel need not split large packets */
    QUEUE_MAX = 100000,
    IP_HEADER = 20,
    IP_LAST_BYTE_OF_TARGET = 19
};

struct packet {
    struct packet *next;
    uint64_t due_ns;
    int to;
    size_t size;
    unsigned char data[];
};

/* One for each namespace. Its packets have the same delay, so they stay in
 * order. */
static struct queue {
    struct packet *first, **last;
    uint64_t delay_ns;
} queues[DEVICES_MAX];
static unsigned n_packets;
static int devices[DEVICES_MAX];
static int n_devices;

static void die(const char *what)
{
    (void)fprintf(stderr, "delay: %s: %s\n", what, strerror(errno));
    exit(1);
}

static uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

/* Create the device in the namespace, which stays that of this process. */
static int open_device(const char *name, int number)
{
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR,
                            .ifr_name = "t0"};
    char text[256];
    int space, fd;

    (void)snprintf(text, sizeof text, "/run/netns/%s", name);
    space = open(text, O_RDONLY | O_CLOEXEC);
    if (space < 0 || setns(space, CLONE_NEWNET) != 0) {
        die(text);
    }
    close(space);
    fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &request) != 0 ||
        ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) != 0) {
        die("/dev/net/tun");
    }
    (void)snprintf(text, sizeof text,
                   "ip link set lo up && ip addr add 10.99.0.%d/24 dev t0 && "
                   "ip link set t0 up txqueuelen 10000",
                   number);
    if (system(text) != 0) {
        exit(1);
    }
    return fd;
}

static void take_packets(int from)
{
    static unsigned char buffer[PACKET_MAX];
    ssize_t size;

    while ((size = read(devices[from], buffer, sizeof buffer)) > 0) {
        const unsigned char *ip = buffer + HEAD;
        struct packet *p;
        struct queue *q;
        int to;

        if (size < HEAD + IP_HEADER || ip[0] >> 4 != 4 ||
            n_packets == QUEUE_MAX) {
            continue;
        }
        to = ip[IP_LAST_BYTE_OF_TARGET] - 1;
        if (to < 0 || to >= n_devices || to == from) {
            continue;
        }
        p = malloc(sizeof *p + (size_t)size);
        if (p == NULL) {
            die("malloc");
        }
        memcpy(p->data, buffer, (size_t)size);
        p->size = (size_t)size;
        p->to = to;
        q = &queues[queues[from].delay_ns > queues[to].delay_ns ? from : to];
        p->due_ns = now_ns() + q->delay_ns;
        p->next = NULL;
        *q->last = p;
        q->last = &p->next;
        n_packets++;
    }
}

static void deliver_packets(struct queue *q)
{
    while (q->first != NULL && q->first->due_ns <= now_ns()) {
        struct packet *p = q->first;
        /* What the device does not take is lost, as in any network. */
        (void)!write(devices[p->to], p->data, p->size);
        q->first = p->next;
        if (q->first == NULL) {
            q->last = &q->first;
        }
        free(p);
        n_packets--;
    }
}

static void wait_for_packets(struct pollfd polled[DEVICES_MAX])
{
    struct timespec wait = {0, 0};
    uint64_t now = now_ns();
    const struct packet *first = NULL;

    for (int i = 0; i < n_devices; i++) {
        const struct packet *p = queues[i].first;
        if (p != NULL && (first == NULL || p->due_ns < first->due_ns)) {
            first = p;
        }
    }
    if (first != NULL && first->due_ns > now) {
        wait.tv_sec = (time_t)((first->due_ns - now) / 1000000000u);
        wait.tv_nsec = (long)((first->due_ns - now) % 1000000000u);
    }
    if (ppoll(polled, (nfds_t)n_devices, first != NULL ? &wait : NULL, NULL) <
            0 &&
        errno != EINTR) {
        die("poll");
    }
}

int main(int argc, char **argv)
{
    struct sched_param priority = {.sched_priority = 10};
    struct pollfd polled[DEVICES_MAX];

    n_devices = argc - 1;
    if (n_devices < 2 || n_devices > DEVICES_MAX) {
        (void)fprintf(stderr, "usage: delay NAME=MS NAME=MS...\n");
        return 2;
    }
    for (int i = 0; i < n_devices; i++) {
        char *ms = argv[i + 1];
        devices[i] = open_device(strsep(&ms, "="), i + 1);
        queues[i].last = &queues[i].first;
        queues[i].delay_ns = ms != NULL ? (uint64_t)(atof(ms) * 1e6 / 2) : 0;
        polled[i] = (struct pollfd){.fd = devices[i], .events = POLLIN};
    }
    /* The delay must be right when the processors are busy, too. */
    (void)prctl(PR_SET_TIMERSLACK, 1);
    if (sched_setscheduler(0, SCHED_FIFO, &priority) != 0) {
        perror("delay: without real-time priority it may be longer");
    }
    (void)puts("the network is up");
    (void)fflush(stdout);
    for (;;) {
        for (int i = 0; i < n_devices; i++) {
            deliver_packets(&queues[i]);
        }
        wait_for_packets(polled);
        for (int i = 0; i < n_devices; i++) {
            if (polled[i].revents != 0) {
                take_packets(i);
            }
        }
    }
}
