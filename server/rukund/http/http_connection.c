/* An HTTP connection serves one request at a time. Pipelined requests wait in the input
 * buffer until the previous response has been written. */
#include "rukund/http/http_internal.h"

#include "rukund/sys/clock.h"

#include <event2/event.h>
#include <stddef.h>
#include <sys/socket.h>

enum {
    IDLE_MS = 120000,
    FIRST_BYTE_MS = 10000, /* on a port with TLS */
    READ_AHEAD_MAX = 32 << 20,
    LINGER_COUNT_MAX = 64,
    LINGER_IDLE_MS = 5000,
    LINGER_US = 30000000,
    LINGER_SIZE_MAX = 256 << 20,
};

static struct http_connection *connection_of(struct rk_connection *base)
{
    return RK_CONTAINER(base, struct http_connection, base);
}

static void start_request(struct http_connection *connection)
{
    struct http_request *in = &connection->request;
    rk_http_parser_reset(&connection->parser);
    connection->state = HTTP_READING;
    memset(in, 0, offsetof(struct http_request, asked));
    in->http = connection->base.listener->state;
    in->connection = connection;
    in->parser = &connection->parser;
    in->answer = rk_media_json;
}

/* Stops whatever is producing the response. */
static void cancel_request(struct http_request *in)
{
    void (*cancel)(struct http_request * in) = in->cancel;
    in->cancel = in->drained = NULL;
    in->is_watched = false;
    if (cancel != NULL) cancel(in);
    rk_list_remove(&in->link);
    rk_access_logout(&in->login);
}

/* Whether the next request has to wait. */
static bool is_blocked(const struct http_connection *connection)
{
    return connection->state == HTTP_SERVING ||
           rk_stream_pending(&connection->base.stream) > RK_BUFFERS_SMALL;
}

static void unblock(struct http_connection *connection)
{
    if (connection->backlog > 0 && !is_blocked(connection)) {
        connection->backlog = 0;
        rk_stream_again(&connection->base.stream);
    }
}

void rk_http_finish(struct http_request *in)
{
    struct http_connection *connection = in->connection;
    in->cancel = NULL;
    cancel_request(in);
    connection->state = in->is_last ? HTTP_CLOSING : HTTP_RESPONDED;
    rk_stream_touch(&connection->base.stream);
    unblock(connection);
    rk_connection_update(&connection->base);
}

void rk_http_abort(struct http_request *in, bool is_reset)
{
    static const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
    struct rk_connection *base = &in->connection->base;
    cancel_request(in);
    /* This resets at once. Closing would first send a TLS close_notify. */
    if (is_reset) (void)connect(base->stream.fd, &nowhere, sizeof(nowhere));
    in->connection->state = HTTP_CLOSED;
    rk_connection_set_timeout(base, 0);
}

/* --- reading ------------------------------------------------------------------------- */

static void set_serving(struct http_connection *connection)
{
    struct rk_connection *base = &connection->base;
    connection->state = HTTP_SERVING;
    connection->request.method = connection->parser.method;
    connection->request.is_last = !connection->parser.is_keep_alive;
    connection->has_unread_input = connection->parser.has_unread_body;
    base->stream.held_size = 0;
    rk_account_has_read(&base->stream.account);
    if (base->timer != NULL) (void)event_del(base->timer);
}

/* Responds to a request that cannot be read to its end, and closes the connection. */
static void reject(struct http_connection *connection, const struct rk_reply *problem)
{
    struct http_request *in = &connection->request;
    set_serving(connection);
    connection->has_unread_input = in->is_last = true;
    in->http->services->metrics->bad_requests++;
    rk_http_reply(in, problem);
}

static void describe(struct rk_reply *problem, const struct http_request *in,
                     enum rk_http_event error)
{
    const struct rk_config *config = in->http->services->config;
    if (error == RK_HTTP_TOO_LARGE)
        rk_reply_problem(problem, RK_OP_NONE, RK_ESIZE, "Content-Length",
                         "the request body is larger than %llu bytes (--max-body-bytes)",
                         (unsigned long long)config->max_body_bytes);
    else if (error == RK_HTTP_BAD_FRAMING)
        rk_reply_problem(problem, RK_OP_NONE, RK_EINVAL,
                         in->parser->is_chunked ? "Transfer-Encoding" : "Content-Length",
                         "invalid body framing: send either one Content-Length header or "
                         "Transfer-Encoding: chunked");
    else if (error == RK_HTTP_BAD_CHUNK)
        rk_reply_problem(problem, RK_OP_NONE, RK_EINVAL, "Transfer-Encoding",
                         "the chunked encoding of the request body is malformed");
    else if (error == RK_HTTP_BAD_METHOD)
        rk_reply_problem(problem, RK_OP_NONE, RK_EMETHOD, NULL, "unsupported HTTP method");
    else if (error == RK_HTTP_NO_MEMORY)
        rk_reply_problem(problem, RK_OP_NONE, RK_ENOMEM, NULL,
                         "out of memory while reading the request; retry later");
    else
        rk_reply_problem(problem, RK_OP_NONE, RK_EINVAL, NULL,
                         "the request line or a header is malformed, or the headers exceed "
                         "%llu bytes (--max-header-bytes)",
                         (unsigned long long)config->max_header_bytes);
}

