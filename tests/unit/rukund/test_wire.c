/* The socket under TLS, as OpenSSL sees it: order of bytes, full sockets, ends. */
#include "rukund/net/wire.h"

#include "base/alloc.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

enum { LARGE = 1 << 20 }; /* more than a socket takes */

static struct bench {
    BIO_METHOD *method;
    SSL_CTX *context;
    SSL *ssl;
    struct rk_wire wire;
    BIO *bio;
    int other;
    uint8_t bytes[LARGE];
} bench;

static int set_up(void **state)
{
    int pair[2], size = 4096;
    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    assert_int_equal(setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &size, sizeof(size)), 0);
    bench.other = pair[1];
    bench.method = rk_wire_method_new();
    bench.context = SSL_CTX_new(TLS_client_method());
    bench.ssl = SSL_new(bench.context);
    assert_int_equal(rk_wire_init(&bench.wire, bench.method, bench.ssl, pair[0]), RK_OK);
    bench.bio = SSL_get_wbio(bench.ssl);
    for (size_t i = 0; i < LARGE; i++)
        bench.bytes[i] = (uint8_t)(i % 251);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    SSL_free(bench.ssl);
    rk_wire_fini(&bench.wire);
    SSL_CTX_free(bench.context);
    BIO_meth_free(bench.method);
    if (bench.other >= 0) (void)close(bench.other);
    return close(bench.wire.fd);
}

static void leave(void)
{
    (void)close(bench.other);
    bench.other = -1;
}

/* Returns how many bytes have come so far. */
static size_t take(size_t taken)
{
    uint8_t bytes[4096];
    ssize_t size;
    while ((size = read(bench.other, bytes, sizeof(bytes))) > 0) {
        assert_true(taken + (size_t)size <= LARGE);
        assert_memory_equal(bytes, bench.bytes + taken, (size_t)size);
        taken += (size_t)size;
    }
    return taken;
}

/* The socket has room again each time, and still nothing passes what was kept. */
static void test_what_was_kept_leaves_first(void **state)
{
    size_t taken = 0, refusals = 0;
    (void)state;
    rk_wire_send(&bench.wire, rk_slice_of(bench.bytes, LARGE - 20));
    assert_false(rk_wire_drain(&bench.wire));
    assert_int_equal(errno, EAGAIN);
    taken = take(taken);
    rk_wire_send(&bench.wire, rk_slice_of(bench.bytes + LARGE - 20, 10));
    taken = take(taken);
    while (BIO_write(bench.bio, bench.bytes + LARGE - 10, 10) != 10) {
        assert_true(BIO_should_retry(bench.bio) && BIO_should_write(bench.bio));
        assert_true(++refusals < LARGE);
        taken = take(taken);
    }
    assert_true(refusals > 0);
    assert_int_equal(take(taken), LARGE);
    assert_int_equal(bench.wire.rest.capacity, 0);
}

/* A signal for the broken pipe would end this program. */
static void test_an_error_is_no_reason_to_wait(void **state)
{
    (void)state;
    leave();
    assert_true(BIO_write(bench.bio, "x", 1) <= 0);
    assert_false(BIO_should_retry(bench.bio));
    rk_wire_send(&bench.wire, rk_slice_of("x", 1));
    assert_false(rk_wire_drain(&bench.wire));
    assert_int_equal(errno, EPIPE);
}

static void test_nothing_follows_what_was_lost(void **state)
{
    (void)state;
    rk_alloc_fail(0, 0);
    rk_wire_send(&bench.wire, rk_slice_of(bench.bytes, LARGE));
    rk_alloc_fail(-1, 0);
    size_t taken = take(0);
    rk_wire_send(&bench.wire, rk_slice_of("x", 1));
    assert_true(BIO_write(bench.bio, "x", 1) <= 0);
    assert_false(BIO_should_retry(bench.bio));
    assert_int_equal(errno, ENOMEM);
    assert_int_equal(take(taken), taken);
}

static void test_silence_is_no_end(void **state)
{
    char bytes[8];
    (void)state;
    assert_true(BIO_read(bench.bio, bytes, sizeof(bytes)) <= 0);
    assert_true(BIO_should_retry(bench.bio) && BIO_should_read(bench.bio));
    assert_false(BIO_eof(bench.bio));
    assert_int_equal(write(bench.other, "abc", 3), 3);
    leave();
    assert_int_equal(BIO_read(bench.bio, bytes, sizeof(bytes)), 3);
    assert_memory_equal(bytes, "abc", 3);
    assert_false(BIO_eof(bench.bio));
    assert_true(BIO_read(bench.bio, bytes, sizeof(bytes)) <= 0);
    assert_false(BIO_should_retry(bench.bio));
    assert_true(BIO_eof(bench.bio));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_was_kept_leaves_first, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_error_is_no_reason_to_wait, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_nothing_follows_what_was_lost, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_silence_is_no_end, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
