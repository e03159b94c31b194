/* Writes responses, and reports them in the metrics and the debug log. */
#include "rukund/sqs/sqs_internal.h"

#include "rukund/sqs/wire/json.h"
#include "rukund/sqs/wire/query.h"

enum {
    REQUEST_ID_SIZE = 36,
    LINGER_MS = 30000, /* for a client to finish sending, read the response and close */
    BODY_KEEP_SIZE = 2 << 20,
};

struct response {
    int status;
    const char *type;
    enum rk_sqs_error json_error; /* for the x-amzn-query-error header */
    char id[REQUEST_ID_SIZE + 1];
};

/* A random UUID. */
static void make_request_id(char out[REQUEST_ID_SIZE + 1], struct rk_random *random)
{
    static const char pattern[] = "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx";
    uint64_t bits = 0;
    for (int i = 0; i <= REQUEST_ID_SIZE; i++, bits >>= 4) {
        if (i % 16 == 0) bits = rk_random_next(random);
        out[i] = pattern[i];
        if (out[i] == 'x') out[i] = "0123456789abcdef"[bits & 15];
    }
}

/* All but the Connection header and the empty line. */
static void put_head(struct rk_buf *out, struct sqs_port *port,
                     const struct response *response, size_t body_size)
{
    if (response->status == 200)
        rk_buf_append_string(out, "HTTP/1.1 200 OK\r\n");
    else
        rk_buf_printf(out, "HTTP/1.1 %d %s\r\n%s", response->status,
                      rk_http_reason(response->status),
                      response->status == 405 ? "Allow: GET, POST\r\n" : "");
    rk_buf_append_string(out, rk_http_date_line(&port->date)); /* for clock skew */
    rk_buf_append_string(out, "Cache-Control: no-store\r\nx-amzn-RequestId: ");
    rk_buf_append(out, response->id, REQUEST_ID_SIZE);
    rk_buf_append_string(out, "\r\nContent-Type: ");
    rk_buf_append_string(out, response->type);
    rk_buf_printf(out, "\r\nContent-Length: %zu\r\n", body_size);
    if (response->json_error != RK_SQS_E_NONE)
        rk_buf_printf(out, "x-amzn-query-error: %s;%s\r\n",
                      rk_sqs_error_info(response->json_error)->code,
                      rk_sqs_error_fault(response->json_error));
}

static void send_response(struct sqs_connection *connection,
                          const struct response *response, struct rk_slice body)
{
    struct rk_connection *base = &connection->base;
    struct rk_buf *out = &base->stream.out;
    bool is_last = connection->is_last || connection->port->services->reactor->is_stopping;
    put_head(out, connection->port, response, body.size);
    if (is_last)
        rk_buf_append_string(out, "Connection: close\r\n");
    else if (connection->parser.is_http_1_0)
        rk_buf_append_string(out, "Connection: keep-alive\r\n");
    rk_buf_append_string(out, "\r\n");
    if (connection->parser.method != HTTP_HEAD) rk_buf_append_slice(out, body);
    rk_stream_touch(&base->stream);

    rk_http_parser_reset(&connection->parser);
    connection->operation = NULL;
    connection->is_serving = connection->client.is_sns = false;
    connection->active_us = connection->port->services->reactor->start_us;
    if (is_last || out->is_failed)
        rk_connection_finish(base, out->is_failed ? 0 : LINGER_MS);
    else
        rk_connection_update(base);
}

void rk_sqs_send(struct sqs_connection *connection, int status, const char *type,
                 struct rk_slice body)
{
    struct response response = {status, type, RK_SQS_E_NONE, ""};
    make_request_id(response.id, &connection->port->random);
    send_response(connection, &response, body);
}

static const char *code_of(enum rk_sqs_error error)
{
    return error == RK_SQS_E_NONE ? "ok" : rk_sqs_error_info(error)->code;
}

static void report(const struct sqs_connection *connection, enum rk_sqs_error error,
                   const char *request_id)
{
    const struct rk_sqs_operation *operation = connection->operation;
    struct sqs_port *port = connection->port;
    port->counts[operation != NULL ? operation - rk_sqs_operations : RK_SQS_OPERATION_COUNT]
                [error]++;
    if (port->services->log->level != RK_LOG_DEBUG) return;
    rk_log_event(port->services->log, RK_LOG_DEBUG, "sqs request",
                 RK_LOG_TEXT("action", operation != NULL ? operation->name : "unknown"),
                 RK_LOG_TEXT("protocol", connection->is_json ? "json" : "query"),
                 RK_LOG_TEXT("address", connection->base.address),
                 RK_LOG_TEXT("code", code_of(error)), RK_LOG_TEXT("request_id", request_id),
                 RK_LOG_NUMBER("us", rk_clock_us() - connection->started_us));
}

