/* http.h - the HTTP/1.1 client of librukun and the CLI: one GET request per connection.
 *
 * It does no I/O and allocates no memory. librukun drives it from its event loop (fetch.c),
 * and the CLI from a blocking connection. */
#ifndef RUKUN_HTTP_H
#define RUKUN_HTTP_H

#include "base/bytes.h"

enum { RK_GET_REQUEST_SIZE = 1024, RK_GET_LINE_MAX = 4096 };

#define RK_GET_NOT_HTTP "the response is not HTTP"

enum rk_get_state {
    RK_GET_STATUS_LINE,
    RK_GET_HEADERS,
    RK_GET_CHUNK_SIZE,
    RK_GET_CHUNK_END,
    RK_GET_BODY,             /* or the data of a chunk */
    RK_GET_BODY_UNTIL_CLOSE, /* the response has neither a length nor chunks */
    RK_GET_DONE,
};

/* The parser of one response. It starts zeroed. */
struct rk_get_response {
    enum rk_get_state state;
    int status;
    bool is_http_1_0;
    bool is_chunked;
    bool has_length;
    uint64_t left_size; /* of the body or the current chunk */
    size_t line_size;
    char line[RK_GET_LINE_MAX];
};

/* Formats the request and returns its size. token is "" for no authentication. */
size_t rk_get_format(char out[RK_GET_REQUEST_SIZE], const char *address, const char *path,
                     const char *token);
/* The same for a POST without a body. */
size_t rk_post_format(char out[RK_GET_REQUEST_SIZE], const char *address, const char *path,
                      const char *token);

/* Consumes at most one line or one part of the body from the front of *input, which must
 * not be empty. *body is the consumed part of the body, and may be empty. Returns NULL, or
 * the reason why the response is invalid. Do not call it again after RK_GET_DONE. */
const char *rk_get_parse(struct rk_get_response *response, struct rk_slice *input,
                         struct rk_slice *body);
#endif
