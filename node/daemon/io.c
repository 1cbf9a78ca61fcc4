/* Implements struct node_io with libuv. */
#include "node/daemon/private.h"

#include <stdlib.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "node/daemon/protection.h"
#include "node/net/fine_clock.h"
#include "node/net/run_clock.h"
#include "node/net/server_log.h"

uint64_t daemon_now_ms(void)
{
    return uv_hrtime() / 1000000;
}

static uint64_t io_now_us(void *ctx)
{
    (void)ctx;
    return run_clock_us(uv_hrtime() / 1000);
}

static uint64_t read_us(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static uint64_t io_coarse_us(void *ctx)
{
    (void)ctx;
    return run_clock_us(read_us(CLOCK_MONOTONIC_COARSE));
}

static uint64_t io_boot_us(void *ctx)
{
    (void)ctx;
    return read_us(CLOCK_BOOTTIME);
}

static uint64_t io_clock_us(void *ctx)
{
    (void)ctx;
    return read_us(CLOCK_REALTIME);
}

static uint64_t io_cpu_us(void *ctx)
{
    (void)ctx;
    return read_us(CLOCK_THREAD_CPUTIME_ID);
}

/* The time at which the loop iteration began: several calls for each request
 * would be slow. */
static uint64_t io_now_ms(void *ctx)
{
    struct daemon *d = ctx;

    return run_clock_loop_ms(&d->loop);
}

static uint64_t io_paused_ms(void *ctx)
{
    (void)io_now_ms(ctx); /* notices a pause that has just ended */
    return run_clock_paused_ms();
}

static uint64_t io_clock_ms(void *ctx)
{
    return io_clock_us(ctx) / 1000;
}

/* xorshift64*, for election timeouts and cursors. */
static uint64_t io_random(void *ctx)
{
    struct daemon *d = ctx;

    d->random ^= d->random >> 12;
    d->random ^= d->random << 25;
    d->random ^= d->random >> 27;
    return d->random * UINT64_C(2685821657736338717);
}

static bool io_send(void *ctx, uint64_t to, const struct wire_frame *frame)
{
    struct daemon *d = ctx;

    return d->transport != NULL && transport_send(d->transport, to, frame);
}

static uint64_t io_queued_bytes(void *ctx, uint64_t to, enum wire_lane lane)
{
    struct daemon *d = ctx;

    return d->transport != NULL ? transport_queued_bytes(d->transport, to, lane)
                                : 0;
}

static uint32_t io_packet_bytes(void *ctx, uint64_t to)
{
    struct daemon *d = ctx;

    return d->transport != NULL ? transport_packet_bytes(d->transport, to) : 0;
}

struct work {
    uv_work_t request;
    struct daemon *daemon;
    void (*run)(void *arg);
    void (*done)(void *arg);
    void *arg;
};

static void work_run(uv_work_t *request)
{
    struct work *w = request->data;

    w->run(w->arg);
}

static void work_done(uv_work_t *request, int status)
{
    struct work *w = request->data;

    (void)status; /* never cancelled */
    w->daemon->n_jobs--;
    w->done(w->arg);
    free(w);
}

/* A start replaces damaged data by the leader's, and frees memory and
 * descriptors. Not ERR_NOTFOUND: the data directory may be unmounted. */
static bool restart_repairs(int code)
{
    return code == ERR_CORRUPT || code == ERR_NOMEM || code == ERR_FILES;
}

static void io_fatal(void *ctx, const struct err_info *info)
{
    char text[ERR_MESSAGE_MAX + 8];

    (void)ctx;
    server_log_event(EVENT_ERROR, "node_failed reason=%s error=%s",
                     err_name(info->code),
                     server_log_quote(text, sizeof text, info->message));
    /* Not exit: nothing may be written any more. */
    _exit(restart_repairs(info->code) ? DAEMON_EXIT_RESTART
                                      : DAEMON_EXIT_FATAL);
}

static void io_work(void *ctx, void (*run)(void *arg), void (*done)(void *arg),
                    void *arg)
{
    struct daemon *d = ctx;
    struct work *w = malloc(sizeof *w);
    struct err_info info;

    if (w == NULL) {
        err_set(&info, ERR_NOMEM, "cannot start a job: out of memory");
        io_fatal(ctx, &info);
        return;
    }
    w->request.data = w;
    w->daemon = d;
    w->run = run;
    w->done = done;
    w->arg = arg;
    d->n_jobs++;
    uv_queue_work(&d->loop, &w->request, work_run, work_done);
}

static void io_event(void *ctx, enum event_level level, const char *line)
{
    (void)ctx;
    server_log_line(level, line);
}

static void io_list_files(void *ctx, struct node_files *files)
{
    const struct daemon *d = ctx;

    data_dir_list(&d->dir, files);
    protection_list(files);
}

static int io_claim_dir(void *ctx, struct err_info *info)
{
    struct daemon *d = ctx;

    daemon_exit_if_replaced(d);
    return d->halt[0] != '\0'
               ? err_set(info, ERR_STOPPED, "a halted node changes no file")
               : data_dir_claim(&d->dir, d->config, info);
}

int daemon_io_init(struct daemon *d)
{
    ssize_t n = getrandom(&d->random, sizeof d->random, 0);

    if (n != (ssize_t)sizeof d->random ||
        getrandom(d->run_id, sizeof d->run_id, 0) !=
            (ssize_t)sizeof d->run_id) {
        return ERR_IO;
    }
    d->random |= 1; /* xorshift never leaves zero */
    d->start_ms = daemon_now_ms();
    d->io.ctx = d;
    d->io.now_ms = io_now_ms;
    d->io.now_us = io_now_us;
    d->io.fine_us = fine_clock_us;
    d->io.coarse_us = io_coarse_us;
    d->io.paused_ms = io_paused_ms;
    d->io.boot_us = io_boot_us;
    d->io.clock_us = io_clock_us;
    d->io.clock_ms = io_clock_ms;
    d->io.random = io_random;
    d->io.send = io_send;
    d->io.queued_bytes = io_queued_bytes;
    d->io.cpu_us = io_cpu_us;
    d->io.job_us = io_boot_us;
    d->io.packet_bytes = io_packet_bytes;
    d->io.list_files = io_list_files;
    d->io.claim_dir = io_claim_dir;
    d->io.work = io_work;
    d->io.fatal = io_fatal;
    d->io.event = io_event;
    d->io.event_level_max = server_log_level_max();
    return 0;
}
