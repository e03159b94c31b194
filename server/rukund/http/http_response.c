/* Writes responses into the output buffer of their connection. */
#include "rukund/http/http_internal.h"

#include <stdio.h>
#include <sys/socket.h>
#include <time.h>

enum { HEADERS_KEEP_SIZE = 4 << 10 };

const char *rk_http_reason(int code)
{
    static const struct {
        int code;
        const char *reason;
    } reasons[] = {
        {200, "OK"},
        {204, "No Content"},
        {304, "Not Modified"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {406, "Not Acceptable"},
        {409, "Conflict"},
        {410, "Gone"},
        {412, "Precondition Failed"},
        {413, "Content Too Large"},
        {415, "Unsupported Media Type"},
        {421, "Misdirected Request"},
        {422, "Unprocessable Content"},
        {429, "Too Many Requests"},
        {500, "Internal Server Error"},
        {501, "Not Supported"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {507, "Insufficient Storage"},
    };
    for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++)
        if (reasons[i].code == code) return reasons[i].reason;
    return "Error";
}

/* Inline, so that the length of a literal is a constant. */
static inline void append(struct rk_buf *out, const char *text)
{
    rk_buf_append(out, text, strlen(text));
}

static void append_number(struct rk_buf *out, uint64_t number)
{
    char text[20];
    size_t at = sizeof(text);
    do
        text[--at] = (char)('0' + number % 10);
    while ((number /= 10) > 0);
    rk_buf_append(out, text + at, sizeof(text) - at);
}

/* The process uses the C locale. */
const char *rk_http_date_line(struct rk_http_date *date)
{
    time_t now = time(NULL);
    struct tm parts;
    if (now != date->time && gmtime_r(&now, &parts) != NULL) {
        date->time = now;
        (void)strftime(date->line, sizeof(date->line),
                       "Date: %a, %d %b %Y %H:%M:%S GMT\r\n", &parts);
    }
    return date->line;
}

void rk_http_add_header(struct http_request *in, const char *name, const char *value)
{
    if (strpbrk(value, "\r\n") == NULL)
        rk_buf_printf(&in->connection->response_headers, "%s: %s\r\n", name, value);
}

void rk_http_add_number(struct http_request *in, const char *name, uint64_t number,
                        bool is_quoted)
{
    struct rk_buf *lines = &in->connection->response_headers;
    append(lines, name);
    append(lines, is_quoted ? ": \"" : ": ");
    append_number(lines, number);
    append(lines, is_quoted ? "\"\r\n" : "\r\n");
}

void rk_http_begin(struct http_request *in, int code, const char *type, uint64_t size)
{
    struct rk_buf *out = &rk_http_stream(in)->out;
    struct rk_buf *lines = &in->connection->response_headers;
    bool is_http_1_0 = in->parser->is_http_1_0;
    in->has_begun = true;
    append(out, is_http_1_0 ? "HTTP/1.0 " : "HTTP/1.1 ");
    if (code == 200)
        append(out, "200 OK\r\n");
    else
        rk_buf_printf(out, "%d %s\r\n", code, rk_http_reason(code));
    rk_buf_append_slice(out, rk_buf_slice(lines));
    out->is_failed |= lines->is_failed;
    if (lines->capacity > HEADERS_KEEP_SIZE) rk_buf_fini(lines);
    rk_buf_reset(lines);
    if (type != NULL) {
        append(out, "Content-Type: ");
        append(out, type);
        append(out, "\r\n");
    }
    append(out, "Cache-Control: no-store\r\n");
    append(out, rk_http_date_line(&in->http->date));
    if (size == HTTP_SIZE_UNKNOWN && in->method != HTTP_HEAD) {
        /* HTTP/1.0 has no chunks: the body ends with the connection. */
        in->is_chunked = !is_http_1_0;
        in->is_last |= is_http_1_0;
        if (in->is_chunked) append(out, "Transfer-Encoding: chunked\r\n");
    } else if (size != HTTP_SIZE_UNKNOWN && code != 204 && code != 304) {
        append(out, "Content-Length: ");
        append_number(out, size);
        append(out, "\r\n");
    }
    if (in->is_last)
        append(out, "Connection: close\r\n");
    else if (is_http_1_0)
        append(out, "Connection: keep-alive\r\n");
    append(out, "\r\n");
    rk_stream_touch(rk_http_stream(in));
}

void rk_http_write(struct http_request *in, struct rk_slice bytes)
{
    struct rk_buf *out = &rk_http_stream(in)->out;
    if (bytes.size == 0 || in->method == HTTP_HEAD) return;
    if (in->is_chunked) rk_buf_printf(out, "%zx\r\n", bytes.size);
    rk_buf_append_slice(out, bytes);
    if (in->is_chunked) append(out, "\r\n");
    rk_stream_touch(rk_http_stream(in));
    /* A partial response can only be cut off. */
    if (out->is_failed) (void)shutdown(rk_http_stream(in)->fd, SHUT_RDWR);
}

void rk_http_end(struct http_request *in)
{
    struct rk_buf *out = &rk_http_stream(in)->out;
    if (in->is_chunked) append(out, "0\r\n\r\n");
    if (out->is_failed)
        rk_http_abort(in, true);
    else
        rk_http_finish(in);
}

void rk_http_send(struct http_request *in, int code, const char *type, struct rk_slice body)
{
    rk_http_begin(in, code, type, body.size);
    rk_http_write(in, body);
    rk_http_end(in);
}

void rk_http_reply_headers(struct http_request *in, const struct rk_reply *reply)
{
    struct rk_buf *lines = &in->connection->response_headers;
    if (reply->position_history != 0) {
        struct rk_position_item one;
        struct rk_position position = rk_reply_position(reply, &one);
        append(lines, "Rukun-Position: ");
        rk_position_print(lines, &position);
        append(lines, "\r\n");
    }
    if (reply->status == RK_EAUTH) append(lines, "WWW-Authenticate: Bearer\r\n");
    if (reply->status == RK_EUNAVAILABLE || reply->status == RK_EBUSY ||
        reply->status == RK_EFULL) {
        uint64_t seconds = (reply->retry_after_ms + 999) / 1000;
        rk_http_add_number(in, "Retry-After", seconds > 0 ? seconds : 1, false);
    }
}

void rk_http_reply_body(struct http_request *in, const struct rk_reply *reply)
{
    struct rk_buf *body = in->http->services->reply_buf;
    struct rk_arena *arena = in->http->services->reply_arena;
    bool is_msgpack = in->answer.encoding == RK_ENCODING_MSGPACK;
    bool is_large =
        (reply->is_bulk && rk_answers_size(reply) > RK_ANSWERS_PIECE) ||
        rk_answers_is_costly(reply, is_msgpack ? RK_REPLY_MSGPACK : RK_REPLY_JSON);
    if (is_large && rk_http_answer_start(in, reply)) return;
    rk_buf_reset(body);
    rk_arena_reset(arena);
    enum rk_status encoded = is_msgpack ? rk_reply_to_msgpack(body, reply, arena)
                                        : rk_reply_to_json(body, reply, arena);
    if (encoded == RK_ECONVERT && rk_http_omit_unreadable(in, reply)) return;
    enum rk_status status = encoded == RK_OK ? reply->status : encoded;
    if (encoded != RK_OK && encoded != RK_ECONVERT) rk_buf_reset(body);
    rk_http_send(in, status == RK_OK ? 200 : rk_status_info(status)->http,
                 status == RK_OK ? in->answer.type : in->answer.problem,
                 rk_buf_slice(body));
}

void rk_http_reply(struct http_request *in, const struct rk_reply *reply)
{
    rk_http_reply_headers(in, reply);
    rk_http_reply_body(in, reply);
}

enum rk_status rk_http_reject(struct rk_listener *listener, struct rk_buf *out,
                              const struct rk_reply *problem)
{
    int code = rk_status_info(problem->status)->http;
    rk_buf_printf(out, "HTTP/1.1 %d %s\r\n%sConnection: close\r\nContent-Type: %s\r\n\r\n",
                  code, rk_http_reason(code),
                  problem->status == RK_EBUSY ? "Retry-After: 1\r\n" : "",
                  rk_media_json.problem);
    rk_arena_reset(listener->services->reply_arena);
    return rk_reply_to_json(out, problem, listener->services->reply_arena);
}
