/* A server that answers the GET of redis_rates.c without doing any work: it has
 * no keys, and makes each value from the name of its key. Its rate shows the
 * cost of that load and of TCP.
 *
 *     no_work PORT
 *
 * It listens on 127.0.0.1, prints "ready", and runs until it is killed. A
 * request must arrive in one piece, or the server exits with 1. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { VALUE_SIZE = 100, CLIENTS_MAX = 1000, REQUEST_SIZE_MAX = 64 };

static void require(bool condition, const char *problem)
{
    if (!condition) {
        (void)fprintf(stderr, "no_work: %s\n", problem);
        exit(1);
    }
}

static void watch(int epoll, int fd, int level, int option)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
    int on = 1;

    require(fd >= 0 && setsockopt(fd, level, option, &on, sizeof on) == 0 &&
                epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0,
            "cannot set up a socket");
}

/* The key "k17" has the value "17:", filled up with colons. */
static void answer(int fd)
{
    static const char head[] = "$100\r\n";
    char request[REQUEST_SIZE_MAX], reply[sizeof head - 1 + VALUE_SIZE + 2];
    ssize_t size = recv(fd, request, sizeof request - 1, 0);
    const char *key;

    if (size <= 0) {
        close(fd);
        return;
    }
    request[size] = '\0';
    key = strchr(request, 'k');
    require(key != NULL && request[size - 1] == '\n', "incomplete request");
    memset(reply, ':', sizeof reply);
    memcpy(reply, head, sizeof head - 1);
    memcpy(reply + sizeof head - 1, key + 1, strcspn(key + 1, "\r"));
    reply[sizeof reply - 2] = '\r';
    reply[sizeof reply - 1] = '\n';
    require(send(fd, reply, sizeof reply, MSG_NOSIGNAL) == sizeof reply,
            "cannot send a reply");
}

int main(int argc, char **argv)
{
    static struct epoll_event events[CLIENTS_MAX];
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int epoll = epoll_create1(0), listener = socket(AF_INET, SOCK_STREAM, 0);

    require(argc == 2, "usage: no_work PORT");
    address.sin_port = htons((uint16_t)strtoul(argv[1], NULL, 10));
    watch(epoll, listener, SOL_SOCKET, SO_REUSEADDR);
    require(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 &&
                listen(listener, CLIENTS_MAX) == 0,
            "cannot listen on the port");
    require(puts("ready") >= 0 && fflush(stdout) == 0, "cannot print");
    for (;;) {
        int n = epoll_wait(epoll, events, CLIENTS_MAX, -1);

        for (int i = 0; i < n; i++) {
            if (events[i].data.fd == listener) {
                watch(epoll, accept(listener, NULL, NULL), IPPROTO_TCP,
                      TCP_NODELAY);
            } else {
                answer(events[i].data.fd);
            }
        }
    }
}
