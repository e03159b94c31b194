/* From the body of an operation to its request: at once, or aside where it is large. */
#include "rukund/http/http_internal.h"

#include "base/alloc.h"
#include "rukund/http/body_text.h"

#include <stdio.h>

struct http_reading {
    struct rk_conversion conversion;
    struct rk_list link;        /* in http->readings */
    struct http_request in;     /* its request is NULL when the door is closed meanwhile */
    struct rk_buffers *buffers; /* its body is under way there */
    struct evbuffer *body;
    enum rk_op op;
    enum rk_encoding encoding;
    struct rk_arena arena;
    struct rk_request request;
    struct rk_api_error error;
    enum rk_status status;
};

static enum rk_status read_json(struct rk_request *request, enum rk_op op,
                                struct rk_slice body, struct rk_arena *arena,
                                struct rk_api_error *error)
{
    const char *encoding;
    enum rk_status status = rk_body_text(&body, &encoding, arena);
    if (status == RK_EINVAL)
        (void)snprintf(error->text, sizeof(error->text),
                       "the body is not valid %s; send JSON as UTF-8", encoding);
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
    size_t size = evbuffer_get_length(reading->body);
    const unsigned char *data = evbuffer_pullup(reading->body, -1);
    reading->status =
        data == NULL ? RK_ENOMEM
                     : read_body(&reading->request, reading->op, reading->encoding,
                                 rk_slice_of(data, size), &reading->arena, &reading->error);
}

static void reading_free(struct http_reading *reading)
{
    rk_list_remove(&reading->link);
    reading->buffers->under_way -= reading->conversion.copy_size;
    rk_access_logout(&reading->in.login);
    if (reading->body != NULL) evbuffer_free(reading->body);
    rk_arena_fini(&reading->arena);
    rk_free(reading);
}

static void on_read(struct rk_conversion *conversion)
{
    struct http_reading *reading =
        RK_CONTAINER(conversion, struct http_reading, conversion);
    if (reading->in.request != NULL) {
        rk_access_logout(&reading->in.login); /* good for this event */
        rk_worker_touch(reading->in.http->worker);
        go_on(&reading->in, &reading->request, reading->status, &reading->error);
    }
    reading_free(reading);
}

/* Takes the body out of the request; false: there is no memory for that. */
static bool read_aside(struct http_request *in, enum rk_op op, enum rk_encoding encoding)
{
    const char *query = evhttp_uri_get_query(evhttp_request_get_evhttp_uri(in->request));
    struct http_reading *reading = rk_calloc(1, sizeof(*reading));
    if (reading == NULL) return false;
    reading->conversion.run = run;
    reading->conversion.done = on_read;
    reading->in = *in;
    reading->buffers = &in->http->worker->buffers;
    reading->op = op;
    reading->encoding = encoding;
    reading->body = evbuffer_new();
    /* Those of `in` last as long as this turn. */
    reading->in.parameters = (struct http_parameters){0};
    bool is_whole = reading->body != NULL &&
                    (query == NULL ||
                     rk_http_parameters(&reading->arena, &reading->in.parameters, query)) &&
                    evbuffer_add_buffer(reading->body,
                                        evhttp_request_get_input_buffer(in->request)) == 0;
    if (!is_whole) {
        reading_free(reading);
        return false;
    }
    reading->conversion.copy_size = evbuffer_get_length(reading->body);
    reading->buffers->under_way += reading->conversion.copy_size;
    rk_access_hold(&reading->in.login, NULL);
    rk_list_push_back(&in->http->readings, &reading->link);
    rk_converter_start(in->http->worker->converter, &reading->conversion);
    return true;
}

void rk_http_read(struct http_request *in, enum rk_op op, enum rk_encoding encoding,
                  struct rk_slice body)
{
    struct rk_request request;
    struct rk_api_error error = {RK_OK, "", ""};
    if (body.size >= RK_CONVERT_LEAST) {
        if (!read_aside(in, op, encoding))
            rk_http_problem(in, RK_ENOMEM, NULL,
                            "out of memory while reading the request; retry later");
        return;
    }
    enum rk_status status =
        read_body(&request, op, encoding, body, &in->http->worker->arena, &error);
    go_on(in, &request, status, &error);
}

void rk_http_readings_drop(struct rk_http *http)
{
    rk_list_each_safe (link, &http->readings) {
        struct http_reading *reading = RK_CONTAINER(link, struct http_reading, link);
        rk_access_logout(&reading->in.login);
        reading->in.request = NULL;
        rk_list_remove(link);
    }
}
