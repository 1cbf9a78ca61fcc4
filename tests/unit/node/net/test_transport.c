/* Connecting to peers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <netinet/in.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/net/peer.h"

static time_t skipped_s;

/* Replaces that of the C library, also in libuv. */
int clock_gettime(clockid_t id, struct timespec *now)
{
    int rc = (int)syscall(SYS_clock_gettime, id, now);

    now->tv_sec += skipped_s;
    return rc;
}

static void accept_nothing(uv_stream_t *listener, int status)
{
    (void)listener;
    (void)status;
}

/* A peer that is there, but has not answered yet. */
static void listen_somewhere(uv_loop_t *loop, uv_tcp_t *peer, char *address,
                             size_t address_size)
{
    struct sockaddr_in in;
    int size = sizeof in;

    assert_int_equal(uv_ip4_addr("127.0.0.1", 0, &in), 0);
    assert_int_equal(uv_tcp_init(loop, peer), 0);
    assert_int_equal(uv_tcp_bind(peer, (struct sockaddr *)&in, 0), 0);
    assert_int_equal(uv_listen((uv_stream_t *)peer, 1, accept_nothing), 0);
    assert_int_equal(uv_tcp_getsockname(peer, (struct sockaddr *)&in, &size),
                     0);
    snprintf(address, address_size, "127.0.0.1:%u", ntohs(in.sin_port));
}

static void accept_peer(uv_stream_t *listener, int status)
{
    assert_int_equal(status, 0);
    peer_in_accept(((struct listener *)listener->data)->ctx,
                   (uv_tcp_t *)listener, NULL);
}

