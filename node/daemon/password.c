/*
 * Loads the passwords of the default user. If --password-file is a regular
 * file, the thread pool reads it again each second; a pipe can be read only
 * once. If the file becomes invalid, the node keeps its previous passwords.
 */
#include "node/daemon/private.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "node/net/server_log.h"
#include "util/password.h"

enum { RELOAD_MS = 1000 };

struct reload {
    struct daemon *daemon;
    struct passwords passwords;
    struct err_info info;
    int status;
};

static bool is_regular(const char *path)
{
    struct stat facts;

    return stat(path, &facts) == 0 && S_ISREG(facts.st_mode);
}

static bool use(struct daemon *d, const struct passwords *p)
{
    return service_set_passwords(d->service, p);
}

int daemon_password_load(struct daemon *d, struct err_info *info)
{
    const struct config *c = d->config;
    struct passwords passwords;
    struct err_info remark = {0, ""};
    int rc = password_read(c->password_file, &passwords, &remark);

    if (rc != 0) {
        return err_set(info, rc, "%s", remark.message);
    }
    if (remark.message[0] != '\0') {
        server_log_event(EVENT_WARN, "password_comment_ignored error=\"%s\"",
                         remark.message);
    }
    if (passwords.first[0] == '\0' && c->tls_client_ca_file[0] != '\0' &&
        c->tls_client_login) {
        return err_set(info, ERR_INVALID,
                       "--tls-client-ca-file needs --password-file: without a "
                       "password, every certificate has all rights");
    }
    d->has_password = passwords.first[0] != '\0';
    (void)use(d, &passwords);
    explicit_bzero(&passwords, sizeof passwords);
    d->password_due_ms = is_regular(c->password_file) ? 0 : UINT64_MAX;
    return 0;
}

/* Runs on a thread of the pool. Reading the option there is safe, because
 * --password-file cannot change while the node runs. */
static void reload_run(void *arg)
{
    struct reload *r = arg;
    const char *path = r->daemon->config->password_file;

    r->status = is_regular(path)
                    ? password_read(path, &r->passwords, &r->info)
                    : err_set(&r->info, ERR_INVALID,
                              "--password-file %.300s is missing or not a "
                              "regular file",
                              path);
}

static void reload_done(void *arg)
{
    struct reload *r = arg;
    struct daemon *d = r->daemon;
    char quoted[ERR_MESSAGE_MAX + 8];

    if (r->status != 0 && !d->password_failed) {
        server_log_event(
            EVENT_WARN, "password_reload_failed error=%s",
            server_log_quote(quoted, sizeof quoted, r->info.message));
    }
    if (r->status == 0 && d->phase != DAEMON_STOPPED &&
        (use(d, &r->passwords) || d->password_failed)) {
        server_log_event(EVENT_INFO, "password_reloaded passwords=%d",
                         r->passwords.second[0] != '\0' ? 2 : 1);
    }
    d->password_failed = r->status != 0;
    d->password_due_ms = daemon_now_ms() + RELOAD_MS;
    explicit_bzero(r, sizeof *r);
    free(r);
}

void daemon_password_reload(struct daemon *d)
{
    struct reload *r;

    if (daemon_now_ms() < d->password_due_ms) {
        return;
    }
    r = calloc(1, sizeof *r);
    if (r == NULL) {
        return; /* the next tick tries again */
    }
    r->daemon = d;
    d->password_due_ms = UINT64_MAX;
    d->io.work(d->io.ctx, reload_run, reload_done, r);
}
