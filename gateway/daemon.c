/* The start, event loop and stop of the gateway's process. */
#include "gateway/daemon.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "node/command/notify.h"
#include "node/net/run_clock.h"
#include "node/net/server_log.h"
#include "util/memory.h"
#include "util/value.h"

_Static_assert((int)IDLE_TICK_MS <= (int)RUN_CLOCK_READ_MS,
               "an idle sleep must not count as a pause");

/* The logic subtracts pauses of the process itself (logic/ticker.h). It needs
 * real time to renew its session in the cluster. */
static uint64_t now_ms(void *daemon)
{
    return uv_now(&((struct daemon *)daemon)->loop);
}

static uint64_t now_us(void *daemon)
{
    (void)daemon;
    return uv_hrtime() / 1000;
}

static uint64_t random_number(void *daemon)
{
    uint64_t number;

    (void)daemon;
    if (uv_random(NULL, NULL, &number, sizeof number, 0, NULL) != 0) {
        abort(); /* two gateways with one session would mix their replies */
    }
    return number;
}

static void log_event(void *daemon, enum event_level level, const char *line)
{
    (void)daemon;
    server_log_line(level, line);
}

/* Keep large pages out of the heap (util/memory.h). glibc has no setting for
 * that, and the part that the heap grows by does not inherit the advice. */
static void advise_heap(void)
{
    static uintptr_t first;
    uintptr_t end = (uintptr_t)sbrk(0) & -(uintptr_t)MEMORY_LARGE_BYTES;

    first = first != 0 ? first : end + MEMORY_LARGE_BYTES;
    if (end > first) {
        (void)madvise((void *)first, end - first, MADV_NOHUGEPAGE);
    }
}

static void tick(uv_timer_t *timer)
{
    struct daemon *d = timer->data;

    d->timer_ms = 0;
    gateway_timer(d->gateway);
    clients_timer(d);
    uplinks_timer(d);
    secrets_timer(d);
    advise_heap();
}

/* Begin a clean stop. A second call stops the gateway at once. */
static void stop(struct daemon *d)
{
    uint64_t wait_ms =
        d->options->wait_ms != 0 ? d->options->wait_ms : STOP_WAIT_MS;

    d->stop_ms = run_clock_loop_ms(&d->loop) +
                 (d->stop_ms == 0 ? wait_ms + STOP_EXTRA_MS : 0);
    clients_stop_accepting(d);
    keyspace_events_close(d);
    d->n_lost = gateway_get_stats(d->gateway).n_elements_lost;
    gateway_stop(d->gateway);
}

static void stay_awake(uv_idle_t *idle)
{
    (void)idle;
}

/* While the gateway gathers requests to send them together (logic/gather.h),
 * sleep briefly on the node's socket alone. The clients are read together after
 * each sleep. The timers of libuv are too coarse for that. */
static void nap_if_gathering(struct daemon *d)
{
    if (d->held_fd < 0) {
        uv_idle_stop(&d->gathering);
        return;
    }
    uv_idle_start(&d->gathering, stay_awake);
    (void)ppoll(&(struct pollfd){.fd = d->held_fd, .events = POLLIN}, 1,
                &(struct timespec){0, GATHER_NAP_US * 1000L}, NULL);
}

static void flush(uv_prepare_t *prepare)
{
    struct daemon *d = prepare->data;
    uint64_t run_ms = run_clock_loop_ms(&d->loop), due_ms;

    if (d->n_clients > 0) {
        d->used_ms = run_ms;
    }
    if (d->delay_ms != 0 && d->stop_ms == 0 &&
        (run_ms >= d->delay_ms || run_ms >= d->used_ms + UNUSED_MS)) {
        stop(d);
    }
    d->held_fd = -1;
    keyspace_events_sync(d);
    gateway_flush(d->gateway);
    nap_if_gathering(d);
    due_ms = gateway_deadline_ms(d->gateway);
    if (d->delay_ms != 0 && due_ms > now_ms(d) + TICK_MS) {
        due_ms = now_ms(d) + TICK_MS;
    }
    if (due_ms != d->timer_ms) {
        d->timer_ms = due_ms;
        uv_timer_start(&d->timer, tick,
                       due_ms > now_ms(d) ? due_ms - now_ms(d) : 0, 0);
    }
    if (d->stop_ms != 0 &&
        (run_ms >= d->stop_ms ||
         (gateway_has_stopped(d->gateway) && d->n_clients == 0))) {
        uv_stop(&d->loop);
    }
}

/* Each signal advances one step: the delay, the clean stop, the exit. */
static void signaled(uv_signal_t *signal, int number)
{
    struct daemon *d = signal->data;

    server_log_event(EVENT_INFO, "gateway_stopping signal=%d", number);
    if (d->delay_ms != 0 || d->options->stop_delay_ms == 0 ||
        number != SIGTERM) {
        stop(d);
    }
    d->delay_ms = run_clock_loop_ms(&d->loop) + d->options->stop_delay_ms;
}

static int add_endpoints(struct daemon *d, struct err_info *info)
{
    struct bytes rest = bytes_of(d->options->endpoints), item;
    char text[ADDRESS_TEXT_MAX + 1];
    struct address address;
    struct err_info cause;

    while (value_next(&rest, ',', &item)) {
        (void)snprintf(text, sizeof text, "%.*s", (int)item.size, item.data);
        if (address_parse(text, &address, &cause) != 0) {
            return err_set(info, ERR_INVALID, "--endpoints: %s", cause.message);
        }
        if (!gateway_add_endpoint(d->gateway, text)) {
            return err_set(info, ERR_INVALID, "--endpoints: more than %d",
                           GATEWAY_ENDPOINTS_MAX);
        }
    }
    return gateway_get_stats(d->gateway).n_nodes == 0
               ? err_set(info, ERR_INVALID, "--endpoints has no address")
               : 0;
}

