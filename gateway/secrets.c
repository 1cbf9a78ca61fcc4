/* Loads the passwords of the gateway. The thread pool reads regular files again
 * each second; a pipe can be read only once. If a file becomes invalid, the
 * previous passwords stay in use. */
#include "gateway/daemon.h"

#include <string.h>
#include <sys/stat.h>

#include "node/net/server_log.h"

/* is_cluster: the password for the nodes. out is unchanged on failure. */
static int load(const struct options *o, bool is_cluster, bool is_reload,
                struct passwords *out, struct err_info *info)
{
    const char *path = is_cluster ? o->cluster_password_file : o->password_file;
    const char *text = is_cluster ? o->cluster_password : o->password, *name;
    struct passwords read;
    struct err_info cause;
    struct stat facts;

    if (path[0] == '\0') {
        memcpy(out->first, text, strlen(text) + 1); /* options.c limits it */
        return 0;
    }
    if (is_reload && stat(path, &facts) == 0 && !S_ISREG(facts.st_mode)) {
        return 0;
    }
    if (password_read(path, &read, &cause) == 0) {
        *out = read;
        return 0;
    }
    name = strstr(cause.message, "--") + 2; /* of the option */
    return err_set(info, ERR_INVALID, "%.*s%s%s", (int)(name - cause.message),
                   cause.message, is_cluster ? "cluster-" : "", name);
}

static int load_both(const struct options *o, bool is_reload,
                     struct gateway_passwords *out, struct err_info *info)
{
    int rc = load(o, false, is_reload, &out->own, info);

    return load(o, true, is_reload, &out->cluster, info) != 0 ? ERR_INVALID
                                                              : rc;
}

int secrets_open(struct daemon *d, struct err_info *info)
{
    const struct options *o = d->options;
    struct secrets *s = &d->secrets;

    s->used.cluster_user =
        o->cluster_user[0] != '\0' ? o->cluster_user : "default";
    s->used.has_other_users = o->other_users;
    s->due_ms =
        o->password_file[0] != '\0' || o->cluster_password_file[0] != '\0'
            ? 0
            : UINT64_MAX;
    s->work.data = d;
    return load_both(o, false, &s->used, info);
}

/* Thread: libuv's pool. */
static void reload(uv_work_t *work)
{
    struct daemon *d = work->data;
    struct secrets *s = &d->secrets;

    s->status = load_both(d->options, true, &s->next, &s->info);
}

static void reloaded(uv_work_t *work, int status)
{
    struct daemon *d = work->data;
    struct secrets *s = &d->secrets;
    char quoted[ERR_MESSAGE_MAX + 8];

    (void)status;
    if (s->status != 0 && !s->has_failed) {
        server_log_event(
            EVENT_WARN, "password_reload_failed error=%s",
            server_log_quote(quoted, sizeof quoted, s->info.message));
    }
    if (memcmp(&s->used.own, &s->next.own, sizeof s->next.own) != 0 ||
        memcmp(&s->used.cluster, &s->next.cluster, sizeof s->next.own) != 0 ||
        (s->status == 0 && s->has_failed)) {
        server_log_event(EVENT_INFO, "password_reloaded passwords=%d",
                         s->next.own.second[0] != '\0' ? 2 : 1);
    }
    s->used = s->next;
    s->has_failed = s->status != 0;
    s->due_ms = uv_now(&d->loop) + RELOAD_MS;
}

void secrets_timer(struct daemon *d)
{
    struct secrets *s = &d->secrets;

    if (uv_now(&d->loop) >= s->due_ms) {
        s->due_ms = UINT64_MAX;
        s->next = s->used;
        (void)uv_queue_work(&d->loop, &s->work, reload, reloaded);
    }
}
