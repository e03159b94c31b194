#include "net/endpoint.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The addresses of a list, each with a blank behind it, those for HTTP after "http:", with
 * TLS after "tls:". */
static void expect(const char *list, const char *wanted)
{
    struct rk_slice left = rk_slice_of_string(list);
    struct rk_endpoint endpoint;
    struct rk_endpoint_error error;
    struct rk_buf found;
    enum rk_status status;
    rk_buf_init(&found);
    while ((status = rk_endpoint_take(&endpoint, &left, &error)) == RK_OK)
        rk_buf_printf(&found, "%s%s%s ", endpoint.tls == RK_TLS_YES ? "tls:" : "",
                      endpoint.is_http ? "http:" : "", endpoint.address);
    if (status == RK_EINVAL) rk_buf_append_string(&found, error.text);
    rk_buf_u8(&found, 0);
    assert_string_equal((const char *)found.data, wanted);
    rk_buf_fini(&found);
}

static void expect_refusal(const char *typed, const char *why)
{
    struct rk_slice left = rk_slice_of_string(typed);
    struct rk_endpoint endpoint;
    struct rk_endpoint_error error;
    assert_int_equal(rk_endpoint_take(&endpoint, &left, &error), RK_EINVAL);
    if (strstr(error.text, typed) == NULL || strstr(error.text, why) == NULL)
        fail_msg("%s: %s", typed, error.text);
}

static void reads_lists(void **state)
{
    (void)state;
    expect("a.b:1,c:2", "a.b:1 c:2 ");
    expect(" a.b:1 , c:2 ;\tc:3\r\nc:4\n\n", "a.b:1 c:2 c:3 c:4 ");
    expect("\"a.b:1,c:2\"", "a.b:1 c:2 ");
    expect("'a.b:1', 'c:2'\r\n", "a.b:1 c:2 ");
    expect("\xef\xbb\xbf\xe2\x80\x9c"
           "a.b:1,\xc2\xa0"
           "c:2\xe2\x80\x9d",
           "a.b:1 c:2 ");
    expect("", "");
    expect(" \"\" ,\r\n", "");
}

static void reads_addresses(void **state)
{
    (void)state;
    expect("10.0.0.1 [::1] ::1 localhost db.example.org. fe80::1%eth0",
           "10.0.0.1:7500 [::1]:7500 [::1]:7500 localhost:7500 db.example.org.:7500 "
           "[fe80::1%eth0]:7500 ");
    expect("[::1]:7501 [fe80::1%2]:1 my_node-1:65535", "[::1]:7501 [fe80::1%2]:1 "
                                                       "my_node-1:65535 ");
    expect("http://[::1]:7401/ HTTP://node http://::1 http://10.0.0.1/ tcp://node:1/",
           "http:[::1]:7401 http:node:7400 http:[::1]:7400 http:10.0.0.1:7400 node:1 ");
    expect("tls://node TLS://[::1]:7501/ https://node https://10.0.0.1:443/",
           "tls:node:7500 tls:[::1]:7501 tls:http:node:7400 tls:http:10.0.0.1:443 ");
    expect("[::1]:7400 a.b:7400", "http:[::1]:7400 http:a.b:7400 ");
}

/* Without brackets the last part is a port where it looks like one. */
static void reads_bare_ipv6(void **state)
{
    (void)state;
    expect("::1:7501 2001:db8::5:17500", "[::1]:7501 [2001:db8::5]:17500 ");
    expect("2001:db8::1:5 2001:db8:1:2:3:4:5:7500 2001:db8::7500",
           "[2001:db8::1:5]:7500 [2001:db8:1:2:3:4:5:7500]:7500 [2001:db8::7500]:7500 ");
}

static void refuses_what_is_none(void **state)
{
    static const char *const none[] = {
        "10.0.0:1",    "300.0.0.1:1",   "7500",    "a..b:1",       ".a:1",
        "[::1",        "[::1]7500",     "[a.b]:1", "1:2:3",        "node:75:1",
        "${HOST}:1",   "<node>:1",      "*:1",     "user@node:1",  "\xc3\xa4.b:1",
        "node:1?a=b",  "http://[::g]/", "a=b:1",   "[fe80::1%]:1", "redis:",
        "node:1/#top",
    };
    char label[80];
    (void)state;
    for (size_t i = 0; i < sizeof(none) / sizeof(none[0]); i++)
        expect_refusal(none[i], "");
    memset(label, 'a', 64);
    memcpy(label + 64, ".b:1", 5);
    expect(label + 1,
           "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.b:1 ");
    expect(label, "\"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\" "
                  "is not a valid address; use host:port or http://host:port");
    expect_refusal("redis://node:6379", "unknown scheme");
    expect_refusal("http://node/cluster", "path");
    expect_refusal(":7500", "has no host");
    expect_refusal("http://", "has no host");
    expect_refusal("nonsense", "has no port; try nonsense:7500");
    expect_refusal("node:0", "1 to 65535");
    expect_refusal("node:65536", "1 to 65535");
    expect_refusal("node:+1", "1 to 65535");
    expect_refusal("node:", "1 to 65535");
}

static void names_long_text_in_part(void **state)
{
    char text[2000];
    struct rk_slice left = rk_slice_of(text, sizeof(text));
    struct rk_endpoint endpoint;
    struct rk_endpoint_error error;
    (void)state;
    memset(text, 'a', sizeof(text));
    assert_int_equal(rk_endpoint_take(&endpoint, &left, &error), RK_EINVAL);
    assert_non_null(strstr(error.text, "aaaa\" ... is too long"));
    assert_int_equal(left.size, 0);
}

static void splits_addresses(void **state)
{
    char host[RK_ADDRESS_SIZE];
    const char *port = NULL;
    (void)state;
    assert_true(rk_address_split("[::1]:75", host, &port));
    assert_string_equal(host, "::1");
    assert_string_equal(port, "75");
    assert_true(rk_address_split("a.b:1", host, &port));
    assert_string_equal(host, "a.b");
    assert_false(rk_address_split("a.b", host, &port));
    assert_false(rk_address_split(":1", host, &port));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_lists),
        cmocka_unit_test(reads_addresses),
        cmocka_unit_test(reads_bare_ipv6),
        cmocka_unit_test(refuses_what_is_none),
        cmocka_unit_test(names_long_text_in_part),
        cmocka_unit_test(splits_addresses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
