#include "util/password.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int read_file(const char *path, char *out, struct err_info *info)
{
    char text[PASSWORD_MAX + 4]; /* CR, LF, one byte too many, zero */
    FILE *file = fopen(path, "re");
    size_t size;

    if (file == NULL) {
        return err_set(info, ERR_INVALID,
                       "cannot read --password-file %.300s: %s", path,
                       strerror(errno));
    }
    size = fread(text, 1, sizeof text - 1, file);
    size = ferror(file) ? 0 : size;
    (void)fclose(file);
    size -= size > 0 && text[size - 1] == '\n';
    size -= size > 0 && text[size - 1] == '\r';
    text[size] = '\0';
    if (size == 0 || size > PASSWORD_MAX || strcspn(text, "\r\n") != size) {
        return err_set(info, ERR_INVALID,
                       "--password-file %.300s must have one line of text, of "
                       "1 to %d bytes",
                       path, PASSWORD_MAX);
    }
    memcpy(out, text, size + 1);
    return 0;
}

int password_read(const char *path, char out[PASSWORD_MAX + 1],
                  struct err_info *info)
{
    const char *text = getenv("CONCORDKV_PASSWORD");

    if (path != NULL && path[0] != '\0') {
        return read_file(path, out, info);
    }
    if (snprintf(out, PASSWORD_MAX + 1, "%s", text != NULL ? text : "") >
        PASSWORD_MAX) {
        return err_set(info, ERR_INVALID,
                       "CONCORDKV_PASSWORD has more than %d bytes",
                       PASSWORD_MAX);
    }
    return 0;
}
