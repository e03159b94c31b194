/* From a complete HTTP request to the first step of its handler. */
#include "rukund/sqs/sqs_internal.h"

#include "rukund/http/http.h"
#include "rukund/sqs/wire/json.h"
#include "rukund/sqs/wire/query.h"

static const char TARGET_PREFIX[] = "AmazonSQS.";

/* For load balancers. It needs no credentials, so it reveals only the status. */
static bool serve_health(struct sqs_connection *connection)
{
    const struct rk_services *services = connection->port->services;
    const struct rk_http_parser *parser = &connection->parser;
    if ((parser->method != HTTP_GET && parser->method != HTTP_HEAD) ||
        (strcmp(parser->path, "/health") != 0 && strcmp(parser->path, "/readyz") != 0))
        return false;
    rk_buf_reset(services->scratch);
    bool is_ready = rk_document_health(services->scratch, services, NULL);
    rk_sqs_send(connection, is_ready ? 200 : 503, "application/json",
                rk_slice_of_string(is_ready ? "{\"status\":\"ok\"}"
                                            : "{\"status\":\"unavailable\"}"));
    return true;
}

static bool check_method(const struct rk_http_parser *parser,
                         struct rk_sqs_failure *failure)
{
    return parser->method == HTTP_POST || parser->method == HTTP_GET ||
           rk_sqs_reject(failure, RK_SQS_E_METHOD_NOT_ALLOWED,
                         "The method %s is not allowed. Use POST or GET.",
                         llhttp_method_name(parser->method));
}

/* Any web page can make a browser submit a form to this port, and the browser adds its
 * client certificate. A browser is therefore served only if its signature was verified. */
static bool check_browser(const struct sqs_connection *connection,
                          struct rk_sqs_failure *failure)
{
    bool is_verified = !rk_access_is_open(connection->port->services->access) &&
                       !connection->identity.login.is_certified;
    return is_verified || !rk_http_is_from_browser(&connection->parser) ||
           rk_sqs_reject(failure, RK_SQS_E_ACCESS_DENIED,
                         "Requests from web browsers are accepted only if they are signed "
                         "with an access key and the cluster requires authentication.");
}

/* The first host of a header, if it has only the characters of a host and port. */
static struct rk_slice host_of(const char *header)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]";
    if (header == NULL) return RK_SLICE_EMPTY;
    size_t size = strspn(header, allowed);
    bool is_valid = size <= SQS_HOST_MAX && (header[size] == '\0' || header[size] == ',');
    return is_valid ? rk_slice_of(header, size) : RK_SLICE_EMPTY;
}

/* The headers affect only the URLs that this client gets, so they need no trust. */
static void set_base_url(struct sqs_connection *connection)
{
    char *url = connection->base_url;
    struct rk_slice scheme = RK_SLICE_EMPTY;
    struct rk_slice rest =
        rk_slice_of_string(connection->port->services->config->advertise_sqs);
    if (rest.size == 0) {
        const char *proto = rk_sqs_request_header(connection, "X-Forwarded-Proto");
        bool is_tls = proto != NULL ? strncasecmp(proto, "https", 5) == 0
                                    : connection->base.stream.tls != NULL;
        scheme = rk_slice_of_string(is_tls ? "https://" : "http://");
        memcpy(url, scheme.data, scheme.size);
        rest = host_of(rk_sqs_request_header(connection, "X-Forwarded-Host"));
    }
    if (rest.size == 0) rest = host_of(rk_sqs_request_header(connection, "Host"));
    if (rest.size == 0) rest = rk_slice_of_string(connection->base.listener->advertised);
    if (rest.data[rest.size - 1] == '/') rest.size--;
    if (rest.size > SQS_BASE_URL_MAX - scheme.size)
        rest.size = SQS_BASE_URL_MAX - scheme.size;
    memcpy(url + scheme.size, rest.data, rest.size);
    url[scheme.size + rest.size] = '\0';
}

/* Whether the path is /ACCOUNT/NAME. */
static bool is_queue_path(const char *path)
{
    return path[0] == '/' && strspn(path + 1, "0123456789") == 12 && path[13] == '/' &&
           path[14] != '\0';
}

