/* A toy protocol that echoes lines is added with one row. It must get limits, TLS,
 * backpressure and shutdown from the listener module. */
#include "rukund/listener/listener.h"

#include "certificate.h"
#include "listener_node.h"

#include <errno.h>
#include <signal.h>

#include <openssl/ssl.h>

enum { CONNECTIONS_MAX = 3, FIRST_REQUEST_MS = 60000, LARGE = 3 * RK_OUTPUT_PAUSE };

struct echo {
    unsigned lines, runs;
};

static unsigned lost_count, closed_count;

static enum rk_status echo_open(struct rk_listener *listener)
{
    (void)listener;
    return RK_OK;
}

static void echo_run(struct rk_listener *listener)
{
    ((struct echo *)listener->state)->runs++;
}

/* "large" gets a large response, "quit" closes, and "login" stands for a valid login. */
static size_t echo_read(struct rk_connection *connection, struct rk_slice in)
{
    const uint8_t *end = memchr(in.data, '\n', in.size);
    if (end == NULL) return 0;
    struct rk_slice line = rk_slice_of(in.data, (size_t)(end - in.data) + 1);
    struct rk_buf *out = &connection->stream.out;
    ((struct echo *)connection->listener->state)->lines++;
    rk_buf_append_slice(out, line);
    if (rk_slice_is_equal(line, RK_SLICE_LITERAL("large\n")))
        memset(rk_buf_extend(out, LARGE), 'x', LARGE);
    if (rk_slice_is_equal(line, RK_SLICE_LITERAL("login\n")))
        rk_connection_trust(connection);
    if (rk_slice_is_equal(line, RK_SLICE_LITERAL("quit\n")))
        rk_connection_finish(connection, FIRST_REQUEST_MS);
    rk_stream_touch(&connection->stream);
    return line.size;
}

static enum rk_status echo_reject(struct rk_listener *listener, struct rk_buf *out,
                                  const struct rk_reply *problem)
{
    (void)listener;
    rk_buf_printf(out, "ERR %s\n", problem->text);
    return RK_OK;
}

static void echo_closed(struct rk_connection *connection, bool is_lost)
{
    (void)connection;
    closed_count++;
    lost_count += is_lost;
}

static const struct rk_protocol echo_protocol = {
    .name = "echo",
    .state_size = sizeof(struct echo),
    .connection_size = sizeof(struct rk_connection),
    .first_request_ms = FIRST_REQUEST_MS,
    .plaintext_status = RK_EPROTO,
    .tls_scheme = "echos",
    .open = echo_open,
    .run = echo_run,
    .reject = echo_reject,
    .read = echo_read,
    .closed = echo_closed,
};

static const struct rk_listener_options row = {&echo_protocol, "127.0.0.1:0", "",
                                               "advertise-echo", CONNECTIONS_MAX};

static void open_node(bool has_tls)
{
    char path[] = "/tmp/test_listener-XXXXXX";
    const char *const flags[] = {"--tls-cert", path, NULL};
    lost_count = closed_count = 0;
    write_certificate(path);
    open_listener(&row, has_tls ? flags : flags + 2);
    assert_int_equal(unlink(path), 0);
}

static void send_text(int fd, const char *text)
{
    assert_int_equal(send(fd, text, strlen(text), 0), strlen(text));
}

/* "" expects the end of the connection. */
static void expect_text(int fd, const char *text)
{
    char got[128] = "";
    ITERATE_UNTIL(recv(fd, got, sizeof(got) - 1, 0) >= 0 || errno != EAGAIN);
    assert_string_equal(got, text);
}

static void expect_echo(int fd, const char *line)
{
    send_text(fd, line);
    expect_text(fd, line);
}

static void test_connection_limit(void **state)
{
    int fds[CONNECTIONS_MAX];
    (void)state;
    open_node(false);
    for (int i = 0; i < CONNECTIONS_MAX; i++)
        expect_echo(fds[i] = connect_client(), "hello\n");
    int extra = connect_client();
    expect_text(extra, "");
    assert_int_equal(node.listener->metrics.refused, 1);
    (void)close(extra);
    (void)close(fds[0]);
    ITERATE_UNTIL(lost_count == 1);
    expect_echo(fds[0] = connect_client(), "again\n");
    for (int i = 0; i < CONNECTIONS_MAX; i++)
        (void)close(fds[i]);
}

