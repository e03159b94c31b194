/* The hooks of the listener. A connection serves one HTTP request at a time. */
#include "rukund/sqs/sqs.h"

#include "base/assert.h"
#include "rukund/sqs/actions.h"
#include "rukund/sqs/sqs_internal.h"

#include <sys/random.h>

enum {
    IDLE_MS = 120000,
    FIRST_REQUEST_MS = 10000,
    /* A message has up to 1 MiB, and JSON may escape each byte as \u00XX. */
    BODY_MAX = (6 << 20) + (256 << 10),
    UNAUTHENTICATED_BODY_MAX = 64 << 10,
};

static struct sqs_connection *connection_of(struct rk_connection *base)
{
    return RK_CONTAINER(base, struct sqs_connection, base);
}

/* Whether a form has the parameter Action. A JSON body is no form, whatever it contains. */
static bool has_action(struct rk_slice form)
{
    for (size_t at = 0; at < form.size && form.data[at] != '{'; at++)
        if ((at == 0 || form.data[at - 1] == '&') &&
            rk_slice_has_prefix(rk_slice_of(form.data + at, form.size - at),
                                RK_SLICE_LITERAL("Action=")))
            return true;
    return false;
}

/* Some Query clients also send X-Amz-Target, and curl labels JSON as a form. Neither header
 * therefore decides alone. */
static bool is_json(const struct sqs_connection *connection)
{
    const struct rk_http_parser *parser = &connection->parser;
    const struct rk_slice body = rk_buf_slice(&parser->body);
    if (rk_sqs_request_header(connection, "X-Amz-Target") == NULL) return false;
    if (body.size != 0) return !has_action(body);
    return parser->query == NULL || !has_action(rk_slice_of_string(parser->query));
}

static void set_serving(struct sqs_connection *connection)
{
    connection->is_serving = true;
    connection->is_json = is_json(connection);
    connection->is_last = !connection->parser.is_keep_alive;
    connection->started_us = connection->active_us;
    connection->base.stream.held_size = 0;
    rk_account_has_read(&connection->base.stream.account);
}

static size_t body_max(const struct sqs_connection *connection)
{
    uint64_t setting = connection->port->services->config->max_body_bytes;
    return setting < BODY_MAX ? (size_t)setting : BODY_MAX;
}

/* Responds to a request that is not read to its end, and closes the connection. */
static void reject(struct sqs_connection *connection, struct rk_sqs_failure *failure)
{
    struct rk_http_parser *parser = &connection->parser;
    if (parser->path == NULL) rk_buf_reset(&parser->headers); /* they are incomplete */
    set_serving(connection);
    connection->is_last = true;
    rk_sqs_send_result(connection, NULL, failure);
}

static void describe(struct rk_sqs_failure *out, const struct rk_http_parser *parser,
                     enum rk_http_event event)
{
    if (event == RK_HTTP_TOO_LARGE)
        (void)rk_sqs_reject(out, RK_SQS_E_REQUEST_TOO_LARGE,
                            "HTTP content length exceeded %zu bytes.", parser->body_max);
    else if (event == RK_HTTP_NO_MEMORY)
        (void)rk_sqs_reject_memory(out);
    else
        (void)rk_sqs_reject(out, RK_SQS_E_MALFORMED_INPUT,
                            "The HTTP request is malformed, or its request line and "
                            "headers exceed %zu bytes (--max-header-bytes).",
                            parser->head_max);
}

static void begin_body(struct sqs_connection *connection)
{
    struct rk_http_parser *parser = &connection->parser;
    const char *expect = rk_sqs_request_header(connection, "Expect");
    parser->expects_continue =
        expect != NULL && strcasecmp(expect, "100-continue") == 0 && !parser->is_http_1_0;
    parser->body_max = body_max(connection);
    if (parser->body_max > UNAUTHENTICATED_BODY_MAX &&
        !rk_access_is_open(connection->port->services->access))
        parser->body_max = UNAUTHENTICATED_BODY_MAX;
}

static void read_request(struct sqs_connection *connection, struct rk_slice *input)
{
    struct rk_http_parser *parser = &connection->parser;
    struct rk_sqs_failure failure;
    enum rk_http_event event = rk_http_parse(parser, input);
    if (event == RK_HTTP_HEAD) {
        begin_body(connection);
        event = rk_http_parse(parser, input);
    }
    if (event == RK_HTTP_TOO_LARGE && parser->body_max < body_max(connection)) {
        enum rk_status status = rk_sqs_auth_check_head(connection->port->auth,
                                                       &connection->base, parser, &failure);
        if (status != RK_OK && status != RK_EBUSY) reject(connection, &failure);
        if (status != RK_OK) return;
        parser->body_max = body_max(connection);
        event = rk_http_parse(parser, input);
    }
    if (event == RK_HTTP_MORE) {
        rk_http_await_input(&connection->base.stream, parser);
    } else if (event == RK_HTTP_COMPLETE) {
        set_serving(connection);
        rk_connection_heard(&connection->base);
        rk_sqs_serve(connection);
    } else {
        describe(&failure, parser, event);
        reject(connection, &failure);
    }
}

/* Whether the next request has to wait. */
static bool is_blocked(const struct sqs_connection *connection)
{
    return connection->is_serving ||
           rk_stream_pending(&connection->base.stream) > RK_BUFFERS_SMALL;
}

