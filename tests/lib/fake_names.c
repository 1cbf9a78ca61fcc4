/* A name server for LD_PRELOAD, driven by files in the directory FAKE_NAMES.
 *
 * The file NAME holds the IP addresses of that host; if it is empty, no server
 * answers, and without it the name does not exist. While NAME.hang exists, a
 * lookup does not return. No query leaves the process. */
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service,
                const struct addrinfo *hints, struct addrinfo **out)
{
    int (*real)(const char *, const char *, const struct addrinfo *,
                struct addrinfo **);
    struct addrinfo numeric = {.ai_flags = AI_NUMERICHOST,
                               .ai_socktype = SOCK_STREAM};
    struct addrinfo **end = out;
    char path[1024], address[64];
    FILE *file;
    int rc;

    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    numeric.ai_family = hints != NULL ? hints->ai_family : AF_UNSPEC;
    rc = real(name, service, &numeric, out);
    if (rc != EAI_NONAME) {
        return rc;
    }
    snprintf(path, sizeof path, "%s/%s.hang", getenv("FAKE_NAMES"), name);
    while (access(path, F_OK) == 0) {
        usleep(10000);
    }
    snprintf(path, sizeof path, "%s/%s", getenv("FAKE_NAMES"), name);
    file = fopen(path, "re");
    if (file == NULL) {
        return EAI_NONAME;
    }
    while (fscanf(file, "%63s", address) == 1) {
        if (real(address, service, &numeric, end) == 0) {
            end = &(*end)->ai_next;
        }
    }
    fclose(file);
    return end == out ? EAI_AGAIN : 0;
}
