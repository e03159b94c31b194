/* parser.h - incremental parser for HTTP/1.x requests, built on llhttp.
 *
 * The parser copies a request into buffers that it reuses, so the request outlives the
 * input it came from. The result does not depend on how the input is split, or on the
 * version of llhttp. */
#ifndef RK_RUKUND_HTTP_PARSER_H
#define RK_RUKUND_HTTP_PARSER_H

#include "base/bytes.h"

#include <llhttp.h>
#include <strings.h>

enum rk_http_event {
    RK_HTTP_MORE,     /* more input is needed */
    RK_HTTP_HEAD,     /* the headers are complete and a body follows: set body_max */
    RK_HTTP_COMPLETE, /* the request is complete */
    /* After an error the start of the next request is unknown. */
    RK_HTTP_MALFORMED, /* or the headers exceed head_max */
    RK_HTTP_BAD_METHOD,
    RK_HTTP_BAD_FRAMING, /* RFC 9112, section 6 */
    RK_HTTP_BAD_CHUNK,
    RK_HTTP_TOO_LARGE, /* the body exceeds body_max */
    RK_HTTP_NO_MEMORY,
};

/* Both strings end with a NUL. The value has no leading or trailing whitespace. */
struct rk_http_header {
    const char *name, *value;
    uint32_t name_size, value_size;
};

struct rk_http_parser {
    size_t head_max; /* request line, headers and trailers, without line ends */
    size_t body_max;
    struct rk_buf body;
    struct rk_buf headers; /* struct rk_http_header */
    struct rk_buf head, trailers;

    /* The rest describes one request. */
    const char *path;  /* still percent-encoded, never empty */
    const char *query; /* NULL if absent */
    uint64_t left;     /* bytes still expected of the body, or of the current chunk */
    enum llhttp_method method;
    bool is_http_1_0;
    bool is_keep_alive;
    bool is_chunked;
    bool has_unread_body;  /* on HEAD, TRACE or CONNECT, which must not have one */
    bool expects_continue; /* set by the protocol, until "100 Continue" is sent */

    llhttp_t llhttp;
    size_t head_size, request_line_size;
    uint8_t state;
    bool has_framing;        /* a Content-Length or Transfer-Encoding header was seen */
    bool has_message_header; /* a Rukun-Header-NAME header was seen */
    bool may_be_folded;      /* the last line may have a continuation line */
};

void rk_http_parser_init(struct rk_http_parser *parser, size_t head_max);
void rk_http_parser_fini(struct rk_http_parser *parser);
/* Discards the request and prepares for the next one. */
void rk_http_parser_reset(struct rk_http_parser *parser);
/* Consumes input up to the next event and advances *input. An incomplete line is left
 * there and must be passed again. After RK_HTTP_COMPLETE or an error, reset the parser. */
enum rk_http_event rk_http_parse(struct rk_http_parser *parser, struct rk_slice *input);

/* Iterates over the headers: `after` is NULL or the previous result. NULL at the end. */
static inline const struct rk_http_header *
rk_http_parser_next(const struct rk_http_parser *parser, const struct rk_http_header *after)
{
    const struct rk_http_header *all = (const void *)parser->headers.data;
    size_t at = after != NULL ? (size_t)(after - all) + 1 : 0;
    return at < parser->headers.size / sizeof(*all) ? &all[at] : NULL;
}

/* The same for the headers with one name. */
static inline const struct rk_http_header *
rk_http_parser_find(const struct rk_http_parser *parser, const char *name,
                    const struct rk_http_header *after)
{
    size_t size = strlen(name);
    while ((after = rk_http_parser_next(parser, after)) != NULL)
        if (after->name_size == size && strcasecmp(after->name, name) == 0) break;
    return after;
}
#endif