static void test_transport_attempt_after_slow_start_has_full_time(void **state)
{
    struct transport *t = calloc(1, sizeof *t);
    char address[32];
    uv_loop_t loop;
    uv_tcp_t peer;

    (void)state;
    assert_non_null(t);
    assert_int_equal(uv_loop_init(&loop), 0);
    listen_somewhere(&loop, &peer, address, sizeof address);
    t->loop = &loop;
    t->n_handles = 2;
    listen_init(&t->listener, &loop, NULL, t);
    uv_timer_init(&loop, &t->pending_check);
    t->pending_check.data = t;
    skipped_s += 10; /* in which the node opens its log */
    assert_int_equal(transport_set_peer(t, 2, address), 0);
    uv_run(&loop, UV_RUN_NOWAIT);
    assert_in_range(t->peers[0]->out[0].state, OUT_CONNECTING, OUT_GREETING);
    assert_int_equal(t->peers[0]->out[0].failures.last_ms, 0);
    transport_close(t);
    uv_close((uv_handle_t *)&peer, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* ---- two nodes ---- */

struct side {
    struct transport *t;
    struct transport_events events;
    char address[32];
    bool connected;
    enum handshake_reason refusal; /* the last one */
    uint64_t refused_id;
};

static void received(void *ctx, uint64_t from, void *block, uint32_t size)
{
    (void)ctx;
    (void)from;
    (void)block;
    (void)size;
}

static void peer_changed(void *ctx, uint64_t id, bool connected)
{
    struct side *s = ctx;

    (void)id;
    s->connected = connected;
}

static void refused(void *ctx, const struct transport_refused *r)
{
    struct side *s = ctx;

    s->refusal = r->reason;
    s->refused_id = r->other != NULL ? r->other->id : 0;
}

/* configuration 0: a node without data. */
static void open_side(uv_loop_t *loop, struct side *s, uint64_t id,
                      uint64_t configuration)
{
    static uint64_t n_runs;
    struct admission_self self;
    struct sockaddr_in in;
    int size = sizeof in;

    memset(s, 0, sizeof *s);
    s->events.ctx = s;
    s->events.receive = received;
    s->events.peer = peer_changed;
    s->events.refused = refused;
    s->t = calloc(1, sizeof *s->t);
    assert_non_null(s->t);
    s->t->loop = loop;
    s->t->events = s->events;
    s->t->silence_ms = 2000;
    s->t->random = id;
    s->t->n_handles = 2;
    uv_timer_init(loop, &s->t->pending_check);
    s->t->pending_check.data = s->t;
    listen_init(&s->t->listener, loop, NULL, s->t);
    assert_int_equal(uv_ip4_addr("127.0.0.1", 0, &in), 0);
    assert_int_equal(
        uv_tcp_bind(s->t->listener.sockets, (struct sockaddr *)&in, 0), 0);
    assert_int_equal(
        uv_listen((uv_stream_t *)s->t->listener.sockets, 9, accept_peer), 0);
    assert_int_equal(uv_tcp_getsockname(s->t->listener.sockets,
                                        (struct sockaddr *)&in, &size),
                     0);
    snprintf(s->address, sizeof s->address, "127.0.0.1:%u", ntohs(in.sin_port));
    memset(&self, 0, sizeof self);
    self.node.id = id;
    self.node.cluster_id[0] = configuration != 0;
    self.node.configuration = self.node.settled = configuration;
    self.node.run = ++n_runs;
    self.node.levels = (struct handshake_levels){4, 4};
    strcpy(self.node.peer_address, s->address);
    transport_set_self(s->t, &self);
}

static void close_sides(uv_loop_t *loop, struct side *a, struct side *b)
{
    transport_close(a->t);
    transport_close(b->t);
    uv_run(loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(loop), 0);
}

static void test_transport_hello_repeats_a_lost_syn(void **state)
{
    int ttl_min = 255; /* the listener drops packets with the usual TTL */
    struct side a, b;
    uv_loop_t loop;
    uv_os_fd_t fd;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 5);
    open_side(&loop, &b, 2, 5);
    assert_int_equal(uv_fileno((uv_handle_t *)b.t->listener.sockets, &fd), 0);
    if (setsockopt(fd, IPPROTO_IP, IP_MINTTL, &ttl_min, sizeof ttl_min) != 0) {
        assert_non_null(getenv("EMULATOR")); /* qemu-user lacks the option */
        close_sides(&loop, &a, &b);
        skip();
    }
    assert_int_equal(transport_set_peer(a.t, 2, b.address), 0);
    uv_timer_stop(&a.t->peers[0]->out[0].timer); /* a new attempt starts it */
    assert_int_equal(transport_set_peer(b.t, 1, a.address), 0);
    while (a.t->peers[0]->in[0] == NULL) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_int_equal(a.t->peers[0]->out[0].state, OUT_CONNECTING);
    assert_true(uv_is_active((uv_handle_t *)&a.t->peers[0]->out[0].timer));
    close_sides(&loop, &a, &b);
}

static void test_transport_main_lane_expedites_the_bulk_lane(void **state)
{
    struct peer_out *out, *back;
    struct side a, b;
    uv_loop_t loop;
    uint64_t began_ms;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 5);
    open_side(&loop, &b, 2, 5);
    assert_int_equal(transport_set_peer(a.t, 2, b.address), 0);
    assert_int_equal(transport_set_peer(b.t, 1, a.address), 0);
    out = &a.t->peers[0]->out[WIRE_LANE_BULK];
    back = &b.t->peers[0]->out[WIRE_LANE_BULK];
    while (!a.connected || !b.connected || out->state != OUT_UP ||
           back->state != OUT_UP) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    out->backoff_ms = back->backoff_ms = 60000;
    peer_in_close(a.t->peers[0]->in[WIRE_LANE_BULK]);
    peer_in_close(b.t->peers[0]->in[WIRE_LANE_BULK]);
    while (out->state == OUT_UP || back->state == OUT_UP) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    began_ms = uv_now(&loop);
    peer_out_redial(&a.t->peers[0]->out[WIRE_LANE_MAIN]);
    while (out->state != OUT_UP) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_in_range(uv_now(&loop) - began_ms, 0, 25000);
    close_sides(&loop, &a, &b);
}

static void test_transport_moved_peer_is_found(void **state)
{
    struct side a, b;
    uv_loop_t loop;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 5);
    open_side(&loop, &b, 2, 5);
    assert_int_equal(transport_set_peer(a.t, 2, "127.0.0.1:1"), 0); /* old */
    assert_int_equal(transport_set_peer(b.t, 1, a.address), 0);
    while (!a.connected || !b.connected) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_string_equal(peer_address(a.t->peers[0])->text, b.address);
    /* The new configuration keeps the connection. */
    assert_int_equal(transport_set_peer(a.t, 2, b.address), 0);
    assert_int_equal(a.t->peers[0]->out[0].state, OUT_UP);
    close_sides(&loop, &a, &b);
}

