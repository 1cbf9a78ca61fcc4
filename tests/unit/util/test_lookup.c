/* Lookups of host names. getaddrinfo is a fake, so no name server is asked. */
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/lib/fault_alloc.h"
#include "util/err.h"
#include "util/lookup.h"

enum { N_ANSWERS_MAX = 26, TIMEOUT_MS = 60000 };

static struct addrinfo answers[N_ANSWERS_MAX];
static struct sockaddr_in addresses[N_ANSWERS_MAX];
/* A test holds it to delay the answer. */
static pthread_mutex_t server = PTHREAD_MUTEX_INITIALIZER;
static bool lacks_files, lacks_threads;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker sets these names. */
__typeof__(getaddrinfo) __real_getaddrinfo, __wrap_getaddrinfo;
__typeof__(freeaddrinfo) __real_freeaddrinfo, __wrap_freeaddrinfo;
__typeof__(socketpair) __real_socketpair, __wrap_socketpair;
__typeof__(pthread_create) __real_pthread_create, __wrap_pthread_create;

/* Each letter of a name gives an address, 127.0.0.<letter>; "-" gives an
 * address that is not IP. The names "unknown" and "silent" fail. */
int __wrap_getaddrinfo(const char *host, const char *service,
                       const struct addrinfo *hints, struct addrinfo **out)
{
    if ((hints->ai_flags & AI_NUMERICHOST) != 0) {
        return __real_getaddrinfo(host, service, hints, out);
    }
    if (strcmp(host, "unknown") == 0) {
        return EAI_NONAME;
    }
    if (strcmp(host, "silent") == 0) {
        return EAI_AGAIN;
    }
    pthread_mutex_lock(&server);
    for (size_t i = 0; host[i] != '\0'; i++) {
        addresses[i].sin_family = host[i] == '-' ? AF_UNIX : AF_INET;
        addresses[i].sin_addr.s_addr = htonl(0x7f000000U | (uint8_t)host[i]);
        answers[i] = (struct addrinfo){
            .ai_family = addresses[i].sin_family,
            .ai_addr = (struct sockaddr *)&addresses[i],
            .ai_addrlen = sizeof addresses[i],
            .ai_next = host[i + 1] != '\0' ? &answers[i + 1] : NULL};
    }
    pthread_mutex_unlock(&server);
    *out = answers;
    return 0;
}

void __wrap_freeaddrinfo(struct addrinfo *list)
{
    if (list != answers) {
        __real_freeaddrinfo(list);
    }
}

