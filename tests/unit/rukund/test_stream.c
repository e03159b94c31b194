/* Streams on socket pairs: who is served when, if one sends more than the others. */
#include "rukund/net/stream.h"

#include <event2/event.h>
#include <event2/util.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

enum { CLIENTS = 3, SHARE = 4, MOST = 400 };

struct client {
    struct rk_stream stream;
    int fd; /* the other end */
};

static struct bench {
    struct event_base *base;
    struct rk_streams streams;
    struct client clients[CLIENTS];
    char order[MOST + 1]; /* a letter for each byte that was taken */
    size_t taken;
    bool is_late;
    bool defers;       /* instead of rk_stream_again */
    uint32_t bulk_max; /* for rk_streams_look */
} bench;

static char letter_of(const struct rk_stream *stream)
{
    for (int i = 0; i < CLIENTS; i++)
        if (stream == &bench.clients[i].stream) return (char)('a' + i);
    return '?';
}

static size_t on_data(struct rk_stream *stream, struct rk_slice in)
{
    size_t used = in.size < SHARE ? in.size : SHARE;
    for (size_t i = 0; i < used; i++) {
        assert_true(bench.taken < MOST);
        bench.order[bench.taken++] = letter_of(stream);
    }
    if (used < in.size) (bench.defers ? rk_stream_defer : rk_stream_again)(stream);
    return used;
}

static void on_gone(struct rk_stream *stream, int error_number)
{
    (void)error_number;
    rk_stream_close(stream);
}

static rk_stream_reader *on_admitted(struct rk_stream *stream, struct rk_identity identity)
{
    (void)stream;
    (void)identity;
    return on_data;
}

static const struct rk_stream_handler handler = {on_admitted, NULL, on_gone, NULL};

static int set_up(void **state)
{
    (void)state;
    memset(&bench, 0, sizeof(bench));
    bench.base = event_base_new();
    assert_non_null(bench.base);
    rk_streams_init(&bench.streams, bench.base);
    for (int i = 0; i < CLIENTS; i++) {
        int pair[2];
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
        assert_int_equal(evutil_make_socket_nonblocking(pair[0]), 0);
        bench.clients[i].fd = pair[1];
        assert_int_equal(rk_stream_open(&bench.clients[i].stream, &bench.streams, pair[0],
                                        &(struct rk_gate){.allows_plaintext = true},
                                        &handler),
                         RK_OK);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < CLIENTS; i++) {
        rk_stream_close(&bench.clients[i].stream);
        (void)close(bench.clients[i].fd);
    }
    event_base_free(bench.base);
    return 0;
}

static void send_bytes(int client, size_t count)
{
    char bytes[MOST] = {0};
    assert_int_equal(write(bench.clients[client].fd, bytes, count), count);
}