/* The sender may block for long after a pulse. */
static void test_transport_pulse_is_written_before_the_flush(void **state)
{
    struct wire_frame other = {.head = {WIRE_HEALTH}, .head_size = 1};
    struct wire_frame pulse = {.head = {WIRE_PULSE}, .head_size = 1};
    struct side a, b;
    uv_loop_t loop;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 5);
    open_side(&loop, &b, 2, 5);
    assert_int_equal(transport_set_peer(a.t, 2, b.address), 0);
    assert_int_equal(transport_set_peer(b.t, 1, a.address), 0);
    while (!a.connected || !b.connected) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_true(transport_send(a.t, 2, &other));
    assert_true(transport_queued_bytes(a.t, 2, other.lane) > 0);
    assert_true(transport_send(a.t, 2, &pulse));
    assert_int_equal(transport_queued_bytes(a.t, 2, pulse.lane), 0);
    transport_flush(a.t);
    close_sides(&loop, &a, &b);
}

static void test_transport_node_with_newer_configuration_is_added(void **state)
{
    struct side a, b;
    uv_loop_t loop;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 5);
    open_side(&loop, &b, 2, 6);
    assert_int_equal(transport_set_peer(b.t, 1, a.address), 0);
    while (!a.connected || !b.connected) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    close_sides(&loop, &a, &b);
}

static void test_transport_node_without_data_waits(void **state)
{
    struct side a, b;
    uv_loop_t loop;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 5);
    open_side(&loop, &b, 2, 0);
    assert_int_equal(transport_set_peer(b.t, 1, a.address), 0);
    while (transport_refusal(b.t)[0] == '\0') {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_non_null(strstr(transport_refusal(b.t), "concordctl member add"));
    assert_int_equal(a.refused_id, 2);
    assert_false(a.connected);
    close_sides(&loop, &a, &b);
}

static void test_transport_seat_reports_the_empty_node(void **state)
{
    struct side a, b;
    uv_loop_t loop;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 5);
    open_side(&loop, &b, 2, 0);
    assert_int_equal(transport_set_peer(a.t, member_seat(0), b.address), 0);
    while (a.refusal != HANDSHAKE_EMPTY) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_int_equal(a.refused_id, 2);
    assert_int_equal(b.refused_id, 1);
    close_sides(&loop, &a, &b);
}

/* Node 2 of another cluster runs at an address that is only a hint. */
static void test_transport_guessed_address_stops_no_node(void **state)
{
    struct side a, b;
    uv_loop_t loop;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 5);
    open_side(&loop, &b, 2, 5);
    a.t->self.node.leads = true;
    b.t->self.node.cluster_id[0] = 2;
    assert_int_equal(transport_set_peer(a.t, 2, "127.0.0.1:1"), 0);
    transport_set_hint(a.t, 2, b.address);
    while (b.refused_id == 0) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_int_equal(b.refusal, HANDSHAKE_CLUSTER);
    assert_int_equal(transport_set_peer(a.t, 2, b.address), 0);
    while (b.refusal != HANDSHAKE_HISTORY) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    close_sides(&loop, &a, &b);
}

/* Nodes 1 and 2 are connected when a second node 2 calls. */
static void start_rival(uv_loop_t *loop, struct side *a, struct side *b,
                        struct side *rival)
{
    assert_int_equal(uv_loop_init(loop), 0);
    open_side(loop, a, 1, 5);
    open_side(loop, b, 2, 5);
    open_side(loop, rival, 2, 5);
    assert_int_equal(transport_set_peer(a->t, 2, b->address), 0);
    assert_int_equal(transport_set_peer(b->t, 1, a->address), 0);
    while (!a->connected || !b->connected) {
        uv_run(loop, UV_RUN_ONCE);
    }
    assert_int_equal(transport_set_peer(rival->t, 1, a->address), 0);
}

static void test_transport_clone_is_rejected(void **state)
{
    struct side a, b, clone;
    uv_loop_t loop;

    (void)state;
    start_rival(&loop, &a, &b, &clone);
    while (clone.refusal != HANDSHAKE_CLONE) {
        uv_run(&loop, UV_RUN_ONCE);
        assert_true(a.connected && b.connected && !clone.connected);
    }
    transport_close(clone.t);
    close_sides(&loop, &a, &b);
}

