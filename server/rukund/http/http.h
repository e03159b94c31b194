/* http.h - the HTTP/1.x protocol: every operation as POST with JSON or msgpack, raw bytes
 * under /raw, and the node's documents under GET. Loop thread only. */
#ifndef RK_RUKUND_HTTP_H
#define RK_RUKUND_HTTP_H

#include "rukund/http/parser.h"
#include "rukund/listener/listener.h"

#include <time.h>

extern const struct rk_protocol rk_http_protocol;

/* For other protocols over HTTP. */

struct rk_http_date {
    time_t time;
    char line[48];
};

/* The "Date" header line, which is formatted once per second. */
const char *rk_http_date_line(struct rk_http_date *date);
/* After RK_HTTP_MORE: accounts for the partial request, and sends "100 Continue" if due. */
void rk_http_await_input(struct rk_stream *stream, struct rk_http_parser *parser);
/* The reason phrase of a status code. */
const char *rk_http_reason(int code);
/* Whether the request has an Origin or other headers that a web page cannot suppress. */
bool rk_http_is_from_browser(const struct rk_http_parser *request);
#endif
