/* Count a visit, with hiredis. See README.md. */
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>

/* Longer than --request-timeout-ms, so that a request outlasts a failover. */
static const struct timeval timeout = {6, 0};

/* Free a reply and return whether it is a success; report it if not. */
static int succeeded(const redisContext *c, redisReply *reply)
{
    int ok = reply != NULL && reply->type != REDIS_REPLY_ERROR;
    if (!ok) {
        fprintf(stderr, "%s\n", reply != NULL ? reply->str : c->errstr);
    }
    freeReplyObject(reply);
    return ok;
}

/* Connect to "host:port" and log in. NULL: try another node. */
static redisContext *open_node(const char *address)
{
    const char *password = getenv("CONCORDKV_PASSWORD");
    char host[256];
    int port;
    if (sscanf(address, "%255[^:]:%5d", host, &port) != 2) {
        fprintf(stderr, "%s is not host:port\n", address);
        return NULL;
    }
    redisContext *c = redisConnectWithTimeout(host, port, timeout);
    if (c == NULL || c->err != 0 || redisSetTimeout(c, timeout) != REDIS_OK) {
        fprintf(stderr, "%s: %s\n", address,
                c != NULL ? c->errstr : "no memory");
    } else if (succeeded(c, password != NULL
                                ? redisCommand(c, "AUTH %s", password)
                                : redisCommand(c, "PING"))) {
        return c;
    }
    redisFree(c);
    return NULL;
}

int main(int argc, char **argv)
{
    redisContext *c = NULL;
    for (int i = 1; i < argc && c == NULL; i++) {
        c = open_node(argv[i]);
    }
    if (c == NULL) {
        fputs("no usable node; usage: visits HOST:PORT...\n", stderr);
        return 1;
    }
    /* Never repeated: without a reply, it may have been executed. */
    redisReply *reply = redisCommand(c, "INCR visits");
    if (reply != NULL && reply->type == REDIS_REPLY_INTEGER) {
        printf("visit %lld\n", reply->integer);
    }
    int ok = succeeded(c, reply);
    redisFree(c);
    return !ok;
}
