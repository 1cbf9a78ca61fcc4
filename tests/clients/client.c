/* The command line and the connections of the hiredis client. */
#include "tests/clients/client.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#if HIREDIS_MAJOR >= 1
#include <hiredis/hiredis_ssl.h>
#endif

static const char all_parts[] =
    "session,strings,pipeline,scan,expiry,transaction";

void client_die(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
    exit(1);
}

bool client_has(const struct client_options *o, const char *part)
{
    size_t size = strlen(part);

    for (const char *p = strstr(o->parts, part); p != NULL;
         p = strstr(p + 1, part)) {
        if ((p == o->parts || p[-1] == ',') &&
            (p[size] == ',' || p[size] == '\0')) {
            return true;
        }
    }
    return false;
}

void client_sleep_ms(unsigned ms)
{
    struct timespec t = {ms / 1000, (long)(ms % 1000) * 1000000};

    nanosleep(&t, NULL);
}

/* False if the connection is lost. */
static bool is_accepted(redisContext *c, const char *command)
{
    redisReply *reply = redisCommand(c, command);

    if (reply != NULL && reply->type == REDIS_REPLY_ERROR) {
        client_die("%s: %s", command, reply->str);
    }
    freeReplyObject(reply);
    return reply != NULL;
}

/* Start TLS and log in, by the same variables as concordctl. */
static bool authenticate(redisContext *c)
{
    const char *password = getenv("CONCORDKV_PASSWORD");
    char auth[128];

#if HIREDIS_MAJOR >= 1
    const char *ca = getenv("CONCORDKV_CACERT");

    if (ca != NULL) {
        redisSSLContext *tls =
            redisCreateSSLContext(ca, NULL, NULL, NULL, NULL, NULL);
        int rc = redisInitiateSSLWithContext(c, tls);

        redisFreeSSLContext(tls);
        if (rc != REDIS_OK) {
            return false;
        }
    }
#endif
    if (password == NULL) {
        return true;
    }
    snprintf(auth, sizeof auth, "AUTH %s", password);
    return is_accepted(c, auth);
}

redisContext *client_connect(const struct client_options *o, unsigned address)
{
    struct timeval connect_limit = {5, 0};
    struct timeval reply_limit = {CLIENT_REPLY_S_MAX, 0};
    const char *text = o->addresses[address];
    const char *colon = strrchr(text, ':');
    char host[64], select[16];
    redisContext *c;

    if (colon == NULL || (size_t)(colon - text) >= sizeof host) {
        client_die("'%s' is no host:port", text);
    }
    memcpy(host, text, (size_t)(colon - text));
    host[colon - text] = '\0';
    snprintf(select, sizeof select, "SELECT %u", o->db);
    c = redisConnectWithTimeout(host, atoi(colon + 1), connect_limit);
    if (c == NULL || c->err != 0 ||
        redisSetTimeout(c, reply_limit) != REDIS_OK) {
        redisFree(c);
        return NULL;
    }
    if (authenticate(c) && (o->resp != 3 || is_accepted(c, "HELLO 3")) &&
        (o->db == 0 || is_accepted(c, select))) {
        return c;
    }
    redisFree(c);
    return NULL;
}

static void usage(void)
{
    client_die("usage: client version|tour|load [--resp 2|3] [--parts LIST] "
               "[--stop FILE] HOST:PORT...");
}

int main(int argc, char **argv)
{
    struct client_options o = {2, 0, all_parts, "", {NULL}, 0};

    for (int i = 2; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : "";
        if (strcmp(argv[i], "--resp") == 0) {
            o.resp = (unsigned)atoi(value);
            i++;
        } else if (strcmp(argv[i], "--parts") == 0) {
            o.parts = value;
            i++;
        } else if (strcmp(argv[i], "--stop") == 0) {
            o.stop_file = value;
            i++;
        } else if (argv[i][0] != '-' && o.n_addresses < CLIENT_ADDRESSES_MAX) {
            o.addresses[o.n_addresses++] = argv[i];
        } else {
            usage();
        }
    }
    if (argc == 2 && strcmp(argv[1], "version") == 0) {
        printf("hiredis %d.%d.%d\n", HIREDIS_MAJOR, HIREDIS_MINOR,
               HIREDIS_PATCH);
        return 0;
    }
    if (argc < 3 || o.n_addresses == 0 || o.resp < 2 || o.resp > 3) {
        usage();
    }
#if HIREDIS_MAJOR < 1
    if (o.resp == 3) {
        printf("hiredis %d.%d speaks RESP2 only\n", HIREDIS_MAJOR,
               HIREDIS_MINOR);
        return 3;
    }
#endif
    signal(SIGPIPE, SIG_IGN); /* hiredis writes to broken connections */
    if (strcmp(argv[1], "tour") == 0) {
        client_tour(&o);
    } else if (strcmp(argv[1], "load") == 0) {
        o.db = CLIENT_LOAD_DB;
        client_load(&o);
    } else {
        usage();
    }
    return 0;
}
