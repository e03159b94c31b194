#include "rukund/http/http_internal.h"

#include "base/alloc.h"

#include <event2/listener.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

enum { IDLE_SECONDS = 120 };

const char *rk_http_header(struct evhttp_request *request, const char *name)
{
    return evhttp_find_header(evhttp_request_get_input_headers(request), name);
}

size_t rk_http_body_size(struct evhttp_request *request)
{
    return evbuffer_get_length(evhttp_request_get_input_buffer(request));
}

struct rk_slice rk_http_body(struct evhttp_request *request, size_t most)
{
    struct evbuffer *buffer = evhttp_request_get_input_buffer(request);
    size_t size = evbuffer_get_length(buffer);
    if (size > most) size = most;
    const unsigned char *data = size > 0 ? evbuffer_pullup(buffer, (ev_ssize_t)size) : NULL;
    return rk_slice_of(data, data != NULL ? size : 0);
}

static const char *reason_of(int code)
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

void rk_http_send(struct evhttp_request *request, int code, const char *type,
                  struct rk_slice body)
{
    struct evkeyvalq *headers = evhttp_request_get_output_headers(request);
    if (type != NULL) (void)evhttp_add_header(headers, "Content-Type", type);
    (void)evhttp_add_header(headers, "Cache-Control", "no-store");
    if (evhttp_request_get_command(request) == EVHTTP_REQ_HEAD) {
        /* evhttp would send a body here, too, and no length: the next answer on the
         * connection would begin in its midst. */
        char size[24];
        (void)snprintf(size, sizeof(size), "%zu", body.size);
        if (code != 204 && code != 304)
            (void)evhttp_add_header(headers, "Content-Length", size);
    } else if (body.size > 0) {
        (void)evbuffer_add(evhttp_request_get_output_buffer(request), body.data, body.size);
    }
    evhttp_send_reply(request, code, reason_of(code), NULL);
}

void rk_http_reply_headers(struct rk_http *http, struct evhttp_request *request,
                           const struct rk_reply *reply)
{
    struct evkeyvalq *headers = evhttp_request_get_output_headers(request);
    struct rk_buf *text = &http->worker->reply_buf;
    if (reply->position_history != 0) {
        struct rk_position_item one;
        struct rk_position position = rk_reply_position(reply, &one);
        rk_buf_reset(text);
        rk_position_print(text, &position);
        rk_buf_u8(text, 0);
        if (!text->is_failed)
            (void)evhttp_add_header(headers, "Rukun-Position", (const char *)text->data);
    }
    bool is_retry = reply->status == RK_EUNAVAILABLE || reply->status == RK_EBUSY ||
                    reply->status == RK_EFULL;
    if (reply->status == RK_EAUTH)
        (void)evhttp_add_header(headers, "WWW-Authenticate", "Bearer");
    if (is_retry) {
        char seconds[24];
        uint64_t after = (reply->retry_after_ms + 999) / 1000;
        (void)snprintf(seconds, sizeof(seconds), "%llu",
                       (unsigned long long)(after > 0 ? after : 1));
        (void)evhttp_add_header(headers, "Retry-After", seconds);
    }
}

static enum rk_status encode(struct rk_http *http, const struct rk_media *media,
                             const struct rk_reply *reply)
{
    struct rk_worker *worker = http->worker;
    rk_buf_reset(&worker->reply_buf);
    rk_arena_reset(&worker->reply_arena);
    return media->encoding == RK_ENCODING_MSGPACK
               ? rk_reply_to_msgpack(&worker->reply_buf, reply, &worker->reply_arena)
               : rk_reply_to_json(&worker->reply_buf, reply, &worker->reply_arena);
}

