#include "util/password.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Copy the line at the start of a text. Returns its size with its end; 0: it is
 * empty or too long. */
static size_t take_line(const char *text, char out[PASSWORD_MAX + 1])
{
    size_t size = strcspn(text, "\r\n");

    if (size == 0 || size > PASSWORD_MAX) {
        return 0;
    }
    memcpy(out, text, size);
    out[size] = '\0';
    size += text[size] == '\r';
    return size + (text[size] == '\n');
}

static int read_file(const char *path, struct passwords *out,
                     struct err_info *info)
{
    /* Two lines with CR and LF, one byte too many, zero. */
    char text[2 * (PASSWORD_MAX + 2) + 2];
    FILE *file = fopen(path, "re");
    size_t size, used;

    if (file == NULL) {
        return err_set(info, ERR_INVALID,
                       "cannot read --password-file %.300s: %s", path,
                       strerror(errno));
    }
    size = fread(text, 1, sizeof text - 1, file);
    size = ferror(file) ? 0 : size;
    (void)fclose(file);
    text[size] = '\0';
    used = take_line(text, out->first);
    if (used > 0 && text[used - 1] == '\n') {
        used += take_line(text + used, out->second);
    }
    explicit_bzero(text, sizeof text);
    if (size == 0 || used != size) {
        return err_set(info, ERR_INVALID,
                       "--password-file %.300s must have one line of text, of "
                       "1 to %d bytes, or two such lines",
                       path, PASSWORD_MAX);
    }
    return 0;
}

int password_read_all(const char *path, struct passwords *out,
                      struct err_info *info)
{
    const char *text;

    out->second[0] = '\0';
    if (path != NULL && path[0] != '\0') {
        return read_file(path, out, info);
    }
    text = getenv("CONCORDKV_PASSWORD");
    if (snprintf(out->first, sizeof out->first, "%s",
                 text != NULL ? text : "") > PASSWORD_MAX) {
        return err_set(info, ERR_INVALID,
                       "CONCORDKV_PASSWORD has more than %d bytes",
                       PASSWORD_MAX);
    }
    return 0;
}

int password_read(const char *path, char out[PASSWORD_MAX + 1],
                  struct err_info *info)
{
    struct passwords all;
    int rc = password_read_all(path, &all, info);

    if (rc == 0) {
        memcpy(out, all.first, strlen(all.first) + 1);
    }
    return rc;
}
