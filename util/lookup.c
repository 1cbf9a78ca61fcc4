#include "util/lookup.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/err.h"

/* The arguments of a lookup thread, which frees them. */
struct job {
    int fd;
    char host[];
};

static bool has(const struct lookup_result *r, const union lookup_address *a)
{
    for (unsigned i = 0; i < r->n_addresses; i++) {
        /* Comparing in6, the largest member of the union, also works for IPv4
         * addresses, because their unused bytes are zero. */
        if (memcmp(&r->addresses[i].in6, &a->in6, sizeof a->in6) == 0) {
            return true;
        }
    }
    return false;
}

static void ask(const char *host, int flags, struct lookup_result *out)
{
    struct addrinfo hints = {.ai_flags = flags, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list;

    memset(out, 0, sizeof *out);
    out->error = getaddrinfo(host, NULL, &hints, &list);
    if (out->error != 0) {
        return;
    }
    for (struct addrinfo *at = list;
         at != NULL && out->n_addresses < LOOKUP_ADDRESSES_MAX;
         at = at->ai_next) {
        union lookup_address *a = &out->addresses[out->n_addresses];

        if (at->ai_family == AF_INET || at->ai_family == AF_INET6) {
            memset(a, 0, sizeof *a);
            memcpy(a, at->ai_addr, at->ai_addrlen);
            out->n_addresses += !has(out, a);
        }
    }
    freeaddrinfo(list);
    out->error = out->n_addresses > 0 ? 0 : EAI_NODATA;
}

bool lookup_numeric(const char *host, struct lookup_result *out)
{
    /* An IP address has a colon (IPv6), or only digits and dots (IPv4). */
    if (strchr(host, ':') == NULL && host[strspn(host, "0123456789.")] != 0) {
        return false;
    }
    ask(host, AI_NUMERICHOST, out);
    return out->error == 0;
}

void lookup_run(const char *host, struct lookup_result *out)
{
    ask(host, 0, out);
}

static void *run_job(void *arg)
{
    struct job *job = arg;
    struct lookup_result result;

    lookup_run(job->host, &result);
    /* The send fails if the caller has closed its socket; the result is then
     * not needed. */
    (void)send(job->fd, &result, sizeof result, MSG_NOSIGNAL);
    close(job->fd);
    free(job);
    return NULL;
}

int lookup_start(const char *host, int *fd)
{
    size_t size = strlen(host) + 1;
    struct job *job = malloc(sizeof *job + size);
    sigset_t all, before;
    pthread_t thread;
    int ends[2];
    int rc;

    if (job == NULL) {
        return ERR_NOMEM;
    }
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        free(job);
        return ERR_FILES;
    }
    job->fd = ends[1];
    memcpy(job->host, host, size);
    /* Block all signals while the thread is created. The thread inherits that
     * mask, so signals are delivered only to other threads. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    rc = pthread_create(&thread, NULL, run_job, job);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc != 0) {
        close(ends[0]);
        close(ends[1]);
        free(job);
        return ERR_NOMEM;
    }
    pthread_detach(thread);
    *fd = ends[0];
    return 0;
}

bool lookup_take(int fd, struct lookup_result *known, bool *changed)
{
    struct lookup_result found;
    ssize_t n = recv(fd, &found, sizeof found, MSG_DONTWAIT);

    *changed = false;
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return false;
    }
    if (n != (ssize_t)sizeof found) {
        found = (struct lookup_result){.error = EAI_SYSTEM};
    }
    for (unsigned i = 0; i < found.n_addresses; i++) {
        *changed |= found.n_addresses != known->n_addresses ||
                    !has(known, &found.addresses[i]);
    }
    if (*changed || known->n_addresses == 0 || found.error == EAI_NONAME ||
        found.error == EAI_NODATA) {
        *known = found;
    }
    return true;
}

void lookup_set_port(union lookup_address *a, unsigned port)
{
    if (a->any.sa_family == AF_INET6) {
        a->in6.sin6_port = htons((uint16_t)port);
    } else {
        a->in.sin_port = htons((uint16_t)port);
    }
}
