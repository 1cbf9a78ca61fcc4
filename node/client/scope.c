/* Decides which clients the PUBSUB and CLIENT commands cover; see scope.h. */
#include "node/client/scope.h"

#include "node/client/client.h"

static bool leads(const struct core *s)
{
    return s->replica != NULL && replica_is_leader(s->replica);
}

void scope_open(struct session *session)
{
    client_of(session)->scope.began_at_leader =
        leads(session->core) && !session->core->options.redirect;
}

/* A client of a gateway sees one Redis, whichever node the gateway uses. */
static bool sees_one_server(const struct session *session)
{
    return session->face == FACE_STANDALONE ||
           (session->relay != NULL && !session->core->options.redirect);
}

bool scope_is_shared(const struct session *session)
{
    return sees_one_server(session) ||
           (session->face == FACE_DEFAULT &&
            client_of(session)->scope.began_at_leader);
}

bool scope_covers_peers(const struct session *session)
{
    if (session->face != FACE_DEFAULT || session->relay != NULL ||
        session->core->options.redirect) {
        return sees_one_server(session);
    }
    return leads(session->core) ||
           (scope_is_shared(session) && !session->readonly);
}

bool scope_omits_shared(const struct session *session)
{
    return session->readonly && !scope_covers_peers(session);
}
