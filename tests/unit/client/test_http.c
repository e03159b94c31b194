/* The HTTP client's requests, and its parser with the input split at every size. */
#include "net/http.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define CHUNKED "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
#define INVALID "invalid HTTP response: " /* llhttp's reason follows */

/* expected is the body, or the error if there is one. */
static void check(const char *text, enum rk_get_state state, int status,
                  const char *expected)
{
    size_t size = strlen(text);
    for (size_t step = 1; step <= size; step++) {
        struct rk_get_response response;
        const char *error = NULL;
        rk_get_init(&response);
        for (size_t at = 0; error == NULL && at < size; at += step)
            error = rk_get_parse(
                &response, rk_slice_of(text + at, size - at < step ? size - at : step));
        rk_buf_u8(&response.body, 0);
        if (error != NULL && strncmp(error, INVALID, strlen(INVALID)) == 0) error = INVALID;
        assert_string_equal(error != NULL ? error : (const char *)response.body.data,
                            expected);
        assert_int_equal(response.state, state);
        assert_int_equal(response.status, status);
        rk_get_fini(&response);
    }
}

static void test_each_kind_of_framing(void **state)
{
    (void)state;
    check("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nabcd", RK_GET_DONE, 200, "ab");
    check("HTTP/1.1 401 No\r\nContent-Length: 0\r\n\r\n", RK_GET_DONE, 401, "");
    check("HTTP/1.0 400 Bad\r\n\r\na\r\nb", RK_GET_BODY_UNTIL_CLOSE, 400, "a\r\nb");
    check(CHUNKED "2;x=y\r\nab\r\nA\r\n0123456789\r\n0\r\n\r\n", RK_GET_DONE, 200,
          "ab0123456789");
}

static void test_interim_responses_are_skipped(void **state)
{
    (void)state;
    check("HTTP/1.1 100 Continue\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
          "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\n\r\nab",
          RK_GET_BODY_UNTIL_CLOSE, 200, "ab");
}

static void test_some_statuses_have_no_body(void **state)
{
    (void)state;
    check("HTTP/1.1 204 No Content\r\n\r\n", RK_GET_DONE, 204, "");
    check("HTTP/1.1 304 Not Modified\r\nContent-Length: 2\r\n\r\n", RK_GET_DONE, 304, "");
}

static void test_case_and_spaces_that_proxies_use(void **state)
{
    (void)state;
    check("HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked \r\n\r\n2\r\nab\r\n0\r\n\r\n",
          RK_GET_DONE, 200, "ab");
    check("HTTP/1.1 200 OK\r\nContent-Length:\t2 \r\n\r\nab", RK_GET_DONE, 200, "ab");
}

static void test_invalid_lengths(void **state)
{
    static const char *const lengths[] = {"-1", "+1", "",
                                          "x",  "1x", "99999999999999999999"};
    char text[128];
    (void)state;
    for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        (void)snprintf(text, sizeof(text), "HTTP/1.1 200 OK\r\nContent-Length: %s\r\n\r\n",
                       lengths[i]);
        check(text, RK_GET_HEADERS, 0, INVALID);
        (void)snprintf(text, sizeof(text), CHUNKED "%s\r\n", lengths[i]);
        check(text, RK_GET_BODY, 200, INVALID);
    }
    check(CHUNKED "1\r\nab\r\n0\r\n\r\n", RK_GET_BODY, 200, INVALID);
}

static void test_a_truncated_response_is_not_done(void **state)
{
    (void)state;
    check("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab", RK_GET_BODY, 200, "ab");
    check(CHUNKED "2\r\nab\r\n", RK_GET_BODY, 200, "ab");
}

static void test_invalid_responses(void **state)
{
    (void)state;
    check("SSH-2.0-OpenSSH\r\n", RK_GET_HEADERS, 0, RK_GET_NOT_HTTP);
    check(CHUNKED "2x\r\n", RK_GET_BODY, 200, INVALID);
}

static void test_a_proxy_may_add_long_headers(void **state)
{
    char text[5100];
    (void)state;
    (void)snprintf(text, sizeof(text), "HTTP/1.1 200 OK\r\nA: %05000d\r\n\r\nab", 1);
    check(text, RK_GET_BODY_UNTIL_CLOSE, 200, "ab");
}

static void test_a_token_cannot_add_a_header(void **state)
{
    char request[RK_GET_REQUEST_SIZE];
    (void)state;
    size_t size = rk_get_format(request, "n1:7401", "/cluster", "a\r\nB: c");
    assert_int_equal(size, strlen(request));
    assert_string_equal(request,
                        "GET /cluster HTTP/1.1\r\nHost: n1:7401\r\n"
                        "Authorization: Bearer a??B: c\r\nConnection: close\r\n\r\n");
    (void)rk_get_format(request, "n1:7401", "/cluster", "");
    assert_null(strstr(request, "Authorization"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_kind_of_framing),
        cmocka_unit_test(test_interim_responses_are_skipped),
        cmocka_unit_test(test_some_statuses_have_no_body),
        cmocka_unit_test(test_case_and_spaces_that_proxies_use),
        cmocka_unit_test(test_invalid_lengths),
        cmocka_unit_test(test_a_truncated_response_is_not_done),
        cmocka_unit_test(test_invalid_responses),
        cmocka_unit_test(test_a_proxy_may_add_long_headers),
        cmocka_unit_test(test_a_token_cannot_add_a_header),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