static void test_descriptor_limit(void **state)
{
    (void)state;
    open_node(false);
    int fd = connect_client();
    node.listeners->descriptor_max = 0;
    expect_text(fd, "");
    assert_int_equal(node.listener->metrics.refused, 1);
    (void)close(fd);
}

static void test_unauthenticated_clients_time_out(void **state)
{
    (void)state;
    open_node(false);
    int silent = connect_client(), trusted = connect_client();
    expect_echo(silent, "hello\n");
    expect_echo(trusted, "login\n");
    node.skew_us = FIRST_REQUEST_MS * UINT64_C(1000);
    expect_text(silent, "");
    expect_echo(trusted, "hello\n");
    (void)close(silent);
    (void)close(trusted);
}

static void test_tls(void **state)
{
    char got[16] = "";
    (void)state;
    open_node(true);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = SSL_new(context);
    int fd = connect_client(), plain = connect_client();
    assert_int_equal(SSL_set_fd(ssl, fd), 1);
    ITERATE_UNTIL(SSL_connect(ssl) == 1);
    assert_int_equal(SSL_write(ssl, "secret\n", 7), 7);
    ITERATE_UNTIL(SSL_read(ssl, got, sizeof(got) - 1) > 0);
    assert_string_equal(got, "secret\n");

    send_text(plain, "hello\n");
    expect_text(plain, "ERR this port accepts TLS only: use echos://\n");
    expect_text(plain, "");
    assert_int_equal(node.metrics.tls_refused, 1);
    assert_int_equal(((struct echo *)node.listener->state)->lines, 1);
    SSL_free(ssl);
    SSL_CTX_free(context);
    (void)close(fd);
    (void)close(plain);
}

static void test_a_slow_reader_is_not_read(void **state)
{
    static char bytes[1 << 20];
    (void)state;
    open_node(false);
    const struct echo *echo = node.listener->state;
    int fd = connect_client();
    send_text(fd, "large\nnext\n");
    ITERATE_UNTIL(echo->runs > 100 && echo->lines > 0);
    assert_int_equal(echo->lines, 1);
    assert_true(node.buffers.size >= LARGE);
    ITERATE_UNTIL(((void)recv(fd, bytes, sizeof(bytes), 0), echo->lines == 2));
    (void)close(fd);
}

static void send_lines(int fd, size_t count, size_t size)
{
    static char text[60000];
    memset(text, 'x', count * size);
    for (size_t i = 1; i <= count; i++)
        text[i * size - 1] = '\n';
    assert_int_equal(send(fd, text, count * size, 0), count * size);
}

static struct rk_connection *first_connection(void)
{
    return RK_CONTAINER(node.listener->connections.next, struct rk_connection, link);
}

static void test_a_light_client_passes_a_bulk_client(void **state)
{
    (void)state;
    open_node(false);
    const struct echo *echo = node.listener->state;
    int bulk = connect_client(), light = connect_client();
    expect_echo(light, "alone\n");
    assert_false(node.reactor.has_light_input);
    node.bulk_max = 0;
    send_lines(bulk, 100, 2);
    ITERATE_UNTIL(rk_streams_have_bulk(&node.streams));
    assert_false(node.reactor.has_light_input);
    node.reactor.bulk_until_us = UINT64_MAX; /* however slowly the test runs */
    expect_echo(light, "beside\n");
    assert_true(node.reactor.has_light_input);
    assert_int_equal(echo->lines, 2 + 32);
    node.bulk_max = 1;
    iterate();
    assert_int_equal(echo->lines, 2 + 64);
    ITERATE_UNTIL(echo->lines == 2 + 100);
    (void)close(bulk);
    (void)close(light);
}

static void test_few_large_requests_are_bulk(void **state)
{
    (void)state;
    open_node(false);
    node.bulk_max = 0;
    int fd = connect_client();
    send_lines(fd, 3, 20000);
    ITERATE_UNTIL(rk_streams_have_bulk(&node.streams));
    assert_int_equal(((struct echo *)node.listener->state)->lines, 2);
    (void)close(fd);
}