static void turn(void)
{
    (void)event_base_loop(bench.base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    rk_streams_look(&bench.streams, &bench.is_late, bench.bulk_max);
}

/* One that has hundreds of calls there gets a share of each turn, and so do all others. */
static void test_shares(void **state)
{
    (void)state;
    send_bytes(0, 100);
    turn();
    assert_string_equal(bench.order, "aaaa");
    send_bytes(1, 1);
    send_bytes(2, 6);
    turn();
    assert_string_equal(bench.order, "aaaabccccaaaa");
    turn();
    assert_string_equal(bench.order, "aaaabccccaaaaccaaaa");
    for (int i = 0; i < 22; i++)
        turn();
    assert_int_equal(bench.taken, 107);
    assert_false(rk_streams_have_input(&bench.streams));
}

/* In turns that are over early each of them comes in its order, and none is forgotten. */
static void test_late_turns(void **state)
{
    (void)state;
    for (int i = 0; i < CLIENTS; i++)
        send_bytes(i, 3 * SHARE);
    turn();
    char first[] = {bench.order[0], bench.order[SHARE], bench.order[2 * SHARE], '\0'};
    assert_int_equal(bench.taken, CLIENTS * SHARE);
    bench.is_late = true;
    for (int i = 0; i < 2 * CLIENTS; i++) {
        assert_true(rk_streams_have_input(&bench.streams));
        turn();
        assert_int_equal(bench.taken, (CLIENTS + i + 1) * SHARE);
        assert_int_equal(bench.order[bench.taken - 1], first[i % CLIENTS]);
    }
    assert_false(rk_streams_have_input(&bench.streams));
}

/* Clients a and b are deferred, in that order, and each has three shares left. */
static void defer_two(void)
{
    bench.defers = true;
    for (int i = 0; i < 2; i++) {
        send_bytes(i, 4 * SHARE);
        turn();
    }
    assert_string_equal(bench.order, "aaaabbbb");
    memset(bench.order, 0, sizeof(bench.order));
    bench.taken = 0;
}

static void test_deferred_streams_take_turns_after_the_others(void **state)
{
    (void)state;
    defer_two();
    assert_true(rk_streams_have_bulk(&bench.streams));
    assert_false(rk_streams_have_input(&bench.streams));
    bench.bulk_max = 1;
    for (int i = 0; i < 3; i++) {
        send_bytes(2, 1);
        turn();
    }
    assert_string_equal(bench.order, "caaaacbbbbcaaaa");
    bench.bulk_max = UINT32_MAX;
    turn();
    assert_string_equal(bench.order, "caaaacbbbbcaaaabbbbaaaa");
}

static void test_a_deferred_socket_is_not_polled_until_its_buffer_is_empty(void **state)
{
    (void)state;
    defer_two();
    const struct event *event = bench.clients[0].stream.read_event;
    send_bytes(0, 1);
    turn();
    assert_false(event_pending(event, EV_READ, NULL));
    bench.bulk_max = UINT32_MAX;
    for (int i = 0; i < 4; i++)
        turn();
    assert_int_equal(bench.taken, 6 * SHARE + 1);
    assert_false(rk_streams_have_bulk(&bench.streams));
}

static void test_a_deferred_stream_is_written_in_its_turn(void **state)
{
    (void)state;
    defer_two();
    bench.bulk_max = 1;
    for (int i = 0; i < CLIENTS; i++) {
        rk_buf_u8(&bench.clients[i].stream.out, 'x');
        rk_stream_touch(&bench.clients[i].stream);
    }
    turn();
    rk_streams_flush_due(&bench.streams);
    for (int i = 0; i < CLIENTS; i++)
        assert_int_equal(rk_stream_pending(&bench.clients[i].stream), i == 1);
    turn();
    rk_streams_flush_due(&bench.streams);
    assert_int_equal(bench.streams.bytes_out, CLIENTS);
}

/* What a paused stream left is not shown; it is after it was resumed, without new bytes. */
static void test_pause(void **state)
{
    (void)state;
    send_bytes(0, 2 * SHARE);
    turn();
    rk_stream_pause(&bench.clients[0].stream);
    for (int i = 0; i < 3; i++)
        turn();
    assert_int_equal(bench.taken, SHARE);
    assert_false(rk_streams_have_input(&bench.streams));
    rk_stream_resume(&bench.clients[0].stream);
    turn();
    turn();
    assert_int_equal(bench.taken, 2 * SHARE);
}

static void test_close(void **state)
{
    (void)state;
    send_bytes(0, 2 * SHARE);
    send_bytes(1, 2 * SHARE);
    turn();
    rk_stream_close(&bench.clients[0].stream);
    turn();
    assert_int_equal(bench.taken, 3 * SHARE);
    assert_int_equal(bench.order[bench.taken - 1], 'b');
}

static void give(size_t *given, size_t size)
{
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    while (bytes.size < size)
        rk_buf_u8(&bytes, (uint8_t)((*given)++ % 251));
    assert_true(rk_stream_give(&bench.clients[0].stream, &bytes));
    rk_stream_touch(&bench.clients[0].stream);
    rk_buf_fini(&bytes);
}

static void test_large_and_small_leave_in_order(void **state)
{
    (void)state;
    static const size_t sizes[] = {10, 900000, 20, 30, 200000, 200000, 700000, 1};
    static uint8_t bytes[50000];
    size_t given = 0, taken = 0;
    for (size_t i = 0; i < 400; i++) {
        for (size_t k = 0; k < 4 && i < 4; k++)
            give(&given, sizes[(4 * i + k) % 8]);
        assert_int_equal(rk_stream_pending(&bench.clients[0].stream),
                         given - bench.streams.bytes_out);
        assert_true(bench.clients[0].stream.out.capacity <= 1 << 20);
        turn();
        rk_streams_flush(&bench.streams);
        ssize_t size = recv(bench.clients[0].fd, bytes, sizeof(bytes), MSG_DONTWAIT);
        for (ssize_t at = 0; at < size; at++)
            assert_int_equal(bytes[at], taken++ % 251);
    }
    assert_int_equal(taken, given);
    for (size_t i = 0; i < 8; i++) /* for the end of the stream to free */
        give(&given, sizes[i]);
}

static void test_the_first_leave_by_themselves(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        rk_buf_u8(&bench.clients[i].stream.out, 1);
        rk_stream_touch(&bench.clients[i].stream);
    }
    rk_stream_touch_first(&bench.clients[1].stream);
    rk_streams_flush_first(&bench.streams);
    assert_int_equal(rk_stream_pending(&bench.clients[0].stream), 1);
    assert_int_equal(rk_stream_pending(&bench.clients[1].stream), 0);
    rk_buf_u8(&bench.clients[1].stream.out, 2);
    rk_stream_touch_first(&bench.clients[1].stream);
    rk_streams_flush(&bench.streams);
    assert_int_equal(bench.streams.bytes_out, 3);
}

static void test_an_early_flush_skips_streams_that_expect_output(void **state)
{
    (void)state;
    for (int i = 0; i < CLIENTS; i++) {
        rk_buf_u8(&bench.clients[i].stream.out, 1);
        rk_stream_touch(&bench.clients[i].stream);
    }
    bench.clients[1].stream.expects_output = true;
    rk_streams_flush_early(&bench.streams);
    for (int i = 0; i < CLIENTS; i++)
        assert_int_equal(rk_stream_pending(&bench.clients[i].stream), i == 1);
    rk_streams_flush(&bench.streams);
    assert_int_equal(bench.streams.bytes_out, CLIENTS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_shares, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_late_turns, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_deferred_streams_take_turns_after_the_others,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            test_a_deferred_socket_is_not_polled_until_its_buffer_is_empty, set_up,
            tear_down),
        cmocka_unit_test_setup_teardown(test_a_deferred_stream_is_written_in_its_turn,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_pause, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_first_leave_by_themselves, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(
            test_an_early_flush_skips_streams_that_expect_output, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_close, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_large_and_small_leave_in_order, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
