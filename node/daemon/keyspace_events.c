/* Applies --keyspace-events: an internal client session without a socket sends
 * CONFIG SET, and repeats it until the cluster has accepted it. */
#include "node/daemon/private.h"

#include "node/client/access/access.h"
#include "node/command/notify.h"

static void ignore_output(void *ctx)
{
    (void)ctx;
}

void daemon_events_close(struct daemon *d)
{
    if (d->events_session != NULL) {
        session_close(d->events_session);
        d->events_session = NULL;
    }
}

void daemon_events_sync(struct daemon *d)
{
    const struct bytes argv[] = {bytes_of("CONFIG"), bytes_of("SET"),
                                 bytes_of(NOTIFY_SETTING),
                                 bytes_of(d->config->keyspace_events)};

    if (d->events_session != NULL) {
        struct bytes reply = buffer_bytes(session_output(d->events_session));

        if (reply.size > 0 || session_failed(d->events_session)) {
            d->has_set_events = bytes_is(reply, "+OK\r\n");
            daemon_events_close(d);
        }
    } else if (argv[3].size > 0 && !d->has_set_events &&
               session_open(d->service, ignore_output, NULL,
                            &d->events_session) == 0) {
        (void)access_log_in(d->events_session, bytes_of(ACCESS_DEFAULT_USER),
                            NULL);
        (void)session_submit(d->events_session, 4, argv);
    }
}