int __wrap_socketpair(int domain, int type, int protocol, int ends[2])
{
    return lacks_files ? -1 : __real_socketpair(domain, type, protocol, ends);
}

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes,
                          void *(*run)(void *), void *arg)
{
    return lacks_threads ? EAGAIN
                         : __real_pthread_create(thread, attributes, run, arg);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static void assert_result(const struct lookup_result *r, int error,
                          const char *letters)
{
    assert_int_equal(r->error, error);
    assert_int_equal(r->n_addresses, strlen(letters));
    for (unsigned i = 0; i < r->n_addresses; i++) {
        assert_int_equal(ntohl(r->addresses[i].in.sin_addr.s_addr) & 0xff,
                         letters[i]);
    }
}

/* Wait for a lookup and close fd. Returns whether the addresses have changed.
 */
static bool finish(int fd, struct lookup_result *known)
{
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    bool changed = true;

    assert_int_equal(poll(&ready, 1, TIMEOUT_MS), 1);
    assert_true(lookup_take(fd, known, &changed));
    close(fd);
    return changed;
}

/* It runs first, because the thread of an earlier lookup could still free
 * memory. */
static void test_lookup_start_without_resources_fails(void **state)
{
    int fd = -1;

    (void)state;
    fault_alloc_arm(1, FAULT_ALLOC_ONCE);
    assert_int_equal(lookup_start("a", &fd), ERR_NOMEM);
    lacks_files = true;
    assert_int_equal(lookup_start("a", &fd), ERR_FILES);
    lacks_files = false;
    lacks_threads = true;
    assert_int_equal(lookup_start("a", &fd), ERR_NOMEM);
    lacks_threads = false;
    assert_int_equal(fd, -1);
    assert_int_equal(fault_alloc_live(), 0);
}

static void test_lookup_numeric_address_takes_a_port(void **state)
{
    struct lookup_result r;
    union lookup_address *a = &r.addresses[0];

    (void)state;
    assert_true(lookup_numeric("127.0.0.1", &r));
    lookup_set_port(a, 6379);
    assert_int_equal(ntohl(a->in.sin_addr.s_addr), INADDR_LOOPBACK);
    assert_int_equal(ntohs(a->in.sin_port), 6379);
    assert_true(lookup_numeric("::1", &r));
    lookup_set_port(a, 6380);
    assert_true(IN6_IS_ADDR_LOOPBACK(&a->in6.sin6_addr));
    assert_int_equal(ntohs(a->in6.sin6_port), 6380);
}

static void test_lookup_numeric_with_other_text_fails(void **state)
{
    struct lookup_result r;

    (void)state;
    assert_false(lookup_numeric("localhost", &r));
    assert_false(lookup_numeric("127.0.0.256", &r));
    assert_false(lookup_numeric("127.0.0.1:80", &r));
}

static void
test_lookup_duplicate_foreign_and_excess_addresses_are_ignored(void **state)
{
    struct lookup_result r;

    (void)state;
    lookup_run("ab-acdefghijklmnopqr", &r);
    assert_result(&r, 0, "abcdefghijklmnop");
}

static void test_lookup_take_before_the_answer_does_not_block(void **state)
{
    struct lookup_result known = {0};
    bool changed = true, has_ended;
    int fd = -1;

    (void)state;
    pthread_mutex_lock(&server);
    has_ended =
        lookup_start("a", &fd) != 0 || lookup_take(fd, &known, &changed);
    pthread_mutex_unlock(&server);
    assert_false(has_ended);
    assert_false(changed);
    assert_true(finish(fd, &known));
    assert_result(&known, 0, "a");
}

static void test_lookup_take_replaces_only_outdated_addresses(void **state)
{
    static const struct {
        const char *host, *known;
        int error;
        bool changed;
    } steps[] = {
        {"silent", "", EAI_AGAIN, false},
        {"ab", "ab", 0, true},
        {"ba", "ab", 0, false},
        {"silent", "ab", 0, false},
        {"ca", "ca", 0, true},
        {"c", "c", 0, true},
        {"unknown", "", EAI_NONAME, false},
        {"c", "c", 0, true},
        {"-", "", EAI_NODATA, false},
    };
    struct lookup_result known = {0};
    int fd = -1;

    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        assert_int_equal(lookup_start(steps[i].host, &fd), 0);
        assert_int_equal(finish(fd, &known), steps[i].changed);
        assert_result(&known, steps[i].error, steps[i].known);
    }
}

static void test_lookup_failed_socket_is_reported(void **state)
{
    struct lookup_result known = {0};
    bool changed = true;

    (void)state;
    assert_true(lookup_take(-1, &known, &changed));
    assert_false(changed);
    assert_result(&known, EAI_SYSTEM, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lookup_start_without_resources_fails),
        cmocka_unit_test(test_lookup_numeric_address_takes_a_port),
        cmocka_unit_test(test_lookup_numeric_with_other_text_fails),
        cmocka_unit_test(
            test_lookup_duplicate_foreign_and_excess_addresses_are_ignored),
        cmocka_unit_test(test_lookup_take_before_the_answer_does_not_block),
        cmocka_unit_test(test_lookup_take_replaces_only_outdated_addresses),
        cmocka_unit_test(test_lookup_failed_socket_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
