/*
 * Looks up a host name on a thread of its own.
 *
 * getaddrinfo(3) can take many seconds and cannot be canceled. So the thread
 * shares only a socket with the caller. The caller polls that socket for the
 * result, and may close it at any time. Nothing waits for the thread to end.
 * Thread: any.
 */
#ifndef UTIL_LOOKUP_H
#define UTIL_LOOKUP_H

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>

/* Further addresses of a name are ignored. */
enum { LOOKUP_ADDRESSES_MAX = 16 };

union lookup_address {
    struct sockaddr any;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
};

struct lookup_result {
    int error; /* the code of getaddrinfo; 0 if there are addresses */
    unsigned n_addresses;
    /* Without duplicates; their port is 0. */
    union lookup_address addresses[LOOKUP_ADDRESSES_MAX];
};

/* Whether host is an IP address. If so, *out gets that address. Never
 * blocks. */
bool lookup_numeric(const char *host, struct lookup_result *out);
/* Look up host on the calling thread. Blocking. */
void lookup_run(const char *host, struct lookup_result *out);

/* Start a lookup; host is borrowed. *fd becomes readable when the lookup has
 * ended, and the caller closes *fd. Errors: ERR_FILES, ERR_NOMEM. */
int lookup_start(const char *host, int *fd);
/* If the lookup has ended, update *known and return true. *known has the result
 * of the previous lookup, or is zeroed. It keeps its addresses if no name
 * server has answered, and keeps their order if the same addresses were found
 * again. Sets *changed if addresses were found and differ from the previous
 * ones. */
bool lookup_take(int fd, struct lookup_result *known, bool *changed);

void lookup_set_port(union lookup_address *a, unsigned port);

#endif
