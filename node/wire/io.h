/* Interface between a node and its environment: messages, blocking work, time
 * and random numbers.
 *
 * node/daemon implements it with libuv, the simulator with a simulated network,
 * scheduler and clock. The layers below node/net reach the environment only
 * through this struct and util/file.h. ctx is passed to each call. All calls
 * except job_us are made on the loop thread. */
#ifndef NODE_WIRE_IO_H
#define NODE_WIRE_IO_H

#include <stdbool.h>
#include <stdint.h>

#include "node/wire/wire.h"
#include "util/err.h"
#include "util/file.h"

/* Events of EVENT_AUDIT are written at every --log-level. */
enum event_level {
    EVENT_AUDIT,
    EVENT_ERROR,
    EVENT_WARN,
    EVENT_INFO,
    EVENT_DEBUG
};

/* Small files of a data directory, with the content that they should have. */
enum { NODE_FILES_MAX = 4 };
struct node_files {
    char dir[FILE_PATH_MAX];
    unsigned n;
    struct node_file {
        const char *name; /* static */
        void *data;
        size_t size;
    } at[NODE_FILES_MAX];
};
/* data is copied. Without memory, the file is omitted. */
void node_files_add(struct node_files *files, const char *name,
                    const void *data, size_t size);
void node_files_clear(struct node_files *files);

struct node_io {
    void *ctx;
    /* Monotonic milliseconds; never decreases. Like now_us and coarse_us, it
     * skips long pauses of this process (node/net/run_clock.h). */
    uint64_t (*now_ms)(void *ctx);
    /* Wall clock in ms since 1970; may jump. */
    uint64_t (*clock_ms)(void *ctx);
    uint64_t (*random)(void *ctx);
    /* Queue a frame to a peer: the head is copied, a reference to the body is
     * taken. Returns false if the frame was dropped (not connected, queue
     * full): messages are dropped whole, and order within a lane holds. */
    bool (*send)(void *ctx, uint64_t to, const struct wire_frame *frame);
    /* Bytes queued to a peer in a lane and not yet taken by the kernel. */
    uint64_t (*queued_bytes)(void *ctx, uint64_t to, enum wire_lane lane);
    /* Run work(arg) where blocking is allowed, then done(arg) on the loop; each
     * exactly once. Jobs may run in parallel. */
    void (*work)(void *ctx, void (*work)(void *arg), void (*done)(void *arg),
                 void *arg);
    /* The process must end: log the error and stop. May return in the
     * simulator; the caller then does nothing any more. */
    void (*fatal)(void *ctx, const struct err_info *info);
    /* Write one event line to the server log: "leader_elected term=4". */
    void (*event)(void *ctx, enum event_level level, const char *line);
    /* Less important levels are not formatted. */
    enum event_level event_level_max;
    /* Monotonic microseconds, read at the call. NULL: now_ms times 1000. */
    uint64_t (*now_us)(void *ctx);
    /* Like now_us, but five times cheaper; it lags by up to a tick of the
     * kernel. Compare it only with itself. NULL: now_us. */
    uint64_t (*coarse_us)(void *ctx);
    /* Like now_us, but cheaper, and it may step back a little
     * (node/net/fine_clock.h). Only for statistics. NULL: now_us. */
    uint64_t (*fine_us)(void *ctx);
    /* Like now_us, but it also counts pauses, and while the machine is
     * suspended. Compare it only with itself. NULL: now_us. */
    uint64_t (*boot_us)(void *ctx);
    /* The wall clock in microseconds. NULL: clock_ms times 1000. */
    uint64_t (*clock_us)(void *ctx);
    /* The sum of the pauses that now_ms has skipped. NULL: 0. */
    uint64_t (*paused_ms)(void *ctx);
    /* The processor time that the loop's thread has used. NULL: always 0. */
    uint64_t (*cpu_us)(void *ctx);
    /* Monotonic microseconds, for a job that measures itself. NULL: jobs take
     * no time. */
    uint64_t (*job_us)(void *ctx);
    /* The bytes that fill a packet to this peer. NULL: those of Ethernet. */
    uint32_t (*packet_bytes)(void *ctx, uint64_t to);
    /* Add the files that the environment reads at a start. NULL: none. */
    void (*list_files)(void *ctx, struct node_files *files);
    /* Make sure that damaged files may be replaced; blocks. NULL: they may. */
    int (*claim_dir)(void *ctx, struct err_info *info);
};

uint64_t node_io_now_us(const struct node_io *io);
uint64_t node_io_coarse_us(const struct node_io *io);
uint64_t node_io_boot_us(const struct node_io *io);
uint64_t node_io_clock_us(const struct node_io *io);
uint64_t node_io_paused_ms(const struct node_io *io);
/* Format an event line and pass it to event. */
void node_io_event(const struct node_io *io, enum event_level level,
                   const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
