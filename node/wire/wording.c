/* Rewrites a message for the users of concordkv-dropin. */
#include "node/wire/wording.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The options that dropin/launch.c sets, so that their variables are ignored.
 */
static const struct {
    const char *option, *text;
    bool is_of_node;
} names[] = {{"data-dir", "dir", true},
             {"id", "this image", true},
             {"memory-max", "maxmemory", true},
             {"client-idle-timeout-ms", "timeout", true},
             {"rdb-file", "dbfilename", true},
             {"present-as", "the default", true},
             {"listen-client", "port and bind", true},
             {"listen", "port and bind", false},
             {"endpoints", "CONCORDKV_ENDPOINTS", false},
             {"password-file", "CONCORDKV_PASSWORD_FILE", false},
             {"tls-cert-file", "tls-cert-file", false},
             {"tls-key-file", "tls-key-file", false},
             {"tls-client-ca-file", "tls-ca-cert-file", false},
             {"unix-socket", "unixsocket", false},
             {"unix-socket-mode", "unixsocketperm", false},
             {"keyspace-events", "notify-keyspace-events", false},
             {"max-clients", "maxclients", false},
             {"log-level", "loglevel", false},
             {"help", "docs/reference/REDIS-SERVER.md", false}};

static void put_name(FILE *out, const char *option, size_t size,
                     bool is_gateway)
{
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strlen(names[i].option) == size &&
            strncmp(names[i].option, option, size) == 0 &&
            !(names[i].is_of_node && is_gateway)) {
            fputs(names[i].text, out);
            return;
        }
    }
    fputs(is_gateway ? "CONCORDKV_GATEWAY_" : "CONCORDKV_", out);
    for (size_t i = 0; i < size; i++) {
        fputc(option[i] == '-' ? '_' : toupper(option[i]), out);
    }
}

const char *wording_for(const char *role, const char *text, char *out,
                        size_t out_size)
{
    FILE *stream = role != NULL && strstr(text, "--") != NULL
                       ? fmemopen(out, out_size - 1, "w")
                       : NULL;

    if (stream == NULL) {
        return text;
    }
    for (const char *at = text; *at != '\0';) {
        size_t size = 1;

        if (strncmp(at, "concordctl ", strlen("concordctl ")) == 0) {
            size = strcspn(at, "'\";"); /* that command keeps its options */
        } else if ((at == text || strchr(" (\"", at[-1]) != NULL) &&
                   at[0] == '-' && at[1] == '-' &&
                   islower((unsigned char)at[2])) {
            size = strspn(at, "abcdefghijklmnopqrstuvwxyz-");
            put_name(stream, at + 2, size - 2, strcmp(role, "gateway") == 0);
            at += size;
            continue;
        }
        (void)fwrite(at, 1, size, stream);
        at += size;
    }
    (void)fclose(stream);
    out[out_size - 1] = '\0';
    return out;
}

const char *wording_adapt(const char *text, char *out, size_t out_size)
{
    return wording_for(getenv(WORDING_VARIABLE), text, out, out_size);
}
