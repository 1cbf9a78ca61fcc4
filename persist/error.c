#include "persist/error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "persist/directory.h"
#include "persist/kv_persist.h"

static __thread char message[ERR_MESSAGE_MAX];

const char *persist_errmsg(void)
{
    return message;
}

const char *persist_version(void)
{
    return CONCORDKV_VERSION;
}

int error_number(int code)
{
    static const int numbers[] = {
        [-ERR_NOMEM] = ENOMEM,      [-ERR_NOSPACE] = ENOSPC,
        [-ERR_CORRUPT] = EBADMSG,   [-ERR_VERSION] = ENOTSUP,
        [-ERR_EXISTS] = EEXIST,     [-ERR_NOTFOUND] = ENOENT,
        [-ERR_CLUSTER] = EINVAL,    [-ERR_INVALID] = EINVAL,
        [-ERR_BUSY] = EBUSY,        [-ERR_LOCKED] = EBUSY,
        [-ERR_RANGE] = ERANGE,      [-ERR_GAP] = ERANGE,
        [-ERR_TOOBIG] = EMSGSIZE,   [-ERR_AGAIN] = EAGAIN,
        [-ERR_STOPPED] = ECANCELED, [-ERR_ACCESS] = EACCES,
        [-ERR_FILES] = EMFILE,      [-ERR_READONLY] = EROFS,
    };
    size_t i = -(size_t)code;

    return i < sizeof numbers / sizeof *numbers && numbers[i] != 0 ? numbers[i]
                                                                   : EIO;
}

int error_about(struct err_info *info, int code, const char *verb,
                const char *path)
{
    return code == 0 ? 0
                     : err_set(info, code, "cannot %s %s: %s", verb, path,
                               err_text(code));
}

int error_return(int code, const struct err_info *info)
{
    const char *text = info != NULL ? info->message : "";

    return code == 0
               ? 0
               : error_say(code, "%s", text[0] != '\0' ? text : err_text(code));
}

int error_say(int code, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(message, sizeof message, format, args);
    va_end(args);
    directory_name_in(message);
    errno = error_number(code);
    return -1;
}