void rk_http_reply(struct rk_http *http, struct evhttp_request *request,
                   const struct rk_media *media, const struct rk_reply *reply)
{
    rk_http_reply_headers(http, request, reply);
    bool is_msgpack = media->encoding == RK_ENCODING_MSGPACK;
    bool is_large =
        (reply->is_bulk && rk_answers_size(reply) > RK_ANSWERS_PIECE) ||
        rk_answers_is_costly(reply, is_msgpack ? RK_REPLY_MSGPACK : RK_REPLY_JSON);
    if (is_large && rk_http_answer_start(http, request, media, reply)) return;
    enum rk_status encoded = encode(http, media, reply);
    enum rk_status status = encoded == RK_OK ? reply->status : encoded;
    struct rk_slice body = rk_buf_slice(&http->worker->reply_buf);
    if (encoded != RK_OK && encoded != RK_ECONVERT) body = RK_SLICE_EMPTY;
    rk_http_send(request, status == RK_OK ? 200 : rk_status_info(status)->http,
                 status == RK_OK ? media->type : media->problem, body);
}

void rk_http_refused(const struct http_request *in)
{
    in->http->worker->metrics.bad_requests++;
    rk_caller_refused(rk_http_caller(in));
    if (in->login.who != NULL) rk_caller_refused(in->login.who->caller);
}

void rk_http_problem(struct http_request *in, enum rk_status status, const char *field,
                     const char *format, ...)
{
    struct rk_reply reply;
    va_list arguments;
    rk_reply_problem(&reply, RK_OP_NONE, status, field, "%s", "");
    va_start(arguments, format);
    (void)vsnprintf(reply.text, sizeof(reply.text), format, arguments);
    va_end(arguments);
    rk_access_mask(in->http->worker->access, reply.text, strlen(reply.text));
    rk_http_refused(in);
    rk_http_reply(in->http, in->request, &in->answer, &reply);
}

static const char *name_of(enum evhttp_cmd_type method)
{
    switch (method) {
    case EVHTTP_REQ_GET: return "GET";
    case EVHTTP_REQ_POST: return "POST";
    case EVHTTP_REQ_HEAD: return "HEAD";
    case EVHTTP_REQ_PUT: return "PUT";
    case EVHTTP_REQ_DELETE: return "DELETE";
    default: return "unsupported HTTP method";
    }
}

bool rk_http_allow(struct http_request *in, const char *allow)
{
    const char *name = name_of(in->method);
    for (const char *at = allow; *at != '\0'; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ",");
        if (size == strlen(name) && memcmp(at, name, size) == 0) return true;
        at += size;
    }
    (void)evhttp_add_header(evhttp_request_get_output_headers(in->request), "Allow", allow);
    if (in->method == EVHTTP_REQ_OPTIONS)
        rk_http_send(in->request, 204, NULL, RK_SLICE_EMPTY);
    else
        rk_http_problem(in, RK_EMETHOD, NULL, "method not allowed for %.200s; use %s",
                        in->path, allow);
    return false;
}

bool rk_http_is_plain(struct http_request *in)
{
    const char *encoding = rk_http_header(in->request, "Content-Encoding");
    if (encoding == NULL || encoding[0] == '\0' || strcasecmp(encoding, "identity") == 0 ||
        rk_http_body_size(in->request) == 0)
        return true;
    (void)evhttp_add_header(evhttp_request_get_output_headers(in->request),
                            "Accept-Encoding", "identity");
    rk_http_problem(in, RK_EMEDIA, "Content-Encoding",
                    "Content-Encoding: %.40s is not supported; send the body uncompressed",
                    encoding);
    return false;
}

static void refuse_path(struct http_request *in)
{
    const struct rk_op_info *near = rk_op_near(rk_slice_of_string(in->path));
    rk_http_problem(in, RK_ENOENT, NULL, "no endpoint at %.120s%s%s%s", in->path,
                    near != NULL ? "; did you mean " : "", near != NULL ? near->path : "",
                    near != NULL ? "?" : "");
}

