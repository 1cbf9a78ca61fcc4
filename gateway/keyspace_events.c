/* Applies --keyspace-events: a client without a socket sends CONFIG SET, and
 * repeats it until the cluster has accepted it. */
#include "gateway/daemon.h"

#include "node/command/notify.h"
#include "node/net/server_log.h"
#include "node/resp/resp.h"

enum { REPEAT_MS = 10000 };

void keyspace_events_close(struct daemon *d)
{
    if (d->events_caller != NULL) {
        caller_close(d->events_caller);
        d->events_caller = NULL;
    }
}

static void send_request(struct daemon *d)
{
    struct buffer request = {0};

    if (options_has_password(d->options)) {
        resp_array(&request, 2);
        resp_text(&request, "AUTH");
        resp_text(&request, d->secrets.used.own.first);
    }
    resp_array(&request, 4);
    resp_text(&request, "CONFIG");
    resp_text(&request, "SET");
    resp_text(&request, NOTIFY_SETTING);
    resp_text(&request, d->options->keyspace_events);
    caller_input(d->events_caller, buffer_bytes(&request));
    caller_end_input(d->events_caller);
    buffer_close(&request);
}

void keyspace_events_sync(struct daemon *d)
{
    struct caller *c = d->events_caller;

    if (c != NULL && (caller_is_finished(c) || caller_is_evicted(c))) {
        if (bytes_is(buffer_bytes(caller_output(c)),
                     options_has_password(d->options) ? "+OK\r\n+OK\r\n"
                                                      : "+OK\r\n")) {
            d->events_due_ms = UINT64_MAX;
        } else {
            server_log_event(EVENT_WARN,
                             "keyspace_events_not_set error=\"allow CONFIG SET "
                             "for the gateway's login, or give "
                             "--keyspace-events to the nodes instead\"");
        }
        keyspace_events_close(d);
    } else if (c == NULL && d->options->keyspace_events[0] != '\0' &&
               uv_now(&d->loop) >= d->events_due_ms && d->stop_ms == 0 &&
               gateway_unready(d->gateway) == NULL &&
               (d->events_caller = caller_open(d->gateway, "", "", NULL))) {
        d->events_due_ms = uv_now(&d->loop) + REPEAT_MS;
        send_request(d);
    }
}
