/* Users, the login of each session, and the check of each command.
 *
 * The default user has all rights and the passwords of this node's options. It
 * is not replicated, so a node without data or without a leader is neither open
 * nor locked. All other users are in the store (node/command/user.h).
 *
 * With users_need_password, a node without a password creates users only for a
 * restore, because they would stay after a password is set. A node with a
 * password accepts a user with `nopass` only by a certificate, so without such
 * logins it creates that user only for a restore too.
 *
 * A login as such a user passes the read barrier: it sees every acknowledged
 * change. A command is checked when it arrives, on the node of its client, also
 * if it is forwarded or queued by MULTI. That node may lack a change, so:
 * - A change is acknowledged when the other nodes have applied it, or are late
 *   (wait_settle).
 * - Unanswered requests are checked again when the node applies it (revoke.h).
 *   An open MULTI is aborted if any right is lost.
 * - A follower passes the read barrier before it refuses a gateway's client, or
 *   lets it administer (login_is_current).
 * - A node that is far behind accepts no writes of users. */
#ifndef NODE_CLIENT_ACCESS_ACCESS_H
#define NODE_CLIENT_ACCESS_ACCESS_H

#include "node/command/rights.h"
#include "node/command/user.h"
#include "node/session/request.h"
#include "util/list.h"
#include "util/password.h"

#define ACCESS_DEFAULT_USER "default"

enum {
    ACCESS_HASH_SIZE = 64, /* SHA-256 in hex */
    /* Audit lines about refused logins at once; then one per second. */
    ACCESS_REFUSALS_LOGGED_MAX = 100,
    /* Steps for key patterns after which a session waits for a new budget. */
    ACCESS_SESSION_STEPS = 100 * 1000
};

/* A user of the store that sessions or requests refer to. */
struct access_user {
    struct request_user base; /* first: requests point to it */
    struct list_link link;
    struct store_item *item; /* a reference: name and rules */
    struct rights rights;
    uint64_t n_sessions;
    enum { ACCESS_KEPT, ACCESS_NARROWED, ACCESS_DELETED } change;
};

/* Of all sessions. */
struct access {
    char default_rules[2 * (2 + ACCESS_HASH_SIZE) + 24];
    bool has_password;
    struct list users;
    uint64_t logged_until_s; /* each line about a refused login adds 1 s */
    uint64_t n_unlogged;     /* since the last line */
};

/* Of a session. */
struct access_login {
    enum { ACCESS_NOBODY, ACCESS_DEFAULT, ACCESS_USER } as;
    /* Of ACCESS_USER. Kept after RESET, as earlier requests may wait. */
    struct access_user *user;
    bool is_confirmed; /* the read barrier was passed for the next request */
    bool denied;       /* by the protected mode */
    char certificate[USER_NAME_MAX + 1]; /* a login to try; "": none */
    uint64_t budget, n_steps; /* of the last check; used in that budget */
};

/* See access_user_name. */
static inline struct bytes access_login_name(const struct access_login *login)
{
    return login->as == ACCESS_USER ? store_item_key(login->user->item)
                                    : bytes_of(ACCESS_DEFAULT_USER);
}

/* As service_set_passwords. */
bool access_set_passwords(struct core *s, const struct passwords *p);
void access_hash(struct bytes password, char out[ACCESS_HASH_SIZE + 1]);
/* The rules of any user, borrowed until the store changes. False: unknown. */
bool access_find_rules(struct core *s, struct bytes name, struct bytes *rules);
/* Take the present rules of all users that are logged in. replaced: by a
 * snapshot, so a user may have been deleted and created again. Returns whether
 * any has lost rights: then call revoke_requests, and access_revoke for each
 * session. */
bool access_update_users(struct core *s, bool replaced);
/* Apply a loss of rights, if there is one, to a login. Returns whether it
 * stays logged in with fewer rights. */
bool access_revoke(struct session *session);

/* Set the login of a new connection, by the address of the session. */
void access_reset(struct session *session);
/* Log out. */
void access_close(struct session *session);
/* Free the users that only requests have kept, which have ended since. */
void access_free_unused(struct core *s);
/* Borrowed until the next event. As in Redis, "default" before a login. */
struct bytes access_user_name(const struct session *session);
/* Borrowed until the next event; NULL: the default user. */
const struct rights *access_rights(const struct session *session);
/* Whether the session may send a command that has passed command_check_form.
 * False after writing an error reply. */
bool access_allows(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv,
                   struct buffer *reply);
/* The same for a client that has logged in, without an error or a record. */
bool access_would_allow(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv);
/* Count a refusal of rights_check, and write its error. session may be NULL. */
void access_refuse(struct core *s, const struct session *session,
                   enum rights_result result, const struct command *command,
                   uint32_t argc, const struct bytes *argv, struct bytes denied,
                   struct buffer *reply);
/* Set access_login.is_confirmed. */
void access_set_confirmed(struct session *session, bool is_confirmed);
/* Whether the next check must wait for the next loop iteration. */
bool access_must_wait(const struct session *session);

/* Whether the client has logged in, or needs no login. */
bool access_is_authenticated(const struct session *session);
/* Store the name in a verified certificate as a login to try; "": none. */
void access_set_certificate(struct session *session, const char *name);
/* Log in as a user. hash: of the password; NULL: by a certificate. False after
 * writing the audit line of a refusal. */
bool access_log_in(struct session *session, struct bytes name,
                   const char *hash);

/* Write the audit line of a command that changes users, members or options. */
void access_audit(const struct session *session, uint32_t argc,
                  const struct bytes *argv);

#endif