static void serve(struct http_request *in)
{
    struct evhttp_request *request = in->request;
    const struct evhttp_uri *uri = evhttp_request_get_evhttp_uri(request);
    const char *path = uri != NULL ? evhttp_uri_get_path(uri) : NULL;
    const char *query = uri != NULL ? evhttp_uri_get_query(uri) : NULL;
    struct rk_arena *arena = &in->http->worker->arena;
    in->method = evhttp_request_get_command(request);
    in->path = path != NULL && path[0] != '\0' ? path : "/";
    if (strncmp(in->path, "/v1/", 4) == 0) in->path += 3;
    /* Errors before the body is looked at speak what the client said it understands. */
    if (rk_media_of_accept(&in->answer, rk_http_header(request, "Accept"),
                           &rk_media_json) != RK_OK)
        in->answer = rk_media_json;
    if (strcmp(in->path, "*") == 0) {
        if (rk_http_allow(in, "GET, HEAD, POST, PUT, DELETE"))
            rk_http_problem(in, RK_ENOENT, NULL,
                            "the request target * is valid only with OPTIONS");
        return;
    }
    if (!rk_http_check_browser(in)) return;
    if (rk_http_login_page(in) || rk_http_page(in) || !rk_http_login(in) ||
        rk_http_backup(in))
        return;
    rk_arena_reset(arena);
    if (query != NULL && !rk_http_parameters(arena, &in->parameters, query)) {
        rk_http_problem(in, RK_EINVAL, NULL,
                        "the query string has invalid percent-encoding");
        return;
    }
    if (rk_http_events(in) || rk_http_operation(in) || rk_http_raw(in)) return;
    refuse_path(in);
}

void rk_http_again(struct http_request *in)
{
    serve(in);
}

/* A whole address as target, as clients send it to proxies, is one of this server. evhttp
 * takes the request for one to pass on, and would close the connection without saying so
 * where these are missing. */
static void keep_connection(struct evhttp_request *request)
{
    static const char name[] = "Proxy-Connection", value[] = "keep-alive";
    const struct evhttp_uri *uri = evhttp_request_get_evhttp_uri(request);
    const char *connection = rk_http_header(request, "Connection");
    if (uri == NULL || evhttp_uri_get_scheme(uri) == NULL) return;
    if (connection != NULL && strcasecmp(connection, "close") == 0) return;
    (void)evhttp_add_header(evhttp_request_get_input_headers(request), name, value);
    (void)evhttp_add_header(evhttp_request_get_output_headers(request), name, value);
}

/* Where evhttp and a proxy before it may see the end of the request at different places,
 * what follows is not taken for the next one: the connection ends with the answer. */
static bool check_length(struct http_request *in)
{
    struct evkeyvalq *headers = evhttp_request_get_input_headers(in->request);
    const char *coding = evhttp_find_header(headers, "Transfer-Encoding");
    const char *length = evhttp_find_header(headers, "Content-Length");
    enum evhttp_cmd_type method = evhttp_request_get_command(in->request);
    bool is_unread = method == EVHTTP_REQ_HEAD || method == EVHTTP_REQ_TRACE;
    bool is_chunked = coding != NULL && strcasecmp(coding, "chunked") == 0;
    bool is_doubtful = false;
    struct evkeyval *header;
    TAILQ_FOREACH(header, headers, next)
    {
        is_doubtful |= strcasecmp(header->key, "Content-Length") == 0 &&
                       strcmp(header->value, length) != 0;
        is_doubtful |= strcasecmp(header->key, "Transfer-Encoding") == 0 &&
                       (!is_chunked || header->value != coding);
    }
    bool has_body = coding != NULL || (length != NULL && strcmp(length, "0") != 0);
    if (is_doubtful || (is_unread && has_body) || (coding != NULL && length != NULL))
        (void)evhttp_add_header(evhttp_request_get_output_headers(in->request),
                                "Connection", "close");
    else
        keep_connection(in->request);
    if (is_doubtful)
        rk_http_problem(in, RK_EINVAL,
                        coding != NULL ? "Transfer-Encoding" : "Content-Length",
                        "invalid body framing: send either one Content-Length header or "
                        "Transfer-Encoding: chunked");
    return !is_doubtful;
}

static void on_request(struct evhttp_request *request, void *context)
{
    struct http_request in = {.http = context, .request = request, .answer = rk_media_json};
    struct http_connection *connection = rk_http_connection(&in);
    if (connection != NULL) rk_http_buffers_heard(connection);
    rk_http_heard(&in);
    if (check_length(&in)) serve(&in);
}