static size_t on_read(struct rk_connection *base, struct rk_slice input)
{
    struct sqs_connection *connection = connection_of(base);
    size_t size = input.size;
    connection->has_backlog = is_blocked(connection);
    if (connection->has_backlog) return 0;
    connection->active_us = rk_clock_us();
    read_request(connection, &input);
    return size - input.size;
}

static bool owes_response(const struct sqs_connection *connection)
{
    return connection->is_serving || rk_stream_pending(&connection->base.stream) > 0;
}

static bool is_long_poll(const struct sqs_connection *connection)
{
    return connection->exchange != NULL && rk_sqs_exchange_is_waiting(connection->exchange);
}

static enum rk_flow flow(struct rk_connection *base)
{
    const struct sqs_connection *connection = connection_of(base);
    if (base->is_input_ended)
        return owes_response(connection) && !is_long_poll(connection) ? RK_FLOW_PAUSE
                                                                      : RK_FLOW_READ;
    return connection->has_backlog && is_blocked(connection) ? RK_FLOW_PAUSE : RK_FLOW_READ;
}

/* A client that only shuts down its sending side still gets its responses. It cannot be
 * told from one that left, so a long poll ends here and takes no message. */
static bool on_input_ended(struct rk_connection *base)
{
    const struct sqs_connection *connection = connection_of(base);
    return !is_long_poll(connection) && !rk_socket_is_gone(base->stream.fd) &&
           (owes_response(connection) || base->stream.is_paused);
}

static void on_accepted(struct rk_connection *base)
{
    struct sqs_connection *connection = connection_of(base);
    connection->port = base->listener->state;
    connection->active_us = rk_clock_us();
    rk_http_parser_init(&connection->parser,
                        base->listener->services->config->max_header_bytes);
    rk_connection_set_timeout(base, IDLE_MS);
}

/* Requests do not move the timer, which would cost more than checking here. */
static bool on_timed_out(struct rk_connection *base)
{
    const struct sqs_connection *connection = connection_of(base);
    uint64_t idle_ms =
        connection->is_serving ? 0 : (rk_clock_us() - connection->active_us) / 1000;
    if (idle_ms >= IDLE_MS) return false;
    rk_connection_set_timeout(base, IDLE_MS - (unsigned)idle_ms);
    return true;
}

static void on_login_ready(struct rk_connection *base)
{
    struct sqs_connection *connection = connection_of(base);
    if (!connection->is_serving)
        read_request(connection, &RK_SLICE_EMPTY);
    else if (connection->exchange == NULL)
        rk_sqs_serve(connection);
}

static void on_closed(struct rk_connection *base, bool is_lost)
{
    struct sqs_connection *connection = connection_of(base);
    (void)is_lost;
    if (connection->exchange != NULL) rk_sqs_exchange_cancel(connection->exchange);
    rk_http_parser_fini(&connection->parser);
}

static enum rk_status open_port(struct rk_listener *listener)
{
    struct sqs_port *port = listener->state;
    uint64_t seed;
    if (getrandom(&seed, sizeof(seed), 0) != sizeof(seed)) return RK_EIO;
    rk_random_init(&port->random, seed);
    port->services = listener->services;
    listener->metrics.print = rk_sqs_print_metrics;
    for (const struct rk_sqs_action *action = rk_sqs_actions; action->name != NULL;
         action++) {
        const struct rk_sqs_operation *operation =
            rk_sqs_operation_find(rk_slice_of_string(action->name), action->is_sns);
        RK_ASSERT(operation != NULL);
        port->handlers[operation - rk_sqs_operations] = action->start;
    }
    enum rk_status status = rk_sqs_auth_new(&port->auth, port->services);
    if (status != RK_OK) return status;
    return rk_sqs_node_new(&port->node, port->services, &listener->metrics, rk_sqs_modules);
}

static void close_port(struct rk_listener *listener)
{
    struct sqs_port *port = listener->state;
    rk_sqs_node_free(port->node);
    rk_sqs_auth_free(port->auth);
}

static void prepare(struct rk_listener *listener)
{
    rk_sqs_node_prepare(((struct sqs_port *)listener->state)->node);
}

static void run(struct rk_listener *listener)
{
    rk_sqs_node_run(((struct sqs_port *)listener->state)->node);
}

static bool has_more(const struct rk_listener *listener)
{
    return rk_sqs_node_has_more(((const struct sqs_port *)listener->state)->node);
}

const struct rk_protocol rk_sqs_protocol = {
    .name = "sqs",
    .state_size = sizeof(struct sqs_port),
    .connection_size = sizeof(struct sqs_connection),
    .first_request_ms = FIRST_REQUEST_MS,
    .user_timeout_ms = IDLE_MS,
    .defers_accept = true,
    .plaintext_status = RK_EINVAL,
    .tls_scheme = "https",
    .open = open_port,
    .close = close_port,
    .prepare = prepare,
    .run = run,
    .has_more = has_more,
    .reject = rk_sqs_reject_connection,
    .accepted = on_accepted,
    .read = on_read,
    .flow = flow,
    .input_ended = on_input_ended,
    .timed_out = on_timed_out,
    .login_ready = on_login_ready,
    .closed = on_closed,
};
