#include "cli/local/password.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cluster/client.h"
#include "cli/cluster/credentials.h"
#include "cli/output/clock.h"

bool local_password_link(const struct local *l, char *out)
{
    struct stat st;

    return lstat(local_file(l, "password-file", out), &st) == 0;
}

int local_password_use_linked(const struct local *l, struct err_info *info)
{
    static struct passwords passwords; /* too large for the stack */
    char link[LOCAL_PATH_MAX + 64];

    if (credentials_get()->password != NULL || !local_password_link(l, link)) {
        return 0;
    }
    int rc = password_read(link, &passwords, info);
    if (rc == 0 && credentials_set_login("default", passwords.first) != 0) {
        rc = err_set(info, ERR_NOMEM, "out of memory");
    }
    return rc;
}

/* Whether a password is given for the user "default". Only that user's password
 * is the password of the nodes. */
static bool has_password_of_nodes(void)
{
    const struct credentials *c = credentials_get();

    return c->password != NULL && strcmp(c->user, "default") == 0;
}

static int replace_link(const char *link, const char *target)
{
    char next[LOCAL_PATH_MAX + 80];

    (void)snprintf(next, sizeof next, "%s.new", link);
    (void)unlink(next);
    return symlink(target, next) == 0 && rename(next, link) == 0
               ? EXIT_CODE_OK
               : verb_fail(EXIT_CODE_REFUSED, "cannot create %s: %s", link,
                           strerror(errno));
}

int local_password_prepare(const struct invocation *in, const struct local *l)
{
    const char *path =
        in->options.password_file != NULL
            ? in->options.password_file
            : credentials_setting(NULL, "CONCORDKV_PASSWORD_FILE");
    char link[LOCAL_PATH_MAX + 64], target[PATH_MAX];
    struct err_info info;
    struct stat st;

    (void)local_password_link(l, link);
    if (!has_password_of_nodes() ||
        (path == NULL &&
         credentials_setting(NULL, "CONCORDKV_PASSWORD") == NULL)) {
        return local_password_use_linked(l, &info) == 0
                   ? EXIT_CODE_OK
                   : verb_fail(EXIT_CODE_REFUSED,
                               "the cluster has a password: %s; name its file "
                               "with --password-file",
                               info.message);
    }
    if (path != NULL && realpath(path, target) != NULL &&
        stat(target, &st) == 0 && S_ISREG(st.st_mode)) {
        return replace_link(link, target);
    }
    (void)unlink(link);
    /* The password came from a pipe, which the nodes cannot read again. Pass it
     * to them in the environment. */
    if (path != NULL &&
        (unsetenv("CONCORDKV_PASSWORD_FILE") != 0 ||
         setenv("CONCORDKV_PASSWORD", credentials_get()->password, 1) != 0)) {
        return verb_fail(EXIT_CODE_REFUSED, "out of memory");
    }
    return EXIT_CODE_OK;
}

int local_password_check_node(const struct local *l, uint64_t node)
{
    /* Send AUTH without a user name, because only this form fails on a node
     * that has no password. */
    const char *args[] = {"AUTH", credentials_get()->password};
    const struct request command = {2, args, NULL};
    struct endpoint peer = local_endpoint(l, node);
    int64_t deadline_ms = clock_now_ms() + CLIENT_READ_TRY_MS;
    struct conn conn = {0};
    struct err_info info;
    redisReply *reply = NULL;
    bool sent;
    bool is_open =
        has_password_of_nodes() &&
        conn_open(&conn, &peer, deadline_ms, &info) == 0 &&
        conn_call(&conn, &command, deadline_ms, &reply, &sent, &info) == 0 &&
        reply->type == REDIS_REPLY_ERROR &&
        strstr(reply->str, "without any password") != NULL;

    freeReplyObject(reply);
    conn_close(&conn);
    return is_open ? verb_fail(EXIT_CODE_REFUSED,
                               "the running nodes have no password; to give "
                               "them this one, run 'concordctl local restart'")
                   : EXIT_CODE_OK;
}