static enum rk_status open_http(struct rk_listener *listener)
{
    struct rk_worker *worker = listener->services->reactor->context;
    const struct rk_config *config = worker->config;
    struct rk_http *http = listener->state;
    http->listener = listener;
    http->worker = worker;
    rk_list_init(&http->calls);
    rk_list_init(&http->retries);
    rk_list_init(&http->connections);
    rk_map_init(&http->made);
    rk_list_init(&http->unread);
    rk_list_init(&http->readings);
    rk_list_init(&http->values);
    rk_list_init(&http->answers);
    rk_list_init(&http->all_answers);
    rk_list_init(&http->streams);
    rk_list_init(&http->relays);
    rk_list_init(&http->answered);
    rk_list_init(&http->logins);
    rk_events_init(&http->events, &worker->services);
    http->server = evhttp_new(worker->base);
    if (http->server == NULL) return RK_ENOMEM;
    evhttp_set_max_body_size(http->server, (ssize_t)config->max_body_bytes);
    evhttp_set_max_headers_size(http->server, (ssize_t)config->max_header_bytes);
    evhttp_set_timeout(http->server, IDLE_SECONDS);
    evhttp_set_default_content_type(http->server, NULL);
    /* All methods reach on_request, which refuses by path. */
    evhttp_set_allowed_methods(
        http->server, EVHTTP_REQ_GET | EVHTTP_REQ_POST | EVHTTP_REQ_HEAD | EVHTTP_REQ_PUT |
                          EVHTTP_REQ_DELETE | EVHTTP_REQ_OPTIONS | EVHTTP_REQ_TRACE |
                          EVHTTP_REQ_CONNECT | EVHTTP_REQ_PATCH);
    evhttp_set_gencb(http->server, on_request, http);
    evhttp_set_bevcb(http->server, rk_http_bufferevent, http);
    http->socket = evhttp_bind_listener(http->server, listener->socket);
    return http->socket != NULL ? RK_OK : RK_ENOMEM;
}

static void stop_http(struct rk_listener *listener)
{
    struct rk_http *http = listener->state;
    if (http->socket == NULL) return;
    evhttp_del_accept_socket(http->server, http->socket);
    http->socket = NULL;
    listener->socket = NULL; /* evhttp freed it */
}

static void close_http(struct rk_listener *listener)
{
    struct rk_http *http = listener->state;
    rk_http_backup_free(http);
    rk_http_readings_drop(http);
    rk_http_answers_free(http);
    rk_http_values_drop(http);
    rk_http_events_free(http);
    rk_http_cache_free(http);
    rk_http_login_free(http);
    rk_list_each_safe (link, &http->calls) {
        struct http_call *call = RK_CONTAINER(link, struct http_call, link);
        rk_calls_drop(&http->worker->calls, &call->call);
        rk_list_remove(&call->link);
        if (call->closed != NULL) event_free(call->closed);
        rk_access_logout(&call->login);
        rk_free(call);
    }
    rk_http_relays_free(http); /* before what their answers are taken from */
    if (http->server != NULL) evhttp_free(http->server);
    rk_http_connections_free(http);
}

static void prepare(struct rk_listener *listener)
{
    rk_http_backup_run(listener->state);
}

static void run(struct rk_listener *listener)
{
    rk_http_events_run(listener->state);
    rk_http_answers_run(listener->state);
    rk_http_relays_run(listener->state);
}

static bool has_more(const struct rk_listener *listener)
{
    return rk_http_has_more(listener->state);
}

static enum rk_status reject(struct rk_listener *listener, struct rk_buf *out,
                             const struct rk_reply *problem)
{
    rk_buf_append_string(out, "HTTP/1.1 429 Too Many Requests\r\nRetry-After: 1\r\n"
                              "Connection: close\r\n"
                              "Content-Type: application/problem+json\r\n\r\n");
    rk_arena_reset(listener->services->reply_arena);
    return rk_reply_to_json(out, problem, listener->services->reply_arena);
}

const struct rk_protocol rk_http_protocol = {
    .name = "http",
    .state_size = sizeof(struct rk_http),
    .first_request_ms = 10000,
    .defers_accept = true,
    .open = open_http,
    .stop = stop_http,
    .close = close_http,
    .prepare = prepare,
    .run = run,
    .has_more = has_more,
    .reject = reject,
};
