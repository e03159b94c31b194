/* Many streams with TLS that are written in one turn: each reader gets its own bytes, once
 * and in order, however it reads and whatever the others do. */
#include "rukund/net/stream.h"
#include "rukund/net/tls_internal.h"

#include "base/random.h"
#include "certificate.h"

#include <event2/event.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

enum { CLIENTS = RK_TLS_AHEAD_COUNT_MAX + 3, TURNS = 300, TURNS_MAX = 10000 };

struct client {
    struct rk_stream stream;
    SSL *ssl; /* the other end */
    int fd;
    size_t given, taken;
    int gone_with; /* -1: it is there */
};

static struct bench {
    struct event_base *base;
    struct rk_streams streams;
    struct rk_tls *tls;
    SSL_CTX *context;
    struct client clients[CLIENTS];
} bench;

static size_t on_data(struct rk_stream *stream, struct rk_slice in)
{
    (void)stream;
    return in.size;
}

static void on_gone(struct rk_stream *stream, int error_number)
{
    RK_CONTAINER(stream, struct client, stream)->gone_with = error_number;
    rk_stream_close(stream);
}

static rk_stream_reader *on_admitted(struct rk_stream *stream, struct rk_identity identity)
{
    (void)stream;
    (void)identity;
    return on_data;
}

static const struct rk_stream_handler handler = {on_admitted, NULL, on_gone, NULL};

static void turn(void)
{
    (void)event_base_loop(bench.base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    rk_streams_flush(&bench.streams);
}

static void make_tls(void)
{
    char path[] = "/tmp/test_stream_tls-XXXXXX", error[RK_TLS_ERROR_MAX];
    write_certificate(path);
    const struct rk_tls_files files = {.paths = {[RK_TLS_CERT] = path}};
    enum rk_status status = rk_tls_new(&bench.tls, &files, error);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(status, RK_OK);
}

/* Every third speaks TLS 1.2. Their sockets are full soon. */
static void connect_client(struct client *client, int number)
{
    int pair[2], size = 4096;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    assert_int_equal(setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &size, sizeof(size)), 0);
    *client =
        (struct client){.ssl = SSL_new(bench.context), .fd = pair[1], .gone_with = -1};
    assert_int_equal(rk_stream_open(&client->stream, &bench.streams, pair[0],
                                    &(struct rk_gate){.tls = bench.tls}, &handler),
                     RK_OK);
    assert_int_equal(SSL_set_fd(client->ssl, client->fd), 1);
    if (number % 3 == 0) (void)SSL_set_max_proto_version(client->ssl, TLS1_2_VERSION);
    for (int i = 0; SSL_connect(client->ssl) != 1; i++) {
        assert_true(i < TURNS_MAX);
        turn();
    }
    turn();
    assert_true(rk_tls_is_ready(client->stream.tls));
}

static int set_up(void **state)
{
    (void)state;
    bench.base = event_base_new();
    bench.context = SSL_CTX_new(TLS_client_method());
    rk_streams_init(&bench.streams, bench.base);
    make_tls();
    for (int i = 0; i < CLIENTS; i++)
        connect_client(&bench.clients[i], i);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < CLIENTS; i++) {
        rk_stream_close(&bench.clients[i].stream);
        SSL_free(bench.clients[i].ssl);
        (void)close(bench.clients[i].fd);
    }
    rk_tls_free(bench.tls);
    SSL_CTX_free(bench.context);
    event_base_free(bench.base);
    return 0;
}

static uint8_t byte_of(const struct client *client, size_t at)
{
    return (uint8_t)((at + (size_t)(client - bench.clients)) % 251);
}

static void give(struct client *client, size_t size)
{
    for (size_t i = 0; i < size; i++)
        rk_buf_u8(&client->stream.out, byte_of(client, client->given++));
    rk_stream_touch(&client->stream);
}

static void take(struct client *client)
{
    uint8_t bytes[4096];
    int size;
    while ((size = SSL_read(client->ssl, bytes, sizeof(bytes))) > 0)
        for (int i = 0; i < size; i++)
            if (bytes[i] != byte_of(client, client->taken++)) fail_msg("a wrong byte");
    assert_int_equal(SSL_get_error(client->ssl, size), SSL_ERROR_WANT_READ);
}

