/* From the body of an operation to its request: at once, or aside where it is large. */
#include "rukund/http/http_internal.h"

#include "base/text/encoding.h"
#include "base/alloc.h"

#include <stdio.h>

struct http_reading {
    struct rk_conversion conversion;
    struct http_request *in;    /* NULL: the connection closed meanwhile */
    struct rk_buffers *buffers; /* counts the body as in flight */
    struct rk_buf body;
    enum rk_op op;
    enum rk_encoding encoding;
    struct rk_arena arena;
    struct rk_request request;
    struct rk_api_error error;
    enum rk_status status;
};

/* Windows editors and shells add a byte order mark to JSON, or write it as UTF-16. */
static enum rk_status to_utf8(struct rk_slice *body, struct rk_arena *arena)
{
    *body = rk_encoding_skip_mark(*body);
    if (!rk_encoding_is_utf16(*body)) return RK_OK;
    struct rk_buf text;
    rk_buf_init(&text);
    enum rk_status status = rk_encoding_decode(&text, *body);
    *body = rk_arena_copy(arena, rk_buf_slice(&text));
    if (body->data == NULL && text.size > 0) status = RK_ENOMEM;
    rk_buf_fini(&text);
    return status;
}

static enum rk_status read_json(struct rk_request *request, enum rk_op op,
                                struct rk_slice body, struct rk_arena *arena,
                                struct rk_api_error *error)
{
    enum rk_status status = to_utf8(&body, arena);
    if (status == RK_EINVAL)
        (void)snprintf(error->text, sizeof(error->text),
                       "the body is not valid UTF-16; send JSON as UTF-8");
    if (status != RK_OK) return status;
    status = rk_request_from_json(request, op, body, arena, error);
    size_t used = strlen(error->text);
    if (status == RK_EINVAL && error->field[0] == '\0' && !rk_slice_is_utf8(body))
        (void)snprintf(error->text + used, sizeof(error->text) - used,
                       "; send JSON as UTF-8");
    return status;
}

static enum rk_status read_body(struct rk_request *request, enum rk_op op,
                                enum rk_encoding encoding, struct rk_slice body,
                                struct rk_arena *arena, struct rk_api_error *error)
{
    return encoding == RK_ENCODING_MSGPACK
               ? rk_request_from_msgpack(request, op, body, arena, error)
               : read_json(request, op, body, arena, error);
}

/* Where an error of decoding is named: malformed bodies have no field. */
static void go_on(struct http_request *in, struct rk_request *request,
                  enum rk_status status, const struct rk_api_error *error)
{
    if (status == RK_OK)
        rk_http_start(in, request, NULL);
    else
        rk_http_problem(in, status, error->field[0] != '\0' ? error->field : NULL, "%s",
                        error->text[0] != '\0' ? error->text
                                               : "the request body is malformed");
}

static void run(struct rk_conversion *conversion)
{
    struct http_reading *reading =
        RK_CONTAINER(conversion, struct http_reading, conversion);
    reading->status =
        read_body(&reading->request, reading->op, reading->encoding,
                  rk_buf_slice(&reading->body), &reading->arena, &reading->error);
}

static void on_read(struct rk_conversion *conversion)
{
    struct http_reading *reading =
        RK_CONTAINER(conversion, struct http_reading, conversion);
    struct http_request *in = reading->in;
    if (in != NULL) {
        in->cancel = NULL;
        rk_access_logout(&in->login); /* it stays valid during this event */
        rk_reactor_touch(in->http->services->reactor);
        go_on(in, &reading->request, reading->status, &reading->error);
        rk_connection_update(&in->connection->base); /* the client may have left */
    }
    reading->buffers->under_way -= reading->conversion.copy_size;
    rk_buf_fini(&reading->body);
    rk_arena_fini(&reading->arena);
    rk_free(reading);
}

static void on_cancel(struct http_request *in)
{
    ((struct http_reading *)in->context)->in = NULL;
}

/* Moves the body to the converter thread. False: out of memory. */
static bool read_aside(struct http_request *in, enum rk_op op, enum rk_encoding encoding)
{
    struct rk_http_parser *parser = in->parser;
    struct http_reading *reading = rk_calloc(1, sizeof(*reading));
    if (reading == NULL) return false;
    /* The parameters are in an arena that the next request resets. */
    if (parser->query != NULL &&
        !rk_http_parameters(&reading->arena, &in->parameters, parser->query)) {
        rk_arena_fini(&reading->arena);
        rk_free(reading);
        return false;
    }
    reading->conversion.run = run;
    reading->conversion.done = on_read;
    reading->conversion.copy_size = parser->body.size;
    reading->in = in;
    reading->buffers = in->http->services->buffers;
    reading->buffers->under_way += parser->body.size;
    reading->op = op;
    reading->encoding = encoding;
    reading->body = parser->body;
    rk_buf_init(&parser->body);
    in->context = reading;
    in->cancel = on_cancel;
    rk_access_hold(&in->login, NULL);
    rk_converter_start(in->http->services->converter, &reading->conversion);
    return true;
}

void rk_http_read(struct http_request *in, enum rk_op op, enum rk_encoding encoding,
                  struct rk_slice body)
{
    struct rk_request request;
    struct rk_api_error error = {RK_OK, "", ""};
    if (!rk_pressure_may_decode(in->http->services->pressure, body.size)) {
        rk_http_problem(in, RK_EFULL, NULL, "%s", rk_pressure_too_large);
        return;
    }
    if (body.size >= RK_CONVERT_LEAST) {
        if (!read_aside(in, op, encoding))
            rk_http_problem(in, RK_ENOMEM, NULL,
                            "out of memory while reading the request; retry later");
        return;
    }
    enum rk_status status =
        read_body(&request, op, encoding, body, in->http->services->arena, &error);
    go_on(in, &request, status, &error);
}
