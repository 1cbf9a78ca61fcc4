#include "node/daemon/secret.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "node/net/tls.h"

#define VARIABLE "CONCORDKV_CLUSTER_SECRET"

int secret_take_variable(struct config *config, struct err_info *info)
{
    const char *secret = getenv(VARIABLE);
    size_t size = secret != NULL ? strlen(secret) : 0;
    int fd;

    if (size == 0 || config->cluster_secret_file[0] != '\0') {
        return 0;
    }
    if (strcspn(secret, " \t\r\n") < TLS_SECRET_MIN) {
        return err_set(info, ERR_INVALID,
                       VARIABLE " must have at least %d characters without "
                                "spaces; create it with 'openssl rand -hex 32'",
                       TLS_SECRET_MIN);
    }
    fd = memfd_create("cluster-secret", MFD_CLOEXEC);
    if (fd < 0 || write(fd, secret, size) != (ssize_t)size) {
        return err_set(info, ERR_IO,
                       "cannot use " VARIABLE ": %s; put the secret into a "
                       "file, and set " VARIABLE "_FILE",
                       strerror(errno));
    }
    (void)snprintf(config->cluster_secret_file,
                   sizeof config->cluster_secret_file, "/proc/self/fd/%d", fd);
    return 0;
}
