/* One direction of a node's network card that loses or delays packets. It needs
 * no netem, which some kernels lack. sickness.sh runs it in the network
 * namespace of the node.
 *
 *   bad_link PID CARD in|out EFFECT NUMBER
 *
 *   mtu BYTES      drop larger IP packets
 *   loss PERCENT   drop packets at random
 *   delay MS       delay each packet
 *   rate KBIT      pass this many kilobits a second, and queue 200 ms
 *
 * The program creates the device sick-in or sick-out, prints a line, and closes
 * its output. The caller then redirects packets of CARD to that device. The
 * device has no offloads, so the kernel first cuts them to their real size.
 * The program exits on SIGTERM, or when the process PID has exited. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/drivers/packet_queue.h"

enum { NS_PER_MS = 1000000, BACKLOG_NS_MAX = 200 * NS_PER_MS };

enum effect { EFFECT_MTU, EFFECT_LOSS, EFFECT_DELAY, EFFECT_RATE, EFFECTS };

struct link {
    enum effect effect;
    uint64_t number;
    uint64_t busy_until_ns; /* of EFFECT_RATE */
    int from, to;
    struct packet_queue queue;
};

static volatile sig_atomic_t is_stopped;

static void stop(int number)
{
    (void)number;
    is_stopped = 1;
}

static void check(bool is_ok, const char *what)
{
    if (!is_ok) {
        (void)fprintf(stderr, "bad_link: cannot %s: %s\n", what,
                      strerror(errno));
        exit(1);
    }
}

/* Return a socket that sends on the card, past the redirection. */
static int open_card(const char *card)
{
    struct sockaddr_ll address = {.sll_family = AF_PACKET,
                                  .sll_ifindex = (int)if_nametoindex(card)};
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK, 0), yes = 1;
    check(fd >= 0 && address.sll_ifindex != 0 &&
              bind(fd, (struct sockaddr *)&address, sizeof address) == 0 &&
              setsockopt(fd, SOL_PACKET, PACKET_QDISC_BYPASS, &yes,
                         sizeof yes) == 0,
          "open the network card");
    return fd;
}

/* The device gets the address of the card, so that the node accepts the packets
 * that are written to it. */
static int open_device(const char *direction, const char *card, int control)
{
    struct ifreq device = {.ifr_flags = IFF_TAP | IFF_NO_PI}, address = {0};
    int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);

    (void)snprintf(device.ifr_name, IFNAMSIZ, "sick-%s", direction);
    (void)snprintf(address.ifr_name, IFNAMSIZ, "%s", card);
    check(fd >= 0 && ioctl(fd, TUNSETIFF, &device) == 0, "use /dev/net/tun");
    check(ioctl(control, SIOCGIFHWADDR, &address) == 0, "read an address");
    device.ifr_hwaddr = address.ifr_hwaddr;
    check(ioctl(control, SIOCSIFHWADDR, &device) == 0, "set an address");
    device.ifr_flags = IFF_UP;
    check(ioctl(control, SIOCSIFFLAGS, &device) == 0, "start the device");
    return fd;
}

/* Return when a packet of this size arrives, or 0 if it is lost. */
static uint64_t arrival_ns(struct link *l, size_t size)
{
    uint64_t now = packet_now_ns();
    switch (l->effect) {
    case EFFECT_MTU:
        return size > l->number ? 0 : now;
    case EFFECT_LOSS:
        return (uint64_t)random() % 100 < l->number ? 0 : now;
    case EFFECT_DELAY:
        return now + l->number * NS_PER_MS;
    default:
        if (l->busy_until_ns > now + BACKLOG_NS_MAX) {
            return 0;
        }
        l->busy_until_ns = (l->busy_until_ns > now ? l->busy_until_ns : now) +
                           size * 8 * NS_PER_MS / l->number;
        return l->busy_until_ns;
    }
}

static void take_packet(struct link *l)
{
    static struct {
        struct ethhdr head;
        unsigned char ip[1 << 16];
    } frame;
    ssize_t size = read(l->from, &frame, sizeof frame);

    /* The device also sends packets of its own, for IPv6. */
    if (size > ETH_HLEN && frame.head.h_proto == htons(ETH_P_IP)) {
        uint64_t due_ns = arrival_ns(l, (size_t)size - ETH_HLEN);
        if (due_ns != 0) {
            packet_queue_add(&l->queue, l->to, &frame, (size_t)size, due_ns);
        }
    }
}

static bool parse(struct link *l, const char *effect, const char *number)
{
    static const char *const names[EFFECTS] = {"mtu", "loss", "delay", "rate"};
    while (l->effect < EFFECTS && strcmp(names[l->effect], effect) != 0) {
        l->effect++;
    }
    l->number = strtoull(number, NULL, 10);
    return l->effect < EFFECTS && l->number > 0;
}

int main(int argc, char **argv)
{
    static struct link l;
    pid_t node = argc == 6 ? (pid_t)strtol(argv[1], NULL, 10) : 0;

    if (node <= 0 || !parse(&l, argv[4], argv[5])) {
        (void)fputs("usage: bad_link PID CARD in|out mtu|loss|delay|rate N\n",
                    stderr);
        return 2;
    }
    int card = open_card(argv[2]);
    l.from = open_device(argv[3], argv[2], card);
    l.to = strcmp(argv[3], "in") == 0 ? l.from : card;
    srandom((unsigned)packet_now_ns());
    (void)packet_be_punctual();
    (void)signal(SIGTERM, stop);
    (void)puts("ready");
    (void)fclose(stdout);
    while (!is_stopped && kill(node, 0) == 0) {
        struct pollfd polled = {.fd = l.from, .events = POLLIN};
        uint64_t next_ns = packet_queue_send(&l.queue, packet_now_ns());
        if (packet_wait(&polled, 1, next_ns) > 0) {
            check(polled.revents == POLLIN, "read the device");
            take_packet(&l);
        }
    }
    packet_queue_send(&l.queue, UINT64_MAX);
    return 0;
}