/* False: the request was rejected. */
static bool check_expectation(struct http_connection *connection)
{
    const char *expect = rk_http_header(&connection->request, "Expect");
    struct rk_reply problem;
    if (expect == NULL || connection->parser.is_http_1_0) return true;
    connection->parser.expects_continue = strcasecmp(expect, "100-continue") == 0;
    if (connection->parser.expects_continue) return true;
    rk_reply_problem(&problem, RK_OP_NONE, RK_EINVAL, "Expect",
                     "the Expect header supports only 100-continue");
    reject(connection, &problem);
    return false;
}

void rk_http_await_input(struct rk_stream *stream, struct rk_http_parser *parser)
{
    stream->held_size = parser->head_size + parser->body.size;
    if (parser->expects_continue && parser->body.size == 0) {
        rk_buf_append_string(&stream->out, "HTTP/1.1 100 Continue\r\n\r\n");
        rk_stream_touch(stream);
    }
    parser->expects_continue = false;
}

static void read_request(struct http_connection *connection, struct rk_slice *input)
{
    struct http_request *in = &connection->request;
    struct rk_http_parser *parser = &connection->parser;
    const struct rk_services *services = in->http->services;
    struct rk_reply problem;
    enum rk_http_event event = rk_http_parse(parser, input);
    if (event == RK_HTTP_HEAD) {
        if (!check_expectation(connection)) return;
        in->is_body_allowed = rk_access_is_open(services->access);
        parser->body_max = in->is_body_allowed ? services->config->max_body_bytes
                                               : HTTP_UNAUTHENTICATED_BODY_MAX;
        event = rk_http_parse(parser, input);
        if (event == RK_HTTP_MORE) rk_http_trust_early(in);
    }
    if (event == RK_HTTP_TOO_LARGE && !in->is_body_allowed) {
        enum rk_status status = rk_http_allow_body(in, &problem);
        if (status != RK_OK && status != RK_EBUSY) reject(connection, &problem);
        if (status != RK_OK) return;
        event = rk_http_parse(parser, input);
    }
    if (event == RK_HTTP_MORE) {
        rk_connection_set_timeout(&connection->base, IDLE_MS);
        rk_http_await_input(&connection->base.stream, parser);
    } else if (event == RK_HTTP_COMPLETE) {
        set_serving(connection);
        rk_connection_heard(&connection->base);
        rk_http_serve(in);
    } else {
        describe(&problem, in, event);
        reject(connection, &problem);
    }
}

/* --- closing ------------------------------------------------------------------------- */

/* Closing a socket with unread input resets the connection, and the reset can overtake the
 * response. Input is therefore discarded until the client closes, within limits. */
static void close_or_linger(struct http_connection *connection)
{
    struct rk_http *http = connection->request.http;
    bool lingers = (connection->has_unread_input || connection->base.stream.in.size > 0) &&
                   http->linger_count < LINGER_COUNT_MAX;
    rk_stream_finish(&connection->base.stream);
    rk_http_parser_reset(&connection->parser); /* no memory limit counts its body now */
    connection->state = lingers ? HTTP_LINGERING : HTTP_CLOSED;
    connection->linger_until_us = rk_clock_us() + LINGER_US;
    http->linger_count += lingers;
    rk_connection_set_timeout(&connection->base, lingers ? LINGER_IDLE_MS : 0);
}

static size_t discard(struct http_connection *connection, size_t size)
{
    connection->has_unread_input = true;
    connection->discarded_size += size;
    if (connection->discarded_size > LINGER_SIZE_MAX)
        rk_connection_set_timeout(&connection->base, 0);
    else if (connection->state == HTTP_LINGERING)
        rk_connection_set_timeout(
            &connection->base,
            rk_clock_us() < connection->linger_until_us ? LINGER_IDLE_MS : 0);
    return size;
}

/* --- the hooks of the listener ------------------------------------------------------- */

static void on_accepted(struct rk_connection *base)
{
    struct http_connection *connection = connection_of(base);
    rk_http_parser_init(&connection->parser,
                        base->listener->services->config->max_header_bytes);
    start_request(connection);
    connection->is_new = base->stream.gate.tls != NULL;
    rk_connection_set_timeout(base, connection->is_new ? FIRST_BYTE_MS : IDLE_MS);
}

/* A client that began a TLS handshake has sent its first byte, and is merely idle. */
static bool on_timed_out(struct rk_connection *base)
{
    struct http_connection *connection = connection_of(base);
    if (!connection->is_new || base->stream.tls == NULL) return false;
    connection->is_new = false;
    rk_connection_set_timeout(base, IDLE_MS - FIRST_BYTE_MS);
    return true;
}