/* Returns the content type. */
static const char *encode(struct rk_buf *body, const struct sqs_connection *connection,
                          json_t *output, const struct rk_sqs_failure *failure,
                          const char *id)
{
    rk_buf_reset(body);
    if (connection->is_json) {
        if (failure == NULL)
            rk_sqs_json_encode(body, output);
        else
            rk_sqs_json_encode_error(body, failure);
        return "application/x-amz-json-1.0";
    }
    const char *accept = rk_sqs_request_header(connection, "Accept");
    if (accept != NULL && strcasecmp(accept, "application/json") == 0) {
        rk_sqs_json_encode_envelope(body, connection->operation, output, failure, id);
        return "application/json";
    }
    if (failure == NULL)
        rk_sqs_xml_encode(body, connection->operation, output, id);
    else
        rk_sqs_xml_encode_error(body, failure, connection->client.is_sns, id);
    return "text/xml";
}

void rk_sqs_send_result(struct sqs_connection *connection, json_t *output,
                        struct rk_sqs_failure *failure)
{
    const struct rk_services *services = connection->port->services;
    struct rk_buf *body = services->reply_buf;
    struct rk_sqs_failure no_memory;
    struct response response;
    make_request_id(response.id, &connection->port->random);
    if (failure != NULL)
        rk_access_mask(services->access, failure->text, strlen(failure->text));
    response.type = encode(body, connection, output, failure, response.id);
    if (body->is_failed) {
        failure = &no_memory;
        (void)rk_sqs_reject_memory(failure);
        (void)encode(body, connection, NULL, failure, response.id);
    }
    enum rk_sqs_error error = failure != NULL ? failure->error : RK_SQS_E_NONE;
    response.status = rk_sqs_error_info(error)->status;
    response.json_error = connection->is_json ? error : RK_SQS_E_NONE;
    report(connection, error, response.id);
    send_response(connection, &response, rk_buf_slice(body));
    if (body->capacity > BODY_KEEP_SIZE) rk_buf_fini(body);
}

/* The client's protocol is not known yet. SDKs fall back on the HTTP status. */
enum rk_status rk_sqs_reject_connection(struct rk_listener *listener, struct rk_buf *out,
                                        const struct rk_reply *problem)
{
    struct sqs_port *port = listener->state;
    struct rk_buf *body = port->services->reply_buf;
    struct rk_sqs_failure failure;
    (void)rk_sqs_reject(&failure,
                        problem->status == RK_EBUSY ? RK_SQS_E_SERVICE_UNAVAILABLE
                                                    : RK_SQS_E_INVALID_SECURITY,
                        "%s", problem->text);
    struct response response = {rk_sqs_error_info(failure.error)->status, "text/xml",
                                failure.error, ""};
    make_request_id(response.id, &port->random);
    rk_buf_reset(body);
    rk_sqs_xml_encode_error(body, &failure, false, response.id);
    put_head(out, port, &response, body->size);
    rk_buf_append_string(out, "Connection: close\r\n\r\n");
    rk_buf_append_slice(out, rk_buf_slice(body));
    return rk_buf_check(body);
}

/* Errors that share a code are one sample, at the first of them. */
static uint64_t count_of(const uint64_t *counts, enum rk_sqs_error error)
{
    uint64_t sum = 0;
    for (enum rk_sqs_error other = 0; counts[error] > 0 && other < RK_SQS_ERROR_COUNT;
         other++) {
        if (counts[other] == 0 || strcmp(code_of(other), code_of(error)) != 0) continue;
        if (other < error) return 0;
        sum += counts[other];
    }
    return sum;
}

void rk_sqs_print_metrics(struct rk_buf *out, const struct rk_protocol_metrics *metrics)
{
    const struct sqs_port *port =
        RK_CONTAINER_CONST(metrics, struct rk_listener, metrics)->state;
    (void)rk_metrics_head(out, "rukun_sqs_requests_total");
    for (int row = 0; row <= RK_SQS_OPERATION_COUNT; row++)
        for (enum rk_sqs_error error = 0; error < RK_SQS_ERROR_COUNT; error++) {
            uint64_t count = count_of(port->counts[row], error);
            if (count == 0) continue;
            rk_buf_printf(out, "rukun_sqs_requests_total{action=\"%s\",code=\"%s\"} %llu\n",
                          row < RK_SQS_OPERATION_COUNT ? rk_sqs_operations[row].name
                                                       : "unknown",
                          code_of(error), (unsigned long long)count);
        }
}