static json_t *reject_action(struct rk_sqs_failure *failure, struct rk_slice name)
{
    (void)rk_sqs_reject(failure, RK_SQS_E_INVALID_ACTION,
                        "The action %.*s is not valid for this endpoint.",
                        (int)(name.size < 80 ? name.size : 80), (const char *)name.data);
    return NULL;
}

static json_t *decode_json(struct sqs_connection *connection,
                           struct rk_sqs_failure *failure)
{
    const char *target = rk_sqs_request_header(connection, "X-Amz-Target");
    bool is_sqs = strncmp(target, TARGET_PREFIX, strlen(TARGET_PREFIX)) == 0;
    struct rk_slice name =
        rk_slice_of_string(target + (is_sqs ? strlen(TARGET_PREFIX) : 0));
    connection->operation = is_sqs ? rk_sqs_operation_find(name, false) : NULL;
    if (connection->operation == NULL) return reject_action(failure, name);
    return rk_sqs_json_decode(connection->operation, rk_buf_slice(&connection->parser.body),
                              failure);
}

static json_t *decode_form(struct sqs_connection *connection, struct rk_sqs_form *form,
                           struct rk_sqs_failure *failure)
{
    struct rk_slice name = form->action;
    if (name.size == 0) {
        (void)rk_sqs_reject(failure, RK_SQS_E_MISSING_ACTION,
                            "The request must contain the parameter Action.");
        return NULL;
    }
    /* Both services have AddPermission and RemovePermission. */
    bool is_sns = rk_slice_is_equal(form->version, RK_SLICE_LITERAL("2010-03-31"));
    const struct rk_sqs_operation *operation =
        is_sns ? NULL : rk_sqs_operation_find(name, false);
    if (operation == NULL) operation = rk_sqs_operation_find(name, true);
    connection->client.is_sns = operation != NULL ? operation->is_sns : is_sns;
    if (operation == NULL && rk_sqs_is_unsupported_sns_action(name)) {
        connection->client.is_sns = true;
        (void)rk_sqs_reject(failure, RK_SQS_E_SNS_NOT_SUPPORTED,
                            "The SNS action %.*s is not supported. Rukun supports only "
                            "topics that deliver to SQS queues.",
                            (int)name.size, (const char *)name.data);
        return NULL;
    }
    if (operation == NULL || (is_queue_path(connection->parser.path) &&
                              (strcmp(operation->name, "CreateQueue") == 0 ||
                               strcmp(operation->name, "ListQueues") == 0)))
        return reject_action(failure, name);
    connection->operation = operation;
    return rk_sqs_query_decode(operation, form, failure);
}

static json_t *decode_query(struct sqs_connection *connection,
                            struct rk_sqs_failure *failure)
{
    const struct rk_http_parser *parser = &connection->parser;
    struct rk_arena *arena = connection->port->services->arena;
    struct rk_sqs_form form = {.action = RK_SLICE_EMPTY};
    json_t *input = NULL;
    if ((parser->query == NULL ||
         rk_sqs_form_add(&form, rk_slice_of_string(parser->query), arena, failure)) &&
        rk_sqs_form_add(&form, rk_buf_slice(&parser->body), arena, failure))
        input = decode_form(connection, &form, failure);
    rk_sqs_form_fini(&form);
    return input;
}

/* Older SDKs send a request to the queue's URL instead of naming the queue. */
static bool add_queue_url(const struct sqs_connection *connection, json_t *input,
                          struct rk_sqs_failure *failure)
{
    const char *path = connection->parser.path;
    if (path[1] == '\0' || json_object_get(input, "QueueUrl") != NULL ||
        !rk_slice_is_utf8(rk_slice_of_string(path)) ||
        rk_sqs_member_find(connection->operation->input, RK_SLICE_LITERAL("QueueUrl")) ==
            NULL)
        return true;
    return json_object_set_new(input, "QueueUrl",
                               json_sprintf("%s%s", connection->base_url, path)) == 0 ||
           rk_sqs_reject_memory(failure);
}