/* The connection to the old process is still open, as after a power failure. */
static void test_transport_rival_of_a_silent_peer_is_accepted(void **state)
{
    struct side a, b, moved;
    uv_loop_t loop;

    (void)state;
    start_rival(&loop, &a, &b, &moved);
    b.t->self.halted = true;
    while (!moved.connected) {
        uv_run(&loop, UV_RUN_ONCE);
        assert_int_not_equal(moved.refusal, HANDSHAKE_CLONE);
    }
    transport_close(moved.t);
    close_sides(&loop, &a, &b);
}

/* Accept a connection and answer its hello as node 2 with a lower level.
 * Returns the socket. */
static int answer_as_old(uv_loop_t *loop, int listener)
{
    struct welcome w = {
        .from = {
            .id = 2, .cluster_id = {1}, .configuration = 1, .levels = {3, 3}}};
    uint8_t data[HANDSHAKE_MAX];
    struct hello h;
    size_t size;
    ssize_t n;
    int fd;

    while ((fd = accept(listener, NULL, NULL)) < 0) {
        uv_run(loop, UV_RUN_NOWAIT);
    }
    while ((n = recv(fd, data, sizeof data, MSG_DONTWAIT)) < 0) {
        uv_run(loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(hello_decode(data, (size_t)n, &h, &size, NULL), 0);
    size = welcome_encode(&w, data);
    assert_int_equal(write(fd, data, size), size);
    return fd;
}

static void test_transport_old_peer_is_reported_until_upgraded(void **state)
{
    int listener, fds[WIRE_N_LANES];
    struct side a, b;
    uv_loop_t loop, later;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_loop_init(&later), 0);
    open_side(&loop, &a, 1, 1);
    open_side(&later, &b, 2, 1);
    assert_int_equal(uv_fileno((uv_handle_t *)b.t->listener.sockets, &listener),
                     0);
    assert_int_equal(transport_set_peer(a.t, 2, b.address), 0);
    for (int i = 0; i < WIRE_N_LANES; i++) {
        fds[i] = answer_as_old(&loop, listener);
    }
    while (a.t->peers[0]->levels.supported != 3) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    for (int i = 0; i < WIRE_N_LANES; i++) {
        close(fds[i]);
    }
    assert_int_equal(transport_set_peer(b.t, 1, a.address), 0);
    while (!a.connected || !b.connected) {
        uv_run(&loop, UV_RUN_NOWAIT);
        uv_run(&later, UV_RUN_NOWAIT);
    }
    assert_int_equal(a.t->peers[0]->levels.supported, 4);
    assert_int_equal(b.t->peers[0]->levels.supported, 4);
    close_sides(&loop, &a, &b);
    uv_run(&later, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&later), 0);
}

static void test_transport_new_cap_reaches_a_connected_peer(void **state)
{
    struct admission_self self;
    struct side a, b;
    uv_loop_t loop;

    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    open_side(&loop, &a, 1, 1);
    open_side(&loop, &b, 2, 1);
    assert_int_equal(transport_set_peer(a.t, 2, b.address), 0);
    assert_int_equal(transport_set_peer(b.t, 1, a.address), 0);
    while (!a.connected || !b.connected) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    self = b.t->self;
    self.node.levels.allowed = 3;
    transport_set_self(b.t, &self);
    while (a.t->peers[0]->levels.allowed != 3) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    assert_true(a.connected && a.t->peers[0]->n_connects == 1);
    close_sides(&loop, &a, &b);
}

int main(void)
{
    enum { LIMIT_S = 15 }; /* ends the loops that wait for an event */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_transport_attempt_after_slow_start_has_full_time),
        cmocka_unit_test(test_transport_hello_repeats_a_lost_syn),
        cmocka_unit_test(test_transport_main_lane_expedites_the_bulk_lane),
        cmocka_unit_test(test_transport_moved_peer_is_found),
        cmocka_unit_test(test_transport_pulse_is_written_before_the_flush),
        cmocka_unit_test(test_transport_node_with_newer_configuration_is_added),
        cmocka_unit_test(test_transport_node_without_data_waits),
        cmocka_unit_test(test_transport_seat_reports_the_empty_node),
        cmocka_unit_test(test_transport_guessed_address_stops_no_node),
        cmocka_unit_test(test_transport_clone_is_rejected),
        cmocka_unit_test(test_transport_rival_of_a_silent_peer_is_accepted),
        cmocka_unit_test(test_transport_old_peer_is_reported_until_upgraded),
        cmocka_unit_test(test_transport_new_cap_reaches_a_connected_peer),
    };
    alarm(LIMIT_S);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