static void test_many_requests_in_flight_are_bulk(void **state)
{
    (void)state;
    open_node(false);
    const struct echo *echo = node.listener->state;
    int fd = connect_client();
    expect_echo(fd, "hello\n");
    node.bulk_max = 0;
    first_connection()->busy_count = 32;
    expect_echo(fd, "unlimited\n");
    node.reactor.is_bulk_limited = true;
    send_text(fd, "deferred\n");
    ITERATE_UNTIL(rk_streams_have_bulk(&node.streams));
    assert_int_equal(echo->lines, 2);
    node.bulk_max = 1;
    expect_text(fd, "deferred\n");
    node.bulk_max = 0;
    first_connection()->busy_count = 31;
    expect_echo(fd, "light\n");
    (void)close(fd);
}

static void test_finish_sends_the_response_and_discards_input(void **state)
{
    (void)state;
    open_node(false);
    int fd = connect_client();
    send_text(fd, "quit\nignored\n");
    expect_text(fd, "quit\n");
    expect_text(fd, "");
    assert_int_equal(closed_count, 0);
    (void)close(fd);
    ITERATE_UNTIL(closed_count == 1);
}

static void test_shutdown(void **state)
{
    char byte;
    (void)state;
    open_node(false);
    int fd = connect_client();
    expect_echo(fd, "before\n");
    rk_listeners_stop(node.listeners);
    assert_int_equal(connect_client(), -1);
    expect_echo(fd, "during\n");
    rk_listeners_free(node.listeners);
    node.listeners = NULL;
    assert_int_equal(closed_count, 1);
    assert_int_equal(lost_count, 0);
    assert_int_equal(fcntl(fd, F_SETFL, 0), 0);
    assert_int_equal(recv(fd, &byte, 1, 0), 0);
    (void)close(fd);
}

static void test_metrics_are_labelled_by_the_row(void **state)
{
    (void)state;
    open_node(false);
    rk_metrics_call(&node.metrics, &node.listener->metrics, RK_OP_CACHE_GET, RK_OK, 1);
    rk_metrics_print_requests(&node.text, &node.metrics, 0);
    rk_buf_u8(&node.text, 0);
    assert_non_null(strstr((const char *)node.text.data,
                           "{protocol=\"echo\",op=\"cache.get\",code=\"ok\"} 1\n"));
}

static void test_an_empty_address_disables_a_row(void **state)
{
    static const struct rk_protocol unused = {.name = "unused"};
    const struct rk_listener_options disabled = {&unused, "", "", "", 0};
    (void)state;
    open_node(false);
    assert_true(rk_listeners_bind(node.listeners, &disabled));
    assert_null(rk_listeners_find(node.listeners, &unused));
}

static void test_a_public_address_must_be_secured(void **state)
{
    const struct rk_listener_options public = {&echo_protocol, "0.0.0.0:0", "n1:1", "", 0};
    (void)state;
    open_node(false);
    assert_false(rk_listeners_bind(node.listeners, &public));
    assert_int_equal(node.log.lines[RK_LOG_ERROR], 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_connection_limit, tear_down),
        cmocka_unit_test_teardown(test_descriptor_limit, tear_down),
        cmocka_unit_test_teardown(test_unauthenticated_clients_time_out, tear_down),
        cmocka_unit_test_teardown(test_tls, tear_down),
        cmocka_unit_test_teardown(test_a_slow_reader_is_not_read, tear_down),
        cmocka_unit_test_teardown(test_finish_sends_the_response_and_discards_input,
                                  tear_down),
        cmocka_unit_test_teardown(test_a_light_client_passes_a_bulk_client, tear_down),
        cmocka_unit_test_teardown(test_few_large_requests_are_bulk, tear_down),
        cmocka_unit_test_teardown(test_many_requests_in_flight_are_bulk, tear_down),
        cmocka_unit_test_teardown(test_shutdown, tear_down),
        cmocka_unit_test_teardown(test_metrics_are_labelled_by_the_row, tear_down),
        cmocka_unit_test_teardown(test_an_empty_address_disables_a_row, tear_down),
        cmocka_unit_test_teardown(test_a_public_address_must_be_secured, tear_down),
    };
    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