static void on_result(struct rk_sqs_client *client, json_t *output,
                      struct rk_sqs_failure *failure)
{
    struct sqs_connection *connection = RK_CONTAINER(client, struct sqs_connection, client);
    connection->exchange = NULL;
    rk_sqs_send_result(connection, output, failure);
}

/* Takes the input's reference if it returns true. */
static bool start(struct sqs_connection *connection, json_t *input,
                  struct rk_sqs_failure *failure)
{
    const struct rk_sqs_operation *operation = connection->operation;
    struct sqs_port *port = connection->port;
    struct rk_connection *base = &connection->base;
    rk_sqs_step handler = port->handlers[operation - rk_sqs_operations];
    set_base_url(connection);
    if (!add_queue_url(connection, input, failure) ||
        !rk_sqs_input_check(input, operation, failure))
        return false;
    if (handler == NULL)
        return rk_sqs_reject(failure, RK_SQS_E_UNSUPPORTED_OPERATION,
                             "The action %s is not supported.", operation->name);
    if (!rk_sqs_node_is_supported(port->node))
        return rk_sqs_reject(failure, RK_SQS_E_SERVICE_UNAVAILABLE,
                             "SQS is not available until the cluster has started and all "
                             "of its nodes are upgraded. Retry later.");
    if (base->client == NULL) {
        const char *agent = rk_sqs_request_header(connection, "User-Agent");
        base->client =
            rk_callers_take_program(&port->services->metrics->clients,
                                    rk_slice_of_string(agent != NULL ? agent : ""));
    }
    connection->client = (struct rk_sqs_client){
        on_result, &connection->parser, base->client, base->address, operation->is_sns};
    struct rk_sqs_exchange *exchange =
        rk_sqs_exchange_new(port->node, &connection->client, &connection->identity.login);
    if (exchange == NULL) return rk_sqs_reject_memory(failure);
    connection->exchange = exchange;
    exchange->input = input;
    exchange->action = operation->name;
    exchange->is_query = !connection->is_json;
    exchange->base_url = connection->base_url;
    if (connection->identity.region[0] != '\0')
        exchange->region = connection->identity.region;
    const char *trace_id = rk_sqs_request_header(connection, "X-Amzn-Trace-Id");
    if (trace_id != NULL) exchange->trace_id = rk_slice_of_string(trace_id);
    handler(exchange);
    return true;
}

static enum rk_status authenticate(struct sqs_connection *connection,
                                   struct rk_sqs_failure *failure)
{
    memset(&connection->identity, 0, sizeof(connection->identity));
    if (!check_method(&connection->parser, failure)) return RK_EINVAL;
    enum rk_status status =
        rk_sqs_authenticate(&connection->identity, connection->port->auth,
                            &connection->base, &connection->parser, failure);
    if (status != RK_OK) return status;
    rk_connection_trust(&connection->base);
    return check_browser(connection, failure) ? RK_OK : RK_EDENIED;
}

void rk_sqs_serve(struct sqs_connection *connection)
{
    const struct rk_services *services = connection->port->services;
    struct rk_sqs_failure failure;
    json_t *input = NULL;
    /* Work that never reaches the engine also uses up the iteration's time. */
    rk_reactor_touch(services->reactor);
    rk_reactor_pace(services->reactor, connection->started_us);
    if (serve_health(connection)) return;
    enum rk_status status = authenticate(connection, &failure);
    if (status == RK_EBUSY) return;
    rk_arena_reset(services->arena);
    if (status == RK_OK)
        input = connection->is_json ? decode_json(connection, &failure)
                                    : decode_query(connection, &failure);
    if (input != NULL && start(connection, input, &failure)) return;
    json_decref(input);
    if (failure.error == RK_SQS_E_MISSING_ACTION && connection->parser.body.size == 0)
        rk_sqs_send(connection, 404, "text/xml",
                    RK_SLICE_LITERAL("<UnknownOperationException/>\n"));
    else
        rk_sqs_send_result(connection, NULL, &failure);
}
