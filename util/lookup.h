/* Looks up a host name on a thread of its own.
 *
 * getaddrinfo(3) can take many seconds and cannot be canceled. So a lookup
 * shares nothing with its owner but a socket: the owner polls it, and closes it
 * whenever it likes. Nothing waits for the thread. Thread: any. */
#ifndef UTIL_LOOKUP_H
#define UTIL_LOOKUP_H

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>

enum { LOOKUP_ADDRESSES_MAX = 16 }; /* further ones are ignored */

union lookup_address {
    struct sockaddr any;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
};

struct lookup_result {
    int error; /* of getaddrinfo; 0 if there are addresses */
    unsigned n_addresses;
    union lookup_address addresses[LOOKUP_ADDRESSES_MAX]; /* distinct; port 0 */
};

/* Whether host is an IP address, which is then the result. Never blocks. */
bool lookup_numeric(const char *host, struct lookup_result *out);
/* Look up host on the calling thread. Blocking. */
void lookup_run(const char *host, struct lookup_result *out);

/* Start a lookup; host is borrowed. *fd becomes readable when it has ended; the
 * caller closes it. Errors: ERR_FILES, ERR_NOMEM. */
int lookup_start(const char *host, int *fd);
/* If the lookup has ended, update *known (zeroed at first) and return true. The
 * addresses stay if no name server has answered, and keep their order if they
 * are the same. *changed: there are addresses, and they differ. */
bool lookup_take(int fd, struct lookup_result *known, bool *changed);

void lookup_set_port(union lookup_address *a, unsigned port);

#endif