static int check_stop(const struct daemon *d, struct err_info *info)
{
    const struct gateway_stats stats = gateway_get_stats(d->gateway);

    if (stats.n_clients > 0) {
        return err_set(info, ERR_AGAIN,
                       "stopped before all clients had their replies");
    }
    return stats.n_returning > 0 || stats.n_elements_lost > d->n_lost
               ? err_set(info, ERR_AGAIN,
                         "stopped before all popped elements were back in "
                         "their keys")
               : 0;
}

static int serve(struct daemon *d, struct err_info *info)
{
    int rc = uplinks_open(d, info);

    rc = rc != 0 ? rc : notify_check_option(d->options->keyspace_events, info);
    rc = rc != 0 ? rc : secrets_open(d, info);
    rc = rc != 0 ? rc : add_endpoints(d, info);
    rc = rc != 0 ? rc : clients_listen(d, info);
    rc = rc != 0 ? rc : pages_open(d, info);
    if (rc != 0) {
        return rc;
    }
    uv_signal_start(&d->signals[0], signaled, SIGTERM);
    uv_signal_start(&d->signals[1], signaled, SIGINT);
    /* A parent may block them, so that process 1 does not lose an early one. */
    sigset_t none;
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, NULL);
    run_clock_start(uv_hrtime() / 1000000);
    advise_heap(); /* clients can fill the heap before the first tick */
    uv_prepare_start(&d->flush, flush);
    server_log_event(EVENT_INFO,
                     "gateway_started version=" CONCORDKV_VERSION
                     " memory_max_bytes=%llu io_uring=%s",
                     (unsigned long long)d->options->memory_max,
                     ring_state(d->batch.ring, d->options->io_uring));
    uv_run(&d->loop, UV_RUN_DEFAULT);
    return check_stop(d, info);
}

static void close_all(struct daemon *d)
{
    clients_stop_accepting(d);
    clients_close_all(d);
    gateway_free(d->gateway);
    uplinks_close(d);
    if (d->http != NULL) {
        http_close(d->http);
    }
    ring_batch_close(&d->batch, NULL);
    uv_close((uv_handle_t *)&d->gathering, NULL);
    uv_close((uv_handle_t *)&d->flush, NULL);
    uv_close((uv_handle_t *)&d->timer, NULL);
    uv_close((uv_handle_t *)&d->signals[0], NULL);
    uv_close((uv_handle_t *)&d->signals[1], NULL);
    uv_run(&d->loop, UV_RUN_DEFAULT);
    tls_close(d->tls);
    tls_close(d->node_tls);
    (void)uv_loop_close(&d->loop);
}

/* The fields have the names and units of a node's. */
static void describe(struct buffer *out)
{
    uv_rusage_t usage = {0};
    size_t rss = 0;

    (void)uv_getrusage(&usage);
    (void)uv_resident_set_memory(&rss);
    buffer_printf(out,
                  "# Gateway\r\nused_cpu_user:%ld.%06ld\r\n"
                  "used_cpu_sys:%ld.%06ld\r\nused_memory_rss:%zu\r\n"
                  "used_memory_peak:%zu\r\n",
                  usage.ru_utime.tv_sec, usage.ru_utime.tv_usec,
                  usage.ru_stime.tv_sec, usage.ru_stime.tv_usec, rss,
                  (size_t)usage.ru_maxrss * 1024);
}

int daemon_run(const struct options *options, struct err_info *info)
{
    static struct daemon daemon;
    struct daemon *d = &daemon;
    const struct gateway_io io = {
        .base = {.ctx = d,
                 .now_ms = now_ms,
                 .now_us = now_us,
                 .random = random_number,
                 .event = log_event,
                 .event_level_max = server_log_level_max()},
        .connect = uplink_connect,
        .disconnect = uplink_disconnect,
        .send = uplink_send,
        .serve = clients_serve,
        .write = clients_write,
        .describe = describe};
    const struct gateway_options logic = {
        .wait_ms = options->wait_ms,
        .memory_max = options->memory_max,
        .stall_timeout_ms = options->stall_timeout_ms,
        .refuses_save = options->refuses_save,
        .uses_nearest = strcmp(options->route, "nearest") == 0,
        .passwords = options_has_password(options) ? &d->secrets.used : NULL};
    int rc;

    d->options = options;
    if (uv_loop_init(&d->loop) != 0 ||
        (d->gateway = gateway_new(&logic, &io)) == NULL) {
        return err_set(info, ERR_NOMEM, "cannot start: out of memory or files");
    }
    ring_batch_init(&d->batch, &d->loop, options->io_uring,
                    clients_batch_owner);
    uv_idle_init(&d->loop, &d->gathering);
    uv_prepare_init(&d->loop, &d->flush);
    uv_timer_init(&d->loop, &d->timer);
    uv_signal_init(&d->loop, &d->signals[0]);
    uv_signal_init(&d->loop, &d->signals[1]);
    d->flush.data = d->timer.data = d->signals[0].data = d->signals[1].data = d;
    rc = serve(d, info);
    close_all(d);
    return rc;
}