static void take_all(struct client *client)
{
    for (int i = 0; i == 0 || rk_stream_pending(&client->stream) > 0; i++) {
        assert_true(i < TURNS_MAX);
        take(client);
        turn();
    }
    take(client);
    assert_int_equal(client->taken, client->given);
}

static bool has_kept(const struct client *client)
{
    return client->stream.tls->wire.rest.size > 0;
}

static void test_each_gets_its_own_in_order(void **state)
{
    struct rk_random random;
    size_t kept_count = 0;
    (void)state;
    rk_random_init(&random, 1);
    for (int i = 0; i < TURNS * CLIENTS; i++) {
        struct client *client = &bench.clients[i % CLIENTS];
        uint64_t choice = rk_random_below(&random, 100);
        if (choice < 90) give(client, rk_random_below(&random, RK_TLS_AHEAD_SIZE_MAX + 9));
        if (choice == 90) give(client, 20000);
        if (choice % 3 == 0) take(client);
        if (choice == 91 && SSL_version(client->ssl) == TLS1_3_VERSION) {
            assert_int_equal(SSL_key_update(client->ssl, SSL_KEY_UPDATE_REQUESTED), 1);
            assert_int_equal(SSL_write(client->ssl, "x", 1), 1);
        }
        kept_count += has_kept(client);
        if (i % CLIENTS == 0) turn();
        if (i % (10 * CLIENTS) == 0) rk_tls_rest(bench.tls);
    }
    assert_true(kept_count > 10);
    for (int i = 0; i < CLIENTS; i++)
        take_all(&bench.clients[i]);
}

/* Those who say no more than the end of the socket have left as any other. */
static void test_who_leaves_takes_nothing_from_others(void **state)
{
    (void)state;
    for (int i = 0; i < CLIENTS; i++) {
        take(&bench.clients[i]);
        give(&bench.clients[i], 100);
        if (i % 4 == 1) assert_int_equal(shutdown(bench.clients[i].fd, SHUT_RDWR), 0);
    }
    rk_streams_flush(&bench.streams);
    turn();
    for (int i = 0; i < CLIENTS; i++) {
        assert_int_equal(bench.clients[i].gone_with, i % 4 == 1 ? 0 : -1);
        if (i % 4 == 1) continue;
        take(&bench.clients[i]);
        assert_int_equal(bench.clients[i].taken, 100);
    }
}

/* TLS refuses to write after its own end; the socket is still open. */
static void test_a_record_that_fails_ends_its_stream_alone(void **state)
{
    (void)state;
    rk_tls_finish(bench.clients[1].stream.tls);
    for (int i = 0; i < 3; i++)
        give(&bench.clients[i], 100);
    rk_streams_flush(&bench.streams);
    assert_int_equal(bench.streams.bytes_out, 200);
    turn();
    assert_int_not_equal(bench.clients[1].gone_with, -1);
    take_all(&bench.clients[0]);
    take_all(&bench.clients[2]);
}

/* Else its owner would close the stream, or give it more without end. */
static void test_what_was_kept_has_not_left(void **state)
{
    struct client *client = &bench.clients[1];
    (void)state;
    for (int i = 0; !has_kept(client); i++) {
        assert_true(i < TURNS_MAX);
        give(client, 1000);
        give(&bench.clients[2], 1000);
        turn();
    }
    assert_int_equal(rk_stream_pending(&client->stream), 1000);
    take_all(client);
}

/* As happens to a stream that others pass in the list. */
static void test_written_ahead_twice_is_sent_once(void **state)
{
    struct client *client = &bench.clients[1];
    (void)state;
    give(client, 100);
    const struct rk_tls_piece piece = {client->stream.tls,
                                       rk_buf_slice(&client->stream.out)};
    rk_tls_write_ahead(&piece, 1);
    give(client, 100);
    give(&bench.clients[2], 100);
    take_all(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_each_gets_its_own_in_order, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_who_leaves_takes_nothing_from_others, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_written_ahead_twice_is_sent_once, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_record_that_fails_ends_its_stream_alone,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_what_was_kept_has_not_left, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
