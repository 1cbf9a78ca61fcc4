/* Reads the password of the default user. */
#include "node/daemon/private.h"

#include <stdlib.h>

#include "util/file.h"

static int read_file(const char *path, struct buffer *out,
                     struct err_info *info)
{
    void *data;
    size_t size;
    int rc = file_read_all(path, SESSION_PASSWORD_MAX + 2, &data, &size);

    if (rc != 0) {
        return err_set(info, rc, "cannot read --password-file %s: %s", path,
                       err_text(rc));
    }
    size -= size > 0 && ((char *)data)[size - 1] == '\n';
    size -= size > 0 && ((char *)data)[size - 1] == '\r';
    if (size == 0 || memchr(data, '\n', size) != NULL) {
        rc = err_set(info, ERR_INVALID,
                     "--password-file %s must have one line, the password",
                     path);
    }
    buffer_append(out, data, size);
    free(data);
    return rc;
}

int daemon_read_password(const struct config *c, struct buffer *out,
                         struct err_info *info)
{
    const char *variable = getenv("CONCORDKV_PASSWORD");
    int rc = 0;

    if (c->password_file[0] != '\0') {
        rc = read_file(c->password_file, out, info);
    } else if (variable != NULL) {
        buffer_append(out, variable, strlen(variable));
    }
    if (rc == 0 && out->failed) {
        rc = err_set(info, ERR_NOMEM, "no memory for the password");
    }
    if (rc == 0 && buffer_size(out) > SESSION_PASSWORD_MAX) {
        rc = err_set(info, ERR_TOOBIG, "the password has more than %d bytes",
                     SESSION_PASSWORD_MAX);
    }
    return rc;
}
