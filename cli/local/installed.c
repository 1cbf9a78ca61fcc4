#include "cli/local/installed.h"

#include <stdlib.h>
#include <string.h>

#include "util/byte.h"
#include "util/file.h"

enum { SETTINGS_BYTES_MAX = 64 * 1024 };

/* The value of the last line NAME=value, without quotes; empty if none. */
static struct bytes value_of(const char *text, const char *name)
{
    struct bytes value = {NULL, 0};
    size_t size = strlen(name);

    for (const char *at = text; at != NULL; at = strpbrk(at, "\r\n")) {
        at += strspn(at, "\r\n \t");
        if (strncmp(at, name, size) == 0 && at[size] == '=') {
            at += size + 1 + strspn(at + size + 1, " \t\"'");
            value =
                (struct bytes){(const uint8_t *)at, strcspn(at, " \t\r\n\"'")};
        }
    }
    return value;
}

bool installed_find(const char *path, struct endpoint *out)
{
    void *text = NULL;
    size_t size;

    if (file_read_all(path, SETTINGS_BYTES_MAX, &text, &size) != 0) {
        return false;
    }
    /* Prefer the advertised address, because a TLS certificate names that
     * host. */
    struct bytes address = value_of(text, "CONCORDKV_ADVERTISE_CLIENT");
    if (address.size == 0) {
        address = value_of(text, "CONCORDKV_LISTEN_CLIENT");
    }
    if (address.size == 0 && value_of(text, "CONCORDKV_ID").size > 0) {
        address = bytes_of("127.0.0.1:6379");
    }
    bool found =
        address.size > 0 && endpoint_parse(out, (const char *)address.data,
                                           address.size, NULL) == 0;
    free(text);
    if (found && strcmp(out->host, "0.0.0.0") == 0) {
        strcpy(out->host, "127.0.0.1");
    } else if (found && strcmp(out->host, "::") == 0) {
        strcpy(out->host, "::1");
    }
    return found;
}