static size_t on_read(struct rk_connection *base, struct rk_slice input)
{
    struct http_connection *connection = connection_of(base);
    size_t size = input.size;
    connection->is_new = false;
    if (connection->state >= HTTP_CLOSING) return discard(connection, size);
    if (is_blocked(connection)) {
        connection->backlog = size;
        rk_connection_update(base);
        return 0;
    }
    if (connection->state == HTTP_RESPONDED) start_request(connection);
    read_request(connection, &input);
    return size - input.size;
}

/* Pausing costs system calls, so a little pipelined input is read ahead. While output is
 * backed up, the client may be blocked in a send and not read until that returns, so more
 * is read if it does not take buffer space from others. */
static size_t read_ahead_size(const struct rk_connection *base)
{
    const struct rk_buffers *buffers = base->listener->services->buffers;
    bool is_backed_up = rk_stream_pending(&base->stream) > RK_BUFFERS_SMALL;
    return is_backed_up && buffers->size < buffers->limit / 8 ? READ_AHEAD_MAX
                                                              : RK_BUFFERS_REQUEST;
}

static enum rk_flow flow(struct rk_connection *base)
{
    const struct http_connection *connection = connection_of(base);
    if (base->is_input_ended && connection->request.is_watched) return RK_FLOW_READ;
    if (base->is_input_ended &&
        (connection->state == HTTP_SERVING || rk_stream_pending(&base->stream) > 0))
        return RK_FLOW_PAUSE;
    return connection->backlog >= read_ahead_size(base) ? RK_FLOW_PAUSE : RK_FLOW_READ;
}

static bool on_drained(struct rk_connection *base)
{
    struct http_connection *connection = connection_of(base);
    struct http_request *in = &connection->request;
    if (in->drained != NULL) in->drained(in);
    if (connection->state == HTTP_CLOSING) close_or_linger(connection);
    if (connection->state == HTTP_RESPONDED) {
        start_request(connection);
        rk_connection_set_timeout(base, IDLE_MS);
    }
    unblock(connection);
    return false;
}

/* A client that only shuts down its sending side still gets its responses. It cannot be
 * told from one that left, so a long poll or an event stream ends here. */
static bool on_input_ended(struct rk_connection *base)
{
    const struct http_connection *connection = connection_of(base);
    const struct rk_stream *stream = &base->stream;
    if (connection->request.is_watched || rk_socket_is_gone(stream->fd)) return false;
    return connection->state == HTTP_SERVING || rk_stream_pending(stream) > 0 ||
           stream->is_paused;
}

static void on_login_ready(struct rk_connection *base)
{
    struct http_connection *connection = connection_of(base);
    if (connection->state == HTTP_SERVING)
        rk_http_serve(&connection->request);
    else
        read_request(connection, &RK_SLICE_EMPTY);
}

static void on_closed(struct rk_connection *base, bool is_lost)
{
    struct http_connection *connection = connection_of(base);
    (void)is_lost;
    cancel_request(&connection->request);
    if (connection->state == HTTP_LINGERING) connection->request.http->linger_count--;
    rk_http_forget_token(connection);
    rk_http_parser_fini(&connection->parser);
    rk_buf_fini(&connection->response_headers);
}

static enum rk_status open_http(struct rk_listener *listener)
{
    struct rk_http *http = listener->state;
    http->services = listener->services;
    rk_list_init(&http->retries);
    rk_list_init(&http->answers);
    rk_list_init(&http->streams);
    rk_list_init(&http->scans);
    rk_events_init(&http->events, http->services);
    return RK_OK;
}

static void close_http(struct rk_listener *listener)
{
    rk_events_fini(&((struct rk_http *)listener->state)->events);
}

static void prepare(struct rk_listener *listener)
{
    struct rk_http *http = listener->state;
    struct rk_list *link;
    while ((link = rk_list_first(&http->retries)) != NULL) {
        rk_list_remove(link);
        rk_http_serve(RK_CONTAINER(link, struct http_request, link));
    }
    rk_http_backup_run(http);
}

static void run(struct rk_listener *listener)
{
    rk_http_events_run(listener->state);
    rk_http_answers_run(listener->state);
}

static bool has_more(const struct rk_listener *listener)
{
    const struct rk_http *http = listener->state;
    return !rk_list_is_empty(&http->answers) || !rk_list_is_empty(&http->retries) ||
           (http->backup != NULL && http->is_backup_drained);
}

const struct rk_protocol rk_http_protocol = {
    .name = "http",
    .state_size = sizeof(struct rk_http),
    .connection_size = sizeof(struct http_connection),
    .first_request_ms = 10000,
    .user_timeout_ms = IDLE_MS,
    .defers_accept = true,
    .plaintext_status = RK_EINVAL,
    .tls_scheme = "https",
    .open = open_http,
    .close = close_http,
    .prepare = prepare,
    .run = run,
    .has_more = has_more,
    .reject = rk_http_reject,
    .accepted = on_accepted,
    .read = on_read,
    .flow = flow,
    .drained = on_drained,
    .input_ended = on_input_ended,
    .timed_out = on_timed_out,
    .login_ready = on_login_ready,
    .closed = on_closed,
};
