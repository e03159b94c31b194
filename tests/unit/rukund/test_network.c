#include "rukund/sys/address.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct rk_network network_of(const char *text)
{
    struct sockaddr_in four = {.sin_family = AF_INET};
    struct sockaddr_in6 six = {.sin6_family = AF_INET6};
    struct rk_network network;
    if (inet_pton(AF_INET, text, &four.sin_addr) == 1) {
        rk_network_of(&network, (struct sockaddr *)&four);
    } else {
        assert_int_equal(inet_pton(AF_INET6, text, &six.sin6_addr), 1);
        rk_network_of(&network, (struct sockaddr *)&six);
    }
    return network;
}

static void test_networks(void **state)
{
    static const struct {
        const char *one, *other;
        bool is_same;
    } rows[] = {
        {"10.0.0.1", "10.0.0.1", true},
        {"10.0.0.1", "10.0.0.2", false},
        {"10.0.0.1", "::ffff:10.0.0.1", true}, /* of a socket that takes both kinds */
        {"::ffff:10.0.0.1", "::ffff:10.0.0.2", false},
        {"2001:db8::1", "2001:db8::ffff:2", true}, /* one customer's network */
        {"2001:db8::1", "2001:db8:0:1::1", false},
        {"::", "0.0.0.0", false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct rk_network one = network_of(rows[i].one), other = network_of(rows[i].other);
        if ((memcmp(one.bytes, other.bytes, sizeof(one.bytes)) == 0) != rows[i].is_same)
            fail_msg("%s and %s", rows[i].one, rows[i].other);
    }
}

static void test_own_machine(void **state)
{
    (void)state;
    assert_true(network_of("127.0.0.1").is_loopback);
    assert_true(network_of("127.9.9.9").is_loopback);
    assert_true(network_of("::1").is_loopback);
    assert_true(network_of("::ffff:127.0.0.1").is_loopback);
    assert_false(network_of("128.0.0.1").is_loopback);
    assert_false(network_of("::2").is_loopback);
    assert_false(network_of("2001:db8::1").is_loopback);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_networks),
        cmocka_unit_test(test_own_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
