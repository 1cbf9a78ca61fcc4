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
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "bench/drivers/packet_queue.h"

enum {
    DEVICES_MAX = 8,
    HEAD = sizeof(struct virtio_net_hdr),
    PACKET_MAX = HEAD + 65536, /* the kernel need not split large packets */
    IP_HEADER = 20,
    IP_LAST_BYTE_OF_TARGET = 19
};

/* One for each namespace. Its packets have the same delay, so they stay in
 * order. */
static struct packet_queue queues[DEVICES_MAX];
static uint64_t delays_ns[DEVICES_MAX];
static int devices[DEVICES_MAX];
static int n_devices;

static void die(const char *what)
{
    (void)fprintf(stderr, "delay: %s: %s\n", what, strerror(errno));
    exit(1);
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
        int to, slower;

        if (size < HEAD + IP_HEADER || ip[0] >> 4 != 4) {
            continue;
        }
        to = ip[IP_LAST_BYTE_OF_TARGET] - 1;
        if (to < 0 || to >= n_devices || to == from) {
            continue;
        }
        slower = delays_ns[from] > delays_ns[to] ? from : to;
        packet_queue_add(&queues[slower], devices[to], buffer, (size_t)size,
                         packet_now_ns() + delays_ns[slower]);
    }
}

int main(int argc, char **argv)
{
    struct pollfd polled[DEVICES_MAX];

    n_devices = argc - 1;
    if (n_devices < 2 || n_devices > DEVICES_MAX) {
        (void)fprintf(stderr, "usage: delay NAME=MS NAME=MS...\n");
        return 2;
    }
    for (int i = 0; i < n_devices; i++) {
        char *ms = argv[i + 1];
        devices[i] = open_device(strsep(&ms, "="), i + 1);
        delays_ns[i] = ms != NULL ? (uint64_t)(atof(ms) * 1e6 / 2) : 0;
        polled[i] = (struct pollfd){.fd = devices[i], .events = POLLIN};
    }
    if (packet_be_punctual() != 0) {
        perror("delay: without real-time priority it may be longer");
    }
    (void)puts("the network is up");
    (void)fflush(stdout);
    for (;;) {
        uint64_t next_ns = UINT64_MAX;
        for (int i = 0; i < n_devices; i++) {
            uint64_t due_ns = packet_queue_send(&queues[i], packet_now_ns());
            next_ns = due_ns < next_ns ? due_ns : next_ns;
        }
        if (packet_wait(polled, n_devices, next_ns) < 0 && errno != EINTR) {
            die("poll");
        }
        for (int i = 0; i < n_devices; i++) {
            if (polled[i].revents != 0) {
                take_packets(i);
            }
        }
    }
}
