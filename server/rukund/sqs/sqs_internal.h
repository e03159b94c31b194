/* sqs_internal.h - shared by the HTTP side of the adapter: connection.c reads a request,
 * request.c starts its exchange, and response.c writes and counts the response. */
#ifndef RK_RUKUND_SQS_INTERNAL_H
#define RK_RUKUND_SQS_INTERNAL_H

#include "rukund/http/http.h"
#include "rukund/sqs/auth/auth.h"
#include "rukund/sqs/exchange/node.h"
#include "rukund/sqs/wire/shapes.h"

enum { SQS_HOST_MAX = 261, SQS_BASE_URL_MAX = 300 };

struct sqs_port {
    const struct rk_services *services;
    struct rk_sqs_auth *auth;
    struct rk_sqs_node *node;
    rk_sqs_step handlers[RK_SQS_OPERATION_COUNT];
    /* Responses by operation and error. The last row has those without an operation. */
    uint64_t counts[RK_SQS_OPERATION_COUNT + 1][RK_SQS_ERROR_COUNT];
    struct rk_random random; /* for request IDs */
    struct rk_http_date date;
};

struct sqs_connection {
    struct rk_connection base;
    struct sqs_port *port;
    struct rk_http_parser parser;
    uint64_t active_us; /* when the client last sent something or got a response */
    bool has_backlog;   /* pipelined input waits for the response */

    /* The current request. */
    struct rk_sqs_client client;
    struct rk_sqs_identity identity;
    const struct rk_sqs_operation *operation; /* NULL until it is known */
    struct rk_sqs_exchange *exchange;         /* NULL unless it is in flight */
    uint64_t started_us;
    bool is_serving; /* it was read and has no response yet */
    bool is_json;
    bool is_last; /* the connection closes after the response */
    char base_url[SQS_BASE_URL_MAX + 1];
};

/* The value of a request header, or NULL. */
static inline const char *rk_sqs_request_header(const struct sqs_connection *connection,
                                                const char *name)
{
    const struct rk_http_header *header =
        rk_http_parser_find(&connection->parser, name, NULL);
    return header != NULL ? header->value : NULL;
}

/* Authenticates and decodes a complete request, and runs its handler. */
void rk_sqs_serve(struct sqs_connection *connection);

/* Each of these writes the response and prepares the connection for the next request. */
void rk_sqs_send(struct sqs_connection *connection, int status, const char *type,
                 struct rk_slice body);
/* Either output or failure is NULL. Secrets in the failure's text are masked. */
void rk_sqs_send_result(struct sqs_connection *connection, json_t *output,
                        struct rk_sqs_failure *failure);

/* The `reject` hook of the protocol, and the `print` hook of its metrics. */
enum rk_status rk_sqs_reject_connection(struct rk_listener *listener, struct rk_buf *out,
                                        const struct rk_reply *problem);
void rk_sqs_print_metrics(struct rk_buf *out, const struct rk_protocol_metrics *metrics);
#endif
