/* http.h - the HTTP/1.1 client of librukun and the CLI: one GET request per connection.
 *
 * It does no I/O, and parses with llhttp. librukun drives it from its event loop (fetch.c),
 * and the CLI from a blocking connection. */
#ifndef RUKUN_HTTP_H
#define RUKUN_HTTP_H

#include "base/bytes.h"

#include <llhttp.h>

enum { RK_GET_REQUEST_SIZE = 1024 };

#define RK_GET_NOT_HTTP "the response is not HTTP"

enum rk_get_state {
    RK_GET_HEADERS,
    RK_GET_BODY,
    RK_GET_BODY_UNTIL_CLOSE, /* the response has neither a length nor chunks */
    RK_GET_DONE,
};

/* The parser of one response. It must not be moved after rk_get_init. */
struct rk_get_response {
    enum rk_get_state state;
    int status; /* 0 until the headers of the final response are complete */
    bool is_http_1_0;
    struct rk_buf body; /* what has arrived; the caller may empty it between calls */
    llhttp_t parser;
    char error[96];
};

/* Formats the request and returns its size. token is "" for no authentication. */
size_t rk_get_format(char out[RK_GET_REQUEST_SIZE], const char *address, const char *path,
                     const char *token);
/* The same for a POST without a body. */
size_t rk_post_format(char out[RK_GET_REQUEST_SIZE], const char *address, const char *path,
                      const char *token);

void rk_get_init(struct rk_get_response *response);
void rk_get_fini(struct rk_get_response *response);
/* Parses the next bytes, and ignores any after the end of the response. Returns NULL, or
 * the reason for the failure, which is valid as long as the response. */
const char *rk_get_parse(struct rk_get_response *response, struct rk_slice input);
#endif
