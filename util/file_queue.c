/* The writer thread.
 *
 * The owner fills a slot of the ring and posts a semaphore; the thread executes
 * the slots in order and signals an eventfd after each. Two atomic counters
 * decide which of them may access a slot, so the owner needs no lock.
 *
 * An awaited operation gets no post, and file_queue_wait executes one slot in
 * its place. Both always take the oldest slot, so the order stays.
 *
 * After the first failure the thread accesses no file: a failed sync may have
 * dropped earlier pages, so a later success would prove nothing. */
#include "util/file.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "util/err.h"
#include "util/file_private.h"

struct operation {
    struct file file;
    const void *buf; /* NULL: sync only */
    size_t size;
    uint64_t offset;
    bool durable;
    struct file_completion result;
};

struct file_queue {
    struct operation ring[FILE_QUEUE_DEPTH_MAX];
    unsigned n_submitted; /* atomic, changed by the owner */
    unsigned n_done;      /* atomic, changed under `turn` */
    unsigned n_reaped;    /* owner only */
    bool is_awaited;      /* owner only */
    unsigned n_awaited;   /* atomic; operations for file_queue_wait */
    int failed;           /* under `turn`: errno of the first failure */
    pthread_mutex_t turn; /* held while an operation is executed */
    sem_t work;           /* posted for each other operation, and to stop */
    int event_fd;
    pthread_t thread;
};

static struct operation *slot(struct file_queue *q, unsigned i)
{
    return &q->ring[i % FILE_QUEUE_DEPTH_MAX];
}

static void signal_event(int fd)
{
    uint64_t one = 1;
    ssize_t n;

    do {
        n = write(fd, &one, sizeof one);
    } while (n < 0 && errno == EINTR);
    /* EAGAIN means the counter is full, so the descriptor is readable. */
    assert(n == (ssize_t)sizeof one || errno == EAGAIN);
}

static void clear_event(int fd)
{
    uint64_t count;
    ssize_t n;

    do {
        n = read(fd, &count, sizeof count);
    } while (n < 0 && errno == EINTR);
}

static int execute(const struct operation *op)
{
    if (op->buf == NULL) {
        return file_private_sync(fdatasync, op->file.fd);
    }
    return file_private_write_all(&op->file, op->buf, op->size, op->offset,
                                  op->durable);
}

static uint64_t now_us(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* Execute the oldest operation. Returns false if there is none. */
static bool run_next(struct file_queue *q)
{
    pthread_mutex_lock(&q->turn);
    struct operation *op = slot(q, q->n_done);
    bool exists =
        q->n_done != __atomic_load_n(&q->n_submitted, __ATOMIC_ACQUIRE);

    if (exists) {
        if (q->failed == 0) {
            uint64_t started_us = now_us();

            q->failed = execute(op);
            op->result.duration_us = now_us() - started_us;
        }
        op->result.os_error = q->failed;
        op->result.status = err_from_errno(q->failed);
        __atomic_store_n(&q->n_done, q->n_done + 1, __ATOMIC_RELEASE);
    }
    pthread_mutex_unlock(&q->turn);
    return exists;
}

/* Returns false if no operation was awaited. */
static bool run_awaited(struct file_queue *q)
{
    unsigned n = __atomic_exchange_n(&q->n_awaited, 0, __ATOMIC_ACQ_REL);

    for (unsigned i = 0; i < n; i++) {
        (void)run_next(q);
    }
    return n > 0;
}

static void *thread_main(void *arg)
{
    struct file_queue *q = arg;

    for (;;) {
        while (sem_wait(&q->work) != 0) {
            assert(errno == EINTR);
        }
        if (!run_next(q)) {
            return NULL; /* posted by file_queue_free */
        }
        signal_event(q->event_fd);
    }
}

static int start_thread(struct file_queue *q)
{
    sigset_t all;
    sigset_t before;
    int rv;

    /* The thread inherits the mask: signals go to the owner's threads. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    rv = pthread_create(&q->thread, NULL, thread_main, q);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rv;
}

int file_queue_new(struct file_queue **out)
{
    struct file_queue *q = calloc(1, sizeof *q);
    int rv;

    if (q == NULL) {
        return ERR_NOMEM;
    }
    q->event_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (q->event_fd < 0) {
        rv = err_from_errno(errno);
        goto err_free;
    }
    (void)sem_init(&q->work, 0, 0); /* fails only for a count out of range */
    pthread_mutex_init(&q->turn, NULL);
    errno = start_thread(q);
    if (errno != 0) {
        rv = errno == EAGAIN ? ERR_NOMEM : err_from_errno(errno);
        goto err_event;
    }
    *out = q;
    return 0;

err_event:
    pthread_mutex_destroy(&q->turn);
    (void)sem_destroy(&q->work);
    (void)close(q->event_fd);
err_free:
    free(q);
    return rv;
}

void file_queue_free(struct file_queue *q)
{
    if (q == NULL) {
        return;
    }
    (void)run_awaited(q);
    (void)sem_post(&q->work);
    (void)pthread_join(q->thread, NULL);
    pthread_mutex_destroy(&q->turn);
    (void)sem_destroy(&q->work);
    (void)close(q->event_fd);
    free(q);
}

int file_queue_fd(const struct file_queue *q)
{
    return q->event_fd;
}

static void submit(struct file_queue *q, const struct operation *op)
{
    assert(q->n_submitted - q->n_reaped < FILE_QUEUE_DEPTH_MAX);
    *slot(q, q->n_submitted) = *op;
    __atomic_store_n(&q->n_submitted, q->n_submitted + 1, __ATOMIC_RELEASE);
    if (q->is_awaited) {
        __atomic_add_fetch(&q->n_awaited, 1, __ATOMIC_RELEASE);
    } else {
        (void)sem_post(&q->work);
    }
}

void file_queue_set_awaited(struct file_queue *q, bool is_awaited)
{
    q->is_awaited = is_awaited;
}

void file_queue_write(struct file_queue *q, struct file *f, const void *buf,
                      size_t size, uint64_t offset, bool durable, void *tag)
{
    struct operation op = {*f, buf, size, offset, durable, {.tag = tag}};
    submit(q, &op);
}

void file_queue_sync(struct file_queue *q, struct file *f, void *tag)
{
    struct operation op = {.file = *f, .result = {.tag = tag}};
    submit(q, &op);
}

bool file_queue_is_busy(const struct file_queue *q)
{
    return q->n_submitted != __atomic_load_n(&q->n_done, __ATOMIC_ACQUIRE);
}

static bool take_done(struct file_queue *q, struct file_completion *out)
{
    if (q->n_reaped == __atomic_load_n(&q->n_done, __ATOMIC_ACQUIRE)) {
        return false;
    }
    *out = slot(q, q->n_reaped)->result;
    q->n_reaped++;
    return true;
}

bool file_queue_reap(struct file_queue *q, struct file_completion *out)
{
    if (take_done(q, out)) {
        return true;
    }
    /* Clear first, check after: a later completion signals again. */
    clear_event(q->event_fd);
    return take_done(q, out);
}

int file_queue_wait(struct file_queue *q, int timeout_ms)
{
    struct pollfd p = {q->event_fd, POLLIN, 0};
    struct timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    sigset_t all;

    if (run_awaited(q)) {
        return 0;
    }
    sigfillset(&all); /* a signal must not end the wait */
    return ppoll(&p, 1, &timeout, &all) > 0 ? 0 : ERR_AGAIN;
}
